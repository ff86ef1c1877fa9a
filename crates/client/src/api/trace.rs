//! `/_esker/Trace`: the requests that gateways are answering.
//!
//! A listener polls. Each poll is an ordinary signed request, so a revoked permission ends a trace at once.

use super::{Call, Time};
use crate::{Client, Error};
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// What [`TraceLine::user`] calls the sender of a request without a valid signature.
pub const ANONYMOUS: &str = "anonymous";
/// Longer than any key or ARN.
const TEXT_BYTES_MAX: usize = 2_048;

/// Which requests are shown: those that meet all conditions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TraceFilter {
    /// The bucket's name.
    pub bucket: Option<String>,
    /// The start of the key.
    pub prefix: Option<String>,
    /// The name of a user, a role or a session, an ARN, an access key, or [`ANONYMOUS`].
    pub user: Option<String>,
    /// A part of the operation's name, in any case.
    pub operation: Option<String>,
    /// The reply's status.
    pub status: Option<StatusRange>,
    /// The least duration. Long polls never match.
    pub slower_than_millis: Option<u64>,
}

/// HTTP statuses, written as `403`, `4xx` or `errors`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusRange(u16, u16);

impl FromStr for StatusRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<StatusRange, &'static str> {
        let text = text.trim().to_ascii_lowercase();
        let range = match text.strip_suffix("xx") {
            _ if text == "errors" => Some(StatusRange(400, 599)),
            Some(class) => {
                class.parse::<u8>().ok().map(|it| u16::from(it) * 100).map(|it| StatusRange(it, it + 99))
            }
            None => text.parse().ok().map(|status| StatusRange(status, status)),
        };
        range
            .filter(|range| (200..600).contains(&range.0))
            .ok_or("write a status such as 403, a class such as 5xx, or errors")
    }
}

impl fmt::Display for StatusRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.1.saturating_sub(self.0) {
            0 => write!(f, "{}", self.0),
            99 => write!(f, "{}xx", self.0 / 100),
            _ => f.write_str("errors"),
        }
    }
}

/// A request that has ended. It has no query, header or body, where secrets are.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "docs/trace.md describes the members")]
pub struct TraceLine {
    pub time: Time,
    pub request: String,
    pub gateway: String,
    pub source: String,
    pub account: Option<String>,
    pub principal: Option<String>,
    pub access_key: Option<String>,
    pub operation: String,
    pub method: String,
    pub path: String,
    pub bucket: Option<String>,
    pub key: Option<String>,
    pub version: Option<String>,
    pub resource: Option<String>,
    pub status: Option<u16>,
    pub error: Option<String>,
    pub reason: Option<String>,
    pub decision: Option<String>,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    pub seconds: f64,
    pub long_poll: bool,
}

impl TraceLine {
    /// Who signed, by the last part of the ARN.
    pub fn user(&self) -> &str {
        self.principal.as_deref().and_then(|arn| arn.rsplit([':', '/']).next()).unwrap_or(ANONYMOUS)
    }

    /// What the request is about. Users' text is not yet safe to print.
    pub fn subject(&self) -> String {
        match (&self.bucket, &self.key, &self.resource) {
            (Some(bucket), Some(key), _) => format!("{bucket}/{key}"),
            (None, _, Some(resource)) => resource.clone(),
            // A request that was refused early has its key only in its path.
            _ => self.path.trim_start_matches('/').to_owned(),
        }
    }

    /// Why it was refused, or failed. Users' text is not yet safe to print.
    pub fn explanation(&self) -> Option<String> {
        let error = self.error.as_ref().filter(|_| self.status != Some(304))?;
        let reason = self.reason.as_deref().unwrap_or_default();
        // Anonymous callers are not told what decided.
        let decision = self.decision.as_ref().filter(|_| self.principal.is_none());
        let decision = decision.map(|decision| format!(" ({decision})")).unwrap_or_default();
        Some(format!("{error}{}{reason}{decision}", if reason.is_empty() { "" } else { ": " }))
    }
}

