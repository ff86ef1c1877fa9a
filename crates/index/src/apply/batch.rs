//! The life of a batch job (jobs-events 19, 20, 25).

use super::{Applied, Context, accounts, done, or_refuse, refuse};
use crate::command::{BatchChange, ChangeBatchJob, CreateBatchJob};
use crate::keys::{self, RowKind};
use crate::outcome::{Done, Refusal, Step};
use crate::records::{
    BatchDefinition, BatchFailure, BatchId, BatchJob, BatchProgress, BatchStatus as Status, BatchWindow,
    Record as _,
};
use crate::rows::RowsError;
use crate::store::jobs::batch_failures;
use crate::store::load;
use esker_types::{GroupId, Timestamp};
use std::ops::ControlFlow;

/// Once this many tasks are settled, a job fails if more than half of them did.
const FAILURE_SAMPLE: u64 = 1_000;
/// How many rows of failed tasks one command removes.
const REMOVED_PER_STEP: usize = 500;
/// How many windows are checked for their age when one is added.
const WINDOWS_CHECKED: usize = 16;
/// Covers how far a further group's expiry time is behind group 0's if they date a jump differently.
const EXPIRY_LAG_MILLIS: u64 = 86_400_000;

pub(crate) fn create(context: &mut Context<'_>, command: &CreateBatchJob) -> Applied {
    let CreateBatchJob { id, operation, description, priority, definition } = command.clone();
    if accounts::is_removed(context, &format!("{:012}", id.account))? {
        refuse!(Refusal::AccountRemoved);
    }
    match load::<BatchDefinition>(context.rows, &keys::batch_definition(id))? {
        Some(first) if first.document == definition.document => return done(),
        Some(_) => refuse!(Refusal::BatchTokenReused),
        None => {}
    }
    let job = BatchJob {
        id,
        operation,
        description,
        priority,
        created: context.time(),
        status: Status::New,
        since: context.time(),
        reason: String::new(),
        failures: Vec::new(),
        progress: BatchProgress::default(),
        failure_rows_from: None,
        holder: 0,
        leased_until: Timestamp(0),
    };
    context.save(keys::batch_definition(id), &definition);
    context.save(keys::batch_queue(&job), &id);
    context.save(keys::batch_job(id), &job);
    done()
}

