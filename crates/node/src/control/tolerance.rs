//! How many more disks and hosts may fail, whichever they are. Pure.
//!
//! A cluster depends on several sets of nodes, and fails with the first of them, so its margin is the smallest of theirs.
//! Disks count like nodes: a node keeps a blob on one disk only, and is lost with its system disk.

use super::status::Margin;
use esker_types::{NodeId, majority};
use std::collections::{BTreeMap, BTreeSet};

/// A node's copy of what a set stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Replica {
    Complete,
    /// It has missed some writes. Each of those reached a majority of the set.
    Late,
    /// It is unreachable, or has lost data that it had acknowledged.
    Missing,
}

/// A node of a set. `H` identifies its host.
#[derive(Clone, Copy, Debug)]
pub(super) struct Member<H> {
    pub(super) node: NodeId,
    pub(super) host: H,
    /// Whether it answers and accepts writes.
    pub(super) serves: bool,
    pub(super) replica: Replica,
}

/// Nodes that the cluster depends on. No set is empty.
#[derive(Clone, Debug)]
pub(super) enum NodeSet<H> {
    /// The replicas of a placement group, or the voters of a Raft group: they store data, and writes need a majority.
    Replicas(Vec<Member<H>>),
    /// The nodes that a placement group is moving to: writes need a majority of them, too.
    Target(Vec<Member<H>>),
    /// Clients need one of them.
    Gateways(Vec<Member<H>>),
}

impl<H> NodeSet<H> {
    /// The members, and how many of them must serve.
    fn quorum(&self) -> (&[Member<H>], usize) {
        match self {
            NodeSet::Replicas(members) | NodeSet::Target(members) => (members, majority(members.len())),
            NodeSet::Gateways(members) => (members, 1),
        }
    }

    /// What the set needs in order to serve.
    pub(super) fn for_quorum(&self) -> Dependency {
        let (members, needed) = self.quorum();
        let nodes: Vec<NodeId> =
            members.iter().filter(|member| member.serves).map(|member| member.node).collect();
        Dependency { spare: nodes.len().saturating_sub(needed), per_host_max: nodes.len(), nodes }
    }

    /// What it needs in order to keep a copy of everything, if it stores anything.
    pub(super) fn for_data(&self) -> Option<Dependency> {
        let NodeSet::Replicas(members) = self else { return None };
        let nodes = members
            .iter()
            .filter(|member| member.replica != Replica::Missing)
            .map(|member| member.node)
            .collect();
        Some(Dependency { nodes, spare: copies(members).saturating_sub(1), per_host_max: members.len() })
    }
}

/// Nodes of which `spare` may fail.
#[derive(Clone, Debug)]
pub(super) struct Dependency {
    pub(super) nodes: Vec<NodeId>,
    pub(super) spare: usize,
    /// At most so many nodes of a host count, since a stripe has no more shards there.
    pub(super) per_host_max: usize,
}

/// How many faults may happen, whichever they are, if each takes out some nodes of one host. It errs on the safe side where
/// faults overlap or replicas are late.
pub(super) fn survived(dependencies: &[Dependency], faults: &[&BTreeSet<NodeId>]) -> usize {
    let margins = dependencies.iter().map(|Dependency { nodes, spare, per_host_max }| {
        let hits = faults.iter().map(|fault| nodes.iter().filter(|node| fault.contains(node)).count());
        let mut costs: Vec<usize> = hits.map(|count| count.min(*per_host_max)).collect();
        costs.sort_unstable();
        fitting(costs.into_iter().rev(), *spare)
    });
    margins.min().unwrap_or(faults.len())
}

/// The fewest reachable copies that anything stored on these members has.
pub(super) fn copies<H>(members: &[Member<H>]) -> usize {
    let count = |replica| members.iter().filter(|member| member.replica == replica).count();
    count(Replica::Complete) + count(Replica::Late).saturating_sub(minority(members))
}

/// The failures after which everything still has a reachable copy; none if that is not so even now.
pub(super) fn without_data_loss<H: Ord>(sets: &[NodeSet<H>]) -> Option<Margin> {
    smallest(sets.iter().filter_map(|set| match set {
        NodeSet::Replicas(members) => Some(last_copy_margin(members)),
        NodeSet::Target(_) | NodeSet::Gateways(_) => None,
    }))
}

