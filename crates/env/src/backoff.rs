//! The pauses between attempts.

use crate::Random;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A schedule of growing pauses, and a position in it. Declare one as a constant, and copy it for each series of attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    schedule: Schedule,
    retries: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Schedule {
    Doubling { first: Duration, max: Duration },
    Millis(&'static [u64]),
}

impl Backoff {
    /// Allows no retry.
    pub const NEVER: Backoff = Backoff::millis(&[]);

    /// Doubles from `first` up to `max`, and allows any number of retries.
    pub const fn doubling(first: Duration, max: Duration) -> Backoff {
        Backoff { schedule: Schedule::Doubling { first, max }, retries: 0 }
    }

    /// Allows one retry after each of these pauses.
    pub const fn millis(pauses: &'static [u64]) -> Backoff {
        Backoff { schedule: Schedule::Millis(pauses), retries: 0 }
    }

    /// The pause after so many earlier retries, for callers that keep the count. Zero beyond the schedule's end.
    pub fn pause(&self, retries: u32) -> Duration {
        match self.schedule {
            Schedule::Doubling { first, max } => first.saturating_mul(2u32.saturating_pow(retries)).min(max),
            Schedule::Millis(all) => Duration::from_millis(all.get(retries as usize).copied().unwrap_or(0)),
        }
    }

    /// Takes the next pause. None if no retry is left.
    pub fn next_pause(&mut self) -> Option<Duration> {
        let has_ended = matches!(self.schedule, Schedule::Millis(all) if all.len() <= self.retries as usize);
        let pause = self.pause(self.retries);
        self.retries = self.retries.saturating_add(1);
        (!has_ended).then_some(pause)
    }

    /// Sleeps for the next pause. Returns false at once if no retry is left.
    pub async fn wait(&mut self) -> bool {
        let Some(pause) = self.next_pause() else { return false };
        sleep(pause).await;
        true
    }

    /// Like [`wait`](Self::wait), but also returns false if the pause would end after `deadline`.
    pub async fn wait_before(&mut self, deadline: Instant) -> bool {
        Instant::now() + self.pause(self.retries) <= deadline && self.wait().await
    }

    /// Adds up to a quarter to a pause, so that requests that failed together are not retried together.
    pub fn jitter(pause: Duration, random: &dyn Random) -> Duration {
        pause + pause * u32::try_from(random.below(256)).unwrap_or_default() / 1024
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SeededRandom;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn pauses_double_up_to_their_maximum() {
        let backoff = Backoff::doubling(SECOND, SECOND * 5);
        assert_eq!([0, 1, 2, 3, u32::MAX].map(|retries| backoff.pause(retries).as_secs()), [1, 2, 4, 5, 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn retries_end_with_the_schedule_or_before_the_deadline() {
        for (seconds, waited) in [(0, 0), (3, 1), (4, 4), (60, 4)] {
            let (mut backoff, began) = (Backoff::millis(&[1_000, 3_000]), Instant::now());
            while backoff.wait_before(began + SECOND * seconds).await {}
            assert_eq!(began.elapsed().as_secs(), waited);
        }
    }

    #[test]
    fn jitter_spreads_pauses_over_a_quarter() {
        let random = SeededRandom::new(1);
        let mut pauses = [SECOND; 100].map(|pause| Backoff::jitter(pause, &random).as_millis());
        pauses.sort_unstable();
        assert!((1_000..1_050).contains(&pauses[0]) && (1_200..1_250).contains(&pauses[99]), "{pauses:?}");
    }
}
