//! Which keys a prefix and a suffix select (changes 7). S3 form-decodes them, MinIO expands wildcards in them, and earlier
//! releases of Esker took them literally. A filter does not say which it was written for, so it can have all three readings.

use crate::encoding::{Plus, decode};
use crate::error::S3Error;

const WILDCARDS: [char; 2] = ['*', '?'];
/// Bounds the time that matching one key takes.
const WILDCARDS_MAX: usize = 32;

/// A way to read a prefix or a suffix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// As it is written.
    Literal,
    /// With `%3D` for `=`, and `+` for a space.
    Decoded,
    /// With `*` for any characters, and `?` for one.
    Wildcards,
}

impl Reading {
    /// All of them.
    pub const ALL: [Reading; 3] = [Reading::Literal, Reading::Decoded, Reading::Wildcards];
}

/// Selects keys whose beginning and end each fit one reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFilter {
    prefix: String,
    suffix: String,
    prefixes: Vec<(Reading, String)>,
    suffixes: Vec<(Reading, String)>,
}

impl KeyFilter {
    /// A filter with only the literal reading.
    pub(crate) fn literal(prefix: &str, suffix: &str) -> KeyFilter {
        let [prefixes, suffixes] = [prefix, suffix].map(|text| vec![(Reading::Literal, text.to_owned())]);
        KeyFilter { prefix: prefix.to_owned(), suffix: suffix.to_owned(), prefixes, suffixes }
    }

    /// The same filter with these readings of its prefix and of its suffix.
    ///
    /// # Errors
    /// `InvalidArgument` for too many wildcards.
    pub fn read_as(&self, prefix: &[Reading], suffix: &[Reading]) -> Result<KeyFilter, S3Error> {
        Ok(KeyFilter {
            prefixes: read(&self.prefix, prefix)?,
            suffixes: read(&self.suffix, suffix)?,
            ..self.clone()
        })
    }

    /// Each reading of the prefix, and the text with which all of its keys begin. A subscriber must be allowed to list that.
    pub fn stems(&self) -> impl Iterator<Item = (Reading, &str)> {
        self.prefixes.iter().map(|(reading, text)| match reading {
            Reading::Wildcards => (*reading, text.split(WILDCARDS).next().unwrap_or_default()),
            _ => (*reading, text.as_str()),
        })
    }

    pub(crate) fn matches(&self, key: &str) -> bool {
        let begins = self.prefixes.iter().any(|(reading, prefix)| match reading {
            Reading::Wildcards => strip_pattern(key, prefix.split('*')).is_some(),
            _ => key.starts_with(prefix),
        });
        begins
            && self.suffixes.iter().any(|(reading, suffix)| match reading {
                Reading::Wildcards => ends_with_pattern(key, suffix),
                _ => key.ends_with(suffix),
            })
    }
}

/// Leaves out the readings that the text gives no reason for.
fn read(text: &str, readings: &[Reading]) -> Result<Vec<(Reading, String)>, S3Error> {
    let wildcards = text.matches(WILDCARDS).count();
    if wildcards > WILDCARDS_MAX {
        let message =
            format!("A prefix or suffix can have at most {WILDCARDS_MAX} of the wildcards * and ?.");
        return Err(S3Error::invalid_argument("FilterRule.Value", text, message));
    }
    let one = |reading| match reading {
        Reading::Literal => Some(text.to_owned()),
        Reading::Decoded => decode(text, Plus::Space).ok().filter(|decoded| decoded != text),
        Reading::Wildcards => (wildcards > 0).then(|| text.to_owned()),
    };
    Ok(readings.iter().filter_map(|reading| Some((*reading, one(*reading)?))).collect())
}

fn ends_with_pattern(key: &str, pattern: &str) -> bool {
    let (earlier, last) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let rest = strip_pattern(key, std::iter::once("").chain(earlier.split('*')));
    rest.is_some_and(|rest| tails(rest).any(|tail| strip_segment(tail, last) == Some("")))
}

/// What follows the shortest beginning of `text` that has these segments, with anything between them.
fn strip_pattern<'t, 'p>(text: &'t str, mut segments: impl Iterator<Item = &'p str>) -> Option<&'t str> {
    let rest = strip_segment(text, segments.next()?)?;
    segments.try_fold(rest, |rest, segment| tails(rest).find_map(|tail| strip_segment(tail, segment)))
}

/// The same for one segment, whose only wildcard is `?`.
fn strip_segment<'t>(text: &'t str, segment: &str) -> Option<&'t str> {
    let mut pieces = segment.split('?');
    let rest = text.strip_prefix(pieces.next()?)?;
    pieces.try_fold(rest, |rest, piece| tails(rest).nth(1)?.strip_prefix(piece))
}

fn tails(text: &str) -> impl Iterator<Item = &str> {
    text.char_indices().map(move |(at, _)| &text[at..]).chain([""])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn filter(prefix: &str, suffix: &str) -> Result<KeyFilter, S3Error> {
        KeyFilter::literal(prefix, suffix).read_as(&Reading::ALL, &Reading::ALL)
    }

    // changes 7
    #[test]
    fn a_filter_is_read_as_s3_and_as_minio_would() {
        for (prefix, suffix, selected, other) in [
            ("day%3D", "", "day=1", "day1"),
            ("a+b/", "%C3%A9", "a b/é", "ab/é"),
            ("100%", "", "100%/a", "100/a"),
            ("a%2A", "", "a*b", "ab"),
            ("", "*.json", "a/b.json", "a.jsonl"),
            ("logs/*/error", ".t?t", "logs/a/b/error.tét", "logs/error.txt"),
        ] {
            let filter = filter(prefix, suffix).unwrap();
            assert!(filter.matches(selected) && !filter.matches(other), "{prefix} {suffix}");
            assert!(filter.matches(&format!("{prefix}{suffix}")), "{prefix} {suffix}");
        }
        assert!(filter("", &"?".repeat(WILDCARDS_MAX + 1)).is_err());
    }

    fn fits(pattern: &[char], key: &[char]) -> bool {
        match pattern {
            [] => key.is_empty(),
            ['*', rest @ ..] => (0..=key.len()).any(|at| fits(rest, &key[at..])),
            [one, rest @ ..] => {
                key.first().is_some_and(|it| (it == one || *one == '?') && fits(rest, &key[1..]))
            }
        }
    }

    proptest! {
        // changes 7
        #[test]
        fn wildcards_match_as_by_backtracking_and_only_below_their_stem(pattern in "[aé*?]{0,5}", key in "[aé*]{0,6}") {
            let expected = |whole: String| fits(&Vec::from_iter(whole.chars()), &Vec::from_iter(key.chars()));
            let by_prefix = filter(&pattern, "").unwrap();
            assert_eq!(by_prefix.matches(&key), expected(format!("{pattern}*")));
            assert_eq!(filter("", &pattern).unwrap().matches(&key), expected(format!("*{pattern}")));
            assert!(!by_prefix.matches(&key) || by_prefix.stems().any(|(_, stem)| key.starts_with(stem)));
        }
    }
}
