//! Times in JSON: ISO 8601 in UTC.

use esker_s3::times::{format_iso8601, parse_iso8601};
use esker_types::Timestamp;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

/// A time with three or six fraction digits, as in S3's documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Time(#[serde(deserialize_with = "parse")] pub Timestamp);

/// A whole second, written without a fraction so that it can be passed back as a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Second(#[serde(deserialize_with = "parse")] pub Timestamp);

fn parse<'de, D: Deserializer<'de>>(given: D) -> Result<Timestamp, D::Error> {
    parse_iso8601(&String::deserialize(given)?).ok_or_else(|| D::Error::custom("not a time"))
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format_iso8601(self.0))
    }
}

impl fmt::Display for Second {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format_iso8601(Timestamp::from_millis(self.0.seconds() * 1000)).replace(".000", ""))
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Serialize for Second {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
