//! Headers that a signed URL carries in its query.
//!
//! SDKs that presign move headers there, and S3 reads them there. So everything that a header could say counts in the
//! query, too: a condition that was signed and then ignored would let a link overwrite what it must not.

use crate::error::{ErrorCode, S3Error};
use crate::request::query::Query;
use crate::request::target::RequestHead;
use crate::request::view::AT;
use http::{HeaderMap, HeaderName, HeaderValue};
use std::borrow::Cow;

/// The parameters of the signature itself, in lower case.
const OF_SIGNATURE: [&str; 8] = [
    "x-amz-algorithm",
    "x-amz-content-sha256",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-expires",
    "x-amz-security-token",
    "x-amz-signature",
    "x-amz-signedheaders",
];

/// The headers that operations read, but for those that begin with `x-amz-`.
const PLAIN: [&str; 15] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-length",
    "content-md5",
    "content-range",
    "content-type",
    "expires",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "range",
];

/// Headers that the body must agree with. If another value is sent than was signed, one of the two is wrong.
const OF_BODY: [&str; 2] = ["content-length", "content-md5"];

/// Whether a signed query may carry this header, whose name is in lower case.
pub(crate) fn is_hoistable(name: &str) -> bool {
    PLAIN.contains(&name) || name == AT || name.starts_with("x-amz-") && !OF_SIGNATURE.contains(&name)
}

/// The signature that a query carries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    Two,
    Four,
}

impl Version {
    fn of(query: &Query) -> Option<Version> {
        match query.has("X-Amz-Signature") {
            true => Some(Version::Four),
            false => (query.has("AWSAccessKeyId") && query.has("Signature")).then_some(Version::Two),
        }
    }

    /// Whether a parameter is a header. `Expires` is when a URL of version 2 ends.
    fn hoists(self, name: &str) -> bool {
        is_hoistable(name) && !(self == Version::Two && name == "expires")
    }

    /// Whether the signature covers a header that was sent as such.
    fn covers(self, query: &Query, name: &str) -> bool {
        match self {
            Version::Two => name.starts_with("x-amz-") || matches!(name, "content-md5" | "content-type"),
            Version::Four => {
                let signed = query.get("X-Amz-SignedHeaders").unwrap_or_default();
                signed.split(';').any(|signed| signed.eq_ignore_ascii_case(name))
            }
        }
    }
}

/// The headers that a request means: those that were sent, and those in its signed query. If one is in both places, the
/// one that was sent counts if the signature covers it. Otherwise the query's does, or whoever holds the URL could undo
/// what its maker signed.
///
/// # Errors
/// `InvalidURI` for a malformed query, `InvalidArgument` for a value that no header can have, `AccessDenied` if the body
/// is announced otherwise than it was signed.
pub fn effective_headers<'a>(head: &RequestHead<'a>) -> Result<Cow<'a, HeaderMap>, S3Error> {
    let query = Query::parse(head.query)?;
    let Some(version) = Version::of(&query) else { return Ok(Cow::Borrowed(head.headers)) };
    let hoisted = hoisted(&query, version)?;
    let mut headers = Cow::Borrowed(head.headers);
    for name in hoisted.keys() {
        if let Some(sent) = head.headers.get(name) {
            if version.covers(&query, name.as_str()) {
                continue;
            }
            if OF_BODY.contains(&name.as_str()) && Some(sent) != hoisted.get(name) {
                let message = format!("The header {name} is not what was signed");
                return Err(S3Error::message(ErrorCode::AccessDenied, message));
            }
        }
        let headers = headers.to_mut();
        headers.remove(name);
        for value in hoisted.get_all(name) {
            headers.append(name, value.clone());
        }
    }
    Ok(headers)
}

/// The headers of PutObject and UploadPart. A checksum in the query does not count for them: SDKs that presign put that of
/// an empty body there, since there is no other yet, and S3 signs it and does not check it. In a URL of version 2 it
/// counts, since its holder could move a signed header there without changing the signature.
///
/// # Errors
/// As [`effective_headers`].
pub fn upload_headers<'a>(head: &RequestHead<'a>) -> Result<Cow<'a, HeaderMap>, S3Error> {
    let mut headers = effective_headers(head)?;
    let is_version_4 = Version::of(&Query::parse(head.query)?) == Some(Version::Four);
    let is_checksum = |name: &str| {
        is_version_4 && name.starts_with("x-amz-checksum-") || name == "x-amz-sdk-checksum-algorithm"
    };
    let of_query = |name: &&HeaderName| is_checksum(name.as_str()) && !head.headers.contains_key(*name);
    let ignored: Vec<HeaderName> = headers.keys().filter(of_query).cloned().collect();
    for name in ignored {
        headers.to_mut().remove(name);
    }
    Ok(headers)
}

