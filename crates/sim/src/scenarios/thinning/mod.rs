//! An operator who thins the buckets of the clients and the other scenarios, and a client who keeps removing bases.
//!
//! Thinning changes nothing that clients see, so every other oracle applies as it is. The [watch](crate::watch) checks each
//! rewrite, and [`end`] what is left when all is well.

pub mod end;

use super::job_client::JobClient;
use super::{CLIENT, erasing, erasure, mirror, snapshots, wait};
use crate::clients::content::{framed, value_of};
use crate::clients::{LISTED_MAX, Portion, Session, Unread, key};
use crate::world::deal::pick;
use crate::world::gateway::{Gateway, PAUSE, await_level};
use crate::world::thinning::Thinning;
use esker_checker::ReadOutcome;
use esker_client::api::thin::{Pass, ThinStatus};
use esker_env::Random as _;
use esker_index::query::{Form, ListForms, StoredForm};
use esker_s3::S3Error;
use esker_types::{FormatLevel, ObjectKey};
use http::Method;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use tokio::time::sleep;

/// The bucket whose bases are removed.
pub const BUCKET: &str = "thinned";
/// Routine passes are a second apart.
pub const DAY_SECONDS: NonZeroU32 = NonZeroU32::new(24).expect("not zero");
/// Of two values with such lengths, either makes a short delta against the other.
pub(super) const ALIKE: RangeInclusive<u64> = 13 << 10..=17 << 10;
/// The key of the versions with several frames, and how many there are: a current one, a base and a delta.
const FRAMED_KEY: &str = "framed";
const FRAMED_VERSIONS: usize = 3;
const KEYS: u64 = 2;
/// If they are stranded, one becomes the new base, and the others its deltas.
const DELTAS: usize = 3;
/// The longest times between two requests of the operator, and of the client.
const CHANGE_MILLIS_MAX: u64 = 2_000;
const WRITE_MILLIS_MAX: u64 = 1_000;

const EVERYTHING: &str = "set&compress=true&history=true&allow-encrypted=true";
const OFF: &str = "set";
const RUN: &str = "run";
const EXPAND: &str = "expand";
const REQUESTS: &[&str] = &[
    EVERYTHING,
    EVERYTHING,
    EVERYTHING,
    "set&history=true&allow-encrypted=true",
    "set&compress=true&allow-encrypted=true",
    "set&compress=true&history=true",
    OFF,
    RUN,
    RUN,
    RUN,
    RUN,
    EXPAND,
];

pub(super) async fn run(host: &Gateway, session: &Session, thinning: Thinning) {
    let session = &session.in_bucket(BUCKET);
    host.retry(async || session.create(None).await).await;
    host.retry(async || session.enable_versioning().await).await;
    let framed = async {
        let key = ObjectKey::parse(FRAMED_KEY).expect("a good key");
        for _ in (0..FRAMED_VERSIONS).filter(|_| thinning.has_frames) {
            let value = framed(host.oracle.new_value());
            host.retry(async || session.put(&key, value, &session.options(CLIENT)).await).await;
        }
    };
    tokio::join!(operate(host, session), churn(host, session), framed);
    strand(host, session).await;
}

/// Leaves stranded deltas to a routine pass, however few rewrites the faults have allowed. A node may be replaced meanwhile.
async fn strand(host: &Gateway, session: &Session) {
    let (key, options) = (key(KEYS), session.options(CLIENT));
    write_deltas(host, session, &key).await;
    let forms = host.retry(async || forms(session).await).await;
    for base in forms.iter().filter(|form| form.key == key && form.deltas > 0) {
        host.retry(async || session.delete(&key, Some(base.id.clone()), &options).await).await;
    }
}

/// Turns thinning on for each bucket once it exists, and keeps changing that until clients stop.
async fn operate(host: &Gateway, session: &Session) {
    await_level(session, FormatLevel::Six).await;
    // These scenarios wait for their own passes.
    let is_free =
        |name: &&str| ![erasing::BUCKET, snapshots::BUCKET].contains(name) && !mirror::PAIR.contains(name);
    let names: Vec<&str> = host.plan.scale.features.buckets().filter(is_free).collect();
    // These receive thin data, and must cope with it whatever their setting (thin 17).
    let mut left = names.clone();
    left.retain(|name| ![snapshots::FORK, erasure::BUCKET].contains(name));
    let attempt = async |name: &str, request: &str| {
        let reply = JobClient::new(host, &session.in_bucket(name)).thin(Method::POST, request).await;
        let failures = reply.as_ref().map(|status| status.last.as_ref().map(|pass| &pass.census.failures));
        host.note(format_args!("operator: thin {request} of {name}; the last pass failed for {failures:?}"));
        reply.is_ok()
    };
    loop {
        let set = futures::future::join_all(left.iter().map(|name| attempt(name, EVERYTHING))).await;
        left = left.into_iter().zip(set).filter(|(_, is_set)| !is_set).map(|(name, _)| name).collect();
        if !wait(host, CHANGE_MILLIS_MAX).await {
            return;
        }
        attempt(pick(&host.random, &names), pick(&host.random, REQUESTS)).await;
    }
}

