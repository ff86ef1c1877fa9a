//! Reading header values without losing bytes.
//!
//! Operations read headers by these functions alone, which check in tests that a signed query can carry the header, too.

use crate::request::hoisted::is_hoistable;
use http::header::GetAll;
use http::{HeaderMap, HeaderValue};
use std::borrow::Cow;

/// What concerns the way of a message, and not its meaning.
const OF_TRANSPORT: [&str; 2] = ["transfer-encoding", "x-amz-content-sha256"];

/// The values of a header whose name is in lower case. Most lookups miss, and comparing the lengths of a few names is faster
/// than validating and hashing one.
fn values<'a>(headers: &'a HeaderMap, name: &str) -> Option<GetAll<'a, HeaderValue>> {
    debug_assert!(
        is_hoistable(name) || OF_TRANSPORT.contains(&name),
        "{name} would be ignored in the query of a signed URL: add it to `hoisted`"
    );
    debug_assert!(!name.bytes().any(|byte| byte.is_ascii_uppercase()), "{name} would never be found");
    headers.keys().find(|known| known.as_str() == name).map(|known| headers.get_all(known))
}

/// A value as a text with one `char` (U+0000–U+00FF) per byte.
pub(crate) fn latin1(value: &HeaderValue) -> String {
    value.as_bytes().iter().map(|&byte| char::from(byte)).collect()
}

/// All values of a header, joined with `,`; `None` if it is absent.
pub(crate) fn header_text(headers: &HeaderMap, name: &str) -> Option<String> {
    values(headers, name)?.iter().map(latin1).reduce(|text, value| text + "," + &value)
}

/// A header as a policy's condition sees it: [`header_text`] without surrounding ASCII white space. Repeated or non-ASCII
/// values stay in the text, so the caller refuses them as it does any unknown value.
pub(crate) fn header_trimmed(headers: &HeaderMap, name: &str) -> Option<String> {
    header_text(headers, name).map(|text| text.trim_ascii().to_owned())
}

/// As [`header_trimmed`], but repeating the same value is harmless. Not for headers whose condition key has all values:
/// a Deny of `a` does not match `a,a`.
pub(crate) fn header_single<'a>(headers: &'a HeaderMap, name: &str) -> Option<Cow<'a, str>> {
    let values = values(headers, name)?;
    let mut all = values.iter();
    if let (Some(Ok(only)), None) = (all.next().map(HeaderValue::to_str), all.next()) {
        return Some(only.trim_ascii().into());
    }
    let mut texts: Vec<String> = values.iter().map(|value| latin1(value).trim_ascii().to_owned()).collect();
    texts.dedup();
    Some(texts.join(",").into())
}

/// Whether there is a header of this name.
pub(crate) fn has_header(headers: &HeaderMap, name: &str) -> bool {
    values(headers, name).is_some()
}
