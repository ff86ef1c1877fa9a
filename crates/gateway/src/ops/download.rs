//! Streams the bytes of a version into a reply.

use crate::reply::{ReadAborted, ReplyBody};
use bytes::Bytes;
use esker_objects::data::{Source as _, VersionReader};
use esker_objects::observer::{self, Stage};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Pieces of a reply that were read and wait for the client; 256 KiB each at most.
const PIECES_AHEAD: usize = 2;

/// A reply's body of these bytes. They are read ahead of the client by a few pieces; if it takes no piece for
/// `patience`, the reply is cut off. (Over HTTP/2 a client can stop one reply while its connection goes on.)
pub(super) fn body(mut reader: VersionReader, length: u64, patience: Duration) -> ReplyBody {
    if let Some(bytes) = reader.take_inline() {
        return ReplyBody::Full(Some(bytes));
    }
    let (sender, pieces) = mpsc::channel(PIECES_AHEAD);
    // It ends by itself when the client goes away, since then nobody takes the pieces.
    observer::spawn(Stage::Send, pump(reader, sender, patience));
    ReplyBody::Stream { pieces, remaining: length }
}

async fn pump(
    mut reader: VersionReader,
    sender: mpsc::Sender<Result<Bytes, ReadAborted>>,
    patience: Duration,
) {
    loop {
        let piece = match observer::timed(Stage::Read, reader.next()).await {
            Ok(Some(piece)) => Ok(piece),
            Ok(None) => return,
            Err(error) => {
                tracing::error!(%error, "a reply was cut off: the object cannot be read to its end");
                Err(ReadAborted)
            }
        };
        observer::moved(piece.as_ref().map_or(0, Bytes::len));
        let failed = piece.is_err();
        // Without its sender the body ends in an error, since bytes are missing.
        match observer::timed(Stage::Send, timeout(patience, sender.send(piece))).await {
            Ok(Ok(())) if !failed => {}
            Ok(_) => return,
            Err(_) => {
                tracing::debug!("a reply was cut off: the client takes no bytes");
                return;
            }
        }
    }
}
