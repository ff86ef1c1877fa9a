//! Which code a cluster gets, and where the shards of its stripes go.

#![allow(clippy::unwrap_used, reason = "a test's helpers are tests")]

mod cluster;
mod properties;

use cluster::{Store, at, code, disks, ids, machines, nodes, with_status};
use esker_durability::stripe::{Code, InvalidCode, NodeStatus, StripeNode, Tolerance, Topology};
use esker_types::NodeId;
use std::collections::BTreeSet;

fn auto(nodes: &[StripeNode]) -> String {
    Topology::new(nodes).auto_code().map_or("replicas".to_owned(), |code| code.to_string())
}

#[test]
fn a_code_is_two_numbers_around_a_plus_sign() {
    let wide = code("12+4");
    assert_eq!((wide.data(), wide.parity(), wide.width()), (12, 4, 16));
    assert_eq!(format!("{wide}|{:>5}", code("1+2")), "12+4|  1+2");
    for text in ["", "4", "4+", "+2", "4++2", "4+2+1", "4 + 2", "4:2", "-4+2", "EC:4", "٤+٢"] {
        assert_eq!(text.parse::<Code>(), Err(InvalidCode::Syntax), "{text}");
    }
    assert_eq!("0+2".parse::<Code>(), Err(InvalidCode::NoData));
    assert_eq!("4+0".parse::<Code>(), Err(InvalidCode::NoParity));
    for text in ["13+4", "18446744073709551615+1", "99999999999999999999999+1"] {
        assert_eq!(text.parse::<Code>(), Err(InvalidCode::TooWide), "{text}");
    }
}

// erasure 3
#[test]
fn short_blobs_get_fewer_data_shards_or_stay_replicas() {
    let of = |length| code("9+3").for_length(length);
    assert_eq!([of(0), of((256 << 10) - 1)], [None, None]);
    assert_eq!(of(256 << 10), Some(code("4+3")));
    assert_eq!(of((576 << 10) - 1), Some(code("8+3")));
    assert_eq!([of(576 << 10), of(u64::MAX)], [Some(code("9+3")); 2]);
    assert_eq!(code("2+1").for_length(256 << 10), Some(code("2+1")));
}

// erasure 1
#[test]
fn hosts_and_zones_are_limited_once_there_are_three() {
    let is_spread =
        |nodes: &[StripeNode], stripe: &[u64]| Topology::new(nodes).is_spread(code("2+2"), &ids(stripe));
    assert!(is_spread(&disks(&[4, 4]), &[0, 1, 2, 3]));
    assert!(!is_spread(&disks(&[4, 4]), &[0, 1, 2, 2]));
    assert!(is_spread(&disks(&[4, 4, 1]), &[0, 1, 4, 5]));
    assert!(!is_spread(&disks(&[4, 4, 1]), &[0, 1, 2, 4]));
    let zoned = |zones: usize| nodes((0..3 * zones).map(|host| (host / 3, host, 1)));
    assert!(is_spread(&zoned(2), &[0, 1, 2, 3]));
    assert!(!is_spread(&zoned(3), &[0, 1, 2, 3]));
}

// erasure 1, 31
#[test]
fn an_outage_of_one_of_three_hosts_does_not_lift_their_limit() {
    let topology = Topology::new(&disks(&[4, 4, 4]));
    assert_eq!(topology.draw(code("4+2"), |node| node.0 < 8, 1), None);
    assert_eq!(topology.choose(code("4+2"), |node| (node.0 < 8).then_some(0)), None);
}

// erasure 1, 31
#[test]
fn a_drain_of_one_of_three_hosts_lifts_their_limit_but_a_failure_does_not() {
    let placed = |status| {
        let topology = Topology::new(&with_status(disks(&[4, 4, 4]), 8, status));
        [topology.draw(code("4+2"), |_| true, 1), topology.choose(code("4+2"), |_| Some(0))]
    };
    assert_eq!(placed(NodeStatus::Failed), [None, None]);
    for stripe in placed(NodeStatus::Draining) {
        assert!(stripe.unwrap().iter().all(|node| node.0 < 8));
    }
}

// erasure 2
#[test]
fn a_drain_changes_auto_but_a_failure_does_not() {
    for (layout, drained) in [(&[6][..], "3+2"), (&[1; 6][..], "3+2"), (&[2; 3][..], "replicas")] {
        assert_eq!(auto(&with_status(disks(layout), 5, NodeStatus::Failed)), "4+2", "{layout:?}");
        assert_eq!(auto(&with_status(disks(layout), 5, NodeStatus::Draining)), drained, "{layout:?}");
    }
}

