//! Where an imported bucket came from.

use super::Record;
use super::undo::{read_sequence, write_sequence};
use crate::codec::{Malformed, Reader, Writer};
use esker_types::{Sequence, Timestamp};

/// What a bucket is imported from. A bucket that is created with one is filling (import 2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Identifies the source; opaque to the index. At most [`Origin::SOURCE_BYTES_MAX`], and empty if a repair lost it.
    pub source: String,
    /// When the bucket was created there.
    pub created: Timestamp,
}

impl Origin {
    /// Longest source, in bytes.
    pub const SOURCE_BYTES_MAX: usize = 2 << 10;

    pub(crate) fn write(&self, w: &mut Writer) {
        w.text(&self.source).time(self.created);
    }

    pub(crate) fn read(r: &mut Reader) -> Result<Origin, Malformed> {
        Ok(Origin { source: r.text()?, created: r.time()? })
    }
}

/// The import of a bucket. It has a row of its own, because every write rewrites the bucket's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OriginRecord {
    /// What the bucket is imported from.
    pub origin: Origin,
    /// A copy of [`BucketRecord::boundary`](super::BucketRecord::boundary), so that a repair needs only one of the two rows.
    pub boundary: Option<Sequence>,
}

impl OriginRecord {
    /// Whether the import has yet to finish.
    pub fn is_filling(&self) -> bool {
        self.boundary.is_none()
    }
}

impl Record for OriginRecord {
    const NAME: &'static str = "origin of a bucket";

    fn write(&self, w: &mut Writer) {
        self.origin.write(w);
        write_sequence(w, self.boundary);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(OriginRecord { origin: Origin::read(r)?, boundary: read_sequence(r)? })
    }
}
