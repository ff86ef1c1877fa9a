//! Executes commands.
//!
//! Every command leaves the rows consistent whatever its outcome: it is checked whole before its first write,
//! it settles the data that it names, and its outcome is kept until its deadline so that a retry changes nothing.

pub(crate) mod account_quota;
mod accounts;
pub(crate) mod attachments;
pub(crate) mod batch;
pub(crate) mod buckets;
mod changes;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod count_usage;
pub(crate) mod data;
pub(crate) mod deletions;
pub(crate) mod deliveries;
pub(crate) mod encryption;
mod expiry;
pub(crate) mod feed;
pub(crate) mod forks;
pub(crate) mod holds;
pub(crate) mod identities;
pub(crate) mod import;
pub(crate) mod jobs;
pub(crate) mod kept;
pub(crate) mod lifecycle;
pub(crate) mod locks;
pub(crate) mod losses;
pub(crate) mod mirrors;
pub(crate) mod objects;
pub(crate) mod past;
pub(crate) mod queues;
pub(crate) mod readers;
mod removal;
pub(crate) mod removals;
pub(crate) mod repairs;
pub(crate) mod replication;
pub(crate) mod snapshots;
pub(crate) mod staging;
pub(crate) mod stripes;
pub(crate) mod targets;
pub(crate) mod thin;
pub(crate) mod undo;
pub(crate) mod undo_jobs;
pub(crate) mod uploads;
pub(crate) mod usage;
mod versions;

pub(crate) use removal::{MfaCode, Removals};

use crate::change::Change;
use crate::command::{AdjustTime, Command};
use crate::keys;
use crate::outcome::{Done, Outcome, OutcomeRecord, Refusal};
use crate::records::{BucketPhase, BucketRecord, ChangeRecord, GroupRecord, Record, Role};
use crate::rows::{Rows, RowsError};
use crate::store::{load, open_bucket};
use esker_types::{BucketId, GroupId, Timestamp};

/// What handling a command gives: an outcome, or rows that can't be read.
pub(crate) type Applied = Result<Outcome, RowsError>;

/// Leaves a handler early with a refusal.
macro_rules! refuse {
    ($refusal:expr) => {
        return Ok(Err($refusal))
    };
}
pub(crate) use refuse;

/// What a check gave, or leaves a handler early with its refusal.
macro_rules! or_refuse {
    ($checked:expr) => {
        match $checked {
            Ok(value) => value,
            Err(refusal) => $crate::apply::refuse!(refusal),
        }
    };
}
pub(crate) use or_refuse;

/// One command in the middle of being applied.
pub(crate) struct Context<'a> {
    pub(crate) rows: &'a mut dyn Rows,
    pub(crate) group: GroupRecord,
    pub(crate) group_id: GroupId,
    pub(crate) command: &'a Command,
    pub(crate) removals: Removals,
    pub(crate) mfa_code: MfaCode,
    pub(crate) traces: past::Traces,
    /// The phase of the buckets that the command may change: filling if it is an import's, else open.
    pub(crate) phase: BucketPhase,
    /// Whether the command is a mirror's, and so changes only mirrors.
    pub(crate) is_mirroring: bool,
    /// The source's change that a mirror is applying.
    pub(crate) replayed: Option<ChangeRecord>,
    /// In a dry run, nothing expires after this time.
    expiry_limit: Option<Timestamp>,
    observer: &'a mut dyn FnMut(BucketId, Change<'_>),
}

impl Context<'_> {
    /// The incarnation, if this command may change it. This is the one place that keeps clients from changing a filling
    /// bucket or a mirror, and imports and mirrors from changing any other (import 35, changes 15).
    pub(crate) fn bucket(&self, bucket: BucketId) -> Result<Result<BucketRecord, Refusal>, RowsError> {
        Ok(self.bucket_in_phase(bucket)?.and_then(|record| match (record.mirror.role, self.is_mirroring) {
            (Role::Primary, true) => Err(Refusal::NotAMirror),
            (Role::FillingMirror | Role::Mirror, false) => Err(Refusal::BucketIsMirror),
            _ => Ok(record),
        }))
    }

    /// The same for a command about what each cluster has of its own, such as settings, snapshots and readers, which an open
    /// mirror takes too (changes 24).
    pub(crate) fn readable_bucket(
        &self,
        bucket: BucketId,
    ) -> Result<Result<BucketRecord, Refusal>, RowsError> {
        Ok(self.bucket_in_phase(bucket)?.and_then(|record| match record.mirror.role {
            Role::FillingMirror => Err(Refusal::MirrorFilling),
            Role::Primary | Role::Mirror => Ok(record),
        }))
    }

    fn bucket_in_phase(&self, bucket: BucketId) -> Result<Result<BucketRecord, Refusal>, RowsError> {
        Ok(match open_bucket(self.rows, bucket)? {
            None => Err(Refusal::NoSuchBucket),
            Some(record) if record.phase == self.phase => Ok(record),
            Some(record) if record.phase == BucketPhase::Filling => Err(Refusal::BucketFilling),
            Some(_) => Err(Refusal::BucketNotFilling),
        })
    }

    /// The incarnation, open or filling, for a command that leaves its contents and its configuration as they are.
    pub(crate) fn bucket_for_upkeep(&self, bucket: BucketId) -> Result<Option<BucketRecord>, RowsError> {
        open_bucket(self.rows, bucket)
    }

    /// Writes a row as the group's level has it.
    pub(crate) fn save<T: Record>(&mut self, key: Vec<u8>, record: &T) {
        self.rows.put_shared(key, record.written(self.group.level).share());
    }

    pub(crate) fn save_bucket(&mut self, bucket: BucketId, record: &BucketRecord) {
        self.save(keys::bucket(bucket), record);
    }

    /// The group's logical time, this command included. For dates and deadlines: it may come from a wrong clock.
    pub(crate) fn time(&self) -> Timestamp {
        self.group.time
    }

    /// The time for every decision that ends a lock or discards users' data. It leaves out unconfirmed jumps of the clock.
    pub(crate) fn expiry_time(&self) -> Timestamp {
        let time = self.group.clock().expiry_time();
        self.expiry_limit.map_or(time, |limit| time.min(limit))
    }
}

