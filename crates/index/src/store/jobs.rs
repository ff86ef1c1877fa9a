//! Lookups of stored jobs and batch jobs.

use super::records_under;
use super::scan::{collect, decode};
use crate::keys::{self, RowKind};
use crate::records::{BatchFailure, BatchId, JobRecord};
use crate::rows::{ReadRows, RowsError};

/// All jobs of one kind of row.
pub(crate) fn all(rows: &dyn ReadRows, kind: RowKind) -> Result<Vec<JobRecord>, RowsError> {
    Ok(records_under(rows, kind.tag(), |_| Some(()))?.into_iter().map(|((), job)| job).collect())
}

/// Up to `limit` of a job's failed tasks, from task `from` on.
pub(crate) fn batch_failures(
    rows: &dyn ReadRows,
    id: BatchId,
    from: u64,
    limit: usize,
) -> Result<Vec<(u64, BatchFailure)>, RowsError> {
    let end = keys::prefix_end(&keys::batch_definition(id));
    collect(rows, &keys::batch_failure(id, from), &end, limit, &mut |row, value| {
        let task = keys::split_batch_failure(row).ok_or_else(|| RowsError::corrupt(row, "malformed key"))?;
        Ok(Some((task, decode(row, value.clone())?)))
    })
}
