//! Queries about buckets that came from a backup.

use super::spec::{QuerySpec, query};
use crate::keys::{self, RowKind};
use crate::records::RestoredRecord;
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use crate::store::{load, open_bucket};
use esker_types::{BucketId, BucketName};

/// Whether a bucket was restored, and as of when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetRestored {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetRestored { bucket } = 230, level: Six, is_lookup: true }

impl QuerySpec for GetRestored {
    type Answer = Option<RestoredRecord>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        load(rows, &keys::restored(self.bucket))
    }
}

/// The first buckets whose lifecycle rules are still paused by a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListPausedByRestore {
    /// Most buckets.
    pub limit: usize,
}
query! { ListPausedByRestore { limit } = 231, level: Six }

impl QuerySpec for ListPausedByRestore {
    type Answer = Vec<(BucketId, BucketName)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let kind = RowKind::Restored;
        collect(rows, kind.tag(), &keys::prefix_end(kind.tag()), self.limit, &mut |row, value| {
            if !decode::<RestoredRecord>(row, value.clone())?.pauses_lifecycle {
                return Ok(None);
            }
            let id = kind.bucket_of(row).ok_or_else(|| RowsError::corrupt(row, "malformed key"))?;
            Ok(open_bucket(rows, id)?.map(|bucket| (id, bucket.name)))
        })
    }
}