fn hoisted(query: &Query, version: Version) -> Result<HeaderMap, S3Error> {
    let mut headers = HeaderMap::new();
    for (name, value) in query.pairs() {
        let name = name.to_ascii_lowercase();
        if !version.hoists(&name) {
            continue;
        }
        let invalid = || S3Error::invalid_argument("query", name.clone(), "Not a valid header");
        let header = HeaderName::try_from(&name).map_err(|_| invalid())?;
        headers.append(header, HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?);
    }
    Ok(headers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Method;

    type Pairs = Vec<(String, String)>;

    fn pairs(pairs: &[(&str, &str)]) -> Pairs {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn read(
        query: &str,
        sent: &[(&'static str, &'static str)],
        headers: for<'a> fn(&RequestHead<'a>) -> Result<Cow<'a, HeaderMap>, S3Error>,
    ) -> Result<Pairs, ErrorCode> {
        let sent: HeaderMap = sent
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        let head = RequestHead { method: &Method::PUT, path: "/b/k", query, host: "h", headers: &sent };
        let headers = headers(&head).map_err(|error| error.code)?;
        let text = |value: &HeaderValue| value.to_str().expect("text").to_owned();
        let mut read: Pairs = headers.iter().map(|(name, value)| (name.to_string(), text(value))).collect();
        read.sort();
        Ok(read)
    }

    fn effective(query: &str, sent: &[(&'static str, &'static str)]) -> Result<Pairs, ErrorCode> {
        read(query, sent, effective_headers)
    }

    #[test]
    fn what_a_signed_query_says_counts_as_a_header() {
        let signature = "X-Amz-Signature=1&X-Amz-Date=2&X-Amz-Expires=60&X-Amz-SignedHeaders=host";
        let query = format!(
            "{signature}&X-Amz-Acl=private&x-amz-meta-a=b%20c&If-None-Match=*&Expires=0&x-id=PutObject&acl"
        );
        let expected =
            [("expires", "0"), ("if-none-match", "*"), ("x-amz-acl", "private"), ("x-amz-meta-a", "b c")];
        assert_eq!(effective(&query, &[]), Ok(pairs(&expected)));
        assert_eq!(effective("x-amz-acl=public-read&if-match=x", &[]), Ok(pairs(&[])), "not signed");
        assert_eq!(effective(&format!("{signature}&if-match=%0a"), &[]), Err(ErrorCode::InvalidArgument));
        for name in PLAIN {
            assert_eq!(effective(&format!("{signature}&{name}=1"), &[]), Ok(pairs(&[(name, "1")])));
        }
    }

    #[test]
    fn a_link_s_holder_cannot_undo_what_was_signed() {
        let query = |signed: &str| {
            format!("X-Amz-Signature=1&X-Amz-SignedHeaders={signed}&if-match=a&x-amz-acl=private")
        };
        let sent = [("if-match", "b"), ("x-amz-acl", "public-read")];
        let unsigned = [("if-match", "a"), ("x-amz-acl", "public-read")];
        assert_eq!(effective(&query("host;x-amz-acl"), &sent), Ok(pairs(&unsigned)));
        assert_eq!(effective(&query("host;if-match;x-amz-acl"), &sent), Ok(pairs(&sent)));
        for name in OF_BODY {
            let query = format!("X-Amz-Signature=1&X-Amz-SignedHeaders=host&{name}=5");
            assert_eq!(effective(&query, &[(name, "5")]), Ok(pairs(&[(name, "5")])));
            assert_eq!(effective(&query, &[(name, "6")]), Err(ErrorCode::AccessDenied), "{name}");
        }
    }

    #[test]
    fn a_url_of_version_2_ends_with_expires_and_has_its_headers_in_the_query() {
        let query = "AWSAccessKeyId=a&Signature=s&Expires=1&content-type=text%2Fplain&x-amz-meta-a=b";
        let expected = [("content-type", "text/plain"), ("x-amz-meta-a", "b")];
        assert_eq!(effective(query, &[]), Ok(pairs(&expected)));
    }

    // s3-rules 38
    #[test]
    fn a_checksum_in_a_url_of_version_2_counts() {
        let query =
            "AWSAccessKeyId=a&Signature=s&x-amz-checksum-crc32=AAEC&x-amz-sdk-checksum-algorithm=CRC32";
        assert_eq!(read(query, &[], upload_headers), Ok(pairs(&[("x-amz-checksum-crc32", "AAEC")])));
    }

    // The JavaScript SDK and Go's presigner sign the CRC32 of no body.
    #[test]
    fn a_checksum_in_the_query_of_an_upload_does_not_count_but_a_sent_one_does() {
        let query = "X-Amz-Signature=1&X-Amz-SignedHeaders=host;x-amz-checksum-crc32&x-amz-checksum-crc32=AAAAAA%3D%3D\
                     &x-amz-sdk-checksum-algorithm=CRC32&x-amz-meta-a=b";
        assert_eq!(read(query, &[], upload_headers), Ok(pairs(&[("x-amz-meta-a", "b")])));
        assert_eq!(effective(query, &[]).map(|headers| headers.len()), Ok(3), "for any other operation");
        let sent = [("x-amz-checksum-crc32", "AAEC/w==")];
        let expected = [sent[0], ("x-amz-meta-a", "b")];
        assert_eq!(read(query, &sent, upload_headers), Ok(pairs(&expected)));
    }
}
