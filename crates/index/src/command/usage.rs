//! What buckets hold, and how much they may.

use super::family::Payload;
use crate::apply::{Applied, Context, account_quota, count_usage, usage};
use crate::codec::wire;
use esker_types::{BucketId, FormatLevel, Timestamp};

/// Counts a part of what a bucket held before its group counted usage. To be repeated until it is finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountUsage {
    /// The incarnation.
    pub bucket: BucketId,
}
wire! { CountUsage { bucket } }

impl Payload for CountUsage {
    const NUMBER: u8 = 28;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        count_usage::count(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}

/// Limits the bytes of a bucket: of all of its versions and unfinished uploads together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketQuota {
    /// The incarnation.
    pub bucket: BucketId,
    /// Most bytes from now on; none for no limit.
    pub quota: Option<u64>,
}
wire! { PutBucketQuota { bucket, quota } }

impl Payload for PutBucketQuota {
    const NUMBER: u8 = 29;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        usage::put_quota(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}

/// Adds what a bucket holds now to its history, unless the day has a sample already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SampleUsage {
    /// The incarnation.
    pub bucket: BucketId,
    /// When the day began.
    pub day: Timestamp,
}
wire! { SampleUsage { bucket, day } }

impl Payload for SampleUsage {
    const NUMBER: u8 = 170;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        usage::sample(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

/// Limits the bytes of all of an account's buckets together. Further groups follow group 0 by [`ShareQuotas`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutAccountQuota {
    /// The account, as its buckets name it.
    pub owner: String,
    /// Most bytes from now on; none for no limit.
    pub quota: Option<u64>,
}
wire! { PutAccountQuota { owner, quota } }

impl Payload for PutAccountQuota {
    const NUMBER: u8 = 143;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        account_quota::put(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

/// Tells a group the quotas of accounts, and what they hold in the other groups (scale 7).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareQuotas {
    /// At most [`ShareQuotas::ACCOUNTS_MAX`].
    pub accounts: Vec<QuotaShare>,
}
wire! { ShareQuotas { accounts } }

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

impl Payload for ShareQuotas {
    const NUMBER: u8 = 144;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        account_quota::share(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
