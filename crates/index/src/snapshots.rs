//! What commands and queries both need to know of snapshots and forks.

use crate::clock::is_far_ahead;
use crate::keys::{self, RowKind};
use crate::mirrors;
use crate::past::{self, Version};
use crate::records::{
    BucketPhase, BucketRecord, ForkRecord, JobRecord, KeptRecord, OriginRecord, Record as _, RemovalRecord,
    ScheduleRecord, SnapshotRecord, SnapshotSummary,
};
use crate::rows::{ReadRows, Rows, RowsError};
use crate::store::{group_clock, jobs, load, records_under, rows_from, undo_jobs};
use esker_types::{BucketId, Moment, Sequence, SnapshotName, Timestamp};
use std::cmp::Reverse;
use std::collections::btree_map::{BTreeMap, Entry};

/// Most removals that are examined to prove that an earlier moment is whole.
const REMOVALS_EXAMINED_MAX: usize = 10_000;
/// How long a fork may wait for its job to be started.
const FORK_START_MILLIS: u64 = 2 * 60 * 1000;
/// How long a fork's job may be paused. One that is running stands still only while the cluster does.
const FORK_IDLE_MILLIS: u64 = 24 * 3600 * 1000;

/// A bucket's snapshots by name.
pub(crate) fn all(
    rows: &dyn ReadRows,
    bucket: BucketId,
) -> Result<Vec<(SnapshotName, SnapshotRecord)>, RowsError> {
    records_under(rows, &RowKind::Snapshot.of_bucket(bucket), keys::split_snapshot)
}

/// A bucket's schedules by name.
pub(crate) fn schedules(
    rows: &dyn ReadRows,
    bucket: BucketId,
) -> Result<Vec<(SnapshotName, ScheduleRecord)>, RowsError> {
    records_under(rows, &RowKind::Schedule.of_bucket(bucket), keys::split_snapshot)
}

/// All forks of the group.
pub(crate) fn forks(rows: &dyn ReadRows) -> Result<Vec<(BucketId, ForkRecord)>, RowsError> {
    records_under(rows, RowKind::Fork.tag(), |row| RowKind::Fork.bucket_of(row))
}

/// Up to `most` pinned sequences from this one on, ascending. A sequence appears once for each of its pins.
pub(crate) fn pins_from(
    rows: &dyn ReadRows,
    bucket: BucketId,
    from: Sequence,
    most: usize,
) -> Result<Vec<Sequence>, RowsError> {
    let found = rows_from(rows, &RowKind::Pin.of_bucket(bucket), &keys::pins_from(bucket, from), most)?;
    let sequence = |row: &[u8]| keys::split_sequence(row).ok_or_else(|| RowsError::corrupt(row, "bad pin"));
    found.iter().map(|(row, _)| sequence(row)).collect()
}

/// Deletes the row of a pin, and has all that it may have shown examined again. The caller saves the bucket.
pub(crate) fn unpin(
    rows: &mut dyn Rows,
    (bucket, summary): (BucketId, &mut SnapshotSummary),
    at: Sequence,
    row: Vec<u8>,
) -> Result<(), RowsError> {
    summary.pins =
        summary.pins.checked_sub(1).ok_or_else(|| RowsError::corrupt(&row, "more pins than counted"))?;
    rows.delete(row);
    summary.examined = summary.examined.min(at);
    if at == summary.newest {
        summary.newest = pins_from(rows, bucket, Sequence(0), usize::MAX)?.pop().unwrap_or_default();
    }
    summary.reset_if_empty();
    Ok(())
}

/// Whether a snapshot or a filling fork pins this sequence, or it lies in the period for which a mirror keeps everything.
pub(crate) fn is_pinned(
    rows: &dyn ReadRows,
    (bucket, record): (BucketId, &BucketRecord),
    at: Sequence,
) -> Result<bool, RowsError> {
    let is_kept =
        mirrors::keeping(rows, (bucket, record))?.is_some_and(|it| (it.from..=record.sequence).contains(&at));
    Ok(is_kept || (record.snapshots.keeps(at) && pins_from(rows, bucket, at, 1)? == [at]))
}

