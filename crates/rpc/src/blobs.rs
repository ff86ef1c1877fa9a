//! What all storage nodes together do for the other roles: blobs with replicas.

use crate::storage::{BlobBody, BlobInfo, BlobReader, StorageError};
use async_trait::async_trait;
use bytes::Bytes;
use esker_index::records::StripeRecord;
use esker_types::{BlobId, ByteRange, CHUNK_BYTES, Code, NodeId, Timestamp};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The metric that counts blobs without a readable replica. Readers move it, and so does a node's background work.
pub const UNREADABLE_BLOBS_TOTAL: &str = "esker_cluster_unreadable_blobs_total";

/// What a writer knows about a blob before its first byte. A wrong hint can only change the form in which it is stored.
#[derive(Clone, Debug, Default)]
pub struct PutHint {
    /// Its expected length in bytes.
    pub length: Option<u64>,
    /// Shared by all blobs of its upload.
    pub patience: Patience,
    /// Whether slow replicas are worth waiting for, because no client waits and none may be late (thin 4).
    pub awaits_all: bool,
}

/// How new blobs are protected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redundancy {
    /// How many replicas a blob has unless it is coded.
    pub replicas: u64,
    /// The code of those that are long enough.
    pub code: Option<Code>,
}

impl Redundancy {
    /// How many bytes the disks of all nodes take for data of this length.
    pub fn footprint(self, length: u64) -> u64 {
        let of_blob = |length: u64| match self.code.and_then(|code| code.for_length(length)) {
            Some(code) => length * code.width() as u64 / code.data() as u64,
            None => length * self.replicas,
        };
        length / CHUNK_BYTES * of_blob(CHUNK_BYTES) + of_blob(length % CHUNK_BYTES)
    }
}

/// Whether an upload still waits for memory to code its blobs in. It waits in vain only once (erasure 33).
#[derive(Clone, Debug, Default)]
pub struct Patience(Arc<AtomicBool>);

impl Patience {
    /// Whether a blob of the upload has waited in vain.
    pub fn is_exhausted(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Notes that one has.
    pub fn exhaust(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A blob that is durable: on its write quorum, or as all shards of a stripe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredBlob {
    /// Its length in bytes.
    pub length: u64,
    /// Nodes of its placement group that don't have it as far as is known. They belong into the commit, as repair
    /// work.
    pub late: Vec<NodeId>,
    /// Its stripe, if it was coded. It then has no replicas, and no node is late.
    pub stripe: Option<WrittenStripe>,
}

/// A stripe whose shards are durable, but not in the index yet. Its receiver must commit it, or discard the shards' ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenStripe {
    /// Its row.
    pub record: StripeRecord,
    /// The cluster's time just before its shards were sent (erasure 39).
    pub sent: Timestamp,
}

/// Tells whether all bytes of a blob are right, by something that storage nodes can't check, such as the tags of encrypted data.
pub type BlobCheck = Box<dyn Fn(Bytes) -> bool + Send + Sync>;

/// What [`BlobStore::verify`] found, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StripeCondition {
    /// All shards are intact.
    Intact,
    /// Some were missing or damaged, and have been rebuilt.
    Repaired,
    /// Enough are intact to read the blob. The others are unreachable, or could not be rebuilt.
    Degraded,
    /// Too few are intact and reachable to read the blob.
    Unreadable,
}

/// A node that did not confirm a deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unconfirmed {
    /// The node.
    pub node: NodeId,
    /// The blobs that it may still have.
    pub blobs: Vec<BlobId>,
    /// Why.
    pub error: StorageError,
}

/// The blobs of a cluster, wherever their replicas are.
#[async_trait]
pub trait BlobStore: Send + Sync + 'static {
    /// Stores a blob of at most [`CHUNK_BYTES`] on its write quorum, or as a stripe. If this
    /// fails, or the future is dropped, replicas may have the blob: its data must be discarded. The store itself discards
    /// shards that it does not return. Memory stays bounded: bytes are taken from `body` only as fast as the replicas
    /// accept them, or into a pool of fixed size.
    async fn put(&self, blob: BlobId, hint: PutHint, body: BlobBody) -> Result<StoredBlob, StorageError>;

    /// How blobs that are stored now are protected.
    async fn redundancy(&self) -> Result<Redundancy, StorageError> {
        Ok(Redundancy { replicas: 1, code: None })
    }

    /// Fails unless every node that is to have replicas answers now. It spares work that needs them all, and promises nothing.
    async fn confirm_nodes(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// Reads back all shards of a stripe that [`put`](Self::put) returned, and fails unless each is intact (erasure 39).
    async fn confirm(&self, _blob: BlobId, _stripe: &StripeRecord) -> Result<(), StorageError> {
        Err(StorageError::Failed("this store has no shards".to_owned()))
    }

    /// Reads a range of a blob from a replica that verifies, and goes on with another one if it fails half-way.
    /// `blob.length` is the stored length of the whole blob, which tells whether it may be coded (erasure 3).
    async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError>;

    /// For a reader that got wrong bytes from [`get`](Self::get): returns the whole blob from a replica that passes `check`, and
    /// replaces the replicas that don't. If none passes, nothing is changed.
    async fn recover(&self, _blob: BlobId, _length: u64, _check: BlobCheck) -> Result<Bytes, StorageError> {
        Err(StorageError::Corrupt("there is no other replica".to_owned()))
    }

    /// Reads and checks every shard of a blob, and has the damaged ones rebuilt. None if the blob is not coded.
    async fn verify(&self, _blob: BlobId) -> Result<Option<StripeCondition>, StorageError> {
        Ok(None)
    }

    /// Deletes blobs on the nodes that they belong on, and returns those that did not confirm. Only ever called for data in a
    /// committed garbage entry past its grace.
    async fn delete(&self, blobs: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError>;
}
