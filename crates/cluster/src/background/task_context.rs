//! What every task that looks after this node's data needs: its store, the other nodes, the metadata layer.

use super::counters::Counters;
use super::liveness::Liveness;
use super::passes::Bookmark;
use super::report::Report;
use super::settings::BackgroundSettings;
use super::worker::RunningChanges;
use super::yielding::Yielding;
use crate::nodes::StorageNodes;
use crate::stripe::StripeRows;
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use esker_env::RateLimit;
use esker_rpc::{GroupFilter, ListOrder, Losses, Proposer, Storage, StorageError};
use esker_types::{BlobId, FormatLevel, GroupId, NodeId, PlacementGroup};
use std::collections::BTreeSet;
use std::future::Future;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

pub(super) use crate::deadline::within;

/// Longest wait for a node's answer that is not a stream.
const ANSWER_DEADLINE: Duration = Duration::from_secs(30);
/// Longest wait for the next piece of a blob.
pub(super) const PIECE_DEADLINE: Duration = Duration::from_secs(10);

/// Shared by the tasks of one node.
pub(super) struct TaskContext {
    /// This node.
    pub(super) node: NodeId,
    /// Its store.
    pub(super) local: Arc<dyn Storage>,
    /// Data that the store lost with a disk.
    pub(super) losses: Arc<dyn Losses>,
    pub(super) nodes: Arc<StorageNodes>,
    pub(super) views: ViewHandle,
    pub(super) liveness: Arc<Liveness>,
    pub(super) proposer: Proposer,
    pub(super) rows: StripeRows,
    pub(super) rate_limit: RateLimit,
    /// For coding and recoding. Its rate is set from the view before each use.
    pub(super) coding_limit: RateLimit,
    pub(super) yielding: Yielding,
    /// Bytes for the stripe worker's buffers.
    pub(super) stripe_memory: Semaphore,
    pub(super) running_changes: RunningChanges,
    pub(super) coding_bookmark: Bookmark,
    pub(super) surplus_bookmark: Bookmark,
    pub(super) report: Report,
    pub(super) counters: Arc<Counters>,
    pub(super) settings: BackgroundSettings,
}

impl TaskContext {
    /// The Raft groups that own data, as far as this node knows.
    pub(super) fn raft_groups(&self) -> Vec<GroupId> {
        self.views.latest().map_or_else(|| vec![GroupId::DIRECTORY], |view| view.raft_groups().open())
    }

    /// Whether a node counts as down.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.liveness.of(node).is_some_and(|liveness| liveness.is_silent())
    }

    /// Whether the newest view allows that stripes exist. That saves queries, but proves nothing if it is stale.
    pub(super) fn expects_stripes(&self) -> bool {
        self.views.latest().is_some_and(|view| view.erasure().ever_on)
    }

    /// Waits for a node's answer, for a bounded time. The outcome counts for the node's health.
    pub(super) async fn ask<T>(
        &self,
        node: NodeId,
        question: impl Future<Output = Result<T, StorageError>>,
    ) -> Result<T, StorageError> {
        let answer = within(ANSWER_DEADLINE, question).await;
        self.nodes.health().note(node, &answer);
        answer
    }

    /// Selects placement groups, in the cheapest order that all nodes know.
    pub(super) fn filter(&self, of: NonZeroU16, groups: BTreeSet<PlacementGroup>) -> GroupFilter {
        let all_know_hashes = self.proposer.level(GroupId::DIRECTORY) >= FormatLevel::Five;
        GroupFilter { of, groups, order: if all_know_hashes { ListOrder::Hash } else { ListOrder::Name } }
    }

    /// The lengths of at most [`STAT_MAX`](esker_rpc::STAT_MAX) blobs on a node; none for those it does not have.
    pub(super) async fn stat(
        &self,
        view: &ClusterView,
        node: NodeId,
        blobs: &[BlobId],
    ) -> Result<Vec<Option<u64>>, StorageError> {
        let storage = self.nodes.get(view, node)?;
        let lengths = self.ask(node, storage.stat(blobs)).await?;
        if lengths.len() == blobs.len() {
            Ok(lengths)
        } else {
            let (asked, told) = (blobs.len(), lengths.len());
            Err(StorageError::Unavailable(format!("node {node} gave {told} lengths for {asked} blobs")))
        }
    }
}
