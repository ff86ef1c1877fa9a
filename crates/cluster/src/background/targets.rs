//! Chooses nodes for the shards that this node writes on its own initiative (erasure 4).

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::view::ClusterView;
use esker_durability::stripe::Topology;
use esker_index::query::GetErasureStatus;
use esker_index::records::StripeRecord;
use esker_rpc::DiskState;
use esker_types::{Code, GroupId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The nodes that take shards at the moment.
pub(super) struct Targets {
    topology: Topology,
    /// The bytes of their shards, including those that were placed since the counters were read.
    used: BTreeMap<NodeId, u64>,
    /// Those that refuse uploads. They may still have room in their reserve (erasure 22), and are the last resort.
    full: BTreeSet<NodeId>,
}

impl TaskContext {
    pub(super) async fn targets(&self, view: &ClusterView) -> Result<Targets, Interrupted> {
        let counters = self.proposer.ask(GroupId::DIRECTORY, GetErasureStatus).await?.nodes;
        let (mut used, mut full) = (BTreeMap::new(), BTreeSet::new());
        for (node, liveness) in self.liveness.all() {
            let is_sound = liveness.usage.as_ref().is_some_and(|usage| usage.disk == DiskState::Sound);
            if is_sound && liveness.silent_for.is_zero() {
                let counter = counters.iter().find(|(counted, _)| *counted == node);
                used.insert(node, counter.map_or(0, |(_, tally)| tally.bytes));
                full.extend(liveness.is_full().then_some(node));
            }
        }
        Ok(Targets { topology: view.stripe_topology(|node| !used.contains_key(&node)), used, full })
    }
}

impl Targets {
    /// The nodes of a new stripe, by shard number; none while too few nodes take shards.
    pub(super) fn for_stripe(&mut self, code: Code, length: u64, entropy: u64) -> Option<Vec<NodeId>> {
        let with_room = self.topology.choose(code, |node| self.used_if_roomy(node));
        let mut nodes =
            with_room.or_else(|| self.topology.choose(code, |node| self.used.get(&node).copied()))?;
        for node in &nodes {
            *self.used.entry(*node).or_default() += length.div_ceil(code.data() as u64);
        }
        // Reads go to data shards, which would otherwise all be on the emptiest nodes.
        nodes.rotate_left(usize::from(entropy.to_le_bytes()[0]) % code.width());
        Some(nodes)
    }

    /// The node for the replacement of a damaged shard: its own, unless that has no room and another one has.
    pub(super) fn for_repair(&self, row: &StripeRecord, number: usize) -> NodeId {
        let own = row.shards[number].node;
        if self.used_if_roomy(own).is_some() {
            return own;
        }
        let kept: Vec<NodeId> =
            row.shards.iter().map(|shard| shard.node).filter(|node| *node != own).collect();
        self.topology.repairs(row.code, &kept, |node| self.used_if_roomy(node)).pop().unwrap_or(own)
    }

    fn used_if_roomy(&self, node: NodeId) -> Option<u64> {
        self.used.get(&node).copied().filter(|_| !self.full.contains(&node))
    }
}
