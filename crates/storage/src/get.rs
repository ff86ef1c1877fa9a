//! Reading a blob: every block that is returned has verified.

use crate::core::Core;
use crate::direct_read::DirectRead;
use crate::format::record::{HEADER_BYTES, checksum_bytes};
use crate::format::{BLOCK_BYTES, FRAGMENT_BYTES, Fragment, FragmentKind, Record};
use crate::index::{BlobRow, Location};
use crate::log::storage_error;
use crate::options::StorageOptions;
use crate::prefetch::Prefetch;
use crate::put::{blocking, closed, permits};
use crate::telemetry;
use bytes::Bytes;
use esker_env::{Buffer, DiskError};
use esker_rpc::transport::Priority;
use esker_rpc::{BlobDigest, BlobReader, Storage, StorageError};
use esker_types::{BlobId, ByteRange};
use futures::{StreamExt as _, stream};
use std::io::ErrorKind;
use std::ops::Range;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// A blob that keeps moving while it is read is looked up at most this often for one piece.
const LOOKUPS_MAX: usize = 8;
/// The fragments that a disk is asked to read ahead at a time: 32 MiB. That keeps an SSD busy, and delays a small read or a
/// sync on a spinning disk by about a quarter of a second.
const PREFETCHED_MAX: u32 = 128;

/// Bounds what one store's reads ask of its disk.
#[derive(Debug)]
pub(crate) struct ReadLimits {
    threads: Arc<Semaphore>,
    prefetched: Arc<Semaphore>,
}

impl ReadLimits {
    pub(crate) fn new(options: &StorageOptions) -> ReadLimits {
        ReadLimits { threads: permits(options.reads_max), prefetched: permits(PREFETCHED_MAX as usize) }
    }

    pub(crate) async fn thread(&self) -> Result<OwnedSemaphorePermit, StorageError> {
        self.threads.clone().acquire_owned().await.map_err(closed)
    }

    /// Waits until the disk may be asked for so many more fragments.
    pub(crate) async fn budget(&self, fragments: usize) -> Result<OwnedSemaphorePermit, StorageError> {
        let count = u32::try_from(fragments).unwrap_or(u32::MAX).min(PREFETCHED_MAX);
        self.prefetched.clone().acquire_many_owned(count).await.map_err(closed)
    }
}

