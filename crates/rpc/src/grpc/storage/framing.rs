//! gRPC's framing for the two calls that carry blobs. tonic copies each message into a buffer of its own, at both ends. Here a
//! large piece's bytes leave as an HTTP/2 frame by themselves, and arrive as that frame.

use crate::grpc::call::Lost;
use crate::grpc::proto::storage as proto;
use crate::grpc::storage::MESSAGE_BYTES_MAX;
use crate::transport::AuthChannel;
use bytes::{Buf, BufMut as _, Bytes};
use esker_env::Buffer;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderValue, Method, Request, Response, Uri, Version};
use hyper::body::{Body as HttpBody, Frame};
use prost::Message;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::metadata::GRPC_CONTENT_TYPE;
use tonic::{Code, Status};
use tower::ServiceExt as _;

/// Before each message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;
/// Pieces up to this length are copied into one frame with the messages around them, which saves a write to the socket.
const JOINED_BYTES_MAX: usize = 16 << 10;
/// Protobuf's wire types.
const DELIMITED: u8 = 2;
const FIXED32: u8 = 5;

/// A message with its prefix, in two parts.
#[derive(Clone, Debug)]
pub(super) struct Encoded {
    head: Vec<u8>,
    payload: Bytes,
}

impl Encoded {
    pub(super) fn message(message: &impl Message) -> Encoded {
        let length = message.encoded_len();
        let mut head = prefix(length, length);
        message.encode(&mut head).expect("a vector grows");
        Encoded { head, payload: Bytes::new() }
    }

    /// A message with a piece as its field number `field`. The checksum comes first, so that nothing follows the bytes.
    pub(super) fn piece(field: u8, piece: proto::Piece) -> Encoded {
        let delimited = |length| 1 + prost::length_delimiter_len(length) + length;
        let begin = |head: &mut Vec<u8>, field: u8, length| {
            head.put_u8(field << 3 | DELIMITED);
            prost::encode_length_delimiter(length, head).expect("a vector grows");
        };
        let proto::Piece { bytes, crc32c } = piece;
        let inner = 1 + size_of_val(&crc32c) + delimited(bytes.len());
        let mut head = prefix(delimited(inner), delimited(inner) - bytes.len());
        begin(&mut head, field, inner);
        head.put_u8(2 << 3 | FIXED32);
        head.put_u32_le(crc32c);
        begin(&mut head, 1, bytes.len());
        Encoded { head, payload: bytes }
    }
}

fn prefix(length: usize, room: usize) -> Vec<u8> {
    let mut head = Vec::with_capacity(PREFIX_BYTES + room);
    head.put_u8(0);
    head.put_u32(u32::try_from(length).expect("no message is much longer than a piece"));
    head
}

/// Makes a call, and returns when its reply begins.
pub(super) async fn call(
    channel: AuthChannel,
    path: &'static str,
    messages: impl Stream<Item = Encoded> + Send + 'static,
) -> Result<Inbound, Lost> {
    let mut request = Request::new(Outbound::body(messages.boxed(), None));
    *request.method_mut() = Method::POST;
    *request.version_mut() = Version::HTTP_2;
    *request.uri_mut() = Uri::from_static(path);
    // The channel adds the credential and more.
    *request.headers_mut() = HeaderMap::with_capacity(12);
    request.headers_mut().insert(TE, HeaderValue::from_static("trailers"));
    request.headers_mut().insert(CONTENT_TYPE, GRPC_CONTENT_TYPE);
    let response = channel.oneshot(request).await.map_err(|error| Status::from_error(error.into()))?;
    check_status(response.headers())?;
    Ok(Inbound::new(response.into_body()))
}

/// The reply to a call that got through.
pub(super) fn reply(messages: impl Stream<Item = Encoded> + Send + 'static) -> Response<Body> {
    let trailers = HeaderMap::from_iter([(Status::GRPC_STATUS, HeaderValue::from_static("0"))]);
    let mut response = Response::new(Outbound::body(messages.boxed(), Some(trailers)));
    response.headers_mut().insert(CONTENT_TYPE, GRPC_CONTENT_TYPE);
    response
}

fn check_status(headers: &HeaderMap) -> Result<(), Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err)
}

