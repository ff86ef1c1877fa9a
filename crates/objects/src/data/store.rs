//! Storing a body: small ones are kept for the index, larger ones become blobs on storage nodes.
//!
//! Step one of the ordering rule: everything here is durable before a commit is proposed. What was stored and is
//! then not committed, for whatever reason, is given up explicitly by [`Pending`].

use super::DataStore;
use super::blocks::BLOCK_BYTES;
use super::errors::write_error;
use super::pipeline::{Pipeline, Source, Transform};
use crate::metadata::{Pending, UploadStripes};
use crate::{observer, refusal};
use bytes::{Bytes, BytesMut};
use esker_rpc::{BlobStore, BodyAborted, PutHint, StorageError, StoredBlob};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::sealed_length;
use esker_types::{BlobId, CHUNK_BYTES, DataId, GroupId};
use futures::{StreamExt as _, TryFutureExt as _};
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tracing::Instrument as _;

/// Pieces that wait for a storage node to take them.
const PIECES_WAITING: usize = 1;
/// Blobs of one upload that are being stored at a time: one takes bytes while the one before it is synced.
const BLOBS_IN_FLIGHT: usize = 2;

/// A body that is safe, but not yet part of any version.
pub(crate) enum Stored {
    /// It is empty.
    Empty,
    /// It is small, and here.
    Inline(Bytes),
    /// It is durable on storage nodes.
    Blobs(Pending),
}

/// Where to store.
pub(crate) struct StoreTarget {
    /// The group that will own the data.
    pub(crate) group: GroupId,
    /// Bodies of at most so many bytes, before they are encrypted, are not stored but returned.
    pub(crate) inline_bytes_max: usize,
    /// See [`PutHint::awaits_all`].
    pub(crate) awaits_all: bool,
}

/// Stores all bytes of a pipeline. Whether they may be committed, and how many they were before they were encrypted, is for the
/// pipeline's end to say.
///
/// Memory is bounded by the pieces in flight, about 3 MiB, and the MD5's backlog. Bytes are taken only as fast as they are
/// digested and stored. Blobs that are coded also take memory from the blob store's pool.
pub(crate) async fn store<S: Source, T: Transform>(
    data: &DataStore,
    target: StoreTarget,
    pieces: &mut Pipeline<S, T>,
) -> Result<Stored, S3Error> {
    observer::stage(observer::Stage::Store, store_pieces(data, target, pieces)).await
}

async fn store_pieces<S: Source, T: Transform>(
    data: &DataStore,
    target: StoreTarget,
    pieces: &mut Pipeline<S, T>,
) -> Result<Stored, S3Error> {
    let inline_bytes_max = match pieces.is_sealed() {
        true => usize::try_from(sealed_length(target.inline_bytes_max as u64)).unwrap_or(usize::MAX),
        false => target.inline_bytes_max,
    };
    let mut small = BytesMut::new();
    let expected = pieces.expected_length();
    while let Some(piece) = pieces.next().await? {
        observer::moved(piece.len());
        if small.len() + piece.len() > inline_bytes_max {
            let id = DataId::new(data.clock.now().millis(), target.group, data.random.u64());
            let pending = Pending::new(Arc::clone(&data.metadata), Arc::clone(&data.storage), id);
            let first = [small.freeze(), piece];
            let hint = PutHint { length: expected, awaits_all: target.awaits_all, ..PutHint::default() };
            let pending = if pieces.has_ended() {
                write_short(data, pending, hint, first, pieces).await?
            } else {
                // In a box, so that it does not enlarge the requests of small objects.
                Box::pin(write_long(data, pending, hint, first, pieces)).await?
            };
            pieces.digested().await?;
            return Ok(Stored::Blobs(pending));
        }
        small.extend_from_slice(&piece);
    }
    Ok(if small.is_empty() { Stored::Empty } else { Stored::Inline(small.freeze()) })
}

