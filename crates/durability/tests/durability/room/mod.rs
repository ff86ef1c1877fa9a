//! Room: the model of what fits, and plans for nodes that fill up.

#![allow(clippy::unwrap_used, reason = "a test's helpers are tests")]

mod groups;
mod promises;

use esker_durability::Domain;
use esker_durability::room::{Addition, Room, Store, StoreNode};
use esker_types::Code;
use proptest::prelude::*;

/// Three replicas on nodes with these hosts and sizes.
fn store(nodes: &[(usize, u64)], replicated_bytes: u64) -> Store {
    let node = |&(host, size): &(usize, u64)| StoreNode {
        domain: Domain { zone: String::new(), host: host.to_string() },
        size_bytes: Some(size),
    };
    Store { nodes: nodes.iter().map(node).collect(), replicas: 3, replicated_bytes, coded: Vec::new() }
}

#[test]
fn four_disks_hold_more_than_three_can_rebuild() {
    let four = |bytes| store(&[(0, 1000); 4], bytes);
    assert_eq!((four(900).node_rebuilds(1), four(901).node_rebuilds(1)), (1, 0));
    assert_eq!((four(1200).shortfall_bytes(), four(1200).disks_needed()), (0, None));
    assert_eq!(four(1200).grown(10).shortfall_bytes(), 360);
    assert_eq!(four(1501).disks_needed(), Some(Addition { count: 2, size_bytes: 1000 }));
    assert_eq!(store(&[(0, 1000); 3], 990).node_rebuilds(1), 1, "there is nowhere to rebuild");
}

#[test]
fn a_store_fills_sooner_the_less_of_it_is_coded_and_not_with_its_smallest_disk() {
    let room = |(replicated, coded)| {
        let coded = vec![(Code::new(2, 2).unwrap(), coded)];
        Store { coded, ..store(&[(0, 1400), (0, 1400), (0, 1400), (0, 1400), (0, 400)], replicated) }
            .room_bytes()
    };
    assert_eq!([(0, 0), (100, 0), (50, 50), (0, 100), (2000, 0)].map(room), [1900, 1800, 2180, 2750, 0]);
}

#[test]
fn three_full_hosts_need_a_disk_each() {
    let full = store(&[(0, 1000), (1, 1000), (2, 1000)], 1000);
    assert_eq!(full.disks_needed().unwrap().count, 3);
}

/// Whether blobs, each with its width and its limit for a host, can take one unit on each of their nodes. Tries everything.
fn can_place(nodes: &[(usize, u64)], blobs: &[(u32, usize)]) -> bool {
    let Some((&(width, limit), rest)) = blobs.split_first() else { return true };
    (0..1_u32 << nodes.len()).filter(|set| set.count_ones() == width).any(|set| {
        let (mut left, mut on_host) = (nodes.to_vec(), [0; 4]);
        for (_, (host, units)) in left.iter_mut().enumerate().filter(|(at, _)| set & (1 << at) != 0) {
            on_host[*host] += 1;
            if *units == 0 || on_host[*host] > limit {
                return false;
            }
            *units -= 1;
        }
        can_place(&left, rest)
    })
}

proptest! {
    #[test]
    fn data_fits_exactly_if_a_search_finds_a_placement(
        units in prop::collection::vec(0..6_u64, 4..=6),
        hosts in prop::sample::select(vec![1_usize, 3, 4]),
        (replicated, coded) in (0..3_usize, 0..3_usize),
    ) {
        let nodes: Vec<_> = units.iter().enumerate().map(|(at, units)| (at % hosts, *units)).collect();
        let limit = |limit| if hosts == 1 { 4 } else { limit };
        let blobs = [vec![(4, limit(2)); coded], vec![(3, limit(1)); replicated]].concat();
        // Of 100 bytes, 90 may be used.
        let sizes: Vec<_> = nodes.iter().map(|(host, units)| (*host, 100 * units)).collect();
        let mut model = store(&sizes, 90 * replicated as u64);
        model.coded.push((Code::new(2, 2).unwrap(), 180 * coded as u64));
        prop_assert_eq!(model.shortfall_bytes() == 0, can_place(&nodes, &blobs));
    }

    #[test]
    fn rebuilds_are_promised_up_to_the_first_failures_that_do_not_fit(
        nodes in prop::collection::vec((0..4_usize, 500..3000_u64), 5..9),
        (replicated_bytes, coded_bytes) in (1..1000_u64, 0..2000_u64),
    ) {
        let mut model = store(&nodes, replicated_bytes);
        model.coded.push((Code::new(2, 2).unwrap(), coded_bytes));
        let fits_without = |set: &u32| {
            let mut left = model.clone();
            (0..nodes.len()).filter(|at| set & (1 << at) != 0).for_each(|at| left.nodes[at].size_bytes = None);
            left.shortfall_bytes() == 0
        };
        let fatal = (1..1_u32 << nodes.len()).filter(|set| set.count_ones() <= 2 && !fits_without(set));
        prop_assert_eq!(model.node_rebuilds(2), fatal.map(|set| set.count_ones() as usize - 1).min().unwrap_or(2));
    }

    #[test]
    fn nothing_is_handed_back(sizes in [1000..9000_u64, 1000..9000], free in [0..150_u64, 0..300], bytes in 1..200_u64) {
        let [from, to] = [0, 1].map(|at| Room { free_bytes: sizes[at] * free[at] / 1000, size_bytes: sizes[at] });
        prop_assert!(!(from.yields_to(to, bytes) && to.taking(bytes).yields_to(from.freeing(bytes), bytes)));
    }
}
