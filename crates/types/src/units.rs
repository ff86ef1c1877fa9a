//! Sizes, times and rates as people write them: `64KiB`, `5m`, `100MB/s`.
//!
//! A number without a unit is in bytes, in seconds, or in MiB a second.

use std::time::Duration;

/// Why a text is no size, time or rate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a {what}: {form}")]
pub struct InvalidAmount {
    /// The text.
    pub text: String,
    /// What it should be.
    pub what: &'static str,
    /// What that looks like.
    pub form: &'static str,
}

const SIZE_FORM: &str = "write a whole number of bytes, or one with a unit: 64KiB, 500MB, 10GiB";
const TIME_FORM: &str = "write a number of seconds, or one with ms, s, m, h, d or w: 90s, 5m, 1.5h";
const RATE_FORM: &str = "write a whole number of MiB a second, or a size: 100MB, 1GiB/s";

impl InvalidAmount {
    fn size(text: &str) -> InvalidAmount {
        InvalidAmount { text: text.to_owned(), what: "size", form: SIZE_FORM }
    }

    fn time(text: &str) -> InvalidAmount {
        InvalidAmount { text: text.to_owned(), what: "time", form: TIME_FORM }
    }

    fn rate(text: &str) -> InvalidAmount {
        InvalidAmount { text: text.to_owned(), what: "rate", form: RATE_FORM }
    }
}

/// The bytes of a size. `kB`, `MB`, `GB` and `TB` count by 1000; `KiB` and `K`, `MiB` and `M` and so on by 1024.
///
/// # Errors
/// It is no size, or more than fits 64 bits.
pub fn parse_bytes(text: &str) -> Result<u64, InvalidAmount> {
    let (number, unit) = split(text);
    let factor = match unit {
        "" | "B" => Some(1),
        "kB" | "KB" => Some(1_000),
        "MB" => Some(1_000_000),
        "GB" => Some(1_000_000_000),
        "TB" => Some(1_000_000_000_000),
        "KiB" | "K" => Some(1 << 10),
        "MiB" | "M" => Some(1 << 20),
        "GiB" | "G" => Some(1 << 30),
        "TiB" | "T" => Some(1 << 40),
        _ => None,
    };
    let bytes = factor.and_then(|factor: u64| number.parse::<u64>().ok()?.checked_mul(factor));
    bytes.ok_or_else(|| InvalidAmount::size(text))
}

/// A time, to the nanosecond.
///
/// # Errors
/// It is no time, negative, or longer than 64 bits of seconds.
pub fn parse_duration(text: &str) -> Result<Duration, InvalidAmount> {
    // A plain number may have an exponent, whose `e` is no unit.
    let is_plain = text.trim().parse::<f64>().is_ok();
    let (number, unit) = if is_plain { (text.trim(), "s") } else { split(text) };
    let invalid = || InvalidAmount::time(text);
    let seconds: u32 = match unit {
        "ms" => 0,
        "s" | "sec" | "secs" | "second" | "seconds" => 1,
        "m" | "min" | "mins" | "minute" | "minutes" => 60,
        "h" | "hour" | "hours" => 3_600,
        "d" | "day" | "days" => 86_400,
        // Months and years have no fixed length.
        "w" | "week" | "weeks" => 604_800,
        _ => return Err(invalid()),
    };
    match (number.parse::<u64>(), number.parse::<f64>()) {
        (Ok(whole), _) if unit == "ms" => Ok(Duration::from_millis(whole)),
        (Ok(whole), _) => whole.checked_mul(seconds.into()).map(Duration::from_secs).ok_or_else(invalid),
        (Err(_), Ok(number)) => {
            let seconds = if unit == "ms" { 0.001 } else { f64::from(seconds) };
            Duration::try_from_secs_f64(number * seconds).map_err(|_| invalid())
        }
        (Err(_), Err(_)) => Err(invalid()),
    }
}

/// The bytes a second of a rate: a size, with or without `/s`, or a plain number of MiB.
///
/// # Errors
/// It is no rate, or more than fits 64 bits.
pub fn parse_rate(text: &str) -> Result<u64, InvalidAmount> {
    let invalid = || InvalidAmount::rate(text);
    let size = text.trim();
    if let Ok(mebibytes) = size.parse::<u64>() {
        return mebibytes.checked_mul(1 << 20).ok_or_else(invalid);
    }
    let size = size.strip_suffix("/s").unwrap_or(size);
    // `100/s` could be bytes or MiB.
    if !size.ends_with(char::is_alphabetic) {
        return Err(invalid());
    }
    parse_bytes(size).map_err(|_| invalid())
}

