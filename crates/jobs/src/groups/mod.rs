//! Decides which further Raft groups there are, and which nodes keep and lead them (scale 1 to 3). The groups' leaders carry that out.

mod plan;
#[cfg(test)]
mod tests;

use crate::job::{LeaderJob, Pause};
use crate::telemetry::GROUPS_WITHOUT_QUORUM;
use esker_cluster::background::Liveness;
use esker_cluster::{ClusterView, Interrupted};
use esker_index::query::Groups;
use esker_rpc::Proposer;
use esker_rpc::transport::NodeAddress;
use esker_types::{GroupId, NodeId, NodeRole, NodeState};
use futures::future::BoxFuture;
use plan::{Candidate, Planner};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Between two rounds while the topology stays the same. Nodes that return change only their liveness.
const INTERVAL: Duration = Duration::from_secs(5);

/// Founds and moves groups.
pub(crate) struct GroupUpkeep {
    pub(crate) proposer: Proposer,
    pub(crate) liveness: Arc<Liveness>,
    /// This job's share of the gauge, which the jobs of all disks of a process have in common.
    pub(crate) stopped: usize,
}

impl GroupUpkeep {
    fn show(&mut self, stopped: usize) {
        metrics::gauge!(GROUPS_WITHOUT_QUORUM).increment(stopped as f64 - self.stopped as f64);
        self.stopped = stopped;
    }
}

/// Most commands of one round.
const STEPS_MAX: usize = 16;

impl LeaderJob for GroupUpkeep {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::TopologyChange { at_most: INTERVAL }
    }

    fn stand_by(&mut self) {
        self.show(0);
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let absent = self.liveness.absent_index_disks.borrow().clone();
            let is_up = |node: &&NodeId| {
                view.present(**node).is_some()
                    && !absent.contains(*node)
                    && self.liveness.of(**node).is_none_or(|it| !it.is_down())
            };
            let open = view.raft_groups().further.iter().filter(|(_, entry)| entry.is_open());
            let stopped = open
                .filter(|(_, entry)| 2 * entry.voters.iter().filter(is_up).count() <= entry.voters.len())
                .count();
            self.show(stopped);
            if *view.raft_groups() == Groups::default() {
                return Ok(());
            }
            let (mut nodes, mut processes) = (Vec::new(), BTreeSet::new());
            let superseded = esker_rpc::index_disks::superseded(view.nodes());
            let eligible = || view.nodes().iter().filter(|(id, _)| !superseded.contains(id));
            for (id, record) in eligible() {
                let (info, liveness) = (&record.info, self.liveness.of(*id).unwrap_or_default());
                if record.state == NodeState::Active
                    && info.roles.has(NodeRole::Metadata)
                    && !liveness.disk_failed
                    && !liveness.overdue
                    && !absent.contains(id)
                {
                    processes.insert(NodeAddress::parse(&info.address).process().map(str::to_owned));
                    let domain = [info.zone.clone(), info.host.clone()];
                    nodes.push(Candidate { id: *id, domain, is_up: !liveness.is_down() });
                }
            }
            let present = eligible().filter(|(_, record)| record.takes_part());
            let members = present.filter(|(_, record)| record.info.roles.has(NodeRole::Metadata)).count();
            let mut voters = usize::from(view.settings().voters.get());
            let mut wanted = view.raft_groups().further.iter().flat_map(|(_, entry)| &entry.wanted);
            if wanted.any(|node| superseded.contains(node)) {
                // Data disks give up even the seats that no index disk is left to take.
                voters = voters.min(members.max(1));
            }
            let mut groups = view.raft_groups().clone();
            for _ in 0..STEPS_MAX {
                let planner = Planner::new(&nodes, members, &groups, voters);
                let Some(step) = planner.next(processes.len()) else { break };
                // A refusal means that the view is old.
                if self.proposer.propose(GroupId::DIRECTORY, step.clone().into()).await?.is_err() {
                    break;
                }
                tracing::info!(group = step.group.0, change = ?step.change, "changed the plan of a group");
                groups = self.proposer.groups().await?;
            }
            Ok(())
        })
    }
}