impl TraceFilter {
    /// Whether a request is shown.
    pub fn matches(&self, line: &TraceLine) -> bool {
        let is_by = |user: &String| {
            let role = line
                .principal
                .as_deref()
                .and_then(|arn| arn.split_once(":assumed-role/")?.1.split('/').next());
            [Some(line.user()), role, line.principal.as_deref(), line.access_key.as_deref()]
                .contains(&Some(user.as_str()))
        };
        let is_below = |prefix: &String| line.key.as_ref().is_some_and(|key| key.starts_with(prefix));
        let is_named =
            |part: &String| line.operation.to_ascii_lowercase().contains(&part.to_ascii_lowercase());
        (self.bucket.is_none() || self.bucket == line.bucket)
            && self.prefix.as_ref().is_none_or(is_below)
            && self.user.as_ref().is_none_or(is_by)
            && self.operation.as_ref().is_none_or(is_named)
            && self.status.is_none_or(|range| line.status.is_some_and(|it| (range.0..=range.1).contains(&it)))
            && self
                .slower_than_millis
                .is_none_or(|least| !line.long_poll && line.seconds >= least as f64 / 1000.0)
    }
}

/// A poll, as it travels from the gateway to its node and on to the other gateways.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TracePoll {
    /// Which requests.
    pub filter: TraceFilter,
    /// The positions of the last reply, of which each gateway recognises its own. None asks for the latest requests.
    pub after: Option<Vec<u64>>,
    /// The most JSON that one gateway returns.
    pub bytes_max: Option<usize>,
}

impl TracePoll {
    /// Reads the parameters of [`Call::Trace`].
    ///
    /// # Errors
    /// `InvalidArgument`.
    pub fn parse(query: &Query) -> Result<TracePoll, S3Error> {
        fn read<T>(
            query: &Query,
            name: &'static str,
            parse: impl Fn(&str) -> Result<T, String>,
        ) -> Result<Option<T>, S3Error> {
            let invalid = |why| {
                let message = format!("The parameter {name} is not valid: {why}.");
                S3Error::message(ErrorCode::InvalidArgument, message).with_extra("ArgumentName", name)
            };
            query.get(name).map(|value| parse(value).map_err(invalid)).transpose()
        }
        let text = |text: &str| match text.len() {
            1..=TEXT_BYTES_MAX => Ok(text.to_owned()),
            _ => Err(format!("it must have 1 to {TEXT_BYTES_MAX} bytes")),
        };
        let bucket =
            |name: &str| BucketName::parse(name).map(|_| name.to_owned()).map_err(|rule| rule.to_string());
        let millis = |text: &str| text.parse().map_err(|_| "write a whole number".to_owned());
        let positions = |text: &str| {
            let positions = text.split_terminator('_').map(|it| u64::from_str_radix(it, 16));
            positions
                .collect::<Result<_, _>>()
                .map_err(|_| "pass the member next of the last reply".to_owned())
        };
        let filter = TraceFilter {
            bucket: read(query, "bucket", bucket)?,
            prefix: read(query, "prefix", text)?,
            user: read(query, "user", text)?,
            operation: read(query, "operation", text)?,
            status: read(query, "status", |text| text.parse().map_err(str::to_owned))?,
            slower_than_millis: read(query, "slower_than_millis", millis)?,
        };
        Ok(TracePoll { filter, after: read(query, "after", positions)?, bytes_max: None })
    }
}

/// The reply to a poll.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TracePage {
    /// In the order of their arrival.
    pub lines: Vec<TraceLine>,
    /// How many matching requests were overwritten before this poll, or did not fit into its reply.
    pub dropped: u64,
    /// The parameter `after` of the next poll.
    pub next: String,
    /// Every gateway that was asked.
    pub gateways: Vec<TracedGateway>,
}

/// What a poll found at one gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TracedGateway {
    /// Its cluster address; empty for a server on its own.
    pub address: String,
    /// Whether the reply continues the last one without a gap, apart from the dropped requests.
    pub continued: bool,
    /// Why its requests are missing.
    pub error: Option<String>,
}

impl TracePage {
    /// The member `next` of a single gateway's page.
    pub fn cursor(position: u64) -> String {
        format!("{position:x}_")
    }

