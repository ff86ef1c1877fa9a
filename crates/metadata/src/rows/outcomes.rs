//! Knows without a lookup that most commands have no stored outcome: their deadlines are later than any before.

use std::sync::atomic::{AtomicU64, Ordering};

use esker_index::keys::RowKind;

/// Upper bounds of the deadlines of outcomes. They never fall, so they hold for older views, too. Keys are spread over many
/// slots, since commands have different lifetimes and overtake one another.
pub(super) struct OutcomeBounds([AtomicU64; 256]);

/// The slot and the deadline, if this is an outcome's key.
fn split(key: &[u8]) -> Option<(usize, u64)> {
    let (deadline, request) = key.strip_prefix(RowKind::Outcome.tag())?.split_first_chunk()?;
    Some((usize::from(*request.last()?), u64::from_be_bytes(*deadline)))
}

impl OutcomeBounds {
    /// For rows in which no outcome's key is greater than `last`.
    pub(super) fn new(last: Option<&[u8]>) -> OutcomeBounds {
        let bound = last.map_or(0, |key| split(key).map_or(u64::MAX, |(_, deadline)| deadline));
        OutcomeBounds(std::array::from_fn(|_| AtomicU64::new(bound)))
    }

    /// Must hear of every row before a view shows it.
    pub(super) fn note(&self, key: &[u8]) {
        if let Some((slot, deadline)) = split(key) {
            self.0[slot].fetch_max(deadline, Ordering::Relaxed);
        }
    }

    /// Whether there is certainly no such row.
    pub(super) fn exclude(&self, key: &[u8]) -> bool {
        split(key).is_some_and(|(slot, deadline)| deadline > self.0[slot].load(Ordering::Relaxed))
    }
}