struct Outbound {
    messages: futures::stream::Fuse<BoxStream<'static, Encoded>>,
    /// Of the message whose head has left.
    payload: Bytes,
    trailers: Option<HeaderMap>,
}

impl Outbound {
    fn body(messages: BoxStream<'static, Encoded>, trailers: Option<HeaderMap>) -> Body {
        Body::new(Outbound { messages: messages.fuse(), payload: Bytes::new(), trailers })
    }
}

impl HttpBody for Outbound {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if !self.payload.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(mem::take(&mut self.payload)))));
        }
        let mut joined = Vec::new();
        while self.payload.is_empty() && joined.len() < JOINED_BYTES_MAX {
            let Encoded { head, payload } = match self.messages.poll_next_unpin(cx) {
                Poll::Ready(Some(message)) => message,
                Poll::Pending if joined.is_empty() => return Poll::Pending,
                Poll::Pending | Poll::Ready(None) => break,
            };
            if joined.is_empty() {
                joined = head;
            } else {
                joined.extend_from_slice(&head);
            }
            if payload.len() <= JOINED_BYTES_MAX {
                joined.extend_from_slice(&payload);
            } else {
                self.payload = payload;
            }
        }
        if joined.is_empty() {
            return Poll::Ready(self.trailers.take().map(|trailers| Ok(Frame::trailers(trailers))));
        }
        Poll::Ready(Some(Ok(Frame::data(joined.into()))))
    }
}

/// The messages of a request or a reply.
pub(super) struct Inbound {
    body: Body,
    frames: Frames,
}

impl Inbound {
    pub(super) fn new(body: Body) -> Inbound {
        Inbound { body, frames: Frames::default() }
    }

    /// The next message; none if the stream ends before it is whole. After an error, or if this is dropped, the stream is of
    /// no further use.
    pub(super) async fn message<M: Message + Default>(&mut self) -> Result<Option<M>, Status> {
        if !self.fill(PREFIX_BYTES).await? {
            return Ok(None);
        }
        let (compressed, length) = (self.frames.get_u8(), self.frames.get_u32() as usize);
        if compressed != 0 || length > MESSAGE_BYTES_MAX {
            return Err(Status::internal("a message is compressed or too long"));
        }
        if !self.fill(length).await? {
            return Ok(None);
        }
        M::decode((&mut self.frames).take(length))
            .map(Some)
            .map_err(|error| Status::internal(error.to_string()))
    }

    /// Waits for so many bytes, and returns whether they came.
    async fn fill(&mut self, length: usize) -> Result<bool, Status> {
        while self.frames.length < length {
            let Some(frame) = poll_fn(|cx| Pin::new(&mut self.body).poll_frame(cx)).await else {
                return Ok(false);
            };
            match frame?.into_data() {
                Ok(bytes) => self.frames.push(bytes),
                Err(frame) => return frame.trailers_ref().map_or(Ok(()), check_status).map(|()| false),
            }
        }
        Ok(true)
    }
}

/// What has arrived and is not decoded yet.
#[derive(Default)]
struct Frames {
    /// None is empty.
    queue: VecDeque<Bytes>,
    length: usize,
}

impl Frames {
    fn push(&mut self, frame: Bytes) {
        if !frame.is_empty() {
            self.length += frame.len();
            self.queue.push_back(frame);
        }
    }
}

impl Buf for Frames {
    fn remaining(&self) -> usize {
        self.length
    }

    fn chunk(&self) -> &[u8] {
        self.queue.front().map_or(&[], |frame| frame)
    }

    fn advance(&mut self, mut count: usize) {
        self.length -= count;
        while let Some(frame) = self.queue.front_mut() {
            if count < frame.len() {
                return frame.advance(count);
            }
            count -= frame.len();
            self.queue.pop_front();
        }
    }

    /// prost takes a piece's bytes with this. They are copied only if the end of a window has cut them in two.
    fn copy_to_bytes(&mut self, length: usize) -> Bytes {
        if let Some(frame) = self.queue.front().filter(|frame| frame.len() >= length) {
            let bytes = frame.slice(..length);
            self.advance(length);
            return bytes;
        }
        let mut joined = Buffer::take(length);
        self.copy_to_slice(&mut joined);
        joined.freeze()
    }
}
