//! Finds the buckets that have lifecycle rules, unless these are paused or the bucket is filling or a mirror.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys;
use crate::records::{BucketPhase, LifecycleWalk, Role, SettingKind, SettingRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::collect;
use crate::store::{history, load, open_bucket};
use bytes::Bytes;
use esker_types::{BucketId, BucketName, Sequence, VersioningState};

/// An answer ends with the bucket whose rules take it past so many bytes.
const RULES_BYTES_MAX: usize = 1 << 20;

/// The buckets that have lifecycle rules, in order of their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListLifecycleBuckets {
    /// Ids are greater than this.
    pub after: Option<BucketId>,
    /// Most buckets.
    pub limit: usize,
}
query! { ListLifecycleBuckets { after, limit } = 30, level: Three }

impl QuerySpec for ListLifecycleBuckets {
    /// Empty if there are no more.
    type Answer = Vec<LifecycleBucket>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { after, limit } = *self;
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
            if record.phase == BucketPhase::Filling
                || record.mirror.role != Role::Primary
                || history(rows, bucket)?.is_lifecycle_paused
            {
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
}

/// A bucket with lifecycle rules, and all that decides whether to look through it now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LifecycleBucket {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// Whether it keeps versions.
    pub versioning: VersioningState,
    /// The sequence of its last mutation.
    pub sequence: Sequence,
    /// How many versions and markers it holds.
    pub versions: u64,
    /// How often its configuration was changed.
    pub settings: u64,
    /// Its rules, as whoever set them wrote them.
    pub rules: Bytes,
    /// The last walk over it.
    pub walk: Option<LifecycleWalk>,
}
wire! { LifecycleBucket { bucket, name, versioning, sequence, versions, settings, rules, walk } }

/// The first setting of this bucket or of the next one that has any.
fn first_setting(rows: &dyn ReadRows, from: BucketId) -> Result<Option<(BucketId, SettingKind)>, RowsError> {
    let first = collect(rows, &keys::bucket_settings(from), &keys::settings_end(), 1, &mut |row, _| {
        keys::split_bucket_setting(row)
            .map(Some)
            .ok_or_else(|| RowsError::corrupt(row, "bad key of a setting"))
    });
    Ok(first?.pop())
}
