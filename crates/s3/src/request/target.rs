//! Where a request points: host, bucket, key and query, from the raw request target.

use crate::encoding::{Plus, decode};
use crate::error::{ErrorCode, S3Error};
use crate::request::headers::latin1;
use crate::request::view::parse_name;
use esker_types::{BucketName, InvalidObjectKey, Moment, ObjectKey};
use http::uri::Uri;
use http::{HeaderMap, Method, header};
use std::borrow::Cow;

/// A request's head as it came over the wire: nothing is decoded or normalised.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead<'a> {
    /// The method.
    pub method: &'a Method,
    /// The raw path, beginning with `/`.
    pub path: &'a str,
    /// The raw query without its `?`; empty if there is none.
    pub query: &'a str,
    /// The host that the client named, with its port: the `Host` header, or HTTP/2's `:authority`.
    pub host: &'a str,
    /// The headers.
    pub headers: &'a HeaderMap,
}

impl<'a> RequestHead<'a> {
    /// The head of a request as an HTTP server hands it over.
    pub fn new(method: &'a Method, uri: &'a Uri, headers: &'a HeaderMap) -> RequestHead<'a> {
        let authority = uri.authority().map_or("", |authority| authority.as_str());
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
        RequestHead {
            method,
            path: uri.path(),
            query: uri.query().unwrap_or(""),
            host: host.map_or(authority, str::trim),
            headers,
        }
    }
}

/// How host names map to buckets.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Hosting {
    /// In a request to `BUCKET.DOMAIN`, for one of these domains, the host names the bucket (virtual-host
    /// style). In every other request the path does. Lower case, without ports.
    pub domains: Vec<String>,
}

impl Hosting {
    /// The bucket that a host names, undecided whether it is valid.
    pub(crate) fn bucket_of(&self, host: &str) -> Option<String> {
        if self.domains.is_empty() {
            return None;
        }
        let name = without_port(host).to_ascii_lowercase();
        let name = name.strip_suffix('.').unwrap_or(&name);
        if self.domains.iter().any(|domain| domain == name) {
            return None;
        }
        let bucket = |domain: &String| name.strip_suffix(domain.as_str())?.strip_suffix('.');
        // The longest domain wins, so that `s3.example.com` is no bucket of `example.com`.
        self.domains.iter().filter_map(bucket).min_by_key(|bucket| bucket.len()).map(str::to_owned)
    }

    /// The bucket and key that a request names, percent-decoded and otherwise untouched: `..`, `//` and
    /// leading slashes are parts of keys.
    ///
    /// # Errors
    /// `InvalidURI`, `InvalidBucketName`, `KeyTooLongError`; `InvalidArgument` for a malformed moment.
    pub fn resolve(&self, head: &RequestHead<'_>) -> Result<Resource, S3Error> {
        self.locate(head).map(|(resource, _)| resource)
    }

    /// The bucket's name and the raw key, both unchecked.
    pub(super) fn split<'a>(&self, head: &RequestHead<'a>) -> Result<(Cow<'a, str>, &'a str), S3Error> {
        let path = head.path.strip_prefix('/').ok_or(ErrorCode::InvalidUri)?;
        // A host that is not ASCII is not in `head.host`. If it names a bucket, the path must not be taken to name another.
        let garbled = head.headers.get(header::HOST).filter(|host| host.to_str().is_err()).map(latin1);
        Ok(match self.bucket_of(garbled.as_deref().unwrap_or(head.host)) {
            Some(bucket) => (bucket.into(), path),
            None => {
                let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
                (decode_path(bucket)?, key)
            }
        })
    }

    /// As [`Hosting::resolve`], with the moment if the bucket's name is one of a view.
    pub(crate) fn locate(&self, head: &RequestHead<'_>) -> Result<(Resource, Option<Moment>), S3Error> {
        let (bucket, key) = self.split(head)?;
        if bucket.is_empty() {
            return if key.is_empty() {
                Ok((Resource::Service, None))
            } else {
                Err(ErrorCode::InvalidBucketName.into())
            };
        }
        let key = decode_path(key)?;
        let (bucket, moment) = parse_name(&bucket)?;
        if key.is_empty() {
            return Ok((Resource::Bucket(bucket), moment));
        }
        Ok((Resource::Object(bucket, parse_key(&key)?), moment))
    }
}

fn decode_path(raw: &str) -> Result<Cow<'_, str>, ErrorCode> {
    match raw.contains('%') {
        true => decode(raw, Plus::Literal).map(Cow::Owned).map_err(|_| ErrorCode::InvalidUri),
        false => Ok(raw.into()),
    }
}

/// What a request's path and host name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    /// The service itself: the list of buckets.
    Service,
    /// A bucket.
    Bucket(BucketName),
    /// A key of a bucket.
    Object(BucketName, ObjectKey),
}

/// A key of a request.
///
/// # Errors
/// `KeyTooLongError` (s3-rules 9); `InvalidArgument` for the empty key.
pub(crate) fn parse_key(text: &str) -> Result<ObjectKey, S3Error> {
    let size = text.len();
    ObjectKey::parse(text).map_err(|error| match error {
        InvalidObjectKey::Empty => S3Error::message(ErrorCode::InvalidArgument, "The key must not be empty"),
        InvalidObjectKey::TooLong => S3Error::new(ErrorCode::KeyTooLong)
            .with_extra("Size", size.to_string())
            .with_extra("MaxSizeAllowed", esker_types::limits::KEY_BYTES_MAX.to_string()),
    })
}

pub(crate) fn without_port(host: &str) -> &str {
    if host.starts_with('[') {
        return host.split_inclusive(']').next().unwrap_or(host);
    }
    host.rsplit_once(':').map_or(host, |(name, _)| name)
}

#[cfg(test)]
#[path = "target_tests.rs"]
mod tests;
