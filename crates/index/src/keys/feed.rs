//! Rows of change feeds.

use super::RowKind;
use esker_types::{BucketId, Sequence};

/// A bucket's feed.
pub fn feed(bucket: BucketId) -> Vec<u8> {
    RowKind::Feed.of_bucket(bucket)
}

/// The change that took this sequence.
pub fn change(bucket: BucketId, sequence: Sequence) -> Vec<u8> {
    RowKind::Change.key().bucket(bucket).raw(&sequence.0.to_be_bytes()).0
}

/// Takes a [`change`] key apart.
pub fn split_change(row: &[u8]) -> Option<Sequence> {
    Some(Sequence(u64::from_be_bytes(row.get(10..)?.try_into().ok()?)))
}

/// A reader of a bucket's feed.
pub fn reader(bucket: BucketId, name: &str) -> Vec<u8> {
    RowKind::Reader.key().bucket(bucket).raw(name.as_bytes()).0
}

/// Takes a [`reader`] key apart.
pub fn split_reader(row: &[u8]) -> Option<String> {
    String::from_utf8(row.get(10..)?.to_vec()).ok()
}
