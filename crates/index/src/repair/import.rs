//! Repairs what imported buckets have: their phase, their origin, their jobs, and the rows of their ids.

use super::buckets::Bucket;
use super::{Finding, LostCommits, Note, Repair, decode, malformed};
use crate::command::{
    BucketCommand, Command, CommandBody, CopyObject, CreateUpload, DeleteObject, ForkCommand, Guard,
    ObjectCommand, PutAcl, PutBucketLock, PutBucketSetting, PutLegalHold, PutObject, PutRetention, PutTags,
    PutVersioning, SnapshotCommand, UploadCommand, VersionCommand,
};
use crate::keys::{self, RowKind};
use crate::records::{
    BucketPhase, BucketRecord, DirectoryEntry, JobRecord, Origin, OriginRecord, Role, TraceRecord,
    VersionRecord,
};
use crate::rows::RowsError;
use crate::store::load;
use esker_types::{BucketId, FormatLevel, Sequence, Timestamp, VersionId};

impl Repair<'_> {
    /// Decides whether a bucket is filling, by its own row or else by its origin's. If both are in doubt it opens: locks must
    /// not stop binding in a bucket whose import had finished.
    pub(super) fn repair_origin(&mut self, bucket: &mut Bucket) -> Result<(), RowsError> {
        let row = keys::origin(bucket.id);
        let stored: Option<OriginRecord> = load(self.rows, &row)?;
        let entry: Option<DirectoryEntry> = load(self.rows, &keys::directory(bucket.record.name.as_str()))?;
        let named = entry.filter(|entry| entry.id == bucket.id).and_then(|entry| entry.origin);
        let mut boundary = bucket.record.boundary.or(stored.as_ref().and_then(|stored| stored.boundary));
        let is_filling = boundary.is_none()
            && match bucket.is_in_doubt {
                true => stored.is_some() && !self.is_stale(&row)?,
                false => bucket.record.phase == BucketPhase::Filling,
            };
        let origin = stored.map(|stored| stored.origin).or(named);
        if bucket.is_in_doubt && !is_filling && boundary.is_none() && self.group.level >= FormatLevel::Five {
            let was_imported = origin.is_some() || bucket.record.is_imported();
            boundary = self.last_imported(bucket.id)?.or(was_imported.then_some(Sequence(0)));
            if boundary.is_some() {
                (self.report)(Finding::Opened(bucket.name()));
            }
        }
        let record = &mut bucket.record;
        record.phase = if is_filling { BucketPhase::Filling } else { BucketPhase::Open };
        record.boundary = boundary;
        if let Some(boundary) = boundary {
            record.sequence = record.sequence.max(boundary);
            record.last_modified = record.last_modified.max(Timestamp(boundary.0));
        }
        if !record.is_imported() {
            self.rows.delete(row);
            return Ok(());
        }
        if origin.is_none() {
            (self.report)(Finding::Origin(bucket.name()));
        }
        let origin = origin.unwrap_or(Origin { source: String::new(), created: self.group.time });
        self.save(row, &OriginRecord { origin, boundary });
        Ok(())
    }

    /// Deletes unfinished jobs, but lets those of filling buckets last through the rest of the log. Otherwise an import's
    /// commands would be refused there, its bucket would not open, and the writes of clients after that would be lost.
    pub(super) fn drop_jobs_except_imports(&mut self) -> Result<(), RowsError> {
        self.each(RowKind::Job.tag(), |repair, row, value| {
            let bucket: Option<BucketRecord> = match decode::<JobRecord>(row, value)?.spec.bucket {
                Some(id) => load(repair.rows, &keys::bucket(id))?,
                None => None,
            };
            if bucket.is_some_and(|bucket| bucket.phase == BucketPhase::Filling) && !repair.is_damaged(row) {
                repair.rows.put(Note::Job.of(row), row.to_vec());
            } else {
                repair.rows.delete(row.to_vec());
            }
            Ok(())
        })
    }

    /// If a command in the rest of the log is a client's write to a filling bucket, and the
    /// commit that opened the bucket may be lost, the bucket opens.
    ///
    /// Gateways refuse such writes before they reach the log, so the bucket was almost certainly open. Refusing them here would
    /// lose their only copy, while a bucket that is opened in error lacks only what its source has.
    pub(super) fn open_bucket_for(&mut self, command: &Command) -> Result<(), RowsError> {
        let may_lack_opening = self.damage.commits != LostCommits::None;
        let Some(id) = written_by_client(&command.body).filter(|_| may_lack_opening) else { return Ok(()) };
        let record: Option<BucketRecord> = load(self.rows, &keys::bucket(id))?;
        if let Some(mirror) = record.clone().filter(|record| record.mirror.role != Role::Primary) {
            return self.promote_for(command, id, mirror);
        }
        let Some(record) = record.filter(|record| record.phase == BucketPhase::Filling) else {
            return Ok(());
        };
        self.open_filling(id, record)?;
        self.rows.flush()
    }

    fn open_filling(&mut self, id: BucketId, record: BucketRecord) -> Result<(), RowsError> {
        self.group = load(self.rows, &keys::group())?.unwrap_or_default();
        let boundary = Some(Sequence(self.group.time.0.max(record.sequence.0 + 1)));
        let mut bucket = Bucket::empty(id, record.name.clone(), record.owner.clone());
        bucket.record = BucketRecord { boundary, settings: record.settings + 1, ..record };
        (self.report)(Finding::Opened(bucket.name()));
        self.repair_origin(&mut bucket)?;
        self.repair_past(&bucket, true)?;
        self.unpin_source(id)?;
        self.save(keys::bucket(id), &bucket.record);
        Ok(())
    }

    /// After the rest of the log: deletes the jobs that were kept for it, and reports the buckets that may have been open. Forks
    /// among them open, since a filling fork without a job is discarded.
    pub(super) fn settle_imports(&mut self) -> Result<(), RowsError> {
        self.each(&Note::Job.of(&[]), |repair, _, job| {
            repair.rows.delete(job.to_vec());
            Ok(())
        })?;
        if self.damage.commits == LostCommits::None {
            return Ok(());
        }
        self.each(&keys::buckets(), |repair, row, value| {
            let bucket: BucketRecord = decode(row, value)?;
            if bucket.phase != BucketPhase::Filling {
                return Ok(());
            }
            let id = RowKind::Bucket.bucket_of(row).ok_or_else(|| malformed(row))?;
            let origin: Option<OriginRecord> = load(repair.rows, &keys::origin(id))?;
            if origin.is_some_and(|record| record.origin.forked_from().is_some()) {
                return repair.open_filling(id, bucket);
            }
            (repair.report)(Finding::StillFilling(bucket.name));
            Ok(())
        })
    }

    /// The highest sequence that is its version's date. From the boundary on, dates only get further ahead of sequences.
    fn last_imported(&mut self, bucket: BucketId) -> Result<Option<Sequence>, RowsError> {
        let mut last = None;
        self.each(&keys::bucket_versions(bucket), |_, row, value| {
            let (_, sequence) = keys::split_version(row).ok_or_else(|| malformed(row))?;
            if decode::<VersionRecord>(row, value)?.last_modified.0 == sequence.0 {
                last = last.max(Some(sequence));
            }
            Ok(())
        })?;
        Ok(last)
    }

    /// Deletes the rows that will be derived from versions again. An import may replace a version with an older one, so the
    /// order does not tell which of two with one id is real: those that can't be stale get their ids' rows first.
    pub(super) fn reset_imported_rows(&mut self, bucket: &Bucket) -> Result<(), RowsError> {
        let (id, versions) = (bucket.id, keys::bucket_versions(bucket.id));
        self.delete_under(&RowKind::ImportedId.of_bucket(id))?;
        if bucket.record.boundary.is_none() {
            self.delete_under(&RowKind::ImportedHour.of_bucket(id))?;
        }
        if !bucket.record.is_imported() || !self.is_damaged(&versions) {
            return Ok(());
        }
        self.each(&versions, |repair, row, value| {
            let (key, sequence) = keys::split_version(row).ok_or_else(|| malformed(row))?;
            let version: VersionRecord = decode(row, value)?;
            if let Some(id_row) = keys::id_row(id, &key, &version.id, sequence)
                && !repair.is_stale(row)?
                && !repair.has(&id_row)?
            {
                repair.index_id(id, (&key, sequence), &version.id);
            }
            Ok(())
        })
    }

    /// Gives the imported ids of removed versions their rows again, as far as their traces are left.
    pub(super) fn index_traces(&mut self, bucket: &Bucket) -> Result<(), RowsError> {
        if bucket.record.boundary.is_none() {
            return Ok(());
        }
        self.each(&RowKind::Trace.of_bucket(bucket.id), |repair, row, value| {
            let (key, sequence) = keys::split_version(row).ok_or_else(|| malformed(row))?;
            if let TraceRecord::Was(version) = decode(row, value)?
                && version.id != VersionId::Null
            {
                repair.index_id(bucket.id, (&key, sequence), &version.id);
            }
            Ok(())
        })
    }

    /// Writes the row of an id that needs one.
    pub(super) fn index_id(&mut self, bucket: BucketId, (key, sequence): (&[u8], Sequence), id: &VersionId) {
        if let Some(row) = keys::id_row(bucket, key, id, sequence) {
            self.rows.put(row, sequence.0.to_be_bytes().to_vec());
        }
    }
}

