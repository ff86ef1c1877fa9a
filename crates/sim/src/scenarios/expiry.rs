//! A bucket whose noncurrent versions expire after a day, and some of whose versions are locked.
//!
//! Nothing but the rule may remove a version here. [`Expiry`](crate::invariants::Expiry) checks each removal.

use super::CLIENT;
use crate::clients::content::value_of;
use crate::clients::{Session, WriteOptions, key};
use crate::world::clock::{DAY_MILLIS, SimTime};
use crate::world::gateway::{Gateway, PAUSE, await_level};
use esker_env::{Random as _, SeededRandom};
use esker_index::query::VersionEntry;
use esker_s3::lifecycle::{LifecycleConfiguration, TransitionMinimum};
use esker_s3::xml::read::lifecycle_rules;
use esker_types::{BucketLock, FormatLevel, LegalHold, Retention, RetentionMode, Timestamp, VersionLock};
use std::num::NonZeroU32;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The bucket's name.
pub const BUCKET: &str = "expiring";
/// Short, so that versions expire while things fail.
pub const DAY_SECONDS: NonZeroU32 = NonZeroU32::new(2).expect("not zero");
/// Noncurrent versions expire after a day.
pub(super) const RULES: &str = "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><NoncurrentVersionExpiration>\
    <NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>";
const KEYS: u64 = 3;
const VALUE_BYTES_MAX: usize = 32 << 10;
/// Retentions end before a version is due, or up to some days after.
const RETENTION_MILLIS: std::ops::Range<u64> = 2_000..6_000;
/// Longer than the invariant takes between two looks, so that it sees each version.
const PAUSE_MILLIS: std::ops::Range<u64> = 200..800;
/// Once nothing fails, a deletion is decided within this time.
const REFUSAL_LIMIT: Duration = Duration::from_secs(20);

pub(super) async fn run(host: &Gateway, session: &Session) {
    if !host.plan.scale.features.lifecycle {
        return;
    }
    await_level(session, FormatLevel::Three).await;
    let (session, random) = (session.in_bucket(BUCKET), &host.random);
    host.retry(async || session.create(Some(BucketLock::default())).await).await;
    let rules = lifecycle_rules(RULES.as_bytes()).expect("good rules");
    let rules = LifecycleConfiguration { rules, transition_minimum: TransitionMinimum::default() };
    host.retry(async || session.objects.set_bucket_setting(&session.bucket, Some(&rules)).await).await;
    // Retentions count from a date of the bucket, since the time that a node reports may be off by an hour.
    let mut last_written = None;
    while *host.go_on.borrow() {
        let (key, options) = (key(random.below(KEYS)), session.options(CLIENT));
        if random.chance(1, 5) {
            let deleted = session.delete(&key, None, &options).await;
            host.note(format_args!("{BUCKET}: {key} is deleted: {deleted:?}"));
        } else {
            let (value, lock) = (session.new_value(VALUE_BYTES_MAX), draw_lock(host, last_written));
            host.oracle.locked(value, lock);
            let written = session.put(&key, value, &WriteOptions { lock, ..options }).await;
            let date = written.map(|written| written.last_modified);
            host.note(format_args!("{BUCKET}: {key} is {value} with {lock:?}: {date:?}"));
            last_written = date.ok();
        }
        sleep(Duration::from_millis(within(random, PAUSE_MILLIS))).await;
    }
}

fn draw_lock(host: &Gateway, now: Option<Timestamp>) -> VersionLock {
    let random = &host.random;
    let retention =
        |mode| now.map(|now| Retention { mode, until: now.plus_millis(within(random, RETENTION_MILLIS)) });
    match random.below(8) {
        0 => VersionLock { retention: None, legal_hold: Some(LegalHold::On) },
        1 => VersionLock { retention: retention(RetentionMode::Compliance), legal_hold: None },
        2 => VersionLock { retention: retention(RetentionMode::Governance), legal_hold: None },
        3..6 if host.plan.scale.features.clock_jumps => lock_for_a_year(&host.time),
        _ => VersionLock::default(),
    }
}

/// A lock that outlasts the run, but not a jump of two years.
pub(crate) fn lock_for_a_year(time: &SimTime) -> VersionLock {
    let until = time.now().plus_millis(365 * DAY_MILLIS);
    VersionLock { retention: Some(Retention { mode: RetentionMode::Compliance, until }), legal_hold: None }
}

fn within(random: &SeededRandom, range: std::ops::Range<u64>) -> u64 {
    range.start + random.below(range.end - range.start)
}

/// A version that the rule has yet to remove, if there is one. In the end only current and locked versions are left, and those
/// that were replaced at a future date (`docs/clocks.md`).
///
/// # Errors
/// The bucket can't be listed.
pub async fn unexpired(session: &Session, time: &SimTime) -> Result<Option<String>, String> {
    let is_held = |version: &VersionEntry| {
        version.record.object().is_some_and(|object| object.lock.legal_hold == Some(LegalHold::On))
    };
    let versions = session.in_bucket(BUCKET).versions().await.map_err(|error| error.to_string())?;
    let left = versions.iter().zip(versions.iter().skip(1)).find(|(newer, version)| {
        !(version.latest
            || is_held(version)
            || is_retained(session, version, time)
            || time.is_beyond_the_run(newer.record.last_modified))
    });
    Ok(left.map(|(_, version)| format!("{version:?} has not expired")))
}

/// Tries to delete the versions whose retention outlasts the run.
///
/// # Errors
/// A lock does not refuse that, or the bucket can't be listed.
pub async fn retentions_hold(session: &Session, time: &SimTime) -> Result<(), String> {
    let session = &session.in_bucket(BUCKET);
    let versions = session.versions().await.map_err(|error| error.to_string())?;
    for version in versions.iter().filter(|version| is_retained(session, version, time)) {
        lock_refuses(session, version).await?;
        session.oracle.saw("version kept by a long retention");
    }
    Ok(())
}

/// Tries to delete a version until the store decides. Only the lock's own refusal shows that it holds.
pub(crate) async fn lock_refuses(session: &Session, version: &VersionEntry) -> Result<(), String> {
    let end = Instant::now() + REFUSAL_LIMIT;
    loop {
        match session.delete(&version.key, Some(version.record.id.clone()), &session.options(CLIENT)).await {
            Err(error) if error.message.contains("protected by object lock") => return Ok(()),
            Err(error) if error.status().is_server_error() && Instant::now() < end => sleep(PAUSE).await,
            other => return Err(format!("{version:?} is locked, but deleting it gave {other:?}")),
        }
    }
}

fn is_retained(session: &Session, version: &VersionEntry, time: &SimTime) -> bool {
    let retention =
        version.record.object().and_then(|object| session.oracle.lock_of(value_of(object)).retention);
    retention.is_some_and(|retention| time.is_far_ahead(retention.until))
}
