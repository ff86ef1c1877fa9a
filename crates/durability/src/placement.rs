//! The nodes of a placement group: those that have its blobs and, during a move, those that it moves to.
//!
//! A move is safe because any two majorities share a node. A blob counts as written once a majority of the replicas has
//! it and, during a move, a majority of the target too. A move copies only from replicas that have acknowledged its epoch,
//! and from so many of them that every majority includes one. So it finds every blob written before, and no later write
//! can bypass it. `tests/durability/moves` checks this in every state of small clusters. The index's `PlacementState` says how many
//! replicas that takes, and which nodes have to copy before the move may end.

use esker_types::{NodeId, majority};

/// Nodes that keep the same blobs: at least one, none twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaSet(Vec<NodeId>);

/// Why a list of nodes is not a placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    /// A placement group without nodes would lose its blobs.
    #[error("a placement group has no node")]
    NoNode,
    /// Two replicas on one node are one replica.
    #[error("node {0} is in a placement group twice")]
    Twice(NodeId),
}

impl ReplicaSet {
    /// Checks the nodes.
    pub fn new(nodes: Vec<NodeId>) -> Result<ReplicaSet, PlacementError> {
        let twice = (1..nodes.len()).find(|at| nodes[..*at].contains(&nodes[*at]));
        match (nodes.is_empty(), twice) {
            (true, _) => Err(PlacementError::NoNode),
            (_, Some(at)) => Err(PlacementError::Twice(nodes[at])),
            _ => Ok(ReplicaSet(nodes)),
        }
    }

    /// The nodes, at least one, none twice.
    pub fn nodes(&self) -> &[NodeId] {
        &self.0
    }

    /// Whether a node is one of them.
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.contains(&node)
    }

    /// How many nodes must have a blob on disk before it counts as written: the smallest majority. A version survives
    /// the loss of all but one of them.
    pub fn write_quorum(&self) -> usize {
        majority(self.0.len())
    }
}

/// The nodes of one placement group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    replicas: ReplicaSet,
    target: Option<ReplicaSet>,
}

impl Placement {
    /// Checks the nodes. `target` is empty unless a move is under way.
    pub fn new(replicas: Vec<NodeId>, target: Vec<NodeId>) -> Result<Placement, PlacementError> {
        let replicas = ReplicaSet::new(replicas)?;
        let target = if target.is_empty() { None } else { Some(ReplicaSet::new(target)?) };
        Ok(Placement { replicas, target })
    }

    /// The nodes that have the group's blobs.
    pub fn replicas(&self) -> &ReplicaSet {
        &self.replicas
    }

    /// The nodes that the group moves to, if a move is under way.
    pub fn target(&self) -> Option<&ReplicaSet> {
        self.target.as_ref()
    }

    /// Every node that a blob is written to: the replicas, then those that are only in the target.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        let target = self.target.iter().flat_map(ReplicaSet::nodes);
        let joining = target.filter(|node| !self.replicas.contains(**node));
        self.replicas.nodes().iter().chain(joining).copied()
    }
}
