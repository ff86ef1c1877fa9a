//! Lets coding and recoding yield to clients (erasure 40).

use esker_env::{Load, LoadLevel};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until};

/// While clients are busy, steps run one at a time and rest in between.
#[derive(Debug)]
pub(super) struct Yielding {
    load: Load,
    resume_at: Mutex<Instant>,
}

/// A step that runs alone, and ends when this is dropped.
pub(super) struct Step<'a> {
    resume_at: MutexGuard<'a, Instant>,
    level: LoadLevel,
    began: Instant,
}

impl Yielding {
    pub(super) fn new(load: Load) -> Yielding {
        Yielding { load, resume_at: Mutex::new(Instant::now()) }
    }

    /// Waits until a step may begin. None if others may run beside it.
    pub(super) async fn step(&self) -> Option<Step<'_>> {
        let resume_at = self.resume_at.lock().await;
        if *resume_at > Instant::now() {
            sleep_until(*resume_at).await;
        }
        let level = self.load.level();
        (level > LoadLevel::IDLE).then(|| Step { resume_at, level, began: Instant::now() })
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        *self.resume_at = Instant::now() + self.level.rest(self.began.elapsed());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    /// The milliseconds that so many steps take, which all want to begin after a second with so many requests.
    async fn time_of(steps: usize, step_millis: u64, requests: u64) -> u128 {
        let count = Arc::<AtomicU64>::default();
        let yielding = Yielding::new(Load::of_requests(count.clone()));
        count.fetch_add(requests, Ordering::Relaxed);
        tokio::time::advance(Duration::from_secs(1)).await;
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