// erasure 2
#[test]
fn auto_follows_the_table() {
    let table = [
        (0..=3, "replicas"),
        (4..=4, "2+2"),
        (5..=5, "3+2"),
        (6..=8, "4+2"),
        (9..=12, "6+2"),
        (13..=40, "9+3"),
    ];
    for (counts, expected) in table {
        for count in counts {
            for layout in [vec![1; count], vec![count], vec![count / 2, count - count / 2]] {
                assert_eq!(auto(&disks(&layout)), expected, "{layout:?}");
            }
        }
    }
    for count in 3..=8 {
        assert_eq!([auto(&disks(&vec![2; count])), auto(&disks(&vec![12; count]))], ["4+2"; 2]);
    }
    assert_eq!(auto(&disks(&[4, 4, 1])), "replicas");
    assert_eq!(auto(&disks(&[4; 13])), "9+3");
}

// erasure 2
#[test]
fn auto_is_narrower_where_zones_require_it_or_uneven_disks_hold_more() {
    assert_eq!(auto(&nodes((0..15).map(|host| (host % 3, host, 1)))), "4+2");
    assert_eq!(auto(&machines(&[16, 16, 16, 16, 16, 4])), "3+2");
    assert_eq!(auto(&machines(&[16, 16, 16, 1])), "replicas");
}

#[test]
fn a_code_that_does_not_fit_is_refused_with_one_that_does() {
    let refusal =
        |counts: &[usize], text| Topology::new(&disks(counts)).shares(code(text)).unwrap_err().to_string();
    let too_few = "4+2 needs 6 active storage nodes, but the cluster has";
    assert_eq!(refusal(&[1; 5], "4+2"), format!("{too_few} 5; use 3+2, or add nodes"));
    let single = "use 2+1 with --accept-single-parity, which survives only one failure";
    assert_eq!(refusal(&[1; 3], "4+2"), format!("{too_few} 3; add nodes, or {single}"));
    assert_eq!(refusal(&[1], "4+2"), format!("{too_few} 1; add nodes or disks"));
    assert_eq!(
        refusal(&[4; 3], "6+2"),
        "6+2 needs 8 active storage nodes with at most 2 of them in any one host or zone; use 4+2, or add nodes"
    );
}

// erasure 4
#[test]
fn a_node_or_host_that_is_too_large_is_used_in_part() {
    let shares = Topology::new(&machines(&[4, 4, 16])).shares(code("2+1")).unwrap();
    assert_eq!((shares.usable(), shares.of(NodeId(2))), (8, 4));
    let shares = Topology::new(&disks(&[2, 2, 8])).shares(code("4+2")).unwrap();
    assert_eq!((shares.usable(), shares.of(NodeId(0)), shares.of(NodeId(11))), (4000, 1000, 250));
    let largest = Topology::new(&machines(&[u32::MAX; 320])).shares(code("12+4")).unwrap();
    assert_eq!(largest.usable(), 240 * u64::from(u32::MAX));
}

// erasure 4
#[test]
fn growing_from_three_to_nine_uneven_nodes_uses_the_space_and_moves_little() {
    for sizes in [[1, 2, 4], [4, 2, 1], [2, 4, 1]] {
        let weights = sizes.map(|size| size * 300);
        let mut store = Store::new(code("2+1"), machines(&weights));
        store.fill();
        for weight in weights.repeat(2) {
            let (moved, part) = store.grow(weight);
            assert!(moved * 10 <= part * 12, "{sizes:?}: {moved} moved for {part}");
            let permille = store.fill();
            assert!(permille >= 950, "{sizes:?}: {permille}");
        }
    }
}

// erasure 2, 4
#[test]
fn six_equal_machines_with_several_disks_get_one_shard_each() {
    let topology = Topology::new(&disks(&[4; 6]));
    let chosen = topology.choose(code("4+2"), |node| Some(node.0)).unwrap();
    assert_eq!(chosen, ids(&[0, 4, 8, 12, 16, 20]));
    for entropy in 0..100 {
        let drawn = topology.draw(code("4+2"), |_| true, entropy).unwrap();
        assert_eq!(topology.tolerance(code("4+2"), &drawn), Some(Tolerance { nodes: 2, hosts: 2 }));
    }
}

