//! Numbers, times and documents for people.

use esker_s3::times::{format_iso8601, parse_iso8601};
use esker_types::Timestamp;
use maud::{Html, html};

/// The units of periods, in seconds.
pub(crate) const UNITS: [(u32, &str); 4] = [(86_400, "day"), (3_600, "hour"), (60, "minute"), (1, "second")];

pub(crate) fn bytes(bytes: u64) -> String {
    size(bytes as f64)
}

/// A number of bytes that may be a mean.
pub(crate) fn size(mut value: f64) -> String {
    let mut unit = "B";
    for larger in ["KiB", "MiB", "GiB", "TiB", "PiB"] {
        if value >= 1023.95 {
            (value, unit) = (value / 1024.0, larger);
        }
    }
    if unit == "B" { format!("{value:.0} B") } else { format!("{value:.1} {unit}") }
}

/// A size for a field, which must read back as the same number.
pub(crate) fn exact_bytes(bytes: u64) -> String {
    let units =
        [("TiB", 1 << 40), ("GiB", 1 << 30), ("GB", 1_000_000_000), ("MiB", 1 << 20), ("MB", 1_000_000)];
    let (unit, factor) =
        units.into_iter().find(|(_, factor)| bytes.is_multiple_of(*factor)).unwrap_or(("B", 1));
    format!("{} {unit}", bytes / factor)
}

/// Indents a JSON document, or XML as the gateway writes it.
pub(crate) fn indented(document: &str) -> String {
    if let Ok(json) = serde_json::from_str::<serde_json::Value>(document) {
        return format!("{json:#}");
    }
    let (mut text, mut depth, mut follows_start) = (String::new(), 0_usize, true);
    for piece in document.split('<').skip(1).filter(|piece| !piece.starts_with('?')) {
        let is_end = piece.starts_with('/');
        depth = depth.saturating_sub(usize::from(is_end));
        // Between a start and its own end, white space would become the element's value.
        if !(text.is_empty() || is_end && follows_start) {
            text = text + "\n" + &"  ".repeat(depth);
        }
        text = text + "<" + piece;
        follows_start = !is_end && !piece.ends_with("/>");
        depth += usize::from(follows_start);
    }
    text
}

pub(crate) fn count(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1000), number % 1000),
    }
}

pub(crate) fn plural(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

/// The largest unit in which a period is a whole number.
pub(crate) fn unit_of(seconds: u32) -> (u32, &'static str) {
    UNITS.into_iter().find(|(size, _)| seconds >= *size && seconds.is_multiple_of(*size)).unwrap_or(UNITS[3])
}

/// A period that somebody has set, exactly.
pub(crate) fn period(seconds: u32) -> String {
    let (size, unit) = unit_of(seconds);
    plural((seconds / size).into(), unit)
}

/// An age, rounded down to its largest unit.
pub(crate) fn span(seconds: u64) -> String {
    let (size, unit) = UNITS.into_iter().find(|(size, _)| seconds >= u64::from(*size)).unwrap_or(UNITS[3]);
    plural(seconds / u64::from(size), unit)
}

/// The last part of a principal's ARN, which is what people call it.
pub(crate) fn person(arn: &str) -> &str {
    arn.rsplit([':', '/']).next().unwrap_or_default()
}

/// A time in whole seconds, as views of the past take it: `2026-11-20T12:00:00Z`.
pub(crate) fn moment(time: Timestamp) -> String {
    format_iso8601(time).chars().take(19).chain(['Z']).collect()
}

/// Reads a moment, or what a date field sends without scripts: UTC without its zone, and perhaps without seconds.
pub(crate) fn parse_moment(text: &str) -> Option<Timestamp> {
    ["", "Z", ":00Z"].into_iter().find_map(|end| parse_iso8601(&format!("{text}{end}")))
}

/// A time in UTC, which the script shows in the browser's zone.
pub(crate) fn time(time: Timestamp) -> Html {
    let moment = moment(time);
    html! { time datetime=(moment) { (moment.replace('T', " ").replace('Z', " UTC")) } }
}

/// The same for a time in a reply.
pub(crate) fn time_text(text: &str) -> Html {
    parse_iso8601(text).map(time).unwrap_or_default()
}

/// A field for a time. The script converts between UTC and the browser's zone.
pub(crate) fn time_field(label: &str, name: &str, value: Option<Timestamp>) -> Html {
    html! {
        label {
            span { (label) noscript { " (UTC)" } }
            input type="datetime-local" step="1" name=(name) required value=[value.map(|time| moment(time).replace('Z', ""))];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_shown_for_editing_keeps_its_meaning() {
        assert_eq!([5 << 30, 1537].map(exact_bytes), ["5 GiB", "1537 B"]);
        assert_eq!(
            indented("<?xml?>\n<a><b></b><c> x </c><d/></a>"),
            "<a>\n  <b></b>\n  <c> x </c>\n  <d/>\n</a>"
        );
    }

    #[test]
    fn numbers_are_short() {
        assert_eq!([0, 1023, 1536, (1 << 20) - 1].map(bytes), ["0 B", "1023 B", "1.5 KiB", "1.0 MiB"]);
        assert_eq!([1, 1_002_003].map(|number| plural(number, "key")), ["1 key", "1,002,003 keys"]);
    }

    #[test]
    fn a_period_is_exact_and_an_age_is_rounded() {
        assert_eq!([0, 5_400, 86_400].map(period), ["0 seconds", "90 minutes", "1 day"]);
        assert_eq!([0, 5_400, 200_000].map(span), ["0 seconds", "1 hour", "2 days"]);
    }

    #[test]
    fn a_date_field_needs_neither_zone_nor_seconds() {
        for text in ["2026-11-20T12:00", "2026-11-20T12:00:00", "2026-11-20T12:00:00.000Z"] {
            assert_eq!(parse_moment(text).map(moment).as_deref(), Some("2026-11-20T12:00:00Z"));
        }
        assert_eq!(parse_moment("noon"), None);
    }
}
