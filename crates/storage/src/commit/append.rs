//! Writes fragments side by side, with one call for each run.
//!
//! A large run is padded with zeros to whole pages and written directly, which takes half the processor time of filling the page
//! cache. Scans have always stepped over zeros, since reserved space may never be written.

use crate::core::Core;
use crate::format::record::{HEADER_BYTES, fragment_bytes};
use crate::format::{ALIGN_BYTES, Entry, Fragment, Record};
use crate::get::index_of;
use crate::log::{Pin, Purpose, Slot, storage_error};
use crate::pieces::Pieces;
use esker_env::{Buffer, PAGE_BYTES};
use esker_rpc::StorageError;
use std::io::ErrorKind;

/// Bounds the buffer of one write. The longest run of a put fits.
pub(super) const RUN_BYTES_MAX: u64 = 2560 << 10;

/// Writes the fragments. `placed` learns of each one's place first, since even a failed write may leave it there.
pub(super) fn append(
    core: &Core,
    purpose: Purpose,
    mut fragments: &[(Fragment, &Pieces)],
    mut placed: impl FnMut(&Fragment, Slot),
) -> Result<(), StorageError> {
    while !fragments.is_empty() {
        core.check_writable()?;
        let (count, bytes) = next_run(fragments, RUN_BYTES_MAX.min(core.options.segment_bytes));
        let (run, rest) = fragments.split_at(count);
        fragments = rest;
        core.clients.add(count);
        let is_direct = bytes >= core.options.direct_bytes_min();
        let alignment = if is_direct { PAGE_BYTES as u64 } else { ALIGN_BYTES };
        let mut buffer = Buffer::take(index_of(bytes.next_multiple_of(alignment)));
        // Copying before reserving lets concurrent runs reach the disk in the order of their places.
        let starts = fill(&mut buffer, run);
        let slot = core.log.reserve_run(purpose, count as u64, buffer.len() as u64, alignment)?;
        let segment = slot.pin.segment();
        let mut entries = Vec::with_capacity(count);
        for ((fragment, _), start) in run.iter().zip(starts) {
            let (record, offset) = (Record::Fragment(*fragment), slot.offset + start as u64);
            buffer[start..][..HEADER_BYTES].copy_from_slice(&record.encode(segment.salt, offset));
            placed(fragment, Slot { pin: Pin::new(segment), offset });
            entries.push(Entry { record, offset });
        }
        let written = match is_direct {
            true => core.timed(|| segment.file.write_direct_at(&buffer, slot.offset)),
            false => segment.file.write_at(&buffer, slot.offset),
        };
        match written {
            Ok(()) => segment.add_entries(&entries),
            // The device's failure shows here, and no sync will report it.
            Err(error) if is_direct && !error.is_full() && error.kind() != ErrorKind::OutOfMemory => {
                return Err(core.retire(&error.to_string()));
            }
            Err(error) => return Err(storage_error(&error)),
        }
    }
    Ok(())
}

/// How many of the fragments fit into `bytes_max`, but at least one, and the bytes of their records.
fn next_run(fragments: &[(Fragment, &Pieces)], bytes_max: u64) -> (usize, u64) {
    let mut bytes = 0;
    for (count, (fragment, _)) in fragments.iter().enumerate() {
        let more = bytes + fragment_bytes(fragment.length.into());
        if count > 0 && more > bytes_max {
            return (count, bytes);
        }
        bytes = more;
    }
    (fragments.len(), bytes)
}

/// Sets every byte of the buffer except the records' headers, and returns where those belong.
fn fill(buffer: &mut [u8], run: &[(Fragment, &Pieces)]) -> Vec<usize> {
    let (mut starts, mut start) = (Vec::with_capacity(run.len()), 0);
    for (fragment, data) in run {
        let end = start + index_of(fragment_bytes(fragment.length.into()));
        let data = data.slices();
        let checksums = fragment.encode_checksums(&data);
        let mut at = start + HEADER_BYTES;
        // The checksums have just brought the data into the processor's cache.
        for part in std::iter::once(&checksums[..]).chain(data) {
            buffer[at..][..part.len()].copy_from_slice(part);
            at += part.len();
        }
        buffer[at..end].fill(0);
        starts.push(start);
        start = end;
    }
    buffer[start..].fill(0);
    starts
}
