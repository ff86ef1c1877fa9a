//! What holds for any cluster and code.

use super::cluster::{Store, at, nodes};
use esker_durability::stripe::{Code, NodeStatus, StripeNode, Topology};
use esker_types::NodeId;
use proptest::prelude::*;
use proptest::sample::select;
use std::ops::Range;

fn cases(short: u32) -> ProptestConfig {
    ProptestConfig::with_cases(if std::env::var_os("ESKER_LONG").is_some() { short * 30 } else { short })
}

fn codes() -> impl Strategy<Value = Code> {
    (1..=6usize, 1..=3usize).prop_map(|(data, parity)| Code::new(data, parity).unwrap())
}

/// Nodes in up to four zones, with up to five hosts in each.
fn clusters(
    count: Range<usize>,
    weight: impl Strategy<Value = u32>,
) -> impl Strategy<Value = Vec<StripeNode>> {
    let places = prop::collection::vec((0..12usize, 0..60usize, weight), count);
    (1..=4usize, 1..=5usize, places).prop_map(|(zones, hosts, places)| {
        nodes(places.into_iter().map(|(zone, host, weight)| (zone % zones, host % hosts, weight)))
    })
}

/// Up to ten nodes of any weight, some of which have failed, are draining or are gone.
fn small_clusters() -> impl Strategy<Value = Vec<StripeNode>> {
    let states = select(
        [vec![NodeStatus::Healthy; 8], vec![NodeStatus::Failed, NodeStatus::Draining, NodeStatus::Gone]]
            .concat(),
    );
    let nodes = clusters(0..11, prop_oneof![0..20u32, any::<u32>()]);
    (nodes, prop::collection::vec(states, 10)).prop_map(|(nodes, states)| {
        nodes.into_iter().zip(states).map(|(node, status)| StripeNode { status, ..node }).collect()
    })
}

/// The same cluster without failures.
fn recovered(nodes: &[StripeNode]) -> Vec<StripeNode> {
    let recover = |node: &StripeNode| match node.status {
        NodeStatus::Failed => StripeNode { status: NodeStatus::Healthy, ..node.clone() },
        _ => node.clone(),
    };
    nodes.iter().map(recover).collect()
}

/// Whether any choice of healthy nodes with a bit in `available` is a stripe.
fn has_place(nodes: &[StripeNode], code: Code, available: u16) -> bool {
    let topology = Topology::new(nodes);
    let mut sets = (0..1u16 << nodes.len()).filter(|set| set & !available == 0);
    sets.any(|set| {
        let members = nodes.iter().filter(|node| node.status == NodeStatus::Healthy);
        let stripe: Vec<NodeId> = members.map(|node| node.id).filter(|id| set & 1 << id.0 != 0).collect();
        stripe.len() == code.width() && topology.is_spread(code, &stripe)
    })
}

