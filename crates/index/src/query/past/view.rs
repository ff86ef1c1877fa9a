//! A bucket as of a sequence, and its versions then.

use super::lists::Removed;
use super::{PastEntry, PastError, PastVersion};
use crate::keys;
use crate::past::{self, Basis, Version};
use crate::query::VersionEntry;
use crate::records::{BucketRecord, TraceRecord, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::snapshots::is_pinned;
use crate::store::scan::key_of;
use crate::store::{indexed_sequence, load, manifest_of, null_sequence, open_bucket, tags_of};
use esker_types::{BucketId, ObjectKey, Sequence, VersionId};

/// A bucket as of a sequence.
pub(super) struct View<'a> {
    pub(super) rows: &'a dyn ReadRows,
    pub(super) bucket: BucketId,
    record: BucketRecord,
    pub(super) at: Sequence,
    pub(super) basis: Basis,
    /// The basis of the earliest sequence that it is compared with.
    pub(super) earliest_basis: Basis,
}

/// How much of the past a query needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// What was current, which a snapshot knows too.
    Current,
    /// All versions that were there.
    Versions,
}

impl<'a> View<'a> {
    /// Reads a bucket as of `at`, if its past is exact from `earliest` on, or snapshots stand in for that. A bucket that has no
    /// past compares a snapshot with another one or with its present.
    pub(super) fn read<T>(
        rows: &'a dyn ReadRows,
        bucket: BucketId,
        (earliest, mut at): (Sequence, Sequence),
        extent: Extent,
        read: impl FnOnce(Self) -> Result<T, RowsError>,
    ) -> Result<Option<Result<T, PastError>>, RowsError> {
        let Some(record) = open_bucket(rows, bucket)? else { return Ok(None) };
        let past = past::begins(rows, bucket, &record)?;
        let basis_of = |at: Sequence| match past {
            Some(past) if past.exact_from <= at => Ok::<_, RowsError>(Some(Basis::Traces)),
            _ if extent == Extent::Current && is_pinned(rows, (bucket, &record), at)? => {
                Ok(Some(Basis::Kept))
            }
            _ => Ok(None),
        };
        let earliest_basis = basis_of(earliest)?;
        let mut basis = if at == earliest { earliest_basis } else { basis_of(at)? };
        if basis.is_none() && past.is_none() {
            (at, basis) = (record.sequence, Some(Basis::Kept));
        }
        Ok(Some(match (earliest_basis.zip(basis), past) {
            (Some((earliest_basis, basis)), _) => {
                Ok(read(View { rows, bucket, record, at, basis, earliest_basis })?)
            }
            (None, Some(past)) => Err(PastError::Forgotten(past.exact_from, past.exact_since)),
            (None, None) => Err(PastError::NoPast),
        }))
    }

    /// A key's current version at a sequence with this basis.
    pub(super) fn current(
        &self,
        key: &[u8],
        (at, basis): (Sequence, Basis),
    ) -> Result<Option<(Sequence, Version)>, RowsError> {
        match basis {
            Basis::Traces => Ok(past::state(self.rows, self.bucket, key, at)?.and_then(|key| key.current)),
            Basis::Kept => past::pinned_state(self.rows, self.bucket, key, at),
        }
    }

    /// A version with its data, if it was removed but is kept.
    pub(super) fn or_kept(
        &self,
        key: &[u8],
        version: (Sequence, Version),
    ) -> Result<(Sequence, Version), RowsError> {
        if self.record.snapshots.kept.count == 0 {
            return Ok(version);
        }
        past::or_kept(self.rows, self.bucket, key, version)
    }

    pub(super) fn tags(
        &self,
        key: &[u8],
        (sequence, version): &(Sequence, Version),
    ) -> Result<Vec<(String, String)>, RowsError> {
        match version {
            Version::Present(record) => {
                tags_of(self.rows, self.bucket, &key_of(key, key.to_vec())?, *sequence, record)
            }
            Version::Kept(kept) => Ok(kept.tags.clone()),
            Version::Removed(_) => Ok(Vec::new()),
        }
    }

    pub(super) fn entry(
        &self,
        key: &[u8],
        version: (Sequence, Version),
        latest: bool,
    ) -> Result<PastEntry, RowsError> {
        let (sequence, version) = self.or_kept(key, version)?;
        let key = key_of(key, key.to_vec())?;
        let (record, removed) = match version {
            Version::Present(record) => (record, None),
            Version::Kept(kept) => (kept.version, None),
            Version::Removed(version) => {
                let removed = version.removed_at;
                (version.into_record(), Some(removed))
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
        let current = self.current(bytes, (self.at, self.basis))?;
        let current_sequence = current.as_ref().map(|(sequence, _)| *sequence);
        let found = match named {
            None => current,
            Some(id) if self.basis == Basis::Kept => current.filter(|(_, version)| version.id() == id),
            Some(id) => self.named(bytes, id, current)?,
        };
        let found = found.map(|found| self.or_kept(bytes, found)).transpose()?;
        let (mut manifest, mut tags) = (None, Vec::new());
        if let Some(found) = &found {
            if let Some(id) = found.1.record().and_then(|record| record.object()?.manifest) {
                manifest = manifest_of(self.rows, id)?;
            }
            tags = self.tags(bytes, found)?;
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
        let present: Option<VersionRecord> = load(self.rows, &keys::version(self.bucket, key, sequence))?;
        if let Some(record) = present {
            return Ok((record.id == *id).then_some((sequence, Version::Present(record))));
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
        let is_null = |(_, version): &(Sequence, Version)| *version.id() == VersionId::Null;
        if current.as_ref().is_some_and(is_null) {
            return Ok(current);
        }
        if let Some(sequence) = null_sequence(self.rows, self.bucket, key)?
            && sequence <= self.at
        {
            let record = load(self.rows, &keys::version(self.bucket, key, sequence))?;
            return Ok(record.map(|record| (sequence, Version::Present(record))));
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
