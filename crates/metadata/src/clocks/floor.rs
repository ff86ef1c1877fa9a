//! A lower bound of a group's time that rises by itself.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use esker_types::Timestamp;

/// The bound rises this many times slower than the monotonic clock, so that a correct clock overtakes it.
const SLOWNESS: u32 = 2;

/// The line that begins at an applied command's time and rises slowly. Commands that are applied later lift it.
///
/// It is based on applied commands alone. What a node hears from others may be wrong for a moment, and the group's time is
/// set back only after large errors.
#[derive(Debug, Default)]
pub(super) struct Floor {
    /// A time that was applied, the correction before it, and when it was seen first, by the monotonic clock.
    begin: Mutex<(Timestamp, Option<Timestamp>, Duration)>,
}

impl Floor {
    /// The earliest time that it can be now, given the time of the last applied command and what the latest correction abandoned.
    pub(super) fn rise(
        &self,
        applied: Timestamp,
        set_back_from: Option<Timestamp>,
        monotonic: Duration,
    ) -> Timestamp {
        let mut begin = self.begin.lock().unwrap_or_else(PoisonError::into_inner);
        let (time, seen_set_back, at) = *begin;
        let passed = monotonic.saturating_sub(at) / SLOWNESS;
        let risen = Timestamp(time.0.saturating_add(u64::try_from(passed.as_micros()).unwrap_or(u64::MAX)));
        // The times alone don't show a correction: only leaders ask, and this node may not have led for days.
        if applied <= risen && set_back_from == seen_set_back {
            return risen;
        }
        *begin = (applied, set_back_from, monotonic);
        applied
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at(micros: u64) -> Duration {
        Duration::from_micros(micros)
    }

    #[test]
    fn it_rises_at_half_the_pace_however_often_its_own_times_are_applied() {
        let floor = Floor::default();
        assert_eq!(floor.rise(Timestamp(5_000), None, at(0)), Timestamp(5_000));
        let mut applied = Timestamp(5_000);
        for now in 1..=1_000 {
            let risen = floor.rise(applied, None, at(now));
            assert_eq!(risen, Timestamp(5_000 + now / 2));
            // Every command is applied a little after it was dated.
            if now % 7 == 0 {
                applied = risen;
            }
        }
    }

    #[test]
    fn it_follows_a_time_that_was_set_back_but_not_a_stale_reading() {
        let (floor, day) = (Floor::default(), Timestamp::from_millis(86_400_000));
        floor.rise(day, None, at(0));
        assert_eq!(floor.rise(Timestamp(day.0 - 5_000), None, at(0)), day);
        assert_eq!(floor.rise(Timestamp(5_000), Some(day), at(0)), Timestamp(5_000));
    }

    #[test]
    fn it_follows_a_correction_that_another_leader_made_long_ago() {
        let (floor, day) = (Floor::default(), Timestamp::from_millis(86_400_000));
        floor.rise(day, None, at(0));
        // The clocks were a day ahead, and 25 hours have passed.
        let now = day.plus_millis(3_600_000);
        assert_eq!(floor.rise(now, Some(day), at(now.0)), now);
    }

    proptest! {
        /// A right clock is never overtaken, unless what was applied had been ahead of it.
        #[test]
        fn it_stays_below_a_clock_that_dates_what_is_applied(
            steps in prop::collection::vec((0..1_000u64, any::<bool>()), 1..50),
        ) {
            let floor = Floor::default();
            let (mut now, mut applied, mut last) = (0, 0, Timestamp(0));
            for (passed, applies) in steps {
                now += passed;
                if applies {
                    applied = now;
                }
                let risen = floor.rise(Timestamp(applied), None, at(now));
                prop_assert!(risen <= Timestamp(now) && risen >= Timestamp(applied) && risen >= last);
                last = risen;
            }
        }
    }
}