/// Whether every version that was current at this sequence is still stored, and will stay so once it is pinned (snapshots 3).
pub(crate) fn is_whole(
    rows: &dyn ReadRows,
    (bucket, record): (BucketId, &BucketRecord),
    at: Sequence,
) -> Result<bool, RowsError> {
    if at == record.sequence || is_pinned(rows, (bucket, record), at)? {
        return Ok(true);
    }
    let is_exact = past::begins(rows, bucket, record)?.is_some_and(|past| past.exact_from <= at);
    if !is_exact || at > record.sequence || record.boundary.is_some_and(|boundary| at < boundary) {
        return Ok(false);
    }
    let (prefix, start) = (RowKind::Removal.of_bucket(bucket), keys::removal(bucket, Sequence(at.0 + 1)));
    let later = rows_from(rows, &prefix, &start, REMOVALS_EXAMINED_MAX + 1)?;
    for (row, value) in &later {
        let removal = RemovalRecord::decode(value.clone())
            .map_err(|error| RowsError::corrupt(row, error.to_string()))?;
        if removal.made <= at && at < removal.exact_from {
            return Ok(false);
        }
    }
    Ok(later.len() <= REMOVALS_EXAMINED_MAX)
}

/// A kept version, found through the queue.
pub(crate) struct Queued {
    pub(crate) key: Vec<u8>,
    pub(crate) made: Sequence,
    pub(crate) kept: KeptRecord,
}

/// Up to `most` of the kept versions that were removed after this sequence, in the order of their removals.
pub(crate) fn queued_after(
    rows: &dyn ReadRows,
    bucket: BucketId,
    after: Sequence,
    most: usize,
) -> Result<Vec<Queued>, RowsError> {
    let start = keys::kept_queue(bucket, Sequence(after.0.saturating_add(1)));
    let entries = rows_from(rows, &RowKind::KeptQueue.of_bucket(bucket), &start, most)?;
    let queued = |(entry, row): (Vec<u8>, bytes::Bytes)| {
        let missing = || RowsError::corrupt(&entry, "the kept version is missing");
        let (key, made) = keys::split_version(&row).ok_or_else(missing)?;
        Ok(Queued { key, made, kept: load(rows, &row)?.ok_or_else(missing)? })
    };
    entries.into_iter().map(queued).collect()
}

/// Finds the pins that show kept versions. It remembers what each pin shows of a key, because that lookup steps over the
/// tombstones of the key's released versions, and releasing or erasing a version does not change the answer.
#[derive(Default)]
pub(crate) struct Showing(BTreeMap<(Vec<u8>, Sequence), Option<Lifetime>>);

/// The sequences that made a version and removed it.
type Lifetime = (Sequence, Option<Sequence>);

impl Showing {
    /// The first pinned sequence from `from` on at which a kept version is its key's current one (snapshots 9).
    pub(crate) fn first(
        &mut self,
        rows: &dyn ReadRows,
        bucket: BucketId,
        Queued { key, made, kept }: &Queued,
        from: Sequence,
    ) -> Result<Option<Sequence>, RowsError> {
        let mut from = from.max(*made);
        while let Some(at) = pins_from(rows, bucket, from, 1)?.pop().filter(|at| *at < kept.removed) {
            let shown = match self.0.entry((key.clone(), at)) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) => *new.insert(past::pinned_state(rows, bucket, key, at)?.map(lifetime)),
            };
            from = match shown {
                Some((shown, _)) if shown == *made => return Ok(Some(at)),
                // A newer version hides this one from all pins until it is removed itself.
                Some((_, Some(removed))) => removed,
                Some((_, None)) | None => break,
            };
        }
        Ok(None)
    }

    /// Whether any pin shows a kept version.
    pub(crate) fn any(
        &mut self,
        rows: &dyn ReadRows,
        bucket: BucketId,
        queued: &Queued,
    ) -> Result<bool, RowsError> {
        Ok(self.first(rows, bucket, queued, Sequence(0))?.is_some())
    }
}

fn lifetime((made, version): (Sequence, Version)) -> Lifetime {
    match version {
        Version::Present(_) => (made, None),
        Version::Kept(kept) => (made, Some(kept.removed)),
        Version::Removed(gone) => (made, Some(gone.removed)),
    }
}

