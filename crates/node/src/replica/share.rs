//! Decides whether a disk should hold the index. Pure.
//!
//! Every disk decides for itself, from the topology. Disks that disagree for a moment cause a needless copy at worst: a voter
//! always keeps its replica, and only the group's leader takes a vote away.

use esker_cluster::background::NodeLiveness;
use esker_cluster::{ClusterView, IndexCandidate};
use esker_index::records::NodeRecord;
use esker_rpc::index_disks::{server_of, superseded};
use esker_types::{NodeId, NodeRole, NodeState};
use std::collections::BTreeMap;

/// What one node knows.
pub(crate) struct Situation<'a> {
    pub(crate) view: &'a ClusterView,
    /// Those of group 0, as far as the node's replica knows them.
    pub(crate) voters: &'a [NodeId],
    pub(crate) liveness: &'a dyn Fn(NodeId) -> NodeLiveness,
}

/// Zone, host and process.
type Server<'a> = [&'a str; 3];

impl Situation<'_> {
    pub(crate) fn should_hold(&self, own: NodeId) -> bool {
        let Some(record) = self.view.node(own) else { return false };
        if self.is_needed(own) || server_of(&record.info.address).is_none() {
            return true;
        }
        let superseded = superseded(self.view.nodes());
        if superseded.contains(&own) {
            return false;
        }
        if record.state != NodeState::Active {
            return holds(record);
        }
        let mut servers = BTreeMap::<Server<'_>, Vec<(NodeId, &NodeRecord)>>::new();
        for (node, other) in self.view.nodes() {
            let signs = (self.liveness)(*node);
            let has_failed = *node != own && (signs.disk_failed || signs.overdue);
            if other.state == NodeState::Active && !has_failed && !superseded.contains(node) {
                servers.entry(server(other)).or_default().push((*node, other));
            }
        }
        // A server without any replica was started without the metadata role, or is about to get its first.
        let here = server(record);
        servers.retain(|name, disks| *name == here || disks.iter().any(|(_, disk)| holds(disk)));
        let sizes: Vec<_> = servers.iter().map(|(name, disks)| (*name, disks.len())).collect();
        let share = seats(&sizes, self.copies()).into_iter().filter(|seat| *seat == here).count().max(1);

        let mut disks = servers.remove(&here).unwrap_or_default();
        // A silent holder is no reason to make a copy, nor to delete one.
        disks.retain(|(node, disk)| {
            *node == own || !(self.liveness)(*node).is_silent() || holds(disk) && !holds(record)
        });
        disks.sort_by_key(|(node, disk)| {
            let (is_full, is_needed) = ((self.liveness)(*node).is_full(), self.is_needed(*node));
            let lacks_rows = *node == own && self.voters.is_empty();
            IndexCandidate { node: *node, info: &disk.info, is_full, lacks_rows, is_needed }.rank()
        });
        disks.iter().take(share).any(|(node, _)| *node == own)
    }

    fn is_needed(&self, node: NodeId) -> bool {
        let mut further = self.view.raft_groups().further.iter();
        self.voters.contains(&node) || further.any(|(_, entry)| entry.holders.contains(&node))
    }

    /// Enough for all voters, and for the index to outlast any failure that the data survives.
    fn copies(&self) -> usize {
        let agreed = self.view.settings();
        usize::from(agreed.voters.max(agreed.replicas).get())
            .max(self.view.code().map_or(0, |code| code.parity() + 1))
    }
}

fn holds(record: &NodeRecord) -> bool {
    record.info.roles.has(NodeRole::Metadata)
}

fn server(NodeRecord { info, .. }: &NodeRecord) -> Server<'_> {
    [&info.zone, &info.host, server_of(&info.address).unwrap_or(&info.address)]
}

