//! Makes restored buckets safe to start: they expire nothing, and their consumers learn that history has changed.
//!
//! Unlike [`portable`](crate::backup::portable), this runs during the restore, so it also covers backups of earlier releases.

use crate::delivery;
use crate::feed::{self, Feed};
use crate::keys::{self, RowKind};
use crate::records::{
    BatchFailure, BatchId, BatchJob, BatchStatus, BucketPhase, BucketRecord, DeliveryRecord, GroupRecord,
    HistoryRecord, QueueAttributes, ReaderRecord, ReaderState, Record, RestoredRecord, Role, SettingKind,
    TargetKind, TargetRecord,
};
use crate::rows::{Rows, RowsError};
use crate::store::{history, load, records_under};
use esker_types::{BucketId, BucketName, Sequence, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The buckets, queues and batch jobs in which something waits for the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Suspended {
    /// Their lifecycle rules are paused.
    pub lifecycle: BTreeSet<BucketName>,
    /// Their named readers have expired.
    pub readers: BTreeSet<BucketName>,
    /// Their notifications or replications are paused.
    pub deliveries: BTreeSet<BucketName>,
    /// Their messages no longer expire. Each id comes with its earlier retention, in seconds.
    pub queues: BTreeMap<String, u32>,
    /// They await confirmation.
    pub batch_jobs: BTreeSet<BatchId>,
    /// They have failed, because their manifest was not yet checked.
    pub failed_batch_jobs: BTreeSet<BatchId>,
}

/// Changes the restored rows of a group that has the newest format level, and adds its buckets to `suspended`. Deterministic,
/// because each replica is restored on its own.
pub fn suspend(rows: &mut dyn Rows, suspended: &mut Suspended) -> Result<(), RowsError> {
    let group: GroupRecord = load(rows, &keys::group())?.unwrap_or_default();
    let buckets: Vec<(BucketId, BucketRecord)> =
        records_under(rows, &keys::buckets(), |row| RowKind::Bucket.bucket_of(row))?;
    for (id, record) in buckets {
        // A deleted bucket may still have events to deliver.
        let is_open = record.phase == BucketPhase::Open;
        if !is_open && (record.phase != BucketPhase::Sealed || delivery::of_bucket(rows, id)?.is_empty()) {
            continue;
        }
        let mut bucket = Bucket { rows: &mut *rows, group: &group, id, record: &record };
        // The original may itself have been restored.
        let earlier: Option<RestoredRecord> = load(bucket.rows, &keys::restored(id))?;
        let restored = RestoredRecord {
            sequence: record.sequence,
            as_of: earlier.map_or(group.clock().expiry_time(), |earlier| earlier.as_of),
            pauses_lifecycle: is_open
                && (bucket.pause_lifecycle()? || earlier.is_some_and(|it| it.pauses_lifecycle)),
        };
        bucket.save(keys::restored(id), &restored);
        suspended.lifecycle.extend(restored.pauses_lifecycle.then(|| record.name.clone()));
        suspended.readers.extend((is_open && bucket.expire_readers()?).then(|| record.name.clone()));
        suspended.deliveries.extend(bucket.interrupt_deliveries()?.then(|| record.name.clone()));
    }
    let tag = RowKind::Target.tag();
    let targets: Vec<(String, TargetRecord)> =
        records_under(rows, tag, |row| String::from_utf8(row[tag.len()..].to_vec()).ok())?;
    for (id, mut target) in targets {
        if let TargetKind::Queue(queue) = &mut target.kind
            && queue.messages > 0
        {
            let earlier = std::mem::replace(
                &mut queue.attributes.retention_seconds,
                QueueAttributes::RESTORED_RETENTION_SECONDS,
            );
            rows.put(keys::target(&id), target.encode(group.level));
            suspended.queues.insert(id, earlier);
        }
    }
    stop_batch_jobs(rows, &group, suspended)
}

/// A batch job may be the accident that the restore is to undo, so none runs another task without confirmation.
fn stop_batch_jobs(
    rows: &mut dyn Rows,
    group: &GroupRecord,
    suspended: &mut Suspended,
) -> Result<(), RowsError> {
    use BatchStatus as Status;
    let jobs: Vec<((), BatchJob)> = records_under(rows, RowKind::BatchJob.tag(), |_| Some(()))?;
    for ((), mut job) in jobs {
        let queue_row = keys::batch_queue(&job);
        match job.status {
            Status::Suspended | Status::Ready | Status::Active => {
                job.status = Status::Suspended;
                suspended.batch_jobs.insert(job.id);
            }
            // Confirming such a job would skip the check of its manifest, which also counts its tasks.
            Status::New | Status::Preparing => {
                let message =
                    "The store was restored from a backup in which the job had not started. Create it again.";
                job.failures.push(BatchFailure {
                    status: 400,
                    code: "StoreRestored".to_owned(),
                    message: message.to_owned(),
                });
                job.status = Status::Failed;
                suspended.failed_batch_jobs.insert(job.id);
            }
            // At most their report is left to write.
            Status::Completing
            | Status::Cancelling
            | Status::Failing
            | Status::Complete
            | Status::Cancelled
            | Status::Failed => continue,
        }
        (job.since, job.leased_until) = (group.time, Timestamp(0));
        rows.delete(queue_row);
        rows.put(keys::batch_queue(&job), job.id.encode(group.level));
        rows.put(keys::batch_job(job.id), job.encode(group.level));
    }
    Ok(())
}

/// Each step returns whether it found anything to change.
struct Bucket<'a> {
    rows: &'a mut dyn Rows,
    group: &'a GroupRecord,
    id: BucketId,
    record: &'a BucketRecord,
}

