//! Nodes and their shards: no host or zone gets too many (erasure 1), and no node is given up while it has any (erasure 21).

use super::{State, Watch};
use crate::world::coding::domain_of;
use esker_index::command::SetNodeState;
use esker_index::records::StripeRecord;
use esker_types::{BlobId, NodeId, NodeState};

impl State {
    /// The host or zone of a node, unless it was wiped.
    fn domain(&self, node: NodeId) -> Option<usize> {
        self.machines.iter().find(|machine| machine.node() == node).map(|machine| domain_of(machine.at))
    }
}

impl Watch {
    /// A stripe is about to be proposed. This counts its shards itself, and does not ask the product's topology.
    pub(super) fn looks_at_spread(&self, state: &State, blob: BlobId, stripe: &StripeRecord) {
        if !state.has_limits {
            return;
        }
        let domains: Vec<usize> = stripe.shards.iter().filter_map(|shard| state.domain(shard.node)).collect();
        let shards_in = |domain: &usize| domains.iter().filter(|other| *other == domain).count();
        match domains.iter().find(|domain| shards_in(domain) > stripe.code.parity()) {
            Some(domain) => {
                self.oracle.wrong(format!("{blob:?} has too many shards in domain {domain}: {stripe:?}"));
            }
            None => self.oracle.saw("stripe kept within the limits"),
        }
    }

    /// A node's state is about to be proposed. The simulation's operator only drains, so a loss is the product's decision.
    pub(super) fn looks_at_node_state(&self, change: &SetNodeState) {
        let (state, node) = (&mut *self.lock(), change.node);
        match change.state {
            // This may leave two domains, which have no limits, or a code that does not fit.
            NodeState::Draining if state.domain(node) != Some(0) => state.has_limits = false,
            NodeState::Lost => {
                if let Err(wrong) = self.read_rows(state) {
                    self.oracle.wrong(wrong);
                }
                let mut stripes = state.known.stripes();
                if let Some((blob, _)) =
                    stripes.find(|(_, row)| row.shards.iter().any(|shard| shard.node == node))
                {
                    self.oracle.wrong(format!("{node} is given up, although it has a shard of {blob:?}"));
                }
                if state.stripes.has_stored(node) {
                    self.oracle.saw("node with shards lost by silence");
                }
            }
            _ => {}
        }
    }
}
