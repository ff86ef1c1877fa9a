//! How busy puts and reads keep one disk, so that maintenance and background work can yield to them.
//!
//! The node's count of requests would not do: a few large ones saturate a spinning disk, and many small ones never reach it.

use esker_env::{Load, RateLimit};
use esker_rpc::transport::Priority;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// A disk that answers within this time has no queue that clients would notice, however much it moves.
const PROMPT: Duration = Duration::from_millis(20);

/// Counts each fragment that goes to or comes from the disk as one request.
#[derive(Debug)]
struct Meter {
    fragments: Arc<AtomicU64>,
    load: Load,
}

impl Meter {
    fn new() -> Meter {
        let fragments = Arc::default();
        Meter { load: Load::of_requests(Arc::clone(&fragments)), fragments }
    }
}

/// Maintenance yields to all puts and reads. Those of background work yield to clients, and not to one another.
#[derive(Debug)]
pub(crate) struct ClientLoad {
    all: Meter,
    clients: Meter,
}

impl ClientLoad {
    pub(crate) fn new() -> ClientLoad {
        ClientLoad { all: Meter::new(), clients: Meter::new() }
    }

    pub(crate) fn add(&self, fragments: usize) {
        self.all.fragments.fetch_add(fragments as u64, Ordering::Relaxed);
    }

    /// Notes for whom [added](Self::add) fragments were moved.
    pub(crate) fn attribute(&self, fragments: usize, priority: Priority) {
        if priority == Priority::Client {
            self.clients.fragments.fetch_add(fragments as u64, Ordering::Relaxed);
        }
    }

    /// Delays the answer to background work that has waited for the disk, and with it the caller's next blob. The rest is a
    /// bounded multiple of that wait, so no load can starve a repair.
    pub(crate) async fn hold_back(&self, wait_began: Instant, priority: Priority) {
        if priority == Priority::Background {
            pause(self.clients.load.level().rest(wait_began.elapsed().saturating_sub(PROMPT))).await;
        }
    }

    /// Waits after a step of maintenance, for the rate limit or for the clients, whichever takes longer.
    pub(crate) async fn rest(&self, step_began: Instant, bytes: u64, throttle: &RateLimit) {
        pause(self.all.load.level().rest(step_began.elapsed()).max(throttle.charge(bytes))).await;
    }
}

async fn pause(time: Duration) {
    if !time.is_zero() {
        tokio::time::sleep(time).await;
    }
}
