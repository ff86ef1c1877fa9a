//! Blobs whose bytes arrive so slowly that placements change meanwhile.
//!
//! A slow client would not do: the write path collects half a mebibyte before it begins a blob, and few values are longer.

use crate::world::gateway::Gateway;
use async_trait::async_trait;
use bytes::Bytes;
use esker_env::Random as _;
use esker_index::records::StripeRecord;
use esker_rpc::{
    BlobBody, BlobCheck, BlobInfo, BlobReader, BlobStore, PutHint, Redundancy, StorageError, StoredBlob,
    Unconfirmed,
};
use esker_types::{BlobId, ByteRange};
use futures::{StreamExt as _, TryStreamExt as _};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// A slow body comes in so many pieces,
const PIECES: usize = 6;
/// each after a pause of up to so long.
const PAUSE_MILLIS_MAX: u64 = 1_000;
/// Longer bodies are slow anyway.
const BYTES_MAX: usize = 1 << 20;

/// The blobs of a gateway, a quarter of which are put slowly while its clients work.
pub struct SlowBodies {
    /// The real store.
    pub blobs: Arc<dyn BlobStore>,
    /// The gateway.
    pub gateway: Arc<Gateway>,
}

#[async_trait]
impl BlobStore for SlowBodies {
    async fn put(&self, blob: BlobId, hint: PutHint, body: BlobBody) -> Result<StoredBlob, StorageError> {
        let Gateway { random, go_on, .. } = &*self.gateway;
        if !*go_on.borrow() || !random.chance(1, 4) {
            return self.blobs.put(blob, hint, body).await;
        }
        let mut pieces: Vec<Bytes> = body.try_collect().await.map_err(|_| StorageError::Aborted)?;
        let (all, mut pause) = (Bytes::from(pieces.concat()), Duration::ZERO);
        if all.len() <= BYTES_MAX {
            pieces =
                all.chunks(all.len().div_ceil(PIECES).max(1)).map(|piece| all.slice_ref(piece)).collect();
            pause = Duration::from_millis(random.below(PAUSE_MILLIS_MAX));
        }
        let paced = futures::stream::iter(pieces).then(move |piece| async move {
            sleep(pause).await;
            Ok(piece)
        });
        self.blobs.put(blob, hint, paced.boxed()).await
    }

    async fn redundancy(&self) -> Result<Redundancy, StorageError> {
        self.blobs.redundancy().await
    }

    async fn confirm(&self, blob: BlobId, stripe: &StripeRecord) -> Result<(), StorageError> {
        self.blobs.confirm(blob, stripe).await
    }

    async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError> {
        self.blobs.get(blob, range).await
    }

    async fn recover(&self, blob: BlobId, length: u64, check: BlobCheck) -> Result<Bytes, StorageError> {
        self.blobs.recover(blob, length, check).await
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError> {
        self.blobs.delete(blobs).await
    }
}
