//! Another S3 store that refuses requests, loses replies and carries out writes late, until clients stop.

use super::webhook::Webhook;
use bytes::Bytes;
use esker_client::{Body, Transport, TransportError};
use esker_env::Random as _;
use esker_s3::checksum::{ChecksumState, to_text};
use esker_s3::md5::Md5;
use esker_types::{ChecksumAlgorithm, ETag};
use futures::future::BoxFuture;
use http::header::{CONTENT_LENGTH, ETAG, SERVER};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Request, Response};
use std::collections::BTreeMap;
use std::time::Duration;

/// No write lands later than this after it was sent.
pub(super) const LATE_MAX: Duration = Duration::from_secs(6);
/// Longer than the pause before a retry, so that successors overtake it.
const LATE_MILLIS: std::ops::Range<u64> = 1_500..4_000;

/// A digest and a length.
type Part = ([u8; 16], usize);

/// The store's current objects, as the headers of a HEAD, by their paths.
#[derive(Debug, Default)]
pub(super) struct Contents {
    current: BTreeMap<String, HeaderMap>,
    /// The headers and the parts of each upload.
    uploads: Vec<(HeaderMap, BTreeMap<u16, Part>)>,
    /// Writes by the time at which they land. None is a deletion.
    late: Vec<(Duration, String, Option<HeaderMap>)>,
}

impl Contents {
    /// The current objects at this time.
    pub(super) fn at(&mut self, now: Duration) -> &BTreeMap<String, HeaderMap> {
        self.late.sort_by_key(|(at, ..)| *at);
        for (_, path, object) in self.late.extract_if(.., |(at, ..)| *at <= now) {
            match object {
                Some(object) => self.current.insert(path, object),
                None => self.current.remove(&path),
            };
        }
        &self.current
    }
}

fn object(mut headers: HeaderMap, etag: &ETag, length: usize) -> HeaderMap {
    headers.insert(ETAG, etag.quoted().try_into().expect("a header"));
    headers.insert(CONTENT_LENGTH, length.into());
    headers
}

fn reply(status: u16, headers: HeaderMap, body: String) -> Response<Body> {
    let mut reply = Response::new(Body::from(Bytes::from(body)));
    (*reply.status_mut(), *reply.headers_mut()) = (status.try_into().expect("a status"), headers);
    reply.headers_mut().insert(SERVER, HeaderValue::from_static("MinIO"));
    reply
}

impl Transport for Webhook {
    fn send(&self, request: Request<Body>) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        let (network, (head, mut body)) = (self.clone(), request.into_parts());
        Box::pin(async move {
            let mut bytes = Vec::new();
            while let Some(piece) =
                body.chunk().await.map_err(|error| TransportError::NotSent(error.to_string()))?
            {
                bytes.extend_from_slice(&piece);
            }
            network.travel().await;
            if network.meets_fault() {
                return Ok(reply(503, HeaderMap::new(), "<Error><Code>SlowDown</Code></Error>".to_owned()));
            }
            let answered = network.answer(head, &bytes);
            network.travel().await;
            answered
                .filter(|_| !network.meets_fault())
                .ok_or(TransportError::Interrupted("timed out".to_owned()))
        })
    }
}

impl Webhook {
    /// None if the request will take effect later.
    fn answer(&self, Parts { method, uri, headers, .. }: Parts, body: &[u8]) -> Option<Response<Body>> {
        let digest = to_text(&ChecksumState::of(ChecksumAlgorithm::Md5, body));
        if method == Method::PUT && headers["content-md5"] != digest {
            self.oracle.wrong(format!("{uri} was sent with another digest than its bytes have"));
        }
        let (now, query, store) =
            (self.time.elapsed(), uri.query().unwrap_or_default(), &mut self.deliveries.state().store);
        let number =
            |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<u16>().ok());
        let stored = object(headers.clone(), &ETag::of_body(Md5::of(body)), body.len());
        let ok = |headers, body: &str| Some(reply(200, headers, body.to_owned()));
        let written = match (method.as_str(), number("uploadId=").map(usize::from)) {
            // No key of the clients lies below another, so the check for hidden keys has nothing to find.
            ("GET", _) if query.starts_with("versions") => {
                return ok(HeaderMap::new(), "<ListVersionsResult/>");
            }
            ("GET", _) => return ok(HeaderMap::new(), "<ListBucketResult/>"),
            ("HEAD", _) => {
                let found = store.at(now).get(uri.path()).cloned();
                return Some(reply(
                    if found.is_some() { 200 } else { 404 },
                    found.unwrap_or_default(),
                    String::new(),
                ));
            }
            ("POST", None) => {
                store.uploads.push((headers.clone(), BTreeMap::new()));
                let (id, root) = (store.uploads.len() - 1, "InitiateMultipartUploadResult");
                return ok(headers, &format!("<{root}><UploadId>{id}</UploadId></{root}>"));
            }
            ("PUT", Some(id)) => {
                store.uploads[id]
                    .1
                    .insert(number("partNumber=").expect("a part"), (Md5::of(body), body.len()));
                return ok(stored, "");
            }
            ("POST", Some(id)) => {
                let (headers, parts) = &store.uploads[id];
                let digests: Vec<u8> = parts.values().flat_map(|(digest, _)| *digest).collect();
                let etag = ETag::of_parts(Md5::of(&digests), u16::try_from(parts.len()).expect("few parts"));
                Some(object(headers.clone(), &etag, parts.values().map(|(_, length)| length).sum()))
            }
            ("PUT", None) if query.is_empty() => Some(stored),
            ("DELETE", None) => None,
            // Attributes, and aborted uploads.
            _ => return ok(HeaderMap::new(), ""),
        };
        let is_late = self.meets_fault() || self.meets_fault();
        let delay = LATE_MILLIS.start + self.deliveries.random.below(LATE_MILLIS.end - LATE_MILLIS.start);
        store.late.push((
            now + Duration::from_millis(delay * u64::from(is_late)),
            uri.path().to_owned(),
            written.clone(),
        ));
        if is_late {
            self.oracle.saw("replica landed late");
            return None;
        }
        ok(written.unwrap_or_default(), "")
    }
}
