//! Collects a blob in a buffer of the pool, and codes it there (erasure 32).
//!
//! Pieces are copied and hashed on a blocking thread, a batch at a time, while the next batch arrives.

use super::pool::Buffer;
use bytes::Bytes;
use esker_env::spawn_blocking;
use esker_erasure::{Digester, Encoded, Layout, encode};
use esker_rpc::{BlobBody, StorageError};
use esker_types::BlobId;
use futures::{Stream, StreamExt as _, stream};
use std::pin::{Pin, pin};
use tokio::task::JoinError;

/// Bytes that are copied at a time.
const BATCH_BYTES: usize = 1 << 20;
/// Largest piece that is handed to a replica, in bytes.
const PIECE_BYTES: usize = 256 << 10;

/// A blob's bytes, wherever they are: first those in the buffer, then a batch, then the rest of the body.
pub(super) struct Incoming {
    filled: Option<Filled>,
    batch: Batch,
    /// None once it has ended: it must not be polled again.
    rest: Option<BlobBody>,
}

#[derive(Default)]
struct Batch {
    pieces: Vec<Bytes>,
    length: usize,
}

/// The beginning of a blob in a buffer.
struct Filled {
    buffer: Buffer,
    length: usize,
    /// Of the pieces rather than the buffer, so that it exposes damage in the buffer.
    digester: Digester,
}

/// A blob that was coded in its buffer, which returns to the pool when the last slice of it is dropped.
pub(super) struct Coded {
    pub(super) buffer: Bytes,
    pub(super) encoded: Encoded,
}

impl Incoming {
    pub(super) fn new(body: BlobBody) -> Incoming {
        Incoming { filled: None, batch: Batch::default(), rest: Some(body) }
    }

    /// The blob's length, once its body has ended.
    pub(super) fn length(&self) -> Option<u64> {
        let filled = self.filled.as_ref().map_or(0, |filled| filled.length);
        self.rest.is_none().then_some((filled + self.batch.length) as u64)
    }

    /// Reads until the batch has `length` bytes, or the body ends. No bytes are lost if the future is dropped.
    pub(super) async fn read_ahead(&mut self, length: usize) -> Result<(), StorageError> {
        while let Some(rest) = self.rest.as_mut().filter(|_| self.batch.length < length) {
            match rest.next().await {
                Some(Ok(piece)) => {
                    self.batch.length += piece.len();
                    self.batch.pieces.push(piece);
                }
                Some(Err(_)) => return Err(StorageError::Aborted),
                None => self.rest = None,
            }
        }
        Ok(())
    }

    /// Fills the buffer until the body ends, outgrows the buffer, or `evicted` ends.
    pub(super) async fn collect(
        &mut self,
        buffer: Buffer,
        evicted: impl Future<Output = ()>,
    ) -> Result<(), StorageError> {
        let mut evicted = pin!(evicted);
        let mut filled = Filled { buffer, length: 0, digester: Digester::default() };
        let mut continues = self.read_batch(evicted.as_mut()).await?;
        while continues && filled.length + self.batch.length <= filled.buffer.len() {
            let batch = std::mem::take(&mut self.batch);
            let copying = spawn_blocking(move || filled.append(batch));
            continues = self.read_batch(evicted.as_mut()).await?;
            filled = copying.await.map_err(failed)?;
        }
        self.filled = Some(filled);
        Ok(())
    }

    /// Returns whether to read another one.
    async fn read_batch(
        &mut self,
        evicted: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<bool, StorageError> {
        tokio::select! {
            biased;
            read = self.read_ahead(BATCH_BYTES) => read?,
            () = evicted => return Ok(false),
        }
        Ok(self.rest.is_some())
    }

    /// Codes the blob, which must be [collected](Self::collect) to its end in a buffer that is large enough for the layout.
    ///
    /// After an error the buffer's bytes can't be trusted, so they must not become replicas either.
    pub(super) async fn encode(self, blob: BlobId, layout: Layout) -> Result<Coded, StorageError> {
        assert_eq!(self.length(), Some(layout.length() as u64), "the layout is that of another blob");
        let (filled, batch) = (self.filled.expect("the blob is collected"), self.batch);
        spawn_blocking(move || filled.append(batch).encode(blob, layout)).await.map_err(failed)?
    }

    /// All of the blob's bytes, from the beginning.
    pub(super) fn into_body(self) -> BlobBody {
        let filled = self.filled.map(|filled| Bytes::from_owner(filled.buffer).slice(..filled.length));
        let read = copies(filled.unwrap_or_default()).chain(stream::iter(self.batch.pieces));
        read.map(Ok).chain(stream::iter(self.rest).flatten()).boxed()
    }
}

impl Filled {
    fn append(mut self, batch: Batch) -> Filled {
        for piece in batch.pieces {
            self.digester.update(&piece);
            self.buffer[self.length..][..piece.len()].copy_from_slice(&piece);
            self.length += piece.len();
        }
        self
    }

    fn encode(mut self, blob: BlobId, layout: Layout) -> Result<Coded, StorageError> {
        let fault = match encode(blob, layout, &mut self.buffer) {
            Ok(encoded) if encoded.stripe.digest == self.digester.digest() => {
                return Ok(Coded { buffer: Bytes::from_owner(self.buffer), encoded });
            }
            Ok(_) => "a blob changed while it was in memory; check this machine's memory".to_owned(),
            Err(error) => error.to_string(),
        };
        tracing::error!(?blob, fault, "could not code an upload");
        Err(StorageError::Failed(fault))
    }
}

impl Coded {
    /// The blob's own bytes.
    pub(super) fn into_body(self) -> BlobBody {
        copies(self.buffer.slice(..self.encoded.stripe.layout.length())).map(Ok).boxed()
    }
}

/// Pieces that don't keep the buffer from the pool: a write of replicas holds on to some for as long as its client takes.
fn copies(bytes: Bytes) -> impl Stream<Item = Bytes> {
    let mut rest = Some(bytes).filter(|bytes| !bytes.is_empty());
    stream::iter(std::iter::from_fn(move || {
        let mut bytes = rest.take()?;
        let piece = Bytes::copy_from_slice(&bytes.split_to(bytes.len().min(PIECE_BYTES)));
        rest = Some(bytes).filter(|bytes| !bytes.is_empty());
        Some(piece)
    }))
}

/// The blocking pool fails only if the runtime shuts down.
fn failed(_: JoinError) -> StorageError {
    StorageError::Failed("coding was interrupted".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::write::ErasureMemory;
    use esker_erasure::Coder;
    use esker_types::{DataId, GroupId};
    use std::time::Duration;

    #[tokio::test]
    async fn a_bit_that_flips_in_the_buffer_fails_the_blob() {
        let blob = BlobId { data: DataId::new(1, GroupId::DIRECTORY, 1), chunk: 0 };
        let layout = Layout::new(Coder::new(2, 1).unwrap(), BATCH_BYTES as u64).unwrap();
        let memory = ErasureMemory::default();
        for flip in [0, 1] {
            let mut incoming = Incoming::new(stream::iter([Ok(vec![7; BATCH_BYTES].into())]).boxed());
            let buffer = memory.reserve(layout.buffer_length(), Duration::ZERO).await.unwrap();
            incoming.collect(buffer, std::future::pending()).await.unwrap();
            incoming.filled.as_mut().unwrap().buffer[5] ^= flip;
            assert_eq!(incoming.encode(blob, layout).await.is_ok(), flip == 0);
        }
    }
}
