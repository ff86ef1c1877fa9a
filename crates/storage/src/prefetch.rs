//! Asks the disk for a range of a blob in a few large reads. The system's own read-ahead does not know where a blob
//! continues or ends.

use crate::core::Core;
use crate::format::record::fragment_bytes;
use crate::format::{BLOCK_BYTES, FRAGMENT_BYTES};
use crate::index::BlobRow;
use esker_env::DiskFile;
use std::ops::Range;
use std::sync::Arc;

/// The largest request that Linux sends to most disks.
const EXTENT_BYTES_MAX: u64 = 1280 << 10;
/// Reading over a small record of another blob is cheaper than a second request.
const GAP_BYTES_MAX: u64 = 64 << 10;

/// Bytes of a segment that are read at once.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(crate) segment: u64,
    pub(crate) bytes: Range<u64>,
    /// Where the blob's records start.
    pub(crate) records: Vec<u64>,
}

/// Where the blob's bytes are, from the start of fragment `first` up to byte `end`.
pub(crate) fn extents(row: &BlobRow, first: usize, end: u64) -> Vec<Extent> {
    let mut extents: Vec<Extent> = Vec::new();
    for (number, place) in row.places.iter().enumerate().skip(first) {
        let wanted = end.saturating_sub((number * FRAGMENT_BYTES) as u64);
        if wanted == 0 {
            break;
        }
        let unwanted = row.data_bytes(number).saturating_sub(wanted.next_multiple_of(BLOCK_BYTES as u64));
        let bytes = place.offset..place.offset + fragment_bytes(row.data_bytes(number)) - unwanted;
        match extents.last_mut() {
            Some(last)
                if last.segment == place.segment
                    && (last.bytes.end..=last.bytes.end + GAP_BYTES_MAX).contains(&bytes.start)
                    && bytes.end - last.bytes.start <= EXTENT_BYTES_MAX =>
            {
                last.bytes.end = bytes.end;
                last.records.push(place.offset);
            }
            _ => extents.push(Extent { segment: place.segment, bytes, records: vec![place.offset] }),
        }
    }
    extents
}

/// Reads that the disk was asked for.
pub(crate) struct Prefetch {
    file: Arc<dyn DiskFile>,
    last_byte: u64,
}

impl Prefetch {
    /// Starts reading from fragment `first` up to byte `end` of a blob. Errors are left to the read that follows.
    pub(crate) fn start(core: &Core, row: &BlobRow, first: usize, end: u64) -> Option<Prefetch> {
        let mut started = None;
        for Extent { segment, bytes, .. } in extents(row, first, end) {
            let file = core.files.get(segment).ok()?;
            // Linux silently cuts the advice to the device's largest request, and skips what it is already reading.
            for start in bytes.clone().step_by(FRAGMENT_BYTES) {
                file.prefetch(start..bytes.end);
            }
            started = Some(Prefetch { file, last_byte: bytes.end - 1 });
        }
        started
    }

    /// Blocks until the last of them is done.
    pub(crate) fn wait(self) {
        drop(self.file.read_at(&mut [0], self.last_byte));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index::Location;

    const DATA: u64 = FRAGMENT_BYTES as u64;

    /// A blob whose fragments are in these segments, after so many whole records.
    fn row(length: u64, places: impl IntoIterator<Item = (u64, u64)>) -> BlobRow {
        let place = |(segment, records)| Location { segment, offset: records * fragment_bytes(DATA) };
        BlobRow { write: 0, length, places: places.into_iter().map(place).collect() }
    }

    #[test]
    fn a_contiguous_shard_takes_two_reads_and_a_range_ends_with_its_last_block() {
        let (row, record) = (row(8 * DATA + 100, (0..9).map(|at| (1, at))), fragment_bytes(DATA));
        let extent = |bytes: Range<u64>| Extent {
            segment: 1,
            records: bytes.clone().step_by(record.try_into().unwrap()).collect(),
            bytes,
        };
        let whole = [0..4 * record, 4 * record..8 * record + fragment_bytes(100)];
        assert_eq!(extents(&row, 0, row.length), whole.map(extent));
        let part = extent(record..3 * record - 3 * BLOCK_BYTES as u64);
        assert_eq!(extents(&row, 1, 2 * DATA + 1), [part]);
    }

    #[test]
    fn fragments_that_are_apart_out_of_order_or_in_other_segments_are_read_separately() {
        let row = row(4 * DATA, [(1, 0), (1, 2), (1, 1), (2, 2)]);
        assert_eq!(extents(&row, 0, row.length).len(), 4);
    }
}
