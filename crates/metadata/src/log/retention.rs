//! How far the log may be purged while replicas catch up.
//!
//! openraft would purge the log regardless of the snapshots that it is sending. Under load a replica would never join:
//!
//! 1. The leader starts to send its rows as of entry 1,000.
//! 2. Meanwhile it writes up to entry 300,000, and purges up to entry 200,000.
//! 3. The replica installs the snapshot and needs entry 1,001. That is gone, so it gets another snapshot.
//!
//! So a snapshot transfer *pins* the log after the snapshot's last entry. The pin moves along as the replica acknowledges
//! entries. It is released when the replica has caught up, when it stops making progress, or when the disk runs short of space.
//! Pins are only an optimisation: without one, the replica gets a new snapshot.
//!
//! Entries carry the bytes of small objects, so a fixed number of them can be gigabytes of deleted data. Therefore entries also
//! *expire* with time, once every follower has them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use esker_types::NodeId;
use tokio::time::Instant;

use crate::network::Room;

/// The pins on one group's log.
#[derive(Debug)]
pub(crate) struct Retention {
    entries_kept: u64,
    idle_max: Duration,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    pins: BTreeMap<NodeId, Pin>,
    /// The highest index that was released for purging.
    released: Option<u64>,
    /// The same, as of the last time that the disk was short of space.
    forced: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Pin {
    /// The replica needs the entries after this index.
    after: u64,
    progressed_at: Instant,
}

/// What a purge depends on.
#[derive(Debug)]
pub(crate) struct LogUsage {
    /// The last entry whose rows are durable here.
    pub(crate) synced: u64,
    /// The last synced entry that has expired.
    pub(crate) expired: Option<u64>,
    /// Whether the entries keep so much of other groups' log on disk that they must go even if a follower lacks them (scale 4).
    pub(crate) pins_others: bool,
    /// Whether the log is about to run out, so that expired entries must go even if a follower lacks them.
    pub(crate) is_full: bool,
    /// The last entry that each member has acknowledged; empty unless this replica leads.
    pub(crate) matched: BTreeMap<NodeId, Option<u64>>,
    /// Whether the disk has space for a longer log than usual.
    pub(crate) room: Room,
}

impl Retention {
    /// Keeps `entries_kept` synced entries until they expire, and more for replicas that make progress within `idle_max`.
    pub(crate) fn new(entries_kept: u64, idle_max: Duration) -> Retention {
        Retention { entries_kept, idle_max, state: Mutex::default() }
    }

    /// Notes that the transfer of a snapshot up to `index` began or made progress. Each attempt sends the newest rows and
    /// replaces the pin of the one before, so retries to a dead replica don't accumulate log.
    pub(crate) fn pin(&self, replica: NodeId, index: u64, now: Instant) {
        let mut state = self.lock();
        if Some(index) >= state.released {
            state.pins.insert(replica, Pin { after: index, progressed_at: now });
        }
    }

    /// Updates the pins, and returns the index up to which the log may be purged. It never decreases.
    pub(crate) fn release(&self, usage: &LogUsage, now: Instant) -> Option<u64> {
        let expired =
            usage.matched.values().copied().filter(|_| !usage.is_full).fold(usage.expired, Option::min);
        let expired = if usage.pins_others { Some(usage.synced) } else { expired };
        let unpinned = usage.synced.checked_sub(self.entries_kept).max(expired);
        let mut state = self.lock();
        state.pins.retain(|replica, pin| {
            let Some(&matched) = usage.matched.get(replica) else { return false };
            if let Some(matched) = matched.filter(|matched| *matched >= pin.after) {
                if matched >= usage.synced {
                    return false;
                }
                if matched > pin.after {
                    *pin = Pin { after: matched, progressed_at: now };
                }
            }
            let reason = match usage.room {
                _ if Some(pin.after) >= unpinned => return true,
                Room::None => "the disk is short of space",
                Room::Enough if now.duration_since(pin.progressed_at) > self.idle_max => "it makes no progress",
                Room::Enough => return true,
            };
            tracing::warn!(%replica, reason, "purging log entries that a replica still needs; it will need a new snapshot");
            false
        });
        let upto = state.pins.values().map(|pin| Some(pin.after)).fold(unpinned, Option::min);
        state.released = state.released.max(upto);
        if usage.room == Room::None {
            state.forced = state.released;
        }
        state.released
    }