#[test]
fn a_stripe_whose_code_no_longer_fits_is_repaired_as_far_as_possible() {
    let mut nodes = disks(&[1; 7]);
    nodes[4].status = NodeStatus::Gone;
    nodes[5].status = NodeStatus::Draining;
    assert_eq!(Topology::new(&nodes).repairs(code("4+2"), &ids(&[0, 1, 2, 3]), |_| Some(0)), ids(&[6]));
}

// erasure 1
#[test]
fn after_a_small_third_host_joins_only_repairs_exceed_the_limit() {
    let (topology, code) = (Topology::new(&disks(&[12, 12, 1])), code("9+3"));
    let kept = ids(&[0, 1, 2, 3, 4, 12, 13, 14, 15]);
    // The emptiest disks are on the most crowded host.
    let used = |node: NodeId| Some(node.0);
    assert_eq!(topology.repairs(code, &kept, used), ids(&[24, 16, 5]));
    assert_eq!(topology.replacements(code, &kept, used), ids(&[24]));
    assert_eq!(topology.choose(code, used), None);
}

// erasure 1
#[test]
fn after_a_lone_node_forms_a_third_zone_repairs_go_to_the_least_crowded_zone() {
    let topology = Topology::new(&nodes((0..9).map(|host| (host / 4, host, 1))));
    let (kept, used) = (ids(&[0, 1, 2, 4, 5]), |node: NodeId| Some(node.0));
    assert_eq!(topology.repairs(code("4+2"), &kept, used), ids(&[8]));
    assert_eq!(topology.repairs(code("4+2"), &kept, |node| used(node).filter(|_| node.0 != 8)), ids(&[6]));
}

// erasure 1
#[test]
fn repairs_keep_the_limit_for_a_failed_host_until_an_operator_drains_it() {
    let repairs = |status| {
        let topology = Topology::new(&with_status(disks(&[4, 4, 4]), 8, status));
        topology.repairs(code("4+2"), &ids(&[0, 1, 4, 5]), |_| Some(0))
    };
    assert_eq!(repairs(NodeStatus::Failed), ids(&[]));
    assert_eq!(repairs(NodeStatus::Draining).len(), 2);
}

// erasure 31
#[test]
fn nodes_are_drawn_in_proportion_to_their_shares_for_every_position() {
    let weights = [(0, 9000), (0, 3000), (0, 3000), (1, 1000), (1, 2000), (2, 4000), (3, 500), (3, 1500)];
    let topology = Topology::new(&nodes(weights.map(|(host, weight)| (0, host, weight))));
    let (code, draws) = (code("3+2"), 20_000);
    let mut counts = [[0u64; 5]; 8];
    for entropy in 0..draws {
        for (position, node) in topology.draw(code, |_| true, entropy).unwrap().into_iter().enumerate() {
            counts[at(node)][position] += 1;
        }
    }
    let shares = topology.shares(code).unwrap();
    for (node, counts) in (0..).zip(counts) {
        let expected = draws * shares.of(NodeId(node)) * 3 / shares.usable();
        let is_near = |count: u64, expected: u64| count.abs_diff(expected) <= 4 * expected.isqrt();
        assert!(is_near(counts.iter().sum(), expected), "{node}: {counts:?}, not {expected}");
        assert!(counts.iter().all(|count| is_near(*count, expected / 5)), "{node}: {counts:?}");
    }
}

#[test]
fn a_disk_shares_stripes_with_all_others() {
    let topology = Topology::new(&disks(&[4; 3]));
    let stripes = (0..200).map(|entropy| topology.draw(code("4+2"), |_| true, entropy).unwrap());
    let peers: BTreeSet<NodeId> = stripes.filter(|stripe| stripe.contains(&NodeId(0))).flatten().collect();
    assert_eq!(peers.len(), 12);
}

#[test]
fn tolerance_counts_the_worst_losses_of_intact_shards() {
    let mut nodes = disks(&[2, 1, 1, 1, 1, 1, 1]);
    nodes[7].status = NodeStatus::Gone;
    let topology = Topology::new(&nodes);
    let of =
        |intact: &[u64]| topology.tolerance(code("4+2"), &ids(intact)).map(|left| (left.nodes, left.hosts));
    assert_eq!(of(&[1, 2, 3, 4, 5, 6]), Some((2, 2)));
    assert_eq!(of(&[0, 1, 2, 3, 4, 5]), Some((2, 1)));
    assert_eq!(of(&[0, 1, 2, 3, 4, 7]), Some((1, 0)));
    assert_eq!(of(&[0, 1, 2, 3]), Some((0, 0)));
    assert_eq!(of(&[0, 1, 2, 7]), None);
}
