//! A bucket without versions whose objects are deleted once a snapshot has them. The snapshots are read, one is forked, and all
//! are dropped.
//!
//! A key gets only one value before the snapshot that is checked for it, so a write that arrives late changes nothing that this must
//! show. With thinning, the first snapshot's objects become deltas of versions that only the second keeps.

use super::CLIENT;
use super::job_client::JobClient;
use super::thinning::{ALIKE, is_delta, thin_all, thin_versions};
use crate::clients::content::value_of;
use crate::clients::{Session, Unread, key};
use crate::world::gateway::{Gateway, PAUSE, await_level};
use esker_checker::Value;
use esker_index::command::{ChangeSnapshots, SnapshotChange};
use esker_index::query::{GetOrigin, ListSnapshots};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, ObjectKey, SnapshotName};
use std::collections::BTreeMap;
use tokio::time::sleep;

/// The bucket's name.
pub const BUCKET: &str = "snapped";
/// The name of its fork.
pub const FORK: &str = "forked";
const SNAPSHOTS: [&str; 2] = ["first", "second"];
const KEYS: u64 = 3;
const VALUE_BYTES_MAX: usize = 32 << 10;

pub(super) type Objects = BTreeMap<ObjectKey, Value>;

pub(super) async fn run(host: &Gateway, session: &Session) {
    await_level(session, FormatLevel::Five).await;
    let session = &session.in_bucket(BUCKET);
    host.retry(async || session.create(None).await).await;
    let mut taken = Vec::new();
    for (round, name) in (0..).zip(SNAPSHOTS) {
        let name = SnapshotName::parse(name).expect("a good name");
        taken.push((name, take_and_delete(host, session, name, round * KEYS).await));
    }
    let [first, second] = &taken[..] else { unreachable!("there are two") };
    if session.has_thinning {
        thin_all(host, session).await;
    }
    let deltas = thin_versions(host, session, is_delta).await;
    read(host, session, first).await;
    fork(host, session, first).await;
    if deltas.iter().any(|delta| first.1.contains_key(&delta.key)) {
        host.oracle.saw("delta read from a snapshot and forked");
    }
    // The release of the first one's versions must spare the second's.
    drop_snapshot(host, session, first.0).await;
    read(host, session, second).await;
    host.oracle.saw("deleted object read from a snapshot");
    if drop_snapshot(host, session, second.0).await > 0 {
        host.oracle.wrong(format!("{BUCKET} keeps versions without a snapshot"));
    }
}

async fn take_and_delete(host: &Gateway, session: &Session, name: SnapshotName, first_key: u64) -> Objects {
    let value = || match session.has_thinning {
        true => session.value_of_length(ALIKE),
        false => session.new_value(VALUE_BYTES_MAX),
    };
    let keys = if session.has_thinning { 0 } else { first_key }..first_key + KEYS;
    let mut objects: Objects = keys.map(|at| (key(at), value())).collect();
    for (key, value) in &objects {
        host.retry(async || session.put(key, *value, &session.options(CLIENT)).await).await;
    }
    let take = SnapshotChange::Take { name, at: None, keep_seconds: None, lock_seconds: None, author: None };
    change(host, session, &take, ErrorCode::SnapshotExists).await;
    for key in objects.keys() {
        host.retry(async || session.delete(key, None, &session.options(CLIENT)).await).await;
    }
    objects.split_off(&key(first_key))
}

/// `repeated` is the error of a retry whose first attempt has taken effect.
pub(super) async fn change(host: &Gateway, session: &Session, change: &SnapshotChange, repeated: ErrorCode) {
    let command = |bucket| ChangeSnapshots { bucket, change: change.clone() }.into();
    host.retry(async || match session.objects.command(&session.bucket, command).await {
        Err(error) if error.code != repeated => Err(error),
        _ => Ok(()),
    })
    .await;
}

pub(super) async fn read(host: &Gateway, session: &Session, (name, objects): &(SnapshotName, Objects)) {
    for (key, value) in objects {
        host.retry(async || match session.check_snapshot(*name, key, *value).await {
            Err(Unread::Failed(why)) => Err(S3Error::message(ErrorCode::InternalError, why)),
            Err(Unread::Wrong(what)) => {
                host.oracle.wrong(format!("{key} in the snapshot {name}: {what}"));
                Ok(())
            }
            Ok(()) => Ok(()),
        })
        .await;
    }
}

/// The end of the simulation reads the fork's data, after its source has given it up.
async fn fork(host: &Gateway, session: &Session, (name, objects): &(SnapshotName, Objects)) {
    let fork = &session.in_bucket(FORK);
    let jobs = JobClient::new(host, fork);
    // A start that fails halfway leaves a bucket without a job, which must be discarded before another start succeeds.
    let origin = async || fork.objects.ask(&fork.bucket, |bucket| GetOrigin { bucket }).await.ok()?.1;
    while origin().await.is_none_or(|origin| origin.is_filling()) {
        // Whatever these two have achieved shows in the origin.
        let _ = jobs.try_start("fork", &format!("&of={BUCKET}&at={name}")).await;
        let _ = jobs.resume_paused("fork").await;
        sleep(4 * PAUSE).await;
    }
    let versions = host.retry(async || fork.versions().await).await;
    let forked: Objects =
        versions.iter().filter_map(|it| Some((it.key.clone(), value_of(it.record.object()?)))).collect();
    match forked == *objects {
        true => host.oracle.saw("snapshot forked"),
        false => host.oracle.wrong(format!("the fork of {objects:?} has {forked:?}")),
    }
}

/// Waits for the release. Returns how many versions are still kept.
async fn drop_snapshot(host: &Gateway, session: &Session, name: SnapshotName) -> u64 {
    change(host, session, &SnapshotChange::Drop(name), ErrorCode::NoSuchSnapshot).await;
    loop {
        let list = |bucket| ListSnapshots { bucket, key: None };
        let summary = host.retry(async || session.objects.ask(&session.bucket, list).await).await.1.summary;
        if !summary.has_backlog() {
            return summary.kept.count;
        }
        sleep(2 * PAUSE).await;
    }
}
