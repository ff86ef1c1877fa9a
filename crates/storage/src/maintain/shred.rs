//! Overwrites what deleted blobs have left in segments, and moves nothing that is live.
//!
//! A deletion punches out only the whole blocks of large fragments. The rest stays until compaction, which may never find the
//! segment worth it. Here all bytes of data that no row refers to become zeros. Records keep their headers, so scans still step over
//! them.

use crate::commit::{Committer, Request};
use crate::core::Core;
use crate::format::footer::{ENTRY_BYTES, TRAILER_BYTES};
use crate::format::record::{HEADER_BYTES, checksum_bytes};
use crate::format::{ALIGN_BYTES, Entry, FILE_HEADER_BYTES, Fragment, Record, Tombstone};
use crate::get::index_of;
use crate::index::{Location, SegmentState};
use crate::log::storage_error;
use crate::put::blocking;
use crate::recover::footer_entries;
use esker_env::{DiskFile, DiskResult, PAGE_BYTES, RateLimit};
use esker_rpc::StorageError;
use esker_types::BlobId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// A put keeps its segment open until it ends.
const SEAL_PAUSE: Duration = Duration::from_millis(100);
const SEAL_ATTEMPTS: u32 = 300;
const TOMBSTONES_PER_COMMIT: usize = 1024;
const READ_BYTES_MAX: u64 = 1 << 20;

/// The segments that this process has found clean, each with its live bytes then. A deletion changes those.
#[derive(Debug, Default)]
pub(crate) struct CleanSegments(BTreeMap<u64, u64>);

/// What is to be done in one segment.
#[derive(Default)]
struct Remains {
    ranges: Vec<Range<u64>>,
    writes: BTreeSet<(BlobId, u64)>,
    live_bytes: u64,
    /// Whether it has a second copy of a live blob, whose deletion would leave its live bytes unchanged.
    has_copies: bool,
}

/// Afterwards no segment has data of a blob that was deleted before the call. `compaction` is held while a segment is compacted.
pub(crate) async fn shred(
    core: &Arc<Core>,
    committer: &Committer,
    compaction: &Mutex<()>,
    clean: &mut CleanSegments,
) -> Result<(), StorageError> {
    core.check_writable()?;
    if let Some(number) = core.damaged.first() {
        let path = core.segment_path(*number);
        let why =
            format!("{} is unreadable; delete it once its blobs are repaired, and restart", path.display());
        return Err(StorageError::Corrupt(why));
    }
    // A compaction under way may be copying a blob that was deleted meanwhile.
    drop(compaction.lock().await);
    let open = seal_all(committer).await?;
    let usages = core.index.usages().clone();
    clean.0.retain(|segment, live_bytes| usages.get(segment).is_some_and(|it| it.live_bytes == *live_bytes));
    for &segment in usages.keys().filter(|segment| **segment < open) {
        if clean.0.contains_key(&segment) {
            continue;
        }
        let _alone = compaction.lock().await;
        if let Some(live_bytes) = shred_segment(core, committer, segment, open).await? {
            clean.0.insert(segment, live_bytes);
        }
    }
    Ok(())
}

/// Returns a number below which all segments are sealed, and which is above all that had records.
async fn seal_all(committer: &Committer) -> Result<u64, StorageError> {
    let mut open = None;
    for _ in 0..SEAL_ATTEMPTS {
        let (rolls, oldest_open) = (open.is_none(), |rolls| move |reply| Request::Seal { rolls, reply });
        let unsealed = committer.ask(oldest_open(rolls)).await?;
        if unsealed.start >= *open.get_or_insert(unsealed.end) {
            return Ok(open.unwrap_or_default());
        }
        tokio::time::sleep(SEAL_PAUSE).await;
    }
    Err(StorageError::Unavailable("a slow upload keeps a segment open".to_owned()))
}

/// Returns the segment's live bytes, if it stays clean for as long as it has those.
async fn shred_segment(
    core: &Arc<Core>,
    committer: &Committer,
    segment: u64,
    horizon: u64,
) -> Result<Option<u64>, StorageError> {
    let usage = || core.index.usages().get(&segment).copied();
    let Some(before) = usage() else { return Ok(None) };
    let damaged = || {
        let path = core.segment_path(segment);
        StorageError::Corrupt(format!("{} can't be cleaned while a blob in it is damaged", path.display()))
    };
    if before.state != SegmentState::Sealed {
        let removed = committer.ask(|reply| Request::Remove { segment, reply }).await?;
        return if removed { Ok(None) } else { Err(damaged()) };
    }
    let reader = core.clone();
    let Some(remains) = blocking(move || survey(&reader, segment, before.salt, before.live_bytes)).await??
    else {
        // Without its footer, nothing tells the records from what lies between them.
        let report = super::compact(core, committer, segment, &RateLimit::new(u64::MAX)).await?;
        return if report.removed { Ok(None) } else { Err(damaged()) };
    };
    // Live bytes only fall. If more are counted than were found, some of the remains belong to a blob.
    if usage().is_some_and(|usage| usage.live_bytes > remains.live_bytes) {
        return Err(damaged());
    }
    // Not every dead write has a tombstone, and a rebuilt index must not take its zeros for the blob.
    let writes = Vec::from_iter(remains.writes);
    for writes in writes.chunks(TOMBSTONES_PER_COMMIT) {
        let tombstones = writes.iter().map(|&(blob, write)| Tombstone { blob, write, horizon }).collect();
        committer.ask(|reply| Request::Rebury { tombstones, reply }).await?;
    }
    if !remains.ranges.is_empty() {
        let writer = core.clone();
        blocking(move || overwrite(&writer, segment, &remains.ranges)).await??;
    }
    Ok((!remains.has_copies).then_some(remains.live_bytes))
}

