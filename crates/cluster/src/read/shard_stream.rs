//! A range of one shard as it arrives from its node.

use super::ReadContext;
use crate::deadline::within;
use crate::view::ClusterView;
use bytes::Bytes;
use esker_index::records::ShardRef;
use esker_rpc::{Storage, StorageError};
use esker_types::ByteRange;
use futures::TryStreamExt as _;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

type Sender = mpsc::Sender<Result<Bytes, StorageError>>;

/// Yields exactly the bytes of its range, or an error. A task keeps it one piece ahead of its reader, so several streams
/// advance at once, and no call to a node is left unpolled while the client pauses.
pub(super) struct ShardStream {
    /// The shard's number in its stripe.
    pub(super) number: usize,
    /// The offset at which its range ends.
    pub(super) last: u64,
    /// Bytes that have arrived and were not consumed yet.
    pub(super) buffered: Bytes,
    pieces: mpsc::Receiver<Result<Bytes, StorageError>>,
    _task: AbortOnDropHandle<()>,
    _memory: Option<OwnedSemaphorePermit>,
}

impl ShardStream {
    pub(super) fn open(
        context: &Arc<ReadContext>,
        view: &ClusterView,
        number: usize,
        shard: ShardRef,
        range: ByteRange,
        memory: Option<OwnedSemaphorePermit>,
    ) -> Result<ShardStream, StorageError> {
        let storage = context.nodes.get(view, shard.node)?;
        let (context, (sender, pieces)) = (Arc::clone(context), mpsc::channel(1));
        let task = async move {
            let result = forward(&context, &*storage, shard, range, &sender).await;
            if let Err(error) = &result {
                context.nodes.health().note(shard.node, &result);
                let _ = sender.send(Err(error.clone())).await;
            }
        };
        let task = AbortOnDropHandle::new(tokio::spawn(task.in_current_span()));
        Ok(ShardStream {
            number,
            last: range.last,
            buffered: Bytes::new(),
            pieces,
            _task: task,
            _memory: memory,
        })
    }

    pub(super) fn is_ready(&self) -> bool {
        !self.buffered.is_empty()
    }

    /// Receives the next piece. The previous one must be consumed, and the range must have more bytes.
    pub(super) fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), StorageError>> {
        let ended = || Err(StorageError::Unavailable("the read of a shard was cancelled".to_owned()));
        self.buffered = ready!(self.pieces.poll_recv(cx)).unwrap_or_else(ended)?;
        Poll::Ready(Ok(()))
    }
}

async fn forward(
    context: &ReadContext,
    storage: &dyn Storage,
    shard: ShardRef,
    range: ByteRange,
    sender: &Sender,
) -> Result<(), StorageError> {
    let (stall, started) = (context.options.stall, Instant::now());
    let mut reader = within(stall, storage.get(shard.blob(), range)).await?;
    let mut remaining = range.length();
    while remaining > 0 {
        let Ok(slot) = sender.reserve().await else { break };
        let next = async {
            loop {
                match reader.try_next().await? {
                    Some(piece) if piece.is_empty() => {}
                    Some(piece) if piece.len() as u64 <= remaining => return Ok(piece),
                    Some(_) => return Err(StorageError::Failed("it sent too many bytes".to_owned())),
                    None => return Err(StorageError::Unavailable("it sent too few bytes".to_owned())),
                }
            }
        };
        let piece = within(stall, next).await?;
        if remaining == range.length() {
            context.nodes.health().answered(shard.node);
            context.slow.answered(shard.node);
            context.latency.record(started.elapsed());
        }
        remaining -= piece.len() as u64;
        slot.send(Ok(piece));
    }
    Ok(())
}
