//! Snapshots, kept versions and forks. An answer is none if the bucket does not exist or is sealed.

use super::VersionEntry;
use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::command::{ReleaseKept, ReleasePlanned};
pub use crate::erase::ErasePlan;
use crate::keys::{self, RowKind};
use crate::past::{self, Version};
use crate::records::{
    Amount, BucketPhase, BucketRecord, ForkRecord, KeptRecord, ManifestRecord, ScheduleRecord,
    SnapshotRecord, SnapshotSummary, VersionBody, VersionRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::snapshots::{self, Showing, pins_from, queued_after};
use crate::store::scan::{bucket_of, decode, key_of};
use crate::store::{group_clock, load, manifest_of, open_bucket, rows_from, stored};
use bytes::Bytes;
use esker_types::{BucketId, BucketName, ObjectKey, Sequence, SnapshotName, Timestamp};

/// A bucket's snapshots, schedules and forks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListSnapshots {
    /// The incarnation.
    pub bucket: BucketId,
    /// Only the snapshots that have an object with this key.
    pub key: Option<ObjectKey>,
}
query! { ListSnapshots { bucket, key } = 180, level: Five }

/// What [`ListSnapshots`] finds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshots {
    /// By name, each with its object if a key was given.
    pub snapshots: Vec<(SnapshotName, SnapshotRecord, Option<ShownObject>)>,
    /// By name.
    pub schedules: Vec<(SnapshotName, ScheduleRecord)>,
    /// What is kept for them.
    pub summary: SnapshotSummary,
    /// The bucket's forks.
    pub forks: Vec<(BucketName, ForkRecord)>,
    /// The bucket itself, if it is a fork.
    pub own_fork: Option<ForkRecord>,
}
wire! { Snapshots { snapshots, schedules, summary, forks, own_fork } }

/// The object that a snapshot shows under a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShownObject {
    /// What is known of it.
    pub record: VersionRecord,
    /// Whether it was removed from the bucket.
    pub is_kept: bool,
    /// Whether its data was given up, too.
    pub is_erased: bool,
}
wire! { ShownObject { record, is_kept, is_erased } }

impl ShownObject {
    fn of(version: Version) -> ShownObject {
        let (mut record, is_kept, is_erased) = match version {
            Version::Present(record) => (record, false, false),
            Version::Kept(kept) => (kept.version, true, false),
            Version::Removed(removed) => (removed.into_record(), true, true),
        };
        // A thousand sets of headers would not fit into one message.
        if let VersionBody::Object(object) = &mut record.body {
            object.headers.clear();
        }
        ShownObject { record, is_kept, is_erased }
    }
}

impl QuerySpec for ListSnapshots {
    type Answer = Option<Snapshots>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Some(record) = open_bucket(rows, self.bucket)? else { return Ok(None) };
        let mut listed = Vec::new();
        for (name, snapshot) in snapshots::all(rows, self.bucket)? {
            let Some(key) = &self.key else {
                listed.push((name, snapshot, None));
                continue;
            };
            let shown = past::pinned_state(rows, self.bucket, key.as_bytes(), snapshot.sequence)?;
            if let Some((_, version)) = shown.filter(|(_, version)| version.is_object()) {
                listed.push((name, snapshot, Some(ShownObject::of(version))));
            }
        }
        let mut forks = Vec::new();
        for (id, fork) in snapshots::forks(rows)?.into_iter().filter(|(_, fork)| fork.source == self.bucket) {
            forks.extend(open_bucket(rows, id)?.map(|bucket| (bucket.name, fork)));
        }
        Ok(Some(Snapshots {
            snapshots: listed,
            schedules: snapshots::schedules(rows, self.bucket)?,
            summary: record.snapshots,
            forks,
            own_fork: load(rows, &keys::fork(self.bucket))?,
        }))
    }
}

/// The plan for the next step of erasing a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanErase {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
}
query! { PlanErase { bucket, key } = 189, level: Six }