/// Spreads copies over zones, then hosts, then processes, with at most one on each disk.
fn seats<'a>(sizes: &[(Server<'a>, usize)], copies: usize) -> Vec<Server<'a>> {
    let mut seats: Vec<Server<'a>> = Vec::new();
    for _ in 0..copies {
        let near = |name: &Server<'_>| {
            [1, 2, 3].map(|depth| seats.iter().filter(|seat| seat[..depth] == name[..depth]).count())
        };
        let free = sizes.iter().filter(|(name, disks)| near(name)[2] < *disks).map(|(name, _)| *name);
        let next = free.min_by_key(near);
        seats.extend(next);
    }
    seats
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::testing::sample;
    use esker_types::NodeRoles;
    use proptest::prelude::*;

    type Nodes = Vec<(NodeId, NodeRecord)>;

    fn roles(holds: bool) -> NodeRoles {
        if holds { NodeRoles::ALL } else { NodeRoles::new([NodeRole::Storage]).unwrap() }
    }

    /// Each disk's server, and whether it holds the index.
    fn disks(disks: &[(u8, bool)]) -> Nodes {
        let disk = |(id, (server, holds)): (u64, &(u8, bool))| {
            let (id, mut record) =
                sample::node(id, NodeState::Active, &format!("s{server}:1/{id}"), &server.to_string());
            record.info.roles = roles(*holds);
            (id, record)
        };
        (0..).zip(disks).map(disk).collect()
    }

    /// Lets all working data disks decide at once until nothing changes, and returns those that hold the index.
    fn settle(mut nodes: Nodes, voters: &[NodeId], failed: Option<u64>) -> Vec<u64> {
        let liveness =
            |node: NodeId| NodeLiveness { disk_failed: Some(node.0) == failed, ..NodeLiveness::default() };
        for _ in 0..5 {
            let view = ClusterView::new(sample::topology(nodes.clone(), []));
            let (situation, mut holders) =
                (Situation { view: &view, voters, liveness: &liveness }, Vec::new());
            for (node, record) in &mut nodes {
                if Some(node.0) != failed && record.info.roles.has(NodeRole::Storage) {
                    record.info.roles = roles(situation.should_hold(*node));
                    holders.extend(holds(record).then_some(node.0));
                }
            }
            if nodes == view.nodes() {
                return holders;
            }
        }
        panic!("the disks never agree: {nodes:?}");
    }

    #[test]
    fn voters_keep_the_index_and_a_failed_one_gets_a_successor() {
        let voters = [3, 4, 5].map(NodeId);
        assert_eq!(settle(disks(&[(0, true); 24]), &voters, None), [3, 4, 5]);
        let settled = disks(&[false, false, false, true, true, true].map(|holds| (0, holds)));
        assert_eq!(settle(settled, &voters, Some(4)), [0, 3, 5]);
    }

    #[test]
    fn beside_an_index_disk_only_voters_keep_the_index_until_it_is_drained() {
        let mut nodes = disks(&[(0, true); 5]);
        nodes[4].1.info.roles = NodeRoles::new([NodeRole::Metadata]).unwrap();
        assert_eq!(settle(nodes.clone(), &[NodeId(1), NodeId(4)], None), [1]);
        nodes[4].1.info.weight = 3;
        assert_eq!(
            settle(nodes.clone(), &[NodeId(1), NodeId(4)], None),
            [0, 1],
            "two index disks have yet to join"
        );
        nodes[4].1.state = NodeState::Draining;
        assert_eq!(settle(nodes, &[NodeId(4)], None), [0, 1, 2]);
    }

    proptest! {
        #[test]
        fn any_cluster_settles_on_three_copies_or_one_for_each_server(
            given in prop::collection::vec((0..5_u8, any::<bool>()), 1..20),
        ) {
            let holders = settle(disks(&given), &[], None);
            let servers: std::collections::BTreeSet<u8> = given.iter().map(|(server, _)| *server).collect();
            prop_assert_eq!(holders.len(), servers.len().max(given.len().min(3)));
            prop_assert_eq!(servers, holders.iter().map(|id| given[usize::try_from(*id).unwrap()].0).collect());
        }
    }
}
