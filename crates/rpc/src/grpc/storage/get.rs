//! A range of a blob on its way from a node: pieces, or a failure in place of the next one. The reader counts the
//! bytes, so that a stream that just stops is never taken for a whole one.

use crate::grpc::call::Lost;
use crate::grpc::proto::storage::{self as proto, get_message::Part};
use crate::grpc::storage::framing::{self, Encoded, Inbound};
use crate::grpc::storage::{ABANDONED_LIMIT, IDLE_LIMIT, convert, piece};
use crate::storage::{BlobReader, StorageError};
use crate::transport::AuthChannel;
use bytes::Bytes;
use esker_types::{BlobId, ByteRange};
use futures::{Stream, StreamExt as _, stream};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Poll, ready};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::task::AbortOnDropHandle;
use tracing::{Instrument as _, Span};

pub(super) const PATH: &str = "/esker.storage.v1.Storage/Get";
/// The number of `GetMessage.piece`.
pub(super) const PIECE_FIELD: u8 = 1;

/// Reads a range. Dropping the reader ends the call.
pub(super) async fn read(
    channel: AuthChannel,
    blob: BlobId,
    range: ByteRange,
) -> Result<BlobReader, StorageError> {
    let length = range.last.checked_sub(range.first).and_then(|less_one| less_one.checked_add(1));
    let Some(left) = length else { return Err(StorageError::OutOfRange) };
    let blob = Some(convert::blob(blob));
    let request = proto::GetRequest { blob, first: range.first, last: range.last };
    let call = framing::call(channel, PATH, stream::iter([Encoded::message(&request)]));
    let messages = timeout(IDLE_LIMIT, call).await.map_err(|_| Lost::too_late())??;
    let mut reading = Reading { messages, left };
    let first = reading.piece().await?;
    let rest = stream::unfold(Some(reading), |reading| async move {
        let mut reading = reading.filter(|reading| reading.left > 0)?;
        match reading.piece().await {
            Ok(bytes) => Some((Ok(bytes), Some(reading))),
            Err(error) => Some((Err(error), None)),
        }
    });
    Ok(stream::iter([Ok(first)]).chain(rest).boxed())
}

struct Reading {
    messages: Inbound,
    /// Bytes of the range that have not come, at least 1.
    left: u64,
}

impl Reading {
    async fn piece(&mut self) -> Result<Bytes, StorageError> {
        let unavailable = |why: &str| StorageError::Unavailable(why.to_owned());
        let message = timeout(IDLE_LIMIT, self.messages.message::<proto::GetMessage>()).await;
        let message = message.map_err(|_| unavailable("the node sends no bytes"))?;
        match message.map_err(Lost::from)?.and_then(|message| message.part) {
            Some(Part::Piece(piece)) => {
                let bytes =
                    piece::open(piece).ok_or_else(|| unavailable("the bytes changed on their way"))?;
                self.left = self
                    .left
                    .checked_sub(bytes.len() as u64)
                    .ok_or_else(|| unavailable("the node sends more than the range"))?;
                Ok(bytes)
            }
            Some(Part::Failure(failure)) => Err(failure.into()),
            None => Err(unavailable("the node sends less than the range")),
        }
    }
}

/// The messages of a range, or why there is none. The call's own task reads them, one piece ahead of the window.
pub(super) fn send(
    reader: Result<BlobReader, StorageError>,
    range: ByteRange,
) -> impl Stream<Item = Encoded> {
    let mut reader = match reader {
        // It fits into the window, so it is read to its end whether the client takes it or not.
        Ok(reader) if range.last.saturating_sub(range.first) < piece::PIECE_BYTES_MAX as u64 => reader,
        Ok(reader) => until_abandoned(reader),
        Err(error) => stream::iter([Err(error)]).boxed(),
    };
    let (span, mut pieces) = (Span::current(), piece::cut(Bytes::new()));
    stream::poll_fn(move |cx| {
        let _entered = span.enter();
        Poll::Ready(loop {
            if let Some(bytes) = pieces.next() {
                break Some(Encoded::piece(PIECE_FIELD, piece::seal(bytes)));
            }
            match ready!(reader.poll_next_unpin(cx)) {
                Some(Ok(bytes)) => pieces = piece::cut(bytes),
                Some(Err(error)) => break Some(failure(error)),
                None => break None,
            }
        })
    })
}

fn failure(error: StorageError) -> Encoded {
    Encoded::message(&proto::GetMessage { part: Some(Part::Failure(error.into())) })
}

/// Drops a reader that is not polled for [`ABANDONED_LIMIT`]. That takes a task, since nothing polls a reply whose window is full.
fn until_abandoned(reader: BlobReader) -> BlobReader {
    let shared = Arc::new(Mutex::new((reader, Instant::now())));
    let watched = Arc::downgrade(&shared);
    let next_look = move || {
        let shared = watched.upgrade()?;
        let (reader, polled) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner);
        if polled.elapsed() < ABANDONED_LIMIT {
            return Some(*polled + ABANDONED_LIMIT);
        }
        *reader = stream::empty().boxed();
        None
    };
    let mut look = next_look();
    let watchdog = AbortOnDropHandle::new(tokio::spawn(
        async move {
            while let Some(at) = look {
                sleep_until(at).await;
                look = next_look();
            }
        }
        .in_current_span(),
    ));
    stream::poll_fn(move |cx| {
        let _ends_with_this = &watchdog;
        let (reader, polled) = &mut *shared.lock().unwrap_or_else(PoisonError::into_inner);
        *polled = Instant::now();
        reader.poll_next_unpin(cx)
    })
    .boxed()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    #[tokio::test(start_paused = true)]
    async fn a_reader_is_dropped_only_once_its_client_has_taken_nothing_for_the_limit() {
        let (mut handle, alive) = oneshot::channel::<()>();
        let endless = stream::repeat_with(move || {
            let _alive = &alive;
            Ok(Bytes::from_static(b"piece"))
        });
        let mut messages = send(Ok(endless.boxed()), ByteRange { first: 0, last: 8 << 20 });
        for _ in 0..3 {
            assert!(timeout(ABANDONED_LIMIT - IDLE_LIMIT, handle.closed()).await.is_err());
            assert!(messages.next().await.is_some());
        }
        assert!(timeout(ABANDONED_LIMIT + IDLE_LIMIT, handle.closed()).await.is_ok());
        assert!(messages.next().await.is_none());
    }
}