/// The failures after which every read and write still succeeds; none if that is not so even now.
pub(super) fn without_outage<H: Ord>(sets: &[NodeSet<H>]) -> Option<Margin> {
    let quorums = sets.iter().map(NodeSet::quorum).map(|(members, needed)| quorum_margin(members, needed));
    smallest(quorums.chain([without_data_loss(sets)]))
}

/// How many members a write may have missed.
fn minority<H>(members: &[Member<H>]) -> usize {
    members.len() - majority(members.len())
}

fn last_copy_margin<H: Ord>(members: &[Member<H>]) -> Option<Margin> {
    let hosts = by_host(members.iter().filter(|member| member.replica != Replica::Missing));
    // The worst write has missed as many whole hosts as a minority can make up.
    let all_late = hosts.iter().filter(|host| host.iter().all(|member| member.replica == Replica::Late));
    let missed = fitting(all_late.map(Vec::len), minority(members));
    Some(Margin { disks: copies(members).checked_sub(1)?, hosts: (hosts.len() - missed).checked_sub(1)? })
}

fn quorum_margin<H: Ord>(members: &[Member<H>], needed: usize) -> Option<Margin> {
    let hosts = by_host(members.iter().filter(|member| member.serves));
    let spare = hosts.iter().map(Vec::len).sum::<usize>().checked_sub(needed)?;
    Some(Margin { disks: spare, hosts: fitting(hosts.iter().rev().map(Vec::len), spare) })
}

/// The members on each host, the host with the fewest first.
fn by_host<'a, H: Ord>(members: impl Iterator<Item = &'a Member<H>>) -> Vec<Vec<&'a Member<H>>> {
    let mut hosts = BTreeMap::<&H, Vec<&Member<H>>>::new();
    for member in members {
        hosts.entry(&member.host).or_default().push(member);
    }
    let mut hosts: Vec<_> = hosts.into_values().collect();
    hosts.sort_by_key(Vec::len);
    hosts
}

/// How many of the leading sizes add up to at most `limit`.
fn fitting(sizes: impl Iterator<Item = usize>, limit: usize) -> usize {
    sizes
        .scan(limit, |left, size| {
            *left = left.checked_sub(size)?;
            Some(())
        })
        .count()
}

