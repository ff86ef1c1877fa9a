//! The short texts of headers, parameters and settings: dates, moments, URLs, trace contexts and key rings.

use esker_client::Endpoint;
use esker_rpc::trace::{TRACEPARENT, TraceParent};
use esker_s3::times::{
    format_amz_date, format_http_date, format_iso8601, parse_amz_date, parse_http_date, parse_iso8601,
};
use esker_types::Timestamp;
use http::{HeaderMap, HeaderValue};

/// A text of each kind.
pub fn seeds() -> Vec<Vec<u8>> {
    [
        "2030-01-02T03:04:05.678+01:00",
        "9999-12-31T23:59:59Z",
        "20300102T030405Z",
        "Sun, 06 Nov 1994 08:49:37 GMT",
        "Sunday, 06-Nov-94 08:49:37 GMT",
        "https://store.test:9000",
        "http://[2001:db8::1]/bucket/a%20b",
        "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01",
        "main = AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= # a comment\n",
    ]
    .map(Vec::from)
    .to_vec()
}

/// Whether its year has four digits. An offset can lead beyond 9999, and such a time is shown as that year's last second.
pub(super) fn is_printable(time: Timestamp) -> bool {
    time.seconds() < 253_402_300_800
}

/// Reads `data` as each kind of text. What was read is printed, and must read the same.
pub fn run(data: &[u8]) {
    let text = &*String::from_utf8_lossy(data);
    let _ = (esker_s3::request::view::parse_moment(text), esker_seal::KeyRing::parse(text));
    if let Some(time) = parse_iso8601(text).filter(|time| is_printable(*time)) {
        assert_eq!(parse_iso8601(&format_iso8601(time)).map(Timestamp::millis), Some(time.millis()));
    }
    if let Some(seconds) = parse_amz_date(text).or_else(|| parse_http_date(text)) {
        assert_eq!(parse_amz_date(&format_amz_date(seconds)), Some(seconds));
        assert_eq!(parse_http_date(&format_http_date(Timestamp::from_millis(seconds * 1000))), Some(seconds));
    }
    if let Ok((endpoint, _)) = Endpoint::split(text) {
        assert_eq!(Endpoint::parse(&endpoint.to_string()).ok(), Some(endpoint));
    }
    let context = |value: HeaderValue| TraceParent::of(&HeaderMap::from_iter([(TRACEPARENT, value)]));
    if let Some(parent) = HeaderValue::from_bytes(data).ok().and_then(context) {
        assert_eq!(context(parent.to_header()), Some(parent));
    }
}
