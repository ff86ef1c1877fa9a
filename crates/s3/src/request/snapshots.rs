//! The operations on a bucket's snapshots, from their query parameters.

use crate::error::S3Error;
use crate::request::feed::{part_of_key, refuse_others};
use crate::request::operation::{BucketSnapshots, SnapshotAction};
use crate::request::query::Query;
use crate::request::target::parse_key;
use crate::request::undo::{missing, number};
use crate::request::view::parse_moment;
use esker_types::{BucketName, Sequence, SnapshotName};

pub(super) const SUBRESOURCE: &str = "esker-snapshots";
/// Longest period for which a snapshot or a fork is kept or locked, in seconds: 100 years, as for Object Lock.
pub const PERIOD_SECONDS_MAX: u32 = 36_500 * 86_400;
/// A schedule leaves one of the bucket's places for a successor.
const COUNT_MAX: u16 = 999;

pub(super) fn parse(
    method: &str,
    bucket: BucketName,
    query: &Query,
    mfa: Option<String>,
) -> Result<BucketSnapshots, S3Error> {
    let period = |name| number(query, name, &(1..=PERIOD_SECONDS_MAX));
    let key = || query.get("key").map(parse_key).transpose();
    let (action, parameters): (SnapshotAction, &[&str]) = match (method, query.get("action")) {
        ("GET", None) => (SnapshotAction::List(key()?), &["key", "prefix"]),
        ("GET", Some("measure")) => {
            let after = number(query, "after", &(0..=u64::MAX))?.map(Sequence);
            (SnapshotAction::Measure(name(query)?, after), &["name", "after"])
        }
        ("POST", Some("take")) => {
            let at = query.get("at").map(parse_moment).transpose()?;
            let take =
                SnapshotAction::Take { name: name(query)?, at, keep: period("keep")?, lock: period("lock")? };
            (take, &["name", "at", "keep", "lock"])
        }
        ("POST", Some("lock")) => {
            let seconds = period("lock")?.ok_or_else(|| missing("lock"))?;
            (SnapshotAction::Lock(name(query)?, seconds), &["name", "lock"])
        }
        ("POST", Some("drop")) => (SnapshotAction::Drop(name(query)?), &["name"]),
        ("POST", Some("erase")) => (SnapshotAction::Erase(key()?.ok_or_else(|| missing("key"))?), &["key"]),
        ("POST", Some("schedule")) => {
            (schedule(query, period("lock")?)?, &["name", "every", "count", "lock"])
        }
        ("POST", Some("unschedule")) => (SnapshotAction::Unschedule(name(query)?), &["name"]),
        (_, other) => {
            let message = "The action must be measure with GET, or take, lock, drop, erase, schedule or unschedule with POST";
            return Err(S3Error::invalid_argument("action", other.unwrap_or_default(), message));
        }
    };
    refuse_others(query, &[&[SUBRESOURCE, "action"][..], parameters].concat())?;
    let prefix = match &action {
        SnapshotAction::List(Some(key)) => key.as_str(),
        _ => part_of_key(query, "prefix")?,
    };
    Ok(BucketSnapshots { bucket, prefix: prefix.to_owned(), action, mfa })
}

fn name(query: &Query) -> Result<SnapshotName, S3Error> {
    let text = query.get("name").ok_or_else(|| missing("name"))?;
    SnapshotName::parse(text)
        .map_err(|rule| S3Error::invalid_argument("name", text, format!("The name is not valid: {rule}")))
}

fn schedule(query: &Query, lock: Option<u32>) -> Result<SnapshotAction, S3Error> {
    let name = name(query)?;
    if name.as_str().len() > SnapshotName::SCHEDULE_BYTES_MAX {
        let most = SnapshotName::SCHEDULE_BYTES_MAX;
        let message =
            format!("A schedule's name has up to {most} characters, since its snapshots add their time");
        return Err(S3Error::invalid_argument("name", name.as_str(), message));
    }
    let every = number(query, "every", &(1..=PERIOD_SECONDS_MAX))?.ok_or_else(|| missing("every"))?;
    if !every.is_multiple_of(60) {
        let message = "The time between a schedule's snapshots must be whole minutes";
        return Err(S3Error::invalid_argument("every", every.to_string(), message));
    }
    let count = number(query, "count", &(1..=COUNT_MAX))?.ok_or_else(|| missing("count"))?;
    if lock.is_some_and(|lock| lock.div_ceil(every) > COUNT_MAX.into()) {
        let message = format!(
            "More than {COUNT_MAX} snapshots would be locked at once. Shorten the lock, or take them less often"
        );
        return Err(S3Error::invalid_argument("lock", lock.unwrap_or_default().to_string(), message));
    }
    Ok(SnapshotAction::Schedule { name, every, count, lock })
}
