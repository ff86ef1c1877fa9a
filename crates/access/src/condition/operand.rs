//! The values that a condition compares those of a request with.

use super::operator::Comparison;
use crate::arn;
use crate::arn_pattern::{ArnPattern, InvalidArn};
use crate::context::Keys;
use crate::ip_range::IpRange;
use crate::pattern::{InvalidVariable, Pattern, Variables, Wildcards};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use time::format_description::well_known::Iso8601;
use time::{Date, OffsetDateTime};

/// A value of a condition.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Operand {
    Text(Pattern),
    Number(f64),
    Time(OffsetDateTime),
    Bool(bool),
    Bytes(Vec<u8>),
    Network(IpRange),
    Arn(Box<ArnPattern>),
    /// The beginning of an ARN, such as `arn:aws:*`. AWS accepts it, and no ARN is like it, since no wildcard crosses a colon.
    ArnWithoutName,
}

/// Why a text is no value for an operator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidValue {
    /// For the numeric operators.
    #[error("`{0}` is not a number")]
    Number(String),
    /// For the date operators.
    #[error("`{0}` is not a date, as in `2026-06-01T12:00:00Z` or `1780315200`")]
    Date(String),
    /// For `Bool` and `Null`.
    #[error("`{0}` is neither `true` nor `false`")]
    Bool(String),
    /// For `BinaryEquals`.
    #[error("`{0}` is not base64")]
    Binary(String),
    /// For `IpAddress` and `NotIpAddress`.
    #[error("`{0}` is neither an address nor a range of addresses")]
    Network(String),
    /// For the ARN operators.
    #[error(transparent)]
    Arn(#[from] InvalidArn),
    /// For all that take variables.
    #[error(transparent)]
    Variable(#[from] InvalidVariable),
}

impl Operand {
    /// Reads a value as an operator wants it.
    pub(crate) fn parse(
        comparison: Comparison,
        text: &str,
        variables: Variables,
    ) -> Result<Operand, InvalidValue> {
        let or = |value: Option<Operand>, error: fn(String) -> InvalidValue| {
            value.ok_or_else(|| error(text.to_owned()))
        };
        match comparison {
            Comparison::Text | Comparison::TextIgnoringCase => {
                Ok(Operand::Text(Pattern::parse(text, Wildcards::AreText, variables)?))
            }
            Comparison::Like => Ok(Operand::Text(Pattern::parse(text, Wildcards::Count, variables)?)),
            Comparison::Number(_) => or(number(text).map(Operand::Number), InvalidValue::Number),
            Comparison::Date(_) => or(time(text).map(Operand::Time), InvalidValue::Date),
            Comparison::Bool | Comparison::Null => or(bool(text).map(Operand::Bool), InvalidValue::Bool),
            Comparison::Binary => or(STANDARD.decode(text).ok().map(Operand::Bytes), InvalidValue::Binary),
            Comparison::Ip => or(IpRange::parse(text).map(Operand::Network), InvalidValue::Network),
            Comparison::Arn => match ArnPattern::parse(text, variables) {
                Err(InvalidArn::Parts(_)) if text.starts_with("arn:") => Ok(Operand::ArnWithoutName),
                pattern => Ok(Operand::Arn(Box::new(pattern?))),
            },
        }
    }

    /// Whether a value of the request compares with it as the operator wants. One that can't be read does not.
    pub(crate) fn accepts(&self, comparison: Comparison, value: &str, keys: &Keys<'_>) -> bool {
        match (self, comparison) {
            (Operand::Text(own), Comparison::TextIgnoringCase) => {
                own.text(keys).is_some_and(|own| own.to_lowercase() == value.to_lowercase())
            }
            (Operand::Text(own), _) => own.matches(value, keys),
            (Operand::Number(own), Comparison::Number(relation)) => {
                relation.holds(number(value).and_then(|value| value.partial_cmp(own)))
            }
            (Operand::Time(own), Comparison::Date(relation)) => {
                relation.holds(time(value).map(|value| value.cmp(own)))
            }
            (Operand::Bool(own), _) => bool(value) == Some(*own),
            (Operand::Bytes(own), _) => STANDARD.decode(value).is_ok_and(|value| value == *own),
            (Operand::Network(own), _) => value.parse().is_ok_and(|address| own.contains(address)),
            (Operand::Arn(own), _) => arn::parts(value).is_some_and(|value| own.matches(&value, keys)),
            (Operand::Number(_) | Operand::Time(_) | Operand::ArnWithoutName, _) => false,
        }
    }

    /// Whether one value, or one small group of neighbours, is all that it accepts.
    pub(crate) fn is_fixed(&self) -> bool {
        match self {
            Operand::Text(pattern) => pattern.is_fixed(),
            Operand::Arn(pattern) => pattern.is_fixed(),
            Operand::Network(network) => network.is_narrow(),
            _ => false,
        }
    }

    /// What its variables ask for.
    pub(crate) fn keys(&self) -> Vec<&crate::Key> {
        match self {
            Operand::Text(pattern) => pattern.keys().collect(),
            Operand::Arn(pattern) => pattern.keys().collect(),
            _ => Vec::new(),
        }
    }
}

fn number(text: &str) -> Option<f64> {
    // What else Rust reads as a number, such as `inf`, is none here.
    let is_decimal = text.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'-' | b'+'));
    is_decimal.then(|| text.parse().ok())?
}

