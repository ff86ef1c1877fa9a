//! The last steps of each seed: the index's own disks fill up, and engines fail.

use super::store::Store;
use crate::clients::{Portion, Session, key};
use crate::scale::node::{Access, VOTERS};
use esker_checker::ReadOutcome;
use esker_s3::{ErrorCode, S3Error};
use esker_types::ObjectKey;
use futures::future::join_all;
use std::time::Duration;

const VERSIONED: &str = "versioned";
/// Enough for an election, and for nodes to look at their disks and engines.
const NOTICE: Duration = Duration::from_secs(5);
/// The grace period, and the time to collect garbage.
const RATION_PERIOD: Duration = Duration::from_secs(125);

/// What lets deletions go on after their ration.
#[derive(Clone, Copy, Debug)]
pub(super) enum Relief {
    Time,
    Space,
}

/// Uses up the rations of delete markers and of other deletions while a voter is down. Returns a report.
pub(super) fn use_up_rations(store: &mut Store, relief: Relief) -> Result<String, String> {
    let created = store.cluster.on_first(async |access: Access| {
        let session = access.sessions[0].in_bucket(VERSIONED);
        session.create(None).await?;
        session.enable_versioning().await
    })?;
    created.map_err(|error| error.to_string())?;
    store.cluster.kill(VOTERS - 1);
    store.cluster.pass(NOTICE)?;

    leave(store, 48)?;
    let markers = store.cluster.on_first(async |access: Access| {
        delete_until(&access.sessions[0].in_bucket(VERSIONED), ErrorCode::InsufficientStorage).await
    })??;
    delete_object(store)?;
    // Simulated rows take no space, so this stands in for what the deletions write.
    leave(store, 22)?;
    let deletions = store
        .cluster
        .on_first(async |access: Access| delete_until(&access.sessions[0], ErrorCode::SlowDown).await)??;

    store.cluster.restart(VOTERS - 1);
    match relief {
        Relief::Time => store.cluster.pass(RATION_PERIOD)?,
        Relief::Space => leave(store, 1024)?,
    }
    delete_object(store)?;
    let listed = store
        .cluster
        .on_first(async |access: Access| access.sessions[0].in_bucket(VERSIONED).versions().await)?;
    let listed = listed.map_err(|error| error.to_string())?.len();
    if listed != markers {
        return Err(format!("{markers} delete markers were acknowledged, but {listed} are listed"));
    }
    Ok(format!("rations used up, {markers} markers and {deletions} deletions, relieved by {relief:?}"))
}

/// Leaves each index disk so much of its reserve of 512 MiB.
fn leave(store: &mut Store, mebibytes: u64) -> Result<(), String> {
    for machine in store.cluster.machines().take(VOTERS) {
        machine.resize(Some(machine.used_bytes() + (mebibytes << 20)));
    }
    store.cluster.pass(NOTICE)
}

/// Deletes long keys until some get this refusal. Returns how many were acknowledged before, which must not be none.
async fn delete_until(session: &Session, refusal: ErrorCode) -> Result<usize, String> {
    let mut count = 0;
    while count < 5000 {
        let round = (count..count + 64).map(|number| async move {
            let key = ObjectKey::parse(format!("{number:01000}")).expect("a good key");
            session.delete(&key, None, &session.options(0)).await
        });
        let errors: Vec<S3Error> = join_all(round).await.into_iter().filter_map(Result::err).collect();
        count += 64 - errors.len();
        if let Some(error) = errors.iter().find(|error| error.code != refusal || count == 0) {
            return Err(format!("on full index disks, deletion {count} gets {error}"));
        }
        if !errors.is_empty() {
            return Ok(count);
        }
    }
    Err(format!("on full index disks, none of {count} deletions gets {refusal:?}"))
}

fn delete_object(store: &mut Store) -> Result<(), String> {
    let number = store.give_up_object();
    let read = store.cluster.on_first(async move |access: Access| {
        let session = &access.sessions[0];
        session.delete(&key(number), None, &session.options(0)).await?;
        session.get(&key(number), None, Portion::Whole).await
    })?;
    match read {
        Ok(ReadOutcome::NotFound) => Ok(()),
        other => Err(format!("on full index disks, an object can't be deleted: {other:?}")),
    }
}

/// The engines of a replica and of a blob index fail between commits. Their nodes must notice, and no others.
pub(super) fn close_engines(store: &mut Store) -> Result<(), String> {
    let closed = [1, store.disks[0].at];
    for at in closed {
        store.machine(at).engine().report_closed();
    }
    store.cluster.pass(NOTICE)?;
    let checked = store.cluster.on_all(async move |at, access: Access| {
        let failure = access.failure.borrow().clone();
        let is_right = failure.is_some() == closed.contains(&at);
        is_right
            .then_some(())
            .ok_or_else(|| format!("the engines {closed:?} are closed, and node {at} reports {failure:?}"))
    });
    checked.map(drop)
}
