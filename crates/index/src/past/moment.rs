//! From times to sequences, and back to where the past begins.

use crate::keys;
use crate::records::{BucketPhase, BucketRecord, PastRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, number};
use esker_types::{BucketId, Sequence, Timestamp, VersioningState};
use std::ops::ControlFlow;

/// The last change that is dated before this second.
pub(crate) fn at_time(
    rows: &dyn ReadRows,
    id: BucketId,
    bucket: &BucketRecord,
    second: u64,
) -> Result<Sequence, RowsError> {
    // An imported version's sequence is its date (import 16).
    if bucket.boundary.is_some_and(|boundary| second <= Timestamp(boundary.0).seconds()) {
        return Ok(Sequence((second * 1_000_000).saturating_sub(1)));
    }
    if bucket.last_modified.seconds() < second {
        return Ok(bucket.sequence);
    }
    let Some(before) = second.checked_sub(1) else { return Ok(Sequence(0)) };
    let mut found = Ok(0);
    rows.scan(&keys::second(id, before), &keys::second(id, 0), &mut |row, value| {
        found = number(row, value);
        ControlFlow::Break(())
    })?;
    found.map(Sequence)
}

/// Where a bucket's past begins; none if it never kept versions or is filling, or the group keeps no pasts yet.
pub(crate) fn begins(
    rows: &dyn ReadRows,
    id: BucketId,
    bucket: &BucketRecord,
) -> Result<Option<PastRecord>, RowsError> {
    if bucket.versioning == VersioningState::Unversioned || bucket.phase == BucketPhase::Filling {
        return Ok(None);
    }
    if let Some(past) = load(rows, &keys::past(id))? {
        return Ok(Some(past));
    }
    // It kept versions before its group kept pasts. What was removed until then is unknown, and within the same second the
    // order is, too.
    let row = keys::past_start();
    let Some(value) = rows.get(&row)? else { return Ok(None) };
    let exact_since = Timestamp(number(&row, &value)?);
    let exact_from = at_time(rows, id, bucket, exact_since.seconds() + 1)?;
    Ok(Some(PastRecord { exact_from, exact_since, removals: 0, first_removal: Sequence(0) }))
}
