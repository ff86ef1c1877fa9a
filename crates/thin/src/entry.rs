//! The bytes of one entry of the table.

use crate::FRAME_BYTES;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(crate) const ENTRY_BYTES: usize = 32;

/// The longest stored frame: zstd's bound for a MiB. It is part of the format, so the library is not asked.
pub(crate) const STORED_BYTES_MAX: u64 = FRAME_BYTES + FRAME_BYTES / 256;

/// An entry as it is stored. Its fields are unchecked.
pub(crate) struct Entry {
    pub(crate) offset: u64,
    pub(crate) length: u32,
    pub(crate) window_start: u64,
    pub(crate) window_length: u32,
    pub(crate) digest: u64,
}

impl Entry {
    pub(crate) fn append_to(&self, table: &mut Vec<u8>) {
        table.extend(self.offset.to_be_bytes());
        table.extend(self.length.to_be_bytes());
        table.extend(self.window_start.to_be_bytes());
        table.extend(self.window_length.to_be_bytes());
        table.extend(self.digest.to_be_bytes());
    }

    pub(crate) fn decode(bytes: &[u8; ENTRY_BYTES]) -> Entry {
        fn field<const N: usize>(bytes: &[u8], start: usize) -> [u8; N] {
            std::array::from_fn(|index| bytes[start + index])
        }
        Entry {
            offset: u64::from_be_bytes(field(bytes, 0)),
            length: u32::from_be_bytes(field(bytes, 8)),
            window_start: u64::from_be_bytes(field(bytes, 12)),
            window_length: u32::from_be_bytes(field(bytes, 20)),
            digest: u64::from_be_bytes(field(bytes, 24)),
        }
    }
}

/// The seed ties a frame to its place, so that an intact entry and frame fail anywhere else.
pub(crate) fn digest(frame: u64, plain: &[u8]) -> u64 {
    xxh3_64_with_seed(plain, frame)
}
