//! `esker trace`: prints the requests of all gateways as they end.

use crate::context::Context;
use crate::location::{LOCATION, Location, explicit};
use crate::report::Report;
use crate::{Error, amounts, follow, terminal};
use clap::Args;
use esker_access::{Action, Operation};
use esker_client::api::trace::{StatusRange, TraceFilter, TraceLine, TracePage, TracedGateway};
use esker_client::api::{ROWS, Row};
use esker_client::format::{bytes, counted};
use esker_s3::printable::printable;
use std::time::Duration;

/// A gateway buffers about 2,000 requests, so this keeps up with 10,000 a second.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) const HELP: &str = "\
It needs esker:TraceRequests, and shows the keys of all buckets. Stop it with Ctrl-C.

Examples:
  esker trace
  esker trace photos/2026/ --operation put
  esker trace --user anna --status errors
  esker trace --slower-than 500ms --json";

#[derive(Args)]
pub(crate) struct Trace {
    /// Only requests to this bucket, or for its keys with this prefix
    #[arg(value_name = LOCATION, value_parser = explicit)]
    location: Option<Location>,
    /// Only requests by this user, role or access key, or by anonymous
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only operations with this in their names, such as GetObject or multipart
    #[arg(long, value_name = "TEXT")]
    operation: Option<String>,
    /// Only replies with this status, such as 403 or 5xx, or all errors
    #[arg(long, value_name = "STATUS")]
    status: Option<StatusRange>,
    /// Only requests that took at least this long, such as 500ms
    #[arg(long, value_name = "TIME", value_parser = amounts::time)]
    slower_than: Option<Duration>,
}

/// Carries out `esker trace`.
pub(crate) async fn run(cx: &Context, given: Trace) -> Result<Report, Error> {
    let (bucket, prefix) = given.location.map(|location| (location.bucket, location.prefix)).unzip();
    let filter = TraceFilter {
        bucket,
        prefix: prefix.filter(|prefix| !prefix.is_empty()),
        user: given.user,
        operation: given.operation,
        status: given.status,
        slower_than_millis: given.slower_than.map(|time| time.as_millis().try_into().unwrap_or(u64::MAX)),
    };
    if let Some(part) = filter.operation.as_deref().filter(|part| !names_an_operation(part)) {
        terminal::note(&format!(
            "esker: warning: {part:?} is in the name of no operation of S3 or IAM; check its spelling"
        ));
    }
    let mut page = cx.client.trace(&filter, Some("")).await?;
    let traced = page.gateways.iter().filter(|gateway| gateway.error.is_none()).count();
    terminal::note(&format!("esker: tracing {}", counted(traced as u64, "gateway", "gateways")));
    let mut before: Option<Vec<TracedGateway>> = None;
    loop {
        for warning in warnings(before.as_deref(), &page) {
            terminal::note(&format!("esker: warning: {warning}"));
        }
        let has_several = page.gateways.len() > 1;
        let lines =
            page.lines.iter().map(|line| Report::new(text(line, has_several), line).output(cx.format));
        terminal::print(&lines.collect::<String>())?;
        tokio::time::sleep(POLL_INTERVAL).await;
        let poll = || async { cx.client.trace(&filter, Some(&page.next)).await.map_err(Error::from) };
        let next = follow::across_outage(&poll).await?;
        before = Some(std::mem::replace(&mut page, next).gateways);
    }
}

fn names_an_operation(part: &str) -> bool {
    let operations = Operation::ALL.iter().map(|operation| format!("{operation:?}"));
    let calls = Action::ALL.iter().map(|action| action.text()).chain(ROWS.iter().map(Row::path));
    let mut names = operations.chain(calls.map(str::to_owned));
    names.any(|name| name.to_ascii_lowercase().contains(&part.to_ascii_lowercase()))
}

/// Says which requests are missing. `before` is none for the first page.
fn warnings(before: Option<&[TracedGateway]>, page: &TracePage) -> Vec<String> {
    let about = |gateway: &TracedGateway| {
        let name = if gateway.address.is_empty() { "the server" } else { gateway.address.as_str() };
        let had_failed =
            before.into_iter().flatten().any(|it| it.address == gateway.address && it.error.is_some());
        match &gateway.error {
            Some(why) => (!had_failed).then(|| format!("the requests at {name} are missing: {why}")),
            None if gateway.continued || before.is_none() => None,
            None => Some(format!("tracing {name} from now on; earlier requests there may be missing")),
        }
    };
    let dropped = (page.dropped > 0).then(|| {
        format!(
            "{} left out to keep up; a narrower filter shows all",
            counted(page.dropped, "request was", "requests were")
        )
    });
    page.gateways.iter().filter_map(about).chain(dropped).collect()
}

fn text(line: &TraceLine, names_gateway: bool) -> String {
    let TraceLine { time, operation, source, gateway, .. } = line;
    let status = line.status.map_or_else(|| "---".to_owned(), |status| status.to_string());
    let (millis, size) = (line.seconds * 1000.0, bytes(line.received_bytes.max(line.sent_bytes)));
    let via = if names_gateway { format!(" via {gateway}") } else { String::new() };
    let head = format!(
        "{time:<27}  {status}  {millis:>8.1} ms  {size:>10}  {operation:<14}  {}  by {} from {source}{via}",
        line.subject(),
        line.user()
    );
    let explanation = line.explanation().map(|why| format!("    {}\n", printable(&why)));
    format!("{}\n{}", printable(&head), explanation.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_reported_once_and_so_is_its_end() {
        let page = |continued, error: Option<&str>| {
            let gateway =
                TracedGateway { address: "b:9100".to_owned(), continued, error: error.map(str::to_owned) };
            TracePage { gateways: vec![gateway], ..TracePage::default() }
        };
        let (started, following, down) = (page(false, None), page(true, None), page(false, Some("refused")));
        let after = |before: &TracePage, page: &TracePage| warnings(Some(&before.gateways), page).concat();
        assert!(warnings(None, &started).is_empty() && after(&started, &following).is_empty());
        assert_eq!(after(&following, &down), "the requests at b:9100 are missing: refused");
        assert_eq!(after(&down, &down), "");
        assert!(after(&down, &started).starts_with("tracing b:9100 from now on"));
        assert!(
            after(&following, &TracePage { dropped: 3, ..page(true, None) })
                .starts_with("3 requests were left out")
        );
    }

    #[test]
    fn a_misspelt_operation_is_noticed() {
        assert!(["multipart", "GetObject", "CreateUser"].into_iter().all(names_an_operation));
        assert!(!names_an_operation("GetObjcet"));
    }
}
