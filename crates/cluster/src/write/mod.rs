//! Writes a blob to its replicas, unless [`arrival`] can code it.
//!
//! `durability`'s put session decides when the blob is durable. This module sends the bytes and reports the replicas'
//! answers to the session. A replica that slows the write down is given up: soon if the write quorum can do without it,
//! and otherwise after a long time.

pub(crate) mod arrival;
mod attempt;
mod collect;
mod pool;
mod targets;

pub use pool::ErasureMemory;

use crate::nodes::StorageNodes;
use crate::replay_body::ReplayBody;
use crate::view::ClusterView;
use attempt::{Puts, WriteAttempt};
use esker_durability::Placement;
use esker_rpc::{StorageError, StoredBlob};
use esker_types::{BlobId, Fence};
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// How long a write waits for its replicas, and how many resources it may use.
#[derive(Clone, Copy, Debug)]
pub struct WriteOptions {
    /// How many pieces may be queued for each replica.
    pub lane_capacity: usize,
    /// How long the remaining replicas may take once the write quorum is reached. After that they are late.
    pub late_after: Duration,
    /// How long a replica that the write quorum can do without may hold up the write at a time. In total, such replicas
    /// may cost a write four times as much.
    pub spare_stall: Duration,
    /// How long a write may make no progress at all.
    pub stall: Duration,
    /// How long late replicas may continue after the write has returned.
    pub linger: Duration,
    /// How many writes may have such replicas at a time. Those of further writes are aborted.
    pub lingering_max: usize,
    /// How many bytes of a blob are kept, so that they can be sent again if its placement group has moved.
    pub kept_bytes_max: usize,
    /// How many bytes are kept for all writes together.
    pub kept_bytes_total: usize,
    /// How long a blob waits for memory to be coded in. Replicas would multiply the work of disks that are busy already.
    pub memory_wait: Duration,
    /// How long a blob may take to fill that memory while others wait for it.
    pub fill_time: Duration,
    /// How long the last shard of a stripe may take after the k-th.
    pub shard_lag: Duration,
}

impl Default for WriteOptions {
    fn default() -> WriteOptions {
        WriteOptions {
            lane_capacity: 2,
            late_after: Duration::from_millis(100),
            spare_stall: Duration::from_millis(500),
            stall: Duration::from_secs(10),
            linger: Duration::from_secs(10),
            lingering_max: 32,
            kept_bytes_max: 1 << 20,
            kept_bytes_total: 32 << 20,
            memory_wait: Duration::from_secs(2),
            fill_time: Duration::from_secs(2),
            shard_lag: Duration::from_secs(2),
        }
    }
}

/// Writes blobs.
pub(crate) struct Writer {
    pub(crate) options: WriteOptions,
    pub(crate) nodes: Arc<StorageNodes>,
    /// One permit for each write whose late replicas may continue.
    pub(crate) lingering: Arc<Semaphore>,
    /// Whether a lost node counts as late, for a caller that must not make do with fewer replicas (thin 4).
    pub(crate) reports_departed: bool,
}

impl Writer {
    /// Stores a blob on the nodes where it belongs in this view.
    pub(crate) async fn write(
        &self,
        view: &ClusterView,
        blob: BlobId,
        body: &mut ReplayBody,
    ) -> Result<StoredBlob, StorageError> {
        let unplaced = || StorageError::Unavailable("the blob is not placed yet".to_owned());
        let state = view.placement_of(blob).ok_or_else(unplaced)?;
        let fence = Fence { group: state.group, epoch: state.epoch };
        let placement = Placement::new(state.replicas.clone(), state.target.clone()).map_err(|error| {
            StorageError::Unavailable(format!("the blob's placement is invalid: {error}"))
        })?;
        let mut attempt = WriteAttempt::new(self, placement);
        if let Some(result) = attempt.begin(view, blob, fence) {
            return result;
        }
        let mut stored = attempt.run(body).await?;
        // A departed node needs no repair: the node that takes its place copies everything.
        stored.late.retain(|node| self.reports_departed || view.present(*node).is_some());
        Ok(stored)
    }
}

/// The error of a failed write: of all errors, the one that its caller can do most about.
pub(crate) fn explain(errors: Vec<StorageError>) -> StorageError {
    let rank = |error: &StorageError| match error {
        StorageError::Stale(_) => 0,
        StorageError::TooLong | StorageError::Exists | StorageError::OutOfRange => 1,
        StorageError::Full => 2,
        StorageError::Unavailable(_) => 3,
        StorageError::Failed(_) | StorageError::Corrupt(_) | StorageError::NotFound => 4,
        StorageError::Aborted => 5,
    };
    let none = || StorageError::Unavailable("too few replicas".to_owned());
    errors.into_iter().min_by_key(rank).unwrap_or_else(none)
}

/// Lets late replicas finish. All bytes and the end are in their lanes already.
pub(crate) async fn linger(
    nodes: Arc<StorageNodes>,
    mut puts: Puts,
    limit: Duration,
    permit: OwnedSemaphorePermit,
) {
    let all = async {
        while let Some((node, reply)) = puts.next().await {
            nodes.health().note(node, &reply);
        }
    };
    // Replicas that don't finish are repaired later.
    let _ = timeout(limit, all).await;
    drop(permit);
}
