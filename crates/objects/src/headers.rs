//! Headers that both errors and replies carry.

use esker_types::Timestamp;
use http::{HeaderName, HeaderValue};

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

/// A time as headers write it.
pub fn http_date(time: Timestamp) -> HeaderValue {
    ascii(&esker_s3::times::format_http_date(time))
}
