//! What changed since a moment, and taking it back (undo 11 to 13).
//!
//! One plan says what is to be done about each key. `?esker-diff` shows it, and a job carries it out in batches of up to 100 keys
//! ([`jobs`] starts one). `?esker-undo` does a single batch without a job, for clients that drive the undo themselves.

pub(super) mod history;
pub(super) mod jobs;

use super::OpContext;
use super::attach::author;
use crate::reply::{Reply, json};
use esker_client::api::{self, Effect, Time, UndoStep};
use esker_index::command::{CommandBody, UndoKeys, UndoneKey};
use esker_index::outcome::Done;
use esker_index::query::{Difference, DifferencesPage, ListDifferences, ListRecoverable, PastEntry};
use esker_index::records::{UndoEffect, UndoGoal};
use esker_objects::metadata::unexpected;
use esker_objects::route::BucketRef;
use esker_objects::undo::undo_error;
use esker_s3::request::operation::{DiffBucket, UndoBucket};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{Moment, Sequence, VersioningState};
use hyper::http::StatusCode;
use serde::Serialize;

/// Most differences that one reply shows.
const DIFFERENCES_MAX: usize = 1_000;

pub(super) async fn diff(cx: OpContext<'_>, input: &DiffBucket) -> Result<Reply, S3Error> {
    let DiffBucket { from, to, prefix, after, accepts_incomplete, .. } = input;
    let bucket = cx.bucket()?;
    let is_to_now = to.is_none();
    let (from, to) = goal_and_base(cx, bucket, (*from, *to), *accepts_incomplete).await?;
    let moving = is_to_now && cx.core.bucket(bucket).await?.1.versioning == VersioningState::Unversioned;
    let page = differences(cx, bucket, (from, to), prefix, after.as_ref(), DIFFERENCES_MAX).await?;
    let differences = page.entries.into_iter().map(|difference| {
        let undo = shown_effect(difference.plan().effect);
        let Difference { key, before, after } = difference;
        let shown = |entry| shown(cx, entry);
        api::Difference { key: key.to_string(), before: before.map(shown), after: after.map(shown), undo }
    });
    let (differences, incomplete) = (differences.collect(), matches!(from, UndoGoal::Incomplete(_)));
    let imported = is_imported(cx, from)?;
    reply(&api::Diff {
        from: shown_goal(from),
        to: to.0,
        differences,
        next: page.next,
        incomplete,
        imported,
        moving,
    })
}

pub(super) async fn undo(cx: OpContext<'_>, input: &UndoBucket) -> Result<Reply, S3Error> {
    let UndoBucket { to, base, prefix, after, .. } = input;
    let bucket = cx.bucket()?;
    let (to, base) = span(cx, bucket, *to, base.map(Moment::Sequence)).await?;
    check_exact(cx, UndoGoal::Exact(to))?;
    let limit = CommandBody::UNDO_KEYS_MAX;
    let page = differences(cx, bucket, (UndoGoal::Exact(to), base), prefix, after.as_ref(), limit).await?;
    let mut told = UndoStep { to: to.0, base: base.0, next: page.next, ..UndoStep::default() };
    let keys = cx.allowed.permitted_undo(bucket, page.entries.iter().map(Difference::plan).collect()).await?;
    let (tried, left): (Vec<_>, Vec<_>) = keys.into_iter().partition(|(_, effect)| effect.adds_version());
    let skipped = match tried.is_empty() {
        true => Vec::new(),
        false => commit(cx, tried.iter().map(|(key, _)| key.clone()).collect()).await?,
    };
    for (position, (UndoneKey { key, .. }, effect)) in (0u32..).zip(tried.into_iter().chain(left)) {
        match if skipped.contains(&position) { UndoEffect::Changed } else { effect } {
            UndoEffect::Restored => told.restored += 1,
            UndoEffect::Returned => told.returned += 1,
            UndoEffect::Deleted => told.deleted += 1,
            UndoEffect::Gone => told.gone.push(key.to_string()),
            UndoEffect::Changed => told.changed.push(key.to_string()),
            UndoEffect::Denied => told.denied.push(key.to_string()),
        }
    }
    reply(&told)
}

fn shown_effect(effect: UndoEffect) -> Effect {
    match effect {
        UndoEffect::Restored => Effect::Restored,
        UndoEffect::Returned => Effect::Returned,
        UndoEffect::Deleted => Effect::Deleted,
        UndoEffect::Gone => Effect::Gone,
        UndoEffect::Changed => Effect::Changed,
        UndoEffect::Denied => Effect::Denied,
    }
}

