//! How many more disks and hosts may fail, whichever they are. Pure.
//!
//! A cluster depends on several sets of nodes, and fails with the first of them, so its margin is the smallest of theirs.
//! Disks count like nodes: a node keeps a blob on one disk only, and is lost with its system disk.

use super::status::Margin;
use esker_types::majority;
use std::collections::BTreeMap;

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
    let quorums = sets.iter().map(|set| match set {
        NodeSet::Replicas(members) | NodeSet::Target(members) => {
            quorum_margin(members, majority(members.len()))
        }
        NodeSet::Gateways(members) => quorum_margin(members, 1),
    });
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
            (0..NODES).filter(|node| set & (1 << node) != 0).map(|node| self.nodes[node]).collect()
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
            .prop_map(|(host, serves, replica)| Member { host, serves, replica });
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
        fn copies_are_those_of_the_write_that_has_the_fewest(cluster in clusters()) {
            let set = cluster.replicas[0];
            let fewest = cluster.holders(set).into_iter().map(|holders| holders.count_ones() as usize).min();
            prop_assert_eq!(Some(copies(&cluster.members(set))), fewest);
        }
    }
}
