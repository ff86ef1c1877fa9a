//! What commands and queries both need to know of mirrors, and of the versions that are kept for them.

use crate::feed::readers;
use crate::keys::{self, RowKind};
use crate::records::{
    BucketPhase, BucketRecord, GroupRecord, Keeping, KeptRecord, MirrorLink, MirrorRecord, ReaderState, Role,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, records_under};
use esker_types::{BucketId, Sequence, Timestamp};

/// The default if the bucket never was a mirror.
pub(crate) fn record(rows: &dyn ReadRows, bucket: BucketId) -> Result<MirrorRecord, RowsError> {
    Ok(load(rows, &keys::mirror(bucket))?.unwrap_or_default())
}

/// All mirror rows of the group.
pub(crate) fn all(rows: &dyn ReadRows) -> Result<Vec<(BucketId, MirrorRecord)>, RowsError> {
    records_under(rows, RowKind::Mirror.tag(), |row| RowKind::Mirror.bucket_of(row))
}

/// None unless the bucket is a mirror.
pub(crate) fn link(
    rows: &dyn ReadRows,
    (id, bucket): (BucketId, &BucketRecord),
) -> Result<Option<MirrorLink>, RowsError> {
    if bucket.mirror.role == Role::Primary { Ok(None) } else { Ok(record(rows, id)?.link) }
}

/// None unless the bucket keeps removed versions for a period.
pub(crate) fn keeping(
    rows: &dyn ReadRows,
    (id, bucket): (BucketId, &BucketRecord),
) -> Result<Option<Keeping>, RowsError> {
    if bucket.mirror.keeps_removed { Ok(record(rows, id)?.keeping) } else { Ok(None) }
}

/// The time before which no later change of the bucket can be dated (changes 20).
pub(crate) fn horizon(
    rows: &dyn ReadRows,
    (id, bucket): (BucketId, &BucketRecord),
) -> Result<Timestamp, RowsError> {
    match link(rows, (id, bucket))? {
        Some(link) => Ok(link.horizon.max(bucket.last_modified)),
        None => Ok(load::<GroupRecord>(rows, &keys::group())?.unwrap_or_default().time),
    }
}

/// The position of the slowest mirror that reads the bucket and has not expired.
fn slowest_reader(rows: &dyn ReadRows, bucket: BucketId) -> Result<Option<Sequence>, RowsError> {
    let all = readers(rows, bucket)?.into_iter().map(|(_, reader)| reader);
    let mirrors = all.filter(|reader| reader.mirrored_at.is_some() && reader.state == ReaderState::Active);
    Ok(mirrors.map(|reader| reader.position.sequence).min())
}

/// What [`MirrorSummary::keeps_removed`](crate::records::MirrorSummary::keeps_removed) should be.
pub(crate) fn must_keep_removed(rows: &dyn ReadRows, bucket: BucketId) -> Result<bool, RowsError> {
    Ok(record(rows, bucket)?.keeping.is_some() || slowest_reader(rows, bucket)?.is_some())
}

/// The kept versions that must stay whatever snapshots show (changes 6, 22).
#[derive(Default)]
pub(crate) struct Hold {
    slowest_reader: Option<Sequence>,
    pub(crate) keeping: Option<Keeping>,
}

impl Hold {
    pub(crate) fn of(
        rows: &dyn ReadRows,
        (id, bucket): (BucketId, &BucketRecord),
    ) -> Result<Hold, RowsError> {
        if !bucket.mirror.keeps_removed || bucket.phase == BucketPhase::Sealed {
            return Ok(Hold::default());
        }
        Ok(Hold { slowest_reader: slowest_reader(rows, id)?, keeping: record(rows, id)?.keeping })
    }

    /// Whether a mirror has yet to pass its removal.
    pub(crate) fn is_unread(&self, kept: &KeptRecord) -> bool {
        self.slowest_reader.is_some_and(|position| position < kept.removed)
    }

    pub(crate) fn covers(&self, kept: &KeptRecord, now: Timestamp) -> bool {
        let is_recent =
            |keeping: Keeping| kept.removed > keeping.from && !keeping.is_over(kept.removed_at, now);
        self.is_unread(kept) || self.keeping.is_some_and(is_recent)
    }
}
