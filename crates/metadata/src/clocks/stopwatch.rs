//! Measures a group's time with the monotonic clock, which shows jumps that the log can't tell from downtime.

use std::time::Duration;

use esker_index::clock::{ClockHistory, agree};
use esker_types::Timestamp;

/// Runs from one discontinuity of the group's time to the next, so that small steps of the clock are summed.
#[derive(Debug, Default)]
pub(super) struct Stopwatch {
    /// The group's time, the monotonic clock and the logged discontinuities when it was started.
    start: Option<(Timestamp, Duration, ClockHistory)>,
}

impl Stopwatch {
    /// What the group's time `now` would be without the steps that `history` lacks.
    pub(super) fn read(&mut self, now: Timestamp, monotonic: Duration, history: ClockHistory) -> Timestamp {
        let measured = self.start.filter(|(.., logged)| *logged == history).map(|(time, at, _)| {
            time.plus_millis(u64::try_from(monotonic.saturating_sub(at).as_millis()).unwrap_or(u64::MAX))
        });
        // A clock that was behind may return, but a time that was set back must not hide the next jump.
        measured.filter(|measured| *measured < now || agree(*measured, now)).unwrap_or_else(|| {
            self.start = Some((now, monotonic, history));
            now
        })
    }

    /// Accepts a time that another node has measured.
    pub(super) fn follow(&mut self, now: Timestamp, monotonic: Duration, history: ClockHistory) {
        if self.read(now, monotonic, history) < now {
            self.start = Some((now, monotonic, history));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_ignores_steps_unless_a_leader_made_them_or_the_time_was_set_back() {
        let (mut watch, history) = (Stopwatch::default(), ClockHistory::default());
        let time = |minutes: u64| Timestamp::from_millis(minutes * 60_000);
        let passed = |minutes: u64| Duration::from_secs(minutes * 60);
        for (now, at, measured) in [(500, 0, 500), (504, 1, 501), (480, 2, 502), (900, 3, 503), (100, 4, 100)]
        {
            assert_eq!(watch.read(time(now), passed(at), history), time(measured));
        }
        watch.follow(time(200), passed(5), history);
        watch.follow(time(180), passed(6), history);
        assert_eq!(watch.read(time(300), passed(7), history), time(202));
    }
}
