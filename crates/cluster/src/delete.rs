//! Deletes blobs on the nodes that they belong on (scale 18).
//!
//! A copy elsewhere is misplaced. One that is stored after its node has confirmed, by a late write or by a copy under way, is an
//! orphan. A node finds both kinds itself.

use crate::deadline::within;
use crate::nodes::StorageNodes;
use crate::view::ClusterView;
use esker_rpc::{StorageError, Unconfirmed};
use esker_types::{BlobId, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Most blobs in one request to a node.
const BATCH_BLOBS: usize = 1000;
/// How long a node may take for one batch.
const BATCH_DEADLINE: Duration = Duration::from_secs(30);

/// Deletes blobs on all of their nodes at once, and returns those that did not confirm.
pub(crate) async fn delete(nodes: &StorageNodes, view: &ClusterView, blobs: &[BlobId]) -> Vec<Unconfirmed> {
    let deletions = by_node(view, blobs).into_iter().map(|(node, blobs)| async move {
        let error = delete_on(nodes, view, node, &blobs).await.err()?;
        Some(Unconfirmed { node, blobs, error })
    });
    futures::future::join_all(deletions).await.into_iter().flatten().collect()
}

fn by_node(view: &ClusterView, blobs: &[BlobId]) -> BTreeMap<NodeId, Vec<BlobId>> {
    let (all, mut by_node) = (view.storage_nodes(), BTreeMap::<NodeId, Vec<BlobId>>::new());
    for &blob in blobs {
        let holders: BTreeSet<&NodeId> = match view.placement_of(blob) {
            Some(state) => state.replicas.iter().chain(&state.target).collect(),
            None => all.iter().filter(|node| blob.data.may_be_on(**node)).collect(),
        };
        for node in holders.into_iter().filter(|node| view.present(**node).is_some()) {
            by_node.entry(*node).or_default().push(blob);
        }
    }
    by_node
}

async fn delete_on(
    nodes: &StorageNodes,
    view: &ClusterView,
    node: NodeId,
    blobs: &[BlobId],
) -> Result<(), StorageError> {
    let storage = nodes.get(view, node)?;
    if !nodes.health().is_healthy(node) {
        // Waiting for it in every round would slow down deletions on the others.
        return Err(StorageError::Unavailable("it failed a moment ago".to_owned()));
    }
    for batch in blobs.chunks(BATCH_BLOBS) {
        let answer = within(BATCH_DEADLINE, storage.delete(batch)).await;
        nodes.health().note(node, &answer);
        answer?;
    }
    Ok(())
}