/// The number at the start of a text, and the unit behind it.
fn split(text: &str) -> (&str, &str) {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    (number.trim_end(), unit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn sizes_count_by_1000_or_1024_as_written() {
        let bytes = |text| parse_bytes(text).ok();
        assert_eq!((bytes("0"), bytes("16384"), bytes("7B")), (Some(0), Some(16_384), Some(7)));
        assert_eq!((bytes(" 4 KiB "), bytes("4K"), bytes("4kB")), (Some(4096), Some(4096), Some(4000)));
        assert_eq!((bytes("10GB"), bytes("10G")), (Some(10_000_000_000), Some(10 << 30)));
        for text in ["", "KiB", "-1", "1.5MiB", "1XB", "1Mb", "1 2", "99999999999999999999", "99999999TiB"] {
            assert_eq!(bytes(text), None, "{text}");
        }
    }

    #[test]
    fn times_are_seconds_unless_they_say_otherwise() {
        let millis = |text| parse_duration(text).ok().map(|time| time.as_millis());
        assert_eq!((millis("3600"), millis("0.5"), millis("1e-3")), (Some(3_600_000), Some(500), Some(1)));
        assert_eq!(
            (millis("500ms"), millis("90 s"), millis("1.5h")),
            (Some(500), Some(90_000), Some(5_400_000))
        );
        assert_eq!((millis("5m"), millis("2d")), (Some(300_000), Some(172_800_000)));
        for (word, short) in
            [("1w", "7d"), ("2 weeks", "14d"), ("30days", "30d"), ("1 hour", "1h"), ("5min", "5m")]
        {
            assert_eq!(millis(word).expect(word), millis(short).expect(short));
        }
        assert_eq!((millis("1month"), millis("1y")), (None, None));
        assert_eq!(parse_duration("0.000001"), Ok(Duration::from_micros(1)));
        assert_eq!(parse_duration(&u64::MAX.to_string()), Ok(Duration::from_secs(u64::MAX)), "as released");
        for text in ["", "s", "-1", "5M", "1h30m", "inf", "nan", "1e3s", "five", "18446744073709551615d"] {
            assert_eq!(millis(text), None, "{text}");
        }
    }

    #[test]
    fn rates_are_mebibytes_unless_they_say_otherwise() {
        let rate = |text| parse_rate(text).ok();
        assert_eq!(
            (rate("16"), rate("16MiB"), rate("16M/s")),
            (Some(16 << 20), Some(16 << 20), Some(16 << 20))
        );
        assert_eq!((rate("100MB/s"), rate("0")), (Some(100_000_000), Some(0)));
        for text in ["", "/s", "100/s", "100MB/m", "1.5GiB", "fast"] {
            assert_eq!(rate(text), None, "{text}");
        }
    }

    #[test]
    fn an_error_shows_the_right_form() {
        let told = |error: InvalidAmount| error.to_string();
        let size = parse_bytes("ten").map_err(told);
        assert_eq!(size, Err(format!("\"ten\" is not a size: {SIZE_FORM}")));
        assert!(parse_rate("ten").map_err(told).is_err_and(|told| told.contains("100MB")));
        assert!(parse_duration("ten").map_err(told).is_err_and(|told| told.contains("90s")));
    }

    proptest! {
        #[test]
        fn a_unit_multiplies_and_space_does_not_matter(number in 0u64..1 << 20, space in " {0,2}") {
            for (unit, bytes) in [("", 1), ("B", 1), ("kB", 1000), ("KiB", 1 << 10), ("M", 1 << 20), ("GB", 1_000_000_000)] {
                prop_assert_eq!(parse_bytes(&format!("{space}{number}{space}{unit}{space}")), Ok(number * bytes));
            }
            for (unit, millis) in [("", 1000), ("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000)] {
                let time = parse_duration(&format!("{space}{number}{space}{unit}{space}"));
                prop_assert_eq!(time, Ok(Duration::from_millis(number * millis)));
            }
            prop_assert_eq!(parse_rate(&number.to_string()), parse_rate(&format!("{number}{space}MiB/s")));
        }

        #[test]
        fn plain_numbers_mean_what_they_meant_when_there_were_no_units(number: u64, fraction in 0.0..1e9f64) {
            prop_assert_eq!(parse_bytes(&number.to_string()), Ok(number));
            prop_assert_eq!(parse_duration(&number.to_string()), Ok(Duration::from_secs(number)));
            prop_assert_eq!(parse_duration(&fraction.to_string()), Ok(Duration::from_secs_f64(fraction)));
        }

        #[test]
        fn parsing_never_panics(text in "[0-9eE+\\-. a-zA-Zµ/]{0,24}") {
            let _ = (parse_bytes(&text), parse_duration(&text), parse_rate(&text));
        }
    }
}
