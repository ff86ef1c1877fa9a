//! What buckets count is what their rows say.

use super::{KeyVersions, ensure};
use crate::apply::usage::{PREFIXES_MAX, top_level};
use crate::keys;
use crate::records::{AccountUsage, Amount, BucketPhase, BucketRecord, Record as _, Usage};
use crate::rows::ReadRows;
use crate::store::data::all_parts;
use crate::store::rows_under;
use esker_types::BucketId;
use std::collections::BTreeMap;

type ByPrefix = BTreeMap<Vec<u8>, Usage>;

/// Each top-level prefix is counted in its own row or with the others, and the bucket has the sum.
pub(super) fn check(
    rows: &dyn ReadRows,
    bucket: BucketId,
    record: &BucketRecord,
    versions: &KeyVersions,
) -> Result<(), String> {
    let below = |row: &[u8]| record.usage.counted_below.as_ref().is_none_or(|end| row < end.as_slice());
    let mut held = ByPrefix::new();
    let mut add = |key: &[u8], usage: Usage| {
        let sum = held.entry(top_level(key).to_vec()).or_default();
        *sum = *sum + usage;
    };
    for (key, versions) in versions {
        for (at, (sequence, version)) in versions.iter().enumerate() {
            let size = version.object().map(|object| Amount { count: 1, bytes: object.size });
            let usage = match size {
                None => Usage { markers: 1, ..Usage::default() },
                Some(current) if at + 1 == versions.len() => Usage { current, ..Usage::default() },
                Some(noncurrent) => Usage { noncurrent, ..Usage::default() },
            };
            if below(&keys::version(bucket, key, *sequence)) {
                add(key, usage);
            }
        }
    }
    for (row, _) in rows_under(rows, &keys::bucket_uploads(bucket), usize::MAX).map_err(|e| e.to_string())? {
        let (key, upload) = keys::split_upload(&row).ok_or("malformed key of an upload")?;
        let parts = all_parts(rows, bucket, upload).map_err(|e| e.to_string())?;
        let uploads = Amount { count: 1, bytes: parts.iter().map(|part| part.size).sum() };
        if below(&row) {
            add(&key, Usage { uploads, ..Usage::default() });
        }
    }

    let total = held.values().fold(Usage::default(), |sum, usage| sum + *usage);
    ensure(record.usage.total == total, || format!("{total:?}, but {:?} is counted", record.usage.total))?;
    let mut own = 0;
    for (row, value) in
        rows_under(rows, &keys::bucket_usage(bucket), usize::MAX).map_err(|e| e.to_string())?
    {
        let counted = Usage::decode(value).map_err(|e| e.to_string())?;
        let is = match keys::split_usage(&row) {
            Some(prefix) => {
                own += 1;
                held.remove(prefix)
            }
            // It is the last row.
            None => Some(std::mem::take(&mut held).into_values().fold(Usage::default(), |a, b| a + b)),
        };
        ensure(is == Some(counted), || format!("{is:?}, but {} says {counted:?}", row.escape_ascii()))?;
    }
    ensure(held.is_empty(), || format!("nobody counts {held:?}"))?;
    let prefixes = record.usage.prefixes;
    ensure(own == prefixes && own <= PREFIXES_MAX, || format!("{own} prefixes have rows, counted {prefixes}"))
}

/// An account with a quota counts the bytes of its open buckets.
pub(super) fn check_accounts(
    rows: &dyn ReadRows,
    buckets: &BTreeMap<BucketId, BucketRecord>,
) -> Result<(), String> {
    for (row, value) in rows_under(rows, &keys::account_usage(""), usize::MAX).map_err(|e| e.to_string())? {
        let counted = AccountUsage::decode(value).map_err(|e| e.to_string())?.bytes;
        let open = buckets.values().filter(|bucket| bucket.phase != BucketPhase::Sealed);
        let own = open.filter(|bucket| keys::account_usage(&bucket.owner) == row);
        let held = own.map(BucketRecord::charged_bytes).fold(0, u64::wrapping_add);
        ensure(held == counted, || format!("{held} bytes, but {} says {counted}", row.escape_ascii()))?;
    }
    Ok(())
}
