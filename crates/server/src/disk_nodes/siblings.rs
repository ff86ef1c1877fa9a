//! Blobs go to and from the disks of this process by direct calls, without being copied.

use super::local_node::{LocalNode, LocalNodes, STOPPED};
use async_trait::async_trait;
use esker_cluster::Dial;
use esker_node::node_network::Others;
use esker_rpc::transport::{Priority, Switchboard};
use esker_rpc::{
    BlobBody, BlobDigest, BlobPage, BlobReader, GroupFilter, Headroom, Storage, StorageError, StorageUsage,
    StripeOutcome, StripeTask,
};
use esker_types::{BlobId, ByteRange, Fence, NodeId};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Makes the clients of storage nodes, for the gateway or for one node.
pub(super) struct SiblingDial {
    pub(super) nodes: Arc<LocalNodes>,
    pub(super) switchboard: Switchboard,
    pub(super) others: Others,
    /// The caller's.
    pub(super) cut_off: CancellationToken,
}

impl Dial for SiblingDial {
    fn storage(&self, node: NodeId, address: &str) -> Arc<dyn Storage> {
        match self.switchboard.is_local(address) {
            true => Arc::new(Sibling { node, nodes: self.nodes.clone(), caller: self.cut_off.clone() }),
            false => self.others.storage(node, address),
        }
    }

    fn is_sibling(&self, node: NodeId) -> bool {
        self.nodes.get(node).is_some_and(|node| !node.is_stalled())
    }

    fn is_in_process(&self, address: &str) -> bool {
        self.switchboard.is_local(address)
    }
}

/// Looks its node up for each call, so that it neither keeps a stopped one alive nor misses a restarted one.
struct Sibling {
    node: NodeId,
    nodes: Arc<LocalNodes>,
    caller: CancellationToken,
}

fn stopped() -> StorageError {
    StorageError::Unavailable(STOPPED.to_owned())
}

impl Sibling {
    async fn call<T, F>(&self, call: impl FnOnce(Arc<LocalNode>) -> F) -> Result<T, StorageError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StorageError>> + Send + 'static,
    {
        let node = self.nodes.get(self.node).filter(|_| !self.caller.is_cancelled()).ok_or_else(stopped)?;
        node.run(|node| Priority::current().scope(call(node))).await.ok_or_else(stopped)?
    }
}

#[async_trait]
impl Storage for Sibling {
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        self.call(|node| async move { node.storage.put(blob, fence, body).await }).await
    }

    async fn put_shard(
        &self,
        shard: BlobId,
        headroom: Headroom,
        body: BlobBody,
    ) -> Result<u64, StorageError> {
        self.call(|node| async move { node.storage.put_shard(shard, headroom, body).await }).await
    }

    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        self.call(|node| async move { node.storage.digest(blob).await }).await
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        self.call(|node| async move { Ok(node.relay(node.storage.get(blob, range).await?, stopped())) }).await
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        let blobs = blobs.to_vec();
        self.call(|node| async move { node.storage.delete(&blobs).await }).await
    }

    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError> {
        let blobs = blobs.to_vec();
        self.call(|node| async move { node.storage.stat(&blobs).await }).await
    }

    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        let filter = filter.cloned();
        self.call(|node| async move { node.storage.list(filter.as_ref(), after, limit).await }).await
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        let fences = fences.to_vec();
        self.call(|node| async move { node.storage.fence(&fences).await }).await
    }

    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        self.call(|node| async move { node.storage.usage().await }).await
    }

    async fn change_stripes(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        self.call(|node| async move { node.storage.change_stripes(tasks).await }).await
    }
}
