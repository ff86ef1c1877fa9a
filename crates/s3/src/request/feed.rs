//! The operations on a bucket's change feed, from their query parameters (changes 4, 14).

use crate::error::{ErrorCode, S3Error};
use crate::events::{EventFilter, Reading};
use crate::request::operation::{FeedReaders, ListChanges, ListenBucketNotification, ReaderAction};
use crate::request::query::Query;
use crate::request::undo::{missing, number};
use esker_types::BucketName;
use esker_types::limits::KEY_BYTES_MAX;
use std::time::Duration;

/// The parameter that makes a GET of a bucket a stream of events. It is the only one that may be repeated.
pub(crate) const EVENTS: &str = "events";

pub(super) fn changes(bucket: BucketName, query: &Query) -> Result<ListChanges, S3Error> {
    refuse_others(query, &["esker-changes", "after", "prefix", "max", "wait"])?;
    Ok(ListChanges {
        bucket,
        after: query.get("after").unwrap_or("start").to_owned(),
        prefix: part_of_key(query, "prefix")?.to_owned(),
        max: number(query, "max", &(1..=1_000))?.unwrap_or(1_000),
        wait: Duration::from_secs(number(query, "wait", &(0..=60))?.unwrap_or(0)),
    })
}

pub(super) fn readers(method: &str, bucket: BucketName, query: &Query) -> Result<FeedReaders, S3Error> {
    let text = |name: &str| query.get(name).map(str::to_owned).ok_or_else(|| missing(name));
    let (action, parameters): (ReaderAction, &[&str]) = match (method, query.get("action")) {
        ("GET", _) => (ReaderAction::List, &[]),
        (_, Some("lease")) => (ReaderAction::Lease, &["action"]),
        (_, Some("add")) => {
            let lag = query.get("max-lag").map(|lag| {
                let message = "The parameter max-lag must be a number of seconds";
                lag.parse::<u32>().map_err(|_| S3Error::invalid_argument("max-lag", lag, message))
            });
            (ReaderAction::Add(text("name")?, lag.transpose()?), &["action", "name", "max-lag"])
        }
        (_, Some("advance")) => {
            (ReaderAction::Advance(text("name")?, text("position")?), &["action", "name", "position"])
        }
        (_, Some("skip")) => (ReaderAction::Skip(text("name")?), &["action", "name"]),
        (_, Some("remove")) => (ReaderAction::Remove(text("name")?), &["action", "name"]),
        (_, other) => {
            let message = "The action must be add, advance, skip, remove or lease";
            return Err(S3Error::invalid_argument("action", other.unwrap_or_default(), message));
        }
    };
    refuse_others(query, &[&["esker-readers"][..], parameters].concat())?;
    Ok(FeedReaders { bucket, action })
}

pub(super) fn listen(bucket: BucketName, query: &Query) -> Result<ListenBucketNotification, S3Error> {
    refuse_others(query, &[EVENTS, "prefix", "suffix", "ping"])?;
    let names = query.pairs().filter(|(name, _)| *name == EVENTS).map(|(_, value)| value);
    let mut filter = EventFilter::new(names, part_of_key(query, "prefix")?, part_of_key(query, "suffix")?)?;
    // Only MinIO has this call, so no filter for it is encoded.
    let readings = [Reading::Literal, Reading::Wildcards];
    filter.keys = filter.keys.read_as(&readings, &readings)?;
    let prefix = filter.keys.stems().map(|(_, stem)| stem).min().unwrap_or_default().to_owned();
    Ok(ListenBucketNotification {
        bucket,
        filter,
        prefix,
        ping: Duration::from_secs(number(query, "ping", &(1..=300))?.unwrap_or(10)),
    })
}

pub(super) fn part_of_key<'a>(query: &'a Query, name: &str) -> Result<&'a str, S3Error> {
    let text = query.get(name).unwrap_or_default();
    if text.len() > KEY_BYTES_MAX {
        return Err(S3Error::message(
            ErrorCode::InvalidArgument,
            format!("The {name} is longer than any key"),
        ));
    }
    Ok(text)
}

/// Ignoring a misspelt `after` or `max-lag` would repeat or lose changes. Signatures and SDKs may add their parameters.
pub fn refuse_others(query: &Query, known: &[&str]) -> Result<(), S3Error> {
    let is_added = |name: &str| {
        name.starts_with("x-")
            || name.starts_with("X-")
            || ["AWSAccessKeyId", "Expires", "Signature"].contains(&name)
    };
    for name in query.names().filter(|name| !is_added(name)) {
        if !known.contains(&name) {
            let takes =
                if known.is_empty() { "none".to_owned() } else { format!("only {}", known.join(", ")) };
            let message = format!("The parameter {name:?} is unknown. This request takes {takes}");
            return Err(S3Error::invalid_argument("parameter", name, message));
        }
        if name != EVENTS && query.count(name) > 1 {
            return Err(S3Error::invalid_argument("parameter", name, "A parameter is given more than once"));
        }
    }
    Ok(())
}