/// Stores a body that is in memory as one blob, on the request's own task.
async fn write_short<S: Source, T: Transform>(
    data: &DataStore,
    mut pending: Pending,
    hint: PutHint,
    first: [Bytes; 2],
    rest: &mut Pipeline<S, T>,
) -> Result<Pending, S3Error> {
    let mut pieces: Vec<_> = first.into_iter().filter(|piece| !piece.is_empty()).collect();
    while let Some(piece) = rest.next_undigested().await? {
        observer::moved(piece.len());
        pieces.push(piece);
    }
    pending.length = pieces.iter().map(|piece| piece.len() as u64).sum();
    let (id, length) = (BlobId { data: pending.data, chunk: 0 }, Some(pending.length));
    let (awaits_all, hint) = (hint.awaits_all, PutHint { length, ..hint });
    let stored = data.storage.put(id, hint, futures::stream::iter(pieces).map(Ok).boxed()).await;
    let stored = stored.and_then(|stored| accept(&pending.stripes, id, stored, length));
    note_late(&mut pending, stored.map_err(|error| write_error(&error))?, awaits_all)?;
    pending.stripes.complete();
    Ok(pending)
}

/// Stores a body that is still arriving.
async fn write_long<S: Source, T: Transform>(
    data: &DataStore,
    pending: Pending,
    hint: PutHint,
    first: [Bytes; 2],
    rest: &mut Pipeline<S, T>,
) -> Result<Pending, S3Error> {
    let (storage, stripes) = (Arc::clone(&data.storage), Arc::clone(&pending.stripes));
    let writer = BlobWriter { storage, puts: JoinSet::new(), pending, current: None, hint };
    // Staging runs beside the body, which may be silent for longer than a stripe may wait.
    let staging = stripes.keep_staging(data.stage_after).map_err(refusal::s3_error);
    Ok(tokio::try_join!(writer.write_all(first, rest), staging)?.0)
}

/// What a blob's sender says to the storage node. A channel that closes without `End` means that the sender is
/// gone, so that a dropped request never looks like a short blob.
enum Message {
    Piece(Bytes),
    End,
}

/// Cuts a body into blobs and stores them.
struct BlobWriter {
    storage: Arc<dyn BlobStore>,
    /// Before `puts`, so that the discard is not proposed before the puts are cancelled.
    puts: JoinSet<Result<StoredBlob, StorageError>>,
    pending: Pending,
    /// The blob that takes bytes, and how many it has room for.
    current: Option<(mpsc::Sender<Message>, u64)>,
    /// For every blob, except that its length is the one expected of the whole body.
    hint: PutHint,
}

impl BlobWriter {
    /// Stores a body whose `first` bytes were taken from the pipeline already.
    async fn write_all<S: Source, T: Transform>(
        mut self,
        first: [Bytes; 2],
        rest: &mut Pipeline<S, T>,
    ) -> Result<Pending, S3Error> {
        for piece in first {
            self.write(piece).await?;
        }
        while let Some(piece) = rest.next_undigested().await? {
            observer::moved(piece.len());
            self.write(piece).await?;
        }
        self.finish().await
    }

    async fn write(&mut self, mut bytes: Bytes) -> Result<(), S3Error> {
        while !bytes.is_empty() {
            let (sender, room) = match self.current.take() {
                Some(current) => current,
                None => (self.begin_blob().await?, CHUNK_BYTES),
            };
            let take = bytes.len().min(BLOCK_BYTES).min(usize::try_from(room).unwrap_or(usize::MAX));
            let piece = bytes.split_to(take);
            // Before the piece leaves, so that a discard covers it.
            self.pending.length += take as u64;
            if sender.send(Message::Piece(piece)).await.is_err() {
                return Err(self.failure().await);
            }
            self.current = self.rest_of(sender, room - take as u64).await?;
        }
        Ok(())
    }

    /// Ends a blob that has no more room.
    async fn rest_of(
        &mut self,
        sender: mpsc::Sender<Message>,
        room: u64,
    ) -> Result<Option<(mpsc::Sender<Message>, u64)>, S3Error> {
        if room > 0 {
            return Ok(Some((sender, room)));
        }
        if sender.send(Message::End).await.is_err() {
            return Err(self.failure().await);
        }
        Ok(None)
    }

