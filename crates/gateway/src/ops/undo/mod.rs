//! What changed since a moment, and taking it back (undo 11 to 13).
//!
//! One plan says what is to be done about each key. `?esker-diff` shows it, and a job carries it out in batches of up to 100 keys
//! ([`jobs`], [`worker`]). `?esker-undo` does a single batch without a job, for clients that drive the undo themselves.

pub(super) mod history;
pub(super) mod jobs;
pub(super) mod worker;

use super::OpContext;
use super::attach::author;

use crate::reply::{Reply, json};
use esker_access::Action;
use esker_client::api::{self, Effect, Time, UndoStep};
use esker_index::command::{CommandBody, UndoKeys, UndoneKey};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{
    Difference, DifferencesPage, ListDifferences, ListRecoverable, PastEntry, PlannedKey, UndoSource,
};
use esker_index::records::{UndoEffect, UndoGoal};
use esker_objects::metadata::{ProposeError, unexpected};
use esker_objects::refusal::s3_error;
use esker_s3::request::operation::{DiffBucket, UndoBucket};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Moment, ObjectKey, Sequence};
use hyper::http::StatusCode;
use serde::Serialize;

/// Most differences that one reply shows.
const DIFFERENCES_MAX: usize = 1_000;

pub(super) async fn diff(cx: OpContext<'_>, input: &DiffBucket) -> Result<Reply, S3Error> {
    let DiffBucket { bucket, from, to, prefix, after, accepts_incomplete } = input;
    let (from, to) = goal_and_base(cx, bucket, (*from, *to), *accepts_incomplete).await?;
    let page = differences(cx, bucket, (from, to), prefix, after.as_ref(), DIFFERENCES_MAX).await?;
    let differences = page.entries.into_iter().map(|difference| {
        let undo = shown_effect(difference.plan().effect);
        let Difference { key, before, after } = difference;
        let shown = |entry| shown(cx, entry);
        api::Difference { key: key.to_string(), before: before.map(shown), after: after.map(shown), undo }
    });
    let (differences, incomplete) = (differences.collect(), matches!(from, UndoGoal::Incomplete(_)));
    reply(&api::Diff { from: shown_goal(from), to: to.0, differences, next: page.next, incomplete })
}

pub(super) async fn undo(cx: OpContext<'_>, input: &UndoBucket) -> Result<Reply, S3Error> {
    let UndoBucket { bucket, to, base, prefix, after } = input;
    let (to, base) = span(cx, bucket, *to, base.map(Moment::Sequence)).await?;
    let limit = CommandBody::UNDO_KEYS_MAX;
    let page = differences(cx, bucket, (UndoGoal::Exact(to), base), prefix, after.as_ref(), limit).await?;
    let mut told = UndoStep { to: to.0, base: base.0, next: page.next, ..UndoStep::default() };
    let keys = permitted(cx, bucket, page.entries.iter().map(Difference::plan).collect()).await?;
    let (tried, left): (Vec<_>, Vec<_>) = keys.into_iter().partition(|(_, effect)| effect.adds_version());
    let skipped = match tried.is_empty() {
        true => Vec::new(),
        false => commit(cx, bucket, tried.iter().map(|(key, _)| key.clone()).collect()).await?,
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
        Moment::Second(_) => 0,
    }
}

fn reply(document: &impl Serialize) -> Result<Reply, S3Error> {
    let text = serde_json::to_string(document).map_err(|_| ErrorCode::InternalError)?;
    Ok(json(StatusCode::OK, text))
}

/// As [`span`], but the first moment may be one that is no longer known exactly, if the sender accepts that.
async fn goal_and_base(
    cx: OpContext<'_>,
    bucket: &BucketName,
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
    Ok((UndoGoal::Exact(from), base))
}

/// The sequences of both moments; the second one is now if it is not given.
async fn span(
    cx: OpContext<'_>,
    bucket: &BucketName,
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
    bucket: &BucketName,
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
    // Colleagues may know who wrote a version.
    let is_own =
        cx.allowed.account().map(|account| account.id) == cx.allowed.owner().map(|account| account.id);
    let author = entry.record.author.as_ref().filter(|_| is_own);
    api::Version {
        version_id: entry.record.id.to_string(),
        sequence: entry.sequence.0,
        last_modified: Time(entry.record.last_modified),
        size: object.map(|object| object.size),
        etag: object.map(|object| object.etag.to_string()),
        removed: removed.map(Time),
        written_by: author.map(|author| cx.core.identities.latest().name_of(author)),
    }
}

/// The keys as a command names them, with what the sender's permissions leave of the plan (undo 15).
async fn permitted(
    cx: OpContext<'_>,
    bucket: &BucketName,
    planned: Vec<PlannedKey>,
) -> Result<Vec<(UndoneKey, UndoEffect)>, S3Error> {
    let mut keys = Vec::with_capacity(planned.len());
    for PlannedKey { key, mut effect, expected, source } in planned {
        if effect.adds_version() {
            match may_change(cx, bucket, &key, source).await {
                Err(error) if error.code == ErrorCode::AccessDenied => effect = UndoEffect::Denied,
                // A lookup that failed is no denial: the batch has to be tried again.
                decided => decided?,
            }
        }
        keys.push((UndoneKey { key, expected, restored: source.map(|source| source.sequence) }, effect));
    }
    Ok(keys)
}

/// Whether the sender may do the same by S3: copy an older version, or delete the key.
async fn may_change(
    cx: OpContext<'_>,
    bucket: &BucketName,
    key: &ObjectKey,
    restored: Option<UndoSource>,
) -> Result<(), S3Error> {
    let needs = match restored {
        None => vec![(Action::DeleteObject, None)],
        Some(source) => {
            let id = Some(source.id);
            let mut needs = vec![(Action::GetObjectVersion, id), (Action::PutObject, None)];
            if source.has_tags {
                needs.extend([(Action::GetObjectVersionTagging, id), (Action::PutObjectTagging, None)]);
            }
            needs
        }
    };
    for (action, version) in needs {
        cx.allowed.may(action, bucket, key, version).await?;
    }
    Ok(())
}

/// Takes keys back. Returns the positions of those that were written meanwhile.
async fn commit(cx: OpContext<'_>, bucket: &BucketName, keys: Vec<UndoneKey>) -> Result<Vec<u32>, S3Error> {
    let route = cx.core.confirmed_route(bucket).await?;
    let (author, entropy) = (author(cx, route.group), cx.core.random.u64());
    let command = UndoKeys { bucket: route.bucket, keys, author, entropy };
    match cx.core.metadata.propose(route.group, command.into(), None).await {
        Ok(Done::Undone { skipped }) => Ok(skipped),
        Ok(other) => Err(unexpected(&other)),
        Err(error) => Err(refused(error)),
    }
}

fn refused(error: ProposeError) -> S3Error {
    match error {
        ProposeError::Refused(Refusal::InvalidBucketState) => {
            let message = "Versioning must be enabled, since an undo adds versions.";
            S3Error::message(ErrorCode::InvalidBucketState, message)
        }
        error => s3_error(error),
    }
}
