//! What must hold of mirrors, and of the buckets that they read.

use super::ensure;
use crate::mirrors;
use crate::records::{BucketRecord, MirrorLink, Role};
use crate::rows::{ReadRows, RowsError};
use esker_types::BucketId;

/// The bucket's row has the role that its link gives it, and keeps removed versions for whoever needs them.
pub(super) fn check(rows: &dyn ReadRows, id: BucketId, bucket: &BucketRecord) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    let record = mirrors::record(rows, id).map_err(text)?;
    let role = record.link.as_ref().map_or(Role::Primary, MirrorLink::role);
    let is_keeping = bucket.mirror.keeps_removed || !mirrors::must_keep_removed(rows, id).map_err(text)?;
    ensure(role == bucket.mirror.role && is_keeping, || {
        format!("{:?} does not fit {record:?}", bucket.mirror)
    })
}