    async fn begin_blob(&mut self) -> Result<mpsc::Sender<Message>, S3Error> {
        while self.puts.len() >= BLOBS_IN_FLIGHT {
            self.join_one().await?;
        }
        self.pending.stripes.room().await;
        let chunk =
            u32::try_from(self.pending.length / CHUNK_BYTES).map_err(|_| ErrorCode::EntityTooLarge)?;
        let id = BlobId { data: self.pending.data, chunk };
        let (sender, receiver) = mpsc::channel(PIECES_WAITING);
        let length =
            self.hint.length.map(|expected| expected.saturating_sub(self.pending.length).min(CHUNK_BYTES));
        let hint = PutHint { length, ..self.hint.clone() };
        let (storage, stripes) = (Arc::clone(&self.storage), Arc::clone(&self.pending.stripes));
        let put = async move { put_blob(&*storage, &stripes, id, hint, receiver).await };
        self.puts.spawn(put.in_current_span());
        Ok(sender)
    }

    /// Waits until one more blob is durable.
    async fn join_one(&mut self) -> Result<(), S3Error> {
        match self.puts.join_next().await {
            None => Ok(()),
            Some(Ok(Ok(stored))) => note_late(&mut self.pending, stored, self.hint.awaits_all),
            Some(Ok(Err(error))) => Err(write_error(&error)),
            Some(Err(error)) => Err(write_error(&error.into())),
        }
    }

    /// Why a blob takes no more bytes.
    async fn failure(&mut self) -> S3Error {
        while !self.puts.is_empty() {
            if let Err(error) = self.join_one().await {
                return error;
            }
        }
        write_error(&StorageError::Failed("a blob ended before its bytes did".to_owned()))
    }

    async fn finish(mut self) -> Result<Pending, S3Error> {
        if let Some((sender, _)) = self.current.take()
            && sender.send(Message::End).await.is_err()
        {
            return Err(self.failure().await);
        }
        while !self.puts.is_empty() {
            self.join_one().await?;
        }
        self.pending.stripes.complete();
        Ok(self.pending)
    }
}

/// Data that needs all its replicas fails at the first late one, before the rest of it has become garbage too.
fn note_late(pending: &mut Pending, stored: StoredBlob, awaits_all: bool) -> Result<(), S3Error> {
    if let Some(node) = stored.late.first().filter(|_| awaits_all) {
        let message = format!("Rewriting needs all storage nodes, and node {node} is away, slow or full.");
        return Err(S3Error::message(ErrorCode::ServiceUnavailable, message));
    }
    pending.late.extend(stored.late);
    Ok(())
}

/// Stores one blob as its pieces arrive.
async fn put_blob(
    storage: &dyn BlobStore,
    stripes: &UploadStripes,
    id: BlobId,
    hint: PutHint,
    receiver: mpsc::Receiver<Message>,
) -> Result<StoredBlob, StorageError> {
    let (count, mut counted) = oneshot::channel();
    let body = futures::stream::unfold(Some((receiver, count, 0)), |state| async move {
        let (mut receiver, count, sent) = state?;
        match receiver.recv().await {
            Some(Message::Piece(piece)) => {
                let sent = sent + piece.len() as u64;
                Some((Ok(piece), Some((receiver, count, sent))))
            }
            Some(Message::End) => {
                // The only receiver is this function's; it is gone only if the put was cancelled.
                let _ = count.send(sent);
                None
            }
            None => Some((Err(BodyAborted), None)),
        }
    });
    let stored = storage.put(id, hint, body.boxed()).await?;
    accept(stripes, id, stored, counted.try_recv().ok())
}

/// Checks that all bytes that were `sent` are stored. The blob's stripe, if it has one, goes to `stripes` in any case.
fn accept(
    stripes: &UploadStripes,
    id: BlobId,
    mut stored: StoredBlob,
    sent: Option<u64>,
) -> Result<StoredBlob, StorageError> {
    if let Some(stripe) = stored.stripe.take() {
        stripes.add(id.chunk, stripe);
    }
    if sent != Some(stored.length) {
        return Err(StorageError::Failed(format!("{} bytes were stored of {sent:?}", stored.length)));
    }
    Ok(stored)
}
