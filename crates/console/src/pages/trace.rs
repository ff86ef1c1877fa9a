//! The latest requests of all gateways. Each refresh of the page is a poll.

use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::url::Url;
use crate::view::format::{bytes, time};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge};
use esker_client::api::trace::{TraceFilter, TraceLine, TracePage};
use esker_s3::printable::printable;
use maud::{Html, html};

const LINES_MAX: usize = 100;
/// Name, label and example.
const FIELDS: [(&str, &str, &str); 5] = [
    ("in", "Bucket or folder", "photos/2026/"),
    ("user", "User", "anna"),
    ("operation", "Operation", "GetObject"),
    ("status", "Status", "403, 5xx, errors"),
    ("millis", "Slower than (ms)", "500"),
];

fn filter(cx: &Context<'_>) -> Result<TraceFilter> {
    let text = |name| cx.params.get(name).map(str::trim).filter(|text| !text.is_empty());
    let (bucket, prefix) = text("in").map(|text| text.split_once('/').unwrap_or((text, ""))).unzip();
    let status = text("status").map(str::parse).transpose();
    Ok(TraceFilter {
        bucket: bucket.map(str::to_owned),
        prefix: prefix.filter(|prefix| !prefix.is_empty()).map(str::to_owned),
        user: text("user").map(str::to_owned),
        operation: text("operation").map(str::to_owned),
        status: status.map_err(|why| Failure::invalid(format!("The status is not valid: {why}.")))?,
        slower_than_millis: cx.params.number("millis")?.map(u64::from),
    })
}

async fn latest(cx: &Context<'_>) -> Result<TracePage> {
    Ok(cx.store.client.trace(&filter(cx)?, None).await?)
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let page = match latest(cx).await {
        Err(failure) if failure.is_denied() => return Err(failure),
        page => page,
    };
    let here =
        FIELDS.iter().fold(Url::page("trace"), |url, (name, ..)| url.with_some(name, cx.params.get(name)));
    let is_paused = cx.params.has("paused");
    let (toggled, label) = if is_paused { (here, "Resume") } else { (here.flag("paused"), "Pause") };
    let is_live = !is_paused && !page.as_ref().is_err_and(|failure| failure.status.is_client_error());
    let content = html! {
        (view::heading(
            "Trace",
            "The latest requests at all gateways, while this page is open.",
            html! { a.button id="pause" href=(toggled) { (label) } },
        ))
        form.card.body.inline.filters action="/ui/trace" role="search" {
            @for (name, label, example) in FIELDS {
                label.grow {
                    (label)
                    input id={ "filter-" (name) } name=(name) value=(cx.params.text(name)) placeholder=(example) autocomplete="off" autocapitalize="off" spellcheck="false";
                }
            }
            button id="filter" { "Filter" }
        }
        div.stack id="requests" data-poll=[is_live.then_some("part")] {
            (page.as_ref().map_or_else(|failure| html! { div.card { (view::unavailable(failure)) } }, requests))
        }
    };
    Ok(Page::new("Trace", content))
}

fn requests(page: &TracePage) -> Html {
    html! {
        @for gateway in &page.gateways {
            @if let Some(why) = &gateway.error {
                p.notice.warning { "Requests are missing" @if !gateway.address.is_empty() { " from " (gateway.address) } ": " (why) }
            }
        }
        div.card {
            @if page.lines.is_empty() { (view::empty("No requests yet", "Those that match appear here as they end.")) }
            @else {
                table {
                    thead { tr { th.wide { "Time" } th { "Request" } th.wide { "By" } th { "Status" } th.number.wide { "Size" } th.number { "Took" } } }
                    tbody { @for line in page.lines.iter().rev().take(LINES_MAX) { (row(line)) } }
                }
            }
        }
    }
}

fn row(line: &TraceLine) -> Html {
    let status = match line.status {
        None => badge(Tone::Plain, "Aborted"),
        Some(status @ ..400) => badge(Tone::Good, &status.to_string()),
        Some(status @ 400..500) => badge(Tone::Warning, &status.to_string()),
        Some(status) => badge(Tone::Bad, &status.to_string()),
    };
    html! {
        tr {
            td.wide.muted { (time(line.time.0)) }
            td.name {
                strong { (line.operation) } " " (printable(&line.subject()))
                @if let Some(why) = line.explanation() { span.detail.muted { (printable(&why)) } }
            }
            td.wide { (line.user()) " " span.muted { (line.source) } }
            td { (status) }
            td.number.wide { (bytes(line.received_bytes.max(line.sent_bytes))) }
            td.number { (format!("{:.1} ms", line.seconds * 1000.0)) }
        }
    }
}
