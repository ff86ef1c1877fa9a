//! How busy puts and reads keep one disk, so that its maintenance can yield to them.
//!
//! The node's count of requests would not do: a few large ones saturate a spinning disk, and many small ones never reach it.

use esker_env::{Load, RateLimit};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

/// Counts each fragment that goes to or comes from the disk as one request.
#[derive(Debug)]
pub(crate) struct ClientLoad {
    fragments: Arc<AtomicU64>,
    load: Load,
}

impl ClientLoad {
    pub(crate) fn new() -> ClientLoad {
        let fragments = Arc::<AtomicU64>::default();
        ClientLoad { load: Load::of_requests(fragments.clone()), fragments }
    }

    pub(crate) fn add(&self, fragments: usize) {
        self.fragments.fetch_add(fragments as u64, Ordering::Relaxed);
    }

    /// Waits after a step of maintenance, for the rate limit or for the clients, whichever takes longer.
    pub(crate) async fn rest(&self, step_began: Instant, bytes: u64, throttle: &RateLimit) {
        let pause = self.load.level().rest(step_began.elapsed()).max(throttle.charge(bytes));
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
    }
}
