//! Hands tasks to the workers of all storage nodes at once.

use esker_cluster::ClusterView;
use esker_cluster::stripe::Census;
use esker_index::records::ShardRef;
use esker_rpc::{StorageError, StripeOutcome, StripeTask};
use esker_types::{BlobId, NodeId};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;

/// Between two checks whether a busy worker's node still answers.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const DELETE_DEADLINE: Duration = Duration::from_secs(10);

/// Carries out at most [`StripeTask::PER_CALL_MAX`] tasks for each worker, and returns their outcomes in order.
pub(super) async fn run(
    census: &Census,
    view: &ClusterView,
    workers: &[NodeId],
    tasks: &[StripeTask],
) -> Vec<StripeOutcome> {
    let mut outcomes = vec![StripeOutcome::Failed("no storage node answers".to_owned()); tasks.len()];
    let batches = assign(workers, tasks, census.proposer.entropy());
    let mut calls = Vec::new();
    for (node, batch) in &batches {
        calls.push(call(census, view, *node, batch.iter().map(|at| tasks[*at].clone()).collect()));
    }
    let answers = join_all(calls).await;
    for ((node, batch), answer) in batches.into_iter().zip(answers) {
        let answer = answer.unwrap_or_else(|error| {
            vec![StripeOutcome::Failed(format!("the worker of node {node} failed: {error}")); batch.len()]
        });
        for (at, outcome) in batch.into_iter().zip(answer) {
            outcomes[at] = outcome;
        }
    }
    outcomes
}

/// Deletes shards that committed changes have replaced. No stripe can name them again, and a reader that misses one reads the row
/// anew (erasure 13, 18). Their garbage entries cover any node that fails here.
pub(super) async fn free(census: &Census, view: &ClusterView, shards: Vec<ShardRef>) {
    let mut by_node = BTreeMap::<NodeId, Vec<BlobId>>::new();
    for shard in shards {
        by_node.entry(shard.node).or_default().push(shard.blob());
    }
    let delete = |(node, blobs): (NodeId, Vec<BlobId>)| async move {
        let Ok(storage) = census.nodes.get(view, node) else { return };
        for blobs in blobs.chunks(esker_rpc::STAT_MAX) {
            let _ = tokio::time::timeout(DELETE_DEADLINE, storage.delete(blobs)).await;
        }
    };
    join_all(by_node.into_iter().map(delete)).await;
}

/// A call's own deadline is minutes, during which a node that has died would hold up all repairs.
async fn call(
    census: &Census,
    view: &ClusterView,
    node: NodeId,
    tasks: Vec<StripeTask>,
) -> Result<Vec<StripeOutcome>, StorageError> {
    let worker = census.nodes.worker(view, node)?;
    let mut change = worker.change(tasks);
    loop {
        if let Ok(outcomes) = tokio::time::timeout(WATCH_INTERVAL, &mut change).await {
            return outcomes;
        }
        if census.liveness.of(node).is_none_or(|liveness| liveness.is_silent()) {
            return Err(StorageError::Unavailable("it stopped answering".to_owned()));
        }
    }
}

/// Divides tasks evenly, as positions in `tasks`. A node that gets a new shard is preferred, which saves a transfer.
fn assign(workers: &[NodeId], tasks: &[StripeTask], entropy: u64) -> BTreeMap<NodeId, Vec<usize>> {
    let mut batches = BTreeMap::<NodeId, Vec<usize>>::new();
    let fair = tasks.len().div_ceil(workers.len().max(1));
    for (at, task) in tasks.iter().enumerate() {
        let receives =
            |node: NodeId| task.replace.iter().any(|number| task.nodes[usize::from(*number)] == node);
        // Ties are broken at random, so that a retry can avoid a worker that keeps failing.
        let rank = |node: &&NodeId| {
            let load = batches.get(*node).map_or(0, Vec::len);
            (load >= fair, !receives(**node), load, node.0 ^ entropy)
        };
        if let Some(node) = workers.iter().min_by_key(rank) {
            batches.entry(*node).or_default().push(at);
        }
    }
    batches
}
