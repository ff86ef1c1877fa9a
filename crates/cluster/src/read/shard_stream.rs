//! A range of one shard as it arrives from its node, or as this read has received it before.

use super::ReadContext;
use crate::deadline::within;
use crate::view::ClusterView;
use bytes::Bytes;
use esker_index::records::ShardRef;
use esker_rpc::{BlobReader, Storage, StorageError};
use esker_types::ByteRange;
use futures::channel::mpsc::{UnboundedSender, unbounded};
use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

/// Yields the bytes of its range, or an error.
pub(super) struct ShardStream {
    /// The shard's number in its stripe.
    pub(super) number: usize,
    /// The offset at which its range ends.
    pub(super) last: u64,
    /// Bytes that have arrived and were not consumed yet.
    pub(super) buffered: Bytes,
    pieces: BlobReader,
    _memory: Option<OwnedSemaphorePermit>,
}

impl ShardStream {
    /// A task fetches the first piece, so that no call is left unpolled while the client pauses. The others are read on demand,
    /// and so are still in the processor's cache when they are sent. The disk and the connection read ahead by themselves.
    pub(super) fn open(
        context: &Arc<ReadContext>,
        view: &ClusterView,
        number: usize,
        shard: ShardRef,
        range: ByteRange,
        memory: Option<OwnedSemaphorePermit>,
    ) -> Result<ShardStream, StorageError> {
        let opening = begin(Arc::clone(context), context.nodes.get(view, shard.node)?, shard, range);
        let task = AbortOnDropHandle::new(tokio::spawn(opening.in_current_span()));
        let pieces = async { task.await? }.try_flatten_stream().boxed();
        Ok(ShardStream { number, last: range.last, buffered: Bytes::new(), pieces, _memory: memory })
    }

    /// A stream of what is sent to it, which may continue beyond `last`. The caller accounts for that memory.
    pub(super) fn replay(number: usize, last: u64) -> (UnboundedSender<Bytes>, ShardStream) {
        let (sender, pieces) = unbounded();
        let pieces = pieces.map(Ok).boxed();
        (sender, ShardStream { number, last, buffered: Bytes::new(), pieces, _memory: None })
    }

    pub(super) fn is_ready(&self) -> bool {
        !self.buffered.is_empty()
    }

    /// Receives the next piece. The previous one must be consumed, and the range must have more bytes.
    pub(super) fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), StorageError>> {
        self.buffered = ready!(self.pieces.poll_next_unpin(cx)).unwrap_or_else(|| Err(too_few_bytes()))?;
        Poll::Ready(Ok(()))
    }
}

/// Returns once the first piece has arrived.
async fn begin(
    context: Arc<ReadContext>,
    storage: Arc<dyn Storage>,
    shard: ShardRef,
    range: ByteRange,
) -> Result<BlobReader, StorageError> {
    let (stall, started) = (context.options.stall, Instant::now());
    let opened = within(stall, storage.get(shard.blob(), range))
        .and_then(|reader| Remainder { reader, length: range.length(), stall }.next())
        .await;
    context.nodes.health().note(shard.node, &opened);
    let (first, rest) = opened?;
    context.slow.answered(shard.node);
    context.latency.record(started.elapsed());
    let rest = stream::try_unfold(rest, |rest| rest.next().map_ok(Some))
        .inspect_err(move |error| context.nodes.health().note::<()>(shard.node, &Err(error.clone())));
    Ok(stream::iter([Ok(first)]).chain(rest).boxed())
}

/// What a node has yet to send.
struct Remainder {
    reader: BlobReader,
    length: u64,
    stall: Duration,
}

impl Remainder {
    async fn next(mut self) -> Result<(Bytes, Remainder), StorageError> {
        let mut pieces = self.reader.by_ref().try_filter(|piece| std::future::ready(!piece.is_empty()));
        let piece = within(self.stall, pieces.try_next()).await?.ok_or_else(too_few_bytes)?;
        let too_many = || StorageError::Failed("it sent too many bytes".to_owned());
        self.length = self.length.checked_sub(piece.len() as u64).ok_or_else(too_many)?;
        Ok((piece, self))
    }
}

fn too_few_bytes() -> StorageError {
    StorageError::Unavailable("it sent too few bytes".to_owned())
}