impl QuerySpec for PlanErase {
    type Answer = Option<ErasePlan>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Some(bucket) = open_bucket(rows, self.bucket)? else { return Ok(None) };
        ErasePlan::make(rows, (self.bucket, &bucket), self.key.as_bytes()).map(Some)
    }
}

/// The next step of releasing kept versions. Finding what a pin shows may read all kept versions of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanRelease {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { PlanRelease { bucket } = 187, level: Six }

impl QuerySpec for PlanRelease {
    type Answer = Option<ReleasePlanned>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let (bucket, mut showing, mut shown) = (self.bucket, Showing::default(), Vec::new());
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        let pins = pins_from(rows, bucket, Sequence(0), usize::MAX)?;
        for queued in queued_after(rows, bucket, record.snapshots.examined, ReleaseKept::VERSIONS_MAX)? {
            shown.push((queued.kept.removed, !pins.is_empty() && showing.any(rows, bucket, &queued)?));
        }
        Ok(Some(ReleasePlanned { bucket, pins, shown }))
    }
}

/// One step of counting the kept objects that only one snapshot shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountExclusive {
    /// The incarnation.
    pub bucket: BucketId,
    /// The snapshot's sequence.
    pub at: Sequence,
    /// Where the last step ended.
    pub after: Option<Sequence>,
}
query! { CountExclusive { bucket, at, after } = 181, level: Five }

impl CountExclusive {
    const VERSIONS_MAX: usize = 5_000;
}

impl QuerySpec for CountExclusive {
    /// What this step found, and where the next one begins.
    type Answer = Option<(Amount, Option<Sequence>)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, at, after } = *self;
        if open_bucket(rows, bucket)?.is_none() {
            return Ok(None);
        }
        let mut found = Amount::default();
        if pins_from(rows, bucket, at, 2)? == [at, at] {
            return Ok(Some((found, None)));
        }
        let page = queued_after(rows, bucket, after.unwrap_or(at), Self::VERSIONS_MAX)?;
        let mut showing = Showing::default();
        for queued in page.iter().filter(|queued| queued.made <= at && queued.kept.has_object()) {
            if showing.first(rows, bucket, queued, Sequence(0))? == Some(at)
                && showing.first(rows, bucket, queued, Sequence(at.0 + 1))?.is_none()
            {
                found = Amount { count: found.count + 1, bytes: found.bytes + queued.kept.bytes() };
            }
        }
        Ok(Some((found, page.get(Self::VERSIONS_MAX - 1).map(|last| last.kept.removed))))
    }
}

/// A bucket's kept objects, for the jobs that must cover all stored data. Keys ascending, within a key newest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListKept {
    /// The incarnation.
    pub bucket: BucketId,
    /// Resume after this version.
    pub after: Option<(String, Sequence)>,
    /// Most rows that are looked at.
    pub limit: usize,
}
query! { ListKept { bucket, after, limit } = 182, level: Five }

impl QuerySpec for ListKept {
    /// The objects, and where the next page resumes if there may be one.
    type Answer = Option<(Vec<VersionEntry>, Option<(String, Sequence)>)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref after, limit } = *self;
        if open_bucket(rows, bucket)?.is_none() {
            return Ok(None);
        }
        let start =
            after.as_ref().map(|(key, made)| [keys::kept(bucket, key.as_bytes(), *made), vec![0]].concat());
        let found = rows_from(rows, &RowKind::Kept.of_bucket(bucket), &start.unwrap_or_default(), limit)?;
        let (mut entries, mut last) = (Vec::new(), None);
        for (row, value) in &found {
            let (key, sequence) =
                keys::split_version(row).ok_or_else(|| RowsError::corrupt(row, "bad version key"))?;
            let (key, kept) = (key_of(row, key)?, decode::<KeptRecord>(row, value.clone())?);
            last = Some((key.to_string(), sequence));
            if kept.has_object() {
                entries.push(VersionEntry { key, sequence, record: kept.version, latest: false });
            }
        }
        Ok(Some((entries, last.filter(|_| found.len() >= limit))))
    }
}