/// The sequences that unfinished undo jobs return to. Their snapshots can't be dropped (snapshots 10).
pub(crate) fn undo_goals(rows: &dyn ReadRows, bucket: BucketId) -> Result<Vec<Moment>, RowsError> {
    let unfinished = undo_jobs(rows, bucket)?.into_iter().filter(|job| !job.state.has_ended());
    Ok(unfinished.map(|job| job.spec.goal.moment()).collect())
}

/// The snapshots that have expired or that their schedules no longer count, and that nothing holds (snapshots 4, 6).
pub(crate) fn expired(
    rows: &dyn ReadRows,
    bucket: BucketId,
    now: Timestamp,
) -> Result<Vec<(SnapshotName, SnapshotRecord)>, RowsError> {
    let (mut snapshots, schedules) = (all(rows, bucket)?, schedules(rows, bucket)?);
    let mut counted = BTreeMap::new();
    let has_room = snapshots.len() < usize::from(SnapshotRecord::PER_BUCKET_MAX);
    let clock = group_clock(rows)?;
    snapshots.sort_by_key(|(name, snapshot)| Reverse((clock.corrected(snapshot.taken), *name)));
    snapshots.retain(|(_, snapshot)| {
        let own = schedules.iter().find(|(name, own)| Some(*name) == snapshot.schedule && !own.is_paused);
        let is_surplus = own.is_some_and(|(name, ScheduleRecord { schedule, .. })| {
            let rank = counted.entry(*name).or_insert(0);
            *rank += 1;
            // Each leap of the time opens a further slot, whose snapshot must not displace an earlier one ahead of its turn.
            let span_millis = u64::from(schedule.count) * u64::from(schedule.every_seconds) * 1000;
            // Those dated in unconfirmed time rotate as usual, or they would pile up in a store that is often switched off.
            let turn = schedule.slot(snapshot.taken).plus_millis(span_millis);
            let is_early = now < turn && !is_far_ahead(snapshot.taken, now);
            *rank > schedule.count && !(is_early && has_room && clock.has_leapt_since(snapshot.taken))
        });
        (is_surplus || snapshot.expires.is_some_and(|time| time <= now)) && !snapshot.is_locked(now)
    });
    if !snapshots.is_empty() {
        let goals = undo_goals(rows, bucket)?;
        snapshots.retain(|(_, snapshot)| !goals.contains(&Moment::Sequence(snapshot.sequence)));
    }
    Ok(snapshots)
}

/// Whether a bucket is a fork that has expired or will never be complete (snapshots 13, 14).
pub(crate) fn is_fork_over(
    rows: &dyn ReadRows,
    (bucket, record): (BucketId, &BucketRecord),
    now: Timestamp,
) -> Result<bool, RowsError> {
    // A fork of this one may still be filling.
    if !record.is_imported() || record.snapshots.pins > 0 {
        return Ok(false);
    }
    let fork: Option<ForkRecord> = load(rows, &keys::fork(bucket))?;
    // Only a repair can have given it a lock, and then it must not lose its versions.
    if fork.and_then(|fork| fork.expires).is_some_and(|time| time <= now) && record.lock.is_none() {
        return Ok(true);
    }
    let origin: Option<OriginRecord> = load(rows, &keys::origin(bucket))?;
    let origin = origin.map(|record| record.origin).filter(|origin| origin.forked_from().is_some());
    let Some(origin) = origin.filter(|_| record.phase == BucketPhase::Filling) else { return Ok(false) };
    let fills = |job: &JobRecord| job.spec.bucket == Some(bucket) && job.spec.kind == ForkRecord::JOB_KIND;
    let job = |kind| Ok(jobs::all(rows, kind)?.into_iter().find(fills));
    Ok(match job(RowKind::Job)? {
        Some(job) => job.paused_since().is_some_and(|since| since.plus_millis(FORK_IDLE_MILLIS) <= now),
        None => origin.created.plus_millis(FORK_START_MILLIS) <= now || job(RowKind::EndedJob)?.is_some(),
    })
}
