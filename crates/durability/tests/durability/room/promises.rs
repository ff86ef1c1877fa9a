//! The model of room against brute force: every set of nodes for a blob, and every combination of failures.

use super::store;
use esker_durability::room::Store;
use esker_types::Code;
use proptest::prelude::*;
use std::collections::BTreeSet;

fn members(set: u32) -> impl Iterator<Item = usize> + Clone {
    (0..32 - set.leading_zeros() as usize).filter(move |at| set & (1 << at) != 0)
}

/// Hall's condition: any nodes must hold the pieces that no allowed placement keeps away from them.
fn fits(store: &Store) -> bool {
    let (nodes, sets) = (&store.nodes, 0..1_u32 << store.nodes.len());
    // For each member, how many members are in its zone and on its host.
    let crowds = |set: u32| {
        members(set).map(move |at| {
            let (own, all) = (&nodes[at].domain, members(set).map(|other| &nodes[other].domain));
            (all.clone().filter(|it| it.zone == own.zone).count(), all.filter(|it| *it == own).count())
        })
    };
    let widest = |width: usize, is_allowed: &dyn Fn(u32) -> bool| {
        let mut found: Vec<u32> =
            sets.clone().filter(|set| set.count_ones() as usize <= width && is_allowed(*set)).collect();
        let most = found.iter().map(|set| set.count_ones()).max();
        found.retain(|set| Some(set.count_ones()) == most);
        found
    };
    let pairs = |set: &u32| crowds(*set).fold((0, 0), |sum, more| (sum.0 + more.0, sum.1 + more.1));
    let mut spread = widest(store.replicas, &|_| true);
    let fewest = spread.iter().map(pairs).min();
    spread.retain(|set| Some(pairs(set)) == fewest);
    let mut forms = vec![(spread, store.replicated_bytes)];
    let zones: BTreeSet<_> = nodes.iter().map(|node| &node.domain.zone).collect();
    let hosts: BTreeSet<_> = nodes.iter().map(|node| &node.domain).collect();
    for (code, bytes) in &store.coded {
        let obeys = |domains: usize, shards: usize| domains < 3 || shards <= code.parity();
        let is_allowed =
            |set| crowds(set).all(|(zone, host)| obeys(zones.len(), zone) && obeys(hosts.len(), host));
        forms.push((widest(code.width(), &is_allowed), bytes.div_ceil(code.data() as u64)));
    }
    sets.into_iter().all(|some| {
        let pieces = |allowed: &[u32]| allowed.iter().map(|set| (set & some).count_ones()).min().unwrap();
        let needed: u64 = forms.iter().map(|(allowed, bytes)| u64::from(pieces(allowed)) * bytes).sum();
        needed <= members(some).map(|at| nodes[at].size_bytes.unwrap() / 10 * 9).sum()
    })
}

/// Stores that are nearly empty.
fn stores(hosts: usize, nodes: std::ops::Range<usize>, codes_max: usize) -> impl Strategy<Value = Store> {
    let code = (1..5_usize, 1..3_usize).prop_map(|(data, parity)| Code::new(data, parity).unwrap());
    let nodes = prop::collection::vec((0..hosts, (50..400_u64).prop_map(|size| size * 100)), nodes);
    let coded = prop::collection::vec((code, 1..50_u64), 0..=codes_max);
    (nodes, 1..5_usize, 1..7_usize, coded).prop_map(|(nodes, zones, replicas, coded)| {
        let mut model = Store { replicas, coded, ..store(&nodes, 50) };
        model
            .nodes
            .iter_mut()
            .zip(nodes)
            .for_each(|(node, (host, _))| node.domain.zone = (host % zones).to_string());
        model
    })
}

/// The most growth with which a claim holds. Mistakes show at this edge.
fn edge_percent(store: &Store, claim: impl Fn(&Store) -> bool) -> u64 {
    (0..21)
        .rev()
        .fold(0, |percent, bit| percent + (u64::from(claim(&store.grown(percent + (1 << bit)))) << bit))
}

#[test]
fn four_replicas_on_three_hosts_need_room_on_the_smallest() {
    let nodes = [(0, 1000), (0, 1000), (1, 1000), (1, 1000), (2, 100)];
    assert_eq!(
        [90, 500].map(|bytes| Store { replicas: 4, ..store(&nodes, bytes) }.shortfall_bytes()),
        [0, 410]
    );
}

#[test]
fn the_hosts_that_are_missed_most_together_need_not_be_large() {
    let nodes: Vec<_> = (0..60).map(|host| (host, if host < 40 { 9000 } else { 1000 })).collect();
    let promised = |bytes| {
        let mut model = store(&nodes, bytes);
        model.nodes.iter_mut().enumerate().for_each(|(at, node)| node.domain.zone = (at / 20).to_string());
        model.host_rebuilds(3)
    };
    assert_eq!([17 * 900, 17 * 900 + 1].map(promised), [3, 2]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 4, ..ProptestConfig::default() })]

    #[test]
    fn what_is_said_to_fit_does_and_with_few_codes_nothing_else(model in stores(5, 3..9, 5)) {
        let percent = edge_percent(&model, |grown| grown.shortfall_bytes() == 0);
        prop_assert!(fits(&model.grown(percent)));
        prop_assert!(model.coded.len() > 3 || !fits(&model.grown(percent + 1)));
    }

    #[test]
    fn no_failures_within_the_promise_leave_too_little_room(model in stores(16, 12..20, 1), whole_hosts: bool) {
        let promise = if whole_hosts { Store::host_rebuilds } else { Store::node_rebuilds };
        let model = model.grown(edge_percent(&model, |grown| promise(grown, 2) == 2));
        for pair in (0..model.nodes.len()).flat_map(|one| (0..=one).map(move |other| [one, other])) {
            let mut left = model.clone();
            for (at, node) in left.nodes.iter_mut().enumerate() {
                if pair.iter().any(|failed| *failed == at || whole_hosts && model.nodes[*failed].domain == node.domain) {
                    node.size_bytes = None;
                }
            }
            prop_assert_eq!(left.shortfall_bytes(), 0, "without {:?}", pair);
        }
    }
}