pub(crate) fn index_of(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn fragment_of(blob: BlobId, row: &BlobRow, number: usize) -> Fragment {
    let last = number + 1 == row.places.len();
    Fragment {
        blob,
        write: row.write,
        number: u16::try_from(number).unwrap_or(u16::MAX),
        kind: if last { FragmentKind::Last } else { FragmentKind::Inner },
        length: u32::try_from(row.data_bytes(number)).unwrap_or(u32::MAX),
    }
}

/// Reads `wanted` of a fragment's data, and as much around it as whole blocks need. `fill` reads at an offset of the
/// segment. None if the bytes don't verify.
fn read_verified<E>(
    fill: impl Fn(&mut [u8], u64) -> Result<(), E>,
    place: Location,
    fragment: &Fragment,
    wanted: &Range<usize>,
) -> Result<Option<Bytes>, E> {
    let table = index_of(checksum_bytes(fragment.length.into()));
    let Range { start, end } = blocks_around(fragment, wanted);
    let table_at = place.offset + HEADER_BYTES as u64;
    // Checksums and data are adjacent, so a read from the first block on takes one call.
    let mut bytes = Buffer::take(table + end - start);
    if start == 0 {
        fill(&mut bytes, table_at)?;
    } else {
        let (checksums, data) = bytes.split_at_mut(table);
        fill(checksums, table_at)?;
        fill(data, table_at + (table + start) as u64)?;
    }
    let mut blocks = bytes.freeze();
    let checksums = blocks.split_to(table);
    Ok(verified(fragment, &checksums, &blocks, wanted))
}

/// `wanted` of a fragment's data, out of its record in memory. None if the bytes don't verify.
fn cut_verified(record: &Bytes, fragment: &Fragment, wanted: &Range<usize>) -> Option<Bytes> {
    let data_at = HEADER_BYTES + index_of(checksum_bytes(fragment.length.into()));
    let blocks = record.get(data_at..)?.get(blocks_around(fragment, wanted))?;
    verified(fragment, &record[HEADER_BYTES..data_at], &record.slice_ref(blocks), wanted)
}

/// The bytes of the whole blocks that hold `wanted`.
fn blocks_around(fragment: &Fragment, wanted: &Range<usize>) -> Range<usize> {
    let end = wanted.end.next_multiple_of(BLOCK_BYTES).min(fragment.length as usize);
    wanted.start / BLOCK_BYTES * BLOCK_BYTES..end
}

/// `wanted`, if the blocks around it match the fragment's checksums.
fn verified(fragment: &Fragment, checksums: &[u8], blocks: &Bytes, wanted: &Range<usize>) -> Option<Bytes> {
    if !fragment.verifies(checksums, wanted.start / BLOCK_BYTES, blocks) {
        return None;
    }
    metrics::counter!(telemetry::READ_BYTES).increment(wanted.len() as u64);
    let from = wanted.start % BLOCK_BYTES;
    Some(blocks.slice(from..from + wanted.len()))
}

/// Reads a part of one fragment if that takes no waiting, and all is as it should be.
fn read_cached(
    core: &Core,
    blob: BlobId,
    row: &BlobRow,
    number: usize,
    wanted: &Range<usize>,
) -> Option<Bytes> {
    let place = *row.places.get(number)?;
    let file = core.files.get_open(place.segment)?;
    let fill = |buffer: &mut [u8], offset| file.read_cached_at(buffer, offset).then_some(()).ok_or(());
    read_verified(fill, place, &fragment_of(blob, row, number), wanted).ok()?
}

/// Reads a part of one fragment, looking the blob up again if its bytes aren't where they were.
fn read_piece(
    core: &Core,
    blob: BlobId,
    row: &mut BlobRow,
    number: usize,
    wanted: &Range<usize>,
) -> Result<Bytes, StorageError> {
    let mut reason = String::new();
    for _ in 0..LOOKUPS_MAX {
        let place = *row.places.get(number).ok_or(StorageError::OutOfRange)?;
        let fragment = fragment_of(blob, row, number);
        let read = core.files.get(place.segment).and_then(|file| {
            let fill = |buffer: &mut [u8], offset| file.read_exact_at(buffer, offset);
            read_verified(fill, place, &fragment, wanted)
        });
        // Perhaps the blob was moved or deleted meanwhile.
        reason = match read {
            Ok(Some(bytes)) => return Ok(bytes),
            Ok(None) => format!("fragment {number} in segment {} at {}", place.segment, place.offset),
            Err(error) if is_missing(&error) => error.to_string(),
            Err(error) => return Err(storage_error(&error)),
        };
        let now = core.index.row(blob)?.ok_or(StorageError::NotFound)?;
        // A blob that was deleted and stored again has the same bytes: names are never reused.
        let moved = now.write != row.write || now.places.get(number) != Some(&place);
        if now.length != row.length || !moved {
            break;
        }
        *row = now;
    }
    metrics::counter!(telemetry::CORRUPT).increment(1);
    let file = row.places.get(number).map(|place| core.files.path(place.segment)).unwrap_or_default();
    tracing::warn!(
        ?blob,
        file = %file.display(),
        %reason,
        "the blob does not verify. If no other node has it, restore its object from a backup"
    );
    Err(StorageError::Corrupt(reason))
}

/// Whether a file, or its end, isn't there.
fn is_missing(error: &DiskError) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof)
}

/// Reads all of a blob and checks it, record headers included.
pub(crate) fn verify(core: &Core, blob: BlobId, row: &BlobRow) -> Result<(), StorageError> {
    if core.index.is_in_lost_segment(row) {
        return Err(StorageError::Corrupt("its segment is lost".into()));
    }
    // A single fragment is left to the system's read-ahead, which fetches the next small blobs of a scrub with it.
    if row.places.len() > 1 {
        Prefetch::start(core, row, 0, row.length);
    }
    let mut row = row.clone();
    for number in 0..row.places.len() {
        let length = index_of(row.data_bytes(number));
        read_piece(core, blob, &mut row, number, &(0..length))?;
        verify_header(core, blob, &row, number)?;
    }
    Ok(())
}

/// A damaged header doesn't hinder reads, but would lose the blob in a rebuild that has no footer.
fn verify_header(core: &Core, blob: BlobId, row: &BlobRow, number: usize) -> Result<(), StorageError> {
    let Some(place) = row.places.get(number) else { return Ok(()) };
    let Some(usage) = core.index.usages().get(&place.segment).copied() else { return Ok(()) };
    let mut header = [0; HEADER_BYTES];
    let file = match core.files.get(place.segment) {
        // Moved since its data was read, with a new header.
        Err(error) if error.is_not_found() => return Ok(()),
        result => result.map_err(|error| storage_error(&error))?,
    };
    file.read_exact_at(&mut header, place.offset).map_err(|error| storage_error(&error))?;
    let fragment = Record::Fragment(fragment_of(blob, row, number));
    if Record::decode(&header, usage.salt, place.offset) == Ok(fragment) {
        return Ok(());
    }
    metrics::counter!(telemetry::CORRUPT).increment(1);
    Err(StorageError::Corrupt(format!("the header of fragment {number} in segment {}", place.segment)))
}

