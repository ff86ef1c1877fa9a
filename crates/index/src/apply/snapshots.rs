//! Taking, locking, scheduling and dropping snapshots (snapshots 1 to 6). None of it takes a sequence.

use super::{Applied, Context, MfaCode, done, forks, kept, or_refuse, refuse};
use crate::command::{ChangeSnapshots, SnapshotChange};
use crate::erase::ErasePlan;
use crate::keys;
use crate::outcome::{Done, Refusal, Step};
use crate::records::{BucketRecord, Schedule, ScheduleRecord, SnapshotRecord};
use crate::rows::RowsError;
use crate::snapshots::{all, expired, is_whole, schedules, undo_goals, unpin};
use crate::store::load;
use esker_types::{BucketId, FormatLevel, MfaDelete, Moment, Sequence, SnapshotName, Timestamp};

/// Most snapshots that one command drops.
const EXPIRED_MAX: usize = 100;

type Bucket = (BucketId, BucketRecord);

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeSnapshots) -> Applied {
    let (id, now) = (command.bucket, context.time());
    let bucket = (id, or_refuse!(context.readable_bucket(id)?));
    match &command.change {
        SnapshotChange::Take { name, at, keep_seconds, lock_seconds, author } => {
            let snapshot = SnapshotRecord {
                sequence: at.unwrap_or(bucket.1.sequence),
                taken: now,
                author: author.clone(),
                expires: keep_seconds.map(|seconds| after(now, seconds)),
                locked_until: lock_seconds.map(|seconds| after(now, seconds)),
                schedule: None,
            };
            take(context, bucket, *name, &snapshot)
        }
        SnapshotChange::Lock { name, seconds } => lock(context, id, *name, after(now, *seconds)),
        SnapshotChange::Drop(name) => drop_named(context, bucket, *name),
        SnapshotChange::Erase(key) => {
            let plan = ErasePlan::make(context.rows, (id, &bucket.1), key.as_bytes())?;
            kept::erase(context, bucket, key, &plan)
        }
        SnapshotChange::ErasePlanned(key, plan) => kept::erase(context, bucket, key, plan),
        SnapshotChange::Schedule { name, schedule, may_drop, author } => {
            let record = schedule.map(|schedule| ScheduleRecord {
                schedule,
                author: author.clone(),
                since: now,
                last_slot: Timestamp(0),
                is_paused: false,
            });
            set_schedule(context, bucket, *name, record, may_drop.then_some(MayDrop))
        }
        SnapshotChange::TakeScheduled { schedule, slot, name } => {
            take_scheduled(context, bucket, (*schedule, *slot), *name)
        }
        SnapshotChange::Expire => expire(context, bucket),
    }
}

pub(super) fn after(now: Timestamp, seconds: u32) -> Timestamp {
    now.plus_millis(u64::from(seconds) * 1000)
}

/// Whatever may give up kept versions needs a code under MFA delete (snapshots 5).
pub(super) fn check_mfa(context: &Context<'_>, bucket: &BucketRecord) -> Result<(), Refusal> {
    match (bucket.mfa_delete, context.mfa_code) {
        (Some(MfaDelete::Enabled), MfaCode::Missing) => Err(Refusal::NeedsMfaCode),
        _ => Ok(()),
    }
}

/// Writes the row of a pin. Saves the bucket.
pub(super) fn pin(
    context: &mut Context<'_>,
    (id, mut bucket): Bucket,
    at: Sequence,
    row: Vec<u8>,
) -> Result<(), RowsError> {
    let charged = bucket.charged_bytes();
    let summary = &mut bucket.snapshots;
    if summary.kept.count == 0 {
        // The queue has only tombstones up to here.
        (summary.examined, summary.last_kept) = (bucket.sequence, bucket.sequence);
    }
    (summary.pins, summary.newest) = (summary.pins + 1, summary.newest.max(at));
    context.rows.put(row, vec![1]);
    context.save_bucket(id, &bucket);
    kept::recharge(context, &bucket, charged)
}

/// Deletes the row of a pin. Saves the bucket.
pub(super) fn remove_pin(
    context: &mut Context<'_>,
    (id, bucket): (BucketId, &mut BucketRecord),
    at: Sequence,
    row: Vec<u8>,
) -> Result<(), RowsError> {
    let charged = bucket.charged_bytes();
    unpin(context.rows, (id, &mut bucket.snapshots), at, row)?;
    context.save_bucket(id, bucket);
    kept::recharge(context, bucket, charged)
}

fn take(
    context: &mut Context<'_>,
    (id, bucket): Bucket,
    name: SnapshotName,
    snapshot: &SnapshotRecord,
) -> Applied {
    or_refuse!(forks::check_lasting(context, (id, &bucket))?);
    let (row, at) = (keys::snapshot(id, name), snapshot.sequence);
    if context.rows.get(&row)?.is_some() {
        refuse!(Refusal::SnapshotExists);
    }
    if !is_whole(context.rows, (id, &bucket), at)? {
        refuse!(Refusal::MomentNotWhole);
    }
    let most = SnapshotRecord::PER_BUCKET_MAX;
    if bucket.snapshots.pins >= most && all(context.rows, id)?.len() >= usize::from(most) {
        refuse!(Refusal::TooManySnapshots);
    }
    pin(context, (id, bucket), at, keys::snapshot_pin(id, at, name))?;
    context.save(row, snapshot);
    done()
}

