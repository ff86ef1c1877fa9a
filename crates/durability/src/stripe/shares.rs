//! How much of each node a code can use (erasure 4).
//!
//! If every stripe had a shard on some node, that node would hold an amount *s*, and the cluster (k+m)·s. No node can hold
//! more than s, and no limited host or zone more than m·s. So the cluster is full at the largest s for which the nodes,
//! capped like this, still offer (k+m)·s.

use super::Code;
use super::topology::{Limits, Node, hosts, zones};
use esker_types::NodeId;

/// Amounts are weights times this. s is a sum of weights divided by at most 16, and this is a multiple of 1 to 16, so s is
/// exact.
const SCALE: u128 = 720_720;

/// What each node holds when the cluster is full of stripes of one code.
#[derive(Clone, Debug)]
pub struct Shares {
    code: Code,
    /// s: the share of a node that has a shard of every stripe.
    pub(super) full: u128,
    /// The nodes, sorted, with shares that add up to exactly (k+m)·s.
    pub(super) nodes: Vec<(Node, u128)>,
}

impl Shares {
    /// The shares of sorted, active nodes; `None` if no stripe fits on them.
    pub(super) fn new(code: Code, limits: Limits, nodes: &[Node]) -> Option<Shares> {
        let width = code.width() as u128;
        // The offer is concave in s, so what fits is an interval from zero.
        let (mut fits, mut too_large) = (0, nodes.iter().map(scaled).sum::<u128>() / width + 1);
        while too_large - fits > 1 {
            let full = fits.midpoint(too_large);
            if (Caps { limits, full }).cluster(nodes) >= width * full {
                fits = full;
            } else {
                too_large = full;
            }
        }
        if fits == 0 {
            return None;
        }
        let caps = Caps { limits, full: fits };
        let mut shares = Vec::with_capacity(nodes.len());
        for zone in zones(nodes) {
            for (host, amount) in divide(caps.zone(zone), hosts(zone).map(|host| (host, caps.host(host)))) {
                shares.extend(divide(amount, host.iter().map(|node| (*node, caps.node(node)))));
            }
        }
        Some(Shares { code, full: fits, nodes: shares })
    }

    /// How much data the cluster holds, parity excluded, in the unit of the weights, rounded down.
    pub fn usable(&self) -> u64 {
        unscaled(self.usable_scaled())
    }

    /// A node's share, in the unit of the weights, rounded down. The rest of its weight can't be used.
    pub fn of(&self, node: NodeId) -> u64 {
        self.nodes.iter().find(|(other, _)| other.id == node).map_or(0, |(_, share)| unscaled(*share))
    }

    /// How much data can be added, parity excluded, until the first node has no `room` left. Nodes whose room is unknown are
    /// left out.
    pub fn capacity(&self, room: impl Fn(NodeId) -> Option<u64>) -> u64 {
        let limits = self.nodes.iter().filter_map(|(node, share)| {
            (u128::from(room(node.id)?) * self.usable_scaled()).checked_div(*share)
        });
        u64::try_from(limits.min().unwrap_or(0)).unwrap_or(u64::MAX)
    }

    /// The shards of a stripe that a host or zone needs in order to fill its share.
    pub(super) fn needs(&self, is_within: &dyn Fn(&Node) -> bool) -> u128 {
        needs(&self.nodes, self.full, is_within)
    }

    pub(super) fn usable_scaled(&self) -> u128 {
        self.code.data() as u128 * self.full
    }
}

/// The shares of some nodes, divided by s and rounded up.
pub(super) fn needs(shares: &[(Node, u128)], full: u128, is_within: &dyn Fn(&Node) -> bool) -> u128 {
    let within = shares.iter().filter(|(node, _)| is_within(node));
    within.map(|(_, share)| share).sum::<u128>().div_ceil(full)
}

/// What nodes, hosts and zones offer for one value of s.
struct Caps {
    limits: Limits,
    full: u128,
}

impl Caps {
    fn node(&self, node: &Node) -> u128 {
        scaled(node).min(self.full)
    }

    fn host(&self, host: &[Node]) -> u128 {
        host.iter().map(|node| self.node(node)).sum::<u128>().min(self.limits.host as u128 * self.full)
    }

    fn zone(&self, zone: &[Node]) -> u128 {
        hosts(zone).map(|host| self.host(host)).sum::<u128>().min(self.limits.zone as u128 * self.full)
    }

    fn cluster(&self, nodes: &[Node]) -> u128 {
        zones(nodes).map(|zone| self.zone(zone)).sum()
    }
}

/// Divides an amount in proportion to offers that add up to at least as much. Nothing is lost to rounding, and no part
/// exceeds its offer.
fn divide<T>(mut amount: u128, offers: impl Iterator<Item = (T, u128)>) -> Vec<(T, u128)> {
    let mut parts: Vec<(T, u128)> = offers.collect();
    let mut offered: u128 = parts.iter().map(|(_, offer)| offer).sum();
    for (_, part) in &mut parts {
        let offer = *part;
        *part = amount * offer / offered;
        (amount, offered) = (amount - *part, offered - offer);
    }
    parts
}

fn scaled(node: &Node) -> u128 {
    u128::from(node.weight) * SCALE
}

fn unscaled(amount: u128) -> u64 {
    u64::try_from(amount / SCALE).unwrap_or(u64::MAX)
}
