//! What a bucket's replication rules mean for other requests: the status of an object, and the refusal of replicas (changes 30, 31).

use super::OpContext;
use crate::reply::{Reply, ReplyExt as _};
use esker_index::query::{DestinationStatus, GetReplication, ReadChanges};
use esker_objects::find_version::FoundObject;
use esker_objects::replication::{Candidate, Replication};
use esker_s3::replication::{REPLICA_HEADER, ReplicationStatus};
use esker_s3::{ErrorCode, S3Error};
use esker_types::GroupId;
use hyper::http::{HeaderMap, HeaderName};

const STATUS: HeaderName = HeaderName::from_static("x-amz-replication-status");
/// A longer backlog is not searched for a key, so that a destination that is down does not slow reads.
const EXAMINED_MAX: u32 = 1_000;

fn rules(cx: OpContext<'_>) -> Option<&Replication> {
    cx.allowed.bucket().ok()?.replication.as_ref()
}

/// Refuses another bucket's replication if this one replicates too, since the two could copy each object back and forth.
pub(crate) fn refuse_replica(cx: OpContext<'_>, headers: &HeaderMap) -> Result<(), S3Error> {
    if rules(cx).is_none() || !headers.contains_key(REPLICA_HEADER) {
        return Ok(());
    }
    let message = "A bucket that has a replication configuration can't be a destination of replication.";
    Err(S3Error::message(ErrorCode::InvalidBucketState, message))
}

/// Adds the status of an object that a rule selects. Views have none.
pub(super) async fn with_status(cx: OpContext<'_>, reply: Reply, object: &FoundObject) -> Reply {
    let version = Candidate {
        key: object.key.as_str(),
        sequence: object.sequence,
        tags: None,
        object: Some(&object.record),
    };
    let Some(rules) = rules(cx).filter(|rules| cx.at.is_none() && rules.selects(version)) else {
        return reply;
    };
    // The object was found, and the reply is good without the header.
    match Box::pin(status(cx, rules, object)).await {
        Ok(Some(status)) => reply.with(STATUS, status.name()),
        Ok(None) | Err(_) => reply,
    }
}

async fn status(
    cx: OpContext<'_>,
    rules: &Replication,
    object: &FoundObject,
) -> Result<Option<ReplicationStatus>, S3Error> {
    let (bucket, key) = (cx.bucket()?, &object.key);
    let tags = match object.record.tags > 0 && rules.asks_for_tags() {
        true => cx
            .core
            .attached(bucket, key, Some(&object.version))
            .await?
            .map(|(_, it)| it.tags)
            .unwrap_or_default(),
        false => Vec::new(),
    };
    let version = Candidate {
        key: key.as_str(),
        sequence: object.sequence,
        tags: Some(&tags),
        object: Some(&object.record),
    };
    let group = cx.route()?.group;
    let destinations = cx.core.metadata.ask(group, GetReplication { bucket: object.bucket }).await?;
    let mut is_current = object.was_asked_as_current().then_some(true);
    let mut worst = None;
    for at in &destinations {
        if is_current.is_none() && rules.status(at, version, true) != rules.status(at, version, false) {
            let current = cx.core.attached(bucket, key, None).await?.and_then(|(_, answer)| answer.found);
            is_current = Some(current.is_some_and(|entry| entry.sequence == object.sequence));
        }
        let mut status = rules.status(at, version, is_current == Some(true));
        if status == Some(ReplicationStatus::Completed)
            && !rules.is_sent_when_added(at, version)
            && may_have_unread_change(cx, group, at, object).await?
        {
            status = Some(ReplicationStatus::Pending);
        }
        worst = worst.max(status);
    }
    Ok(worst)
}

async fn may_have_unread_change(
    cx: OpContext<'_>,
    group: GroupId,
    at: &DestinationStatus,
    object: &FoundObject,
) -> Result<bool, S3Error> {
    let Some(after) = at.position.filter(|_| (1..=u64::from(EXAMINED_MAX)).contains(&at.unread)) else {
        return Ok(at.unread > 0);
    };
    let prefix = object.key.as_str().to_owned();
    let unread = ReadChanges { bucket: object.bucket, after, prefix, max: EXAMINED_MAX, waits: false };
    let Some(Ok(page)) = cx.core.metadata.ask(group, unread).await? else { return Ok(true) };
    Ok(!page.is_end
        || page.changes.iter().any(|(_, change)| change.version().is_some_and(|it| it.key == object.key)))
}