/// Reads a date of ISO 8601, with or without a time of day, or seconds since 1970.
fn time(text: &str) -> Option<OffsetDateTime> {
    if let Ok(seconds) = text.parse() {
        return OffsetDateTime::from_unix_timestamp(seconds).ok();
    }
    let midnight = |date: Date| date.midnight().assume_utc();
    let time = OffsetDateTime::parse(text, &Iso8601::DEFAULT);
    time.ok().or_else(|| Date::parse(text, &Iso8601::DEFAULT).ok().map(midnight))
}

fn bool(text: &str) -> Option<bool> {
    text.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::condition::operator::Relation;

    fn accepts(comparison: Comparison, own: &str, value: &str) -> bool {
        let operand = Operand::parse(comparison, own, Variables::Count).expect(own);
        operand.accepts(comparison, value, &Keys::NONE)
    }

    // access 28
    #[test]
    fn values_are_compared_as_what_they_are() {
        let less = Comparison::Number(Relation::Less);
        assert!(accepts(less, "10", "9") && !accepts(less, "10", "10") && !accepts(less, "10", "x"));
        assert!(accepts(Comparison::Number(Relation::Equal), "1.50", "1.5"));
        let before = Comparison::Date(Relation::LessOrEqual);
        assert!(accepts(before, "2026-06-01", "2026-06-01T00:00:00Z"));
        assert!(!accepts(before, "2026-06-01", "2026-06-01T00:00:01Z"));
        assert!(accepts(before, "1780315200", "2026-06-01T14:00:00+02:00"));
        assert!(accepts(Comparison::Binary, "YWI=", "YWI="));
        assert!(accepts(Comparison::TextIgnoringCase, "GRÖßE", "größe"));
        assert!(accepts(Comparison::Arn, "arn:aws:s3:::b*", "arn:aws:s3:::b:c"));
        assert!(!accepts(Comparison::Arn, "arn:*", "arn:aws:s3:::b"));
    }

    #[test]
    fn values_that_no_request_can_have_are_refused() {
        for (comparison, text) in [
            (Comparison::Number(Relation::Equal), "inf"),
            (Comparison::Number(Relation::Equal), ""),
            (Comparison::Date(Relation::Equal), "yesterday"),
            (Comparison::Bool, "True"),
            (Comparison::Null, "yes"),
            (Comparison::Binary, "?"),
            (Comparison::Ip, "10.0.0"),
            (Comparison::Arn, "*"),
            (Comparison::Text, "${aws:nobody}"),
        ] {
            assert!(Operand::parse(comparison, text, Variables::Count).is_err(), "{text}");
        }
    }
}