fn lock(context: &mut Context<'_>, id: BucketId, name: SnapshotName, until: Timestamp) -> Applied {
    let row = keys::snapshot(id, name);
    let Some(snapshot) = load::<SnapshotRecord>(context.rows, &row)? else {
        refuse!(Refusal::NoSuchSnapshot)
    };
    if snapshot.is_locked(until) {
        refuse!(Refusal::SnapshotLocked);
    }
    context.save(row, &SnapshotRecord { locked_until: Some(until), ..snapshot });
    done()
}

fn drop_named(context: &mut Context<'_>, (id, mut bucket): Bucket, name: SnapshotName) -> Applied {
    let Some(snapshot) = load::<SnapshotRecord>(context.rows, &keys::snapshot(id, name))? else {
        refuse!(Refusal::NoSuchSnapshot)
    };
    if snapshot.is_locked(context.expiry_time()) {
        refuse!(Refusal::SnapshotLocked);
    }
    or_refuse!(check_mfa(context, &bucket));
    if undo_goals(context.rows, id)?.contains(&Moment::Sequence(snapshot.sequence)) {
        refuse!(Refusal::SnapshotInUse);
    }
    delete(context, (id, &mut bucket), name, snapshot.sequence)?;
    done()
}

fn delete(
    context: &mut Context<'_>,
    (id, bucket): (BucketId, &mut BucketRecord),
    name: SnapshotName,
    at: Sequence,
) -> Result<(), RowsError> {
    context.rows.delete(keys::snapshot(id, name));
    remove_pin(context, (id, bucket), at, keys::snapshot_pin(id, at, name))
}

fn expire(context: &mut Context<'_>, (id, mut bucket): Bucket) -> Applied {
    let due = expired(context.rows, id, context.expiry_time())?;
    for (name, snapshot) in due.iter().take(EXPIRED_MAX) {
        delete(context, (id, &mut bucket), *name, snapshot.sequence)?;
    }
    Ok(Ok(Done::Step(if due.len() > EXPIRED_MAX { Step::More } else { Step::Finished })))
}

/// The sender may drop snapshots.
struct MayDrop;

fn set_schedule(
    context: &mut Context<'_>,
    (id, bucket): Bucket,
    name: SnapshotName,
    new: Option<ScheduleRecord>,
    may_drop: Option<MayDrop>,
) -> Applied {
    let existing = schedules(context.rows, id)?;
    let old = existing.iter().find(|(other, _)| *other == name).map(|(_, old)| old);
    // Setting the same schedule again changes only its author, which resumes one whose author was removed.
    let takes_over = may_drop.is_some() && context.group.level >= FormatLevel::Six;
    match (&new, old) {
        (None, None) => refuse!(Refusal::NoSuchSchedule),
        (Some(new), _)
            if !new.schedule.is_valid() || name.as_str().len() > SnapshotName::SCHEDULE_BYTES_MAX =>
        {
            refuse!(Refusal::Malformed)
        }
        (Some(new), Some(old)) if new.schedule == old.schedule && !old.is_paused && !takes_over => {
            return done();
        }
        (Some(_), None) if existing.len() >= Schedule::PER_BUCKET_MAX => refuse!(Refusal::TooManySnapshots),
        _ => {}
    }
    or_refuse!(forks::check_lasting(context, (id, &bucket))?);
    // Any change could rotate snapshots out sooner or stop new ones, and so could a new schedule with an earlier one's name.
    if old.is_some() || all(context.rows, id)?.iter().any(|(_, snapshot)| snapshot.schedule == Some(name)) {
        or_refuse!(may_drop.ok_or(Refusal::ScheduleExists));
        or_refuse!(check_mfa(context, &bucket));
    }
    let (row, last_slot) = (keys::schedule(id, name), old.map_or(Timestamp(0), |old| old.last_slot));
    match new {
        Some(new) => context.save(row, &ScheduleRecord { last_slot, ..new }),
        None => context.rows.delete(row),
    }
    done()
}

fn take_scheduled(
    context: &mut Context<'_>,
    bucket: Bucket,
    (schedule, slot): (SnapshotName, Timestamp),
    name: SnapshotName,
) -> Applied {
    let (row, now) = (keys::schedule(bucket.0, schedule), context.time());
    let record: Option<ScheduleRecord> = load(context.rows, &row)?;
    let Some(record) = record.filter(|record| !record.is_paused && record.open_slot(now) == Some(slot))
    else {
        refuse!(Refusal::PreconditionFailed)
    };
    let snapshot = SnapshotRecord {
        sequence: bucket.1.sequence,
        taken: now,
        author: record.author.clone(),
        expires: None,
        locked_until: record.schedule.lock_seconds.map(|seconds| after(now, seconds)),
        schedule: Some(schedule),
    };
    let existing: Option<SnapshotRecord> = load(context.rows, &keys::snapshot(bucket.0, name))?;
    // A schedule that was removed and set again has served this slot already. Somebody else's snapshot does not count.
    if existing.is_none_or(|existing| existing.schedule != Some(schedule)) {
        or_refuse!(take(context, bucket, name, &snapshot)?);
    }
    context.save(row, &ScheduleRecord { last_slot: slot, ..record });
    done()
}
