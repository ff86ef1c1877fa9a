//! Where a blob's bytes are: data shard j is its j-th contiguous run, so a small range is one read without decoding.

use crate::{Coder, trailer};
use esker_types::{ByteRange, CHUNK_BYTES};
use std::ops::Range;

/// A length that no blob has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a blob has 1 to {CHUNK_BYTES} bytes, not {0}")]
pub struct InvalidLength(u64);

/// How a code cuts a blob of a given length.
///
/// [`encode`](crate::encode()) and [`join`](crate::join()) work in one *buffer*, which holds the payloads of all shards in
/// their order: the blob, zeros up to the end of the last data shard, and the parity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Layout {
    coder: Coder,
    length: usize,
}

/// The part of a blob's range that one data shard holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece {
    /// The shard's number.
    pub shard: usize,
    /// The range within the shard. If the shard is missing, the same range of any k others reconstructs it.
    pub range: ByteRange,
}

impl Layout {
    /// The layout of a blob of `length` bytes.
    ///
    /// # Errors
    /// If the length is zero or exceeds [`CHUNK_BYTES`].
    pub fn new(coder: Coder, length: u64) -> Result<Layout, InvalidLength> {
        match usize::try_from(length) {
            Ok(bytes) if (1..=CHUNK_BYTES).contains(&length) => Ok(Layout { coder, length: bytes }),
            _ => Err(InvalidLength(length)),
        }
    }

    /// The code.
    pub fn coder(self) -> Coder {
        self.coder
    }

    /// The blob's length.
    pub fn length(self) -> usize {
        self.length
    }

    /// The length of each shard without its trailer.
    pub fn payload_length(self) -> usize {
        self.length.div_ceil(self.coder.data())
    }

    /// The length of each shard as it is stored, with its trailer.
    pub fn shard_length(self) -> usize {
        self.payload_length() + trailer::length(self.coder.width())
    }

    /// The length of the buffer for all payloads.
    pub fn buffer_length(self) -> usize {
        self.payload_length() * self.coder.width()
    }

    /// Where the payload of shard `number` is in the buffer.
    ///
    /// # Panics
    /// If the code has no such shard.
    pub fn payload(self, number: usize) -> Range<usize> {
        assert!(number < self.coder.width(), "{:?} has no shard {number}", self.coder);
        number * self.payload_length()..(number + 1) * self.payload_length()
    }

    /// The pieces that make up `range` of the blob, in order; `None` unless the range lies within the blob.
    pub fn pieces(self, range: ByteRange) -> Option<impl Iterator<Item = Piece>> {
        let within_blob = range.first <= range.last && range.last < self.length as u64;
        let pieces = (0..self.coder.data()).filter_map(move |shard| {
            let start = self.payload(shard).start as u64;
            let first = range.first.saturating_sub(start);
            let last = range.last.checked_sub(start)?.min(self.payload_length() as u64 - 1);
            (first <= last).then_some(Piece { shard, range: ByteRange { first, last } })
        });
        within_blob.then_some(pieces)
    }
}
