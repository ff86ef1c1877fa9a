//! The memory in which uploads are coded (erasure 33).
//!
//! Buffers in use and spare ones together never exceed the pool's size. A spare buffer is reused as it is: mapping and
//! zeroing a fresh one costs more than coding it.

use crate::telemetry::{MEMORY_SPARE_BYTES, MEMORY_USED_BYTES};
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

/// A spare buffer is freed once it has been unused for between one and two of these.
const IDLE: Duration = Duration::from_secs(10);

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
    buffers: Mutex<Buffers>,
}

#[derive(Debug, Default)]
struct Buffers {
    used_bytes: usize,
    /// The longest unused first.
    spare: Vec<Spare>,
    /// Whether a task runs [`free_idle`].
    watched: bool,
}

struct Spare {
    bytes: Vec<u8>,
    /// Whether it was spare at the last round of [`free_idle`] already.
    idle: bool,
}

/// Reserved memory. It may hold bytes of other uploads, so only what was written to it may leave the process.
pub(super) struct Buffer {
    bytes: Vec<u8>,
    pool: Arc<Pool>,
    _reservation: OwnedSemaphorePermit,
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
            buffers: Mutex::default(),
        }))
    }

    /// The bytes that blobs have reserved.
    pub fn used_bytes(&self) -> usize {
        self.0.buffers().used_bytes
    }

    /// Reserves a buffer of at least `length` bytes. Returns none after `wait`, or at once if the whole pool is smaller.
    pub(super) async fn reserve(&self, length: usize, wait: Duration) -> Option<Buffer> {
        let pool = &self.0;
        let size = size_class(length).min(pool.bytes_max);
        let permits = u32::try_from(size).ok().filter(|_| size >= length)?;
        let reservation = match Arc::clone(&pool.unreserved).try_acquire_many_owned(permits) {
            Ok(reservation) => reservation,
            Err(_) if wait.is_zero() => return None,
            Err(_) => {
                let _waiter = Waiter::new(&pool.waiting);
                timeout(wait, Arc::clone(&pool.unreserved).acquire_many_owned(permits)).await.ok()?.ok()?
            }
        };
        Some(Buffer { bytes: pool.take(size), pool: Arc::clone(pool), _reservation: reservation })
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

/// Rounds up to one of four sizes between two powers of two, so that blobs of similar lengths share buffers.
fn size_class(length: usize) -> usize {
    length.next_multiple_of((length.next_power_of_two() / 8).max(1))
}

impl Pool {
    /// The memory for a reservation of `size` bytes.
    fn take(self: &Arc<Pool>, size: usize) -> Vec<u8> {
        let mut buffers = self.buffers();
        buffers.used_bytes += size;
        let fitting = buffers.spare.iter().rposition(|spare| spare.bytes.len() == size);
        let reused = fitting.map(|at| buffers.spare.remove(at).bytes);
        let mut evicted = Vec::new();
        while buffers.used_bytes + buffers.spare_bytes() > self.bytes_max {
            evicted.push(buffers.spare.remove(0));
        }
        buffers.publish();
        if !std::mem::replace(&mut buffers.watched, true) {
            tokio::spawn(free_idle(Arc::downgrade(self)));
        }
        drop(buffers);
        drop(evicted);
        reused.unwrap_or_else(|| vec![0; size])
    }

    fn buffers(&self) -> MutexGuard<'_, Buffers> {
        self.buffers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Buffers {
    fn spare_bytes(&self) -> usize {
        self.spare.iter().map(|spare| spare.bytes.len()).sum()
    }

    fn publish(&self) {
        metrics::gauge!(MEMORY_USED_BYTES).set(self.used_bytes as f64);
        metrics::gauge!(MEMORY_SPARE_BYTES).set(self.spare_bytes() as f64);
    }
}

/// Frees unused buffers, until the pool has none at all.
async fn free_idle(pool: Weak<Pool>) {
    loop {
        sleep(IDLE).await;
        let Some(pool) = pool.upgrade() else { return };
        let mut buffers = pool.buffers();
        let idle = buffers.spare.partition_point(|spare| spare.idle);
        let freed: Vec<Spare> = buffers.spare.drain(..idle).collect();
        buffers.spare.iter_mut().for_each(|spare| spare.idle = true);
        buffers.publish();
        buffers.watched = buffers.used_bytes > 0 || !buffers.spare.is_empty();
        let watched = buffers.watched;
        drop(buffers);
        drop(freed);
        if !watched {
            return;
        }
    }
}

impl std::fmt::Debug for Spare {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl Drop for Buffer {
    /// The reservation ends after this, so the next blob finds the buffer.
    fn drop(&mut self) {
        let mut buffers = self.pool.buffers();
        buffers.used_bytes -= self.bytes.len();
        buffers.spare.push(Spare { bytes: std::mem::take(&mut self.bytes), idle: false });
        buffers.publish();
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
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

#[cfg(test)]
mod tests {
    use super::*;

    async fn reserve(memory: &ErasureMemory, length: usize) -> Buffer {
        memory.reserve(length, Duration::ZERO).await.expect("there is room")
    }

    fn spare_bytes(memory: &ErasureMemory) -> usize {
        memory.0.buffers().spare_bytes()
    }

    #[test]
    fn a_size_class_wastes_less_than_a_quarter() {
        assert_eq!(size_class(12 << 20), 12 << 20);
        assert!((1..5000).all(|length| (length..=length + length / 4).contains(&size_class(length))));
    }

    #[tokio::test(start_paused = true)]
    async fn a_buffer_is_reused_as_it_is_and_freed_when_idle() {
        let memory = ErasureMemory::new(4096);
        for _ in 0..2 {
            let mut buffer = reserve(&memory, 1000).await;
            assert_eq!(std::mem::replace(&mut buffer[0], 7), 0);
            drop(buffer);
            for _ in 0..5 {
                // sleep: paused time
                sleep(IDLE * 9 / 10).await;
                assert_eq!(reserve(&memory, 1010).await[0], 7);
            }
            // sleep: paused time
            sleep(IDLE * 2).await;
            assert_eq!(spare_bytes(&memory), 0);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn spare_buffers_make_room_for_other_sizes() {
        let memory = ErasureMemory::new(4096);
        drop([reserve(&memory, 2048).await, reserve(&memory, 1024).await]);
        let _large = reserve(&memory, 3072).await;
        assert_eq!((memory.used_bytes(), spare_bytes(&memory)), (3072, 1024));
    }

    #[tokio::test(start_paused = true)]
    async fn a_blob_that_fits_the_pool_is_not_refused_for_its_size_class() {
        let memory = ErasureMemory::new(1001);
        assert_eq!(reserve(&memory, 1000).await.len(), 1001);
    }
}
