//! Counts what buckets held before their group counted usage, in bounded steps. The bucket's row says how far that is.

use super::usage::{Rank, change_prefix, of_record, top_level};
use super::{Applied, Context, refuse};
use crate::command::CountUsage;
use crate::keys;
use crate::outcome::{Done, Refusal, Step};
use crate::records::{Amount, Record as _, Usage, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::all_parts;
use crate::store::{self, newest};
use bytes::Bytes;
use esker_types::BucketId;
use std::collections::BTreeMap;

/// How many versions one step counts.
const VERSIONS_PER_STEP: usize = 500;
/// How many uploads one step counts, each of which may have 157 pages of parts.
const UPLOADS_PER_STEP: usize = 10;

/// What a step found under each top-level prefix.
type Found = BTreeMap<Vec<u8>, Usage>;

pub(crate) fn count(context: &mut Context<'_>, command: &CountUsage) -> Applied {
    let id = command.bucket;
    let Some(mut bucket) = context.bucket_for_upkeep(id)? else { refuse!(Refusal::NoSuchBucket) };
    let Some(from) = bucket.usage.counted_below.take() else { return Ok(Ok(Done::Step(Step::Finished))) };
    let mut found = Found::new();
    // Uploads come first, because their row keys do.
    let mut next = count_uploads(context.rows, id, &from, &mut found)?;
    if next.is_none() {
        next = count_versions(context.rows, id, &from, &mut found)?;
    }
    for (prefix, usage) in found {
        change_prefix(context, &mut bucket, id, &prefix, usage)?;
    }
    let step = if next.is_some() { Step::More } else { Step::Finished };
    bucket.usage.counted_below = next;
    context.save_bucket(id, &bucket);
    Ok(Ok(Done::Step(step)))
}

/// Up to `most` rows under a prefix, and where the next step begins if there may be more.
#[allow(clippy::type_complexity)]
fn rows_from(
    rows: &dyn ReadRows,
    prefix: &[u8],
    from: &[u8],
    most: usize,
) -> Result<(Vec<(Vec<u8>, Bytes)>, Option<Vec<u8>>), RowsError> {
    let found = store::rows_from(rows, prefix, from, most)?;
    let next = found.get(most - 1).map(|(last, _)| [last.as_slice(), &[0]].concat());
    Ok((found, next))
}

fn count_uploads(
    rows: &dyn ReadRows,
    bucket: BucketId,
    from: &[u8],
    found: &mut Found,
) -> Result<Option<Vec<u8>>, RowsError> {
    let (page, next) = rows_from(rows, &keys::bucket_uploads(bucket), from, UPLOADS_PER_STEP)?;
    for (row, _) in page {
        let (key, upload) =
            keys::split_upload(&row).ok_or_else(|| RowsError::corrupt(&row, "bad key of an upload"))?;
        let parts = all_parts(rows, bucket, upload)?;
        let uploads = Amount { count: 1, bytes: parts.iter().map(|part| part.size).sum() };
        let usage = found.entry(top_level(&key).to_vec()).or_default();
        *usage = *usage + Usage { uploads, ..Usage::default() };
    }
    Ok(next)
}

fn count_versions(
    rows: &dyn ReadRows,
    bucket: BucketId,
    from: &[u8],
    found: &mut Found,
) -> Result<Option<Vec<u8>>, RowsError> {
    let (page, next) = rows_from(rows, &keys::bucket_versions(bucket), from, VERSIONS_PER_STEP)?;
    let mut before: Option<Vec<u8>> = None;
    for (row, value) in page {
        let (key, sequence) =
            keys::split_version(&row).ok_or_else(|| RowsError::corrupt(&row, "bad version key"))?;
        let record = VersionRecord::decode(value).map_err(|e| RowsError::corrupt(&row, e.to_string()))?;
        let is_newest = match &before {
            Some(before) => *before != key,
            // The step before may have ended within the key.
            None => newest(rows, bucket, &key)?.is_some_and(|(newest, _)| newest == sequence),
        };
        let rank = if is_newest { Rank::Newest } else { Rank::Older };
        let usage = found.entry(top_level(&key).to_vec()).or_default();
        *usage = *usage + of_record(&record, rank);
        before = Some(key);
    }
    Ok(next)
}
