//! Counts what buckets hold, in the commit that changes it, and keeps them within their quotas.
//!
//! A bucket's first top-level prefixes have a row each, and all later ones have one together: a bucket whose keys begin at
//! random would get a row for each. A prefix gets a row only while there is none for the others, so that all that is under
//! it is counted in one place.

use super::{Applied, Context, account_quota, changes, done, or_refuse, refuse};
use crate::change::{Change, Configuration};
use crate::command::{PutBucketQuota, SampleUsage, Target};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{Amount, BucketPhase, BucketRecord, Usage, UsageHistory, VersionBody, VersionRecord};
use crate::rows::RowsError;
use crate::store::{Placed, load};
use esker_types::{BucketId, Sequence, UploadId};

/// How many top-level prefixes are counted one by one.
pub(crate) const PREFIXES_MAX: u32 = 1_000;
/// How many daily samples a bucket keeps.
const SAMPLES_MAX: usize = 366;

pub(crate) fn sample(context: &mut Context<'_>, command: &SampleUsage) -> Applied {
    let Some(bucket) = context.bucket_for_upkeep(command.bucket)? else { refuse!(Refusal::NoSuchBucket) };
    let row = keys::usage_history(command.bucket);
    let UsageHistory(mut samples) = load::<UsageHistory>(context.rows, &row)?.unwrap_or_default();
    if let Err(place) = samples.binary_search_by_key(&command.day, |(day, _)| *day) {
        samples.insert(place, (command.day, bucket.usage.total.bytes()));
        samples.drain(..samples.len().saturating_sub(SAMPLES_MAX));
        context.save(row, &UsageHistory(samples));
    }
    done()
}

/// Whether a version is the newest of its key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rank {
    Newest,
    Older,
}

/// What a version counts as.
pub(crate) fn of_record(record: &VersionRecord, rank: Rank) -> Usage {
    let VersionBody::Object(object) = &record.body else { return Usage { markers: 1, ..Usage::default() } };
    let amount = Amount { count: 1, bytes: object.size };
    match rank {
        Rank::Newest => Usage { current: amount, ..Usage::default() },
        Rank::Older => Usage { noncurrent: amount, ..Usage::default() },
    }
}

/// Whether a change of this row changes the usage: what is still to be counted will be counted as it then is.
fn is_counted(bucket: &BucketRecord, row: impl FnOnce() -> Vec<u8>) -> bool {
    bucket.usage.counted_below.as_ref().is_none_or(|end| !end.is_empty() && row() < *end)
}

/// Whether the version with this sequence is counted, or would be if it were there.
pub(super) fn is_version_counted(bucket: &BucketRecord, target: &Target, sequence: Sequence) -> bool {
    is_counted(bucket, || keys::version(target.bucket, target.key.as_bytes(), sequence))
}

/// What a version adds to its bucket's usage.
pub(super) fn of_version(
    bucket: &BucketRecord,
    target: &Target,
    (sequence, record): &Placed,
    rank: Rank,
) -> Usage {
    if is_version_counted(bucket, target, *sequence) { of_record(record, rank) } else { Usage::default() }
}

/// What changes if a version becomes its key's newest by the removal of others.
pub(super) fn of_promotion(bucket: &BucketRecord, target: &Target, version: &Placed) -> Usage {
    let of = |rank| of_version(bucket, target, version, rank);
    of(Rank::Newest) - of(Rank::Older)
}

/// What this many uploads, with parts of so many bytes, add to their bucket's usage.
pub(super) fn of_upload(bucket: &BucketRecord, target: &Target, upload: UploadId, amount: Amount) -> Usage {
    let row = || keys::upload(target.bucket, target.key.as_bytes(), upload);
    if is_counted(bucket, row) { Usage { uploads: amount, ..Usage::default() } } else { Usage::default() }
}

/// The part of a key up to its first slash: what `aws s3 ls` shows as a folder of the bucket. Other keys have none.
pub(crate) fn top_level(key: &[u8]) -> &[u8] {
    key.iter().position(|byte| *byte == b'/').map_or(&[], |slash| &key[..=slash])
}

/// Changes what is counted of a key's prefix and of its bucket. The caller saves the bucket.
pub(super) fn change(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    change: Usage,
) -> Result<(), RowsError> {
    change_prefix(context, bucket, target.bucket, top_level(target.key.as_bytes()), change)
}

pub(super) fn change_prefix(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    id: BucketId,
    prefix: &[u8],
    change: Usage,
) -> Result<(), RowsError> {
    if change == Usage::default() {
        return Ok(());
    }
    bucket.usage.total = bucket.usage.total + change;
    account_quota::add(context, &bucket.owner, change.bytes())?;
    let own = keys::prefix_usage(id, prefix);
    if let Some(usage) = load::<Usage>(context.rows, &own)? {
        let is_left = put(context, own, usage + change);
        bucket.usage.prefixes -= u32::from(!is_left);
        return Ok(());
    }
    let others = keys::other_usage(id);
    match load::<Usage>(context.rows, &others)? {
        Some(usage) => {
            put(context, others, usage + change);
        }
        None if bucket.usage.prefixes < PREFIXES_MAX => {
            bucket.usage.prefixes += 1;
            put(context, own, change);
        }
        None => {
            put(context, others, change);
        }
    }
    Ok(())
}

/// Writes a row unless there is nothing to count; says whether it did.
fn put(context: &mut Context<'_>, row: Vec<u8>, usage: Usage) -> bool {
    let is_left = usage != Usage::default();
    if is_left {
        context.save(row, &usage);
    } else {
        context.rows.delete(row);
    }
    is_left
}

/// Whether a bucket and its account may take so many bytes, if others go for them. What frees space is always allowed. A
/// bucket's own quota counts only once everything in it is counted, and no quota binds an import (import 2) or a mirror.
pub(super) fn check_quota(
    context: &Context<'_>,
    bucket: &BucketRecord,
    added: u64,
    freed: u64,
) -> Result<Result<(), Refusal>, RowsError> {
    if added <= freed || bucket.phase == BucketPhase::Filling || context.is_mirroring {
        return Ok(Ok(()));
    }
    let exceeds = |held: u64, quota: Option<u64>| {
        quota.is_some_and(|quota| held.checked_add(added - freed).is_none_or(|after| after > quota))
    };
    if bucket.usage.counted_below.is_none() && exceeds(bucket.charged_bytes(), bucket.usage.quota) {
        refuse!(Refusal::QuotaExceeded);
    }
    if account_quota::total(context, &bucket.owner)?
        .is_some_and(|account| exceeds(account.bytes, account.quota))
    {
        refuse!(Refusal::AccountQuotaExceeded);
    }
    Ok(Ok(()))
}

pub(crate) fn put_quota(context: &mut Context<'_>, command: &PutBucketQuota) -> Applied {
    let mut bucket = or_refuse!(context.readable_bucket(command.bucket)?);
    changes::commit(
        context,
        command.bucket,
        &mut bucket,
        Change::Configured(Configuration::Quota(command.quota)),
    );
    done()
}
