//! Finding the segment files, and reading what is in them.

use super::stage::StagedRecords;
use super::unproven::Unproven;
use super::{OpenError, OpenReport};
use crate::format::footer::TRAILER_BYTES;
use crate::format::{Entry, FILE_HEADER_BYTES, FileHeader, FormatError, Record, Trailer};
use crate::index::{Index, SegmentState, Usage};
use crate::log::seal::write_footer;
use crate::log::{segment_number, segment_path};
use crate::place::StoreParts;
use crate::scan::{DataState, Scan, read_footer};
use esker_env::{DiskFile, DiskResult, EntryKind, OpenMode};
use std::path::Path;
use std::sync::Arc;

/// Files that an index of another history describes wrongly are among the newest, so their headers are always read.
const NEWEST: usize = 256;
/// The footer of a segment of whole fragments fits into so many bytes.
const TAIL_BYTES: u64 = 64 << 10;

/// Whose headers are read. Each costs a seek.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Headers {
    All,
    /// All but those of older segments that the index knows as sealed, at their present length.
    Doubtful,
}

/// A segment file that can be read.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) number: u64,
    pub(super) salt: u64,
    /// Whether the salt comes from the index, without a look at the file.
    pub(super) is_assumed: bool,
}

/// The segment files, by number.
pub(super) fn find_segments(
    parts: &StoreParts,
    index: &Index,
    headers: Headers,
    report: &mut OpenReport,
) -> Result<Vec<Found>, OpenError> {
    let mut segments = Vec::new();
    let entries = parts.disk.list(&parts.place.segments)?;
    for (at, entry) in entries.iter().enumerate() {
        let Some(number) = segment_number(&entry.name).filter(|_| entry.kind == EntryKind::File) else {
            continue;
        };
        let path = segment_path(&parts.place.segments, number);
        let sealed = index.usages().get(&number).copied().filter(|usage| usage.state == SegmentState::Sealed);
        if let Some(usage) = sealed.filter(|_| headers == Headers::Doubtful && at + NEWEST < entries.len())
            && parts.disk.metadata(&path)?.is_some_and(|file| file.len == usage.file_bytes)
        {
            segments.push(Found { number, salt: usage.salt, is_assumed: true });
            continue;
        }
        let file = parts.disk.open(&path, OpenMode::ReadWrite)?;
        let bytes = read_header(&*file)?;
        let salt = match FileHeader::decode(&bytes) {
            Ok(header) if header.identity != parts.place.identity || header.number != number => {
                return Err(OpenError::Foreign(path));
            }
            Ok(header) => Some(header.salt),
            Err(FormatError::Version(version)) => return Err(OpenError::UnknownVersion { path, version }),
            Err(_) if file.len()? <= FILE_HEADER_BYTES => {
                // The start of a segment that a crash cut short: nothing was ever written to it.
                drop(file);
                parts.disk.remove_file(&path)?;
                continue;
            }
            Err(_) => salt_elsewhere(&*file, index, number)?,
        };
        match salt {
            Some(salt) => {
                let identity = parts.place.identity;
                heal_header(&*file, &bytes, FileHeader { identity, number, salt });
                segments.push(Found { number, salt, is_assumed: false });
            }
            None => {
                tracing::error!(path = %path.display(), "the segment's header can't be read; it is left alone");
                report.damaged_segments.push(number);
            }
        }
    }
    segments.sort_by_key(|found| found.number);
    Ok(segments)
}

/// As much of a segment's header as the file has.
pub(crate) fn read_header(file: &dyn DiskFile) -> DiskResult<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(FILE_HEADER_BYTES).unwrap_or_default()];
    let read = file.read_at(&mut bytes, 0)?;
    bytes.truncate(read);
    Ok(bytes)
}

/// The entries of a valid footer. They lie before the trailer that locates them, so both are fetched in one request.
pub(crate) fn footer_entries(file: &dyn DiskFile, number: u64, salt: u64) -> DiskResult<Option<Vec<Entry>>> {
    let length = file.len()?;
    file.prefetch(length.saturating_sub(TAIL_BYTES)..length);
    Ok(read_footer(&file, number, salt)?.map(|(_, entries)| entries))
}

