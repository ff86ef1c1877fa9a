//! The life of undo jobs (undo 14), and what they keep from lifecycle rules (undo 12).

use super::{Applied, Context, done, or_refuse, refuse, undo};
use crate::command::{SetUndoState, StartUndo, Target, UndoBatch};
use crate::keys;
use crate::outcome::{Done, Refusal};
use crate::past::held_versions;
use crate::records::{JournalEntry, JournalPage, UndoJob, UndoSpec, UndoState};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, rows_under, undo_jobs};
use esker_types::{BucketId, FormatLevel, Sequence, VersioningState};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A new job forgets up to so many old ones, so that a backlog shrinks.
const FORGOTTEN_PER_START: usize = 2;
/// Most pages of an old job's journal that one command deletes.
const PAGES_PER_START: usize = 400;

pub(crate) fn start(context: &mut Context<'_>, command: &StartUndo) -> Applied {
    let StartUndo { bucket, spec } = command;
    let record = or_refuse!(context.bucket(*bucket)?);
    if record.versioning != VersioningState::Enabled {
        refuse!(Refusal::InvalidBucketState);
    }
    if spec.base > record.sequence {
        refuse!(Refusal::Malformed);
    }
    let mut jobs = undo_jobs(context.rows, *bucket)?;
    let unfinished = || jobs.iter().filter(|job| !job.state.has_ended());
    let has_owners = context.group.level >= FormatLevel::Five;
    let own = unfinished().filter(|job| !has_owners || job.spec.owner() == spec.owner());
    if own.count() >= UndoJob::UNFINISHED_MAX || unfinished().count() >= UndoJob::BUCKET_UNFINISHED_MAX {
        refuse!(Refusal::QuotaExceeded);
    }
    if let Some(id) = spec.goal.reverses()
        && !jobs.iter().any(|job| job.id == id && matches!(job.state, UndoState::Done | UndoState::Cancelled))
    {
        refuse!(Refusal::PreconditionFailed);
    }
    let (id, now) = (jobs.last().map_or(1, |last| last.id + 1), context.time());
    let mut job = UndoJob {
        id,
        spec: spec.clone(),
        state: UndoState::Paused(None),
        revision: 0,
        created: now,
        updated: now,
        position: None,
        counts: [0; 6],
    };
    save(context, *bucket, &mut job, UndoState::Running);
    jobs.push(job);
    let surplus = if has_owners { surplus_by_owner(&jobs) } else { oldest_surplus(&jobs) };
    for job in surplus {
        forget(context, *bucket, job)?;
    }
    Ok(Ok(Done::UndoStarted { job: id }))
}

/// Saves the next revision of a job, which has this state.
fn save(context: &mut Context<'_>, bucket: BucketId, job: &mut UndoJob, state: UndoState) {
    match (job.state == UndoState::Running, state == UndoState::Running) {
        (false, true) => context.rows.put(keys::running_undo(bucket, job.id), vec![1]),
        (true, false) => context.rows.delete(keys::running_undo(bucket, job.id)),
        _ => {}
    }
    (job.state, job.revision, job.updated) = (state, job.revision + 1, context.time());
    context.save(keys::undo_job(bucket, job.id), job);
}

/// The jobs that nothing needs any more, oldest first.
fn forgettable(jobs: &[UndoJob]) -> impl Iterator<Item = &UndoJob> {
    let is_being_reversed =
        move |id| jobs.iter().any(|job| !job.state.has_ended() && job.spec.goal.reverses() == Some(id));
    jobs.iter().filter(move |job| job.state.has_ended() && !is_being_reversed(job.id))
}

/// The jobs to forget at level 4.
fn oldest_surplus(jobs: &[UndoJob]) -> Vec<&UndoJob> {
    let surplus = jobs.len().saturating_sub(UndoJob::KEPT_MAX).min(FORGOTTEN_PER_START);
    forgettable(jobs).take(surplus).collect()
}

/// The jobs to forget from level 5 on: half-deleted ones, and then the oldest of the owner who has the most.
fn surplus_by_owner(jobs: &[UndoJob]) -> Vec<&UndoJob> {
    let mut kept = BTreeMap::<&[u8], usize>::new();
    for job in jobs.iter().filter(|job| job.state != UndoState::Forgotten) {
        *kept.entry(job.spec.owner()).or_default() += 1;
    }
    let (mut surplus, mut candidates): (Vec<_>, Vec<_>) =
        forgettable(jobs).partition(|job| job.state == UndoState::Forgotten);
    candidates.sort_by_key(|job| (kept[job.spec.owner()], Reverse(job.id)));
    // A start adds one job, so one has to go at most.
    let is_full = kept.values().sum::<usize>() > UndoJob::BUCKET_KEPT_MAX;
    let oldest = candidates.pop().filter(|job| is_full || kept[job.spec.owner()] > UndoJob::KEPT_MAX);
    surplus.truncate(FORGOTTEN_PER_START - usize::from(oldest.is_some()));
    surplus.extend(oldest);
    surplus
}

