//! A request, before it has a server and a signature.

use crate::{Body, Error};
use bytes::Bytes;
use esker_s3::auth::Service;
use esker_s3::checksum::{ChecksumState, to_text};
use esker_s3::encoding::{encode, encode_path};
use esker_types::ChecksumAlgorithm;
use http::{Extensions, HeaderMap, HeaderName, HeaderValue, Method};
use http_body::Body as _;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// The longest reply that is read into memory, unless a request sets its own limit.
const REPLY_BYTES_MAX: usize = 64 << 20;

/// A request. S3 is addressed in path style.
#[derive(Debug)]
#[must_use]
pub struct Request {
    pub(crate) method: Method,
    /// The path and query, encoded.
    pub(crate) target: String,
    headers: HeaderMap,
    /// The name of a header whose value is not valid. It is reported when the request is sent.
    invalid_header: Option<&'static str>,
    extensions: Extensions,
    pub(crate) body: Body,
    pub(crate) service: Service,
    declared_repeatable: bool,
    pub(crate) done_code: Option<&'static str>,
    pub(crate) doubt: Option<Arc<AtomicBool>>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) reply_bytes_max: usize,
}

impl Request {
    /// A request for a path, perhaps with a query, that is already encoded.
    pub fn new(method: Method, target: impl Into<String>) -> Request {
        Request {
            method,
            target: target.into(),
            headers: HeaderMap::new(),
            invalid_header: None,
            extensions: Extensions::new(),
            body: Body::default(),
            service: Service::S3,
            declared_repeatable: false,
            done_code: None,
            doubt: None,
            timeout: None,
            reply_bytes_max: REPLY_BYTES_MAX,
        }
    }

    /// A request for a bucket.
    pub fn bucket(method: Method, bucket: &str) -> Request {
        Request::new(method, format!("/{}", encode(bucket)))
    }

    /// A request for an object.
    pub fn object(method: Method, bucket: &str, key: &str) -> Request {
        Request::new(method, format!("/{}/{}", encode(bucket), encode_path(key)))
    }

    /// Adds a query parameter without a value, such as `versioning`.
    pub fn flag(mut self, name: &str) -> Request {
        self.target.push(if self.target.contains('?') { '&' } else { '?' });
        self.target += name;
        self
    }

    /// Adds a query parameter.
    pub fn query(self, name: &str, value: impl Display) -> Request {
        self.flag(&format!("{name}={}", encode(&value.to_string())))
    }

    /// Adds a query parameter if it has a value.
    pub fn query_some(self, name: &str, value: Option<impl Display>) -> Request {
        match value {
            Some(value) => self.query(name, value),
            None => self,
        }
    }

    /// Sets a header, unless the value is empty.
    pub fn header(mut self, name: &'static str, value: &str) -> Request {
        match (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            _ if value.is_empty() => {}
            (Ok(name), Ok(value)) => drop(self.headers.insert(name, value)),
            _ => self.invalid_header = Some(name),
        }
        self
    }

    /// Sets these headers.
    pub fn headers(mut self, headers: HeaderMap) -> Request {
        self.headers.extend(headers);
        self
    }

    /// Sets the body.
    pub fn body(self, bytes: impl Into<Bytes>) -> Request {
        self.stream(bytes.into().into())
    }

    /// Sets the body, with the checksum that S3 requires of most documents and of objects in buckets with Object Lock.
    pub fn checked_body(self, bytes: impl Into<Bytes>) -> Request {
        let bytes = bytes.into();
        let checksum = to_text(&ChecksumState::of(ChecksumAlgorithm::Crc32, &bytes));
        self.header("x-amz-checksum-crc32", &checksum).body(bytes)
    }

    /// Sets a body that may be a stream. A stream is not signed and is never sent again. S3 needs its exact length.
    pub fn stream(self, body: Body) -> Request {
        Request { body, ..self }
    }

    /// Declares that a POST or a conditional write is safe to repeat after it may have taken effect.
    pub fn repeatable(self) -> Request {
        Request { declared_repeatable: true, ..self }
    }

    /// Names the error that a retry gets if an earlier attempt took effect. After an attempt with an unknown outcome, it counts
    /// as success.
    pub fn done_if_retry_gets(self, code: &'static str) -> Request {
        Request { done_code: Some(code), ..self }
    }

    /// Sets `doubt` if any attempt has an unknown outcome. That attempt may take effect even after a retry was answered.
    pub fn noting_doubt(self, doubt: Arc<AtomicBool>) -> Request {
        Request { doubt: Some(doubt), ..self }
    }

    /// Replaces both deadlines of the client's [`Policy`](crate::Policy), for a call that the server takes long to answer.
    pub fn timeout(self, timeout: Duration) -> Request {
        Request { timeout: Some(timeout), ..self }
    }

    /// Limits the reply that is read into memory. The default is 64 MiB.
    pub fn reply_limit(self, bytes: usize) -> Request {
        Request { reply_bytes_max: bytes, ..self }
    }

    /// The request as it is, for a caller that passes the reply through.
    pub fn into_http(mut self) -> Result<http::Request<Body>, Error> {
        let target = std::mem::take(&mut self.target);
        self.attempt(&target)
    }

    /// The body of a stream is handed over, and that in memory is shared.
    pub(crate) fn attempt(&mut self, url: &str) -> Result<http::Request<Body>, Error> {
        if let Some(name) = self.invalid_header {
            return Err(Error::Config(format!(
                "the value of {name} has characters that HTTP does not allow"
            )));
        }
        let body = self.body.bytes().cloned().map_or_else(|| std::mem::take(&mut self.body), Body::from);
        let length = body.size_hint().exact().filter(|_| matches!(self.method, Method::PUT | Method::POST));
        let request = http::Request::builder().method(&self.method).uri(url).body(body);
        let mut request = request.map_err(|error| Error::Config(format!("invalid request: {error}")))?;
        *request.headers_mut() = self.headers.clone();
        *request.extensions_mut() = self.extensions.clone();
        // hyper leaves out a length of zero, which S3 answers with 411.
        request.headers_mut().extend(length.map(|length| (http::header::CONTENT_LENGTH, length.into())));
        Ok(request)
    }

    /// A repeated conditional write would fail on its own effect.
    pub(crate) fn is_repeatable(&self) -> bool {
        let is_conditional =
            ["if-match", "if-none-match"].iter().any(|name| self.headers.contains_key(*name));
        self.declared_repeatable || self.method.is_safe() || (self.method.is_idempotent() && !is_conditional)
    }
}

/// Keeps the extensions, which an in-process transport can read.
impl From<http::Request<Bytes>> for Request {
    fn from(request: http::Request<Bytes>) -> Request {
        let (head, body) = request.into_parts();
        let request = Request::new(head.method, head.uri.to_string()).body(body);
        Request { headers: head.headers, extensions: head.extensions, ..request }
    }
}
