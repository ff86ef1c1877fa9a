//! Rows of the past of buckets.

use super::{RowKind, escape_into};
use esker_types::{BucketId, Sequence};

/// Where a bucket's past begins, and how many removed versions it remembers.
pub fn past(bucket: BucketId) -> Vec<u8> {
    RowKind::Past.of_bucket(bucket)
}

/// When the group began to keep pasts.
pub fn past_start() -> Vec<u8> {
    RowKind::PastStart.key().0
}

/// What a removal left under a key, at the sequence of the version that was removed, or of the removal. Sorts as the key's
/// versions do, so that [`split_version`](super::split_version) takes it apart.
pub fn trace(bucket: BucketId, key: &[u8], sequence: Sequence) -> Vec<u8> {
    RowKind::Trace.key().bucket(bucket).object(key).raw(&(!sequence.0).to_be_bytes()).0
}

/// The start of what removals left under a key.
pub fn key_traces(bucket: BucketId, key: &[u8]) -> Vec<u8> {
    RowKind::Trace.key().bucket(bucket).object(key).0
}

/// Where that starts for the first key that is not below `text`.
pub fn traces_from(bucket: BucketId, text: &[u8]) -> Vec<u8> {
    let mut row = RowKind::Trace.of_bucket(bucket);
    escape_into(&mut row, text);
    row
}

/// A removal, in the queue of those to be forgotten.
pub fn removal(bucket: BucketId, sequence: Sequence) -> Vec<u8> {
    RowKind::Removal.key().bucket(bucket).raw(&sequence.0.to_be_bytes()).0
}

/// Takes the row key of a removal apart: its sequence.
pub fn split_removal(row: &[u8]) -> Option<Sequence> {
    Some(Sequence(u64::from_be_bytes(row.get(9..)?.try_into().ok()?)))
}

/// The last sequence of a second in which the bucket changed. Later seconds sort first.
pub fn second(bucket: BucketId, second: u64) -> Vec<u8> {
    RowKind::Second.key().bucket(bucket).raw(&(!second).to_be_bytes()).0
}

/// Takes a [`second`] key apart.
pub fn split_second(row: &[u8]) -> Option<u64> {
    Some(!u64::from_be_bytes(row.get(9..)?.try_into().ok()?))
}
