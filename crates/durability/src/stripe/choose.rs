//! Nodes for shards that are written in the background: those furthest below their share (erasure 4).

use super::shares::needs;
use super::topology::{Limits, Node};
use super::{Code, Topology};
use esker_types::NodeId;

/// A node that could take a shard.
struct Candidate {
    node: Node,
    used: u128,
    share: u128,
    /// The shards of a stripe that its zone and its host need in order to fill their shares. More would only make the
    /// stripe survive fewer losses of machines.
    zone_needs: u128,
    host_needs: u128,
}

impl Topology {
    /// The k+m nodes of a new stripe, or `None` if it can't be placed now.
    ///
    /// `used` gives the bytes on a node, or `None` if it is unreachable or has no room.
    pub fn choose(&self, code: Code, used: impl Fn(NodeId) -> Option<u64>) -> Option<Vec<NodeId>> {
        Some(self.replacements(code, &[], used)).filter(|nodes| nodes.len() == code.width())
    }

    /// Nodes for the shards of a stripe that move, beside those that stay on `kept`. They are fewer if the limits allow
    /// no more. `used` is as for [`Topology::choose`].
    pub fn replacements(
        &self,
        code: Code,
        kept: &[NodeId],
        used: impl Fn(NodeId) -> Option<u64>,
    ) -> Vec<NodeId> {
        self.complete(code, kept, self.limits(code), used)
    }

    /// Like [`Topology::replacements`], for shards that are lost. If the code no longer fits the cluster, they may exceed
    /// the limits for hosts and zones: a crowded shard is better than none (erasure 1).
    pub fn repairs(&self, code: Code, kept: &[NodeId], used: impl Fn(NodeId) -> Option<u64>) -> Vec<NodeId> {
        let unlimited = Limits { zone: code.width(), host: code.width() };
        let hard_limits = if self.fit(code).is_some() { self.limits(code) } else { unlimited };
        self.complete(code, kept, hard_limits, used)
    }

    /// Adds nodes within `hard_limits`, starting with those that exceed the cluster's limits least.
    fn complete(
        &self,
        code: Code,
        kept: &[NodeId],
        hard_limits: Limits,
        used: impl Fn(NodeId) -> Option<u64>,
    ) -> Vec<NodeId> {
        let mut candidates = self.candidates(code, used);
        candidates.sort_by(|a, b| (a.used * b.share).cmp(&(b.used * a.share)).then(b.share.cmp(&a.share)));
        let limits = self.limits(code);
        let (mut holders, mut chosen) = (self.among(kept), Vec::new());
        for _ in kept.len()..code.width() {
            let allowed =
                candidates.iter().filter_map(|Candidate { node, zone_needs, host_needs, .. }| {
                    let in_zone = holders.iter().filter(|holder| holder.zone == node.zone).count();
                    let on_host = holders.iter().filter(|holder| holder.host == node.host).count();
                    let is_free = holders.iter().all(|holder| holder.id != node.id);
                    let excess = (
                        (in_zone + 1).saturating_sub(limits.zone),
                        (on_host + 1).saturating_sub(limits.host),
                    );
                    let crowding = (excess, in_zone as u128 >= *zone_needs, on_host as u128 >= *host_needs);
                    (is_free && in_zone < hard_limits.zone && on_host < hard_limits.host)
                        .then_some((*node, crowding))
                });
            // The limits are nested, so no choice made here can leave fewer places for the remaining shards than another.
            let Some((node, _)) = allowed.min_by_key(|(_, crowding)| *crowding) else { break };
            holders.push(node);
            chosen.push(node.id);
        }
        chosen
    }

    fn candidates(&self, code: Code, used: impl Fn(NodeId) -> Option<u64>) -> Vec<Candidate> {
        // Stripes of a code that no longer fits have no shares, and are repaired by weight.
        let (full, shares) = match self.fit(code) {
            Some(shares) => (shares.full, shares.nodes),
            None => (1, self.active().into_iter().map(|node| (node, u128::from(node.weight))).collect()),
        };
        let candidates =
            shares.iter().filter(|(node, _)| node.takes_shards()).filter_map(|&(node, share)| {
                Some(Candidate {
                    node,
                    used: u128::from(used(node.id)?),
                    share,
                    zone_needs: needs(&shares, full, &|other| other.zone == node.zone),
                    host_needs: needs(&shares, full, &|other| other.host == node.host),
                })
            });
        candidates.collect()
    }
}
