//! Reading header values without losing bytes.
//!
//! Operations read headers by these functions alone, which check in tests that a signed query can carry the header, too.

use crate::request::hoisted::is_hoistable;
use http::{HeaderMap, HeaderValue};

/// What concerns the way of a message, and not its meaning.
const OF_TRANSPORT: [&str; 2] = ["transfer-encoding", "x-amz-content-sha256"];

fn check(name: &str) {
    debug_assert!(
        is_hoistable(name) || OF_TRANSPORT.contains(&name),
        "{name} would be ignored in the query of a signed URL: add it to `hoisted`"
    );
}

/// A value as a text with one `char` (U+0000–U+00FF) per byte.
pub(crate) fn latin1(value: &HeaderValue) -> String {
    value.as_bytes().iter().map(|&byte| char::from(byte)).collect()
}

/// All values of a header, joined with `,`; `None` if it is absent.
pub(crate) fn header_text(headers: &HeaderMap, name: &str) -> Option<String> {
    check(name);
    let mut values = headers.get_all(name).iter().peekable();
    values.peek()?;
    Some(values.map(latin1).collect::<Vec<_>>().join(","))
}

/// A header as a policy's condition sees it: [`header_text`] without surrounding ASCII white space. Repeated or non-ASCII
/// values stay in the text, so the caller refuses them as it does any unknown value.
pub(crate) fn header_trimmed(headers: &HeaderMap, name: &str) -> Option<String> {
    header_text(headers, name).map(|text| text.trim_ascii().to_owned())
}

/// As [`header_trimmed`], but repeating the same value is harmless. Not for headers whose condition key has all values:
/// a Deny of `a` does not match `a,a`.
pub(crate) fn header_single(headers: &HeaderMap, name: &str) -> Option<String> {
    check(name);
    let mut values: Vec<String> =
        headers.get_all(name).iter().map(|value| latin1(value).trim_ascii().to_owned()).collect();
    values.dedup();
    (!values.is_empty()).then(|| values.join(","))
}

/// Whether there is a header of this name.
pub(crate) fn has_header(headers: &HeaderMap, name: &str) -> bool {
    check(name);
    headers.contains_key(name)
}
