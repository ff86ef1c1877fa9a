//! Calls about one whole shard. Each has a deadline, and its outcome counts for the node's health.

use crate::deadline::within;
use crate::nodes::StorageNodes;
use crate::view::ClusterView;
use bytes::{Bytes, BytesMut};
use esker_erasure::Stripe;
use esker_index::records::ShardRef;
use esker_rpc::{BlobDigest, BodyAborted, Headroom, StorageError};
use esker_types::ByteRange;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use std::sync::Arc;
use std::time::Duration;

/// For one call. A caller that has an alternative gives up sooner by dropping the future.
const DEADLINE: Duration = Duration::from_secs(30);
/// Largest piece that is handed to a storage node, in bytes.
pub(crate) const PIECE_BYTES: usize = 256 << 10;

/// Stores a shard durably on its node. After an error it may exist all the same, so its id must not be used again.
///
/// No node keeps `payload` alive once this has ended or is dropped.
pub async fn write_shard(
    nodes: &StorageNodes,
    view: &ClusterView,
    shard: ShardRef,
    headroom: Headroom,
    payload: Bytes,
    trailer: Bytes,
) -> Result<(), StorageError> {
    let pieces: Arc<[Bytes]> =
        payload.chunks(PIECE_BYTES).map(|piece| payload.slice_ref(piece)).chain([trailer]).collect();
    // A thread that hangs in a write keeps its piece, and a slice would keep the whole payload.
    let copy = |piece: &Bytes| Bytes::copy_from_slice(piece);
    let hand_over: fn(&Bytes) -> Bytes =
        if nodes.shares_memory(view, shard.node) { copy } else { Bytes::clone };
    write_pieces(nodes, view, shard, headroom, pieces, hand_over).await
}

/// Like [`write_shard`], for pieces that end with the trailer. A stuck node keeps only what `hand_over` made of those that it took.
pub(crate) async fn write_pieces(
    nodes: &StorageNodes,
    view: &ClusterView,
    shard: ShardRef,
    headroom: Headroom,
    pieces: Arc<[Bytes]>,
    hand_over: fn(&Bytes) -> Bytes,
) -> Result<(), StorageError> {
    let storage = nodes.get(view, shard.node)?;
    let length: usize = pieces.iter().map(Bytes::len).sum();
    let lent = Arc::downgrade(&pieces);
    let piece = move |at: usize| lent.upgrade().map(|pieces| hand_over(&pieces[at])).ok_or(BodyAborted);
    let body = stream::iter(0..pieces.len()).map(piece).boxed();
    call(nodes, shard, async {
        match storage.put_shard(shard.blob(), headroom, body).await? {
            stored if stored == length as u64 => Ok(()),
            stored => Err(StorageError::Failed(format!("it stored {stored} of a shard's {length} bytes"))),
        }
    })
    .await
}

/// Reads shard `number` of a stripe, with its trailer, and verifies it. Wrong bytes are [`StorageError::Corrupt`]; if the
/// node's own checksums passed, it does not know of the damage.
pub async fn read_shard(
    nodes: &StorageNodes,
    view: &ClusterView,
    shard: ShardRef,
    stripe: &Stripe,
    number: usize,
) -> Result<Bytes, StorageError> {
    let storage = nodes.get(view, shard.node)?;
    let length = stripe.layout.shard_length();
    let read = call(nodes, shard, async {
        let mut reader = storage.get(shard.blob(), ByteRange { first: 0, last: length as u64 - 1 }).await?;
        let mut bytes = BytesMut::with_capacity(length);
        while let Some(piece) = reader.try_next().await? {
            if piece.len() > length - bytes.len() {
                return Err(StorageError::Unavailable("it sent more bytes than requested".to_owned()));
            }
            bytes.extend_from_slice(&piece);
        }
        // A stream that ends early says nothing about the stored shard.
        if bytes.len() < length {
            return Err(StorageError::Unavailable("it sent fewer bytes than requested".to_owned()));
        }
        Ok(bytes.freeze())
    });
    let bytes = match read.await {
        Err(StorageError::OutOfRange) => {
            return Err(StorageError::Corrupt("the shard is too short".to_owned()));
        }
        read => read?,
    };
    stripe.verify(number, &bytes).map_err(|error| StorageError::Corrupt(error.to_string()))?;
    Ok(bytes)
}

/// The digest that a node reports for a shard that it has stored intact.
pub fn shard_digest(payload: &[u8], trailer: &[u8]) -> BlobDigest {
    BlobDigest::of(&[payload, trailer])
}

/// Has a shard read back by its node (erasure 12). A digest other than the [expected](shard_digest) one is
/// [`StorageError::Corrupt`].
pub async fn confirm_shard(
    nodes: &StorageNodes,
    view: &ClusterView,
    shard: ShardRef,
    expected: BlobDigest,
) -> Result<(), StorageError> {
    let storage = nodes.get(view, shard.node)?;
    if call(nodes, shard, storage.digest(shard.blob())).await? != expected {
        return Err(StorageError::Corrupt("the stored shard differs from the one that was sent".to_owned()));
    }
    Ok(())
}

async fn call<T>(
    nodes: &StorageNodes,
    shard: ShardRef,
    call: impl Future<Output = Result<T, StorageError>>,
) -> Result<T, StorageError> {
    let result = within(DEADLINE, call).await;
    nodes.health().note(shard.node, &result);
    result
}
