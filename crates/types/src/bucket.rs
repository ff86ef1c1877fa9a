//! Bucket names and the versioning state of a bucket.

use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// A valid bucket name: 3 to 63 bytes of `[a-z0-9.-]`. Clones share the text.
///
/// Source: S3 user guide, "General purpose bucket naming rules".
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BucketName(Arc<str>);

/// The text is not a bucket name that S3 allows. It displays the rule that the text breaks.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a bucket's name must {0}")]
pub struct InvalidBucketName(String);

/// Suffixes and prefixes that have, or are kept for, a meaning of their own.
const RESERVED_PREFIXES: [&str; 2] = ["xn--", "sthree-"];
const RESERVED_SUFFIXES: [&str; 5] = ["-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"];
/// `name--at-TIME` is kept for read-only views of a bucket as of a time.
const RESERVED_INFIX: &str = "--at-";

impl BucketName {
    /// Parses a name.
    pub fn parse(text: &str) -> Result<BucketName, InvalidBucketName> {
        let bytes = text.as_bytes();
        let alphanumeric = |b: &u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        let rule = if !bytes.iter().all(|b| alphanumeric(b) || matches!(b, b'.' | b'-')) {
            "have only lower-case letters from a to z, digits, dots and hyphens".to_owned()
        } else if !(3..=63).contains(&bytes.len()) {
            "have 3 to 63 characters".to_owned()
        } else if !bytes.first().is_some_and(alphanumeric) || !bytes.last().is_some_and(alphanumeric) {
            "begin and end with a letter or a digit".to_owned()
        } else if text.parse::<Ipv4Addr>().is_ok() {
            "not be an IP address".to_owned()
        } else if let Some(prefix) = RESERVED_PREFIXES.into_iter().find(|prefix| text.starts_with(prefix)) {
            format!("not begin with {prefix:?}")
        } else if let Some(suffix) = RESERVED_SUFFIXES.into_iter().find(|suffix| text.ends_with(suffix)) {
            format!("not end with {suffix:?}")
        } else if let Some(part) =
            ["..", ".-", "-.", RESERVED_INFIX].into_iter().find(|part| text.contains(part))
        {
            format!("not contain {part:?}")
        } else {
            return Ok(BucketName(text.into()));
        };
        Err(InvalidBucketName(rule))
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for BucketName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for BucketName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

/// Whether a bucket keeps versions. A bucket never returns to [`VersioningState::Unversioned`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum VersioningState {
    /// Versioning was never configured: each key has at most the null version.
    #[default]
    Unversioned,
    /// Every write adds a version.
    Enabled,
    /// Writes replace the null version; older versions stay.
    Suspended,
}

/// Whether versions can only be removed, and versioning only be changed, with a code of an MFA device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MfaDelete {
    /// It takes no code.
    Disabled,
    /// It takes one.
    Enabled,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_names_that_s3_accepts() {
        for name in ["abc", "my-bucket", "my.bucket.1", "0ab", &"a".repeat(63), "1.2.3.4.5", "a--b"] {
            assert_eq!(BucketName::parse(name).expect(name).as_str(), name);
        }
    }

    #[test]
    fn refuses_names_that_s3_refuses() {
        let long = "a".repeat(64);
        for (names, rule) in [
            (&["", "ab", &long][..], "3 to 63"),
            (&["Abc", "a_b", "bücket", "a b"], "only lower-case"),
            (&["-abc", "abc-", ".abc", "abc."], "begin and end"),
            (&["a..b", "a.-b", "a-.b"], "not contain"),
            (&["192.168.5.4"], "IP address"),
            (&["xn--abc"], "not begin with \"xn--\""),
            (&["abc-s3alias"], "not end with \"-s3alias\""),
            (&["b--at-2026-01-01"], "not contain \"--at-\""),
        ] {
            for name in names {
                let error = BucketName::parse(name).expect_err(name).to_string();
                assert!(error.contains(rule), "{name:?}: {error}");
            }
        }
    }
}