/// Applies a task's command, and settles the task if it succeeds.
pub(crate) fn task(
    context: &mut Context<'_>,
    id: BatchId,
    task: u64,
    command: impl FnOnce(&mut Context<'_>) -> Applied,
) -> Applied {
    if context.group_id != GroupId::DIRECTORY {
        return task_in_window(context, id, task, command);
    }
    let row = keys::batch_job(id);
    let Some(before) = load::<BatchJob>(context.rows, &row)? else { refuse!(Refusal::NoSuchBatchJob) };
    let mut job = before.clone();
    or_refuse!(settle(&mut job, task));
    let outcome = command(context)?;
    if outcome.is_ok() {
        save(context, &before, job);
    }
    Ok(outcome)
}

/// The same in a further group, which does not have the job (scale 8).
fn task_in_window(
    context: &mut Context<'_>,
    id: BatchId,
    task: u64,
    command: impl FnOnce(&mut Context<'_>) -> Applied,
) -> Applied {
    let row = keys::batch_window(id);
    let before = load::<BatchWindow>(context.rows, &row)?.filter(|window| is_valid(context, *window));
    if before.is_some_and(|window| window.has(task)) {
        refuse!(Refusal::BatchTaskSettled);
    }
    let outcome = command(context)?;
    if outcome.is_ok() {
        if before.is_none() {
            forget_windows(context, &row)?;
        }
        context.save(row, &before.unwrap_or_default().with(task, context.time()));
    }
    Ok(outcome)
}

/// A window must survive a jump of the clock, but not its job, which goes by group 0's expiry time: a new job with the same id
/// would skip its tasks.
fn is_valid(context: &Context<'_>, window: BatchWindow) -> bool {
    // Not the context's expiry time, with which a dry run would hold back tasks.
    let clock = context.group.clock();
    let now = clock.expiry_time().plus_millis(EXPIRY_LAG_MILLIS).min(clock.time);
    window.is_valid(now)
}

/// Removes the old windows among those that follow a new one. Job ids are random, so each gets its turn.
fn forget_windows(context: &mut Context<'_>, new: &[u8]) -> Result<(), RowsError> {
    let end = keys::prefix_end(RowKind::BatchWindow.tag());
    let (mut old, mut seen) = (Vec::new(), 0);
    context.rows.scan(new, &end, &mut |row, value| {
        if BatchWindow::decode(value.clone()).is_ok_and(|window| !is_valid(context, window)) {
            old.push(row.to_vec());
        }
        seen += 1;
        if seen < WINDOWS_CHECKED { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    old.into_iter().for_each(|row| context.rows.delete(row));
    Ok(())
}

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeBatchJob) -> Applied {
    let (id, row) = (command.id, keys::batch_job(command.id));
    let Some(before) = load::<BatchJob>(context.rows, &row)? else { refuse!(Refusal::NoSuchBatchJob) };
    let mut job = or_refuse!(changed(before.clone(), &command.change, context));
    match &command.change {
        BatchChange::Tags(tags) => {
            let row = keys::batch_definition(id);
            let definition: Option<BatchDefinition> = load(context.rows, &row)?;
            let definition = definition.ok_or_else(|| RowsError::corrupt(&row, "a job has no definition"))?;
            context.save(row, &BatchDefinition { tags: tags.clone(), ..definition });
        }
        BatchChange::TaskFailed(task, failure) => context.save(keys::batch_failure(id, *task), failure),
        BatchChange::Expire if before.status.is_final() => {
            let Some(from) = job.failure_rows_from else {
                for row in [row, keys::batch_definition(id), keys::batch_queue(&before)] {
                    context.rows.delete(row);
                }
                return done();
            };
            let removed = batch_failures(context.rows, id, from, REMOVED_PER_STEP)?;
            job.failure_rows_from = removed.get(REMOVED_PER_STEP - 1).map(|(task, _)| task + 1);
            for (task, _) in removed {
                context.rows.delete(keys::batch_failure(id, task));
            }
        }
        BatchChange::TaskDone(_) => {
            let step = if job.status == Status::Active { Step::More } else { Step::Finished };
            save(context, &before, job);
            return Ok(Ok(Done::Step(step)));
        }
        _ => {}
    }
    save(context, &before, job);
    done()
}

/// The job after a change: the table of its transitions.
fn changed(mut job: BatchJob, change: &BatchChange, context: &Context<'_>) -> Result<BatchJob, Refusal> {
    use Status::*;
    let (now, is_due) = (context.time(), job.due() <= context.expiry_time());
    match (change, job.status) {
        (BatchChange::Lease(holder), status) if job.is_free_for(*holder, now) => {
            (job.holder, job.leased_until) = (*holder, now.plus_millis(BatchJob::LEASE_MILLIS));
            job.status = match status {
                New => Preparing,
                Ready => Active,
                other => other,
            };
        }
        (BatchChange::Prepared { total: total @ 1.., needs_confirmation }, Preparing) => {
            job.progress.total = *total;
            job.status = if *needs_confirmation { Suspended } else { Ready };
        }
        (BatchChange::Confirm(reason), Suspended) => (job.status, job.reason) = (Ready, reason.clone()),
        (BatchChange::Cancel(reason), New | Preparing | Suspended | Ready) => {
            (job.status, job.reason) = (Cancelled, reason.clone());
        }
        (BatchChange::Cancel(reason), Active) => (job.status, job.reason) = (Cancelling, reason.clone()),
        (BatchChange::Priority(priority), _) => job.priority = *priority,
        (BatchChange::Tags(_), _) => {}
        (BatchChange::TaskFailed(task, _), _) => {
            job.progress.failed += 1;
            job.failure_rows_from = Some(0);
            settle(&mut job, *task)?;
        }
        // The job was stopped while the task ran, and its report should still have it.
        (BatchChange::TaskDone(task), Cancelling | Failing) if !job.progress.is_settled(*task) => {
            job.progress = job.progress.with(*task).ok_or(Refusal::Malformed)?;
        }
        (BatchChange::TaskDone(task), _) => settle(&mut job, *task)?,
        (BatchChange::Fail(failure), status @ (Preparing | Active)) => {
            job.failures.push(failure.clone());
            job.status = if status == Active { Failing } else { Failed };
        }
        (BatchChange::Finish(failure), status @ (Completing | Cancelling | Failing)) => {
            job.failures.extend(failure.clone());
            job.status = match status {
                Cancelling => Cancelled,
                _ if job.failures.is_empty() => Complete,
                _ => Failed,
            };
        }
        (BatchChange::Expire, Suspended) if is_due => {
            job.failures.push(failure("NotConfirmed", "The job was not confirmed within 30 days."));
            job.status = Failed;
        }
        (BatchChange::Expire, Complete | Cancelled | Failed) if is_due => {}
        _ => return Err(Refusal::WrongBatchStatus),
    }
    Ok(job)
}

/// Settles a task, and stops the job if it was the last one or too many have failed.
fn settle(job: &mut BatchJob, task: u64) -> Result<(), Refusal> {
    if job.status != Status::Active {
        return Err(Refusal::WrongBatchStatus);
    }
    if job.progress.is_settled(task) {
        return Err(Refusal::BatchTaskSettled);
    }
    job.progress = job.progress.with(task).ok_or(Refusal::Malformed)?;
    let settled = job.progress.settled();
    if settled >= FAILURE_SAMPLE && job.progress.failed > settled / 2 {
        job.failures.push(failure("TaskFailureThresholdExceeded", "More than half of the tasks failed."));
        job.status = Status::Failing;
    } else if settled == job.progress.total {
        job.status = Status::Completing;
    }
    Ok(())
}

fn failure(code: &str, message: &str) -> BatchFailure {
    BatchFailure { status: 400, code: code.to_owned(), message: message.to_owned() }
}

/// Writes a job, and moves it in the queue if need be.
fn save(context: &mut Context<'_>, before: &BatchJob, mut job: BatchJob) {
    if job.status != before.status {
        job.since = context.time();
    }
    let (old, new) = (keys::batch_queue(before), keys::batch_queue(&job));
    if old != new {
        context.rows.delete(old);
        context.save(new, &job.id);
    }
    context.save(keys::batch_job(job.id), &job);
}
