//! The store's size during the last week, and the growth that follows from it. Pure.
//!
//! Growth is measured in the sizes of objects, which rebuilds, conversions and new disks don't change.

use serde::{Deserialize, Serialize};

const DAY_SECONDS: u64 = 86_400;
const INTERVAL_SECONDS: u64 = 3_600;
/// Long enough to include one weekly backup.
const WINDOW_SECONDS: u64 = 7 * DAY_SECONDS;
/// Over a shorter time, a single upload would look like a trend.
const OBSERVED_SECONDS_MIN: u64 = 6 * 3_600;
/// Over a shorter time since a deletion, the daily rotation of a backup would look like one.
const REGROWN_SECONDS_MIN: u64 = 2 * DAY_SECONDS;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Sample {
    /// On the history's own time scale, which never jumps.
    pub(super) seconds: u64,
    /// The size of all objects.
    pub(super) stored_bytes: u64,
    /// The space in use on the storage nodes' disks.
    pub(super) used_bytes: u64,
    /// The space in use on this node's disk, if it keeps only the index.
    pub(super) index_bytes: Option<u64>,
}

/// How fast the store has grown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Growth {
    pub(super) bytes_per_day: u64,
    /// That of this node's disk, if it keeps only the index.
    pub(super) index_bytes_per_day: Option<u64>,
    pub(super) observed_seconds: u64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct History {
    /// The wall clock at the last sample. It only measures the time across a restart.
    unix_seconds: u64,
    /// The oldest first.
    samples: Vec<Sample>,
}

impl History {
    /// Continues after a restart, and returns the present on the history's scale.
    pub(super) fn resume(&mut self, unix_seconds: u64) -> u64 {
        let last = self.samples.last().map_or(0, |sample| sample.seconds);
        let now = last.saturating_add(unix_seconds.saturating_sub(self.unix_seconds));
        self.expire(now);
        now
    }

    /// Forgets the samples that are too old at this time.
    pub(super) fn expire(&mut self, now: u64) {
        self.samples.retain(|sample| now.saturating_sub(sample.seconds) <= WINDOW_SECONDS);
    }

    pub(super) fn is_due(&self, now: u64) -> bool {
        self.samples.last().is_none_or(|last| now.saturating_sub(last.seconds) >= INTERVAL_SECONDS)
    }

    /// Returns whether the history is worth saving. That of an idle store is not, so that its disks can rest.
    pub(super) fn record(&mut self, sample: Sample, unix_seconds: u64) -> bool {
        let has_changed = self.samples.last().is_some_and(|last| last.stored_bytes != sample.stored_bytes);
        self.samples.push(sample);
        self.unix_seconds = unix_seconds;
        has_changed
    }

    /// None until the samples cover enough time.
    pub(super) fn growth(&self) -> Option<Growth> {
        let (bytes_per_day, observed_seconds) = self.trend(|sample| Some(sample.stored_bytes))?;
        let index_bytes_per_day = self.trend(|sample| sample.index_bytes).map(|(bytes, _)| bytes);
        Some(Growth { bytes_per_day, index_bytes_per_day, observed_seconds })
    }

