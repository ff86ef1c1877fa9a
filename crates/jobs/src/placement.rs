//! Decides which nodes keep which blobs: places them when a cluster is new, and moves them when nodes come and go.

use crate::job::{LeaderJob, Pause};
use crate::settings::JobSettings;
use crate::telemetry::MOVES_BEGUN_TOTAL;
use esker_cluster::background::{Liveness, NodeLiveness};
use esker_cluster::{ClusterView, Interrupted, StorageNodes, ViewHandle, planning};
use esker_index::command::{CommandBody, CreatePlacement, MovePlacement, SplitPlacement};
use esker_index::query::PlacementState;
use esker_rpc::Proposer;
use esker_types::{FormatLevel, GroupId, PlacementGroup};
use futures::future::BoxFuture;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The longest wait between two rounds while blobs have no places, since every upload waits for them.
const UNPLACED_INTERVAL: Duration = Duration::from_millis(100);

/// Creates the placement groups, splits them and moves them.
pub(crate) struct Placement {
    pub(crate) proposer: Proposer,
    pub(crate) views: ViewHandle,
    pub(crate) nodes: Arc<StorageNodes>,
    pub(crate) liveness: Arc<Liveness>,
    pub(crate) settings: Arc<JobSettings>,
    /// When the first storage node was seen in a cluster without placements.
    pub(crate) first_node_at: Option<Instant>,
}

impl LeaderJob for Placement {
    fn pause(&self, view: &ClusterView) -> Pause {
        let interval = self.settings.topology_interval;
        let is_placed = view.group_count().is_some();
        Pause::TopologyChange { at_most: if is_placed { interval } else { UNPLACED_INTERVAL.min(interval) } }
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let Some(groups) = view.group_count() else { return self.create(view).await };
            // Splits take no time, so moves can wait for them. A move may take long, and must not keep others from beginning.
            let is_at_rest = !view.placements().iter().any(PlacementState::moves);
            match SplitPlacement::towards(groups.get(), self.groups_wanted(view)).filter(|_| is_at_rest) {
                Some(split) => self.split(split).await,
                None => self.begin_moves(view).await,
            }
        })
    }
}

impl Placement {
    fn groups_wanted(&self, view: &ClusterView) -> u16 {
        let least = self.settings.placement_groups.get();
        if least < PlacementGroup::BASE || self.proposer.level(GroupId::DIRECTORY) < FormatLevel::Five {
            return least;
        }
        let nodes = planning::active_storage_nodes(view, &|node| self.liveness.of(node));
        // A round of splits that has begun is completed, so that all groups are equally large.
        let begun = view.group_count().map_or(0, |groups| groups.get().next_power_of_two());
        planning::groups_wanted(nodes, self.settings.groups_per_node).max(begun)
    }

    async fn split(&self, split: SplitPlacement) -> Result<(), Interrupted> {
        let _ = self.proposer.propose(GroupId::DIRECTORY, split.into()).await??;
        let groups = self.views.refresh().await?.placements().len();
        tracing::info!(groups, "split placement groups");
        Ok(())
    }

    /// Places blobs once the expected nodes are there, or have been waited for long enough.
    async fn create(&mut self, view: &ClusterView) -> Result<(), Interrupted> {
        let liveness = |node| self.liveness.of(node);
        let nodes = planning::active_storage_nodes(view, &liveness);
        if nodes == 0 {
            return Ok(());
        }
        let waited = self.first_node_at.get_or_insert_with(Instant::now).elapsed();
        if nodes < self.settings.nodes_expected.get() && waited < self.settings.nodes_wait {
            return Ok(());
        }
        // The halves of a split have the same nodes. So the more groups are made at once, the more peers each node has.
        let at_once = u16::try_from(CommandBody::PLACEMENTS_MAX).unwrap_or(u16::MAX);
        let count = NonZeroU16::new(self.groups_wanted(view).min(at_once)).unwrap_or(NonZeroU16::MIN);
        let sets = planning::first_placement(view, count, &liveness);
        let groups = sets.len();
        let _ = self.proposer.propose(GroupId::DIRECTORY, CreatePlacement { sets }.into()).await??;
        tracing::info!(groups, nodes, "created the placement groups");
        self.views.refresh().await?;
        Ok(())
    }

    async fn begin_moves(&self, view: &ClusterView) -> Result<(), Interrupted> {
        // After a restart, a node with shards may seem new although it has been dead for days (erasure 21).
        let liveness = |node| match self.liveness.of(node).unwrap_or_default() {
            unheard if unheard.usage.is_none() && view.erasure().ever_on => {
                Some(NodeLiveness { silent_for: Duration::MAX, ..unheard })
            }
            known => Some(known),
        };
        if planning::moves(view, self.settings.moves_max, &liveness).is_empty() {
            return Ok(());
        }
        self.liveness.measure(view, &self.nodes).await;
        let mut moves = planning::moves(view, self.settings.moves_max, &liveness);
        moves.truncate(CommandBody::PLACEMENTS_MAX);
        if moves.is_empty() {
            return Ok(());
        }
        let count = moves.len();
        let _ = self.proposer.propose(GroupId::DIRECTORY, MovePlacement { moves }.into()).await??;
        tracing::info!(groups = count, "began to move placement groups");
        metrics::counter!(MOVES_BEGUN_TOTAL).increment(count as u64);
        // A plan made from the old view would begin the same moves again.
        self.views.refresh().await?;
        Ok(())
    }
}
