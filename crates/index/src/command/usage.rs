//! What buckets hold, and how much they may.

use super::family::command;
use crate::apply::{account_quota, count_usage, usage};
use crate::codec::wire;
use esker_types::{BucketId, Timestamp};

/// Counts a part of what a bucket held before its group counted usage. To be repeated until it is finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountUsage {
    /// The incarnation.
    pub bucket: BucketId,
}
command! { CountUsage { bucket } = 28, level: Three, adds_data: false => count_usage::count }

/// Limits the bytes of a bucket: of all of its versions and unfinished uploads together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketQuota {
    /// The incarnation.
    pub bucket: BucketId,
    /// Most bytes from now on; none for no limit.
    pub quota: Option<u64>,
}
command! { PutBucketQuota { bucket, quota } = 29, level: Three, adds_data: false => usage::put_quota }

/// Adds what a bucket holds now to its history, unless the day has a sample already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SampleUsage {
    /// The incarnation.
    pub bucket: BucketId,
    /// When the day began.
    pub day: Timestamp,
}
command! { SampleUsage { bucket, day } = 170, level: Four, adds_data: false => usage::sample }

/// Limits the bytes of all of an account's buckets together. Further groups follow group 0 by [`ShareQuotas`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutAccountQuota {
    /// The account, as its buckets name it.
    pub owner: String,
    /// Most bytes from now on; none for no limit.
    pub quota: Option<u64>,
}
command! { PutAccountQuota { owner, quota } = 143, level: Four, adds_data: false => account_quota::put }

/// Tells a group the quotas of accounts, and what they hold in the other groups (scale 7).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareQuotas {
    /// At most [`ShareQuotas::ACCOUNTS_MAX`].
    pub accounts: Vec<QuotaShare>,
}
command! { ShareQuotas { accounts } = 144, level: Five, adds_data: false => account_quota::share }

impl ShareQuotas {
    /// Most accounts of one command.
    pub const ACCOUNTS_MAX: usize = 200;
}

/// What a group is told of one account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaShare {
    /// The account, as its buckets name it.
    pub owner: String,
    /// Its quota in group 0, which ignores this.
    pub quota: Option<u64>,
    /// Its bytes in all other groups.
    pub elsewhere: u64,
}
wire! { QuotaShare { owner, elsewhere, quota } }