/// None if the footer is damaged.
fn survey(core: &Core, segment: u64, salt: u64, live_bytes: u64) -> Result<Option<Remains>, StorageError> {
    let failed = |error| storage_error(&error);
    let file = &*core.files.get(segment).map_err(failed)?;
    let Some(entries) = footer_entries(file, segment, salt).map_err(failed)? else { return Ok(None) };
    let data_end = file.len().map_err(failed)? - (entries.len() * ENTRY_BYTES + TRAILER_BYTES) as u64;
    let fragments: BTreeMap<u64, Fragment> = entries.iter().filter_map(fragment_of).collect();
    let bytes_of = |fragment: &Fragment| Record::Fragment(*fragment).bytes();
    let is_all_live = fragments.values().map(bytes_of).sum::<u64>() == live_bytes;
    let (mut remains, mut end) = (Remains::default(), FILE_HEADER_BYTES);
    for (&offset, fragment) in &fragments {
        find_unlisted(file, salt, end..offset, &mut remains.ranges).map_err(failed)?;
        end = offset + bytes_of(fragment);
        let row = if is_all_live { None } else { core.index.row(fragment.blob)? };
        let place = row.as_ref().and_then(|row| row.places.get(usize::from(fragment.number)));
        if is_all_live || place == Some(&Location { segment, offset }) {
            remains.live_bytes += bytes_of(fragment);
            continue;
        }
        // A rebuilt index may choose this copy.
        if row.is_some() {
            remains.has_copies = true;
            continue;
        }
        let start = offset + HEADER_BYTES as u64 + checksum_bytes(fragment.length.into());
        let data = start..start + u64::from(fragment.length);
        if read(file, data.clone()).map_err(failed)?.iter().any(|byte| *byte != 0) {
            remains.ranges.push(data);
            remains.writes.insert((fragment.blob, fragment.write));
        }
    }
    find_unlisted(file, salt, end..data_end, &mut remains.ranges).map_err(failed)?;
    Ok(Some(remains))
}

fn fragment_of(entry: &Entry) -> Option<(u64, Fragment)> {
    match entry.record {
        Record::Fragment(fragment) => Some((entry.offset, fragment)),
        Record::Tombstone(_) => None,
    }
}

/// Finds what failed and torn writes have left in a gap between fragments. Tombstones lie there, too.
fn find_unlisted(
    file: &dyn DiskFile,
    salt: u64,
    gap: Range<u64>,
    found: &mut Vec<Range<u64>>,
) -> DiskResult<()> {
    let (page, header) = (PAGE_BYTES as u64, HEADER_BYTES as u64);
    // Reading the padding of every run would take a spinning disk a day.
    let mut at = if gap.start.next_multiple_of(page) == gap.end { gap.end } else { gap.start };
    while at < gap.end {
        let (start, end) = (at, gap.end.min(at + READ_BYTES_MAX));
        let bytes = read(file, start..gap.end.min(end + header))?;
        while at < end {
            let rest = &bytes[index_of(at - start)..];
            if matches!(Record::decode(rest, salt, at), Ok(Record::Tombstone(_))) {
                at += header;
                continue;
            }
            let word = at..gap.end.min(at + ALIGN_BYTES);
            at = word.end;
            if rest.iter().take(index_of(ALIGN_BYTES)).any(|byte| *byte != 0) {
                // No tombstone fits between words that are this close.
                match found.last_mut().filter(|last| last.end >= gap.start && word.start - last.end < header)
                {
                    Some(last) => last.end = word.end,
                    None => found.push(word),
                }
            }
        }
    }
    Ok(())
}

fn read(file: &dyn DiskFile, range: Range<u64>) -> DiskResult<Vec<u8>> {
    let mut bytes = vec![0; index_of(range.end - range.start)];
    file.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes)
}

fn overwrite(core: &Core, segment: u64, ranges: &[Range<u64>]) -> Result<(), StorageError> {
    core.check_writable()?;
    let file = core.files.get(segment).map_err(|error| storage_error(&error))?;
    for range in ranges {
        let bytes = range.end - range.start;
        // Not every file system has holes.
        let punched = file.punch_hole(range.start, bytes);
        let zeroed = punched.or_else(|_| file.write_at(&vec![0; index_of(bytes)], range.start));
        zeroed.map_err(|error| storage_error(&error))?;
    }
    core.sync_file(&*file)
}
