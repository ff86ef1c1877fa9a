//! What storage nodes do for the other roles.

use crate::listing::{GroupFilter, PageDigest};
use crate::shards::{BlobDigest, Headroom};
use crate::stripe_worker::{StripeOutcome, StripeTask, no_worker};
use async_trait::async_trait;
use bytes::Bytes;
use esker_types::{BlobId, ByteRange, Fence, PlacementEpoch};
use futures::stream::BoxStream;
use tokio::task::JoinError;

/// The sender of a blob's bytes gave up; the blob must not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the sender gave up")]
pub struct BodyAborted;

/// A blob's bytes as they arrive, in pieces of any size.
pub type BlobBody = BoxStream<'static, Result<Bytes, BodyAborted>>;

/// A blob's bytes as they are read: verified, in order, in pieces of at most 256 KiB.
pub type BlobReader = BoxStream<'static, Result<Bytes, StorageError>>;

/// Why a storage node did not do what was asked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// The blob is not there.
    #[error("no such blob")]
    NotFound,
    /// The blob's bytes do not verify.
    #[error("the blob is corrupt: {0}")]
    Corrupt(String),
    /// The range does not lie within the blob.
    #[error("the range lies outside of the blob")]
    OutOfRange,
    /// The disk is too full to accept data.
    #[error("the disk is full")]
    Full,
    /// The sender of the bytes gave up, so nothing was stored.
    #[error("the sender gave up")]
    Aborted,
    /// A blob of this name and another length is there: names are never reused.
    #[error("the blob exists")]
    Exists,
    /// The blob would be longer than a chunk may be.
    #[error("the blob is too long")]
    TooLong,
    /// The node has acknowledged a later state of the blob's placement group than the caller knows: nothing was
    /// stored, and the caller should look at the map again.
    #[error("the placement is out of date: the node knows epoch {}", .0.0)]
    Stale(PlacementEpoch),
    /// The node can't be reached, or did not answer in time. A put may have stored the blob all the same.
    #[error("the storage node is unavailable: {0}")]
    Unavailable(String),
    /// The disk failed.
    #[error("the disk failed: {0}")]
    Failed(String),
}

/// A runtime that shuts down cancels new tasks while it still polls others for a moment. That says nothing about the data.
impl From<JoinError> for StorageError {
    fn from(error: JoinError) -> StorageError {
        if error.is_cancelled() {
            StorageError::Unavailable("the process is ending".to_owned())
        } else {
            StorageError::Failed(error.to_string())
        }
    }
}

/// A blob as lists show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlobInfo {
    /// The blob.
    pub blob: BlobId,
    /// Its length in bytes.
    pub length: u64,
}

/// A page of a node's blobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlobPage {
    /// In the order of the list.
    pub blobs: Vec<BlobInfo>,
    /// Where the next page resumes; none if this was the last. A page of a filtered list may be empty and yet not
    /// be the last, since a node looks at a bounded number of blobs for each.
    pub next: Option<BlobId>,
    /// Whether the node lists all that it ever told others to have.
    pub wholeness: Wholeness,
}

/// Whether a node has what it told others to have. One that lost a disk lacks some of that until it has compared itself
/// with all who may have it: till then, that something is not on its list proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Wholeness {
    /// It has.
    #[default]
    Whole,
    /// It lost some, and is getting it back.
    Lacking,
}

/// Whether a node's disk takes blobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum DiskState {
    /// It does, as far as there is room.
    #[default]
    Sound,
    /// A write could not be made durable, and nobody knows what the disk makes of the next one. What it has can be
    /// read; it takes no blob and deletes none until the node is started again.
    Retired,
}

/// What a node has room for, and what it holds. Bytes.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StorageUsage {
    /// Size of the disks in use, together.
    pub capacity_bytes: u64,
    /// What is free on them.
    pub free_bytes: u64,
    /// The part of that which uploads can't take. Earlier releases say 0.
    pub reserved_bytes: u64,
    /// Blobs that are stored.
    pub blobs: u64,
    /// Their bytes.
    pub live_bytes: u64,
    /// Bytes in segments that are not live: padding, and what is deleted but not yet given back to the disk.
    pub dead_bytes: u64,
    /// What scrubbing has come to.
    pub scrubbed: Scrubbed,
    /// Whether it takes blobs at all.
    pub disk: DiskState,
    /// Whether it has what it told others to have.
    pub wholeness: Wholeness,
    /// Its disks, the system disk first; empty if it does not tell.
    pub disks: Vec<DiskUsage>,
    /// Whether a disk has room, and counts as full only because the blob index, which is on another, has none.
    pub is_index_full: bool,
    /// What its space is used for.
    pub tenants: Tenants,
    /// The part of the live bytes in replicas that are too short to be coded. Earlier releases say 0.
    pub short_bytes: u64,
    /// Deleted bytes that compaction is about to free, or has yet to look at.
    pub reclaiming_bytes: u64,
    /// Identifies the file systems or pools that its free space comes from, across machines.
    pub space_pools: Vec<u64>,
}

/// What a node knows about the use of its space, and its store of blobs does not. Earlier releases say 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Tenants {
    /// The log and rows of a data disk's replica of the index.
    pub index_bytes: u64,
    /// The placement groups that it is in, or has left and not yet swept.
    pub groups: u64,
}

impl StorageUsage {
    /// Whether the node takes no blobs because none of its disks has room.
    pub fn is_full(&self) -> bool {
        let any = |condition| self.disks.iter().any(|disk| disk.condition == condition);
        any(DiskCondition::Full) && !any(DiskCondition::Sound)
    }
}

