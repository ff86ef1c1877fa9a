//! Repairs a bucket's versions, and derives the rows of their ids, the live-key index and counters from them.

use super::buckets::Bucket;
use super::{Finding, Note, Repair, Subject, bucket_of, decode, malformed};
use crate::keys::{self, RowKind};
use crate::live::{Step, Tree};
use crate::records::{BucketPhase, TagsRecord, VersionBody, VersionRecord};
use crate::rows::RowsError;
use crate::store::{carried, indexed_sequence, load, newest, rows_under};
use esker_types::{BucketLock, FormatLevel, LegalHold, Sequence, VersionId, VersionLock, VersioningState};
use std::ops::Bound;

impl Repair<'_> {
    /// Returns whether the bucket's versions may differ from what they were.
    pub(super) fn repair_versions(&mut self, bucket: &mut Bucket) -> Result<bool, RowsError> {
        let id = bucket.id;
        let mut has_changed = self.report_lost_keys(bucket);
        self.delete_under(&keys::live(id))?;
        self.delete_under(&RowKind::Null.of_bucket(id))?;
        self.reset_imported_rows(bucket)?;
        let counted = std::mem::take(&mut bucket.record.versions);
        bucket.record.live = Tree::new();
        let mut last_key = None;
        self.each(&keys::bucket_versions(id), |repair, row, value| {
            let (key, sequence) = keys::split_version(row).ok_or_else(|| malformed(row))?;
            let mut version: VersionRecord = decode(row, value)?;
            has_changed |= repair.is_stale(row)?;
            let is_replaced = repair.is_replaced(bucket, row, (&key, sequence), &version.id)?;
            if is_replaced || repair.is_known_deleted(row, &version)? {
                repair.rows.delete(row.to_vec());
                return Ok(());
            }
            let before = version.clone();
            has_changed |= repair.repair_version(bucket, &key, sequence, &mut version)?;
            if version != before {
                repair.save(row.to_vec(), &version);
            }
            let is_newest = last_key.as_ref() != Some(&key);
            repair.index_version(bucket, (&key, sequence), &version, is_newest)?;
            last_key = Some(key);
            Ok(())
        })?;
        for kind in [RowKind::Tags, RowKind::Acl] {
            self.each(&kind.of_bucket(id), |repair, row, _| {
                if !repair.has(&[RowKind::Version.tag(), &row[1..]].concat())? {
                    repair.rows.delete(row.to_vec());
                }
                Ok(())
            })?;
        }
        has_changed |= bucket.is_in_doubt || counted != bucket.record.versions;
        let missing = counted.checked_sub(bucket.record.versions).filter(|_| !bucket.is_in_doubt);
        let prefix = keys::bucket_versions(id);
        let mut ranges = self.damaged_under(&prefix);
        if ranges.is_empty() && missing.is_some_and(|missing| missing > 0) {
            ranges.push(prefix.clone()..keys::prefix_end(&prefix));
        }
        for range in ranges.into_iter().filter(|_| has_changed) {
            let key = |row: &[u8]| keys::split_object_key(row.strip_prefix(&prefix[..])?).map(|(key, _)| key);
            (self.report)(Finding::Keys {
                bucket: bucket.name(),
                from: key(&range.start),
                to: key(&range.end),
                missing,
            });
        }
        Ok(has_changed)
    }

    /// The live-key index still has the names of current objects whose versions are lost. Returns whether there are any.
    fn report_lost_keys(&mut self, bucket: &Bucket) -> bool {
        if !self.is_damaged(&keys::bucket_versions(bucket.id)) {
            return false;
        }
        let (rows, report, mut has_lost) = (&*self.rows, &mut *self.report, false);
        // The index may be damaged, too; then the range of keys is all that is known.
        let _ = bucket.record.live.walk(rows, &keys::live(bucket.id), Bound::Unbounded, &mut |key| {
            if newest(rows, bucket.id, key).is_ok_and(|found| found.is_none_or(|(_, v)| v.object().is_none()))
            {
                report(Finding::Key { bucket: bucket.name(), key: key.to_vec() });
                has_lost = true;
            }
            Step::Continue
        });
        has_lost
    }

    /// Whether another version of the key has this id, and is the one that stays.
    fn is_replaced(
        &self,
        bucket: &Bucket,
        row: &[u8],
        (key, sequence): (&[u8], Sequence),
        id: &VersionId,
    ) -> Result<bool, RowsError> {
        let mut other = indexed_sequence(self.rows, (bucket.id, &bucket.record), key, id)?;
        if other.is_none() && !id.carries(sequence) && self.is_stale(row)? {
            other = carried(self.rows, bucket.id, key, id)?.map(|(other, _)| other);
        }
        Ok(other.is_some_and(|other| other != sequence))
    }

    /// Whether the version is stale, and its manifest was released for no other possible reason than its removal (thin 6).
    pub(super) fn is_known_deleted(&self, row: &[u8], version: &VersionRecord) -> Result<bool, RowsError> {
        let Some(manifest) = version.object().and_then(|object| object.manifest) else { return Ok(false) };
        let is_gone = || {
            let row = keys::manifest(manifest);
            Ok::<_, RowsError>(
                !self.has(&row)? && !self.is_in_doubt(&row)? && !self.has(&keys::lost_manifest(manifest))?,
            )
        };
        if !self.is_stale(row)? || !(self.has(&Note::Garbage.of(manifest.as_bytes()))? || is_gone()?) {
            return Ok(false);
        }
        let counts = keys::envelope_count("");
        let may_lack_counts = self.group.level >= FormatLevel::Four && self.is_damaged(&counts);
        let may_be_encrypted = version.envelope().is_none()
            && (may_lack_counts || !rows_under(self.rows, &counts, 1)?.is_empty());
        Ok(!may_be_encrypted && !self.may_be_thinned(bucket_of(row)?)?)
    }

    /// Makes a version agree with its tags and its ACL, and locks it if it may have lost a lock. Returns whether it lost any.
    fn repair_version(
        &mut self,
        bucket: &Bucket,
        key: &[u8],
        sequence: Sequence,
        version: &mut VersionRecord,
    ) -> Result<bool, RowsError> {
        let subject = Subject { bucket: bucket.name(), key: key.to_vec(), version: version.id.clone() };
        let is_stale = self.is_stale(&keys::version(bucket.id, key, sequence))?;
        if is_stale {
            (self.report)(Finding::StaleVersion(subject.clone()));
        }
        let VersionBody::Object(object) = &mut version.body else { return Ok(false) };
        // A bucket in doubt may have lost its Object Lock as well.
        let may_be_locked = bucket.record.lock.is_some() || bucket.is_in_doubt;
        if is_stale && may_be_locked && object.lock.legal_hold != Some(LegalHold::On) {
            object.lock.legal_hold = Some(LegalHold::On);
            (self.report)(Finding::LegalHold(subject.clone()));
        }
        let (tags, acl) = (keys::tags(bucket.id, key, sequence), keys::acl(bucket.id, key, sequence));
        // Stale ones may grant access, or match a lifecycle rule, where the real ones did not.
        let mut is_lost = |row: &Vec<u8>, is_expected: bool| {
            let is_dropped = self.is_stale(row)?;
            if is_dropped {
                self.rows.delete(row.clone());
            }
            Ok::<_, RowsError>(is_dropped || (is_expected && !self.has(row)?))
        };
        let (lost_tags, lost_acl) =
            (is_lost(&tags, object.tags > 0)?, is_lost(&acl, version.access.has_acl)?);
        let found: Option<TagsRecord> = load(self.rows, &tags)?;
        object.tags = found.map_or(0, |found| u8::try_from(found.tags.len()).unwrap_or(u8::MAX));
        version.access.has_acl = self.has(&acl)?;
        if lost_tags {
            (self.report)(Finding::Tags(subject.clone()));
        }
        if lost_acl {
            (self.report)(Finding::Acl(subject));
        }
        Ok(lost_tags || lost_acl)
    }

    /// Enters a version in what is derived from versions. A key's versions come newest first.
    pub(super) fn index_version(
        &mut self,
        bucket: &mut Bucket,
        (key, sequence): (&[u8], Sequence),
        version: &VersionRecord,
        is_newest: bool,
    ) -> Result<(), RowsError> {
        let record = &mut bucket.record;
        record.versions += 1;
        record.sequence = record.sequence.max(sequence);
        record.last_modified = record.last_modified.max(version.last_modified);
        self.index_id(bucket.id, (key, sequence), &version.id);
        if record.phase == BucketPhase::Filling {
            self.count(keys::imported_hour(bucket.id, sequence), 1)?;
        }
        if version.id != VersionId::Null && record.versioning == VersioningState::Unversioned {
            record.versioning = VersioningState::Enabled;
        }
        let Some(object) = version.object() else { return Ok(()) };
        if object.lock != VersionLock::default() && record.lock.is_none() {
            record.lock = Some(BucketLock { default: None });
        }
        if is_newest {
            record.live.insert(self.rows, &keys::live(bucket.id), key)?;
        }
        Ok(())
    }
}
