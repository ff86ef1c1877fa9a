//! Reads a large range past the page cache, all of its extents at once. Filling the cache takes many times as much processor time
//! as the read, and most large blobs are not read again soon.
//!
//! A direct read leaves one page of its range in the cache as a *marker*. A read that finds the marker goes through the cache, and
//! so fills it. The system ages markers like any other page, so this needs no table and no setting.

use crate::core::Core;
use crate::format::FRAGMENT_BYTES;
use crate::get::{ReadLimits, index_of};
use crate::index::BlobRow;
use crate::prefetch::{Extent, extents};
use crate::put::blocking;
use bytes::Bytes;
use esker_env::{Buffer, DiskFile, PAGE_BYTES};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use tokio::task::JoinHandle;

const PAGE: u64 = PAGE_BYTES as u64;

/// The records of a range, in order and not yet verified. Failures are left to the ordinary read that follows them.
pub(crate) struct DirectRead {
    arrived: std::vec::IntoIter<Bytes>,
    pending: VecDeque<JoinHandle<Option<Vec<Bytes>>>>,
}

impl DirectRead {
    /// Starts reading, unless the range is small, was read recently, or finds no memory.
    pub(crate) async fn start(
        core: &Arc<Core>,
        limits: &ReadLimits,
        row: &BlobRow,
        range: Range<u64>,
    ) -> Option<DirectRead> {
        if range.end - range.start < core.options.direct_bytes_min() {
            return None;
        }
        let first = index_of(range.start) / FRAGMENT_BYTES;
        let place = row.places.get(first)?;
        let marker = (place.offset + range.start % FRAGMENT_BYTES as u64).next_multiple_of(PAGE);
        if open(core, limits, place.segment).await?.read_cached_at(&mut [0], marker) {
            return None;
        }
        let mut budget = limits.budget(index_of(range.end).div_ceil(FRAGMENT_BYTES) - first).await.ok()?;
        let extents = extents(row, first, range.end);
        let buffers = extents.iter().map(pages).map(|it| Buffer::take_spare(index_of(it.end - it.start)));
        let buffers = buffers.collect::<Option<Vec<Buffer>>>()?;
        let mut pending = VecDeque::new();
        for (extent, buffer) in extents.into_iter().zip(buffers) {
            // A job outlives a read that meets damage. If it held the core, it would keep a dropped store's directory locked.
            let (file, is_first) = (open(core, limits, extent.segment).await?, pending.is_empty());
            let permits = (budget.split(extent.records.len()), limits.thread().await.ok()?);
            pending.push_back(esker_env::spawn_blocking(move || {
                let _permits = permits;
                if is_first {
                    // Recent kernels have already started this when the marker was missed.
                    file.prefetch(marker..marker + 1);
                }
                read(&*file, &extent, buffer)
            }));
        }
        Some(DirectRead { arrived: Vec::new().into_iter(), pending })
    }

    /// The bytes from the start of the next fragment's record. They may end early, or continue beyond it.
    pub(crate) async fn next_record(&mut self) -> Option<Bytes> {
        if self.arrived.as_slice().is_empty() {
            self.arrived = self.pending.pop_front()?.await.ok()??.into_iter();
        }
        self.arrived.next()
    }
}

async fn open(core: &Arc<Core>, limits: &ReadLimits, segment: u64) -> Option<Arc<dyn DiskFile>> {
    if let Some(file) = core.files.get_open(segment) {
        return Some(file);
    }
    let (core, thread) = (core.clone(), limits.thread().await.ok()?);
    let opened = blocking(move || {
        let _thread = thread;
        core.files.get(segment).ok()
    });
    opened.await.ok()?
}

fn pages(extent: &Extent) -> Range<u64> {
    extent.bytes.start / PAGE * PAGE..extent.bytes.end.next_multiple_of(PAGE)
}

fn read(file: &dyn DiskFile, extent: &Extent, mut buffer: Buffer) -> Option<Vec<Bytes>> {
    let start = pages(extent).start;
    let length = file.read_direct_at(&mut buffer, start).ok()?;
    let bytes = buffer.freeze();
    Some(extent.records.iter().map(|at| bytes.slice(index_of(at - start).min(length)..length)).collect())
}
