//! Rows of mirrors.

use super::RowKind;
use esker_types::BucketId;

/// A bucket that is or was a mirror.
pub fn mirror(bucket: BucketId) -> Vec<u8> {
    RowKind::Mirror.of_bucket(bucket)
}

/// The settings of a mirror's source.
pub fn source_settings(bucket: BucketId) -> Vec<u8> {
    RowKind::SourceSettings.of_bucket(bucket)
}
