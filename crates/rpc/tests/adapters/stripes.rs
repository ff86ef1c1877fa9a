//! A node's stripe worker, called over the network.

use crate::storage::Remote;
use async_trait::async_trait;
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::testing::storage_contract::{blob, shard};
use esker_rpc::{
    Storage, StorageError, StripeOutcome, StripePurpose, StripeTask, StripeWorker, WorkerSlot, testing,
};
use esker_types::{Code, NodeId};
use std::sync::Arc;

struct Node(WorkerSlot);

#[async_trait]
impl testing::Delegate for Node {
    fn inner(&self) -> Result<&dyn Storage, StorageError> {
        unreachable!("only the worker is called")
    }

    async fn change_stripes(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        self.0.change(tasks).await
    }
}

struct Scripted;

#[async_trait]
impl StripeWorker for Scripted {
    async fn change(&self, received: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        assert_eq!(received, tasks());
        Ok(outcomes())
    }
}

fn tasks() -> Vec<StripeTask> {
    let shards = (1..=3).map(|number| ShardRef { node: NodeId(number), data: shard(number).data }).collect();
    let seen = StripeRecord { length: 1 << 20, code: Code::new(2, 1).unwrap(), digest: [7; 16], shards };
    let task = |purpose| StripeTask {
        blob: blob(1),
        seen: seen.clone(),
        code: Code::new(1, 2).unwrap(),
        nodes: vec![NodeId(1), NodeId(u64::MAX), NodeId(3)],
        replace: vec![1, 2],
        purpose,
    };
    [StripePurpose::Repair, StripePurpose::Move, StripePurpose::Recode, StripePurpose::Repair]
        .map(task)
        .into()
}

fn outcomes() -> Vec<StripeOutcome> {
    let failed = StripeOutcome::Failed("the disk is full".to_owned());
    vec![StripeOutcome::Done, StripeOutcome::Superseded, StripeOutcome::Unreadable, failed]
}

#[tokio::test]
async fn a_worker_is_reachable_only_while_it_runs() {
    let slot = WorkerSlot::default();
    let remote = Remote::start(Arc::new(Node(slot.clone()))).await;
    assert!(matches!(remote.change_stripes(tasks()).await, Err(StorageError::Unavailable(_))));
    let worker: Arc<dyn StripeWorker> = Arc::new(Scripted);
    slot.fill(&worker);
    assert_eq!(remote.change_stripes(tasks()).await, Ok(outcomes()));
    drop(worker);
    assert!(matches!(remote.change_stripes(tasks()).await, Err(StorageError::Unavailable(_))));
}
