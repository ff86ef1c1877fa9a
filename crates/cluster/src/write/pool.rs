//! The budget of memory in which uploads are coded (erasure 33). The bytes themselves are in [`esker_env::Buffer`]s.

use crate::telemetry::{MEMORY_SPARE_BYTES, MEMORY_USED_BYTES};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, timeout};

/// A process's memory for coding uploads. Clones share it.
#[derive(Clone, Debug)]
pub struct ErasureMemory(Arc<Pool>);

#[derive(Debug)]
struct Pool {
    bytes_max: usize,
    /// One permit for each byte that no blob has reserved. Waiters are served in order.
    unreserved: Arc<Semaphore>,
    /// How many blobs wait for memory.
    waiting: watch::Sender<usize>,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    bytes: usize,
    peak_bytes: usize,
}

/// The right to keep a blob and its parity in memory.
pub(super) struct Reservation {
    pool: Arc<Pool>,
    permit: OwnedSemaphorePermit,
}

impl ErasureMemory {
    /// Eight full blobs at 2+1 or 4+2.
    pub const DEFAULT_BYTES: u64 = 96 << 20;

    /// A pool of this size. Nothing is allocated before it is needed.
    pub fn new(bytes: u64) -> ErasureMemory {
        let bytes_max = usize::try_from(bytes).unwrap_or(usize::MAX).min(Semaphore::MAX_PERMITS);
        ErasureMemory(Arc::new(Pool {
            bytes_max,
            unreserved: Arc::new(Semaphore::new(bytes_max)),
            waiting: watch::Sender::new(0),
            usage: Mutex::default(),
        }))
    }

    /// The bytes that blobs have reserved.
    pub fn used_bytes(&self) -> usize {
        self.0.usage().bytes
    }

    /// Reserves `length` bytes. Returns none after `wait`, or at once if the whole pool is smaller.
    pub(super) async fn reserve(&self, length: usize, wait: Duration) -> Option<Reservation> {
        let pool = &self.0;
        let permits = u32::try_from(length).ok().filter(|_| length <= pool.bytes_max)?;
        let permit = match Arc::clone(&pool.unreserved).try_acquire_many_owned(permits) {
            Ok(permit) => permit,
            Err(_) if wait.is_zero() => return None,
            Err(_) => {
                let _waiter = Waiter::new(&pool.waiting);
                timeout(wait, Arc::clone(&pool.unreserved).acquire_many_owned(permits)).await.ok()?.ok()?
            }
        };
        pool.count(|bytes| bytes + length);
        Some(Reservation { pool: Arc::clone(pool), permit })
    }

    /// Ends as soon as any blob waits for memory, but not before `time`.
    pub(super) async fn wanted_after(&self, time: Instant) {
        tokio::time::sleep_until(time).await;
        // The sender lives as long as the pool.
        let _ = self.0.waiting.subscribe().wait_for(|waiting| *waiting > 0).await;
    }
}

impl Default for ErasureMemory {
    fn default() -> ErasureMemory {
        ErasureMemory::new(ErasureMemory::DEFAULT_BYTES)
    }
}

impl Pool {
    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn count(&self, change: impl FnOnce(usize) -> usize) {
        let mut usage = self.usage();
        usage.bytes = change(usage.bytes);
        usage.peak_bytes = usage.peak_bytes.max(usage.bytes);
        metrics::gauge!(MEMORY_USED_BYTES).set(usage.bytes as f64);
        metrics::gauge!(MEMORY_SPARE_BYTES).set((usage.peak_bytes - usage.bytes) as f64);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.pool.count(|bytes| bytes - self.permit.num_permits());
    }
}

/// Counts a blob as waiting until it is dropped.
struct Waiter<'a>(&'a watch::Sender<usize>);

impl<'a> Waiter<'a> {
    fn new(waiting: &'a watch::Sender<usize>) -> Waiter<'a> {
        waiting.send_modify(|waiting| *waiting += 1);
        Waiter(waiting)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|waiting| *waiting -= 1);
    }
}
