//! Chooses nodes for the shards that this node writes on its own initiative (erasure 4).

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::stripe::erasure_status;
use crate::view::ClusterView;
use esker_durability::stripe::Topology;

use esker_rpc::{DiskState, StorageError};
use esker_types::{Code, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Background work avoids a node so many times as long as uploads do, since it waits that much longer for a hanging disk.
const AVOIDED_PAUSES: u32 = 16;

/// The nodes that take shards at the moment.
pub(super) struct Targets {
    topology: Topology,
    /// The bytes of their shards, including those that were placed since the counters were read.
    used: BTreeMap<NodeId, u64>,
    /// Those that refuse uploads. They may still have room in their reserve (erasure 22), and are used if no others fit.
    full: BTreeSet<NodeId>,
    /// Those that have recently failed to store a shard. They are the last resort.
    avoided: BTreeSet<NodeId>,
}

impl TaskContext {
    pub(super) async fn targets(&self, view: &ClusterView) -> Result<Targets, Interrupted> {
        // A group that does not answer only makes the choice less even.
        let counters = erasure_status(&self.proposer, &view.raft_groups().open()).await?.0.nodes;
        let (mut used, mut full) = (BTreeMap::new(), BTreeSet::new());
        for (node, liveness) in self.liveness.all() {
            let is_sound = liveness.usage.as_ref().is_some_and(|usage| usage.disk == DiskState::Sound);
            if is_sound && liveness.silent_for.is_zero() {
                let counter = counters.iter().find(|(counted, _)| *counted == node);
                used.insert(node, counter.map_or(0, |(_, tally)| tally.bytes));
                full.extend(liveness.is_full().then_some(node));
            }
        }
        let avoided = view.storage_nodes().into_iter().filter(|node| self.avoids(*node)).collect();
        Ok(Targets { topology: view.stripe_topology(|node| !used.contains_key(&node)), used, full, avoided })
    }

    /// Whether the node has recently failed to store a shard of this process.
    pub(super) fn avoids(&self, node: NodeId) -> bool {
        self.nodes.avoided().failed_within(node, AVOIDED_PAUSES)
    }

    /// Notes whether a node has stored a shard intact. One success does not end its avoidance early.
    pub(super) fn note_target(&self, node: NodeId, outcome: &Result<(), StorageError>) {
        match outcome {
            Ok(()) if self.avoids(node) => {}
            Ok(()) => self.nodes.avoided().answered(node),
            Err(_) => self.nodes.avoided().failed(node),
        }
    }
}

impl Targets {
    /// The nodes of a new stripe, by shard number; none while too few nodes take shards.
    pub(super) fn for_stripe(&mut self, code: Code, length: u64, entropy: u64) -> Option<Vec<NodeId>> {
        let mut nodes = (self.topology.choose(code, |node| self.used_if_preferred(node)))
            .or_else(|| self.topology.choose(code, |node| self.used_unless_avoided(node)))
            .or_else(|| self.topology.choose(code, |node| self.used.get(&node).copied()))?;
        for node in &nodes {
            *self.used.entry(*node).or_default() += length.div_ceil(code.data() as u64);
        }
        // Reads go to data shards, which would otherwise all be on the emptiest nodes.
        nodes.rotate_left(usize::from(entropy.to_le_bytes()[0]) % code.width());
        Some(nodes)
    }

    /// The node for the replacement of a damaged shard of a stripe on these nodes: its own, unless that is unlikely to take
    /// it and another one is not.
    pub(super) fn for_repair(&self, code: Code, nodes: &[NodeId], own: NodeId) -> NodeId {
        if self.used_if_preferred(own).is_some() {
            return own;
        }
        let kept: Vec<NodeId> = nodes.iter().copied().filter(|node| *node != own).collect();
        self.topology.repairs(code, &kept, |node| self.used_if_preferred(node)).pop().unwrap_or(own)
    }

    /// Whether the node was chosen only for want of another, so that choosing again after its failure would not help.
    pub(super) fn is_last_resort(&self, node: NodeId) -> bool {
        self.used_unless_avoided(node).is_none()
    }

    fn used_unless_avoided(&self, node: NodeId) -> Option<u64> {
        self.used.get(&node).copied().filter(|_| !self.avoided.contains(&node))
    }

    fn used_if_preferred(&self, node: NodeId) -> Option<u64> {
        self.used_unless_avoided(node).filter(|_| !self.full.contains(&node))
    }
}