impl Bucket<'_> {
    fn save(&mut self, row: Vec<u8>, record: &impl Record) {
        self.rows.put(row, record.encode(self.group.level));
    }

    /// Also a mirror's, which would start with its promotion.
    fn pause_lifecycle(&mut self) -> Result<bool, RowsError> {
        let settings = history(self.rows, self.id)?;
        let is_running = self.rows.get(&keys::bucket_setting(self.id, SettingKind::LIFECYCLE))?.is_some()
            && !settings.is_lifecycle_paused
            && self.record.mirror.role != Role::FillingMirror;
        if is_running {
            self.save(keys::history(self.id), &HistoryRecord { is_lifecycle_paused: true, ..settings });
        }
        Ok(is_running)
    }

    /// A named reader's consumer may have seen changes that the backup lacks. A mirror notices that by its own position.
    fn expire_readers(&mut self) -> Result<bool, RowsError> {
        let Some(mut feed) = Feed::load(self.rows, self.id, self.record)? else { return Ok(false) };
        let mut readers = feed::readers(self.rows, self.id)?;
        readers.retain(|(name, reader)| {
            reader.state == ReaderState::Active
                && reader.mirrored_at.is_none()
                && !name.starts_with(DeliveryRecord::READER_PREFIX)
        });
        let has_readers = !readers.is_empty();
        for (name, reader) in readers {
            // The reader also kept the feed open for consumers that store their own position.
            feed.record.leased_until = feed.record.leased_until.max(reader.expires_at(self.group.time));
            self.save(keys::reader(self.id, &name), &ReaderRecord { state: ReaderState::Expired, ..reader });
        }
        self.save(keys::feed(self.id), &feed.record);
        Ok(has_readers)
    }

    /// A target of events gets a gap message. A replication's backlog becomes a scan, which looks at the destination before it
    /// writes: the original has probably sent that backlog, and newer versions after it.
    fn interrupt_deliveries(&mut self) -> Result<bool, RowsError> {
        let deliveries = delivery::of_bucket(self.rows, self.id)?;
        let has_deliveries = !deliveries.is_empty();
        for (target, mut record) in deliveries {
            let place = delivery::position(self.rows, self.id, self.record, &target)?;
            let row = keys::delivery_reader(self.id, &target);
            let reader: Option<ReaderRecord> = load(self.rows, &row)?;
            match (&mut record.replication, place.zip(reader)) {
                (None, _) => record.gap = Some(self.group.time),
                (Some(progress), Some(((feed, position), reader))) if position.sequence < feed.last => {
                    progress.owe_scan(feed.last);
                    progress.widen_doubts(Sequence(0));
                    let position = feed.end(self.rows)?;
                    self.save(row, &ReaderRecord { position, ..reader });
                }
                (Some(_), _) => {}
            }
            self.save(keys::delivery(self.id, &target), &record);
        }
        Ok(has_deliveries)
    }
}
