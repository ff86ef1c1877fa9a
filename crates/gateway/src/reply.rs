//! Replies: their bodies, and the headers that all of them carry.

use bytes::Bytes;
use esker_objects::headers::{VERSION_ID, ascii, displayed};
use esker_types::{ETag, ObjectChecksum, VersionId};
use futures::{Stream, StreamExt as _};
use http_body::{Body, Frame, SizeHint};
use hyper::http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode, header};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::sync::mpsc;
use tracing::Instrument as _;

/// `x-amz-copy-source-version-id`
pub(crate) const COPY_SOURCE_VERSION_ID: HeaderName = HeaderName::from_static("x-amz-copy-source-version-id");
/// `x-amz-checksum-type`
pub(crate) const CHECKSUM_TYPE: HeaderName = HeaderName::from_static("x-amz-checksum-type");
/// `x-amz-mp-parts-count`
pub(crate) const PARTS_COUNT: HeaderName = HeaderName::from_static("x-amz-mp-parts-count");
/// `x-amz-request-id`
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-request-id");
/// `x-amz-id-2`
pub(crate) const EXTENDED_REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-id-2");

/// A reply.
pub type Reply = Response<ReplyBody>;

/// The object could not be read to its end; the connection is cut, so that the client does not take what it has
/// for all there is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the object could not be read to its end")]
pub struct ReadAborted;

/// A reply's body.
#[derive(Debug)]
pub enum ReplyBody {
    /// No bytes.
    Empty,
    /// All bytes at hand; `None` once they were sent.
    Full(Option<Bytes>),
    /// Bytes whose length is not known in advance.
    Chunked(mpsc::Receiver<Result<Bytes, ReadAborted>>),
    /// Bytes that are read while they are sent: exactly `remaining` more, or an error.
    Stream {
        /// Where they come from.
        pieces: mpsc::Receiver<Result<Bytes, ReadAborted>>,
        /// How many are still to come.
        remaining: u64,
    },
    /// A stream that has failed.
    Aborted,
}

impl Body for ReplyBody {
    type Data = Bytes;
    type Error = ReadAborted;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ReadAborted>>> {
        let this = self.get_mut();
        let piece = match this {
            ReplyBody::Aborted => return Poll::Ready(Some(Err(ReadAborted))),
            ReplyBody::Empty | ReplyBody::Stream { remaining: 0, .. } => None,
            ReplyBody::Full(bytes) => bytes.take().map(Ok),
            ReplyBody::Chunked(pieces) => ready!(pieces.poll_recv(cx)),
            ReplyBody::Stream { pieces, remaining } => {
                let piece = ready!(pieces.poll_recv(cx)).unwrap_or(Err(ReadAborted));
                Some(piece.and_then(|piece| {
                    *remaining = remaining.checked_sub(piece.len() as u64).ok_or(ReadAborted)?;
                    Ok(piece)
                }))
            }
        };
        if let Some(Err(ReadAborted)) = piece {
            // On an error hyper drops what it has buffered, which may include the head. A pause makes it flush first.
            *this = ReplyBody::Aborted;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Poll::Ready(piece).map_ok(Frame::data)
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, ReplyBody::Empty | ReplyBody::Full(None) | ReplyBody::Stream { remaining: 0, .. })
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(match self {
            ReplyBody::Empty | ReplyBody::Full(None) => 0,
            ReplyBody::Full(Some(bytes)) => bytes.len() as u64,
            ReplyBody::Chunked(_) | ReplyBody::Aborted => return SizeHint::default(),
            ReplyBody::Stream { remaining, .. } => *remaining,
        })
    }
}

/// Passes bytes on as fast as the client takes them. A failure cuts the connection.
pub(crate) fn pieces_of<E: Send>(
    mut bytes: impl Stream<Item = Result<Bytes, E>> + Send + Unpin + 'static,
) -> mpsc::Receiver<Result<Bytes, ReadAborted>> {
    let (sender, pieces) = mpsc::channel(1);
    let send = async move {
        while let Some(piece) = bytes.next().await {
            let has_failed = piece.is_err();
            if sender.send(piece.map_err(|_| ReadAborted)).await.is_err() || has_failed {
                break;
            }
        }
    };
    tokio::spawn(send.in_current_span());
    pieces
}

