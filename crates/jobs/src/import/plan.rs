//! Decides which versions of one key an import keeps, writes and removes (import 4, 13, 19, 20).
//!
//! A version's sequence is its date in microseconds, moved as far as the source's order requires. Renumbering a version means
//! copying it again, so a sequence is kept as long as it fits that order.
//!
//! A write never takes a sequence that another local version holds, even one that is about to move or be removed. The actions of
//! a plan are therefore independent: they may run concurrently, and any of them may fail or be withheld. The next plan
//! completes the rest.

use esker_client::source::NULL_ID;
use esker_types::{Sequence, Timestamp};
use std::collections::{HashMap, HashSet};

/// Smaller shifts are not reported (import 13).
const SHIFT_REPORTED_MICROS: u64 = 1_000;

/// How far ties and occupied sequences can move a version beyond its date. It exceeds the versions that a key may have.
const CROWDING_MICROS: u64 = 1_000_000;

/// A version at the source. `C` identifies its content: kind, size and ETag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wanted<'a, C> {
    pub(super) id: &'a str,
    pub(super) modified: Timestamp,
    pub(super) content: C,
}

/// A version that has been imported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stored<'a, C> {
    pub(super) id: &'a str,
    pub(super) sequence: Sequence,
    pub(super) content: C,
}

/// Where a version of the source belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Placement {
    /// Its index among the source's versions.
    pub(super) source: usize,
    /// The index of the local version with its id, which a write replaces.
    pub(super) local: Option<usize>,
    pub(super) sequence: Sequence,
    /// Whether the sequence is 1 ms or more away from the source's date, which is to be reported.
    pub(super) is_shifted: bool,
}

/// What makes the local versions of a key equal to the source's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// Versions that are in place, oldest first. Their tags and locks may still differ.
    pub(super) keep: Vec<Placement>,
    /// Versions to copy, oldest first.
    pub(super) write: Vec<Placement>,
    /// Indexes of the local versions that the source does not list. Each needs a confirmation (import 5).
    pub(super) remove: Vec<usize>,
}

/// Plans one key. `source` is newest first, as lists are, and has each id once; `local` is in any order.
pub(super) fn plan<C: PartialEq>(source: &[Wanted<'_, C>], local: &[Stored<'_, C>], now: Timestamp) -> Plan {
    let by_id: HashMap<&str, usize> = local.iter().enumerate().map(|(at, stored)| (stored.id, at)).collect();
    let taken: HashMap<u64, &str> = local.iter().map(|stored| (stored.sequence.0, stored.id)).collect();
    let is_free = |sequence: u64, id: &str| taken.get(&sequence).is_none_or(|holder| *holder == id);
    // The index has accepted these sequences, so a clock that is behind them must not move versions back.
    let now = local.iter().map(|stored| stored.sequence.0).fold(now.micros(), u64::max);
    let reusable = |wanted: &Wanted<'_, C>| {
        let stored = &local[*by_id.get(wanted.id)?];
        (stored.content == wanted.content).then_some(stored.sequence.0)
    };

    // From the newest down: the highest sequence that leaves room for all newer versions up to now (`limit`), and the highest
    // that also leaves them where they are (`gap`).
    let mut ceilings = Vec::with_capacity(source.len());
    let (mut limit, mut gap) = (now.saturating_add(1), now.saturating_add(1));
    for wanted in source {
        let free_below = |above: u64| (1..above).rev().find(|it| is_free(*it, wanted.id)).unwrap_or(0);
        limit = free_below(limit);
        gap = reusable(wanted).filter(|held| *held < gap).unwrap_or_else(|| free_below(gap));
        ceilings.push((limit, gap));
    }

    let mut plan = Plan::default();
    let mut previous: u64 = 0;
    for (at, (wanted, (limit, gap))) in source.iter().zip(ceilings).enumerate().rev() {
        let date = wanted.modified.micros();
        let kept = reusable(wanted)
            .filter(|held| (previous + 1..=limit).contains(held))
            .filter(|held| wanted.id != NULL_ID || has_same_date(*held, date, previous, now));
        let sequence = kept.unwrap_or_else(|| {
            let target = if date > now && gap > previous { gap } else { date.min(limit) };
            let first = target.max(previous + 1);
            (first..limit).find(|it| is_free(*it, wanted.id)).unwrap_or(limit.max(first))
        });
        let placement = Placement {
            source: at,
            local: by_id.get(wanted.id).copied(),
            sequence: Sequence(sequence),
            is_shifted: sequence.abs_diff(date) >= SHIFT_REPORTED_MICROS,
        };
        match kept {
            Some(_) => plan.keep.push(placement),
            None => plan.write.push(placement),
        }
        previous = sequence;
    }

    let listed: HashSet<&str> = source.iter().map(|wanted| wanted.id).collect();
    plan.remove = (0..local.len()).filter(|at| !listed.contains(local[*at].id)).collect();
    plan
}

/// Whether a null version's sequence can stem from this date. If not, it was overwritten with the same bytes, and perhaps with
/// other metadata. A future date allows any sequence; once that date has passed, the version is copied one more time.
fn has_same_date(sequence: u64, date: u64, previous: u64, now: u64) -> bool {
    // A date just before now may have been moved back to leave room for newer versions.
    let is_future = date.saturating_add(SHIFT_REPORTED_MICROS) > now;
    is_future || (date..date.max(previous) + CROWDING_MICROS).contains(&sequence)
}