    /// Whether the entries after `previous` must go for lack of space. openraft postpones a purge for as long as it streams
    /// such entries to a replica, so that stream has to be interrupted.
    pub(crate) fn is_evicted(&self, previous: Option<u64>) -> bool {
        previous < self.lock().forced
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const REPLICA: NodeId = NodeId(2);
    const KEPT: u64 = 10;
    const IDLE_MAX: Duration = Duration::from_secs(60);

    fn usage(synced: u64, matched: Option<u64>) -> LogUsage {
        LogUsage {
            synced,
            expired: None,
            pins_others: false,
            is_full: false,
            matched: BTreeMap::from([(REPLICA, matched)]),
            room: Room::Enough,
        }
    }

    fn pinned_at_100() -> (Retention, Instant) {
        let (retention, now) = (Retention::new(KEPT, IDLE_MAX), Instant::now());
        retention.pin(REPLICA, 100, now);
        assert_eq!(retention.release(&usage(500, None), now), Some(100));
        (retention, now)
    }

    // scale 4
    #[test]
    fn an_idle_group_that_pins_the_shared_log_gives_up_what_a_follower_lacks() {
        let (retention, now) = (Retention::new(KEPT, IDLE_MAX), Instant::now());
        assert_eq!(retention.release(&usage(5, Some(2)), now), None);
        assert_eq!(retention.release(&LogUsage { pins_others: true, ..usage(5, Some(2)) }, now), Some(5));
    }

    #[test]
    fn a_full_log_keeps_no_expired_entries_for_a_follower() {
        let (retention, now) = (Retention::new(KEPT, IDLE_MAX), Instant::now());
        let lagging = LogUsage { expired: Some(6), ..usage(8, Some(2)) };
        assert_eq!(retention.release(&lagging, now), Some(2));
        assert_eq!(retention.release(&LogUsage { is_full: true, ..lagging }, now), Some(6));
    }

    #[test]
    fn a_pin_follows_a_slow_replica_until_it_has_caught_up() {
        let (retention, start) = pinned_at_100();
        retention.pin(REPLICA, 100, start + IDLE_MAX);
        assert_eq!(retention.release(&usage(600, Some(100)), start + IDLE_MAX * 2), Some(100));
        assert_eq!(retention.release(&usage(700, Some(300)), start + IDLE_MAX * 3), Some(300));
        assert_eq!(retention.release(&usage(700, Some(300)), start + IDLE_MAX * 4), Some(300));
        assert_eq!(retention.release(&usage(700, Some(700)), start + IDLE_MAX * 4), Some(690));
        assert_eq!(retention.release(&usage(900, Some(700)), start + IDLE_MAX * 4), Some(890));
    }

    #[test]
    fn a_pin_ends_with_progress_membership_or_space() {
        let (retention, start) = pinned_at_100();
        assert_eq!(retention.release(&usage(500, Some(100)), start + IDLE_MAX * 2), Some(490));
        assert!(!retention.is_evicted(Some(100)));

        let (retention, now) = pinned_at_100();
        let removed = LogUsage { matched: BTreeMap::new(), ..usage(500, None) };
        assert_eq!(retention.release(&removed, now), Some(490));

        let (retention, now) = pinned_at_100();
        assert_eq!(retention.release(&LogUsage { room: Room::None, ..usage(500, None) }, now), Some(490));
        assert!(retention.is_evicted(Some(489)) && !retention.is_evicted(Some(490)));
        retention.pin(REPLICA, 100, now);
        assert_eq!(
            retention.release(&usage(600, None), now),
            Some(590),
            "that transfer is of no use any more"
        );
    }

    #[test]
    fn expired_entries_are_released_unless_a_follower_lacks_them() {
        let (retention, now) = (Retention::new(KEPT, IDLE_MAX), Instant::now());
        let release =
            |matched| retention.release(&LogUsage { expired: Some(98), ..usage(100, matched) }, now);
        assert_eq!(release(None), Some(90));
        assert_eq!(release(Some(95)), Some(95));
        assert_eq!(release(Some(100)), Some(98));
    }

    proptest! {
        #[test]
        fn nothing_unsynced_or_needed_by_a_progressing_replica_is_released(
            snapshot in 0..100u64,
            steps in prop::collection::vec((0..50u64, 0..20u64), 1..30),
        ) {
            let (retention, mut now) = (Retention::new(KEPT, IDLE_MAX), Instant::now());
            retention.pin(REPLICA, snapshot, now);
            let (mut synced, mut matched) = (snapshot + 1, snapshot);
            for (written, acknowledged) in steps {
                // The replica never quite catches up.
                synced += written + 1;
                matched = (matched + acknowledged + 1).min(synced - 1);
                now += IDLE_MAX;
                let released = retention.release(&usage(synced, Some(matched)), now);
                prop_assert_eq!(released, synced.checked_sub(KEPT).min(Some(matched)));
            }
        }
    }

    // scale 4
    #[test]
    fn a_group_that_pins_the_shared_log_purges_what_a_follower_lacks() {
        let (retention, now) = (Retention::new(1000, Duration::MAX), Instant::now());
        let idle = || LogUsage { expired: Some(98), ..usage(100, Some(3)) };
        assert_eq!(retention.release(&idle(), now), Some(3));
        assert_eq!(retention.release(&LogUsage { pins_others: true, ..idle() }, now), Some(100));
    }
}
