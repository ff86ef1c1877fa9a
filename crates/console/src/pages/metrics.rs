//! Charts of any node's last hour or day.

use crate::context::Context;
use crate::failure::Result;
use crate::history::Sample;
use crate::url::Url;
use crate::view::chart::Scale;
use crate::view::format::size;
use crate::view::layout::Page;
use crate::view::{self, chart};
use esker_client::api::Call;
use esker_types::Timestamp;
use maud::{Html, html};

/// Points of a chart: an hour's samples.
const POINTS: usize = 60;

type Field = fn(&Sample) -> f64;

/// How a chart's value follows from two samples.
#[derive(Clone, Copy)]
enum Value {
    /// A counter's growth in a second.
    Rate(Field),
    /// The growth of a sum, divided by that of a count.
    Mean(Field, Field),
    Gauge(Field),
}

const PER_SECOND: Scale =
    Scale { unit: |value| format!("{value:.*}/s", if value < 100.0 { 2 } else { 0 }), least: 1.0 };
const MILLISECONDS: Scale = Scale { unit: |seconds| format!("{:.1} ms", seconds * 1000.0), least: 0.01 };
const THROUGHPUT: Scale = Scale { unit: |bytes| format!("{}/s", size(bytes)), ..Scale::BYTES };

const CHARTS: [(&str, Value, Scale); 9] = [
    ("Requests", Value::Rate(|s| s.requests), PER_SECOND),
    ("Server errors", Value::Rate(|s| s.server_errors), PER_SECOND),
    ("Refused requests (4xx, 501, limits)", Value::Rate(|s| s.client_errors), PER_SECOND),
    ("GET, mean time to first byte", Value::Mean(|s| s.read_seconds, |s| s.reads), MILLISECONDS),
    ("PUT, mean time", Value::Mean(|s| s.write_seconds, |s| s.writes), MILLISECONDS),
    ("Memory", Value::Gauge(|s| s.memory_bytes), Scale::BYTES),
    ("Received from S3 clients", Value::Rate(|s| s.received_bytes), THROUGHPUT),
    ("Sent to S3 clients", Value::Rate(|s| s.sent_bytes), THROUGHPUT),
    ("Free on disks", Value::Gauge(|s| s.free_bytes), Scale::BYTES),
];

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let nodes = super::cluster::node_names(cx).await?;
    let node = cx.params.get("node").or(nodes.first().map(|(id, _)| id.as_str())).unwrap_or_default();
    let (tab, hours) = if cx.params.has("day") { ("Last day", 24) } else { ("Last hour", 1) };
    let history = cx.store.json::<Vec<Sample>>(Call::MetricHistory.request().query("node", node)).await;
    let chooser = html! {
        @if nodes.len() > 1 {
            form.inline action="/ui/metrics" {
                @if hours > 1 { (view::hidden("day", "")) }
                select name="node" aria-label="Node" {
                    @for (id, name) in &nodes { option value=(id) selected[id == node] { (name) } }
                }
                button { "Show" }
            }
        }
    };
    let here = Url::page("metrics").with("node", node);
    let charts = match history {
        Ok(history) => charts(&history, hours),
        Err(failure) => html! { div.card { (view::unavailable(&failure)) } },
    };
    let content = html! {
        (view::heading(
            "Metrics",
            "Each node takes a sample every minute, and starts afresh when it restarts.",
            chooser,
        ))
        (view::tabs(&[("Last hour", here.clone()), ("Last day", here.flag("day"))], tab))
        (charts)
    };
    Ok(Page::new("Metrics", content))
}

fn charts(history: &[Sample], hours: usize) -> Html {
    let stride = history.len().div_ceil(POINTS).clamp(1, hours);
    let mut samples: Vec<_> = history.iter().rev().step_by(stride).take(POINTS + 1).copied().collect();
    samples.reverse();
    html! {
        div.grid.charts { @for (title, value, scale) in CHARTS { (chart::line(title, &points(&samples, value), scale)) } }
    }
}

/// A point for each interval between samples, so that all charts have the same time axis. A mean of nothing has no value, and
/// neither has a gauge until it is first set.
fn points(samples: &[Sample], value: Value) -> Vec<(Timestamp, Option<f64>)> {
    let mut is_set = false;
    let points = samples.iter().zip(samples.iter().skip(1)).map(|(before, after)| {
        // Server errors are a difference of two counters, which are not read at the same instant.
        let growth = |field: Field| (field(after) - field(before)).max(0.0);
        let value = match value {
            Value::Rate(field) => growth(field) * 1000.0 / after.millis.saturating_sub(before.millis) as f64,
            Value::Mean(sum, count) => growth(sum) / growth(count),
            Value::Gauge(field) => {
                is_set |= field(after) > 0.0;
                if is_set { field(after) } else { f64::NAN }
            }
        };
        (Timestamp::from_millis(after.millis), Some(value).filter(|value| value.is_finite()))
    });
    points.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_minute_has_a_rate_of_zero_and_no_mean() {
        let busy = Sample { millis: 60_000, reads: 120.0, read_seconds: 30.0, ..Sample::default() };
        let samples = [Sample::default(), busy, Sample { millis: 120_000, ..busy }];
        let values = |value| points(&samples, value).into_iter().map(|point| point.1).collect::<Vec<_>>();
        assert_eq!(values(Value::Rate(|s| s.reads)), [Some(2.0), Some(0.0)]);
        assert_eq!(values(Value::Mean(|s| s.read_seconds, |s| s.reads)), [Some(0.25), None]);
        assert_eq!(values(Value::Gauge(|s| s.free_bytes)), [None, None]);
    }
}
