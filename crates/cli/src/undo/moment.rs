//! Moments as people write them, turned into what the store is asked.

use crate::terminal;
use esker_s3::printable::printable;
use esker_s3::request::view::parse_moment;
use esker_s3::times::{format_amz_date, format_iso8601, parse_http_date, parse_iso8601};
use esker_types::units::parse_duration;
use esker_types::{Timestamp, VersionId};
use std::time::Duration;
use tz::TimeZone;

const DAY_SECONDS: i64 = 24 * 3600;

/// Returns a whole second, the number of a change or a snapshot's name, which are all that the store takes. A time with a fraction becomes the
/// start of its second, so that a time from `esker diff` is a moment before that change.
pub(super) fn parse(text: &str, now: Timestamp) -> Result<String, String> {
    let text = text.trim();
    if parse_moment(text).is_ok() {
        return Ok(text.to_owned());
    }
    if let Some(id) = text.strip_prefix("before:") {
        return match VersionId::parse(id) {
            // Its id tells which change made it.
            Ok(VersionId::Id(id)) => Ok(id.sequence().0.saturating_sub(1).to_string()),
            _ => Err(format!("version ID {id} can't be used with before:")),
        };
    }
    let (second, zone) = time(text, now, local_zone)?;
    let moment = format_amz_date(second);
    terminal::note(&format!("{text}{zone} is {moment}"));
    Ok(moment)
}

/// The second that an age or a time names, and a space with the name of the local zone if that was needed.
fn time(text: &str, now: Timestamp, zone: fn() -> Result<TimeZone, String>) -> Result<(u64, String), String> {
    match age(text).map(|age| now.seconds().saturating_sub(age.as_secs())).or_else(|| with_zone(text)) {
        Some(second) => Ok((second, String::new())),
        None => local(text, now, &zone()?).map(|(second, zone)| (second, format!(" {zone}"))),
    }
}

/// `10m ago`, `1h30m`, `2 days ago`. Every number needs a unit.
fn age(text: &str) -> Option<Duration> {
    let text = text.strip_suffix("ago").unwrap_or(text).replace(' ', "");
    let (mut rest, mut total) = (text.as_str(), None::<Duration>);
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(char::is_alphabetic)?);
        let (unit, after) = after.split_at(after.find(|c: char| !c.is_alphabetic()).unwrap_or(after.len()));
        total =
            Some(total.unwrap_or_default().checked_add(parse_duration(&format!("{number}{unit}")).ok()?)?);
        rest = after;
    }
    total
}

/// A date and time that says which zone it is in.
fn with_zone(text: &str) -> Option<u64> {
    if text.ends_with(" GMT") && text.contains(',') {
        return parse_http_date(text);
    }
    let (time, offset) = match ["Z", "UTC", "GMT"].iter().find_map(|name| text.strip_suffix(name)) {
        Some(time) => (time, "Z".to_owned()),
        None => {
            let (time, offset) =
                text.split_at(text.rfind(['+', '-']).filter(|at| text[..*at].contains(':'))?);
            let (hours, minutes) = offset.split_at_checked(3)?;
            (time, format!("{hours}:{}", minutes.trim_start_matches(':')))
        }
    };
    let (date, clock) = time.trim_end().split_once([' ', 'T'])?;
    date_and_clock(date, clock, &offset)
}

/// A date, a time of day or both, in this zone. Returns the second, and the zone's name then.
fn local(text: &str, now: Timestamp, zone: &TimeZone) -> Result<(u64, String), String> {
    let day = |days_ago: i64| {
        let now = i64::try_from(now.seconds()).ok()?;
        let wall = now + i64::from(zone.find_local_time_type(now).ok()?.ut_offset()) - days_ago * DAY_SECONDS;
        format_iso8601(Timestamp::from_millis(u64::try_from(wall).ok()? * 1000)).get(..10).map(str::to_owned)
    };
    let alone = if text.contains(':') { ("today", text) } else { (text, "00:00") };
    // In seconds as if it were UTC.
    let wall = match text.split_once([' ', 'T']).unwrap_or(alone) {
        // As the console shows it: `20 Nov 2026, 13:41:07`, or with `at` in some browsers. The weekday is not checked.
        _ if text.contains(", ") || text.contains(" at ") => {
            parse_http_date(&format!("Mon, {} GMT", text.replace("Sept ", "Sep ").replace(" at ", " ")))
        }
        ("today", clock) => day(0).and_then(|date| date_and_clock(&date, clock, "Z")),
        ("yesterday", clock) => day(1).and_then(|date| date_and_clock(&date, clock, "Z")),
        (date, clock) => date_and_clock(date, clock, "Z"),
    };
    let wall = wall.and_then(|wall| i64::try_from(wall).ok()).ok_or_else(|| {
        format!(
            "{} is not a moment; write '10m ago', '2026-11-20 14:03', the number of a change, or a snapshot's name",
            printable(text)
        )
    })?;
    in_zone(wall, zone).ok_or_else(|| {
        format!("clocks were changed around {text}: give the offset, as in 2026-10-25T02:30:00+02:00")
    })
}

/// The hour may have one digit, and the seconds may be missing.
fn date_and_clock(date: &str, clock: &str, offset: &str) -> Option<u64> {
    let (hour, rest) = clock.split_once(':').filter(|(hour, _)| !hour.is_empty())?;
    let seconds = if rest.contains(':') { "" } else { ":00" };
    parse_iso8601(&format!("{date}T{hour:0>2}:{rest}{seconds}{offset}")).map(Timestamp::seconds)
}

