//! Whether data of several forms fits on nodes, as the minimum cut of a flow from the forms through zones and hosts to nodes.
//!
//! All data fits exactly if, for every subset of the forms, the nodes offer that subset as much as it needs.

use super::form::{Bounds, Form, Zones};

/// Takes the nodes that fail from a host's, which are sorted by size.
pub(super) type Failure = fn(&mut Vec<u64>);

/// The least that some nodes offer, by the number of failures among them and by the subset of the forms, as a bit mask.
type Offers = Vec<Vec<i128>>;

/// The bytes that have no room after the worst `count` failures. The forms keep their widths and bounds, so where failures make
/// those unattainable, this is too much. It is never too little.
pub(super) fn shortfall_bytes(zones: &Zones, forms: &[Form], count: usize, failure: Failure) -> u64 {
    let sums = |bytes: fn(&Form) -> u64| -> Vec<i128> {
        let members = |subset: usize| forms.iter().enumerate().filter(move |(at, _)| subset & (1 << at) != 0);
        (0..1 << forms.len())
            .map(|subset| members(subset).map(|(_, form)| i128::from(bytes(form))).sum())
            .collect()
    };
    let columns = sums(|form| form.column_bytes);
    let nothing: Offers = vec![vec![0; columns.len()]; count + 1];
    let mut offered = nothing.clone();
    for (zone, hosts) in zones.iter().enumerate() {
        let mut in_zone = nothing.clone();
        for nodes in hosts {
            let (mut left, mut on_host) = (nodes.clone(), Offers::new());
            for _ in 0..=count {
                let offer =
                    |column: &i128| left.iter().map(|bytes| i128::from(*bytes).min(*column)).sum::<i128>();
                on_host.push(columns.iter().map(offer).collect());
                failure(&mut left);
            }
            bound(&mut on_host, forms, |form| {
                let (fewest, most) = form.spread[zone].host;
                (fewest.min(nodes.len()), most)
            });
            add(&mut in_zone, &on_host);
        }
        bound(&mut in_zone, forms, |form| form.spread[zone].zone);
        add(&mut offered, &in_zone);
    }
    let deficits =
        sums(Form::stored_bytes).into_iter().zip(&offered[count]).map(|(need, offer)| need - offer);
    u64::try_from(deficits.fold(0, i128::max)).unwrap_or(u64::MAX)
}

/// A form within a subset gets no more of a host or zone than its upper bound. One outside of it takes its lower bound away.
fn bound(all: &mut Offers, forms: &[Form], bounds: impl Fn(&Form) -> Bounds) {
    for offers in all {
        for (at, form) in forms.iter().enumerate() {
            let ((fewest, most), column) = (bounds(form), i128::from(form.column_bytes));
            for with in (0..offers.len()).filter(|subset| subset & (1 << at) != 0) {
                let without = with ^ (1 << at);
                offers[with] = offers[with].min(offers[without] + column * most as i128);
                offers[without] = offers[without].min(offers[with] - column * fewest as i128);
            }
        }
    }
}

/// Adds further nodes, with the failures divided in the worst way.
fn add(total: &mut Offers, more: &Offers) {
    for count in (0..total.len()).rev() {
        let worst = |subset: usize| {
            (0..=count).map(|new| total[count - new][subset] + more[new][subset]).fold(i128::MAX, i128::min)
        };
        total[count] = (0..more[0].len()).map(worst).collect();
    }
}
