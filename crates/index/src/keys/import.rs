//! Rows of imported buckets.

use super::RowKind;
use esker_types::{BucketId, Sequence, VersionId};

/// Imported versions are counted in periods of this length.
const HOUR_MICROS: u64 = 3_600_000_000;

/// Where a bucket was imported from.
pub fn origin(bucket: BucketId) -> Vec<u8> {
    RowKind::Origin.of_bucket(bucket)
}

/// The sequence of the key's imported version with this id.
pub fn imported_id(bucket: BucketId, key: &[u8], id: &VersionId) -> Vec<u8> {
    RowKind::ImportedId.key().bucket(bucket).object(key).raw(id.to_string().as_bytes()).0
}

/// The row that leads from a version's id to its sequence; none if the id carries that itself.
pub fn id_row(bucket: BucketId, key: &[u8], id: &VersionId, sequence: Sequence) -> Option<Vec<u8>> {
    match id {
        VersionId::Null => Some(super::null(bucket, key)),
        _ => (!id.carries(sequence)).then(|| imported_id(bucket, key, id)),
    }
}

/// How many versions were imported with dates in the same hour as the one with this sequence.
pub fn imported_hour(bucket: BucketId, sequence: Sequence) -> Vec<u8> {
    imported_hours_from(bucket, sequence.0 - sequence.0 % HOUR_MICROS)
}

/// Where the counts of the hours start that begin at this microsecond or later.
pub fn imported_hours_from(bucket: BucketId, micros: u64) -> Vec<u8> {
    RowKind::ImportedHour.key().bucket(bucket).raw(&micros.to_be_bytes()).0
}

/// Takes an [`imported_hour`] key apart: the hour's first microsecond.
pub fn split_imported_hour(row: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(row.get(10..)?.try_into().ok()?))
}
