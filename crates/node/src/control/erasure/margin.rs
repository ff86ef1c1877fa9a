//! How many more disks and machines may fail before some stripe is unreadable. Pure.
//!
//! The last walk may be a day old, and uploads have added stripes since. So this assumes the worst stripe that the nodes allow:
//! one with a shard on every node that is down, up to the limits of erasure 1.

use crate::control::status::Margin;
use esker_durability::stripe::Limits;
use std::collections::BTreeMap;

/// `holders` are the nodes that may have shards: each with its zone and host, and whether it is down. None if a stripe may be
/// unreadable already.
pub(in crate::control) fn stripe_margin<N: Ord + Copy>(
    parity: usize,
    limits: Limits,
    holders: &[((N, N), bool)],
) -> Option<Margin> {
    // For each host, the shards that it has taken with it, and those that its failure would.
    let mut hosts = BTreeMap::<(N, N), (usize, usize)>::new();
    for (host, is_down) in holders {
        let (down, all) = hosts.entry(*host).or_default();
        (*down, *all) = ((*down + usize::from(*is_down)).min(limits.host), (*all + 1).min(limits.host));
    }
    let mut zones = BTreeMap::<N, (usize, Vec<usize>)>::new();
    for ((zone, _), (down, all)) in hosts {
        let (lost, further) = zones.entry(zone).or_default();
        *lost = (*lost + down).min(limits.zone);
        further.push(all - down);
    }
    let spare = parity.checked_sub(zones.values().map(|(lost, _)| lost).sum())?;
    // Within a zone each further host costs no more than the one before, so the worst hosts can be picked one by one.
    let mut costs = Vec::new();
    for (lost, mut further) in zones.into_values() {
        further.sort_unstable();
        let mut left = limits.zone - lost;
        for shards in further.into_iter().rev() {
            costs.push(shards.min(left));
            left -= shards.min(left);
        }
    }
    costs.sort_unstable();
    let totals = costs.iter().rev().scan(0, |total, cost| {
        *total += cost;
        Some(*total)
    });
    Some(Margin { disks: spare, hosts: totals.take_while(|total| *total <= spare).count().min(spare) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const NODES: usize = 8;

    proptest! {
        #[test]
        fn the_margin_is_that_of_the_worst_stripe_within_the_limits(
            nodes in prop::collection::vec(((0..3_u32, 0..2_u32), prop::bool::weighted(0.15)), NODES),
            parity in 1..4_usize,
            (zone, host) in (1..5_usize, 1..4_usize),
        ) {
            let mask = |is_in: &dyn Fn(usize) -> bool| (0..NODES).filter(|at| is_in(*at)).map(|at| 1_u32 << at).sum::<u32>();
            let fits = |stripe: &u32| nodes.iter().all(|(place, _)| {
                (stripe & mask(&|at| nodes[at].0 == *place)).count_ones() as usize <= host
                    && (stripe & mask(&|at| nodes[at].0.0 == place.0)).count_ones() as usize <= zone
            });
            let stripes: Vec<u32> = (0..1 << NODES).filter(fits).collect();
            let down = mask(&|at| nodes[at].1);
            let lost = |failed: u32| stripes.iter().map(|it| (it & (failed | down)).count_ones() as usize).max().unwrap();
            let on_hosts = |hosts: u32| mask(&|at| hosts & (1 << (nodes[at].0.0 * 2 + nodes[at].0.1)) != 0);
            let fatal = (0..64).filter(|hosts| lost(on_hosts(*hosts)) > parity).map(u32::count_ones).min();

            let margin = stripe_margin(parity, Limits { zone, host }, &nodes);
            prop_assert_eq!(margin.map(|margin| margin.disks), parity.checked_sub(lost(0)));
            if let (Some(margin), Some(fatal)) = (margin, fatal) {
                prop_assert_eq!(margin.hosts, fatal as usize - 1);
            }
        }
    }
}
