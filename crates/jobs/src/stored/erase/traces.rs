//! Gets deleted data off the disks: first its garbage is collected, then every node shreds what its files have left of it.
//!
//! Nothing ties deleted data to its key, and the key's versions may have been deleted before the job began. So both steps cover all
//! deleted data.

use crate::garbage::Garbage;
use esker_client::api::Second;
use esker_client::api::erase::PendingNode;
use esker_cluster::background::{false_dates_from, is_overdue};
use esker_index::command::{Command, CommandBody, DiscardStaged};
use esker_index::query::{GetGarbageSpan, ListStaged};
use esker_objects::Objects;
use esker_objects::refusal::s3_error;
use esker_rpc::{AdminApi, AdminRequest, ShredTicket};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{DataId, Timestamp};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The index reclaims nothing sooner, and readers get this long to finish.
const GRACE: Duration = Duration::from_millis(Command::LIFETIME_MILLIS_MAX + 100);
/// The job pauses when a group's oldest garbage has stayed for so long.
const STALL_MAX: Duration = Duration::from_mins(10);
const POLL_PAUSE: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_secs(4);
/// The job pauses when every node that is left has failed so often. That outlasts a restart.
const FAILURES_MAX: u32 = 5;

fn unavailable(error: impl std::fmt::Display) -> S3Error {
    S3Error::message(ErrorCode::ServiceUnavailable, error.to_string())
}

/// Pauses the job.
fn outstanding(reason: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidBucketState, reason)
}

/// Collects the garbage that all groups have now, beside their leaders, which wait for the full grace period. Returns whether there
/// was any.
pub(super) async fn collect_garbage(objects: &Objects) -> Result<bool, S3Error> {
    let span = async |group| objects.metadata.ask(group, GetGarbageSpan { now: objects.now() }).await;
    let mut due = Vec::new();
    for group in objects.metadata.groups().await?.open() {
        let found = span(group).await?;
        due.extend((found.first < found.next).then_some((group, found.next)));
    }
    for &(group, end) in &due {
        let (proposer, blobs) = (objects.metadata.proposer(), objects.blobs());
        let mut collector = Garbage {
            group,
            proposer,
            blobs,
            interval: POLL_PAUSE,
            grace: GRACE,
            orphan_age: Duration::MAX,
            resume: None,
        };
        let (mut oldest, mut since) = (None, Instant::now());
        loop {
            collector.collect().await.map_err(unavailable)?;
            let left = span(group).await?;
            if left.first >= end {
                break;
            }
            if left.first_held.is_some_and(|held| held <= left.first) {
                let reason =
                    "A running backup still needs the deleted data. Resume this job once it has ended.";
                return Err(outstanding(reason.to_owned()));
            }
            if oldest.replace(left.first) != Some(left.first) {
                since = Instant::now();
            } else if since.elapsed() > STALL_MAX {
                let reason = "The collection of deleted data makes no progress. See esker admin status, and then resume this job.";
                return Err(outstanding(reason.to_owned()));
            }
            sleep(POLL_PAUSE).await;
        }
    }
    Ok(!due.is_empty())
}

/// Turns staged data that a wrong clock has dated in the future into garbage. Its upload may have begun at any time.
pub(super) async fn discard_future_uploads(objects: &Objects) -> Result<(), S3Error> {
    for group in objects.metadata.groups().await?.open() {
        let (before, limit) = (Timestamp(u64::MAX), CommandBody::STAGED_MAX);
        let mut after = None;
        loop {
            after = after.max(Some(DataId::new(false_dates_from(objects.now()).millis(), group, 0)));
            let data = objects.metadata.ask(group, ListStaged { before, after, limit }).await?;
            let Some(last) = data.last() else { break };
            after = Some(*last);
            let discard = DiscardStaged { data, before };
            objects.metadata.propose(group, discard.into(), None).await.map_err(s3_error)?;
        }
    }
    Ok(())
}

/// Waits for the uploads that began before a time and are coded on arrival. Rows hold their shards, so no node takes them for strays.
pub(super) async fn await_staged(objects: &Objects, began: Timestamp) -> Result<(), S3Error> {
    // If the clock was set back, new uploads would keep the wait from ending.
    let (began, mut failures) = (began.min(false_dates_from(objects.now())), 0);
    for group in objects.metadata.groups().await?.open() {
        // Ids begin with their time.
        let oldest = || ListStaged { before: Timestamp(u64::MAX), after: None, limit: 1 };
        while let Some(data) = objects.metadata.ask(group, oldest()).await?.first()
            && data.millis() <= began.millis()
        {
            let now = objects.now();
            // The clock may be set back during the wait.
            if data.millis() > false_dates_from(now).millis() {
                discard_future_uploads(objects).await?;
            }
            failures += u32::from(is_overdue(data.millis(), now));
            if failures > FAILURES_MAX {
                return Err(outstanding(format!(
                    "An upload that began at {} is not committed, and may have the data. Resume this job when it has ended, or \
                     --orphan-age after its last progress.",
                    Second(Timestamp::from_millis(data.millis()))
                )));
            }
            sleep(RETRY_PAUSE).await;
        }
    }
    Ok(())
}

/// Returns when every node has said that it is done.
pub(super) async fn shred_files(control: &dyn AdminApi, ticket: ShredTicket) -> Result<(), S3Error> {
    let mut failures = BTreeMap::new();
    loop {
        let reply = control.operate(AdminRequest::Shred(ticket)).await.map_err(unavailable)?;
        let pending: Vec<PendingNode> = serde_json::from_str(&reply).map_err(unavailable)?;
        let mut has_failed = false;
        for PendingNode { node, obstacle } in pending.iter().cloned() {
            let Some(obstacle) = obstacle else { continue };
            let (count, last) = failures.entry(node).or_insert((0, String::new()));
            (*count, *last, has_failed) = (*count + 1, obstacle, true);
        }
        let stuck = |pending: &PendingNode| {
            let (_, obstacle) = failures.get(&pending.node).filter(|(count, _)| *count >= FAILURES_MAX)?;
            Some(format!("{}: {obstacle}", pending.node))
        };
        match pending.iter().map(stuck).collect::<Option<Vec<_>>>() {
            Some(stuck) if stuck.is_empty() => return Ok(()),
            Some(stuck) if has_failed => {
                return Err(outstanding(format!("The data may still be on {}.", stuck.join("; and on "))));
            }
            _ => sleep(if has_failed { RETRY_PAUSE } else { POLL_PAUSE }).await,
        }
    }
}