/// A read in progress.
struct Reading {
    core: Arc<Core>,
    reads: Arc<ReadLimits>,
    blob: BlobId,
    row: BlobRow,
    next: u64,
    end: u64,
    direct: Option<DirectRead>,
    is_prefetched: bool,
    priority: Priority,
}

impl Reading {
    /// The next piece: at most what is left of one fragment. What is in memory is read on the thread that asks: to hand it
    /// to another one and back costs more than the read.
    async fn piece(mut self) -> Result<(Bytes, Option<Reading>), StorageError> {
        let number = index_of(self.next) / FRAGMENT_BYTES;
        let base = (number * FRAGMENT_BYTES) as u64;
        let wanted = index_of(self.next - base)..index_of(self.end - base).min(FRAGMENT_BYTES);
        if let Some(direct) = &mut self.direct {
            let fragment = fragment_of(self.blob, &self.row, number);
            match direct.next_record().await.and_then(|record| cut_verified(&record, &fragment, &wanted)) {
                Some(bytes) => return Ok(self.after(bytes)),
                None => self.direct = None,
            }
        }
        if let Some(bytes) = read_cached(&self.core, self.blob, &self.row, number, &wanted) {
            return Ok(self.after(bytes));
        }
        let mut budget = None;
        if !std::mem::replace(&mut self.is_prefetched, true) {
            let left = self.count_as_load();
            if left > 1 {
                budget = Some(self.reads.budget(left).await?);
            }
        }
        let thread = self.reads.thread().await?;
        blocking(move || {
            // Most of a fragment may come before the range.
            let first = number + usize::from(wanted.start >= BLOCK_BYTES);
            let prefetch =
                budget.as_ref().and_then(|_| Prefetch::start(&self.core, &self.row, first, self.end));
            let bytes = read_piece(&self.core, self.blob, &mut self.row, number, &wanted);
            if matches!(bytes, Err(StorageError::Corrupt(_) | StorageError::Failed(_))) {
                self.core.suspects.add(self.blob);
            }
            if let Some(prefetch) = prefetch {
                // The budget returns when the disk is done, however slowly the client reads.
                esker_env::spawn_blocking(move || {
                    prefetch.wait();
                    drop((budget, thread));
                });
            }
            Ok(self.after(bytes?))
        })
        .await?
    }

    /// Notes that the remaining fragments come from the disk, and returns their number.
    fn count_as_load(&self) -> usize {
        let left = index_of(self.end).div_ceil(FRAGMENT_BYTES) - index_of(self.next) / FRAGMENT_BYTES;
        self.core.clients.add(left);
        self.core.clients.attribute(left, self.priority);
        left
    }

    /// The piece that was read, and what is left to read.
    fn after(mut self, bytes: Bytes) -> (Bytes, Option<Reading>) {
        self.next += bytes.len() as u64;
        let rest = (self.next < self.end).then_some(self);
        (bytes, rest)
    }
}

/// Reads a range. The first piece is read before this returns.
pub(crate) async fn get(
    core: &Arc<Core>,
    reads: &Arc<ReadLimits>,
    blob: BlobId,
    range: ByteRange,
) -> Result<BlobReader, StorageError> {
    let looked = core.clone();
    let found = core.lookups.run(move || looked.index.row(blob)).await;
    let row = found??;
    let row = row.ok_or(StorageError::NotFound)?;
    if range.first > range.last || range.last >= row.length {
        return Err(StorageError::OutOfRange);
    }
    let (priority, began) = (Priority::current(), Instant::now());
    let reading = Reading {
        direct: DirectRead::start(core, reads, &row, range.first..range.last + 1).await,
        core: core.clone(),
        reads: reads.clone(),
        blob,
        row,
        next: range.first,
        end: range.last + 1,
        is_prefetched: false,
        priority,
    };
    if reading.direct.is_some() {
        reading.count_as_load();
    }
    let (first, rest) = reading.piece().await?;
    core.clients.hold_back(began, priority).await;
    let rest = stream::unfold(rest, |rest| async move {
        match rest?.piece().await {
            Ok((bytes, rest)) => Some((Ok(bytes), rest)),
            Err(error) => Some((Err(error), None)),
        }
    });
    Ok(stream::once(async move { Ok(first) }).chain(rest).boxed())
}

/// The digest of a blob whose row has this length. It goes through `get`, so that damage is found and reported as by any read.
pub(crate) async fn digest(
    store: &dyn Storage,
    blob: BlobId,
    length: u64,
) -> Result<BlobDigest, StorageError> {
    match store.get(blob, ByteRange { first: 0, last: length.saturating_sub(1) }).await {
        Err(StorageError::OutOfRange) if length == 0 => Ok(BlobDigest::of(&[])),
        reader => BlobDigest::read(reader?).await,
    }
}
