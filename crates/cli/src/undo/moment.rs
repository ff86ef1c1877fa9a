//! Moments as people write them, turned into what the store is asked.

use esker_s3::request::view::parse_moment;
use esker_s3::times::{format_amz_date, parse_iso8601};
use esker_types::units::parse_duration;
use esker_types::{Timestamp, VersionId};
use tz::TimeZone;

/// Understands `10m ago`, local times and `before:VERSION-ID` here, and leaves the rest to the store.
pub(super) fn parse(text: &str, now: Timestamp) -> Result<String, String> {
    let text = text.trim();
    if let Some(age) = text.strip_suffix("ago") {
        let age = parse_duration(&age.replace(' ', "")).map_err(|error| error.to_string())?;
        return Ok(format_amz_date(now.seconds().saturating_sub(age.as_secs())));
    }
    if let Some(id) = text.strip_prefix("before:") {
        return match VersionId::parse(id) {
            // Its id tells which change made it.
            Ok(VersionId::Id(id)) => Ok(id.sequence().0.saturating_sub(1).to_string()),
            _ => Err(format!("{id} is no version id that tells when it was made")),
        };
    }
    if let Some(wall) = wall_clock(text) {
        let (second, zone) = in_zone(wall, &local_zone()?).ok_or_else(|| {
            format!("clocks were changed around {text}: give the offset, as in 2026-10-25T02:30:00+02:00")
        })?;
        let moment = format_amz_date(second);
        crate::terminal::note(&format!("{text} {zone} is {moment}"));
        return Ok(moment);
    }
    parse_moment(text).map(|_| text.to_owned()).map_err(|error| error.message.into_owned())
}

/// A date and time without a zone, in seconds as if it were UTC.
fn wall_clock(text: &str) -> Option<i64> {
    let text = text.replacen(' ', "T", 1);
    let time = ["Z", ":00Z"].iter().find_map(|rest| parse_iso8601(&format!("{text}{rest}")));
    i64::try_from(time.filter(|_| !text.contains('.'))?.seconds()).ok()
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
    const DAY_SECONDS: i64 = 24 * 3600;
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
    use esker_types::{Sequence, VersionUuid};

    #[test]
    fn a_local_time_counts_only_if_clocks_showed_it_once() {
        let zone = TimeZone::from_posix_tz("CET-1CEST,M3.5.0,M10.5.0/3").expect("a zone");
        let utc = |text| {
            let (second, name) = in_zone(wall_clock(text).expect("a time"), &zone)?;
            Some(format!("{} {name}", format_amz_date(second)))
        };
        assert_eq!(utc("2026-11-20 14:03").as_deref(), Some("20261120T130300Z CET"));
        assert_eq!(utc("2026-03-29T03:00:05").as_deref(), Some("20260329T010005Z CEST"));
        assert_eq!((utc("2026-03-29 02:30"), utc("2026-10-25 02:30")), (None, None));
        assert_eq!(wall_clock("2026-11-20T14:03:00+01:00"), None);
    }

    #[test]
    fn ages_and_versions_become_what_the_store_understands() {
        let parse = |text: &str| parse(text, Timestamp::from_millis(1_780_315_200_000));
        let version = VersionUuid::new(Sequence(77), 5);
        assert_eq!(parse(&format!("before:{version}")), Ok("76".to_owned()));
        assert_eq!(parse("2026-11-20T12:00:00Z"), Ok("2026-11-20T12:00:00Z".to_owned()));
        let (hour, minutes) = (parse("1h ago").expect("an age"), parse("60 m ago").expect("an age"));
        assert_eq!((hour.len(), &hour[..8]), (16, &minutes[..8]));
        assert!(parse("before:null").is_err() && parse("yesterday").is_err() && parse("x ago").is_err());
    }
}
