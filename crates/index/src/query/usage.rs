//! What buckets hold.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys;
use crate::records::{AccountUsage, BucketPhase, BucketRecord, BucketUsage, Usage, UsageHistory};
use crate::rows::{ReadRows, RowsError};
use crate::store::accounts::account_usage;
use crate::store::scan::{bucket_of, collect, decode};
use crate::store::{load, open_bucket};
use esker_types::{BucketId, BucketName};

/// What a bucket holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetUsage {
    /// The incarnation.
    pub bucket: BucketId,
    /// Most prefixes.
    pub limit: usize,
}
query! { GetUsage { bucket, limit } = 19, level: Three }

impl QuerySpec for GetUsage {
    const ANSWER_TAG: &'static [u8] = &[20];
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<UsageReport>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, limit } = *self;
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
}

/// What a bucket holds, and may hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsageReport {
    /// All that is counted.
    pub total: Usage,
    /// Whether that is everything. What a bucket had before its group counted usage takes a while to count.
    pub is_complete: bool,
    /// Most bytes that it may hold.
    pub quota: Option<u64>,
    /// What is under its top-level prefixes, in order: `a/` for the keys that begin so, and an empty one for those without a
    /// slash. The rest of the total is under others.
    pub prefixes: Vec<(String, Usage)>,
}
wire! { UsageReport { total, is_complete, quota, prefixes } }

/// What each bucket of the group holds, without its prefixes, in order of their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListUsages {
    /// Ids are greater than this.
    pub after: Option<BucketId>,
    /// Most entries.
    pub limit: usize,
}
query! { ListUsages { after, limit } = 20, level: Three }

impl QuerySpec for ListUsages {
    const ANSWER_TAG: &'static [u8] = &[21];
    type Answer = Vec<(BucketId, BucketName, UsageReport)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { after, limit } = *self;
        let end = keys::prefix_end(&keys::buckets());
        let start = after.map_or(keys::buckets(), |after| keys::prefix_end(&keys::bucket(after)));
        collect(rows, &start, &end, limit, &mut |row, value| {
            let record: BucketRecord = decode(row, value.clone())?;
            let is_open = record.phase != BucketPhase::Sealed;
            let report = report_of(&record.usage, Vec::new());
            Ok(if is_open { Some((bucket_of(row)?, record.name, report)) } else { None })
        })
    }
}

/// What a bucket held day by day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetUsageHistory {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetUsageHistory { bucket } = 90, level: Four }

impl QuerySpec for GetUsageHistory {
    /// Empty if the bucket has no samples, or does not exist.
    type Answer = UsageHistory;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        Ok(load(rows, &keys::usage_history(self.bucket))?.unwrap_or_default())
    }
}

/// What an account holds in the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetAccountUsage {
    /// The account, as its buckets name it.
    pub owner: String,
}
query! { GetAccountUsage { owner } = 76, level: Four }

impl QuerySpec for GetAccountUsage {
    type Answer = AccountUsage;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        account_usage(rows, &self.owner)
    }
}

fn report_of(usage: &BucketUsage, prefixes: Vec<(String, Usage)>) -> UsageReport {
    let BucketUsage { total, counted_below, quota, .. } = usage;
    UsageReport { total: *total, is_complete: counted_below.is_none(), quota: *quota, prefixes }
}
