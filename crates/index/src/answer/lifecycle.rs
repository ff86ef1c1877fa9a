//! Finds the buckets that have lifecycle rules, unless these are paused.

use crate::keys;
use crate::query::LifecycleBucket;
use crate::records::{SettingKind, SettingRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::{history, load, open_bucket};
use esker_types::BucketId;
use std::ops::ControlFlow;

/// An answer ends with the bucket whose rules take it past so many bytes.
const RULES_BYTES_MAX: usize = 1 << 20;

pub(super) fn buckets<R: ReadRows + ?Sized>(
    rows: &R,
    after: Option<BucketId>,
    limit: usize,
) -> Result<Vec<LifecycleBucket>, RowsError> {
    let (mut found, mut bytes) = (Vec::new(), 0);
    let mut from = after.map_or(Some(0), |after| after.0.checked_add(1));
    while let Some(next) = from
        && found.len() < limit
        && bytes < RULES_BYTES_MAX
    {
        let Some((bucket, kind)) = first_setting(rows, BucketId(next))? else { break };
        from = bucket.0.checked_add(1);
        if kind > SettingKind::LIFECYCLE {
            continue;
        }
        let setting: Option<SettingRecord> =
            load(rows, &keys::bucket_setting(bucket, SettingKind::LIFECYCLE))?;
        let (Some(setting), Some(record)) = (setting, open_bucket(rows, bucket)?) else { continue };
        if history(rows, bucket)?.is_lifecycle_paused {
            continue;
        }
        bytes += setting.value.len();
        found.push(LifecycleBucket {
            bucket,
            name: record.name,
            versioning: record.versioning,
            sequence: record.sequence,
            versions: record.versions,
            settings: record.settings,
            rules: setting.value,
            walk: load(rows, &keys::lifecycle_walk(bucket))?,
        });
    }
    Ok(found)
}

/// The first setting of this bucket or of the next one that has any.
fn first_setting<R: ReadRows + ?Sized>(
    rows: &R,
    from: BucketId,
) -> Result<Option<(BucketId, SettingKind)>, RowsError> {
    let mut first = None;
    rows.scan(&keys::bucket_settings(from), &keys::settings_end(), &mut |row, _| {
        first = Some(row.to_vec());
        ControlFlow::Break(())
    })?;
    let Some(row) = first else { return Ok(None) };
    let setting = keys::split_bucket_setting(&row);
    setting.map(Some).ok_or_else(|| RowsError::corrupt(&row, "bad key of a setting"))
}
