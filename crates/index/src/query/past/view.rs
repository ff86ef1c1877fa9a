//! A bucket as of a sequence, and its versions then.

use super::lists::Removed;
use super::{PastEntry, PastError, PastVersion};
use crate::keys;
use crate::past::{self, Version};
use crate::query::VersionEntry;
use crate::query::scan::key_of;
use crate::records::{
    BucketRecord, ObjectRecord, RemovedVersion, TraceRecord, VersionAccess, VersionBody, VersionRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::{indexed_sequence, load, manifest_of, null_sequence, open_bucket, tags_of};
use esker_types::{BucketId, ObjectKey, Sequence, StorageClass, VersionId, VersionLock};

/// A bucket as of a sequence.
pub(super) struct View<'a, R: ReadRows + ?Sized> {
    pub(super) rows: &'a R,
    pub(super) bucket: BucketId,
    record: BucketRecord,
    pub(super) at: Sequence,
}

impl<'a, R: ReadRows + ?Sized> View<'a, R> {
    /// Reads a bucket as of `at`, if its past is exact from `earliest` on.
    pub(super) fn read<T>(
        rows: &'a R,
        bucket: BucketId,
        earliest: Sequence,
        at: Sequence,
        read: impl FnOnce(Self) -> Result<T, RowsError>,
    ) -> Result<Option<Result<T, PastError>>, RowsError> {
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        Ok(Some(match past::begins(rows, bucket, &record)? {
            None => Err(PastError::NoPast),
            Some(past) if earliest < past.exact_from => {
                Err(PastError::Forgotten(past.exact_from, past.exact_since))
            }
            Some(_) => Ok(read(View { rows, bucket, record, at })?),
        }))
    }

    pub(super) fn entry(
        &self,
        key: &[u8],
        (sequence, version): (Sequence, Version),
        latest: bool,
    ) -> Result<PastEntry, RowsError> {
        let key = key_of(key, key.to_vec())?;
        let (record, removed) = match version {
            Version::Kept(record) => (record, None),
            Version::Removed(version) => {
                let removed = version.removed_at;
                (as_record(version), Some(removed))
            }
        };
        Ok(PastEntry { entry: VersionEntry { key, sequence, record, latest }, removed })
    }

    pub(super) fn version(
        &self,
        key: &ObjectKey,
        named: Option<&VersionId>,
    ) -> Result<PastVersion, RowsError> {
        let bytes = key.as_bytes();
        let current = past::state(self.rows, self.bucket, bytes, self.at)?.and_then(|key| key.current);
        let current_sequence = current.as_ref().map(|(sequence, _)| *sequence);
        let found = match named {
            None => current,
            Some(id) => self.named(bytes, id, current)?,
        };
        let (mut manifest, mut tags) = (None, Vec::new());
        if let Some((sequence, Version::Kept(record))) = &found {
            if let Some(id) = record.object().and_then(|object| object.manifest) {
                manifest = manifest_of(self.rows, id)?;
            }
            tags = tags_of(self.rows, self.bucket, key, *sequence, record)?;
        }
        let found = found.map(|found| {
            let latest = current_sequence == Some(found.0);
            self.entry(bytes, found, latest)
        });
        let (versioning, settings) = (self.record.versioning, self.record.settings);
        Ok(PastVersion { versioning, found: found.transpose()?, manifest, tags, settings })
    }

    /// The version with this id, if it was there.
    fn named(
        &self,
        key: &[u8],
        id: &VersionId,
        current: Option<(Sequence, Version)>,
    ) -> Result<Option<(Sequence, Version)>, RowsError> {
        let found = match id {
            VersionId::Null => return self.null_version(key, current),
            VersionId::Id(uuid) => self.named_at(key, id, uuid.sequence())?,
            VersionId::Foreign(_) => None,
        };
        if found.is_none()
            && let Some(sequence) = indexed_sequence(self.rows, (self.bucket, &self.record), key, id)?
        {
            return self.named_at(key, id, sequence);
        }
        Ok(found)
    }

    /// The version at this sequence, if it was there and has this id.
    fn named_at(
        &self,
        key: &[u8],
        id: &VersionId,
        sequence: Sequence,
    ) -> Result<Option<(Sequence, Version)>, RowsError> {
        if sequence > self.at {
            return Ok(None);
        }
        let kept: Option<VersionRecord> = load(self.rows, &keys::version(self.bucket, key, sequence))?;
        if let Some(record) = kept {
            return Ok((record.id == *id).then_some((sequence, Version::Kept(record))));
        }
        Ok(match load(self.rows, &keys::trace(self.bucket, key, sequence))? {
            Some(TraceRecord::Was(version)) if version.id == *id && version.removed > self.at => {
                Some((sequence, Version::Removed(version)))
            }
            _ => None,
        })
    }

    /// The key's null version, of which there was at most one at a time.
    fn null_version(
        &self,
        key: &[u8],
        current: Option<(Sequence, Version)>,
    ) -> Result<Option<(Sequence, Version)>, RowsError> {
        let is_null = |(_, version): &(Sequence, Version)| match version {
            Version::Kept(record) => record.id == VersionId::Null,
            Version::Removed(removed) => removed.id == VersionId::Null,
        };
        if current.as_ref().is_some_and(is_null) {
            return Ok(current);
        }
        if let Some(sequence) = null_sequence(self.rows, self.bucket, key)?
            && sequence <= self.at
        {
            let record = load(self.rows, &keys::version(self.bucket, key, sequence))?;
            return Ok(record.map(|record| (sequence, Version::Kept(record))));
        }
        let mut newest = self.at;
        loop {
            let Removed { found, tired_at } = self.removed_versions(key, newest, usize::MAX)?;
            let null = found.into_iter().find(is_null);
            match tired_at.filter(|_| null.is_none()) {
                Some(Sequence(tired_at)) => newest = Sequence(tired_at.saturating_sub(1)),
                None => return Ok(null),
            }
        }
    }
}

/// What is left of a version, as a version. It has no data, no headers and no checksum.
fn as_record(version: RemovedVersion) -> VersionRecord {
    let body = match version.object {
        None => VersionBody::DeleteMarker,
        Some((size, etag)) => VersionBody::Object(ObjectRecord {
            size,
            etag,
            checksum: None,
            parts: None,
            manifest: None,
            headers: Vec::new(),
            tags: 0,
            lock: VersionLock::default(),
            envelope: None,
            storage_class: StorageClass::Standard,
        }),
    };
    let access = VersionAccess::default();
    VersionRecord { id: version.id, last_modified: version.last_modified, author: None, access, body }
}