    /// The daily growth of a size, and the seconds that it is the mean of: since the first sample, or since the lowest if that
    /// is faster. Otherwise one large deletion would hide all growth for a week.
    fn trend(&self, size: fn(&Sample) -> Option<u64>) -> Option<(u64, u64)> {
        let since = |start: usize, seconds_min: u64| {
            let samples = &self.samples[start..];
            let (first, last) = (samples.first()?, samples.last()?);
            let seconds = last.seconds.checked_sub(first.seconds).filter(|span| *span >= seconds_min)?;
            // Copies and forks add objects that take no space, so the disks' own growth is an upper limit.
            let rises = samples.windows(2).map(|pair| {
                let rise = |used: fn(&Sample) -> u64| used(&pair[1]).saturating_sub(used(&pair[0]));
                rise(|it| it.used_bytes).saturating_add(rise(|it| it.index_bytes.unwrap_or(0)))
            });
            let bytes = size(last)?.saturating_sub(size(first)?).min(rises.fold(0, u64::saturating_add));
            let per_day = u128::from(bytes) * u128::from(DAY_SECONDS) / u128::from(seconds);
            Some((u64::try_from(per_day).unwrap_or(u64::MAX), seconds))
        };
        let mut measured =
            self.samples.iter().enumerate().filter_map(|(at, sample)| Some((size(sample)?, at)));
        let (lowest, first) = (measured.clone().min()?.1, measured.next()?.1);
        since(first, OBSERVED_SECONDS_MIN).max(since(lowest, REGROWN_SECONDS_MIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const HOUR: u64 = 3_600;

    /// A sample for each hour: the stored and the used bytes.
    fn history(sizes: impl IntoIterator<Item = (u64, u64)>) -> History {
        let mut history = History::default();
        for (hour, (stored_bytes, used_bytes)) in (0..).zip(sizes) {
            history.expire(hour * HOUR);
            history.record(
                Sample { seconds: hour * HOUR, stored_bytes, used_bytes, index_bytes: None },
                (1_000 + hour) * HOUR,
            );
        }
        history
    }

    fn rate(history: &History) -> Option<u64> {
        history.growth().map(|growth| growth.bytes_per_day)
    }

    proptest! {
        #[test]
        fn a_lost_disk_and_its_rebuild_do_not_change_a_steady_growth(
            (hours, step, lost_at, rebuilt_at) in (7..400_u64, 0..1_000_000_u64, 0..400_u64, 0..400_u64),
        ) {
            let disks = |hour| (u64::from(hour < lost_at) + u64::from(hour >= rebuilt_at)) << 40;
            let history = history((0..hours).map(|hour| (hour * step, 3 * hour * step + disks(hour))));
            prop_assert_eq!(rate(&history), Some(24 * step));
            prop_assert!(history.samples.len() <= 169);
        }
    }

    #[test]
    fn a_fork_a_deletion_and_an_old_import_are_no_growth_and_a_few_hours_are_no_trend() {
        let once = |before, after, hours| rate(&history([before].into_iter().chain(vec![after; hours])));
        assert_eq!(once((100, 300), (200, 300), 24), Some(0));
        assert_eq!(once((100, 300), (50, 400), 24), Some(0));
        let import = |hours| once((0, 0), (700, 2_100), hours);
        assert_eq!([5, 168, 169].map(import), [None, Some(100), Some(0)]);
    }

    #[test]
    fn downtime_counts_unless_the_clock_has_gone_back_or_far_ahead() {
        let resumed = |hour: u64| {
            let mut history = history((0..=10).map(|hour| (hour, hour)));
            (history.resume(hour * HOUR) / HOUR, rate(&history))
        };
        assert_eq!([1_015, 3, 9_000].map(resumed), [(15, Some(24)), (10, Some(24)), (8_000, None)]);
    }

    #[test]
    fn an_index_disk_grows_from_the_first_sample_that_has_it() {
        let old = r#"{"unix_seconds":0,"samples":[{"seconds":0,"stored_bytes":0,"used_bytes":0}]}"#;
        let mut history: History = serde_json::from_str(old).unwrap();
        let rates = [10, 15, 16].map(|hour| {
            history.record(
                Sample { seconds: hour * HOUR, index_bytes: Some(900 + hour), ..Sample::default() },
                0,
            );
            history.growth().unwrap().index_bytes_per_day
        });
        assert_eq!(rates, [None, None, Some(24)]);
    }

    #[test]
    fn growth_shows_again_two_days_after_a_large_deletion() {
        let after = |hours| {
            rate(&history([(9_000, 27_000)].into_iter().chain((0..=hours).map(|hour| (hour, 3 * hour)))))
        };
        assert_eq!([47, 48].map(after), [Some(0), Some(24)]);
    }
}
