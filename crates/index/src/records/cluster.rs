//! Rows of a cluster: its nodes, its settings, where its blobs belong, and which replicas are late.

use super::record;
use crate::codec::wire;
use esker_types::{ClusterSettings, NodeId, NodeInfo, NodeState, PlacementEpoch, PlacementGroup, majority};

/// What the cluster keeps of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRecord {
    /// What it said of itself.
    pub info: NodeInfo,
    /// Its standing.
    pub state: NodeState,
}
record! { "node", NodeRecord { info, state } }

impl NodeRecord {
    /// Whether it takes part in the cluster: `Active` or `Draining`.
    pub fn takes_part(&self) -> bool {
        matches!(self.state, NodeState::Active | NodeState::Draining)
    }
}

/// What is said once of the whole topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct TopologyRecord {
    /// Grows with every change of any row that the topology shows.
    pub version: u64,
    /// The settings.
    pub settings: ClusterSettings,
    /// How many placement groups there are; none before they are made.
    pub placements: u16,
}
record! { "topology record", TopologyRecord { version, settings, placements } }

/// Where the blobs of one placement group are, and where they are going.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementState {
    /// The group.
    pub group: PlacementGroup,
    /// Grows with every change of `replicas` and `target`.
    pub epoch: PlacementEpoch,
    /// The nodes that have the group's blobs, in order of preference; never empty.
    pub replicas: Vec<NodeId>,
    /// The nodes that will have them when the move is over; empty if there is no move.
    pub target: Vec<NodeId>,
    /// The replicas that refuse every put of an earlier epoch, in order of their ids.
    pub fenced: Vec<NodeId>,
    /// Those of [`copiers`](PlacementState::copiers) that have every blob of the group, in order of their ids.
    pub copied: Vec<NodeId>,
}
record! { "placement", PlacementState { group, epoch, replicas, target, fenced, copied } }

impl PlacementState {
    /// Whether the group is being moved.
    pub fn moves(&self) -> bool {
        !self.target.is_empty()
    }

    /// Whether the node is one of the group's, before or after the move that goes on.
    pub fn names(&self, node: NodeId) -> bool {
        self.replicas.contains(&node) || self.target.contains(&node)
    }

    /// How many of `replicas` that are left have to refuse earlier puts before what they list is all that was ever
    /// stored: so many that no write quorum is left without one of them. Replicas for which `lost` is true can't be
    /// waited for: when too many are, what only they had is gone, and it is enough that all the others refuse.
    pub fn fences_needed(&self, lost: impl Fn(NodeId) -> bool) -> usize {
        let quorum = majority(self.replicas.len());
        let left = self.replicas.iter().filter(|node| !lost(**node)).count();
        (self.replicas.len() + 1 - quorum).min(left)
    }

    /// Whether so many replicas that are left refuse earlier puts.
    pub fn is_fenced(&self, lost: impl Fn(NodeId) -> bool) -> bool {
        let fenced = self.fenced.iter().filter(|node| !lost(**node)).count();
        fenced >= self.fences_needed(lost)
    }

    /// The nodes of `target` that have to copy what the group's nodes have before they are all of it. Those that are
    /// of `replicas` too need not, since a write quorum less the nodes that leave, plus as many that copied, is one
    /// again; but where the set shrinks, fewer come than leave, and a blob may be on none of those that stay.
    pub fn copiers(&self) -> impl Iterator<Item = NodeId> {
        let shrinks = self.target.len() < self.replicas.len();
        self.target.iter().copied().filter(move |node| shrinks || !self.replicas.contains(node))
    }
}

/// The placement groups that one version of the topology changed, if it changed nothing else (scale 20).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovesRecord {
    /// The version.
    pub version: u64,
    /// The groups.
    pub groups: Vec<PlacementGroup>,
}
record! { "record of moves", MovesRecord { version, groups } }

/// Data of which a node lacks blobs that it should have, as far as was known when it was committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RepairRecord {
    /// The data's length in bytes.
    pub length: u64,
}
record! { "repair", RepairRecord { length } }