/// Gives a key a current version, a base and deltas, in a bucket that nobody else steers.
pub(super) async fn write_deltas(host: &Gateway, session: &Session, key: &ObjectKey) {
    await_level(session, FormatLevel::Six).await;
    for _ in 0..DELTAS + 2 {
        host.retry(async || session.put(key, session.value_of_length(ALIKE), &session.options(CLIENT)).await)
            .await;
    }
    thin_all(host, session).await;
}

/// Writes versions, and reads and removes old ones. The other buckets rarely lose a base while its deltas stay.
async fn churn(host: &Gateway, session: &Session) {
    while wait(host, WRITE_MILLIS_MAX).await {
        let (key, options) = (key(host.random.below(KEYS)), session.options(CLIENT));
        // The lists show what has taken effect.
        let _ = session.put(&key, session.value_of_length(ALIKE), &options).await;
        let Ok(versions) = session.versions().await else { continue };
        let all: Vec<_> = versions.iter().filter(|version| version.record.object().is_some()).collect();
        if all.is_empty() {
            continue;
        }
        let version = pick(&host.random, &all);
        match session.get(&version.key, Some(version.record.id.clone()), Portion::Any).await {
            Ok(ReadOutcome::Found(value, _)) if Some(value) == version.record.object().map(value_of) => {}
            // A removal without an outcome may have taken effect.
            Ok(ReadOutcome::NotFound) | Err(Unread::Failed(_)) => {}
            other => host.oracle.wrong(format!("{version:?} was read as {other:?}")),
        }
        let forms =
            if host.random.chance(1, 2) { forms(session).await.unwrap_or_default() } else { Vec::new() };
        if let Some(base) = forms.iter().find(|form| form.key == key && form.deltas > 0) {
            let removed = session.delete(&key, Some(base.id.clone()), &options).await;
            host.note(format_args!("{BUCKET}: a base of {key} is removed: {removed:?}"));
        }
    }
}

/// How the present and kept versions of a bucket are stored.
pub(super) async fn forms(session: &Session) -> Result<Vec<StoredForm>, S3Error> {
    session.learn_level().await?;
    let all = |bucket| ListForms { bucket, prefix: String::new(), after: None, limit: LISTED_MAX };
    Ok(session.objects.ask(&session.bucket, all).await?.1.forms)
}

/// The thin versions of a bucket that are wanted. It asks nothing in a seed without thinning, or below its format level.
pub(super) async fn thin_versions(
    host: &Gateway,
    session: &Session,
    is_wanted: impl Fn(&StoredForm) -> bool,
) -> Vec<StoredForm> {
    if !session.has_thinning || session.level() < FormatLevel::Six {
        return Vec::new();
    }
    let mut forms = host.retry(async || forms(session).await).await;
    forms.retain(|form| matches!(form.form, Form::Compressed | Form::Delta(_)) && is_wanted(form));
    forms
}

/// Waits until there are such versions, or clients stop. Otherwise most scenarios would be over before the first rewrite.
pub(crate) async fn await_thin_versions(
    host: &Gateway,
    session: &Session,
    is_wanted: impl Fn(&StoredForm) -> bool,
) -> Vec<StoredForm> {
    loop {
        let found = thin_versions(host, session, &is_wanted).await;
        if !found.is_empty() || !session.has_thinning || !*host.go_on.borrow() {
            return found;
        }
        sleep(2 * PAUSE).await;
    }
}

/// Whether a version is a delta.
pub(crate) fn is_delta(form: &StoredForm) -> bool {
    matches!(form.form, Form::Delta(_))
}

/// Thins all of a bucket that nobody else steers, and returns the pass.
pub(super) async fn thin_all(host: &Gateway, session: &Session) -> Pass {
    let jobs = JobClient::new(host, session);
    host.retry(async || jobs.thin(Method::POST, EVERYTHING).await).await;
    pass(host, session, RUN).await
}

/// Begins a pass, and waits until it or a later one has ended.
async fn pass(host: &Gateway, session: &Session, request: &str) -> Pass {
    let jobs = JobClient::new(host, session);
    let begun = host.retry(async || jobs.thin(Method::POST, request).await).await;
    let number = begun.running.expect("the request begins a pass").number;
    loop {
        sleep(2 * PAUSE).await;
        let ThinStatus { last, obstacle, .. } =
            host.retry(async || jobs.thin(Method::GET, "show").await).await;
        if let Some(last) = last.filter(|last| last.number >= number) {
            return last;
        }
        if let Some(obstacle) = obstacle {
            host.note(format_args!("thin {request} of {} waits: {obstacle}", session.bucket));
        }
    }
}
