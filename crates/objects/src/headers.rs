//! Headers that both errors and replies carry.

use esker_types::Timestamp;
use http::{HeaderName, HeaderValue};
use std::fmt::Display;
use std::io::Write as _;

/// `x-amz-version-id`
pub const VERSION_ID: HeaderName = HeaderName::from_static("x-amz-version-id");
/// `x-amz-delete-marker`
pub const DELETE_MARKER: HeaderName = HeaderName::from_static("x-amz-delete-marker");
/// `x-amz-bucket-region`
pub const BUCKET_REGION: HeaderName = HeaderName::from_static("x-amz-bucket-region");

/// A header value of a text that we made.
pub fn ascii(text: &str) -> HeaderValue {
    let value = HeaderValue::from_str(text);
    debug_assert!(value.is_ok(), "{text:?} is no header value");
    value.unwrap_or(HeaderValue::from_static(""))
}

/// The same of a value's text. A short one costs a single allocation.
pub fn displayed(value: impl Display) -> HeaderValue {
    let mut bytes = [0; 64];
    let mut rest = &mut bytes[..];
    let unused = write!(rest, "{value}").map(|()| rest.len());
    let short = unused.ok().and_then(|unused| HeaderValue::from_bytes(&bytes[..bytes.len() - unused]).ok());
    short.unwrap_or_else(|| ascii(&value.to_string()))
}

/// A time as headers write it.
pub fn http_date(time: Timestamp) -> HeaderValue {
    HeaderValue::try_from(esker_s3::times::format_http_date(time)).expect("a date is visible ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_displayed_value_is_complete_at_any_length() {
        for text in (0..130).map(|length| "x".repeat(length)) {
            assert_eq!(displayed(format_args!("<{text}>")), format!("<{text}>"));
        }
    }
}
