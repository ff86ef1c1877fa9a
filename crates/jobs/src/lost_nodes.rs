//! Declares storage nodes lost that have been silent for too long, so that others take their places. A node with shards
//! is drained first, so that it can return for as long as a stripe may need it (erasure 21).

use crate::job::{LeaderJob, Pause};
use crate::settings::JobSettings;
use crate::telemetry::NODES_LOST_TOTAL;
use esker_cluster::stripe::{Census, Dependents, WalkReport, estimate_dependents};
use esker_cluster::{ClusterView, Interrupted, ViewHandle, planning};
use esker_index::command::{BanShards, SetNodeState};
use esker_types::{GroupId, NodeId, NodeState};
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Gives up silent nodes, one at a time.
pub(crate) struct LostNodes {
    pub(crate) census: Census,
    pub(crate) views: ViewHandle,
    pub(crate) settings: Arc<JobSettings>,
}

impl LeaderJob for LostNodes {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::TopologyChange { at_most: self.settings.topology_interval }
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let Some(lost_after) = self.settings.lost_after else { return Ok(()) };
            if view.group_count().is_none() {
                return Ok(());
            }
            let reindexing = self.census.liveness.reindexing.borrow().clone();
            let liveness = |node| {
                let mut signs = self.census.liveness.of(node)?;
                if reindexing.contains(&node) {
                    signs.silent_for = signs.silent_for.min(lost_after / 2);
                }
                Some(signs)
            };
            let silent = planning::long_silent(view, lost_after, &liveness);
            // Silence is measured anew after a restart, so the report must say which of these were overdue before.
            let unheard =
                self.census.liveness.all().into_iter().filter(|(_, it)| it.usage.is_none() && !it.overdue);
            let unheard: BTreeSet<NodeId> = unheard.map(|(node, _)| node).collect();
            if silent.is_empty() && (unheard.is_empty() || !view.erasure().ever_on) {
                return Ok(());
            }
            let (status, silent_groups) = self.census.partial_status().await?;
            let is_needed = |node: &NodeId| {
                status.nodes.iter().any(|(holder, _)| holder == node)
                    || estimate_dependents(view, &status, &liveness, *node) != Dependents::None
            };
            let awaiting_room = planning::awaiting_room(view, &silent, &liveness);
            let needed: BTreeSet<NodeId> =
                silent.into_iter().filter(is_needed).chain(awaiting_room).collect();
            let remembered = WalkReport::of(&status).overdue.into_iter().flatten();
            for node in remembered.filter(|node| unheard.contains(node)).chain(needed.iter().copied()) {
                if self.census.liveness.set_overdue(node) {
                    tracing::warn!(%node, ?lost_after, "a node has not answered for too long: rebuilding its data elsewhere");
                }
            }
            // A lost node never returns, and a group may need it to regain its majority (scale 6).
            if !silent_groups.is_empty() {
                return Ok(());
            }
            let Some(node) = planning::lost_node(view, lost_after, &liveness, &needed) else { return Ok(()) };
            // Others may still reach the node, and have committed a shard on it since the count.
            if view.erasure().ever_on {
                for group in view.raft_groups().open() {
                    if self.census.proposer.propose(group, BanShards { node }.into()).await?.is_err() {
                        return Ok(());
                    }
                }
            }
            tracing::warn!(%node, ?lost_after, "a node has not answered for too long: declaring it lost");
            let body = SetNodeState { node, state: NodeState::Lost }.into();
            let _ = self.census.proposer.propose(GroupId::DIRECTORY, body).await??;
            metrics::counter!(NODES_LOST_TOTAL).increment(1);
            self.views.refresh().await?;
            Ok(())
        })
    }
}
