//! Lets coding and recoding yield to clients (erasure 40).
//!
//! A rate limit can't do that alone: a rate that a large server does not notice takes all of a small one. Nor can the jobs'
//! pacer, which watches the log: reads don't show there, and the other nodes' coding does.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until};

/// The shortest time over which requests are counted.
const WINDOW: Duration = Duration::from_secs(1);
/// Each so many requests a second lengthen the rest by the time of its step.
const REQUESTS_PER_FACTOR: u128 = 10;
const REST_FACTOR_MAX: u32 = 5;
/// A step that waited for a hanging node has earned no longer rest than this.
const REST_MAX: Duration = Duration::from_secs(2);

/// While clients are busy, steps run one at a time and rest in between.
#[derive(Debug)]
pub(super) struct Yielding {
    client_requests: Arc<AtomicU64>,
    pace: Mutex<Pace>,
}

#[derive(Debug)]
struct Pace {
    window_began: Instant,
    requests_before_window: u64,
    /// The rest after a step, in multiples of its time. Zero unless clients were busy in the last window.
    rest_factor: u32,
    resume_at: Instant,
}

/// A step that runs alone, and ends when this is dropped.
pub(super) struct Step<'a> {
    pace: MutexGuard<'a, Pace>,
    began: Instant,
}

impl Yielding {
    pub(super) fn new(client_requests: Arc<AtomicU64>) -> Yielding {
        let (now, requests) = (Instant::now(), client_requests.load(Ordering::Relaxed));
        let pace =
            Pace { window_began: now, requests_before_window: requests, rest_factor: 0, resume_at: now };
        Yielding { client_requests, pace: Mutex::new(pace) }
    }

    /// Waits until a step may begin. None if others may run beside it.
    pub(super) async fn step(&self) -> Option<Step<'_>> {
        let mut pace = self.pace.lock().await;
        if pace.resume_at > Instant::now() {
            sleep_until(pace.resume_at).await;
        }
        let (now, requests) = (Instant::now(), self.client_requests.load(Ordering::Relaxed));
        let window = now - pace.window_began;
        if window >= WINDOW {
            let per_second = u128::from(requests - pace.requests_before_window) * 1000 / window.as_millis();
            let factor = u32::try_from(per_second / REQUESTS_PER_FACTOR).unwrap_or(u32::MAX);
            pace.rest_factor = factor.min(REST_FACTOR_MAX);
            (pace.window_began, pace.requests_before_window) = (now, requests);
        }
        (pace.rest_factor > 0).then(|| Step { pace, began: now })
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        self.pace.resume_at = Instant::now() + (self.began.elapsed() * self.pace.rest_factor).min(REST_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The milliseconds that so many steps take, which all want to begin after a second with so many requests.
    async fn time_of(steps: usize, step_millis: u64, requests: u64) -> u128 {
        let yielding = Yielding::new(Arc::default());
        yielding.client_requests.fetch_add(requests, Ordering::Relaxed);
        tokio::time::advance(WINDOW).await;
        let began = Instant::now();
        let step = |_| async {
            let _step = yielding.step().await;
            // sleep: the step's work, in paused time
            tokio::time::sleep(Duration::from_millis(step_millis)).await;
        };
        futures::future::join_all((0..steps).map(step)).await;
        began.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn steps_take_turns_and_rest_only_while_clients_are_busy() {
        assert_eq!(time_of(4, 10, 9).await, 10);
        assert_eq!(time_of(4, 10, 10).await, 4 * 10 + 3 * 10);
        assert_eq!(time_of(4, 10, 25).await, 4 * 10 + 3 * 20);
        assert_eq!(time_of(4, 10, 5000).await, 4 * 10 + 3 * 50);
        assert_eq!(time_of(4, 1000, 50).await, 1000 + 2000 + 1000, "the others find the clients gone");
    }
}