/// None if any of them is, or if there are none.
pub(super) fn smallest(margins: impl Iterator<Item = Option<Margin>>) -> Option<Margin> {
    let margins = margins.collect::<Option<Vec<Margin>>>()?;
    margins.into_iter().reduce(|a, b| Margin { disks: a.disks.min(b.disks), hosts: a.hosts.min(b.hosts) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const NODES: usize = 7;
    const HOSTS: usize = 5;

    /// Sets of nodes are bit masks.
    #[derive(Debug)]
    struct Cluster {
        nodes: Vec<Member<usize>>,
        replicas: Vec<u32>,
        target: u32,
        gateways: u32,
    }

    fn mask(includes: impl Fn(usize) -> bool) -> u32 {
        (0..NODES).filter(|node| includes(*node)).map(|node| 1_u32 << node).sum()
    }

    fn is_majority(nodes: u32, set: u32) -> bool {
        2 * (nodes & set).count_ones() > set.count_ones()
    }

    impl Cluster {
        fn members(&self, set: u32) -> Vec<Member<usize>> {
            (0..NODES)
                .filter(|node| set & (1 << node) != 0)
                .map(|at| Member { node: NodeId(at as u64), ..self.nodes[at] })
                .collect()
        }

        fn sets(&self) -> Vec<NodeSet<usize>> {
            let replicas = self.replicas.iter().map(|set| NodeSet::Replicas(self.members(*set)));
            let others =
                [NodeSet::Target(self.members(self.target)), NodeSet::Gateways(self.members(self.gateways))];
            replicas.chain(others).collect()
        }

        /// For every write that a set may have acknowledged, the nodes that can deliver it.
        fn holders(&self, set: u32) -> Vec<u32> {
            let with = |replica| mask(|node| self.nodes[node].replica == replica);
            let (late, missing) = (with(Replica::Late), with(Replica::Missing));
            let missed = (0..=late).filter(|missed| missed & !late == 0 && is_majority(!missed, set));
            missed.map(|missed| set & !missed & !missing).collect()
        }

        fn has_quorums(&self, failed: u32) -> bool {
            let serving = mask(|node| self.nodes[node].serves) & !failed;
            let mut sets = self.replicas.iter().chain([&self.target]);
            sets.all(|set| is_majority(serving, *set)) && serving & self.gateways != 0
        }

        /// Tries every set of nodes, and every set of hosts.
        fn brute_force(&self, survives: impl Fn(u32) -> bool) -> Option<Margin> {
            let on_hosts = |hosts: u32| mask(|node| hosts & (1 << self.nodes[node].host) != 0);
            let disks = (0..1_u32 << NODES).filter(|nodes| !survives(*nodes)).map(u32::count_ones).min()?;
            let hosts =
                (0..1_u32 << HOSTS).filter(|hosts| !survives(on_hosts(*hosts))).map(u32::count_ones).min()?;
            Some(Margin { disks: disks.checked_sub(1)? as usize, hosts: hosts.checked_sub(1)? as usize })
        }
    }

    fn clusters() -> impl Strategy<Value = Cluster> {
        let replica =
            prop_oneof![4 => Just(Replica::Complete), 3 => Just(Replica::Late), 1 => Just(Replica::Missing)];
        let node = (0..HOSTS, prop::bool::weighted(0.9), replica)
            .prop_map(|(host, serves, replica)| Member { node: NodeId(0), host, serves, replica });
        // The union of two is mostly large, so that margins are often above zero.
        let set = || (1..1_u32 << NODES, 0..1_u32 << NODES).prop_map(|(a, b)| a | b);
        (prop::collection::vec(node, NODES), prop::collection::vec(set(), 1..4), set(), 1..1_u32 << NODES)
            .prop_map(|(nodes, replicas, target, gateways)| Cluster { nodes, replicas, target, gateways })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn margins_are_one_less_than_the_smallest_fatal_set_of_failures(cluster in clusters()) {
            let writes: Vec<u32> = cluster.replicas.iter().flat_map(|set| cluster.holders(*set)).collect();
            let keeps_data = |failed: u32| writes.iter().all(|holders| holders & !failed != 0);
            let serves = |failed: u32| keeps_data(failed) && cluster.has_quorums(failed);
            prop_assert_eq!(without_data_loss(&cluster.sets()), cluster.brute_force(keeps_data));
            prop_assert_eq!(without_outage(&cluster.sets()), cluster.brute_force(serves));
        }

        #[test]
        fn faults_of_several_nodes_never_get_too_wide_a_margin_and_single_nodes_the_exact_one(
            cluster in clusters(),
            pairs in prop::collection::vec((0..NODES, 0..NODES), 4),
        ) {
            let sets = cluster.sets();
            let Some(margin) = without_outage(&sets) else { return Ok(()) };
            let all = Vec::from_iter(sets.iter().map(NodeSet::for_quorum).chain(sets.iter().filter_map(NodeSet::for_data)));
            let count = |pairs: &[(usize, usize)]| {
                let faults = Vec::from_iter(pairs.iter().map(|(a, b)| BTreeSet::from([a, b].map(|at| NodeId(*at as u64)))));
                survived(&all, &Vec::from_iter(&faults))
            };
            prop_assert_eq!(count(&Vec::from_iter((0..NODES).zip(0..))), margin.disks);
            let promised = count(&pairs);
            let writes: Vec<u32> = cluster.replicas.iter().flat_map(|set| cluster.holders(*set)).collect();
            for chosen in (0..16_u32).filter(|chosen| chosen.count_ones() as usize <= promised) {
                let failed = mask(|node| (0..4).any(|at| chosen & (1 << at) != 0 && [pairs[at].0, pairs[at].1].contains(&node)));
                prop_assert!(cluster.has_quorums(failed) && writes.iter().all(|holders| holders & !failed != 0));
            }
        }

        #[test]
        fn copies_are_those_of_the_write_that_has_the_fewest(cluster in clusters()) {
            let set = cluster.replicas[0];
            let fewest = cluster.holders(set).into_iter().map(|holders| holders.count_ones() as usize).min();
            prop_assert_eq!(Some(copies(&cluster.members(set))), fewest);
        }
    }
}
