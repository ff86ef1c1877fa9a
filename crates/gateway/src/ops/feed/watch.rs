//! `mc watch`: MinIO's stream of events, read from the change feed (changes 14).
//!
//! The stream never ends in good order. After such an end `mc` would reconnect without a word, and miss the changes in between.

use super::{json_lines, requester};
use crate::follower::{Admission, Follower};
use crate::ops::OpContext;
use crate::reply::{ReadAborted, Reply, ReplyBody, ReplyExt as _};
use crate::request_trace;
use bytes::Bytes;
use esker_index::records::{ChangeRecord, ChangedVersion, Position};
use esker_objects::feed::ChangeRequest;
use esker_objects::observer::{self, Stage};
use esker_objects::route::BucketRef;
use esker_s3::events::{EventMessage, MessageStyle};
use esker_s3::request::Operation;
use esker_s3::request::operation::ListenBucketNotification;
use esker_s3::{ErrorCode, S3Error};
use hyper::http::HeaderName;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

const PING: &str = "{\"Records\":null}\n";
/// Most events of one piece of the reply. One piece waits for the client; further changes stay in the feed.
const EVENTS_MAX: u32 = 200;
/// How long the metadata layer may be unavailable before the watch ends.
const OUTAGE_MAX: Duration = Duration::from_secs(60);
/// The time between two tries meanwhile. There is no event to await.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

type Pieces = mpsc::Sender<Result<Bytes, ReadAborted>>;

struct Watch {
    follower: Follower,
    bucket: BucketRef,
    input: ListenBucketNotification,
    after: Position,
    ping_at: Instant,
}

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: ListenBucketNotification,
    admission: Admission<'_>,
) -> Result<Reply, S3Error> {
    let operation = Operation::ListenBucketNotification(input.clone());
    let follower = Follower::new(cx.core, admission, cx.allowed, operation)?;
    let after = cx.core.lease_feed(cx.bucket()?).await?.end;
    let mut watch =
        Watch { follower, bucket: cx.bucket()?.clone(), after, ping_at: Instant::now() + input.ping, input };
    let (pieces, body): (Pieces, _) = mpsc::channel(2);
    // Reserved now, so that the end is an error even if the buffer is full then.
    let last = pieces.clone().try_reserve_owned().map_err(|_| ErrorCode::InternalError)?;
    let stopping = cx.core.stopping.clone();
    observer::spawn(Stage::Send, async move {
        tokio::select! {
            error = watch.stream(&pieces) => {
                request_trace::refused(error.code.text());
                tracing::debug!(%error, "a watch was cut off");
            }
            () = pieces.closed() => {}
            () = stopping.cancelled() => {}
        }
        drop(last.send(Err(ReadAborted)));
    });
    // nginx would hold events back until its buffer is full.
    Ok(json_lines(ReplyBody::Chunked(body)).with(HeaderName::from_static("x-accel-buffering"), "no"))
}

impl Watch {
    /// Sends events and pings until something fails.
    async fn stream(&mut self, pieces: &Pieces) -> S3Error {
        let patience = self.follower.core.settings.limits.idle;
        let mut failing_since: Option<Instant> = None;
        loop {
            match self.next_piece().await {
                Ok(piece) => {
                    failing_since = None;
                    if !piece.is_empty() && timeout(patience, pieces.send(Ok(piece.into()))).await.is_err() {
                        return ErrorCode::RequestTimeout.into();
                    }
                }
                Err(error) => {
                    let outage = failing_since.get_or_insert_with(Instant::now).elapsed();
                    if error.code != ErrorCode::ServiceUnavailable || outage >= OUTAGE_MAX {
                        return error;
                    }
                    // So that the next try does not wait for changes, and notices the outage's end at once.
                    self.ping_at = Instant::now();
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Waits for changes or the next ping. The position moves only if all goes well.
    async fn next_piece(&mut self) -> Result<String, S3Error> {
        let (core, bucket) = (&self.follower.core, &self.bucket);
        let ListenBucketNotification { filter, prefix, ping, .. } = &self.input;
        let wait = self.ping_at.saturating_duration_since(Instant::now());
        let request = ChangeRequest { after: self.after, prefix, max: EVENTS_MAX, wait };
        let page = core.changes(bucket, request).await?;
        let changes = page.changes.iter().filter_map(|(_, change)| Some((change, change.version()?)));
        let events: Vec<(&ChangeRecord, &ChangedVersion)> =
            changes.filter(|(change, version)| filter.matches(change.name(), version.key.as_str())).collect();
        let is_ping_due = Instant::now() >= self.ping_at;
        let mut piece = String::new();
        if is_ping_due || !events.is_empty() {
            let allowed = self.follower.authorize().await?;
            let owner = allowed.bucket()?.account.canonical.as_str();
            for (change, version) in events {
                let (author, request_id) = requester(&allowed, change);
                let message = EventMessage {
                    style: MessageStyle::Watch,
                    event: change.name(),
                    time: change.date,
                    region: &core.settings.region,
                    author: author.as_deref().unwrap_or_default(),
                    request_id: request_id.as_deref().unwrap_or_default(),
                    bucket,
                    owner,
                    key: &version.key,
                    version: &version.id,
                    object: version.object.as_ref(),
                };
                piece.push_str(&message.to_string());
                piece.push('\n');
            }
        }
        if is_ping_due {
            core.lease_feed(bucket).await?;
            piece.push_str(PING);
            self.ping_at = Instant::now() + *ping;
        }
        self.after = page.next;
        Ok(piece)
    }
}