fn local_zone() -> Result<TimeZone, String> {
    match std::env::var("TZ") {
        Ok(name) if name.is_empty() || name == "UTC" => Ok(TimeZone::utc()),
        Ok(name) => TimeZone::from_posix_tz(&name).map_err(|_| format!("TZ={name} is no known time zone")),
        // As for every other program, a machine without a zone is in UTC.
        Err(_) => Ok(TimeZone::local().unwrap_or_else(|_| TimeZone::utc())),
    }
}

/// When the clocks of a zone showed this, and the zone's name then; none if they skipped it, or showed it twice.
fn in_zone(wall: i64, zone: &TimeZone) -> Option<(u64, String)> {
    let with_offset_of = |near: i64| {
        let offset = zone.find_local_time_type(near).ok()?.ut_offset();
        let second = wall - i64::from(offset);
        let then = zone.find_local_time_type(second).ok().filter(|then| then.ut_offset() == offset)?;
        let name = Some(then.time_zone_designation()).filter(|name| !name.is_empty()).unwrap_or("UTC");
        Some((u64::try_from(second).ok()?, name.to_owned()))
    };
    match (with_offset_of(wall - DAY_SECONDS), with_offset_of(wall + DAY_SECONDS)) {
        (Some(one), Some(other)) if one != other => None,
        (one, other) => one.or(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::{Second, Time};
    use esker_env::{Random as _, SeededRandom};
    use esker_s3::times::format_http_date;
    use esker_types::{Moment, Sequence, VersionUuid};

    /// Half past midnight on the 21st in Central Europe.
    fn now() -> Timestamp {
        parse_iso8601("2026-11-20T23:30:00Z").expect("a time")
    }

    fn in_europe(text: &str) -> Result<String, String> {
        let zone = TimeZone::from_posix_tz("CET-1CEST,M3.5.0,M10.5.0/3").expect("a zone");
        local(text, now(), &zone).map(|(second, name)| format!("{} {name}", format_amz_date(second)))
    }

    #[test]
    fn a_local_time_counts_only_if_clocks_showed_it_once() {
        for (text, expected) in [
            ("2026-11-20 14:03", "20261120T130300Z CET"),
            ("2026-03-29T03:00:05", "20260329T010005Z CEST"),
            ("2026-11-20 9:05", "20261120T080500Z CET"),
            ("2026-11-20", "20261119T230000Z CET"),
            ("0:15", "20261120T231500Z CET"),
            ("yesterday 14:00", "20261120T130000Z CET"),
            ("yesterday", "20261119T230000Z CET"),
            ("20 Nov 2026, 13:41:07", "20261120T124107Z CET"),
            ("5 Sept 2026, 13:41:07", "20260905T114107Z CEST"),
        ] {
            assert_eq!(in_europe(text).as_deref(), Ok(expected), "{text}");
        }
        for text in ["2026-03-29 02:30", "2026-10-25 02:30"] {
            assert!(in_europe(text).is_err_and(|why| why.contains("clocks were changed")), "{text}");
        }
    }

    #[test]
    fn ages_zones_and_versions_become_what_the_store_understands() {
        let version = format!("before:{}", VersionUuid::new(Sequence(77), 5));
        for (texts, expected) in [
            (&[&*version, "76"][..], "76"),
            (&["2026-11-20T12:00:00+01:00"], "2026-11-20T12:00:00+01:00"),
            (&["90 m ago", "1.5h ago", "1h30m ago", "1 hour 30 minutes ago", "90m"], "20261120T220000Z"),
            (
                &["2026-11-20T13:41:07.920Z", "2026-11-20 13:41:07 UTC", "Fri, 20 Nov 2026 13:41:07 GMT"],
                "20261120T134107Z",
            ),
            (&["2026-11-20T13:41:07.120000+00:00", "2026-11-20 8:41:07 -0500"], "20261120T134107Z"),
        ] {
            for text in texts {
                assert_eq!(parse(text, now()).as_deref(), Ok(expected), "{text}");
            }
        }
    }

    #[test]
    fn every_time_that_esker_prints_is_the_moment_of_its_second() {
        let (random, five_hours_east) =
            (SeededRandom::new(1), || TimeZone::fixed(5 * 3600).map_err(|why| why.to_string()));
        for round in 0..2_000 {
            // Whole seconds and milliseconds are printed with fewer digits.
            let unit = [1, 1_000, 1_000_000][round % 3];
            let at = Timestamp(random.below(4_000_000_000_000_000 / unit) * unit);
            // What the console's script makes of it in that zone: `5 Sept 2026, 13:41:07`.
            let there = format_http_date(at.plus_millis(5 * 3_600_000));
            let (day, clock) = (there[5..16].trim_start_matches('0').replace("Sep", "Sept"), &there[17..25]);
            for text in [
                Time(at).to_string(),
                Second(at).to_string(),
                Second(at).to_string().replace('T', " ").replace('Z', " UTC"),
                format_http_date(at),
                format_amz_date(at.seconds()),
                format_amz_date(at.seconds()).to_lowercase(),
                format!("{day}, {clock}"),
                format!("{day} at {clock}"),
            ] {
                let read = parse_moment(&text)
                    .or_else(|_| time(&text, now(), five_hours_east).map(|read| Moment::Second(read.0)));
                assert_eq!(read, Ok(Moment::Second(at.seconds())), "{text}");
            }
        }
    }

    #[test]
    fn what_is_unclear_is_refused_with_examples() {
        assert!(parse("before:null", now()).is_err());
        for text in [
            "",
            "Release",
            "2 ago",
            "x ago",
            "1h30 ago",
            "1M ago",
            "20.11.2026 14:03",
            "11/12/2026",
            ":30",
            "1:00+é€",
        ] {
            assert!(parse(text, now()).is_err_and(|why| why.contains("'10m ago'")), "{text}");
        }
    }
}
