//! Keeps deletions from using up the reserve before the first of them has freed anything.
//!
//! A deletion writes rows at once, and frees its data only after the grace period. Collecting that garbage and merging the rows
//! take room, too. So within one period, deletions get half of the free space. A fixed floor would not do: a disk that is below
//! it for another reason could never be emptied.
//!
//! Delete markers are counted apart. They free nothing, so their ration does not return with time, but only with space.

use std::time::Duration;

use esker_index::command::{CommandBody, VersionCommand};
use tokio::time::Instant;

/// About what deleting one version writes to the journal and the tables.
const DELETION_BYTES: u64 = 1024;
/// About how often a deletion writes its key, in the journal and the tables together.
const KEY_COPIES: u64 = 8;
/// The time for due garbage to be collected, and for an idle engine to free its space.
const COLLECTION_TIME: Duration = Duration::from_secs(60);

/// How many ordinary deletions a command counts for. Its keys recur in several rows, so long ones take more room.
pub(super) fn weight(body: &CommandBody, command_bytes: usize) -> u64 {
    let key_bytes = match body.unguarded() {
        // It names a key once, but the rows of each version have it.
        CommandBody::Version(VersionCommand::RemoveVersions(remove)) => {
            remove.keys.iter().map(|one| one.key.as_bytes().len() * one.versions.len()).sum()
        }
        _ => command_bytes,
    };
    (body.deletions() as u64).max(key_bytes as u64 * KEY_COPIES / DELETION_BYTES)
}

/// The deletions that a leader has admitted below its reserve.
#[derive(Debug)]
pub(super) struct Ration {
    length: Duration,
    period: Option<Period>,
    markers: Markers,
}

/// The delete markers since there was last room for any number of them.
#[derive(Debug, Default)]
struct Markers {
    bytes: u64,
    has_refused: bool,
}

#[derive(Debug)]
struct Period {
    since: Instant,
    free_bytes_max: u64,
    deletions: u64,
    has_refused: bool,
}

impl Ration {
    pub(super) fn new(grace: Duration) -> Ration {
        Ration { length: grace.saturating_add(COLLECTION_TIME), period: None, markers: Markers::default() }
    }

    /// The whole reserve is free again.
    pub(super) fn reset(&mut self) {
        (self.period, self.markers) = (None, Markers::default());
    }

    /// Counts delete markers, unless all of them together would take more than `bytes_max`.
    pub(super) fn admit_markers(&mut self, weight: u64, bytes_max: Option<u64>) -> bool {
        let bytes = self.markers.bytes + weight * DELETION_BYTES;
        match bytes_max {
            None => self.markers = Markers::default(),
            Some(bytes_max) if bytes <= bytes_max => self.markers.bytes = bytes,
            Some(_) => {
                if !std::mem::replace(&mut self.markers.has_refused, true) {
                    tracing::warn!(
                        "the index's disk is full, and takes no more delete markers; add space, or delete versions by their IDs"
                    );
                }
                return false;
            }
        }
        true
    }

    /// Counts the deletions, unless they must wait.
    pub(super) fn admit(&mut self, deletions: u64, free_bytes: FreeBytes, now: Instant) -> bool {
        self.period.take_if(|period| now.duration_since(period.since) >= self.length);
        let new = Period { since: now, free_bytes_max: 0, deletions: 0, has_refused: false };
        let period = self.period.get_or_insert(new);
        let (free, has_halved) = match free_bytes {
            FreeBytes::Exactly(free) => {
                period.free_bytes_max = period.free_bytes_max.max(free);
                (free, free < period.free_bytes_max / 2)
            }
            FreeBytes::Below(free) => (free, true),
        };
        // If the deletions were few, something else took the space, and waiting for them would not bring it back.
        if !has_halved || period.deletions * DELETION_BYTES <= free / 2 {
            period.deletions += deletions;
            return true;
        }
        if !period.has_refused {
            // The latest deletions need their grace, too.
            (period.since, period.has_refused) = (now, true);
            tracing::warn!(
                estimated_bytes = period.deletions * DELETION_BYTES,
                wait_max = ?self.length,
                "the index's disk is full, so further deletions wait until earlier ones have freed their space; \
                 add space or lower --garbage-grace to go on sooner"
            );
        }
        false
    }
}

/// What a leader knows of the fullest disk that it needs.
#[derive(Clone, Copy, Debug)]
pub(super) enum FreeBytes {
    /// Its own.
    Exactly(u64),
    /// A follower's. The number of deletions alone decides then.
    Below(u64),
}

#[cfg(test)]
mod tests {
    use esker_index::command::{Expected, KeyRemovals, RemoveVersions, VersionRemoval};
    use esker_types::{BucketId, ObjectKey, Sequence, VersionId};
    use proptest::prelude::*;

    use super::FreeBytes::{Below, Exactly};
    use super::*;

    const GRACE: Duration = Duration::from_secs(3600);

    proptest! {
        #[test]
        fn deletions_leave_half_until_space_returns_or_the_period_ends(
            start in 1_u64 << 20..8 << 20,
            cost in 100..=2 * DELETION_BYTES,
        ) {
            let (mut ration, now, mut free) = (Ration::new(GRACE), Instant::now(), start);
            while ration.admit(10, Exactly(free), now) {
                prop_assert!(free >= start / 2);
                free -= 10 * cost;
            }
            prop_assert!(free < start / 2);
            prop_assert!(!ration.admit(1, Exactly(free), now + GRACE));
            prop_assert!(ration.admit(1, Exactly(start / 2), now + GRACE));
            prop_assert!(ration.admit(1, Exactly(free), now + GRACE + COLLECTION_TIME));
        }
    }

    #[test]
    fn space_that_something_else_took_holds_no_deletion_up() {
        let (mut ration, now) = (Ration::new(GRACE), Instant::now());
        assert!(ration.admit(1000, Exactly(500 << 20), now));
        assert!(ration.admit(1000, Exactly(20 << 20), now));
    }

    #[test]
    fn a_long_key_weighs_with_each_of_its_versions() {
        let of = |length| {
            let key = ObjectKey::parse("k".repeat(length)).unwrap();
            let version = VersionRemoval { sequence: Sequence(1), expected: Expected::Id(VersionId::Null) };
            let keys = vec![KeyRemovals { key, retained: Vec::new(), versions: vec![version; 100] }];
            weight(&RemoveVersions { bucket: BucketId(1), keys }.into(), length + 1000)
        };
        assert_eq!([10, 1024].map(of), [100, 800]);
    }

    #[test]
    fn a_followers_room_is_rationed_by_count() {
        let (mut ration, now) = (Ration::new(GRACE), Instant::now());
        assert_eq!([500; 3].map(|count| ration.admit(count, Below(1 << 20), now)), [true, true, false]);
    }
}