/// The sequence that an undo returns to; 0 for a time whose sequence is not known.
fn shown_goal(goal: UndoGoal) -> u64 {
    match goal.moment() {
        Moment::Sequence(sequence) => sequence.0,
        Moment::Second(_) | Moment::Snapshot(_) => 0,
    }
}

pub(super) fn reply(document: &impl Serialize) -> Result<Reply, S3Error> {
    let text = serde_json::to_string(document).map_err(|_| ErrorCode::InternalError)?;
    Ok(json(StatusCode::OK, text))
}

/// As [`span`], but the first moment may be one that is no longer known exactly, if the sender accepts that.
async fn goal_and_base(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    (from, to): (Moment, Option<Moment>),
    accepts_incomplete: bool,
) -> Result<(UndoGoal, Sequence), S3Error> {
    if accepts_incomplete
        && let Some(past) = history::read(cx.core, bucket).await?.past
        && past.begins_after(from)
    {
        let (_, base) = span(cx, bucket, Moment::Sequence(past.exact_from), to).await?;
        return Ok((UndoGoal::Incomplete(from), base));
    }
    let (from, base) = span(cx, bucket, from, to).await?;
    let goal = UndoGoal::Exact(from);
    let is_incomplete = accepts_incomplete && is_imported(cx, goal)?;
    Ok((if is_incomplete { UndoGoal::Incomplete(goal.moment()) } else { goal }, base))
}

/// Whether the goal is a change before the end of the bucket's import.
fn is_imported(cx: OpContext<'_>, goal: UndoGoal) -> Result<bool, S3Error> {
    let bucket = cx.allowed.bucket()?;
    Ok(matches!(goal.moment(), Moment::Sequence(at) if bucket.has_imported_past(at)))
}

/// Refuses an exact undo to an imported moment: it would delete keys whose versions of then the source has removed (import 16).
fn check_exact(cx: OpContext<'_>, goal: UndoGoal) -> Result<(), S3Error> {
    if matches!(goal, UndoGoal::Exact(_)) && is_imported(cx, goal)? {
        let message = "The moment is before the bucket's import finished, so what the source had removed for good is unknown. \
                       To restore the versions that are left, use `esker undo --incomplete`.";
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    }
    Ok(())
}

/// The sequences of both moments; the second one is now if it is not given.
async fn span(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    from: Moment,
    to: Option<Moment>,
) -> Result<(Sequence, Sequence), S3Error> {
    let from = cx.core.moment(bucket, from).await?;
    let to = match to {
        Some(to) => cx.core.moment(bucket, to).await?,
        None => cx.core.bucket(bucket).await?.1.sequence,
    };
    if to < from {
        let message = "The first moment must not be later than the second one.";
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }
    Ok((from, to))
}

async fn differences(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    (goal, to): (UndoGoal, Sequence),
    prefix: &str,
    after: Option<&String>,
    limit: usize,
) -> Result<DifferencesPage, S3Error> {
    let (prefix, after) = (|| prefix.to_owned(), || after.cloned());
    if let UndoGoal::Exact(from) = goal {
        let query = |bucket| ListDifferences { bucket, prefix: prefix(), after: after(), limit, from, to };
        return cx.core.past(bucket, query).await;
    }
    let from = goal.moment();
    cx.core
        .past(bucket, |bucket| ListRecoverable { bucket, prefix: prefix(), after: after(), limit, from, to })
        .await
}

fn shown(cx: OpContext<'_>, entry: PastEntry) -> api::Version {
    let PastEntry { entry, removed } = entry;
    let object = entry.record.object();
    api::Version {
        version_id: entry.record.id.to_string(),
        sequence: entry.sequence.0,
        last_modified: Time(entry.record.last_modified),
        size: object.map(|object| object.size),
        etag: object.map(|object| object.etag.to_string()),
        removed: removed.map(Time),
        written_by: cx.author_shown(&entry.record),
    }
}

/// Takes keys back. Returns the positions of those that were written meanwhile.
async fn commit(cx: OpContext<'_>, keys: Vec<UndoneKey>) -> Result<Vec<u32>, S3Error> {
    let route = cx.route()?;
    let (author, entropy) = (author(cx, route.group), cx.core.random.u64());
    let command = UndoKeys { bucket: route.bucket, keys, author, entropy };
    match cx.core.metadata.propose(route.group, cx.allowed.attributed(command.into()), None).await {
        Ok(Done::Undone { skipped }) => Ok(skipped),
        Ok(other) => Err(unexpected(&other)),
        Err(error) => Err(undo_error(error)),
    }
}