/// 200 with bytes in one of Esker's own formats, which nobody may keep.
pub(crate) fn binary(body: ReplyBody) -> Reply {
    Reply::new(body)
        .with(header::CONTENT_TYPE, "application/octet-stream")
        .with(header::CACHE_CONTROL, "no-store")
}

/// Room for the headers of most replies. A map that grows with them is moved several times.
const HEADERS: usize = 12;

/// A reply of this status without a body.
pub(crate) fn empty(status: StatusCode) -> Reply {
    let mut reply = Response::new(ReplyBody::Empty);
    *reply.status_mut() = status;
    *reply.headers_mut() = HeaderMap::with_capacity(HEADERS);
    reply
}

/// 200 with an XML document.
pub(crate) fn xml(document: impl Into<Bytes>) -> Reply {
    let mut reply = Response::new(ReplyBody::Full(Some(document.into())));
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"));
    reply
}

/// A reply of this status with a line of plain text, for the console.
pub(crate) fn text(status: StatusCode, text: impl Into<Bytes>) -> Reply {
    full(status, "text/plain; charset=utf-8", text)
}

/// 200 with a web page.
pub(crate) fn html(page: String) -> Reply {
    full(StatusCode::OK, "text/html; charset=utf-8", page)
}

/// 200 with a document that somebody stored as JSON.
pub(crate) fn json_document(text: String) -> Reply {
    full(StatusCode::OK, "application/json", text)
}

/// A reply of this status with a line of JSON, for the console. It is of the moment, so nobody may keep it.
pub(crate) fn json(status: StatusCode, json: impl Into<Bytes>) -> Reply {
    let mut reply = full(status, "application/json", json);
    reply.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    reply
}

/// A reply of this status in the JSON protocol of AWS.
pub(crate) fn amz_json(status: StatusCode, json: String) -> Reply {
    full(status, "application/x-amz-json-1.0", json)
}

/// 200 with metrics as Prometheus reads them.
pub(crate) fn metrics_text(text: impl Into<Bytes>) -> Reply {
    full(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", text)
}

fn full(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Reply {
    let mut reply = Response::new(ReplyBody::Full(Some(body.into())));
    *reply.status_mut() = status;
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    reply
}

/// Adding headers of types that always are valid header values.
pub(crate) trait ReplyExt: Sized {
    /// Adds a header whose text we made, so that it is known to be visible ASCII.
    fn with(self, name: HeaderName, value: impl AsRef<str>) -> Self;

    /// Adds a header.
    fn with_value(self, name: HeaderName, value: HeaderValue) -> Self;

    /// Adds `ETag`.
    fn with_etag(self, etag: &ETag) -> Self;

    /// Adds `x-amz-version-id` if there is an id to show.
    fn with_version(self, version: Option<VersionId>) -> Self;

    /// Adds the checksum and its type if there is one.
    fn with_checksum(self, checksum: Option<&ObjectChecksum>) -> Self;
}

impl ReplyExt for Reply {
    fn with(self, name: HeaderName, value: impl AsRef<str>) -> Reply {
        self.with_value(name, ascii(value.as_ref()))
    }

    fn with_value(mut self, name: HeaderName, value: HeaderValue) -> Reply {
        self.headers_mut().insert(name, value);
        self
    }

    fn with_etag(self, etag: &ETag) -> Reply {
        self.with_value(header::ETAG, displayed(format_args!("\"{etag}\"")))
    }

    fn with_version(self, version: Option<VersionId>) -> Reply {
        match version {
            Some(version) => self.with_value(VERSION_ID, displayed(version)),
            None => self,
        }
    }

    fn with_checksum(self, checksum: Option<&ObjectChecksum>) -> Reply {
        let Some(checksum) = checksum else { return self };
        let name = esker_s3::checksum::header_name(checksum.value.algorithm());
        self.with(HeaderName::from_static(name), esker_s3::checksum::object_to_text(checksum))
            .with_value(CHECKSUM_TYPE, HeaderValue::from_static(checksum.checksum_type().name()))
    }
}

/// The version id that S3 shows for a write that is no copy: none while versioning is suspended.
pub(crate) fn unless_null(shown: Option<&VersionId>) -> Option<VersionId> {
    shown.filter(|id| **id != VersionId::Null).cloned()
}
