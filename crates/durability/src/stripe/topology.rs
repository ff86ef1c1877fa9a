//! Nodes by host and zone, and the limits that these put on a stripe.

use super::Code;
use crate::Domain;
use esker_types::NodeId;
use std::collections::BTreeSet;

/// With fewer hosts or zones, surviving the loss of one would take at least as many parity as data shards.
pub(super) const LIMITED_FROM: usize = 3;

/// A storage node, as the placement of stripes sees it. This is not a [`PlanNode`](crate::PlanNode), which does not
/// distinguish a failure from an operator's drain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StripeNode {
    /// The node.
    pub id: NodeId,
    /// Its capacity relative to other nodes, at least 1.
    pub weight: u32,
    /// Its zone and host.
    pub domain: Domain,
    /// Whether it counts for the code and the limits, and whether it takes shards.
    pub status: NodeStatus,
}

/// A node's part in placement. Healthy and failed nodes are *active*: they determine the limits, the shares and `auto`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeStatus {
    /// It takes new shards.
    Healthy,
    /// Its disk has failed or is retired, or it is drained for its silence (erasure 21, 24). It takes no new shards.
    Failed,
    /// An operator is draining it, whatever its health. It only keeps its shards until they have moved.
    Draining,
    /// It is lost or removed.
    Gone,
}

/// A cluster's storage nodes, arranged for placing stripes.
#[derive(Clone, Debug)]
pub struct Topology {
    /// Sorted by zone, host and id.
    nodes: Vec<Node>,
    /// How many zones have an active node.
    zones: usize,
    /// How many hosts have an active node.
    pub(super) hosts: usize,
}

/// A node that is not gone. Zones and hosts are numbered across the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    pub(super) id: NodeId,
    pub(super) zone: usize,
    pub(super) host: usize,
    pub(super) weight: u32,
    status: NodeStatus,
}

/// The most shards of one stripe in a zone and on a host.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// In a zone.
    pub zone: usize,
    /// On a host.
    pub host: usize,
}

impl Limits {
    /// In a cluster with active nodes in so many zones and on so many hosts.
    pub(crate) fn of(code: Code, zones: usize, hosts: usize) -> Limits {
        let limit = |domains| if domains >= LIMITED_FROM { code.parity() } else { code.width() };
        Limits { zone: limit(zones), host: limit(hosts) }
    }
}

/// How many further losses a stripe survives, whichever they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tolerance {
    /// Nodes, which with `--disk` are disks.
    pub nodes: usize,
    /// Machines.
    pub hosts: usize,
}

impl Topology {
    /// Arranges all storage nodes, each given once. Failed and unreachable ones belong here too: leaving them out
    /// would let an outage change the code, or lift the limit for hosts.
    pub fn new(nodes: &[StripeNode]) -> Topology {
        let mut sorted: Vec<&StripeNode> =
            nodes.iter().filter(|node| node.status != NodeStatus::Gone).collect();
        sorted.sort_by_key(|node| (&node.domain, node.id));
        let (mut nodes, mut host) = (Vec::new(), 0);
        for (zone, in_zone) in sorted.chunk_by(|a, b| a.domain.zone == b.domain.zone).enumerate() {
            for on_host in in_zone.chunk_by(|a, b| a.domain == b.domain) {
                nodes.extend(on_host.iter().map(|node| Node {
                    id: node.id,
                    zone,
                    host,
                    weight: node.weight.max(1),
                    status: node.status,
                }));
                host += 1;
            }
        }
        let is_active = |domain: &&[Node]| domain.iter().any(Node::is_active);
        let (zones, hosts) =
            (zones(&nodes).filter(is_active).count(), hosts(&nodes).filter(is_active).count());
        Topology { nodes, zones, hosts }
    }

    /// Whether shards on these nodes obey the limits for nodes, hosts and zones (erasure 1).
    pub fn is_spread(&self, code: Code, stripe: &[NodeId]) -> bool {
        let (limits, holders) = (self.limits(code), self.among(stripe));
        stripe.iter().collect::<BTreeSet<_>>().len() == stripe.len()
            && zones(&holders).all(|zone| zone.len() <= limits.zone)
            && hosts(&holders).all(|host| host.len() <= limits.host)
    }

    /// Whether `node` is in a host or zone that has too many of the shards on these nodes (erasure 1).
    pub fn is_crowded(&self, code: Code, stripe: &[NodeId], node: NodeId) -> bool {
        let (limits, holders) = (self.limits(code), self.among(stripe));
        let exceeds = |domain: &[Node], limit: usize| {
            domain.len() > limit && domain.iter().any(|holder| holder.id == node)
        };
        zones(&holders).any(|zone| exceeds(zone, limits.zone))
            || hosts(&holders).any(|host| exceeds(host, limits.host))
    }

    /// What a stripe with intact shards on these nodes survives; `None` if too few are left to read it. Nodes that are
    /// gone do not count.
    pub fn tolerance(&self, code: Code, intact: &[NodeId]) -> Option<Tolerance> {
        let holders = self.among(intact);
        let spare = holders.len().checked_sub(code.data())?;
        let mut by_host: Vec<usize> = hosts(&holders).map(<[Node]>::len).collect();
        by_host.sort_unstable();
        let lost = by_host.iter().rev().scan(0, |lost, shards| {
            *lost += shards;
            Some(*lost)
        });
        Some(Tolerance { nodes: spare, hosts: lost.take_while(|lost| *lost <= spare).count() })
    }

    /// The limits for new stripes of a code (erasure 1).
    pub fn limits(&self, code: Code) -> Limits {
        Limits::of(code, self.zones, self.hosts)
    }

    /// The healthy and the failed nodes, sorted.
    pub(super) fn active(&self) -> Vec<Node> {
        self.nodes.iter().copied().filter(Node::is_active).collect()
    }

    /// The nodes with these ids, sorted.
    pub(super) fn among(&self, ids: &[NodeId]) -> Vec<Node> {
        self.nodes.iter().copied().filter(|node| ids.contains(&node.id)).collect()
    }
}

impl Node {
    fn is_active(&self) -> bool {
        matches!(self.status, NodeStatus::Healthy | NodeStatus::Failed)
    }

    pub(super) fn takes_shards(&self) -> bool {
        self.status == NodeStatus::Healthy
    }
}

/// Splits sorted nodes by zone.
pub(super) fn zones(nodes: &[Node]) -> impl Iterator<Item = &[Node]> {
    nodes.chunk_by(|a, b| a.zone == b.zone)
}

/// Splits sorted nodes by host.
pub(super) fn hosts(nodes: &[Node]) -> impl Iterator<Item = &[Node]> {
    nodes.chunk_by(|a, b| a.host == b.host)
}
