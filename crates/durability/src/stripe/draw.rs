//! Nodes for the shards of an upload, drawn at random (erasure 31).
//!
//! This is systematic sampling. The shares are laid end to end on a line of length (k+m)·s, with the nodes of each host and
//! zone adjacent, and k+m points at a distance of s pick the nodes. From a uniform start, a node is hit with probability
//! share/s. A stretch no longer than n·s is hit at most n times, so the caps on shares enforce the limits of erasure 1.

use super::{Code, Shares, Topology};
use esker_types::NodeId;

impl Topology {
    /// The k+m nodes of a new stripe in random order, or `None` if the available nodes can't hold one.
    ///
    /// `is_available` says whether a node is reachable and has room. `entropy` is a fresh random number.
    pub fn draw(
        &self,
        code: Code,
        is_available: impl Fn(NodeId) -> bool,
        entropy: u64,
    ) -> Option<Vec<NodeId>> {
        let mut available = self.active();
        available.retain(|node| node.takes_shards() && is_available(node.id));
        let mut shares = Shares::new(code, self.limits(code), &available)?;
        let [zones, hosts, nodes, start, order] = [1, 2, 3, 4, 5].map(|purpose| mix(entropy, purpose));

        // In a fixed order, a node would always share its stripes with the same few, which alone would rebuild it.
        shares.nodes.sort_by_cached_key(|(node, _)| {
            (mix(zones, node.zone as u64), mix(hosts, node.host as u64), mix(nodes, node.id.0))
        });
        let (mut point, mut end) = (u128::from(start) % shares.full, 0);
        let mut drawn = Vec::with_capacity(code.width());
        for (node, share) in &shares.nodes {
            end += share;
            if point < end {
                drawn.push(node.id);
                point += shares.full;
            }
        }
        // Reads go to the data shards, which come first.
        drawn.sort_by_key(|node| mix(order, node.0));
        Some(drawn)
    }
}

/// The `index`-th output of SplitMix64. For one seed, different indexes never collide.
fn mix(seed: u64, index: u64) -> u64 {
    let mut bits = seed.wrapping_add(index.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    bits ^ (bits >> 31)
}
