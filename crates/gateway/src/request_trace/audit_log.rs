//! The audit log: one line of JSON for each request that changes something or is refused, and on demand for each read.
//!
//! No line has a query, a header or a body, where secrets, signatures and tokens are.

use super::Notes;
use crate::throttle::neighbours;
use esker_objects::cache::Generations;
use esker_objects::jobs::{JobRemoval, RemovalLog};
use esker_s3::ErrorCode;
use esker_s3::printable::printable_lines;
use esker_s3::times::format_iso8601;
use esker_types::{ObjectKey, Timestamp, VersionId};
use serde::Serialize;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, PoisonError};

/// Most addresses of strangers that are remembered.
const STRANGERS_MAX: usize = 10_000;
const MINUTE_MILLIS: u64 = 60_000;

/// Takes the lines of an audit log. It must not wait: what does not fit is counted and told later.
pub trait AuditSink: Send + Sync + 'static {
    /// Takes a line, without its end.
    fn write(&self, line: String);

    /// Takes the lines of successful reads, which must not push out the others (enterprise 14). None if they are not wanted.
    fn reads(&self) -> Option<&dyn AuditSink> {
        None
    }
}

/// Writes the audit log.
pub(crate) struct AuditLog {
    sink: Arc<dyn AuditSink>,
    /// The minute in which an address was refused last without having signed. One line for each tells enough.
    strangers: Mutex<Generations<IpAddr, u64>>,
}

/// When a request came, and from where.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub(crate) request: u64,
    pub(crate) at: Timestamp,
    pub(crate) address: IpAddr,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    request: String,
    source: IpAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    principal: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    access_key: Option<&'a str>,
    operation: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bucket: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    copy_source: Option<&'a str>,
    /// None for a key of a batch, and if the client went away before there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    decision: Option<&'a str>,
}

impl AuditLog {
    pub(crate) fn new(sink: Arc<dyn AuditSink>) -> AuditLog {
        AuditLog { sink, strangers: Mutex::new(Generations::new(STRANGERS_MAX)) }
    }

    /// Writes the line of a request that has ended, if it is to have one.
    pub(super) fn ended(&self, origin: Origin, notes: &Notes) {
        let is_refused = notes.status.is_some_and(|status| status.as_u16() == 403) || notes.audit.is_refusal;
        let is_stranger = notes.principal.is_none();
        let is_read = notes.status.is_some_and(|status| status.as_u16() < 400)
            && notes.operation.is_some_and(|name| name != "HealthCheck");
        let sink = match notes.audit.is_change || is_refused {
            true => (!(is_refused && is_stranger) || self.is_news(origin)).then_some(&*self.sink),
            false => self.sink.reads().filter(|_| is_read),
        };
        let Some(sink) = sink else { return };
        write(
            sink,
            &Line {
                key: notes.audit.key.as_ref().map(ObjectKey::as_str),
                copy_source: notes.audit.copy_source.as_deref(),
                version: notes.audit.version.as_deref(),
                status: notes.status.map(|status| status.as_u16()),
                error: notes.error,
                decision: notes.audit.decision.as_deref(),
                ..Line::of(origin, notes)
            },
        );
    }

    /// Writes a line for one key of a batch.
    pub(super) fn entry(
        &self,
        origin: Origin,
        notes: &Notes,
        (key, version): (&str, Option<&VersionId>),
        error: Option<&'static str>,
    ) {
        let version = version.map(ToString::to_string);
        let line = Line::of(origin, notes);
        write(
            &*self.sink,
            &Line { operation: "DeleteObject", key: Some(key), version: version.as_deref(), error, ..line },
        );
    }

    fn is_news(&self, origin: Origin) -> bool {
        let minute = origin.at.millis() / MINUTE_MILLIS;
        let mut strangers = self.strangers.lock().unwrap_or_else(PoisonError::into_inner);
        // Whoever has a whole network could push everything else out of the log.
        let address = neighbours(origin.address);
        let last = strangers.get(&address);
        strangers.insert(address, minute);
        last != Some(minute)
    }
}

fn write(sink: &dyn AuditSink, line: &Line<'_>) {
    match serde_json::to_string(line) {
        // JSON leaves C1 controls and direction marks as they are, and people read this log in terminals.
        Ok(line) => sink.write(printable_lines(&line)),
        Err(error) => tracing::error!(%error, "a line of the audit log can't be written"),
    }
}

