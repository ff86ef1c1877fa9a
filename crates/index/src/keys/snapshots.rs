//! Rows of snapshots, of the versions that are kept for them, and of forks.

use super::{RowKind, escape_into};
use esker_types::{BucketId, Sequence, SnapshotName};

/// The length of a two-byte tag and a bucket id.
const PREFIX_BYTES: usize = 10;

/// A snapshot.
pub fn snapshot(bucket: BucketId, name: SnapshotName) -> Vec<u8> {
    RowKind::Snapshot.key().bucket(bucket).raw(name.as_str().as_bytes()).0
}

/// A schedule of snapshots.
pub fn schedule(bucket: BucketId, name: SnapshotName) -> Vec<u8> {
    RowKind::Schedule.key().bucket(bucket).raw(name.as_str().as_bytes()).0
}

/// The name in a [`snapshot`] or [`schedule`] key.
pub fn split_snapshot(row: &[u8]) -> Option<SnapshotName> {
    SnapshotName::parse(str::from_utf8(row.get(PREFIX_BYTES..)?).ok()?).ok()
}

/// Where the pins at this sequence or a later one start.
pub fn pins_from(bucket: BucketId, at: Sequence) -> Vec<u8> {
    RowKind::Pin.key().bucket(bucket).raw(&at.0.to_be_bytes()).0
}

/// The pin of a snapshot.
pub fn snapshot_pin(bucket: BucketId, at: Sequence, name: SnapshotName) -> Vec<u8> {
    [&pins_from(bucket, at), name.as_str().as_bytes()].concat()
}

/// The sequence and the name in a [`snapshot_pin`]. None for the pin of a fork.
pub fn split_snapshot_pin(row: &[u8]) -> Option<(Sequence, SnapshotName)> {
    split_sequence(row).zip(split_snapshot(row.get(size_of::<u64>()..)?))
}

/// The pin by which a fork holds its source while it fills. No name begins with a NUL.
pub fn fork_pin(source: BucketId, at: Sequence, fork: BucketId) -> Vec<u8> {
    [&pins_from(source, at)[..], &[0], &fork.0.to_be_bytes()].concat()
}

/// A kept version. Sorts as the key's versions do, so that [`split_version`](super::split_version) takes it apart.
pub fn kept(bucket: BucketId, key: &[u8], sequence: Sequence) -> Vec<u8> {
    RowKind::Kept.key().bucket(bucket).object(key).raw(&(!sequence.0).to_be_bytes()).0
}

/// The start of a key's kept versions.
pub fn key_kept(bucket: BucketId, key: &[u8]) -> Vec<u8> {
    RowKind::Kept.key().bucket(bucket).object(key).0
}

/// Where that starts for the first key that is not below `text`.
pub fn kept_from(bucket: BucketId, text: &[u8]) -> Vec<u8> {
    let mut row = RowKind::Kept.of_bucket(bucket);
    escape_into(&mut row, text);
    row
}

/// A kept version's place in the order of removals.
pub fn kept_queue(bucket: BucketId, removed: Sequence) -> Vec<u8> {
    RowKind::KeptQueue.key().bucket(bucket).raw(&removed.0.to_be_bytes()).0
}

/// The sequence in the key of a pin or a [`kept_queue`] entry.
pub fn split_sequence(row: &[u8]) -> Option<Sequence> {
    Some(Sequence(u64::from_be_bytes(*row.get(PREFIX_BYTES..)?.first_chunk()?)))
}

/// What a bucket was forked from.
pub fn fork(bucket: BucketId) -> Vec<u8> {
    RowKind::Fork.of_bucket(bucket)
}
