//! Where an imported bucket came from.

use super::record;
use crate::codec::wire;
use esker_types::{Sequence, Timestamp};

/// What a bucket is imported from. A bucket that is created with one is filling (import 2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Identifies the source; opaque to the index. At most [`Origin::SOURCE_BYTES_MAX`], and empty if a repair lost it.
    pub source: String,
    /// When the bucket was created there.
    pub created: Timestamp,
}
wire! { Origin { source, created } }

impl Origin {
    /// Longest source, in bytes.
    pub const SOURCE_BYTES_MAX: usize = 2 << 10;
}

/// The import of a bucket. It has a row of its own, because every write rewrites the bucket's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OriginRecord {
    /// What the bucket is imported from.
    pub origin: Origin,
    /// A copy of [`BucketRecord::boundary`](super::BucketRecord::boundary), so that a repair needs only one of the two rows.
    pub boundary: Option<Sequence>,
}
record! { "origin of a bucket", OriginRecord { origin, boundary } }

impl OriginRecord {
    /// Whether the import has yet to finish.
    pub fn is_filling(&self) -> bool {
        self.boundary.is_none()
    }
}
