//! Nodes and their shards: all nodes belong to one store, no host or zone gets too many shards (erasure 1), and
//! no node is given up while it has any (erasure 21).

use super::{State, Watch};
use crate::world::coding::domain_of;
use crate::world::machine::Machine;
use esker_index::command::SetNodeState;
use esker_index::records::StripeRecord;
use esker_types::{BlobId, ClusterId, NodeId, NodeState};

impl State {
    /// The host or zone of a node, unless it was wiped.
    fn domain(&self, node: NodeId) -> Option<usize> {
        self.machines.iter().find(|machine| machine.node() == node).map(|machine| domain_of(machine.at))
    }
}

impl Watch {
    /// The cluster, once a node has settled in one.
    pub fn store(&self) -> Option<ClusterId> {
        self.lock().store
    }

    /// A node is about to start its roles in a cluster. Clients would lose what they wrote to a second one.
    pub fn looks_at_store(&self, machine: &Machine, cluster: ClusterId) {
        self.lock().domains.insert(machine.node(), domain_of(machine.at));
        let first = *self.lock().store.get_or_insert(cluster);
        if cluster != first {
            self.oracle.wrong(format!("{} is in a second store, {cluster}, beside {first}", machine.name));
        }
    }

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

    /// A node's state is about to be proposed. The operator gives up only wiped nodes, so any other loss is the product's decision.
    pub(super) fn looks_at_node_state(&self, change: &SetNodeState) {
        let (state, node) = (&mut *self.lock(), change.node);
        match change.state {
            // This may leave two domains, which have no limits, or a code that does not fit.
            NodeState::Draining if state.domain(node) != Some(0) => state.has_limits = false,
            NodeState::Lost if state.domain(node).is_some() => {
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
            // So may giving up a wiped node before another one is in its domain.
            NodeState::Lost if state.domains.get(&node) != Some(&0) => state.has_limits = false,
            _ => {}
        }
    }
}
