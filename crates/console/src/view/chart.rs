//! Charts as SVG. They stretch to their box, so their labels are HTML.

use super::format::time;
use super::{card, empty};
use esker_types::Timestamp;
use maud::{Markup, html};

/// Bars side by side, each of some changes and the deletions among them. Heights go by the square root, so that one change still
/// shows beside a thousand.
pub(crate) fn bars(values: &[(u64, u64)]) -> Markup {
    let highest = values.iter().map(|(changes, _)| *changes).max().unwrap_or(0) as f64;
    let path = |part: fn(&(u64, u64)) -> u64| {
        let bar = |(x, value): (usize, &(u64, u64))| {
            let (all, share) = (value.0 as f64, part(value) as f64 / value.0 as f64);
            format!("M{x}.5 100v-{:.0}", 12.0 + 88.0 * share * (all / highest).sqrt())
        };
        values.iter().enumerate().filter(|(_, value)| part(value) > 0).map(bar).collect::<String>()
    };
    html! {
        svg.bars viewBox={ "0 0 " (values.len()) " 100" } preserveAspectRatio="none" aria-hidden="true" {
            path d=(path(|(changes, _)| *changes)) {} path.deletions d=(path(|(_, deletions)| *deletions)) {}
        }
    }
}

/// Parts of a whole as one bar. The figures stand beside it.
pub(crate) fn shares(parts: &[u64], whole: u64) -> Markup {
    let percent = |value: u64| format!("{:.1}%", 100.0 * value as f64 / whole.max(1) as f64);
    html! {
        svg.shares aria-hidden="true" {
            @for (number, part) in parts.iter().enumerate() {
                rect x=(percent(parts[..number].iter().sum())) width=(percent(*part)) height="100%" {}
            }
        }
    }
}

/// A card with a value over time, and the same as a table.
pub(crate) fn line(title: &str, points: &[(Timestamp, f64)], unit: fn(f64) -> String) -> Markup {
    let (Some(first), Some(last)) = (points.first(), points.last()) else {
        return card(title, "", &empty("No data", "There was nothing to measure in this period."));
    };
    let highest = points.iter().map(|point| point.1).fold(f64::MIN_POSITIVE, f64::max);
    let since = |time: Timestamp| time.seconds().saturating_sub(first.0.seconds());
    let y = |value: f64| 99.0 - 94.0 * value / highest;
    let corner = |point: &(Timestamp, f64)| {
        format!("L{} {:.0}", since(point.0) * 600 / since(last.0).max(1), y(point.1))
    };
    let path = format!("M0 {:.0}{}H600", y(first.1), points.iter().map(corner).collect::<String>());
    let content = html! {
        div.chart {
            div.axis { "Peak " (unit(highest)) }
            svg viewBox="0 0 600 100" preserveAspectRatio="none" aria-hidden="true" {
                path.area d={ (path) "V100H0Z" } {} path.line d=(path) {}
            }
            div.axis { (time(first.0)) (time(last.0)) }
        }
        details {
            summary { "Show as a table" }
            table {
                thead { tr { th { "Time" } th.number { (title) } } }
                tbody {
                    @for (at, value) in points.iter().rev() { tr { td { (time(*at)) } td.number { (unit(*value)) } } }
                }
            }
        }
    };
    card(title, html! { strong { (unit(last.1)) } }, &content)
}
