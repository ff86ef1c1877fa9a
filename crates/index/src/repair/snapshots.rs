//! Repairs a bucket's snapshots and kept versions, and derives its pins, its queue and its summary from them.

use super::buckets::Bucket;
use super::{Finding, LostCommits, Note, Repair, decode, field, malformed};
use crate::keys::{self, RowKind};
use crate::records::{
    BucketPhase, BucketRecord, ForkRecord, KeptRecord, Role, ScheduleRecord, SnapshotRecord, SnapshotSummary,
};
use crate::rows::RowsError;
use crate::snapshots::{Queued, Showing, forks, unpin};
use crate::store::{load, rows_under};
use bytes::Bytes;
use esker_types::{BucketId, Sequence};

const KINDS: [RowKind; 5] =
    [RowKind::Kept, RowKind::KeptQueue, RowKind::Snapshot, RowKind::Pin, RowKind::Schedule];

impl Repair<'_> {
    /// `has_changed`: the bucket's versions may differ from what they were. Returns whether versions that were kept for mirrors
    /// may have been moved to the bucket for lost data.
    pub(super) fn repair_snapshots(
        &mut self,
        bucket: &mut Bucket,
        has_changed: bool,
    ) -> Result<bool, RowsError> {
        let (id, before) = (bucket.id, std::mem::take(&mut bucket.record.snapshots));
        let mut has_rows = before != SnapshotSummary::default();
        for kind in KINDS {
            has_rows |= !rows_under(self.rows, &kind.of_bucket(id), 1)?.is_empty();
        }
        let is_damaged = has_changed || KINDS.iter().any(|kind| self.is_damaged(&kind.of_bucket(id)));
        if bucket.record.phase == BucketPhase::Filling && has_rows {
            // They are from after a commit that opened it, which is lost. The data of kept versions gets a name later.
            KINDS.iter().try_for_each(|kind| self.delete_under(&kind.of_bucket(id)))?;
        }
        self.recover_snapshots(id)?;
        self.derive_pins(bucket)?;
        let has_lost_pins = self.is_damaged(&RowKind::Snapshot.of_bucket(id))
            && (bucket.is_in_doubt || bucket.record.snapshots.pins < before.pins);
        self.derive_queue(bucket, has_lost_pins)?;
        let summary = &mut bucket.record.snapshots;
        // The rest of the log must release what it released before.
        if !is_damaged && (summary.pins, summary.kept) == (before.pins, before.kept) {
            *summary = before;
        }
        summary.reset_if_empty();
        if is_damaged && has_rows && bucket.record.phase != BucketPhase::Sealed {
            (self.report)(Finding::Snapshots(bucket.name()));
            self.rows.put(Note::Snapshots.of(&id.0.to_be_bytes()), Vec::new());
        }
        if bucket.record.phase == BucketPhase::Sealed
            && let Some(fork) = load::<ForkRecord>(self.rows, &keys::fork(id))?
        {
            // Stale versions may have come back behind its purge.
            self.save(keys::fork(id), &ForkRecord { purged_to: Bytes::new(), ..fork });
        }
        Ok(has_lost_pins && bucket.record.mirror.keeps_removed)
    }

    /// Restores lost snapshots from their pins, which have their names and sequences.
    fn recover_snapshots(&mut self, id: BucketId) -> Result<(), RowsError> {
        self.each(&RowKind::Pin.of_bucket(id), |repair, pin, _| {
            let Some((sequence, name)) = keys::split_snapshot_pin(pin) else { return Ok(()) };
            let row = keys::snapshot(id, name);
            if !repair.has(&row)? && repair.is_in_doubt(&row)? {
                let taken = repair.group.time;
                let (author, expires, locked_until, schedule) = Default::default();
                repair
                    .save(row, &SnapshotRecord { sequence, taken, author, expires, locked_until, schedule });
            }
            Ok(())
        })
    }

    /// After the rest of the log, which must take and drop the snapshots that it did before: lets nothing expire in the damaged
    /// buckets. Their snapshots may be the only copies of what they have lost.
    pub(super) fn settle_snapshots(&mut self) -> Result<(), RowsError> {
        self.each(&Note::Snapshots.of(&[]), |repair, note, _| {
            repair.suspend_expiry(BucketId(u64::from_be_bytes(field(note, 2)?)), |_, _| Ok(true))
        })
    }

    /// Clears the expiries and pauses the schedules in the rows that `is_chosen`.
    fn suspend_expiry(
        &mut self,
        id: BucketId,
        is_chosen: fn(&Self, &[u8]) -> Result<bool, RowsError>,
    ) -> Result<(), RowsError> {
        self.each(&RowKind::Snapshot.of_bucket(id), |repair, row, value| {
            if is_chosen(repair, row)? || repair.damage.commits == LostCommits::Earlier {
                repair.save(row.to_vec(), &SnapshotRecord { expires: None, ..decode(row, value)? });
            }
            Ok(())
        })?;
        self.each(&RowKind::Schedule.of_bucket(id), |repair, row, value| {
            if is_chosen(repair, row)? {
                repair.save(row.to_vec(), &ScheduleRecord { is_paused: true, ..decode(row, value)? });
            }
            Ok(())
        })
    }

    fn derive_pins(&mut self, Bucket { id, record, .. }: &mut Bucket) -> Result<(), RowsError> {
        let id = *id;
        self.delete_under(&RowKind::Pin.of_bucket(id))?;
        if record.phase == BucketPhase::Sealed {
            self.delete_under(&RowKind::Snapshot.of_bucket(id))?;
        }
        self.each(&RowKind::Snapshot.of_bucket(id), |repair, row, value| {
            let name = keys::split_snapshot(row).ok_or_else(|| malformed(row))?;
            let snapshot: SnapshotRecord = decode(row, value)?;
            repair.pin(record, snapshot.sequence, keys::snapshot_pin(id, snapshot.sequence, name));
            Ok(())
        })?;
        // A stale row may lack a later lock or count, so that the rest of the log would drop too much.
        self.suspend_expiry(id, Self::is_stale)?;
        // Forks are newer than their sources, and so are repaired already.
        for (fork_id, fork) in forks(self.rows)?.into_iter().filter(|(_, it)| it.has_pin && it.source == id) {
            let filling: Option<BucketRecord> = load(self.rows, &keys::bucket(fork_id))?;
            if filling.is_some_and(|it| it.phase == BucketPhase::Filling) && record.phase == BucketPhase::Open
            {
                self.pin(record, fork.at, keys::fork_pin(id, fork.at, fork_id));
            } else {
                self.save(keys::fork(fork_id), &ForkRecord { has_pin: false, ..fork });
            }
        }
        Ok(())
    }

    fn pin(&mut self, record: &mut BucketRecord, at: Sequence, row: Vec<u8>) {
        record.sequence = record.sequence.max(at);
        record.snapshots.pins = record.snapshots.pins.saturating_add(1);
        record.snapshots.newest = record.snapshots.newest.max(at);
        self.rows.put(row, vec![1]);
    }

    fn derive_queue(
        &mut self,
        Bucket { id, record, is_in_doubt, .. }: &mut Bucket,
        has_lost_pins: bool,
    ) -> Result<(), RowsError> {
        let id = *id;
        self.delete_under(&RowKind::KeptQueue.of_bucket(id))?;
        self.each(&RowKind::Kept.of_bucket(id), |repair, row, value| {
            let (key, made) = keys::split_version(row).ok_or_else(|| malformed(row))?;
            let mut kept: KeptRecord = decode(row, value)?;
            if repair.is_known_deleted(row, &kept.version)? {
                kept = kept.erased();
                repair.save(row.to_vec(), &kept);
            }
            let (entry, queued) = (keys::kept_queue(id, kept.removed), Queued { key, made, kept });
            let is_duplicate = repair.has(&keys::version(id, &queued.key, made))? || repair.has(&entry)?;
            if is_duplicate || (has_lost_pins && !Showing::default().any(repair.rows, id, &queued)?) {
                repair.rows.delete(row.to_vec());
                // What a lost snapshot showed must not be released.
                return if is_duplicate { Ok(()) } else { repair.note_orphan(&record.name, queued) };
            }
            repair.rows.put(entry, row.to_vec());
            let (summary, kept) = (&mut record.snapshots, queued.kept);
            summary.kept.count += 1;
            summary.kept.bytes = summary.kept.bytes.wrapping_add(kept.bytes());
            summary.last_kept = summary.last_kept.max(kept.removed);
            record.sequence = record.sequence.max(kept.removed);
            // A mirror notes removals by its own clock, and would refuse its source's next dates.
            if record.mirror.role == Role::Primary || *is_in_doubt {
                record.last_modified = record.last_modified.max(kept.removed_at);
            }
            Ok(())
        })
    }

    /// Releases the source of a fork that the repair has opened.
    pub(super) fn unpin_source(&mut self, id: BucketId) -> Result<(), RowsError> {
        let fork: Option<ForkRecord> = load(self.rows, &keys::fork(id))?;
        let Some(fork) = fork.filter(|fork| fork.has_pin) else { return Ok(()) };
        let (source, pin) = (keys::bucket(fork.source), keys::fork_pin(fork.source, fork.at, id));
        if self.has(&pin)?
            && let Some(mut record) = load::<BucketRecord>(self.rows, &source)?
        {
            unpin(self.rows, (fork.source, &mut record.snapshots), fork.at, pin)?;
            self.save(source, &record);
        }
        self.save(keys::fork(id), &ForkRecord { has_pin: false, ..fork });
        Ok(())
    }
}