/// Writes both copies of a header again if one is damaged, so that the other is never the last.
pub(crate) fn heal_header(file: &dyn DiskFile, found: &[u8], header: FileHeader) {
    let wanted = header.encode();
    if found == wanted {
        return;
    }
    tracing::warn!(path = %file.path().display(), "a copy of the segment's header is damaged; it is written again");
    if let Err(error) = file.write_at(&wanted, 0).and_then(|()| file.sync_data()) {
        tracing::warn!(%error, "the segment's header stays damaged");
    }
}

/// The salt of a segment whose header is damaged in both copies: the trailer and the index have it too.
fn salt_elsewhere(file: &dyn DiskFile, index: &Index, number: u64) -> DiskResult<Option<u64>> {
    if let Some(usage) = index.usages().get(&number) {
        return Ok(Some(usage.salt));
    }
    let length = file.len()?;
    let mut bytes = [0; TRAILER_BYTES];
    let read = file.read_at(&mut bytes, length.saturating_sub(TRAILER_BYTES as u64))?;
    let trailer = Trailer::decode(&bytes[..read], length).ok();
    Ok(trailer.filter(|trailer| trailer.number == number).map(|trailer| trailer.salt))
}

/// The records of a sealed segment: those of its footer, or, if that is damaged, those that a scan finds.
pub(crate) fn entries_of(file: &dyn DiskFile, number: u64, salt: u64) -> DiskResult<Vec<Entry>> {
    if let Some(entries) = footer_entries(file, number, salt)? {
        return Ok(entries);
    }
    let mut scan = Scan::new(file, salt)?;
    let mut entries = Vec::new();
    while let Some((entry, _)) = scan.next()? {
        entries.push(entry);
    }
    Ok(entries)
}

/// Stages the records of a segment, and seals it if it isn't. `None` if it was empty, and is gone.
pub(super) fn stage_segment(
    parts: &StoreParts,
    index: &Index,
    found: &Found,
    stage: &mut StagedRecords,
    report: &mut OpenReport,
) -> Result<Option<Usage>, OpenError> {
    let path = segment_path(&parts.place.segments, found.number);
    let file = parts.disk.open(&path, OpenMode::ReadWrite)?;
    let mut usage = Usage { state: SegmentState::Sealed, ..Usage::open(found.salt) };
    if let Some(entries) = footer_entries(&*file, found.number, found.salt)? {
        for entry in &entries {
            stage.add(found.number, entry, DataState::Whole)?;
            usage.tombstone_bytes += tombstone_bytes(entry);
        }
        usage.file_bytes = file.len()?;
        return Ok(Some(usage));
    }
    report.scanned += 1;
    let mut scan = Scan::new(&*file, found.salt)?;
    let (mut whole, mut bad, mut unproven) = (Vec::new(), 0_u64, Unproven::default());
    while let Some((entry, state)) = scan.next()? {
        stage.add(found.number, &entry, state)?;
        match state {
            DataState::Whole => {
                unproven.add(index, found.number, &entry)?;
                whole.push(entry);
            }
            DataState::Bad => bad += 1,
        }
    }
    report.skipped_bytes += scan.skipped_bytes;
    usage.tombstone_bytes = whole.iter().map(tombstone_bytes).sum();
    if whole.is_empty() && bad == 0 && scan.skipped_bytes == 0 {
        remove_empty(parts, &path)?;
        return Ok(None);
    }
    unproven.rewrite(&*file)?;
    usage.file_bytes = seal_found(&file, found, scan.data_end, &whole)?;
    Ok(Some(usage))
}

fn tombstone_bytes(entry: &Entry) -> u64 {
    if matches!(entry.record, Record::Tombstone(_)) { entry.record.bytes() } else { 0 }
}

fn remove_empty(parts: &StoreParts, path: &Path) -> DiskResult<()> {
    parts.disk.remove_file(path)?;
    parts.sync_segments_dir()
}

/// Gives a segment that a crash left open its footer. Returns the file's length.
fn seal_found(file: &Arc<dyn DiskFile>, found: &Found, data_end: u64, entries: &[Entry]) -> DiskResult<u64> {
    // What the scan read may only be in the page cache, and the footer vouches for it.
    file.sync_data()?;
    match write_footer(&**file, (found.number, found.salt), data_end, entries) {
        Ok(file_bytes) => Ok(file_bytes),
        // A footer only saves a scan; a full disk must not keep its node from starting.
        Err(error) if error.is_full() => {
            tracing::warn!(%error, "a segment gets no footer");
            file.truncate(data_end)?;
            file.sync_data()?;
            Ok(data_end)
        }
        Err(error) => Err(error),
    }
}
