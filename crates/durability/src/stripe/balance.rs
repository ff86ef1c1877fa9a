//! Moves of intact shards that bring nodes to their shares (erasure 4, 20).
//!
//! Every move lowers the sum of used²/target over all nodes, so balancing comes to rest. Direct moves carry no more bytes
//! than the emptier nodes lack.

use super::topology::Node;
use super::{Code, Shares, Topology};
use esker_types::NodeId;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A node within one part in this many of its target is no reason to move anything. Uploads pick nodes at random, so
/// there is always some imbalance.
const SLACK: u64 = 50;
/// The fill of a node at its target.
const FULL: u128 = 1 << 32;

/// The bytes of shards that each node holds, and that it would hold in a balanced cluster.
#[derive(Clone, Debug)]
pub struct Balance {
    /// The active nodes.
    loads: BTreeMap<NodeId, Load>,
    /// The codes in use that fit.
    shares: BTreeMap<Code, Shares>,
}

#[derive(Clone, Copy, Debug)]
struct Load {
    node: Node,
    used: u64,
    target: u64,
    /// How far from its target it may be.
    slack: u64,
}

impl Load {
    fn excess(&self) -> u64 {
        self.used.saturating_sub(self.target)
    }

    fn deficit(&self) -> u64 {
        self.target.saturating_sub(self.used)
    }

    fn fill(&self, used: u64) -> u128 {
        u128::from(used) * FULL / u128::from(self.target.max(1))
    }

    fn is_near_target(&self) -> bool {
        self.used.abs_diff(self.target) <= self.slack
    }
}

impl Balance {
    /// `coded` has the bytes of the blobs under each code, and `used` gives the bytes of a node's shards.
    ///
    /// A node may also be `floor_bytes` from its target, since chance alone skews a small store by far more than 2 %. It may
    /// never be off by more than half, so that a new node gets shards even there.
    pub fn new(
        topology: &Topology,
        coded: &[(Code, u64)],
        used: impl Fn(NodeId) -> u64,
        floor_bytes: u64,
    ) -> Balance {
        let active = topology.active();
        let load = |node: &Node| (node.id, Load { node: *node, used: used(node.id), target: 0, slack: 0 });
        let mut balance = Balance { loads: active.iter().map(load).collect(), shares: BTreeMap::new() };
        // Each code has shares of its own: a wide stripe needs the small nodes more than a narrow one does.
        for &(code, blob_bytes) in coded {
            let shares = topology.fit(code);
            let by_weight = || active.iter().map(|node| (*node, u128::from(node.weight))).collect();
            let parts: Vec<(Node, u128)> =
                shares.as_ref().map_or_else(by_weight, |shares| shares.nodes.clone());
            let whole: u128 = parts.iter().map(|(_, part)| part).sum();
            let bytes = u128::from(blob_bytes) * code.width() as u128 / code.data() as u128;
            for (node, part) in parts {
                let target = u64::try_from(bytes.saturating_mul(part) / whole).unwrap_or(u64::MAX);
                balance
                    .loads
                    .entry(node.id)
                    .and_modify(|load| load.target = load.target.saturating_add(target));
            }
            balance.shares.extend(shares.map(|shares| (code, shares)));
        }
        for load in balance.loads.values_mut() {
            load.slack = floor_bytes.clamp(load.target / SLACK, load.target / 2);
        }
        balance
    }

    /// The bytes of an active node's shards.
    pub fn used(&self, node: NodeId) -> u64 {
        self.loads.get(&node).map_or(0, |load| load.used)
    }

    /// The bytes that active nodes hold beyond their targets.
    pub fn excess(&self) -> u64 {
        self.loads.values().map(Load::excess).sum()
    }

    /// Counts a shard that a node is about to get.
    pub fn add(&mut self, node: NodeId, bytes: u64) {
        self.loads.entry(node).and_modify(|load| load.used += bytes);
    }

    /// Stops counting a shard that a node is about to give up.
    pub fn remove(&mut self, node: NodeId, bytes: u64) {
        self.loads.entry(node).and_modify(|load| load.used = load.used.saturating_sub(bytes));
    }

    /// A move from a node above its target to one below, which takes neither past it: the shard's position in `stripe`,
    /// and its new node.
    pub fn direct_move(
        &self,
        code: Code,
        stripe: &[NodeId],
        shard_bytes: u64,
        is_available: impl Fn(NodeId) -> bool,
    ) -> Option<(usize, NodeId)> {
        let lacking =
            self.loads.values().filter(|to| to.deficit() >= shard_bytes && is_available(to.node.id));
        let mut targets: Vec<&Load> = lacking.collect();
        // A node takes only one shard of each stripe, so the one that lacks most can least afford to miss this one.
        targets.sort_by_key(|to| Reverse(to.deficit()));
        self.first_move(code, stripe, &targets, |from, to| {
            from.excess() >= shard_bytes && !(from.is_near_target() && to.is_near_target())
        })
    }

    /// A move from a node well above its target to any that is clearly less full, for when no direct move is left: the
    /// nodes that lack shards may be in all of its stripes already. There is none while a node is unavailable, whose
    /// absence may be the real cause.
    pub fn relay_move(
        &self,
        code: Code,
        stripe: &[NodeId],
        shard_bytes: u64,
        is_available: impl Fn(NodeId) -> bool,
    ) -> Option<(usize, NodeId)> {
        let is_too_full = |load: &Load| load.excess() >= shard_bytes && !load.is_near_target();
        if !stripe.iter().filter_map(|node| self.loads.get(node)).any(is_too_full)
            || !self.loads.values().all(|load| load.node.takes_shards() && is_available(load.node.id))
        {
            return None;
        }
        let mut targets: Vec<&Load> = self.loads.values().collect();
        targets.sort_by_key(|to| to.fill(to.used));
        self.first_move(code, stripe, &targets, |from, to| {
            is_too_full(from)
                && from.fill(from.used - shard_bytes)
                    >= to.fill(to.used + shard_bytes) + FULL / u128::from(SLACK)
        })
    }

    /// A worthwhile move to the first of the targets that has one. It gives no host or zone more shards than it needs to
    /// fill its share, and so stays within erasure 1.
    fn first_move(
        &self,
        code: Code,
        stripe: &[NodeId],
        targets: &[&Load],
        is_worthwhile: impl Fn(&Load, &Load) -> bool,
    ) -> Option<(usize, NodeId)> {
        let shares = self.shares.get(&code)?;
        let holders: Vec<&Load> = stripe.iter().map(|node| self.loads.get(node)).collect::<Option<_>>()?;
        let has_place = |is_within: &dyn Fn(&Node) -> bool| {
            (holders.iter().filter(|holder| is_within(&holder.node)).count() as u128)
                < shares.needs(is_within)
        };
        let allows = |from: &Load, to: &Load| {
            is_worthwhile(from, to)
                && (from.node.zone == to.node.zone || has_place(&|node| node.zone == to.node.zone))
                && (from.node.host == to.node.host || has_place(&|node| node.host == to.node.host))
        };
        targets.iter().filter(|to| to.node.takes_shards() && !stripe.contains(&to.node.id)).find_map(|to| {
            let sources = holders.iter().enumerate().filter(|(_, from)| allows(from, to));
            sources.max_by_key(|(_, from)| from.fill(from.used)).map(|(number, _)| (number, to.node.id))
        })
    }
}
