//! The life of a job. Unfinished and ended jobs are separate kinds of rows, so that finding work reads no history.

use super::{Applied, Context, done, refuse};
use crate::command::{JobStep, StartJob};
use crate::keys::{self, RowKind};
use crate::outcome::{Done, Refusal};
use crate::records::{JobId, JobRecord, JobState};
use crate::rows::RowsError;
use crate::store::jobs::all;
use crate::store::load;
use bytes::Bytes;
use esker_types::BucketId;

pub(crate) fn start(context: &mut Context<'_>, command: &StartJob) -> Applied {
    let StartJob { job: id, spec, secret } = command.clone();
    if secret.as_ref().is_some_and(|secret| secret.len() > JobRecord::SECRET_BYTES_MAX) {
        refuse!(Refusal::Malformed);
    }
    if let Some(bucket) = spec.bucket
        && context.bucket_for_upkeep(bucket)?.is_none()
    {
        refuse!(Refusal::NoSuchBucket);
    }
    let unfinished = all(context.rows, RowKind::Job)?;
    if unfinished.iter().any(|job| job.id == id) || context.rows.get(&keys::ended_job(id))?.is_some() {
        refuse!(Refusal::JobChanged);
    }
    let own = unfinished.iter().filter(|job| job.spec.owner == spec.owner).count();
    if own >= JobRecord::OWN_UNFINISHED_MAX || unfinished.len() >= JobRecord::UNFINISHED_MAX {
        refuse!(Refusal::QuotaExceeded);
    }
    let job = JobRecord {
        id,
        spec,
        state: JobState::Running,
        revision: 0,
        created: context.time(),
        updated: context.time(),
        cursor: String::new(),
        changed: 0,
        failed: 0,
        failures: Vec::new(),
        secret,
    };
    save(context, job)?;
    done()
}

/// Applies a command only if the job is as the step saw it, and records the step if the command succeeds.
pub(crate) fn step(
    context: &mut Context<'_>,
    step: &JobStep,
    command: impl FnOnce(&mut Context<'_>) -> Applied,
) -> Applied {
    let job = running(context, step.job)?;
    let Some(mut job) = job.filter(|job| job.revision == step.revision) else { refuse!(Refusal::JobChanged) };
    let outcome = command(context)?;
    let refused = match &outcome {
        Ok(Done::Batch { outcomes }) => outcomes.iter().filter(|outcome| outcome.is_err()).count() as u64,
        Ok(_) => 0,
        Err(_) => return Ok(outcome),
    };
    job.changed = job.changed.saturating_add(step.changed.saturating_sub(refused));
    if let Some(end) = &step.end {
        end.failures.iter().for_each(|(item, reason)| job.add_failure(item, reason));
        job.revision += 1;
        match &end.next {
            Some(next) => job.cursor.clone_from(next),
            None => job.state = JobState::Done,
        }
    }
    save(context, job)?;
    Ok(outcome)
}

pub(crate) fn renew(context: &mut Context<'_>, id: JobId) -> Applied {
    let Some(job) = running(context, id)? else { refuse!(Refusal::JobChanged) };
    save(context, job)?;
    done()
}

pub(crate) fn set_state(
    context: &mut Context<'_>,
    id: JobId,
    revision: Option<u64>,
    state: &JobState,
    creator: Option<&Bytes>,
) -> Applied {
    if *state == JobState::Done {
        refuse!(Refusal::Malformed);
    }
    let job: Option<JobRecord> = load(context.rows, &keys::job(id))?;
    let Some(mut job) = job.filter(|job| revision.is_none_or(|seen| seen == job.revision)) else {
        refuse!(Refusal::JobChanged)
    };
    if let Some(creator) = creator {
        job.spec.creator = creator.clone();
    }
    (job.state, job.revision) = (state.clone(), job.revision + 1);
    save(context, job)?;
    done()
}

/// Cancels the jobs of a bucket that is being removed.
pub(super) fn cancel_all(context: &mut Context<'_>, bucket: BucketId) -> Result<(), RowsError> {
    for job in all(context.rows, RowKind::Job)?.into_iter().filter(|job| job.spec.bucket == Some(bucket)) {
        save(context, JobRecord { state: JobState::Cancelled, revision: job.revision + 1, ..job })?;
    }
    Ok(())
}

fn running(context: &Context<'_>, id: JobId) -> Result<Option<JobRecord>, RowsError> {
    let job: Option<JobRecord> = load(context.rows, &keys::job(id))?;
    Ok(job.filter(|job| job.state == JobState::Running))
}

fn save(context: &mut Context<'_>, mut job: JobRecord) -> Result<(), RowsError> {
    job.updated = context.time();
    if !job.state.has_ended() {
        context.save(keys::job(job.id), &job);
        return Ok(());
    }
    job.secret = None;
    let mut ended = all(context.rows, RowKind::EndedJob)?;
    ended.sort_by_key(|old| std::cmp::Reverse(old.updated));
    // Not `Context::expiry_time`: a dry run would then keep this job from ending while the group's time is ahead.
    let now = context.group.clock().expiry_time();
    for (newer, old) in (1..).zip(ended) {
        if newer >= JobRecord::ENDED_MAX || old.has_expired(now) {
            context.rows.delete(keys::ended_job(old.id));
        }
    }
    context.rows.delete(keys::job(job.id));
    context.save(keys::ended_job(job.id), &job);
    Ok(())
}
