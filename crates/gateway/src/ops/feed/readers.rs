//! `?esker-readers`: the named readers of a change feed, and its lease (changes 2, 4).

use super::position;
use crate::ops::OpContext;
use crate::ops::undo::reply;
use crate::reply::Reply;
use esker_access::Principal;
use esker_client::api::feed::{Feed, Reader};
use esker_index::clock::age_seconds;
use esker_index::command::ReaderChange;
use esker_index::query::{FeedStatus, ReaderStatus};
use esker_index::records::{DeliveryRecord, ReaderRecord, ReaderState};
use esker_objects::feed::ReaderCaller;
use esker_s3::request::operation::{FeedReaders, ReaderAction};
use esker_s3::{ErrorCode, S3Error};
use esker_types::Timestamp;

pub(in crate::ops) async fn run(cx: OpContext<'_>, input: &FeedReaders) -> Result<Reply, S3Error> {
    let id = match cx.allowed.principal() {
        // SDKs give each session another name, and a consumer must find its reader after a restart.
        Principal::Session(session) => session.role_id.to_string(),
        _ => cx.allowed.author().ok_or(ErrorCode::AccessDenied)?,
    };
    let caller = ReaderCaller { id, may_change_others: cx.allowed.manages_readers() };
    if let Some((name, change)) = reader_change(&input.action)? {
        cx.core.change_reader(cx.bucket()?, name, &caller, change).await?;
    }
    let feed = match input.action {
        ReaderAction::Lease => Some(cx.core.lease_feed(cx.bucket()?).await?),
        _ => cx.core.feed(cx.bucket()?).await?,
    };
    let Some(feed) = feed else { return reply(&Feed { start: None, end: None, readers: Vec::new() }) };
    let is_visible = |reader: &&ReaderStatus| caller.may_change_others || reader.record.owner == caller.id;
    let readers = feed.readers.iter().filter(is_visible).map(|reader| shown(&feed, reader, cx.core.now()));
    reply(&Feed {
        start: feed.is_open.then(|| feed.start.to_string()),
        end: feed.is_open.then(|| feed.end.to_string()),
        readers: readers.collect(),
    })
}

/// The reader that an action changes, if any, and how.
fn reader_change(action: &ReaderAction) -> Result<Option<(&str, ReaderChange)>, S3Error> {
    let (name, change) = match action {
        ReaderAction::List | ReaderAction::Lease => return Ok(None),
        ReaderAction::Add(_, Some(lag)) if !(1..=ReaderRecord::LAG_SECONDS_MAX).contains(lag) => {
            let most = ReaderRecord::LAG_SECONDS_MAX;
            let message = format!("The parameter max-lag must be from 1 to {most} seconds");
            return Err(S3Error::invalid_argument("max-lag", lag.to_string(), message));
        }
        ReaderAction::Add(name, lag) => (name, ReaderChange::Add { lag_seconds_max: *lag }),
        ReaderAction::Advance(name, to) => (name, ReaderChange::Advance(position("position", to)?)),
        ReaderAction::Skip(name) => (name, ReaderChange::Skip),
        ReaderAction::Remove(name) => (name, ReaderChange::Remove),
    };
    if name.starts_with(DeliveryRecord::READER_PREFIX) {
        let message =
            "This reader belongs to a delivery of notifications. Use `esker target` and `esker job` for it";
        return Err(S3Error::invalid_argument("name", name.as_str(), message));
    }
    if !ReaderRecord::is_name(name) {
        let most = ReaderRecord::NAME_BYTES_MAX;
        let message =
            format!("A reader's name has 1 to {most} ASCII letters, digits, dots, hyphens and underscores");
        return Err(S3Error::invalid_argument("name", name.as_str(), message));
    }
    Ok(Some((name.as_str(), change)))
}

fn shown(feed: &FeedStatus, reader: &ReaderStatus, now: Timestamp) -> Reader {
    let ReaderStatus { name, record, unread_since } = reader;
    let expired = record.state == ReaderState::Expired;
    let lag_seconds = age_seconds(unread_since.unwrap_or(now), now);
    Reader {
        name: name.clone(),
        owner: record.owner.clone(),
        position: record.position.to_string(),
        expired,
        unread: (!expired).then_some(feed.end.sequence.0.saturating_sub(record.position.sequence.0)),
        lag_seconds: lag_seconds.unwrap_or(0),
        lag_unknown: lag_seconds.is_none(),
        max_lag_seconds: record.lag_seconds_max,
    }
}
