//! The body of a request or a reply: bytes in memory, or a stream.

use bytes::Bytes;
use futures::stream::BoxStream;
use http_body::{Frame, SizeHint};
use http_body_util::BodyExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use std::{fmt, io};
use tokio::sync::Notify;
use tokio::time::{Sleep, sleep};

/// Bytes in memory are sent in frames of this size, so that a slow upload can be told from a stalled one.
const FRAME_BYTES: usize = 64 << 10;

/// Why a stream ended early.
pub type BodyError = Box<dyn std::error::Error + Send + Sync>;

/// The body of a request or a reply.
pub struct Body {
    source: Source,
    /// Notified for each frame.
    progress: Option<Arc<Notify>>,
    /// How long a reader waits for a frame.
    idle: Option<Duration>,
    /// Runs only while a reader waits, so that a slow reader is not mistaken for a stalled sender.
    timer: Option<Pin<Box<Sleep>>>,
}

enum Source {
    Memory(Bytes),
    /// The mutex only makes it `Sync`.
    Stream(Mutex<UnsyncBoxBody<Bytes, BodyError>>),
}

impl Body {
    /// Streams another body.
    pub fn stream<B>(body: B) -> Body
    where
        B: http_body::Body<Data = Bytes, Error: Into<BodyError>> + Send + 'static,
    {
        let stream = Mutex::new(body.map_err(Into::into).boxed_unsync());
        Body { source: Source::Stream(stream), progress: None, idle: None, timer: None }
    }

    /// Streams pieces that add up to `length` bytes.
    pub fn of_pieces(length: u64, pieces: BoxStream<'static, Result<Bytes, BodyError>>) -> Body {
        Body::stream(Pieces { left: length, pieces })
    }

    /// The next bytes; `None` at the end.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, BodyError> {
        while let Some(frame) = self.frame().await {
            if let Ok(data) = frame?.into_data() {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }

    /// All of it, unless it is a stream.
    pub(crate) fn bytes(&self) -> Option<&Bytes> {
        match &self.source {
            Source::Memory(bytes) => Some(bytes),
            Source::Stream(_) => None,
        }
    }

    pub(crate) fn reporting_to(self, progress: Arc<Notify>) -> Body {
        Body { progress: Some(progress), ..self }
    }

    pub(crate) fn with_idle_timeout(self, idle: Duration) -> Body {
        Body { idle: Some(idle), ..self }
    }
}

/// A stream whose length is known.
struct Pieces {
    left: u64,
    pieces: BoxStream<'static, Result<Bytes, BodyError>>,
}

impl http_body::Body for Pieces {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let piece = ready!(self.pieces.as_mut().poll_next(cx));
        if let Some(Ok(piece)) = &piece {
            self.left = self.left.saturating_sub(piece.len() as u64);
        }
        Poll::Ready(piece.map(|piece| piece.map(Frame::data)))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Body {
        Body { source: Source::Memory(bytes), progress: None, idle: None, timer: None }
    }
}

impl Default for Body {
    fn default() -> Body {
        Bytes::new().into()
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Body")
    }
}

impl http_body::Body for Body {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Body { source, progress, idle, timer } = self.get_mut();
        let polled = match source {
            Source::Memory(bytes) if bytes.is_empty() => Poll::Ready(None),
            Source::Memory(bytes) => {
                Poll::Ready(Some(Ok(Frame::data(bytes.split_to(bytes.len().min(FRAME_BYTES))))))
            }
            Source::Stream(stream) => {
                Pin::new(stream.get_mut().unwrap_or_else(PoisonError::into_inner)).poll_frame(cx)
            }
        };
        if polled.is_ready() {
            *timer = None;
            if let Some(progress) = progress {
                progress.notify_one();
            }
        } else if let Some(idle) = *idle {
            ready!(timer.get_or_insert_with(|| Box::pin(sleep(idle))).as_mut().poll(cx));
            let reason = format!("no data for {} s", idle.as_secs_f64());
            return Poll::Ready(Some(Err(io::Error::new(io::ErrorKind::TimedOut, reason).into())));
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.size_hint().exact() == Some(0)
    }

    fn size_hint(&self) -> SizeHint {
        match &self.source {
            Source::Memory(bytes) => SizeHint::with_exact(bytes.len() as u64),
            Source::Stream(stream) => stream.lock().unwrap_or_else(PoisonError::into_inner).size_hint(),
        }
    }
}
