//! What a value is as bytes: its number, then bytes that follow from it, so that any wrong byte is seen.

use crate::{digest, payload};
use esker_checker::Value;

/// Bytes of small objects, which the index itself keeps; of those that are one blob; and of large ones.
const LENGTHS: [usize; 8] = [64, 300, 64, 2_000, 300, 20_000, 40_000, 150_000];
/// Objects above this are blobs of the storage nodes; smaller ones are kept in the index.
const INLINE_BYTES: usize = 16_384;
/// In values with this bit, the largest of the lengths is replaced by one that is erasure-coded.
const CODED_BIT: u64 = 1 << 48;
const CODED_LENGTH: usize = 300_000;
/// Values with this bit all have the first of the lengths.
const TINY_BIT: u64 = 1 << 49;

/// How large the largest objects of a client are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sizes {
    /// All are kept in the index, so that very many take little space.
    Tiny,
    /// Too small to be erasure-coded.
    Replicated,
    /// One in eight is large enough.
    Coded,
}

impl Sizes {
    /// The value with this number, which is below 2^48.
    pub(super) fn value(self, number: u64) -> Value {
        Value(match self {
            Sizes::Tiny => number | TINY_BIT,
            Sizes::Replicated => number,
            Sizes::Coded => number | CODED_BIT,
        })
    }
}

/// A value that is large enough to be coded, another for each number.
pub(super) fn coded_value(number: u64) -> Value {
    Sizes::Coded.value(number * 8 + 7)
}

/// The bytes of a value. Every one is different.
pub fn body(value: Value) -> Vec<u8> {
    let mut bytes = payload::bytes(value.0, length(value));
    bytes[..8].copy_from_slice(&value.0.to_be_bytes());
    bytes
}

/// Whether storage nodes keep the value, and not the index.
pub fn is_blob(value: Value) -> bool {
    length(value) > INLINE_BYTES
}

fn length(value: Value) -> usize {
    match value.0 % 8 {
        _ if value.0 & TINY_BIT != 0 => LENGTHS[0],
        7 if value.0 & CODED_BIT != 0 => CODED_LENGTH,
        at => LENGTHS[usize::try_from(at).expect("it is below 8")],
    }
}

/// The value whose bytes these are; none if they are no value's.
pub(super) fn value_of(bytes: &[u8]) -> Option<Value> {
    let value = Value(u64::from_be_bytes(bytes.get(..8)?.try_into().ok()?));
    (body(value) == bytes).then_some(value)
}

/// The ETag of a value's bytes.
pub fn etag_of(value: Value) -> String {
    digest::etag(&body(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_known_by_its_bytes_and_by_nothing_else() {
        for value in (0..20).map(Value).chain([coded_value(1)]) {
            let mut bytes = body(value);
            assert_eq!(value_of(&bytes), Some(value));
            *bytes.last_mut().expect("it is not empty") ^= 1;
            assert_eq!(value_of(&bytes), None);
        }
        assert_eq!((value_of(b""), value_of(b"12345678")), (None, None));
    }
}
