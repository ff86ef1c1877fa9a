//! Decorators of storage nodes and of the metadata layer: what they do differently is written down, and nothing else.

use crate::listing::{GroupFilter, PageDigest};
use crate::metadata::{Metadata, MetadataError, Proposal};
use crate::shards::{BlobDigest, Headroom};
use crate::storage::{BlobBody, BlobPage, BlobReader, Storage, StorageError, StorageUsage};
use crate::stripe_worker::{StripeOutcome, StripeTask};
use async_trait::async_trait;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_types::{BlobId, ByteRange, Fence, FormatLevel, GroupId, NodeId};

/// A storage node that leaves to another one whatever it does not do itself. Whoever implements this is a [`Storage`];
/// files that call the methods of both should name this one by its path, since they have the same names.
#[async_trait]
pub trait Delegate: Send + Sync + 'static {
    /// The other one. An error is the answer to whatever is left to it.
    fn inner(&self) -> Result<&dyn Storage, StorageError>;

    /// [`Storage::put`].
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        self.inner()?.put(blob, fence, body).await
    }

    /// [`Storage::put_shard`].
    async fn put_shard(
        &self,
        shard: BlobId,
        headroom: Headroom,
        body: BlobBody,
    ) -> Result<u64, StorageError> {
        self.inner()?.put_shard(shard, headroom, body).await
    }

    /// [`Storage::digest`].
    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        self.inner()?.digest(blob).await
    }

    /// [`Storage::get`].
    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        self.inner()?.get(blob, range).await
    }

    /// [`Storage::delete`].
    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        self.inner()?.delete(blobs).await
    }

    /// [`Storage::stat`].
    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError> {
        self.inner()?.stat(blobs).await
    }

    /// [`Storage::list`].
    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        self.inner()?.list(filter, after, limit).await
    }

    /// [`Storage::list_unless`]. Whoever overrides [`list`](Self::list) overrides this, too.
    async fn list_unless(
        &self,
        filter: &GroupFilter,
        after: Option<BlobId>,
        known: PageDigest,
    ) -> Result<Option<BlobPage>, StorageError> {
        self.inner()?.list_unless(filter, after, known).await
    }

    /// [`Storage::fence`].
    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        self.inner()?.fence(fences).await
    }

    /// [`Storage::usage`].
    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        self.inner()?.usage().await
    }

    /// [`Storage::change_stripes`].
    async fn change_stripes(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        self.inner()?.change_stripes(tasks).await
    }
}

#[async_trait]
impl<D: Delegate> Storage for D {
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        Delegate::put(self, blob, fence, body).await
    }

    async fn put_shard(
        &self,
        shard: BlobId,
        headroom: Headroom,
        body: BlobBody,
    ) -> Result<u64, StorageError> {
        Delegate::put_shard(self, shard, headroom, body).await
    }

    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        Delegate::digest(self, blob).await
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        Delegate::get(self, blob, range).await
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        Delegate::delete(self, blobs).await
    }

    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError> {
        Delegate::stat(self, blobs).await
    }

    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        Delegate::list(self, filter, after, limit).await
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        Delegate::fence(self, fences).await
    }

    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        Delegate::usage(self).await
    }

    async fn change_stripes(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        Delegate::change_stripes(self, tasks).await
    }

    async fn list_unless(
        &self,
        filter: &GroupFilter,
        after: Option<BlobId>,
        known: PageDigest,
    ) -> Result<Option<BlobPage>, StorageError> {
        Delegate::list_unless(self, filter, after, known).await
    }

    fn claims_all_listed(&self) -> bool {
        self.inner().is_ok_and(Storage::claims_all_listed)
    }

    fn take_oldest_arrival(&self) -> Option<u64> {
        self.inner().map_or(Some(0), Storage::take_oldest_arrival)
    }
}

/// As [`Delegate`], for the metadata layer.
#[async_trait]
pub trait MetadataDelegate: Send + Sync + 'static {
    /// The one that gets the other calls.
    fn inner(&self) -> &dyn Metadata;

    /// [`Metadata::propose`].
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.inner().propose(group, proposal).await
    }

    /// [`Metadata::query`].
    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        self.inner().query(group, query).await
    }

    /// [`Metadata::leads`].
    fn leads(&self, group: GroupId) -> bool {
        self.inner().leads(group)
    }
}

#[async_trait]
impl<D: MetadataDelegate> Metadata for D {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        MetadataDelegate::propose(self, group, proposal).await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        MetadataDelegate::query(self, group, query).await
    }

    fn leads(&self, group: GroupId) -> bool {
        MetadataDelegate::leads(self, group)
    }

    fn leader(&self, group: GroupId) -> Option<NodeId> {
        self.inner().leader(group)
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        self.inner().level(group)
    }
}