/// One disk of a node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DiskUsage {
    /// The data directory on it.
    pub path: String,
    /// Whether it is in use.
    pub condition: DiskCondition,
    /// Why it is not; empty if it is.
    pub why: String,
    /// Its size; 0 if that is not known.
    pub capacity_bytes: u64,
    /// What is free on it.
    pub free_bytes: u64,
    /// Blobs on it; of a disk that is not sound or full, those that are not on another disk of the node.
    pub blobs: u64,
    /// Their bytes.
    pub live_bytes: u64,
}

/// What a node's disk is good for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum DiskCondition {
    /// It takes blobs.
    #[default]
    Sound,
    /// It has no room for blobs.
    Full,
    /// It failed while it was in use: it is read as far as it can be, until what it has is elsewhere.
    Retired,
    /// It was not there when the node started, or could not be used then.
    Out,
}

/// What a node's scrubbing has read since the node started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Scrubbed {
    /// Blobs.
    pub blobs: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Blobs among them that were found damaged. One that is not repaired may be counted again in each round.
    pub damaged: u64,
    /// Times that the last blob was reached.
    pub rounds: u64,
    /// When the data was begun that this round has come to, in milliseconds since the epoch; none between two rounds.
    /// Blobs are read in this order, the oldest first.
    pub reached_millis: Option<u64>,
}

/// One storage node.
#[async_trait]
pub trait Storage: Send + Sync + 'static {
    /// Stores a blob of at most [`CHUNK_BYTES`](esker_types::CHUNK_BYTES) and returns its length once it is
    /// durable (fdatasync). Memory stays bounded: bytes are taken from `body` only as fast as the disk accepts them.
    ///
    /// A body that did not come to its end leaves nothing, nor does a put that is refused. Otherwise, if this fails or
    /// the future is dropped, the blob may be there, whole, or not. Once it is, nothing but [`delete`](Self::delete)
    /// takes it away: not even the put that wrote it, since others may have been told of it. One that nobody wanted in
    /// the end is an orphan, which is condemned before it is deleted.
    ///
    /// `fence` is the blob's placement group as the caller knows it; [`StorageError::Stale`] if the node has
    /// acknowledged a later one. The check counts when the blob becomes durable, not only when the put begins.
    ///
    /// The id of a shard is refused.
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError>;

    /// Like [`put`](Self::put), for a shard of at most [`SHARD_BYTES_MAX`](crate::SHARD_BYTES_MAX). No fence applies, and
    /// any id but a shard's is refused. The other calls treat a shard like any blob, but filtered lists leave it out.
    async fn put_shard(&self, shard: BlobId, headroom: Headroom, body: BlobBody)
    -> Result<u64, StorageError>;

    /// Reads and verifies a whole replica or shard on the node, and returns only its digest. Fails as [`get`](Self::get)
    /// would, and damage that it finds is reported for repair in the same way.
    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError>;

    /// Reads a range of a blob. An error before the first piece is returned here, a later one in the stream.
    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError>;

    /// Deletes blobs for good; blobs that are not there are fine. Durable on return. Only ever called for data
    /// in a committed garbage entry past its grace, or condemned, or, after a committed move, on a node that its
    /// placement group has left, or for a wrong replica that is about to be replaced.
    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError>;

    /// The lengths of blobs; none for those that are not there. At most [`STAT_MAX`].
    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError>;

    /// The blobs that follow `after` in order of their names, at most `limit`; only those of some groups, and in its order,
    /// if there is a filter.
    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError>;

    /// Like [`list`](Self::list) with a limit of [`STAT_MAX`], but none if the page has this digest. Over the network such a page
    /// is not sent (scale 17).
    async fn list_unless(
        &self,
        filter: &GroupFilter,
        after: Option<BlobId>,
        known: PageDigest,
    ) -> Result<Option<BlobPage>, StorageError> {
        Ok(Some(self.list(Some(filter), after, STAT_MAX).await?).filter(|page| PageDigest::of(page) != known))
    }

    /// Acknowledges states of placement groups. Durable on return: from then on no put with an earlier epoch of
    /// these groups succeeds, and every one that did is listed, unless the list says that the node is
    /// [lacking](Wholeness::Lacking). An earlier epoch than the acknowledged one is
    /// ignored. A [retired](DiskState::Retired) disk acknowledges, too, as long as it can do so durably.
    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError>;

    /// What the node has room for.
    async fn usage(&self) -> Result<StorageUsage, StorageError>;

    /// Calls the node's [`StripeWorker`](crate::StripeWorker), which is reached wherever its storage is. A bare store has
    /// no worker; whatever serves a node or forwards calls to one overrides this.
    async fn change_stripes(&self, _tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        Err(no_worker())
    }

    /// Whether [`stat`](Self::stat) would confirm every blob that was listed by hash so far and is still there: none is known
    /// to be damaged, or is on a failed disk. Only a store in this process knows.
    fn claims_all_listed(&self) -> bool {
        false
    }

    /// The lowest [`millis`](esker_types::DataId::millis) among the blobs that were stored since the last call, for the one
    /// task that looks for orphans (scale 19). Only a store in this process knows; others say 0.
    fn take_oldest_arrival(&self) -> Option<u64> {
        Some(0)
    }
}

/// Most blobs that one [`Storage::stat`] asks about, and most fences of one [`Storage::fence`].
pub const STAT_MAX: usize = 1000;
