//! A blob on its way to a node: a header, pieces, and an end that says how long the blob is. A stream that just
//! stops, for whatever reason, is therefore never taken for a blob.

use crate::grpc::call::Lost;
use crate::grpc::proto::storage::{self as proto, put_header, put_message::Part, put_reply};
use crate::grpc::storage::framing::{self, Encoded, Inbound};
use crate::grpc::storage::{ABANDONED_LIMIT, IDLE_LIMIT, convert, piece};
use crate::shards::{Headroom, PutKind};
use crate::storage::{BlobBody, BodyAborted, StorageError};
use crate::transport::AuthChannel;
use bytes::Bytes;
use esker_types::BlobId;
use futures::{StreamExt as _, stream};
use std::pin::pin;
use tokio::sync::mpsc;
use tokio::time::timeout;

pub(super) const PATH: &str = "/esker.storage.v1.Storage/Put";
/// The number of `PutMessage.piece`.
pub(super) const PIECE_FIELD: u8 = 2;

/// Room for a piece and the end, so that a small blob leaves in one write.
const QUEUED_MAX: usize = 2;

type Queue = mpsc::Sender<Encoded>;

/// Sends a blob, as fast as the node takes it. Dropping this ends the call.
pub(super) async fn send(
    channel: AuthChannel,
    blob: BlobId,
    kind: PutKind,
    body: BlobBody,
) -> Result<u64, StorageError> {
    let (queue, mut queued) = mpsc::channel(QUEUED_MAX);
    let messages = stream::iter([opening(blob, kind)]).chain(stream::poll_fn(move |cx| queued.poll_recv(cx)));
    let mut call = pin!(async {
        let mut reply = framing::call(channel, PATH, messages).await?;
        Ok::<_, Lost>(reply.message::<proto::PutReply>().await?)
    });
    let mut sending = pin!(feed(queue, body));
    let reply = tokio::select! {
        // Before the end it can only be a failure.
        reply = &mut call => reply,
        fed = &mut sending => {
            fed?;
            timeout(IDLE_LIMIT, call).await.map_err(|_| Lost::too_late())?
        }
    };
    match reply?.and_then(|reply| reply.result) {
        Some(put_reply::Result::Length(length)) => Ok(length),
        Some(put_reply::Result::Failure(failure)) => Err(match failure.into() {
            // It was not this side that gave up.
            StorageError::Aborted => StorageError::Unavailable("the bytes did not arrive".to_owned()),
            error => error,
        }),
        None => Err(Lost::malformed().into()),
    }
}

fn opening(blob: BlobId, kind: PutKind) -> Encoded {
    let headroom = match kind {
        PutKind::Replica(_) => put_header::Headroom::Unspecified,
        PutKind::Shard(Headroom::Upload) => put_header::Headroom::Upload,
        PutKind::Shard(Headroom::Background) => put_header::Headroom::Background,
    };
    let fence = kind.fence().map(convert::fence);
    let header = proto::PutHeader { blob: Some(convert::blob(blob)), fence, headroom: headroom.into() };
    Encoded::message(&proto::PutMessage { part: Some(Part::Header(header)) })
}

/// Puts the pieces of a blob into the queue, and then its end. If the call is answered before, it is dropped.
async fn feed(queue: Queue, mut body: BlobBody) -> Result<(), StorageError> {
    let mut length = 0;
    while let Some(bytes) = body.next().await {
        let bytes = bytes.map_err(|BodyAborted| StorageError::Aborted)?;
        for bytes in piece::cut(bytes) {
            let is_mid_blob = length > 0 && bytes.len() == piece::PIECE_BYTES_MAX;
            length += bytes.len() as u64;
            push(&queue, Encoded::piece(PIECE_FIELD, piece::seal(bytes))).await?;
            if is_mid_blob {
                // Until the node takes this piece, the next one would only wait in memory.
                drop(room(&queue, QUEUED_MAX).await?);
            }
        }
    }
    let end = proto::PutMessage { part: Some(Part::End(proto::PutEnd { length })) };
    push(&queue, Encoded::message(&end)).await
}

async fn push(queue: &Queue, message: Encoded) -> Result<(), StorageError> {
    room(queue, 1).await?.next().expect("one place is reserved").send(message);
    Ok(())
}

async fn room(queue: &Queue, places: usize) -> Result<mpsc::PermitIterator<'_, Encoded>, StorageError> {
    match timeout(IDLE_LIMIT, queue.reserve_many(places)).await {
        Ok(Ok(permits)) => Ok(permits),
        // The call has ended; its answer says why, and this is dropped.
        Ok(Err(_)) => std::future::pending().await,
        Err(_) => Err(StorageError::Unavailable("the node takes no bytes".to_owned())),
    }
}

/// The header of a blob that arrives.
pub(super) async fn header(messages: &mut Inbound) -> Option<(BlobId, PutKind)> {
    let Some(Part::Header(header)) = next(messages).await else { return None };
    let kind = match (&header.fence, header.headroom()) {
        (Some(fence), put_header::Headroom::Unspecified) => PutKind::Replica(convert::read_fence(fence)?),
        (None, put_header::Headroom::Upload) => PutKind::Shard(Headroom::Upload),
        (None, put_header::Headroom::Background) => PutKind::Shard(Headroom::Background),
        _ => return None,
    };
    Some((convert::read_blob(&header.blob?)?, kind))
}

/// The bytes of a blob that arrives, after its header.
pub(super) fn body(messages: Inbound) -> BlobBody {
    let arriving = Arriving { messages, length: 0 };
    stream::unfold(Some(arriving), |arriving| async move {
        let mut arriving = arriving?;
        match arriving.piece().await {
            Ok(Some(bytes)) => Some((Ok(bytes), Some(arriving))),
            Ok(None) => None,
            Err(aborted) => Some((Err(aborted), None)),
        }
    })
    .boxed()
}

struct Arriving {
    messages: Inbound,
    /// Of the pieces so far.
    length: u64,
}

impl Arriving {
    async fn piece(&mut self) -> Result<Option<Bytes>, BodyAborted> {
        match next(&mut self.messages).await {
            Some(Part::Piece(piece)) => {
                let bytes = piece::open(piece).ok_or(BodyAborted)?;
                self.length += bytes.len() as u64;
                Ok(Some(bytes))
            }
            Some(Part::End(end)) if end.length == self.length => Ok(None),
            _ => Err(BodyAborted),
        }
    }
}

async fn next(messages: &mut Inbound) -> Option<Part> {
    timeout(ABANDONED_LIMIT, messages.message::<proto::PutMessage>()).await.ok()?.ok()??.part
}
