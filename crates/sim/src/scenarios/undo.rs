//! A bucket that is changed and taken back by undo jobs, one job after the other, while a client keeps writing.
//!
//! No version is ever removed here, so the list of versions shows what each key held at any sequence and what each job did.

use super::CLIENT;
use super::job_client::{JobClient, root};
use crate::clients::content::{INLINE_BYTES_MAX, value_of};
use crate::clients::{Session, is_client, key};
use crate::world::gateway::{Gateway, await_level};
use esker_checker::Value;
use esker_env::Random as _;
use esker_index::command::{CommandBody, StartUndo};
use esker_index::query::{ListUndoJobs, VersionEntry};
use esker_index::records::{UndoEffect, UndoGoal, UndoJob, UndoSpec, UndoState};
use esker_s3::S3Error;
use esker_s3::request::operation::{UndoAction, UndoJobs};
use esker_s3::request::{Operation, Request};
use esker_types::{FormatLevel, Moment, Sequence};
use futures::StreamExt as _;
use http::HeaderMap;
use std::collections::BTreeSet;

/// The bucket's name.
pub const BUCKET: &str = "undone";
/// Keys that one batch of a job covers.
pub const FEW_KEYS: u64 = 6;
/// Keys that take two batches.
pub const MANY_KEYS: u64 = CommandBody::UNDO_KEYS_MAX as u64 + 15;
const JOBS_MAX: usize = 3;
/// Writes before each job, and as many while it starts.
const WRITES: usize = 3;
/// Writes at a time while the bucket is filled.
const FILLERS: usize = 32;
const VALUE_BYTES_MAX: usize = 32 << 10;

/// The two sequences that define an undo.
#[derive(Clone, Copy, Debug)]
struct Span {
    /// Keys return to what they held then,
    goal: Sequence,
    /// unless they were written after this.
    base: Sequence,
}

pub(super) async fn run(host: &Gateway, session: &Session) {
    let Some(keys) = host.plan.scale.features.undo_keys else { return };
    await_level(session, FormatLevel::Four).await;
    let session = &session.in_bucket(BUCKET);
    host.retry(async || session.create(None).await).await;
    host.retry(async || session.enable_versioning().await).await;
    let mut moments = vec![sequence(host, session).await];
    let put =
        async |at| session.put(&key(at), session.new_value(INLINE_BYTES_MAX), &session.options(CLIENT)).await;
    let filled = futures::stream::iter(0..keys).map(|at| host.retry(async move || put(at).await));
    let mut known: BTreeSet<_> = filled.buffered(FILLERS).map(|written| written.sequence).collect().await;
    loop {
        known.extend(write(host, session, keys).await);
        // Mostly the last job's base: to undo an undo changes many keys, and takes no writes to prepare.
        let earlier = usize::try_from(host.random.below(3 * moments.len() as u64)).unwrap_or(0);
        let span =
            Span { goal: moments[earlier.min(moments.len() - 1)], base: sequence(host, session).await };
        moments.push(span.base);
        let started = host.retry(async || start(session, span).await);
        known.extend(tokio::join!(started, write(host, session, keys)).1);
        let versions = finish(host, session, span).await;
        let listed: BTreeSet<_> = versions.iter().map(|version| version.sequence).collect();
        if let Some(lost) = known.difference(&listed).next() {
            host.oracle.wrong(format!("{BUCKET} has lost the version {lost:?}"));
        }
        known = listed;
        if moments.len() > JOBS_MAX || !*host.go_on.borrow() {
            return;
        }
    }
}

/// The bucket's last change.
pub(super) async fn sequence(host: &Gateway, session: &Session) -> Sequence {
    host.retry(async || session.objects.bucket(&session.bucket).await).await.1.sequence
}

/// Takes another scenario's bucket back to a sequence, and checks the result.
pub(super) async fn revert(host: &Gateway, session: &Session, goal: Sequence) {
    let span = Span { goal, base: sequence(host, session).await };
    host.retry(async || start(session, span).await).await;
    finish(host, session, span).await;
}

/// Waits for the jobs of a span, and checks what they did. Returns the bucket's versions.
async fn finish(host: &Gateway, session: &Session, span: Span) -> Vec<VersionEntry> {
    JobClient::new(host, session).await_end("undo").await;
    let all = |bucket| ListUndoJobs { bucket, job: None };
    let (_, mut jobs) = host.retry(async || session.objects.ask(&session.bucket, all).await).await;
    jobs.retain(|job| job.spec.base == span.base);
    let versions = host.retry(async || session.versions().await).await;
    match judge(&versions, span, &jobs) {
        Ok(()) => count(host, session, &jobs),
        Err(wrong) => host.oracle.wrong(format!("the undo of {span:?}: {wrong}")),
    }
    versions
}

