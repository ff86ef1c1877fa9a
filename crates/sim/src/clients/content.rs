//! What clients write: bytes that follow from a number, so that a reader knows what to find.

use bytes::Bytes;
use esker_checker::Value;
use esker_env::{Random as _, SeededRandom};
use esker_index::records::ObjectRecord;
use esker_types::CHUNK_BYTES;
use esker_types::limits::PART_BYTES_MIN;
use esker_types::placement::mix;
use std::sync::LazyLock;

/// The gateways keep objects of at most so many bytes in the index.
pub const INLINE_BYTES_MAX: usize = 1024;
/// The header that stores an object's value.
pub const HEADER: &str = "x-amz-meta-value";
/// Values from this one on are long enough for an upload of three parts, and from twice this one on for two blobs.
const LARGE: u64 = 1_000_000_000;
/// Values from this one on are revisions of one text, and from twice this one on longer than a frame of thin data.
const REVISION: u64 = 4 * LARGE;
/// Each revision begins with so many bytes of its own.
pub const OWN_BYTES: usize = 32;
/// It also has a word of its own in each so many bytes.
const EDIT_INTERVAL: usize = 4 << 10;
/// It leaves out up to so much of the text's start.
const SHIFT_MAX: usize = 256;
const LINE_BYTES: usize = 128;
const TEXT_BYTES: usize = 3 << 19;
/// A prime, so that no block, fragment or part is a copy of another.
const NOISE_BYTES: usize = 65_537;

/// Bodies are copied from here: generating each byte would take much of a run's time.
static NOISE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut noise = vec![0; NOISE_BYTES];
    SeededRandom::new(0).fill(&mut noise);
    noise
});

/// Lines of noise, each written twice. That halves it when compressed, and leaves the bytes of an edit for a search to find.
static TEXT: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut lines = vec![0; TEXT_BYTES / 2];
    SeededRandom::new(1).fill(&mut lines);
    lines.chunks(LINE_BYTES).flat_map(|line| [line, line]).collect::<Vec<_>>().concat()
});

/// The headers of an object with this value.
pub fn headers(value: Value) -> Vec<(String, String)> {
    vec![(HEADER.to_owned(), value.0.to_string())]
}

/// The value that an object was written with. No client writes 0, so an object that lost its header fails every check.
pub fn value_of(object: &ObjectRecord) -> Value {
    let header = object.headers.iter().find(|(name, _)| name == HEADER);
    Value(header.and_then(|(_, text)| text.parse().ok()).unwrap_or(0))
}

/// A value that is as unique as this one, and longer than two of the smallest parts that S3 accepts before the last.
pub fn large(value: Value) -> Value {
    Value(value.0 + LARGE)
}

/// Whether a value is [`large`].
pub fn is_large(value: Value) -> bool {
    value.0 / LARGE == 1
}

/// A value that is as unique as this one, and so long that its first blob is complete well before its end.
pub fn long(value: Value) -> Value {
    Value(value.0 + 2 * LARGE)
}

/// A value that is as unique as this one, and whose bytes can be compressed and resemble those of all other revisions.
pub fn revision(value: Value) -> Value {
    Value(value.0 + REVISION)
}

/// A [`revision`] that is longer than a frame, and long enough to be coded even when it is compressed.
pub fn framed(value: Value) -> Value {
    Value(value.0 + 2 * REVISION)
}

/// Values are drawn in the order of these numbers.
pub fn serial(value: Value) -> u64 {
    value.0 % LARGE
}

/// How many bytes a value has: none to a few fragments, unless it is [`large`], [`long`] or [`framed`].
pub fn length(value: Value) -> usize {
    let random = usize::try_from(mix(value.0) >> 32).unwrap_or(0);
    match random % 8 {
        _ if is_large(value) => usize::try_from(2 * PART_BYTES_MIN).unwrap_or(0) + 1 + random % (80 << 10),
        _ if value.0 >= 2 * REVISION => (1 << 20) + (64 << 10) + random % (64 << 10),
        _ if value.0 / LARGE == 2 => {
            usize::try_from(CHUNK_BYTES).unwrap_or(0) + (1 << 20) + 1 + random % (80 << 10)
        }
        0 => 0,
        1..=3 => random / 8 % INLINE_BYTES_MAX + 1,
        4..=6 => INLINE_BYTES_MAX + 1 + random / 8 % (16 << 10),
        _ => (200 << 10) + random / 8 % (200 << 10),
    }
}

/// Whether no other value has the same bytes, and thus the same entity tag.
pub fn has_own_tag(value: Value) -> bool {
    length(value) >= size_of::<u64>()
}

/// The bytes of a value: its number, and then noise, unless it is a [`revision`].
pub fn bytes(value: Value) -> Bytes {
    if value.0 >= REVISION {
        return revised_text(value);
    }
    let mut all = value.0.to_le_bytes().to_vec();
    let mut start = usize::try_from(mix(value.0) >> 32).unwrap_or(0) % NOISE_BYTES;
    let length = length(value);
    while all.len() < length {
        all.extend_from_slice(&NOISE[start..NOISE_BYTES.min(start + length - all.len())]);
        start = 0;
    }
    all.truncate(length);
    Bytes::from(all)
}

fn revised_text(value: Value) -> Bytes {
    let (shift, length) = (usize::try_from(mix(value.0) >> 48).unwrap_or(0) % SHIFT_MAX, length(value));
    let (mut all, mut word) = (TEXT[shift..shift + length].to_vec(), value.0);
    let edits =
        (0..OWN_BYTES).step_by(size_of::<u64>()).chain((OWN_BYTES + shift..length).step_by(EDIT_INTERVAL));
    for at in edits {
        word = mix(word);
        all.iter_mut().skip(at).zip(word.to_le_bytes()).for_each(|(byte, own)| *byte = own);
    }
    Bytes::from(all)
}
