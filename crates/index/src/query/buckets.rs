//! The directory of bucket names, and the state and settings of buckets.

use super::spec::{QueryHeader, QuerySpec, query};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::keys;
use crate::records::{BucketPhase, BucketRecord, DirectoryEntry, DirectoryState, SettingKind, SettingRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{bucket_of, collect, decode};
use crate::store::{load, open_bucket};
use bytes::Bytes;
use esker_types::{BucketId, BucketLock, BucketName, MfaDelete, Sequence, VersioningState};

/// What a bucket's name stands for (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetDirectoryEntry {
    /// The name.
    pub name: BucketName,
}
query! { GetDirectoryEntry { name } = 1, level: One, is_lookup: true }

impl QuerySpec for GetDirectoryEntry {
    /// None if the name is free. Entries in state `Creating` are included.
    type Answer = Option<DirectoryEntry>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        load(rows, &keys::directory(self.name.as_str()))
    }
}

/// The visible buckets in order of their names (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListDirectory {
    /// Names start with this.
    pub prefix: String,
    /// Names are greater than this.
    pub after: Option<String>,
    /// Most entries.
    pub limit: usize,
}
query! { ListDirectory { prefix, after, limit } = 2, level: One }

impl QuerySpec for ListDirectory {
    type Answer = DirectoryPage;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { ref prefix, ref after, limit } = *self;
        let first = keys::directory(prefix);
        let end = keys::prefix_end(&first);
        // A name's successor is the name and a NUL, which no name holds.
        let start = after
            .as_deref()
            .map_or(first.clone(), |name| first.max([keys::directory(name), vec![0]].concat()));
        let mut entries = collect(rows, &start, &end, limit.saturating_add(1), &mut |row, value| {
            let entry: DirectoryEntry = decode(row, value.clone())?;
            let name = directory_name(row)?;
            Ok((entry.state == DirectoryState::Active).then_some((name, entry)))
        })?;
        let more = entries.len() > limit;
        entries.truncate(limit);
        Ok(DirectoryPage { entries, more })
    }
}

/// A page of buckets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryPage {
    /// In order.
    pub entries: Vec<(BucketName, DirectoryEntry)>,
    /// Whether there are more.
    pub more: bool,
}
wire! { DirectoryPage { entries, more } }

fn directory_name(row: &[u8]) -> Result<BucketName, RowsError> {
    let text = row.get(1..).and_then(|name| std::str::from_utf8(name).ok()).unwrap_or_default();
    BucketName::parse(text).map_err(|e| RowsError::corrupt(row, e.to_string()))
}

/// An incarnation's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucket {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetBucket { bucket } = 3, level: One, is_lookup: true }

impl QuerySpec for GetBucket {
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<BucketSummary>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        Ok(open_bucket(rows, self.bucket)?.map(|record| BucketSummary {
            versioning: record.versioning,
            sequence: record.sequence,
            versions: record.versions,
            objects: record.live.len(),
            lock: record.lock,
            mfa_delete: record.mfa_delete,
            name: record.name,
            owner: record.owner,
        }))
    }

    fn write_answer(answer: &Self::Answer, w: &mut Writer) {
        match answer {
            Some(summary) if summary.lock.is_some() || summary.mfa_delete.is_some() => {
                summary.write_to(w.u8(GUARDED_BUCKET));
                w.put(&summary.lock).put(&summary.mfa_delete);
            }
            _ => answer.write_to(w.u8(Self::NUMBER)),
        }
    }

    fn read_answer(r: &mut Reader) -> Result<Self::Answer, Malformed> {
        match r.u8()? {
            Self::NUMBER => Wire::read_from(r),
            GUARDED_BUCKET => {
                let summary = BucketSummary::read_from(r)?;
                let (lock, mfa_delete) = (r.get()?, r.get()?);
                Ok(Some(BucketSummary { lock, mfa_delete, ..summary }))
            }
            _ => Err(r.malformed()),
        }
    }
}

/// The tag of a summary that is followed by the Object Lock and MFA delete, which level 3 added.
const GUARDED_BUCKET: u8 = 19;

/// What clients can see of an incarnation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketSummary {
    /// Its name.
    pub name: BucketName,
    /// Its owner.
    pub owner: String,
    /// Whether it keeps versions.
    pub versioning: VersioningState,
    /// The sequence of the last mutation.
    pub sequence: Sequence,
    /// How many versions and markers it holds.
    pub versions: u64,
    /// How many keys have a current object.
    pub objects: u64,
    /// Its Object Lock, if it has that.
    pub lock: Option<BucketLock>,
    /// Its MFA delete, if that was ever set.
    pub mfa_delete: Option<MfaDelete>,
}
wire! { BucketSummary { name, owner, versioning, sequence, versions, objects } without { lock, mfa_delete } }

/// One setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucketSetting {
    /// The incarnation.
    pub bucket: BucketId,
    /// Which setting.
    pub kind: SettingKind,
}
query! { GetBucketSetting { bucket, kind } = 16, level: Two, is_lookup: true }

impl QuerySpec for GetBucketSetting {
    const ANSWER_TAG: &'static [u8] = &[15];
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<BucketSetting>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket, kind } = *self;
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        let setting: Option<SettingRecord> = load(rows, &keys::bucket_setting(bucket, kind))?;
        Ok(Some(BucketSetting { settings: record.settings, value: setting.map(|setting| setting.value) }))
    }
}

/// One setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketSetting {
    /// How often the bucket's configuration was changed: with the same number it is the same.
    pub settings: u64,
    /// The setting's value, if it is set.
    pub value: Option<Bytes>,
}
wire! { BucketSetting { settings, value } }

/// Buckets whose creation or deletion stopped half-way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListUnfinished {
    /// Most entries.
    pub limit: usize,
}
query! { ListUnfinished { limit } = 11, level: One }

impl QuerySpec for ListUnfinished {
    type Answer = Vec<Unfinished>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let prefix = keys::directories();
        let mut found = collect(rows, &prefix, &keys::prefix_end(&prefix), self.limit, &mut |row, value| {
            let entry: DirectoryEntry = decode(row, value.clone())?;
            let name = directory_name(row)?;
            Ok((entry.state == DirectoryState::Creating).then_some(Unfinished::Creating { name, entry }))
        })?;
        let prefix = keys::buckets();
        let left = self.limit - found.len();
        found.extend(collect(rows, &prefix, &keys::prefix_end(&prefix), left, &mut |row, value| {
            let record: BucketRecord = decode(row, value.clone())?;
            let (bucket, name) = (bucket_of(row)?, record.name);
            let is_due = record.phase == BucketPhase::Sealed
                && !crate::delivery::of_bucket(rows, bucket)?
                    .iter()
                    .any(|(_, delivery)| delivery.outlives_bucket);
            Ok(is_due.then_some(Unfinished::Sealed { name, bucket }))
        })?);
        Ok(found)
    }
}

/// A bucket whose creation or deletion stopped half-way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unfinished {
    /// Created in the directory, not yet visible.
    Creating {
        /// Its name.
        name: BucketName,
        /// Its entry.
        entry: DirectoryEntry,
    },
    /// Sealed, not yet cleaned up.
    Sealed {
        /// Its name.
        name: BucketName,
        /// The incarnation.
        bucket: BucketId,
    },
}

wire! { enum Unfinished { 0 => Creating { name, entry }, 1 => Sealed { name, bucket } } }
