//! Reads whose last bytes are fetched only when the reader wants them, as after a broken connection.
//!
//! The simulated network buffers a whole blob, so otherwise no reader would ever miss one that it has begun (thin 5).

use async_trait::async_trait;
use bytes::Bytes;
use esker_index::records::StripeRecord;
use esker_rpc::{
    BlobBody, BlobCheck, BlobInfo, BlobReader, BlobStore, PutHint, Redundancy, StorageError, StoredBlob,
    Unconfirmed,
};
use esker_types::{BlobId, ByteRange};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use std::sync::Arc;

/// Only the data of versions with several frames is so long.
const RANGE_BYTES_MIN: u64 = 512 << 10;
/// Less than their last frame.
const TAIL_BYTES: u64 = 4 << 10;

/// The blobs of a gateway that opens long ranges twice.
pub struct Reopening(pub Arc<dyn BlobStore>);

#[async_trait]
impl BlobStore for Reopening {
    async fn put(&self, blob: BlobId, hint: PutHint, body: BlobBody) -> Result<StoredBlob, StorageError> {
        self.0.put(blob, hint, body).await
    }

    async fn redundancy(&self) -> Result<Redundancy, StorageError> {
        self.0.redundancy().await
    }

    async fn confirm(&self, blob: BlobId, stripe: &StripeRecord) -> Result<(), StorageError> {
        self.0.confirm(blob, stripe).await
    }

    async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError> {
        if range.length() < RANGE_BYTES_MIN {
            return self.0.get(blob, range).await;
        }
        let (blobs, last) = (self.0.clone(), range.last - TAIL_BYTES);
        let tail = async move { blobs.get(blob, ByteRange { first: last + 1, ..range }).await };
        let head = self.0.get(blob, ByteRange { last, ..range }).await?;
        Ok(head.chain(stream::once(tail).try_flatten()).boxed())
    }

    async fn recover(&self, blob: BlobId, length: u64, check: BlobCheck) -> Result<Bytes, StorageError> {
        self.0.recover(blob, length, check).await
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError> {
        self.0.delete(blobs).await
    }
}