proptest! {
    #![proptest_config(cases(400))]

    // erasure 1, 4, 31
    #[test]
    fn a_stripe_is_placed_within_the_limits_whenever_that_is_possible(
        nodes in small_clusters(), code in codes(), up in any::<[u16; 2]>(), used in any::<[u64; 10]>(), entropy: u64,
    ) {
        let (topology, available) = (Topology::new(&nodes), up[0] | up[1]);
        let is_available = |node: NodeId| available & 1 << node.0 != 0;
        let used = |node: NodeId| is_available(node).then_some(used[at(node)]);
        for stripe in [topology.draw(code, is_available, entropy), topology.choose(code, used)] {
            prop_assert_eq!(stripe.is_some(), has_place(&nodes, code, available));
            let Some(stripe) = stripe else { continue };
            prop_assert!(stripe.len() == code.width() && topology.is_spread(code, &stripe));
            let is_fit = |node: &NodeId| is_available(*node) && nodes[at(*node)].status == NodeStatus::Healthy;
            prop_assert!(stripe.iter().all(is_fit));
            for kept in (0..=code.width()).map(|count| &stripe[..count]) {
                let repaired = [kept, &topology.replacements(code, kept, used)].concat();
                prop_assert!(repaired.len() == code.width() && topology.is_spread(code, &repaired));
            }
        }
    }

    #[test]
    fn a_code_is_refused_only_if_it_has_no_place_and_the_alternative_has_one(
        nodes in small_clusters(), code in codes(),
    ) {
        let shares = Topology::new(&nodes).shares(code);
        let nodes = recovered(&nodes);
        prop_assert_eq!(shares.is_ok(), has_place(&nodes, code, u16::MAX));
        match shares.err().map(|misfit| misfit.alternative()) {
            Some(Some(alternative)) => prop_assert!(has_place(&nodes, alternative, u16::MAX)),
            Some(None) => prop_assert!(nodes.iter().filter(|node| node.status == NodeStatus::Healthy).count() < 2),
            None => {}
        }
    }

    // erasure 1
    #[test]
    fn repairs_exceed_the_limits_only_if_the_code_does_not_fit_and_then_use_any_free_node(
        nodes in small_clusters(), code in codes(), holders: u16,
    ) {
        let topology = Topology::new(&nodes);
        let holders = nodes.iter().filter(|node| node.status != NodeStatus::Gone && holders & 1 << node.id.0 != 0);
        let kept: Vec<NodeId> = holders.map(|node| node.id).take(code.width()).collect();
        let mut repairs = topology.repairs(code, &kept, |_| Some(0));
        if topology.shares(code).is_ok() {
            prop_assert_eq!(repairs, topology.replacements(code, &kept, |_| Some(0)));
        } else {
            let is_free = |node: &StripeNode| node.status == NodeStatus::Healthy && !kept.contains(&node.id);
            prop_assert!(repairs.iter().all(|node| is_free(&nodes[at(*node)])));
            repairs.sort_unstable();
            repairs.dedup();
            let free = nodes.iter().filter(|node| is_free(node)).count();
            prop_assert_eq!(repairs.len(), free.min(code.width() - kept.len()));
        }
    }

    // erasure 1, 2
    #[test]
    fn a_failure_only_makes_a_node_unavailable(nodes in small_clusters(), code in codes(), entropy: u64) {
        let (failed, whole) = (Topology::new(&nodes), Topology::new(&recovered(&nodes)));
        let is_up = |node: NodeId| nodes[at(node)].status != NodeStatus::Failed;
        prop_assert_eq!(failed.auto_code(), whole.auto_code());
        prop_assert_eq!(failed.draw(code, |_| true, entropy), whole.draw(code, is_up, entropy));
        prop_assert_eq!(failed.choose(code, |_| Some(0)), whole.choose(code, |node| is_up(node).then_some(0)));
    }

    // erasure 2
    #[test]
    fn auto_fits_and_never_has_a_single_parity_shard(nodes in clusters(0..40, 1..20u32)) {
        let topology = Topology::new(&nodes);
        prop_assert!(topology.auto_code().is_none_or(|code| code.parity() >= 2 && topology.shares(code).is_ok()));
    }

    #[test]
    fn the_order_of_the_nodes_changes_nothing(nodes in small_clusters(), code in codes(), entropy: u64) {
        let results = |nodes: &[StripeNode]| {
            let topology = Topology::new(nodes);
            (topology.auto_code(), topology.draw(code, |_| true, entropy), topology.choose(code, |_| Some(0)))
        };
        let reversed: Vec<StripeNode> = nodes.iter().rev().cloned().collect();
        prop_assert_eq!(results(&nodes), results(&reversed));
    }
}

proptest! {
    #![proptest_config(cases(8))]

    // erasure 4, 31
    #[test]
    fn uneven_disks_are_filled(nodes in clusters(6..13, 1000..8000u32), code in codes()) {
        let code = Topology::new(&nodes).shares(code).map_or_else(|misfit| misfit.alternative().unwrap(), |_| code);
        let background = Store::new(code, nodes.clone()).fill();
        prop_assert!((990..=1000).contains(&background), "{}", background);
        // Chance fills some nodes early, which matters on disks of only a few thousand shards.
        let uploads = Store::new(code, nodes).fill_by_uploads();
        prop_assert!((900..=1000).contains(&uploads), "{}", uploads);
    }
}
