//! What every task that looks after this node's data needs: its store, the other nodes, the metadata layer.

use super::counters::Counters;
use super::rate_limit::RateLimit;
use super::settings::BackgroundSettings;
use crate::nodes::StorageNodes;
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use esker_rpc::{BlobPage, GroupFilter, Losses, Proposer, STAT_MAX, Storage, StorageError};
use esker_types::{BlobId, NodeId};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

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
    pub(super) proposer: Proposer,
    pub(super) rate_limit: RateLimit,
    pub(super) counters: Arc<Counters>,
    pub(super) settings: BackgroundSettings,
}

impl TaskContext {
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

    /// A page of a node's blobs in some placement groups.
    pub(super) async fn list(
        &self,
        view: &ClusterView,
        node: NodeId,
        filter: &GroupFilter,
        after: Option<BlobId>,
    ) -> Result<BlobPage, StorageError> {
        let storage = self.nodes.get(view, node)?;
        self.ask(node, storage.list(Some(filter), after, STAT_MAX)).await
    }

    /// The lengths of at most [`STAT_MAX`] blobs on a node; none for those it does not have.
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
