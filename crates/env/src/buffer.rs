//! The process's one pool of buffers for bulk data.
//!
//! Fresh memory is faulted in and zeroed, which takes longer than filling it. The pool is one region on huge pages, so a buffer
//! is also cheap to pin for direct IO, and reaches the device in one or two pieces instead of hundreds. The lowest free address
//! is used first, so only as much of the region is resident as was ever needed at once.
#![allow(unsafe_code, reason = "buffers are disjoint parts of one allocation")]

use crate::os;
use crate::threads::OneThread;
use bytes::Bytes;
use std::fmt;
use std::ops::{Deref, DerefMut, Range};
use std::sync::atomic::{AtomicPtr, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

/// The alignment of buffers, and of the offsets and lengths of direct IO.
pub const PAGE_BYTES: usize = 4096;
const HUGE_PAGE_BYTES: usize = 2 << 20;
/// Holds the blocks of about 64 uploads. Those that malloc supplies instead fragment its arenas.
const POOL_BYTES: usize = 256 << 20;
/// The part of the pool that optional work may use.
const SPARE_BYTES: usize = 96 << 20;
/// Less than this is cheap to allocate.
const POOLED_BYTES_MIN: usize = 16 << 10;

static POOL: LazyLock<Pool> = LazyLock::new(Pool::new);

struct Pool {
    /// Never changes; atomic only so that threads may share it.
    base: AtomicPtr<u8>,
    free: Mutex<FreeList>,
}

impl Pool {
    fn new() -> Pool {
        // A zeroed allocation of this size is mapped, but not touched.
        let memory = vec![0_u8; POOL_BYTES + HUGE_PAGE_BYTES].leak();
        let start = padding(memory, HUGE_PAGE_BYTES);
        let region = &mut memory[start..start + POOL_BYTES];
        os::use_huge_pages(region);
        Pool { base: AtomicPtr::new(region.as_mut_ptr()), free: Mutex::new(FreeList::new(POOL_BYTES)) }
    }

    fn free(&self) -> MutexGuard<'_, FreeList> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn at(&self, offset: usize) -> *mut u8 {
        self.base.load(Ordering::Relaxed).wrapping_add(offset)
    }
}

/// The bytes of `memory` before its first aligned address.
fn padding(memory: &[u8], alignment: usize) -> usize {
    memory.as_ptr().addr().wrapping_neg() % alignment
}

/// Unused ranges, in order. None is empty or touches another.
#[derive(Debug, PartialEq, Eq)]
struct FreeList(Vec<Range<usize>>);

impl FreeList {
    fn new(bytes: usize) -> FreeList {
        FreeList(std::iter::once(0..bytes).collect())
    }

    /// The start of the lowest `bytes` that are free and end by `limit`.
    fn take(&mut self, bytes: usize, limit: usize) -> Option<usize> {
        let at = self.0.iter().position(|free| free.len() >= bytes && free.start + bytes <= limit)?;
        let start = self.0[at].start;
        self.0[at].start += bytes;
        if self.0[at].is_empty() {
            self.0.remove(at);
        }
        Some(start)
    }

    fn release(&mut self, mut range: Range<usize>) {
        let at = self.0.partition_point(|free| free.start < range.start);
        if self.0.get(at).is_some_and(|next| next.start == range.end) {
            range.end = self.0.remove(at).end;
        }
        match self.0[..at].last_mut() {
            Some(previous) if previous.end == range.start => previous.end = range.end,
            _ => self.0.insert(at, range),
        }
    }
}

/// Page-aligned memory that returns to the pool when it is dropped. **It is not cleared**: it may hold another request's data,
/// so only the bytes that were written may be passed on.
pub struct Buffer {
    /// The memory, unless it is the pool's.
    own: Option<Vec<u8>>,
    start: usize,
    length: usize,
}

impl Buffer {
    /// A buffer of exactly this length. It never waits: what the pool can't supply is allocated.
    pub fn take(length: usize) -> Buffer {
        Buffer::pooled(length, POOL_BYTES).unwrap_or_else(|| Buffer::allocated(length))
    }

    /// A buffer for optional work such as read-ahead, unless the pool is running low.
    pub fn take_spare(length: usize) -> Option<Buffer> {
        // A simulation must not depend on what else runs in its process.
        if length < POOLED_BYTES_MIN || OneThread::is_here() {
            return Some(Buffer::take(length));
        }
        Buffer::pooled(length, SPARE_BYTES)
    }

    /// The bytes, which keep the whole buffer until their last slice is dropped.
    pub fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }

    fn pooled(length: usize, limit: usize) -> Option<Buffer> {
        if !(POOLED_BYTES_MIN..=limit).contains(&length) {
            return None;
        }
        let start = POOL.free().take(length.next_multiple_of(PAGE_BYTES), limit)?;
        Some(Buffer { own: None, start, length })
    }

    fn allocated(length: usize) -> Buffer {
        let memory = vec![0; length.saturating_add(PAGE_BYTES)];
        Buffer { start: padding(&memory, PAGE_BYTES), own: Some(memory), length }
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match &self.own {
            Some(memory) => &memory[self.start..][..self.length],
            // SAFETY: the region is initialized and never freed, and the free list gave this part of it to this buffer alone.
            None => unsafe { std::slice::from_raw_parts(POOL.at(self.start), self.length) },
        }
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        match &mut self.own {
            Some(memory) => &mut memory[self.start..][..self.length],
            // SAFETY: as for `deref`, and the buffer is borrowed exclusively.
            None => unsafe { std::slice::from_raw_parts_mut(POOL.at(self.start), self.length) },
        }
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl AsMut<[u8]> for Buffer {
    fn as_mut(&mut self) -> &mut [u8] {
        self
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.own.is_none() {
            POOL.free().release(self.start..self.start + self.length.next_multiple_of(PAGE_BYTES));
        }
    }
}

impl fmt::Debug for Buffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Buffer({} bytes)", self.length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_lowest_free_range_is_taken_and_none_is_lost(
            steps in prop::collection::vec((1..12_usize, 30..70_usize, 0..12_usize), 0..80),
        ) {
            let (mut list, mut taken) = (FreeList::new(60), Vec::<Range<usize>>::new());
            for (bytes, limit, released) in steps {
                let is_free = |at: &usize| taken.iter().all(|it| it.end <= *at || at + bytes <= it.start);
                let expected = (0..=limit.min(60) - bytes).find(is_free);
                prop_assert_eq!(list.take(bytes, limit), expected);
                taken.extend(expected.map(|at| at..at + bytes));
                if released < taken.len() {
                    list.release(taken.swap_remove(released));
                }
            }
            taken.into_iter().for_each(|range| list.release(range));
            prop_assert_eq!(list, FreeList::new(60));
        }
    }

    /// One test, because the pool belongs to the whole process.
    #[test]
    fn buffers_are_aligned_and_spare_memory_returns_with_the_last_slice() {
        let lengths = [0, 1, POOLED_BYTES_MIN + 1, POOLED_BYTES_MIN, POOL_BYTES + 1];
        for (buffer, length) in lengths.map(Buffer::take).iter().zip(lengths) {
            assert_eq!((buffer.len(), buffer.as_ptr().addr() % PAGE_BYTES), (length, 0));
        }
        let take = || Buffer::take_spare(SPARE_BYTES / 2 + 1);
        let slice = take().unwrap().freeze().slice(5..9);
        assert!(take().is_none());
        drop(slice);
        assert!(take().is_some());
    }
}
