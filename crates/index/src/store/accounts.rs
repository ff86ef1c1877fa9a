//! Lookups of what an account owns.

use super::load;
use super::scan::{collect, decode};
use crate::keys;
use crate::records::{AccountUsage, BatchId, BatchJob, BucketPhase, BucketRecord, DirectoryEntry};
use crate::rows::{ReadRows, RowsError};

/// What an account holds: its own row if it has a quota, or else the sum of its buckets.
pub(crate) fn account_usage(rows: &dyn ReadRows, owner: &str) -> Result<AccountUsage, RowsError> {
    if let Some(usage) = load(rows, &keys::account_usage(owner))? {
        return Ok(usage);
    }
    let start = keys::buckets();
    let sizes = collect(rows, &start, &keys::prefix_end(&start), usize::MAX, &mut |row, value| {
        let record: BucketRecord = decode(row, value.clone())?;
        Ok((record.owner == owner && record.phase != BucketPhase::Sealed).then(|| record.charged_bytes()))
    })?;
    Ok(AccountUsage { bytes: sizes.into_iter().fold(0, u64::wrapping_add), quota: None })
}

/// Whether the directory has a name of this owner, in any state.
pub(crate) fn owns_bucket(rows: &dyn ReadRows, owner: &str) -> Result<bool, RowsError> {
    let start = keys::directory("");
    let own = collect(rows, &start, &keys::prefix_end(&start), 1, &mut |row, value| {
        Ok((decode::<DirectoryEntry>(row, value.clone())?.owner == owner).then_some(()))
    })?;
    Ok(!own.is_empty())
}

pub(crate) fn has_unfinished_batch_job(rows: &dyn ReadRows, account: u64) -> Result<bool, RowsError> {
    let start = keys::batch_job(BatchId { account, number: 0 });
    let found =
        collect(rows, &start, &keys::prefix_end(&keys::batch_jobs(account)), 1, &mut |row, value| {
            Ok((!decode::<BatchJob>(row, value.clone())?.status.is_final()).then_some(()))
        })?;
    Ok(!found.is_empty())
}
