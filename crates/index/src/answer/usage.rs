//! What buckets hold.

use super::{bucket_of, collect, decode};
use crate::keys;
use crate::query::UsageReport;
use crate::records::{AccountUsage, BucketPhase, BucketRecord, BucketUsage, Usage, UsageHistory};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, open_bucket};
use esker_types::{BucketId, BucketName};

/// A bucket's usage with up to `limit` of its prefixes.
pub(super) fn report<R: ReadRows + ?Sized>(
    rows: &R,
    bucket: BucketId,
    limit: usize,
) -> Result<Option<UsageReport>, RowsError> {
    let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
    let start = keys::bucket_usage(bucket);
    let prefixes = collect(rows, &start, &keys::other_usage(bucket), limit, &mut |row, value| {
        let corrupt = |what: &str| RowsError::corrupt(row, what);
        let prefix = keys::split_usage(row).ok_or_else(|| corrupt("malformed key"))?;
        let prefix = std::str::from_utf8(prefix).map_err(|_| corrupt("the prefix is not UTF-8"))?;
        Ok(Some((prefix.to_owned(), decode(row, value.clone())?)))
    })?;
    Ok(Some(report_of(&record.usage, prefixes)))
}

pub(super) fn history<R: ReadRows + ?Sized>(rows: &R, bucket: BucketId) -> Result<UsageHistory, RowsError> {
    Ok(load(rows, &keys::usage_history(bucket))?.unwrap_or_default())
}

/// What up to `limit` buckets hold, without their prefixes.
pub(super) fn all<R: ReadRows + ?Sized>(
    rows: &R,
    after: Option<BucketId>,
    limit: usize,
) -> Result<Vec<(BucketId, BucketName, UsageReport)>, RowsError> {
    let end = keys::prefix_end(&keys::buckets());
    let start = after.map_or(keys::buckets(), |after| keys::prefix_end(&keys::bucket(after)));
    collect(rows, &start, &end, limit, &mut |row, value| {
        let record: BucketRecord = decode(row, value.clone())?;
        let is_open = record.phase == BucketPhase::Open;
        let report = report_of(&record.usage, Vec::new());
        Ok(if is_open { Some((bucket_of(row)?, record.name, report)) } else { None })
    })
}

/// What an account holds: its own row if it has a quota, or else the sum of its buckets.
pub(crate) fn of_account<R: ReadRows + ?Sized>(rows: &R, owner: &str) -> Result<AccountUsage, RowsError> {
    if let Some(usage) = load(rows, &keys::account_usage(owner))? {
        return Ok(usage);
    }
    let start = keys::buckets();
    let sizes = collect(rows, &start, &keys::prefix_end(&start), usize::MAX, &mut |row, value| {
        let record: BucketRecord = decode(row, value.clone())?;
        Ok((record.owner == owner && record.phase == BucketPhase::Open).then(|| record.usage.total.bytes()))
    })?;
    Ok(AccountUsage { bytes: sizes.into_iter().fold(0, u64::wrapping_add), quota: None })
}

fn report_of(usage: &BucketUsage, prefixes: Vec<(String, Usage)>) -> UsageReport {
    let BucketUsage { total, counted_below, quota, .. } = usage;
    UsageReport { total: *total, is_complete: counted_below.is_none(), quota: *quota, prefixes }
}
