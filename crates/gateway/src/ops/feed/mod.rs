//! `?esker-changes`: a page of a bucket's change feed (changes 3, 4).

pub(super) mod readers;
pub(super) mod watch;

use super::OpContext;
use crate::follower::{Admission, Follower};
use crate::reply::{Reply, ReplyBody, ReplyExt as _};
use crate::request_trace::RequestId;
use esker_client::api::Time;
use esker_client::api::feed::{Change, PageEnd};
use esker_index::query::ChangePage;
use esker_index::records::{ChangeRecord, Position};
use esker_objects::authorize::Allowed;
use esker_objects::feed::ChangeRequest;
use esker_s3::request::Operation;
use esker_s3::request::operation::ListChanges;
use esker_s3::{ErrorCode, S3Error};
use esker_types::Sequence;
use hyper::http::header;
use serde::Serialize;
use std::time::Duration;

pub(super) async fn changes(
    cx: OpContext<'_>,
    input: &ListChanges,
    admission: Admission<'_>,
) -> Result<Reply, S3Error> {
    let ListChanges { prefix, max, wait, .. } = input;
    let bucket = cx.bucket()?;
    let request = ChangeRequest { after: after(cx, input).await?, prefix, max: *max, wait: Duration::ZERO };
    let mut page = cx.core.changes(bucket, request).await?;
    if page.changes.is_empty() && page.is_end && !wait.is_zero() {
        let follower = Follower::new(cx.core, admission, cx.allowed, Operation::ListChanges(input.clone()))?;
        let request = ChangeRequest { after: page.next, wait: *wait, ..request };
        let poll = async {
            let page = cx.core.changes(bucket, request).await?;
            follower.authorize().await.map(|_| page)
        };
        // A gateway that stops answers with the empty page, and the client asks another.
        if let Some(later) = cx.core.stopping.run_until_cancelled(poll).await {
            page = later?;
        }
    }
    let ChangePage { changes, next, is_end } = page;
    let mut text = Vec::new();
    for (sequence, change) in &changes {
        push_line(&mut text, &shown(cx.allowed, *sequence, change))?;
    }
    push_line(&mut text, &PageEnd { next: next.to_string(), more: !is_end })?;
    Ok(json_lines(ReplyBody::Full(Some(text.into()))))
}

async fn after(cx: OpContext<'_>, input: &ListChanges) -> Result<Position, S3Error> {
    let after = input.after.as_str();
    if !matches!(after, "start" | "end") {
        return position("after", after);
    }
    let feed = cx.core.feed(cx.bucket()?).await?;
    let feed = feed.filter(|feed| feed.is_open).ok_or(ErrorCode::NoSuchChangeFeed)?;
    Ok(if after == "start" { feed.start } else { feed.end })
}

fn position(parameter: &'static str, text: &str) -> Result<Position, S3Error> {
    let message = "This is not a position. Pass one that the feed returned, such as 42-09f3c1d27b6e8a54";
    Position::parse(text).ok_or_else(|| S3Error::invalid_argument(parameter, text, message))
}

/// Has no tags, ACL, lock or address, since a list of versions does not reveal them.
fn shown(allowed: &Allowed<'_>, sequence: Sequence, change: &ChangeRecord) -> Change {
    let version = change.version();
    let object = version.and_then(|version| version.object.as_ref());
    let (author, request_id) = requester(allowed, change);
    Change {
        position: Position { sequence, mark: change.mark }.to_string(),
        sequence: sequence.0,
        time: Time(change.date),
        event: change.name().to_owned(),
        key: version.map(|version| version.key.to_string()),
        version_id: version.map(|version| version.id.to_string()),
        size: object.map(|(size, _)| *size),
        etag: object.map(|(_, etag)| etag.to_string()),
        author,
        request_id,
    }
}

/// A change's author and request id. As in a diff, only the bucket's own account learns them.
fn requester(allowed: &Allowed<'_>, change: &ChangeRecord) -> (Option<String>, Option<String>) {
    if allowed.account().map(|account| account.id) != allowed.owner().map(|account| account.id) {
        return (None, None);
    }
    (change.requester.author.clone(), change.requester.request.map(|id| RequestId(id).to_string()))
}

fn push_line(text: &mut Vec<u8>, line: &impl Serialize) -> Result<(), S3Error> {
    serde_json::to_writer(&mut *text, line).map_err(|_| ErrorCode::InternalError)?;
    text.push(b'\n');
    Ok(())
}

fn json_lines(body: ReplyBody) -> Reply {
    Reply::new(body)
        .with(header::CONTENT_TYPE, "application/x-ndjson")
        .with(header::CACHE_CONTROL, "no-store")
}
