//! What buckets hold, and how much they may.

use super::family::Payload;
use crate::apply::{Applied, Context, account_quota, count_usage, usage};
use crate::codec::{Malformed, Reader, Writer};
use crate::rows::Rows;
use esker_types::{BucketId, FormatLevel, Timestamp};

/// Counts a part of what a bucket held before its group counted usage. To be repeated until it is finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountUsage {
    /// The incarnation.
    pub bucket: BucketId,
}

impl Payload for CountUsage {
    const NUMBER: u8 = 28;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(CountUsage { bucket: BucketId(r.u64()?) })
    }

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

impl Payload for PutBucketQuota {
    const NUMBER: u8 = 29;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).option(self.quota, |w, quota| {
            w.u64(quota);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutBucketQuota { bucket: BucketId(r.u64()?), quota: r.option(Reader::u64)? })
    }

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

impl Payload for SampleUsage {
    const NUMBER: u8 = 170;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).u64(self.day.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SampleUsage { bucket: BucketId(r.u64()?), day: Timestamp(r.u64()?) })
    }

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

impl Payload for PutAccountQuota {
    const NUMBER: u8 = 143;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.text(&self.owner).option(self.quota, |w, quota| {
            w.u64(quota);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutAccountQuota { owner: r.text()?, quota: r.option(Reader::u64)? })
    }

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

impl Payload for ShareQuotas {
    const NUMBER: u8 = 144;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.list(&self.accounts, |w, QuotaShare { owner, quota, elsewhere }| {
            w.text(owner).u64(*elsewhere).option(*quota, |w, quota| {
                w.u64(quota);
            });
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let share = |r: &mut Reader| {
            Ok(QuotaShare { owner: r.text()?, elsewhere: r.u64()?, quota: r.option(Reader::u64)? })
        };
        Ok(ShareQuotas { accounts: r.list(share)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        account_quota::share(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
