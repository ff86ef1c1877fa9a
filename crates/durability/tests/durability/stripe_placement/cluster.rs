//! Clusters to place stripes on, and disks that fill up.

use esker_durability::Domain;
use esker_durability::stripe::{Code, NodeStatus, StripeNode, Topology};
use esker_types::NodeId;

pub(crate) fn code(text: &str) -> Code {
    text.parse().unwrap()
}

pub(crate) fn ids(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Nodes numbered from 0, each given as zone, host and weight.
pub(crate) fn nodes(places: impl IntoIterator<Item = (usize, usize, u32)>) -> Vec<StripeNode> {
    let node = |(id, (zone, host, weight)): (u64, (usize, usize, u32))| StripeNode {
        id: NodeId(id),
        weight,
        domain: Domain { zone: zone.to_string(), host: host.to_string() },
        status: NodeStatus::Healthy,
    };
    (0..).zip(places).map(node).collect()
}

/// Machines with one node each.
pub(crate) fn machines(weights: &[u32]) -> Vec<StripeNode> {
    nodes(weights.iter().enumerate().map(|(host, weight)| (0, host, *weight)))
}

/// Machines with so many equal disks each.
pub(crate) fn disks(counts: &[usize]) -> Vec<StripeNode> {
    nodes(counts.iter().enumerate().flat_map(|(host, count)| vec![(0, host, 1000); *count]))
}

/// The same nodes, with another status for those from number `first` on.
pub(crate) fn with_status(mut nodes: Vec<StripeNode>, first: usize, status: NodeStatus) -> Vec<StripeNode> {
    for node in &mut nodes[first..] {
        node.status = status;
    }
    nodes
}

pub(crate) fn at(node: NodeId) -> usize {
    usize::try_from(node.0).unwrap()
}

/// Nodes with stripes on them. A shard takes one unit of weight.
pub(crate) struct Store {
    code: Code,
    nodes: Vec<StripeNode>,
    topology: Topology,
    used: Vec<u64>,
    stripes: Vec<Vec<NodeId>>,
}

impl Store {
    pub(crate) fn new(code: Code, nodes: Vec<StripeNode>) -> Store {
        Store {
            code,
            topology: Topology::new(&nodes),
            used: vec![0; nodes.len()],
            nodes,
            stripes: Vec::new(),
        }
    }

    fn used_if_room(&self, node: NodeId) -> Option<u64> {
        Some(self.used[at(node)]).filter(|used| *used < u64::from(self.nodes[at(node)].weight))
    }

    fn add(&mut self, stripe: Vec<NodeId>) {
        assert!(stripe.len() == self.code.width() && self.topology.is_spread(self.code, &stripe));
        stripe.iter().for_each(|node| self.used[at(*node)] += 1);
        self.stripes.push(stripe);
    }

    /// The data that is stored, in thousandths of the usable space.
    fn permille(&self) -> u64 {
        (self.stripes.len() * self.code.data() * 1000) as u64
            / self.topology.shares(self.code).unwrap().usable()
    }

    /// Codes in the background until nothing fits, and returns thousandths of the usable space.
    pub(crate) fn fill(&mut self) -> u64 {
        while let Some(stripe) = self.topology.choose(self.code, |node| self.used_if_room(node)) {
            self.add(stripe);
        }
        self.permille()
    }

    /// The same by uploads.
    pub(crate) fn fill_by_uploads(&mut self) -> u64 {
        while let Some(stripe) =
            self.topology.draw(self.code, |node| self.used_if_room(node).is_some(), self.stripes.len() as u64)
        {
            self.add(stripe);
        }
        self.permille()
    }

    /// Adds a machine, and moves shards from nodes above their part of the data to nodes below it. Returns how many
    /// moved, and the newcomer's part.
    pub(crate) fn grow(&mut self, weight: u32) -> (u64, u64) {
        let weights: Vec<u32> = self.nodes.iter().map(|node| node.weight).chain([weight]).collect();
        self.nodes = machines(&weights);
        self.topology = Topology::new(&self.nodes);
        self.used.push(0);
        let shares = self.topology.shares(self.code).unwrap();
        let stored = (self.stripes.len() * self.code.data()) as u64;
        let parts: Vec<u64> =
            self.nodes.iter().map(|node| (shares.of(node.id) * stored).div_ceil(shares.usable())).collect();
        let mut moved = 0;
        for stripe in &mut self.stripes {
            let excess = |node: NodeId| self.used[at(node)].saturating_sub(parts[at(node)]);
            let from = stripe.iter().copied().max_by_key(|node| excess(*node)).unwrap();
            let kept: Vec<NodeId> = stripe.iter().copied().filter(|node| *node != from).collect();
            let below = |node: NodeId| Some(self.used[at(node)]).filter(|used| *used < parts[at(node)]);
            if excess(from) > 0
                && let [to] = self.topology.replacements(self.code, &kept, below)[..]
            {
                self.used[at(from)] -= 1;
                self.used[at(to)] += 1;
                *stripe = [kept, vec![to]].concat();
                moved += 1;
            }
        }
        (moved, parts[parts.len() - 1])
    }
}
