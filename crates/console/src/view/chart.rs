//! Charts as SVG. They stretch to their box, so their labels are HTML.

use super::format::{size, time};
use super::{card, empty};
use esker_types::Timestamp;
use maud::{Html, html};

/// Bars side by side, each of some changes and the deletions among them. Heights go by the square root, so that one change still
/// shows beside a thousand.
pub(crate) fn bars(values: &[(u64, u64)]) -> Html {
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
pub(crate) fn shares(parts: &[u64], whole: u64) -> Html {
    let percent = |value: u64| format!("{:.1}%", 100.0 * value as f64 / whole.max(1) as f64);
    html! {
        svg.shares aria-hidden="true" {
            @for (number, part) in parts.iter().enumerate() {
                rect x=(percent(parts[..number].iter().sum())) width=(percent(*part)) height="100%" {}
            }
        }
    }
}

/// The vertical axis of a chart.
#[derive(Clone, Copy)]
pub(crate) struct Scale {
    pub(crate) unit: fn(f64) -> String,
    /// The lowest top, so that a trifle does not fill the chart. It doubles until all values fit.
    pub(crate) least: f64,
}

impl Scale {
    pub(crate) const BYTES: Scale = Scale { unit: size, least: 1024.0 };

    fn top(self, highest: f64) -> f64 {
        self.least * (highest / self.least).log2().ceil().max(0.0).exp2()
    }
}

/// A card with a value over time, and the same as a table. The time axis spans all points, also those without a value, which are gaps.
pub(crate) fn line(title: &str, points: &[(Timestamp, Option<f64>)], scale: Scale) -> Html {
    let values: Vec<_> = points.iter().filter_map(|(at, value)| Some((*at, (*value)?))).collect();
    let (Some((begins, _)), Some((ends, _)), Some((_, latest))) =
        (points.first(), points.last(), values.last())
    else {
        return card(title, "", &empty("No data", "There was nothing to measure in this period."));
    };
    let (unit, top) = (scale.unit, scale.top(values.iter().map(|point| point.1).fold(0.0, f64::max)));
    let since = |time: Timestamp| time.millis().saturating_sub(begins.millis());
    let x = |time: Timestamp| since(time) * 600 / since(*ends).max(1);
    let (mut strokes, mut dots, mut areas) = (String::new(), String::new(), String::new());
    for run in points.split(|(_, value)| value.is_none()) {
        let (Some(first), Some(last)) = (run.first(), run.last()) else { continue };
        let corners: Vec<_> = run
            .iter()
            .map(|(at, value)| format!("{} {:.0}", x(*at), 100.0 - 100.0 * value.unwrap_or(0.0) / top))
            .collect();
        // The empty last stroke makes a dot of a single point.
        *(if run.len() == 1 { &mut dots } else { &mut strokes }) += &format!("M{}h0", corners.join("L"));
        areas += &format!("M{} 100L{}L{} 100Z", x(first.0), corners.join("L"), x(last.0));
    }
    let content = html! {
        div.chart {
            div.axis.scale { @for value in [top, top / 2.0, 0.0] { span { (unit(value)) } } }
            svg viewBox="0 0 600 100" preserveAspectRatio="none" aria-hidden="true" {
                path.rules d="M0 0H600M0 50H600M0 100H600" {} path.area d=(areas) {} path.line d=(strokes) {} path.line.dots d=(dots) {}
            }
            div.axis.period { (time(*begins)) (time(*ends)) }
        }
        details {
            summary { "Show as a table" }
            table {
                thead { tr { th { "Time" } th.number { (title) } } }
                tbody {
                    @for (at, value) in values.iter().rev() { tr { td { (time(*at)) } td.number { (unit(*value)) } } }
                }
            }
        }
    };
    card(title, html! { strong { (unit(*latest)) } }, &content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_keeps_its_place_on_the_time_axis_and_its_gaps() {
        let values = [None, Some(1024.0), Some(1536.0), None, Some(0.0), None, None];
        let points: Vec<_> =
            (0..).map(|minute| Timestamp::from_millis(minute * 60_000)).zip(values).collect();
        let chart = line("Memory", &points, Scale::BYTES).into_string();
        assert!(
            chart.contains(r#"d="M100 50L200 25h0""#) && chart.contains(r#"dots" d="M400 100h0""#),
            "{chart}"
        );
        assert!(chart.contains("<span>2.0 KiB</span><span>1.0 KiB</span><span>0 B</span>"), "{chart}");
        assert_eq!(
            [0.0, 1.0, 1024.0, 1025.0].map(|highest| Scale::BYTES.top(highest)),
            [1024.0, 1024.0, 1024.0, 2048.0]
        );
    }
}