/// The version that a sequence made, if it is present, or kept and not erased.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetStoredVersion {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
    /// The sequence.
    pub sequence: Sequence,
}
query! { GetStoredVersion { bucket, key, sequence } = 183, level: Five, is_lookup: true }

/// What [`GetStoredVersion`] finds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredVersion {
    /// The version.
    pub record: VersionRecord,
    /// Where its data is, if it has any and the manifest is not lost.
    pub manifest: Option<ManifestRecord>,
    /// Its tags.
    pub tags: Vec<(String, String)>,
    /// Its ACL, if it has one and belongs to another account than its bucket.
    pub foreign_acl: Option<Bytes>,
    /// Whether it was removed from the bucket.
    pub is_kept: bool,
}
wire! { StoredVersion { record, manifest, tags, foreign_acl, is_kept } }

impl QuerySpec for GetStoredVersion {
    /// None also if the version is gone.
    type Answer = Option<Box<StoredVersion>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, ref key, sequence } = *self;
        let found =
            if open_bucket(rows, bucket)?.is_some() { stored(rows, bucket, key, sequence)? } else { None };
        let Some(found) = found else { return Ok(None) };
        let id = found.record.object().and_then(|object| object.manifest);
        let manifest = id.map(|id| manifest_of(rows, id)).transpose()?.flatten();
        Ok(Some(Box::new(StoredVersion {
            record: found.record,
            manifest,
            tags: found.tags,
            foreign_acl: found.foreign_acl,
            is_kept: found.is_kept,
        })))
    }
}

/// The buckets of a group that have snapshots, schedules or kept versions, or are forks that are over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SurveySnapshots {
    /// The first bucket to look at.
    pub from: BucketId,
    /// The time by which expiry is judged.
    pub now: Timestamp,
}
query! { SurveySnapshots { from, now } = 184, level: Five }

/// A bucket in [`SurveySnapshots`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotStatus {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// Its pins and kept versions.
    pub summary: SnapshotSummary,
    /// Its schedules.
    pub schedules: Vec<(SnapshotName, ScheduleRecord)>,
    /// Whether snapshots are due to be dropped.
    pub has_expired: bool,
    /// Whether it is a fork that is due to be discarded.
    pub is_fork_over: bool,
}
wire! { SnapshotStatus { bucket, name, summary, schedules, has_expired, is_fork_over } }

impl SurveySnapshots {
    /// Most buckets that one page looks at.
    const BUCKETS_MAX: usize = 1_000;
    /// A page ends with the bucket that brings it to so many snapshots.
    const SNAPSHOTS_MAX: usize = 10_000;
}

impl QuerySpec for SurveySnapshots {
    /// The buckets, and where the next page begins if there may be one.
    type Answer = (Vec<SnapshotStatus>, Option<BucketId>);

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let buckets = rows_from(rows, &keys::buckets(), &keys::bucket(self.from), Self::BUCKETS_MAX + 1)?;
        let (mut page, mut pins) = (Vec::new(), 0);
        for (looked_at, (row, value)) in buckets.into_iter().enumerate() {
            let (bucket, record) = (bucket_of(&row)?, decode::<BucketRecord>(&row, value)?);
            if looked_at == Self::BUCKETS_MAX || pins >= Self::SNAPSHOTS_MAX {
                return Ok((page, Some(bucket)));
            }
            if record.phase == BucketPhase::Sealed {
                continue;
            }
            let (summary, schedules) = (record.snapshots, snapshots::schedules(rows, bucket)?);
            let is_fork_over = snapshots::is_fork_over(rows, (bucket, &record), self.now)?;
            let has_expired = summary.pins > 0 && {
                let now = group_clock(rows)?.advanced(self.now).expiry_time().min(self.now);
                !snapshots::expired(rows, bucket, now)?.is_empty()
            };
            pins += usize::from(summary.pins);
            if is_fork_over || summary != SnapshotSummary::default() || !schedules.is_empty() {
                page.push(SnapshotStatus {
                    bucket,
                    name: record.name,
                    summary,
                    schedules,
                    has_expired,
                    is_fork_over,
                });
            }
        }
        Ok((page, None))
    }
}
