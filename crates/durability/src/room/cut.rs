//! Whether data of several forms fits on nodes, as the minimum cut of a flow from the forms through zones and hosts to nodes.
//!
//! All data fits exactly if, for every subset of the forms, the nodes offer that subset as much as it needs.

use crate::stripe::Limits;

/// The bytes that each node offers, by zone and host.
pub(super) type Zones = Vec<Vec<Vec<u64>>>;

/// Replicas, or the stripes of one code.
#[derive(Clone, Copy, Debug)]
pub(super) struct Form {
    /// On how many nodes each blob is.
    pub(super) width: usize,
    /// What a node would hold that had a replica or shard of every blob.
    pub(super) column_bytes: u64,
    pub(super) limits: Limits,
}

/// On how many nodes one blob can be within these limits.
pub(super) fn places(zones: &Zones, limits: Limits) -> usize {
    let in_zone = |hosts: &[Vec<u64>]| hosts.iter().map(|nodes| nodes.len().min(limits.host)).sum::<usize>();
    zones.iter().map(|hosts| in_zone(hosts).min(limits.zone)).sum()
}

/// For each subset of the forms, as a bit mask, the bytes that it needs beyond what it is offered. Negative if some are left.
pub(super) fn deficits(zones: &Zones, forms: &[Form]) -> Vec<i128> {
    let subsets = 1_usize << forms.len();
    let times = |form: &Form, count: usize| i128::from(form.column_bytes) * count as i128;
    let sum = |subset: usize, count: &dyn Fn(&Form) -> usize| -> i128 {
        let members = forms.iter().enumerate().filter(|(at, _)| subset & (1 << at) != 0);
        members.map(|(_, form)| times(form, count(form))).sum()
    };
    // Each form is held back either by its limit for a host or zone, or by what lies within that.
    let add_limited = |total: &mut [i128], mut offers: Vec<i128>, limit: fn(Limits) -> usize| {
        for (at, form) in forms.iter().enumerate() {
            for subset in (0..subsets).filter(|subset| subset & (1 << at) != 0) {
                offers[subset] =
                    offers[subset].min(offers[subset ^ (1 << at)] + times(form, limit(form.limits)));
            }
        }
        total.iter_mut().zip(offers).for_each(|(total, offer)| *total += offer);
    };
    let columns: Vec<i128> = (0..subsets).map(|subset| sum(subset, &|_| 1)).collect();
    let mut offered = vec![0; subsets];
    for hosts in zones {
        let mut in_zone = vec![0; subsets];
        for nodes in hosts {
            let offer =
                |column: &i128| nodes.iter().map(|bytes| i128::from(*bytes).min(*column)).sum::<i128>();
            add_limited(&mut in_zone, columns.iter().map(offer).collect(), |limits| limits.host);
        }
        add_limited(&mut offered, in_zone, |limits| limits.zone);
    }
    let width = |form: &Form| form.width.min(places(zones, form.limits));
    (0..subsets).map(|subset| sum(subset, &width) - offered[subset]).collect()
}