impl RemovalLog for AuditLog {
    fn write_removal(&self, removal: &JobRemoval<'_>) {
        write(
            &*self.sink,
            &Line {
                time: format_iso8601(removal.at),
                request: removal.job.to_owned(),
                source: removal.creator.source_ip,
                account: removal.creator.account(),
                principal: Some(&removal.creator.arn),
                access_key: None,
                operation: "DeleteObject",
                resource: None,
                bucket: Some(removal.bucket.as_str()),
                key: Some(removal.key.as_str()),
                version: Some(&removal.version.to_string()),
                copy_source: None,
                status: None,
                error: removal.error.map(ErrorCode::text),
                decision: None,
            },
        );
    }
}

/// Writes the line of a command that the cluster's secret authorized. It has no outcome if the caller went away.
pub(crate) fn write_command(
    sink: &dyn AuditSink,
    at: Timestamp,
    source: Option<IpAddr>,
    operation: &str,
    resource: &str,
    outcome: Option<Result<(), ErrorCode>>,
) {
    write(
        sink,
        &Line {
            time: format_iso8601(at),
            request: "cluster-port".to_owned(),
            source: source.unwrap_or(Ipv4Addr::UNSPECIFIED.into()),
            account: None,
            principal: Some("cluster-secret"),
            access_key: None,
            operation,
            resource: Some(resource).filter(|it| !it.is_empty()),
            bucket: None,
            key: None,
            version: None,
            copy_source: None,
            status: outcome.map(|outcome| outcome.err().map_or(200, |code| code.status().as_u16())),
            error: outcome.and_then(Result::err).map(ErrorCode::text),
            decision: None,
        },
    );
}

impl<'a> Line<'a> {
    fn of(origin: Origin, notes: &'a Notes) -> Line<'a> {
        Line {
            time: format_iso8601(origin.at),
            request: super::RequestId(origin.request).to_string(),
            source: origin.address,
            account: notes.account.as_deref(),
            principal: notes.principal.as_deref(),
            access_key: notes.audit.access_key.as_deref(),
            operation: notes.operation.unwrap_or("Unknown"),
            resource: notes.audit.resource.as_deref(),
            bucket: notes.bucket.as_ref().map(esker_types::BucketName::as_str),
            key: None,
            version: None,
            copy_source: None,
            status: None,
            error: None,
            decision: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_objects::observer::AuditNotes;
    use hyper::http::StatusCode;

    #[derive(Default)]
    struct Lines(Mutex<Vec<String>>);

    impl AuditSink for Lines {
        fn write(&self, line: String) {
            self.0.lock().expect("no panic").push(line);
        }
    }

    fn origin(second: u64) -> Origin {
        Origin { request: 7, at: Timestamp::from_millis(second * 1000), address: IpAddr::from([10, 0, 0, 1]) }
    }

    #[test]
    fn changes_and_refusals_are_told_and_strangers_once_a_minute() {
        let lines = Arc::new(Lines::default());
        let log = AuditLog::new(Arc::clone(&lines) as _);
        let read = Notes { status: Some(StatusCode::OK), operation: Some("GetObject"), ..Notes::default() };
        log.ended(origin(0), &read);
        let refused = Notes {
            status: Some(StatusCode::FORBIDDEN),
            operation: Some("GetObject"),
            error: Some("AccessDenied"),
            ..Notes::default()
        };
        for second in [1, 2, 59, 60] {
            log.ended(origin(second), &refused);
        }
        let changed = Notes {
            account: Some("root".to_owned()),
            principal: Some("arn:aws:iam::111111111111:root".to_owned()),
            operation: Some("PutObject"),
            status: Some(StatusCode::OK),
            audit: AuditNotes {
                is_refusal: false,
                resource: None,
                copy_source: None,
                is_change: true,
                access_key: Some("AKIA".to_owned()),
                key: Some(ObjectKey::parse("a \"b\"").expect("a key")),
                version: Some("null".to_owned()),
                decision: Some("the account owns it".to_owned()),
            },
            ..Notes::default()
        };
        log.ended(origin(61), &changed);
        let lines = lines.0.lock().expect("no panic");
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert_eq!(
            lines[2],
            r#"{"time":"1970-01-01T00:01:01.000Z","request":"0000000000000007","source":"10.0.0.1","account":"root","principal":"arn:aws:iam::111111111111:root","access_key":"AKIA","operation":"PutObject","key":"a \"b\"","version":"null","status":200,"decision":"the account owns it"}"#
        );
    }
}
