//! What storing shards adds to storing replicas: another kind of put, and digests for reading back.

use crate::storage::{BlobReader, StorageError};
use esker_types::{BlobId, CHUNK_BYTES, Fence};
use futures::TryStreamExt as _;
use xxhash_rust::xxh3::Xxh3Default;

/// The longest shard, in bytes. With one data shard the payload is a whole blob, and a trailer follows it.
pub const SHARD_BYTES_MAX: u64 = CHUNK_BYTES + 4096;

/// How much of a nearly full disk a shard may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Headroom {
    /// As much as a replica.
    Upload,
    /// Also a part of the disk's reserve, since coding needs room before it frees any (erasure 22).
    Background,
}

/// The two kinds of put, for implementations of [`Storage`](crate::Storage) that serve both with the same code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutKind {
    /// [`Storage::put`](crate::Storage::put).
    Replica(Fence),
    /// [`Storage::put_shard`](crate::Storage::put_shard).
    Shard(Headroom),
}

impl PutKind {
    /// Refuses an id of the other kind. A replica that was stored as a shard would bypass its group's fence.
    pub fn check(self, blob: BlobId) -> Result<(), StorageError> {
        let wrong = |why| Err(StorageError::Failed(format!("{blob:?} {why}")));
        match (self, blob.data.is_shard()) {
            (PutKind::Replica(_), true) => wrong("is a shard, and can't be stored as a replica"),
            (PutKind::Shard(_), false) => wrong("is not a shard"),
            _ => Ok(()),
        }
    }

    /// The longest body, in bytes.
    pub fn bytes_max(self) -> u64 {
        match self {
            PutKind::Replica(_) => CHUNK_BYTES,
            PutKind::Shard(_) => SHARD_BYTES_MAX,
        }
    }

    /// The fence that the put must pass. Shards belong to no placement group, so they have none.
    pub fn fence(self) -> Option<Fence> {
        match self {
            PutKind::Replica(fence) => Some(fence),
            PutKind::Shard(_) => None,
        }
    }
}

/// The length and digest of all bytes of a replica or shard. A shard's trailer is included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlobDigest {
    /// In bytes.
    pub length: u64,
    /// XXH3-128, most significant byte first, as in stripe rows and trailers.
    pub digest: [u8; 16],
}

impl BlobDigest {
    /// The digest of the concatenation of these parts.
    pub fn of(parts: &[&[u8]]) -> BlobDigest {
        let mut hasher = Xxh3Default::new();
        parts.iter().for_each(|part| hasher.update(part));
        let length = parts.iter().map(|part| part.len() as u64).sum();
        BlobDigest { length, digest: hasher.digest128().to_be_bytes() }
    }

    /// The digest of everything that a reader returns. Holds one piece in memory at a time.
    pub async fn read(mut reader: BlobReader) -> Result<BlobDigest, StorageError> {
        let (mut hasher, mut length) = (Box::new(Xxh3Default::new()), 0);
        while let Some(piece) = reader.try_next().await? {
            hasher.update(&piece);
            length += piece.len() as u64;
        }
        Ok(BlobDigest { length, digest: hasher.digest128().to_be_bytes() })
    }
}
