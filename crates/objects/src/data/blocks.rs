//! Packs the pieces of a large body into pooled blocks of one size.
//!
//! A connection's pieces have any size, and keep its read buffers alive. If the MD5 and the coder held megabytes of them, that
//! memory could not be counted, and each read would go to fresh pages. Copying a piece while it is in the cache costs less.

use bytes::Bytes;
use esker_env::Buffer;
use std::collections::VecDeque;

/// One message between nodes, and one fragment on disk.
pub(super) const BLOCK_BYTES: usize = 256 << 10;

/// The block that is being filled, and how far.
#[derive(Default)]
pub(super) struct Blocks(Option<(Buffer, usize)>);

impl Blocks {
    /// Copies the next bytes, and passes on the blocks that they fill.
    pub(super) fn push(&mut self, mut bytes: &[u8], full: &mut VecDeque<Bytes>) {
        while !bytes.is_empty() {
            let (block, filled) = self.0.get_or_insert_with(|| (Buffer::take(BLOCK_BYTES), 0));
            let (now, later) = bytes.split_at(bytes.len().min(BLOCK_BYTES - *filled));
            block[*filled..][..now.len()].copy_from_slice(now);
            *filled += now.len();
            if *filled == BLOCK_BYTES {
                full.extend(self.take());
            }
            bytes = later;
        }
    }

    /// The bytes that were not passed on yet.
    pub(super) fn take(&mut self) -> Option<Bytes> {
        self.0.take().map(|(block, filled)| block.freeze().slice(..filled))
    }
}
