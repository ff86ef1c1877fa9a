//! Rows of thin versions.

use super::RowKind;
use esker_types::{BucketId, ManifestId};

/// A bucket's setting, and the progress of its job.
pub fn thinning(bucket: BucketId) -> Vec<u8> {
    RowKind::Thinning.of_bucket(bucket)
}

/// The number of a base's deltas.
pub fn deltas(base: ManifestId) -> Vec<u8> {
    RowKind::Deltas.key().raw(base.as_bytes()).0
}

/// The base in a [`deltas`] key.
pub fn split_deltas(row: &[u8]) -> Option<ManifestId> {
    row.strip_prefix(RowKind::Deltas.tag())?.try_into().ok().map(ManifestId::from_bytes)
}