/// The bucket that a command changes, if it is one of those that a gateway proposes for an S3 request.
fn written_by_client(command: &CommandBody) -> Option<BucketId> {
    match command.unguarded() {
        CommandBody::Fork(ForkCommand::StartFork(start)) => Some(start.source),
        _ if command.guards().iter().any(|guard| matches!(guard, Guard::Filler | Guard::Mirroring)) => None,
        CommandBody::Object(
            ObjectCommand::PutObject(PutObject { target, .. })
            | ObjectCommand::CopyObject(CopyObject { target, .. })
            | ObjectCommand::DeleteObject(DeleteObject { target, .. }),
        )
        | CommandBody::Upload(UploadCommand::CreateUpload(CreateUpload { target, .. }))
        | CommandBody::Version(
            VersionCommand::PutTags(PutTags { target, .. })
            | VersionCommand::PutAcl(PutAcl { target, .. })
            | VersionCommand::PutRetention(PutRetention { target, .. })
            | VersionCommand::PutLegalHold(PutLegalHold { target, .. }),
        ) => Some(target.bucket),
        CommandBody::Bucket(
            BucketCommand::PutBucketSetting(PutBucketSetting { bucket, .. })
            | BucketCommand::PutBucketLock(PutBucketLock { bucket, .. })
            | BucketCommand::PutVersioning(PutVersioning { bucket, .. }),
        ) => Some(*bucket),
        CommandBody::Snapshot(SnapshotCommand::ChangeSnapshots(change)) => Some(change.bucket),
        _ => None,
    }
}
