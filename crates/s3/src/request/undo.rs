//! Esker's own operations on the past of a bucket, from their query parameters.

use crate::error::{ErrorCode, S3Error};
use crate::request::feed::refuse_others;
use crate::request::operation::{
    DiffBucket, GetBucketHistory, GetBucketTimeline, Operation, PutBucketHistory, UndoAction, UndoBucket,
    UndoJobs,
};
use crate::request::query::Query;
use crate::request::target::parse_key;
use crate::request::version::parse_version_id;
use crate::request::view::parse_moment;
use esker_types::limits::KEY_BYTES_MAX;
use esker_types::{BucketName, Moment, Sequence};
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

pub(super) const SUBRESOURCES: [&str; 5] =
    ["esker-diff", "esker-history", "esker-jobs", "esker-timeline", "esker-undo"];

/// The operation that one of [`SUBRESOURCES`] names.
pub(super) fn parse(
    method: &str,
    name: &str,
    bucket: BucketName,
    query: &Query,
) -> Result<Operation, S3Error> {
    if method == "POST" {
        // A misspelt `prefix` would undo the whole bucket.
        let parameters: &[&str] = match name {
            "esker-undo" => &["to", "base", "prefix", "after"],
            "esker-jobs" => match action(query)? {
                UndoAction::Start { .. } => &["action", "to", "base", "prefix", "planned", "incomplete"],
                _ => &["action", "id", "prefix"],
            },
            // Released commands send an empty prefix.
            "esker-history" if query.get("prefix") == Some("") => &["days", "rules", "prefix"],
            "esker-history" => &["days", "rules"],
            _ => return Err(S3Error::not_implemented(&format!("POST ?{name}"))),
        };
        refuse_others(query, &[&[name], parameters].concat())?;
    }
    let prefix = query.get("prefix").unwrap_or_default().to_owned();
    let after = query.get("after").map(str::to_owned);
    Ok(match (method, name) {
        ("GET", "esker-diff") => Operation::DiffBucket(DiffBucket {
            bucket,
            from: required(query, "from")?,
            to: query.get("to").map(parse_moment).transpose()?,
            prefix,
            after,
            accepts_incomplete: accepts_incomplete(query)?,
        }),
        ("POST", "esker-undo") => {
            let (base, to) = (base(query)?, required(query, "to")?);
            Operation::UndoBucket(UndoBucket { bucket, to, base, prefix, after })
        }
        ("GET", "esker-jobs") => {
            let action = match (query.has("skipped"), query.has("id")) {
                (true, _) => UndoAction::Skipped(job(query)?, after),
                (false, true) => UndoAction::Show(job(query)?),
                (false, false) if query.has("holds") => UndoAction::Holds,
                (false, false) => UndoAction::List,
            };
            Operation::UndoJobs(UndoJobs { bucket, prefix, action })
        }
        ("POST", "esker-jobs") if prefix.len() > KEY_BYTES_MAX => {
            return Err(S3Error::message(ErrorCode::InvalidArgument, "The prefix is longer than any key"));
        }
        ("POST", "esker-jobs") => Operation::UndoJobs(UndoJobs { bucket, prefix, action: action(query)? }),
        ("GET", "esker-timeline") => Operation::GetBucketTimeline(GetBucketTimeline {
            bucket,
            from: second(query, "from")?,
            to: second(query, "to")?,
            steps: number(query, "steps", &(1..=1_000))?.unwrap_or(200),
        }),
        ("GET", "esker-history") => {
            let version = match (query.get("key"), query.get("version")) {
                (None, None) => None,
                (Some(key), Some(id)) => Some((parse_key(key)?, parse_version_id(id)?)),
                _ => return Err(missing("key or version")),
            };
            Operation::GetBucketHistory(GetBucketHistory { bucket, version })
        }
        ("POST", "esker-history") if !query.has("days") && !query.has("rules") => {
            return Err(missing("days or rules"));
        }
        ("POST", "esker-history") => Operation::PutBucketHistory(PutBucketHistory {
            bucket,
            days: number(query, "days", &(1..=3_650))?,
            is_lifecycle_paused: either(query, "rules", ["paused", "running"])?,
        }),
        _ => return Err(S3Error::not_implemented(&format!("{method} ?{name}"))),
    })
}

fn action(query: &Query) -> Result<UndoAction, S3Error> {
    Ok(match query.get("action").ok_or_else(|| missing("action"))? {
        "start" => UndoAction::Start {
            to: required(query, "to")?,
            base: base(query)?,
            planned: number(query, "planned", &(0..=u64::MAX))?,
            accepts_incomplete: accepts_incomplete(query)?,
        },
        "pause" => UndoAction::Pause(job(query)?),
        "resume" => UndoAction::Resume(job(query)?),
        "cancel" => UndoAction::Cancel(job(query)?),
        "reverse" => UndoAction::Reverse(job(query)?),
        other => {
            let message = "The action must be start, pause, resume, cancel or reverse";
            return Err(S3Error::invalid_argument("action", other, message));
        }
    })
}

fn job(query: &Query) -> Result<u64, S3Error> {
    let text = query.get("id").ok_or_else(|| missing("id"))?;
    text.parse().map_err(|_| S3Error::invalid_argument("id", text, "The id is the number of a job"))
}

fn accepts_incomplete(query: &Query) -> Result<bool, S3Error> {
    Ok(either(query, "incomplete", ["true", "false"])?.unwrap_or(false))
}

fn base(query: &Query) -> Result<Option<Sequence>, S3Error> {
    let Some(text) = query.get("base") else { return Ok(None) };
    match parse_moment(text)? {
        Moment::Sequence(base) => Ok(Some(base)),
        Moment::Second(_) | Moment::Snapshot(_) => {
            Err(S3Error::invalid_argument("base", text, "The base is the number of a change"))
        }
    }
}

fn second(query: &Query, name: &'static str) -> Result<Option<u64>, S3Error> {
    let Some(text) = query.get(name) else { return Ok(None) };
    match parse_moment(text)? {
        Moment::Second(second) => Ok(Some(second)),
        Moment::Sequence(_) | Moment::Snapshot(_) => {
            Err(S3Error::invalid_argument(name, text, "A timeline begins and ends at a time"))
        }
    }
}

/// Whether a parameter is the first of its two values.
fn either(query: &Query, name: &str, [yes, no]: [&str; 2]) -> Result<Option<bool>, S3Error> {
    match query.get(name) {
        Some(text) if text != yes && text != no => Err(S3Error::message(
            ErrorCode::InvalidArgument,
            format!("The parameter {name} must be {yes} or {no}"),
        )),
        given => Ok(given.map(|text| text == yes)),
    }
}

pub(super) fn number<T: FromStr + PartialOrd + Display>(
    query: &Query,
    name: &str,
    range: &RangeInclusive<T>,
) -> Result<Option<T>, S3Error> {
    let Some(text) = query.get(name) else { return Ok(None) };
    text.parse::<T>().ok().filter(|number| range.contains(number)).map(Some).ok_or_else(|| {
        let message =
            format!("The parameter {name} must be a number from {} to {}", range.start(), range.end());
        S3Error::message(ErrorCode::InvalidArgument, message)
    })
}

fn required(query: &Query, name: &str) -> Result<Moment, S3Error> {
    parse_moment(query.get(name).ok_or_else(|| missing(name))?)
}

pub(super) fn missing(name: &str) -> S3Error {
    S3Error::message(ErrorCode::InvalidArgument, format!("The parameter {name} is missing"))
}