/// Overwrites and deletes a few keys. Returns the objects that were acknowledged; the rest shows in the list.
async fn write(host: &Gateway, session: &Session, keys: u64) -> Vec<Sequence> {
    let mut acknowledged = Vec::new();
    for _ in 0..WRITES {
        let (key, options) = (key(host.random.below(keys)), session.options(CLIENT));
        if host.random.chance(1, 3) {
            let _ = session.delete(&key, None, &options).await;
        } else if let Ok(written) = session.put(&key, session.new_value(VALUE_BYTES_MAX), &options).await {
            acknowledged.push(written.sequence);
        }
    }
    acknowledged
}

async fn start(session: &Session, Span { goal, base }: Span) -> Result<(), S3Error> {
    let Session { objects, bucket, .. } = session;
    let action = UndoAction::Start {
        to: Moment::Sequence(goal),
        base: Some(base),
        planned: None,
        accepts_incomplete: false,
    };
    let operation =
        Operation::UndoJobs(UndoJobs { bucket: (**bucket).clone(), prefix: String::new(), action });
    let request = Request { operation, expected_bucket_owner: None, expected_source_owner: None, at: None };
    let allowed = root(objects).authorize(&request, &HeaderMap::new()).await?;
    let creator = objects.undo_creator(&allowed, session.group().await?)?;
    let spec = UndoSpec { prefix: String::new(), goal: UndoGoal::Exact(goal), base, planned: None, creator };
    objects.command(bucket, |bucket| StartUndo { bucket, spec: spec.clone() }.into()).await.map(drop)
}

/// Each key that differed got exactly one version, which equals the one of the goal, unless a client was faster. No other key
/// got any.
fn judge(versions: &[VersionEntry], span: Span, jobs: &[UndoJob]) -> Result<(), String> {
    let mut added = 0;
    for versions in versions.chunk_by(|one, other| one.key == other.key) {
        let held_at = |moment| versions.iter().find(|version| version.sequence <= moment).and_then(content);
        let wanted = held_at(span.goal);
        let differs = wanted != held_at(span.base);
        let mut later = versions.iter().rev().filter(|version| version.sequence > span.base);
        match later.next() {
            None if differs => return Err(format!("{} did not return to {wanted:?}", versions[0].key)),
            Some(first) if !is_client(first) && (!differs || content(first) != wanted) => {
                return Err(format!(
                    "it added {first:?}; the key held {wanted:?}, then {:?}",
                    held_at(span.base)
                ));
            }
            Some(first) => added += u64::from(!is_client(first)),
            None => {}
        }
        if let Some(version) = later.find(|version| !is_client(version)) {
            return Err(format!("it added {version:?} to a key that had changed since its base"));
        }
    }
    let reported: u64 = jobs.iter().map(|job| keys_with(job, UndoEffect::adds_version)).sum();
    match reported == added && jobs.iter().all(|job| job.state == UndoState::Done) {
        true => Ok(()),
        false => Err(format!("it added {added} versions, and reports {jobs:?}")),
    }
}

/// None for a delete marker.
fn content(version: &VersionEntry) -> Option<Value> {
    version.record.object().map(value_of)
}

fn keys_with(job: &UndoJob, counts: impl Fn(UndoEffect) -> bool) -> u64 {
    UndoEffect::ALL
        .into_iter()
        .zip(job.counts)
        .filter(|(effect, _)| counts(*effect))
        .map(|(_, keys)| keys)
        .sum()
}

fn count(host: &Gateway, session: &Session, jobs: &[UndoJob]) {
    for job in jobs {
        host.note(format_args!("{}: job {} is done: {:?}", session.bucket, job.id, job.counts));
        let added = keys_with(job, UndoEffect::adds_version);
        let events = [
            ("undo done", added > 0),
            ("undo of several batches", added > CommandBody::UNDO_KEYS_MAX as u64),
            ("undo overtaken by a write", keys_with(job, |effect| effect == UndoEffect::Changed) > 0),
        ];
        events.into_iter().filter(|(_, happened)| *happened).for_each(|(event, _)| host.oracle.saw(event));
    }
}
