//! Limits how fast background work moves bytes, so that requests keep their share of disks and network.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// How much may be moved at once after a pause: what the full rate allows in this time.
const BURST: Duration = Duration::from_millis(250);

/// A token bucket that tasks can share. It starts empty.
#[derive(Debug)]
pub struct RateLimit {
    bucket: Mutex<Bucket>,
}

#[derive(Debug)]
struct Bucket {
    bytes_per_second: u64,
    /// When the bytes taken so far have been moved at the full rate.
    free_at: Instant,
}

impl RateLimit {
    /// A rate of 0 counts as 1.
    pub fn new(bytes_per_second: u64) -> RateLimit {
        RateLimit { bucket: Mutex::new(Bucket { bytes_per_second, free_at: Instant::now() }) }
    }

    /// A rate that nothing reaches.
    pub fn unlimited() -> RateLimit {
        RateLimit::new(u64::MAX)
    }

    /// Changes the rate. Bytes that were taken at another rate are forgotten.
    pub fn set_rate(&self, bytes_per_second: u64) {
        let mut bucket = self.bucket();
        if bucket.bytes_per_second != bytes_per_second {
            *bucket = Bucket { bytes_per_second, free_at: Instant::now() };
        }
    }

    /// Waits until this many bytes may be moved. First come, first served. A wait that is cancelled costs nothing.
    pub async fn take(&self, bytes: u64) {
        let (begin, charge) = self.reserve(bytes);
        sleep_until(begin).await;
        charge.keep();
    }

    /// Waits until the rate covers bytes that were already moved.
    pub async fn pay(&self, bytes: u64) {
        let pause = self.charge(bytes);
        if !pause.is_zero() {
            sleep(pause).await;
        }
    }

    /// [`pay`](Self::pay) for a thread: returns how long it has to wait.
    pub fn charge(&self, bytes: u64) -> Duration {
        let (begin, charge) = self.reserve(bytes);
        (begin + charge.keep()).saturating_duration_since(Instant::now())
    }

    fn reserve(&self, bytes: u64) -> (Instant, Charge<'_>) {
        let Bucket { bytes_per_second, free_at } = &mut *self.bucket();
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(*bytes_per_second).max(1);
        let cost = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        // What was not used during a pause is lost, except for one burst.
        let begin = Instant::now().checked_sub(BURST).map_or(*free_at, |earliest| earliest.max(*free_at));
        *free_at = begin + cost;
        (begin, Charge { limit: self, bytes_per_second: *bytes_per_second, refund: cost })
    }

    fn bucket(&self) -> MutexGuard<'_, Bucket> {
        self.bucket.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Time that was taken from a bucket in advance, and is given back on drop.
struct Charge<'a> {
    limit: &'a RateLimit,
    bytes_per_second: u64,
    refund: Duration,
}

impl Charge<'_> {
    fn keep(mut self) -> Duration {
        std::mem::take(&mut self.refund)
    }
}

impl Drop for Charge<'_> {
    fn drop(&mut self) {
        let mut bucket = self.limit.bucket();
        if bucket.bytes_per_second == self.bytes_per_second {
            bucket.free_at = bucket.free_at.checked_sub(self.refund).unwrap_or(bucket.free_at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn bytes_that_were_moved_are_paid_for_in_full() {
        let rate_limit = RateLimit::new(10);
        assert_eq!([20, 30].map(|bytes| rate_limit.charge(bytes).as_secs()), [2, 5]);
        assert_eq!(RateLimit::unlimited().charge(1 << 30), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn waits_that_are_cancelled_leave_no_debt() {
        let (rate_limit, begin) = (RateLimit::new(1), Instant::now());
        rate_limit.take(100).await;
        let waits = futures::future::join_all([100; 8].map(|bytes| rate_limit.take(bytes)));
        tokio::time::timeout(Duration::from_secs(50), waits).await.unwrap_err();
        rate_limit.take(100).await;
        assert_eq!(begin.elapsed().as_secs(), 100);
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_free_and_the_rest_takes_its_time() {
        let rate_limit = RateLimit::new(1 << 20);
        tokio::time::advance(Duration::from_secs(60)).await;
        let begin = Instant::now();
        for _ in 0..41 {
            rate_limit.take(256 << 10).await;
        }
        // 41 takes of a quarter of a second each; the last one is not waited for, nor is the burst.
        let taken = begin.elapsed();
        assert!(taken >= Duration::from_millis(9_700) && taken <= Duration::from_millis(9_800), "{taken:?}");
    }
}