    /// Joins the pages of gateways, which are named by their addresses.
    pub fn merge(pages: impl IntoIterator<Item = (String, Result<TracePage, String>)>) -> TracePage {
        let mut all = TracePage::default();
        for (address, page) in pages {
            let (page, error) =
                page.map_or_else(|why| (TracePage::default(), Some(why)), |page| (page, None));
            all.lines
                .extend(page.lines.into_iter().map(|line| TraceLine { gateway: address.clone(), ..line }));
            all.dropped += page.dropped;
            all.next += &page.next;
            let continued = page.gateways.iter().any(|gateway| gateway.continued);
            all.gateways.push(TracedGateway { address, continued, error });
        }
        all.lines.sort_by_key(|line| line.time);
        all
    }
}

impl Client {
    /// The requests that ended since the poll that returned `after`; an empty one begins a trace. None returns the latest ones.
    pub async fn trace(&self, filter: &TraceFilter, after: Option<&str>) -> Result<TracePage, Error> {
        let TraceFilter { bucket, prefix, user, operation, status, slower_than_millis } = filter;
        let texts = [("bucket", bucket), ("prefix", prefix), ("user", user), ("operation", operation)];
        let request = texts
            .into_iter()
            .fold(Call::Trace.request(), |request, (name, text)| request.query_some(name, text.as_ref()));
        let request =
            request.query_some("status", *status).query_some("slower_than_millis", *slower_than_millis);
        self.operator_call(request.query_some("after", after), "tracing").await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn line(principal: Option<&str>) -> TraceLine {
        let line = json!({
            "time": "2026-01-02T03:04:05.678Z", "request": "1", "gateway": "", "source": "10.0.0.1", "principal": principal,
            "accessKey": "AKIA1", "operation": "GetObject", "method": "GET", "path": "/photos/a/b", "bucket": "photos",
            "key": "a/b", "status": 403, "receivedBytes": 0, "sentBytes": 0, "seconds": 0.25, "longPoll": false,
        });
        serde_json::from_value(line).unwrap()
    }

    fn parse(query: &str) -> Result<TracePoll, S3Error> {
        TracePoll::parse(&Query::parse(query)?)
    }

    fn matches(query: &str, line: &TraceLine) -> bool {
        parse(query).unwrap().filter.matches(line)
    }

    #[test]
    fn a_request_must_meet_every_condition() {
        let anna = line(Some("arn:aws:iam::111111111111:user/staff/anna"));
        for (met, missed) in [
            ("bucket=photos", "bucket=photo"),
            ("prefix=a/", "prefix=b"),
            ("user=anna", "user=staff"),
            ("user=AKIA1", "user=anonymous"),
            ("operation=getobj", "operation=Put"),
            ("status=403", "status=404"),
            ("status=4XX", "status=5xx"),
            ("status=errors", "status=2xx"),
            ("slower_than_millis=250", "slower_than_millis=251"),
        ] {
            assert!(matches(met, &anna) && !matches(missed, &anna), "{met}");
        }
        assert!(matches("", &anna) && !matches("bucket=photos&user=ben", &anna));
        assert!(!matches("slower_than_millis=1", &TraceLine { long_poll: true, ..anna }));
        assert!(matches("user=anonymous", &line(None)));
        let session = line(Some("arn:aws:sts::111111111111:assumed-role/admins/ben"));
        assert!(matches("user=admins", &session) && matches("user=ben", &session));
    }

    #[test]
    fn what_could_match_nothing_is_refused() {
        for query in
            ["bucket=a_b", "user=", "status=4", "status=600", "status=xx", "slower_than_millis=1s", "after=z"]
        {
            assert_eq!(parse(query).unwrap_err().extra("ArgumentName"), query.split('=').next());
        }
        for text in ["403", "5xx", "errors"] {
            assert_eq!(text.parse::<StatusRange>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn a_merged_page_has_each_position_and_names_the_missing_gateway() {
        let page = |position| TracePage {
            lines: vec![line(None)],
            dropped: 2,
            next: TracePage::cursor(position),
            gateways: Vec::new(),
        };
        let pages = [("a", Ok(page(10))), ("b", Err("down".to_owned())), ("c", Ok(page(255)))];
        let all = TracePage::merge(pages.map(|(address, page)| (address.to_owned(), page)));
        assert_eq!(parse(&format!("after={}", all.next)).unwrap().after, Some(vec![10, 255]));
        assert_eq!((all.dropped, all.lines[1].gateway.as_str()), (4, "c"));
        assert_eq!(all.gateways[1].error.as_deref(), Some("down"));
    }
}
