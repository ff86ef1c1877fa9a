//! Cleans up after nodes that left for good: forgets the repairs and deletions that were recorded for them, then removes
//! those that are lost once nothing names them any more.

use crate::job::{LeaderJob, Pause};
use crate::settings::JobSettings;
use esker_cluster::background::settle_deletions;
use esker_cluster::stripe::{Census, current_report};
use esker_cluster::{ClusterView, Interrupted, planning};
use esker_index::command::{ForgetRepairs, SetNodeState};
use esker_index::outcome::{Done, Step};
use esker_index::query::ListRepairs;
use esker_rpc::Proposer;
use esker_types::{GroupId, NodeId, NodeState};
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often all departed nodes are looked at again: writes that began before a node left may record repairs for it
/// afterwards.
const FORGET_INTERVAL: Duration = Duration::from_secs(60);

/// The members of group 0. The index itself refuses to remove a node that a further group has.
pub trait RaftMembers: Send + Sync + 'static {
    /// Whether the node is a member, with or without a vote. Also true if that is not known.
    fn contains(&self, node: NodeId) -> bool;
}

/// Forgets the work of departed nodes and removes lost ones.
pub(crate) struct DepartedNodes {
    pub(crate) proposer: Proposer,
    pub(crate) census: Census,
    pub(crate) members: Arc<dyn RaftMembers>,
    pub(crate) settings: Arc<JobSettings>,
    /// The nodes for which no work is recorded any more, as far as is known.
    pub(crate) forgotten: BTreeSet<NodeId>,
    /// When all departed nodes were last looked at.
    pub(crate) looked_at_all: Option<Instant>,
}

impl LeaderJob for DepartedNodes {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::TopologyChange { at_most: self.settings.topology_interval }
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            if view.group_count().is_none() {
                return Ok(());
            }
            if self.looked_at_all.is_none_or(|at| at.elapsed() >= FORGET_INTERVAL) {
                self.forgotten.clear();
                self.looked_at_all = Some(Instant::now());
            }
            for (node, _) in view.nodes().iter().filter(|(_, record)| !record.takes_part()) {
                if !self.forgotten.contains(node) {
                    self.forget_work(view, *node).await?;
                    self.forgotten.insert(*node);
                }
            }
            self.remove_lost(view).await
        })
    }
}

impl DepartedNodes {
    /// Deletes the repairs and deletions that are recorded for a node, since it will never do them.
    async fn forget_work(&self, view: &ClusterView, node: NodeId) -> Result<(), Interrupted> {
        for group in view.raft_groups().open() {
            settle_deletions(&self.proposer, group, node, None).await?;
            let query = ListRepairs { node, after: None, limit: 1 };
            let rows = self.proposer.ask(group, query).await?;
            if rows.is_empty() {
                continue;
            }
            let forget = || ForgetRepairs { node }.into();
            while self.proposer.propose(group, forget()).await?? == Done::Step(Step::More) {}
            tracing::info!(%node, group = group.0, "forgot the repairs recorded for a node that has left");
        }
        Ok(())
    }

    /// Whether a stripe that is not lost may still name a lost node (erasure 38). The report has one sum for all such nodes.
    async fn awaits_rebuild(&self, view: &ClusterView, node: NodeId) -> Result<bool, Interrupted> {
        let status = self.census.status().await?;
        if status.nodes.iter().all(|(holder, _)| *holder != node) {
            return Ok(false);
        }
        let gone = status.nodes.iter().filter(|(holder, _)| view.present(*holder).is_none());
        let shards: u64 = gone.map(|(_, shards)| shards.count).sum();
        let report = current_report(view, &status, &|other| self.census.liveness.of(other));
        Ok(report.is_none_or(|report| shards > report.abandoned_shards))
    }

    /// Removes lost nodes that nothing names. A member of a Raft group stays until another node takes its seat, since
    /// removing it here would take the seat away.
    async fn remove_lost(&self, view: &ClusterView) -> Result<(), Interrupted> {
        for (node, record) in view.nodes() {
            let is_named = !planning::holds_no_placement(view, *node) || self.members.contains(*node);
            if record.state != NodeState::Lost || is_named || !self.forgotten.contains(node) {
                continue;
            }
            if self.awaits_rebuild(view, *node).await? {
                continue;
            }
            let body = SetNodeState { node: *node, state: NodeState::Removed }.into();
            match self.proposer.propose(GroupId::DIRECTORY, body).await? {
                Ok(_) => tracing::info!(%node, "removed a lost node that nothing named any more"),
                // A placement group may have come to name it since this view; the next round sees that.
                Err(refusal) => tracing::debug!(%node, %refusal, "a lost node can't be removed yet"),
            }
        }
        Ok(())
    }
}
