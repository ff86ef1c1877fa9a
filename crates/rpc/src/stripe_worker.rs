//! Changes of stripes that the leader plans and a storage node carries out (erasure 10 to 13).

use crate::storage::StorageError;
use async_trait::async_trait;
use esker_index::records::StripeRecord;
use esker_types::{BlobId, Code, NodeId};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

/// One change of one stripe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StripeTask {
    /// The coded blob.
    pub blob: BlobId,
    /// Its row as the planner saw it. The change applies only if the row is still the same.
    pub seen: StripeRecord,
    /// The code after the change. If it differs from the row's, all shards are written anew.
    pub code: Code,
    /// The node of each shard after the change, by shard number.
    pub nodes: Vec<NodeId>,
    /// The numbers of the shards to write anew if the code stays the same.
    pub replace: Vec<u8>,
    /// Why the stripe changes.
    pub purpose: StripePurpose,
}

impl StripeTask {
    /// Most tasks in one call.
    pub const PER_CALL_MAX: usize = 16;
    /// How long a caller waits for the outcomes of one call.
    pub const CALL_DEADLINE: Duration = Duration::from_secs(300);

    /// Rebuilds these shards on their own nodes. The worker picks another node for one that is unlikely to take its shard.
    pub fn repair(blob: BlobId, seen: StripeRecord, replace: Vec<u8>) -> StripeTask {
        let nodes = seen.shards.iter().map(|shard| shard.node).collect();
        StripeTask { blob, code: seen.code, seen, nodes, replace, purpose: StripePurpose::Repair }
    }
}

/// Why a stripe changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StripePurpose {
    /// Shards are missing or damaged.
    Repair,
    /// Intact shards belong on other nodes.
    Move,
    /// The stripe gets another code.
    Recode,
}

/// The result of one task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StripeOutcome {
    /// The new row is committed.
    Done,
    /// The row has changed or is gone.
    Superseded,
    /// All nodes answered, and there are neither k intact shards nor a replica.
    Unreadable,
    /// The task failed for this reason, and may be retried.
    Failed(String),
}

/// Carries out changes of stripes. Every storage node has one.
#[async_trait]
pub trait StripeWorker: Send + Sync + 'static {
    /// Carries out at most [`StripeTask::PER_CALL_MAX`] tasks, and returns their outcomes in the same order. If this fails
    /// or the future is dropped, any of the changes may have been committed.
    async fn change(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError>;
}

/// A node's worker, which starts later than the node's services. Unavailable while empty. Clones share one slot.
///
/// The slot does not keep its worker alive. The worker refers to the node's storage, and through it to this slot, so a
/// strong reference would keep the files of a stopped node open.
#[derive(Clone, Debug, Default)]
pub struct WorkerSlot(Arc<Mutex<Option<Weak<dyn StripeWorker>>>>);

impl WorkerSlot {
    /// Passes calls to this worker, for as long as the caller keeps it alive.
    pub fn fill(&self, worker: &Arc<dyn StripeWorker>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::downgrade(worker));
    }
}

#[async_trait]
impl StripeWorker for WorkerSlot {
    async fn change(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        let worker = self.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref().and_then(Weak::upgrade);
        worker.ok_or_else(no_worker)?.change(tasks).await
    }
}

pub(crate) fn no_worker() -> StorageError {
    StorageError::Unavailable("its stripe worker is not running".to_owned())
}
