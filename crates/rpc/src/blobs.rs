//! What all storage nodes together do for the other roles: blobs with replicas.

use crate::storage::{BlobBody, BlobInfo, BlobReader, StorageError};
use async_trait::async_trait;
use bytes::Bytes;
use esker_types::{BlobId, ByteRange, NodeId};

/// The metric that counts blobs without a readable replica. Readers move it, and so does a node's background work.
pub const UNREADABLE_BLOBS_TOTAL: &str = "esker_cluster_unreadable_blobs_total";

/// A blob that is durable on its write quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredBlob {
    /// Its length in bytes.
    pub length: u64,
    /// Nodes of its placement group that don't have it as far as is known. They belong into the commit, as repair
    /// work.
    pub late: Vec<NodeId>,
}

/// Tells whether all bytes of a blob are right, by something that storage nodes can't check, such as the tags of encrypted data.
pub type BlobCheck = Box<dyn Fn(Bytes) -> bool + Send + Sync>;

/// The blobs of a cluster, wherever their replicas are.
#[async_trait]
pub trait BlobStore: Send + Sync + 'static {
    /// Stores a blob of at most [`CHUNK_BYTES`](esker_types::CHUNK_BYTES) on its write quorum. If this fails, or
    /// the future is dropped, replicas may have the blob: its data must be discarded. Memory stays bounded: bytes are
    /// taken from `body` only as fast as the replicas accept them.
    async fn put(&self, blob: BlobId, body: BlobBody) -> Result<StoredBlob, StorageError>;

    /// Reads a range of a blob from a replica that verifies, and goes on with another one if it fails half-way.
    /// `blob.length` is the stored length of the whole blob, which tells whether it may be coded (erasure 3).
    async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError>;

    /// For a reader that got wrong bytes from [`get`](Self::get): returns the whole blob from a replica that passes `check`, and
    /// replaces the replicas that don't. If none passes, nothing is changed.
    async fn recover(&self, _blob: BlobId, _length: u64, _check: BlobCheck) -> Result<Bytes, StorageError> {
        Err(StorageError::Corrupt("there is no other replica".to_owned()))
    }

    /// Deletes blobs on every node that may have one of them. Fails if a node did not confirm; to be tried again then.
    /// Only ever called for data in a committed garbage entry past its grace.
    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError>;
}
