//! Tests of the stored form of thin versions, and of the choice of windows.
#![allow(clippy::unwrap_used, clippy::cast_possible_truncation, reason = "tests")]

mod damage;
mod format;
mod round_trips;
mod windows;

use esker_thin::{BaseIndex, Encoder, FRAME_BYTES, FormatError, Layout};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MIB: usize = FRAME_BYTES as usize;

/// Incompressible bytes.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let word = |number: u64| xxh3_64_with_seed(&number.to_le_bytes(), seed << 32).to_le_bytes();
    let mut bytes = (0..length.div_ceil(8) as u64).map(word).collect::<Vec<_>>().into_flattened();
    bytes.truncate(length);
    bytes
}

/// Lines that resemble one another, like those of a dump.
fn rows(seed: u64, length: usize) -> Vec<u8> {
    let mut text = Vec::new();
    while text.len() < length {
        let value = xxh3_64_with_seed(&text.len().to_le_bytes(), seed << 32);
        text.extend(format!("INSERT INTO orders VALUES({},'{value:x}');\n", text.len()).bytes());
    }
    text.truncate(length);
    text
}

fn slice<'a>(bytes: &'a [u8], range: &Range<u64>) -> &'a [u8] {
    &bytes[range.start as usize..range.end as usize]
}

fn index_of(base: &[u8]) -> BaseIndex {
    let mut index = BaseIndex::new(base.len() as u64);
    index.add(base);
    index
}

/// The stored form. Without a base, `base` is empty.
fn encode(version: &[u8], base: &[u8]) -> Vec<u8> {
    let index = index_of(base);
    let mut encoder = Encoder::default();
    let mut stored = Vec::new();
    for (number, plain) in version.chunks(MIB).enumerate() {
        let window = index.window(number as u64 * FRAME_BYTES, plain);
        stored.extend(encoder.frame(plain, window.start, slice(base, &window)).unwrap());
    }
    stored.extend(encoder.finish());
    stored
}

/// Reads a range of a version of `size` bytes, using only its own entries and frames.
fn read(stored: &[u8], size: usize, base: &[u8], range: Range<usize>) -> Result<Vec<u8>, FormatError> {
    let layout = Layout::new(size as u64, stored.len() as u64, base.len() as u64)?;
    let frames = (range.start / MIB) as u64..range.end.div_ceil(MIB) as u64;
    let mut bytes = Vec::new();
    for frame in layout.parse(frames.start, slice(stored, &layout.entries(frames)))? {
        bytes.extend(frame.decode(slice(stored, &frame.stored), slice(base, &frame.window))?);
    }
    Ok(bytes[range.start % MIB..][..range.len()].to_vec())
}

fn read_all(stored: &[u8], size: usize, base: &[u8]) -> Result<Vec<u8>, FormatError> {
    read(stored, size, base, 0..size)
}

/// An entry of the table, written as the format's description says.
fn entry(stored: (u64, u32), window: (u64, u32), frame: u64, plain: &[u8]) -> Vec<u8> {
    let range = |(start, length): (u64, u32)| [&start.to_be_bytes()[..], &length.to_be_bytes()].concat();
    [range(stored), range(window), xxh3_64_with_seed(plain, frame).to_be_bytes().to_vec()].concat()
}