fn forget(context: &mut Context<'_>, bucket: BucketId, job: &UndoJob) -> Result<(), RowsError> {
    let pages = rows_under(context.rows, &keys::undo_journal(bucket, job.id, b""), PAGES_PER_START)?;
    if pages.len() < PAGES_PER_START {
        context.rows.delete(keys::undo_job(bucket, job.id));
    } else {
        save(context, bucket, &mut job.clone(), UndoState::Forgotten);
    }
    pages.into_iter().for_each(|(row, _)| context.rows.delete(row));
    Ok(())
}

pub(crate) fn batch(context: &mut Context<'_>, command: &UndoBatch) -> Applied {
    let UndoBatch { job: id, revision, undo, effects, next } = command;
    let job: Option<UndoJob> = load(context.rows, &keys::undo_job(undo.bucket, *id))?;
    let Some(mut job) = job.filter(|job| job.revision == *revision && job.state == UndoState::Running) else {
        refuse!(Refusal::PreconditionFailed)
    };
    let names = job.position.as_deref().into_iter().chain(undo.keys.iter().map(|key| key.key.as_str()));
    if effects.len() != undo.keys.len() || !names.is_sorted_by(|one, other| one < other) {
        refuse!(Refusal::Malformed);
    }
    let mut bucket = or_refuse!(undo::check(context, undo)?);
    let mut journal = Vec::with_capacity(effects.len());
    for (position, (key, planned)) in (0u32..).zip(undo.keys.iter().zip(effects)) {
        let added = match planned.adds_version() {
            true => undo::take_back(context, &mut bucket, undo, position, key)?,
            false => Err(*planned),
        };
        let effect = added.err().unwrap_or(*planned);
        job.counts[effect as usize] += 1;
        journal.push(JournalEntry {
            key: key.key.clone(),
            effect,
            replaced: key.expected,
            added: added.ok(),
        });
    }
    if let Some(last) = undo.keys.last() {
        context.save(keys::undo_journal(undo.bucket, *id, last.key.as_bytes()), &JournalPage(journal));
    }
    job.position.clone_from(next);
    save(context, undo.bucket, &mut job, if next.is_some() { UndoState::Running } else { UndoState::Done });
    done()
}

pub(crate) fn set_state(context: &mut Context<'_>, command: &SetUndoState) -> Applied {
    let SetUndoState { bucket, job: id, revision, state, creator } = command;
    if matches!(state, UndoState::Done | UndoState::Forgotten) {
        refuse!(Refusal::Malformed);
    }
    or_refuse!(context.readable_bucket(*bucket)?);
    let job: Option<UndoJob> = load(context.rows, &keys::undo_job(*bucket, *id))?;
    let can_change =
        |job: &UndoJob| !job.state.has_ended() && revision.is_none_or(|seen| seen == job.revision);
    let Some(mut job) = job.filter(can_change) else { refuse!(Refusal::PreconditionFailed) };
    if let Some(creator) = creator {
        job.spec.creator = creator.clone();
    }
    save(context, *bucket, &mut job, state.clone());
    done()
}

/// The jobs of a bucket whose versions lifecycle rules must leave alone.
#[derive(Default)]
pub(super) struct Holds(Vec<UndoSpec>);

impl Holds {
    pub(super) fn of(context: &Context<'_>, bucket: BucketId) -> Result<Holds, RowsError> {
        if context.group.level < FormatLevel::Four {
            return Ok(Holds::default());
        }
        let holds = |job: &UndoJob| job.holds_at(context.expiry_time());
        Ok(Holds(undo_jobs(context.rows, bucket)?.into_iter().filter(holds).map(|job| job.spec).collect()))
    }

    /// The versions of a key that any of them holds.
    pub(super) fn versions(
        &self,
        rows: &dyn ReadRows,
        Target { bucket, key }: &Target,
    ) -> Result<Vec<Sequence>, RowsError> {
        let mut held = Vec::new();
        for spec in &self.0 {
            held.extend(held_versions(rows, *bucket, key, spec)?.into_iter().map(|(made, _)| made));
        }
        Ok(held)
    }
}
