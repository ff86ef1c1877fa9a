//! The share of time that a replica spends applying. One thread does that, so at 1 the group takes no more changes a second.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The time constant of the average: a short burst stays far below 1, and a lasting load shows within a minute.
const MEMORY: Duration = Duration::from_secs(20);

/// An exponential moving average: the share when the last batch ended.
#[derive(Debug, Default)]
pub(crate) struct Busy(Mutex<Option<(Instant, f64)>>);

impl Busy {
    /// Counts a batch. Batches must not overlap.
    pub(super) fn record(&self, begun: Instant, ended: Instant) {
        let share = self.share(ended) + 1.0 - weight(ended - begun);
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((ended, share));
    }

    /// From 0 to 1.
    pub(crate) fn share(&self, now: Instant) -> f64 {
        let last = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last.map_or(0.0, |(ended, share)| share * weight(now.saturating_duration_since(ended)))
    }
}

fn weight(age: Duration) -> f64 {
    (-age.div_duration_f64(MEMORY)).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_follows_a_lasting_load_and_fades_after_it() {
        let (busy, start) = (Busy::default(), Instant::now());
        let at = |millis| start + Duration::from_millis(millis);
        let percent = |millis| format!("{:.0}", 100.0 * busy.share(at(millis)));
        busy.record(at(0), at(1_000));
        assert_eq!(percent(1_000), "5");
        (10..2_000).for_each(|tenth| busy.record(at(tenth * 100), at(tenth * 100 + 80)));
        assert_eq!([200_000, 220_000, 400_000].map(percent), ["80", "29", "0"]);
    }
}