/// Applies one command to the rows of one group.
///
/// Deterministic: the rows and the command decide the outcome and the new rows. An error means that the rows
/// can't be read; then nothing may be committed and the replica must stop.
///
/// Not generic over the rows, like the other entry points: every caller would compile all handlers anew.
pub fn apply(rows: &mut dyn Rows, group: GroupId, command: &Command) -> Applied {
    apply_observed(rows, group, command, &mut |_, _| {})
}

/// Like [`apply`], and reports each change of a bucket, in order.
pub fn apply_observed(
    rows: &mut dyn Rows,
    group: GroupId,
    command: &Command,
    observer: &mut dyn FnMut(BucketId, Change<'_>),
) -> Applied {
    apply_until(rows, group, command, None, observer)
}

fn apply_until(
    rows: &mut dyn Rows,
    group: GroupId,
    command: &Command,
    expiry_limit: Option<Timestamp>,
    observer: &mut dyn FnMut(BucketId, Change<'_>),
) -> Applied {
    let outcome_key = keys::outcome(command.deadline, command.request);
    if let Some(OutcomeRecord(first)) = load(rows, &outcome_key)? {
        return Ok(first);
    }
    let mut record: GroupRecord = load(rows, keys::RowKind::Group.tag())?.unwrap_or_default();
    let before = record.clock();
    // If the clock really returns to the abandoned time, the leader commits one of these first.
    if before.is_abandoned(command.proposed_at)
        && !matches!(command.body.time_adjustment(), Some(AdjustTime::Tick | AdjustTime::Doubt(_)))
    {
        refuse!(Refusal::DeadlineTooLate);
    }
    record.set_clock(before.advanced(command.proposed_at));
    let mut context = Context {
        rows,
        group: record,
        group_id: group,
        command,
        removals: Removals::Allowed,
        mfa_code: MfaCode::Missing,
        traces: past::Traces::Written,
        phase: BucketPhase::Open,
        is_mirroring: false,
        replayed: None,
        expiry_limit,
        observer,
    };

    let in_time = context.time() <= command.deadline;
    let bounded = command.deadline <= command.proposed_at.plus_millis(Command::LIFETIME_MILLIS_MAX);
    let outcome = match (in_time, bounded) {
        (true, true) if command.body.level() > context.group.level => Err(Refusal::Malformed),
        (true, true) => command.body.apply(&mut context)?,
        (true, false) => Err(Refusal::DeadlineTooLate),
        (false, _) => Err(Refusal::Expired),
    };
    // Data of a command whose deadline is out of bounds is not settled: a copy of the command may come when it is
    // within them, after garbage would have been reclaimed. It stays unknown, and a sweep condemns it for good.
    if outcome.is_err() && bounded {
        settle_new_data(&mut context)?;
    }
    expiry::expire(&mut context, before)?;
    let record = context.group;
    context.save(keys::group(), &record);
    // A refusal of a late command repeats by itself, and one whose deadline is out of bounds would be kept too long.
    // One that moved the time past its own deadline would be kept for good.
    if context.time() <= command.deadline && bounded {
        context.save(outcome_key, &OutcomeRecord(outcome.clone()));
    }
    Ok(outcome)
}

/// A refused command's data has no user and never gets one: it is garbage from now on.
fn settle_new_data(context: &mut Context<'_>) -> Result<(), RowsError> {
    // One that names too much at once is refused again, and the orphan sweep finds its data.
    let data = context.command.body.new_data();
    data::discard(context, &data).map(|_| ())
}

/// Shorthand for a command that has nothing to tell.
pub(crate) fn done() -> Applied {
    Ok(Ok(Done::Nothing))
}
