//! When a coded blob counts as lost (erasure 18). Reads, recovery and loss checks all judge by these rules.

use super::{layout_of, read_shard, stripe_of};
use crate::deadline::within;
use crate::nodes::StorageNodes;
use crate::store::no_view;
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use esker_index::records::StripeRecord;
use esker_rpc::{STAT_MAX, StorageError};
use esker_types::{BlobId, NodeId};
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How many changes of one row a reader follows before it gives up.
pub(crate) const ROW_CHANGES_MAX: usize = 8;
const STAT_DEADLINE: Duration = Duration::from_secs(30);

/// Whether a node answered that it does not have the bytes, as opposed to failing to answer.
pub(crate) fn is_miss(error: &StorageError) -> bool {
    matches!(error, StorageError::NotFound | StorageError::Corrupt(_) | StorageError::OutOfRange)
}

/// Whether the node is lost or removed. A node that the view does not know may have joined since.
pub(crate) fn is_gone(view: &ClusterView, node: NodeId) -> bool {
    view.node(node).is_some_and(|record| !record.takes_part())
}

/// The latest view, refreshed if it is older than one of the row's nodes.
pub(crate) async fn view_for(
    views: &ViewHandle,
    row: Option<&StripeRecord>,
) -> Result<Arc<ClusterView>, StorageError> {
    let view = views.placed().await.map_err(no_view)?;
    if row.is_some_and(|row| row.shards.iter().any(|shard| view.node(shard.node).is_none())) {
        // The shards on known nodes may be enough.
        return Ok(Box::pin(views.refresh()).await.unwrap_or(view));
    }
    Ok(view)
}

/// The error for a stripe whose shards do not give its blob, from the errors of those that failed.
pub(crate) fn too_few_shards(record: &StripeRecord, errors: &[StorageError]) -> StorageError {
    let why = format!("{} shards of a {} stripe can't be read", errors.len(), record.code);
    match errors.iter().find(|error| !is_miss(error)) {
        Some(error) => StorageError::Unavailable(format!("{why}: {error}")),
        None if errors.iter().filter(|error| **error == StorageError::NotFound).count()
            == record.shards.len() =>
        {
            StorageError::NotFound
        }
        None => StorageError::Corrupt(why),
    }
}

/// The error for a blob that neither its shards, if it has any, nor its replicas gave, while its row stayed the same.
pub(crate) fn verdict(shards: Option<StorageError>, replicas: StorageError) -> StorageError {
    match shards {
        None => replicas,
        Some(shards) if is_miss(&shards) && !is_miss(&replicas) => {
            StorageError::Unavailable(format!("too few shards are left, and a replica may exist: {replicas}"))
        }
        Some(shards) => shards,
    }
}

/// The error after more than [`ROW_CHANGES_MAX`] changes.
pub(crate) fn row_keeps_changing() -> StorageError {
    StorageError::Unavailable("the blob's shards keep moving".to_owned())
}

/// Those of these blobs of which nodes claim to have k shards. Nothing is read, and a node that fails claims nothing.
pub(crate) async fn claimed_stripes(
    nodes: &StorageNodes,
    view: &ClusterView,
    stripes: &[(BlobId, StripeRecord)],
) -> BTreeSet<BlobId> {
    let mut by_node: BTreeMap<NodeId, Vec<BlobId>> = BTreeMap::new();
    for shard in stripes.iter().flat_map(|(_, record)| &record.shards) {
        by_node.entry(shard.node).or_default().push(shard.blob());
    }
    let stats = by_node.into_iter().map(|(node, shards)| async move {
        let mut claims = Vec::new();
        for batch in shards.chunks(STAT_MAX) {
            let stat = async { nodes.get(view, node)?.stat(batch).await };
            let Ok(lengths) = within(STAT_DEADLINE, stat).await else { break };
            claims.extend(batch.iter().copied().zip(lengths));
        }
        claims
    });
    let lengths: BTreeMap<BlobId, Option<u64>> = join_all(stats).await.into_iter().flatten().collect();
    let is_claimed = |record: &StripeRecord| {
        layout_of(record).is_ok_and(|layout| {
            let length = Some(layout.shard_length() as u64);
            let claims = record.shards.iter().filter(|shard| lengths.get(&shard.blob()) == Some(&length));
            claims.count() >= record.code.data()
        })
    };
    stripes.iter().filter(|(_, record)| is_claimed(record)).map(|(blob, _)| *blob).collect()
}

/// Whether k shards of the row can be read and verified. Fails with a node that did not answer if fewer can.
pub(crate) async fn has_enough_shards(
    nodes: &StorageNodes,
    view: &ClusterView,
    blob: BlobId,
    record: &StripeRecord,
) -> Result<bool, (NodeId, StorageError)> {
    let (mut intact, mut unanswered) = (0, None);
    for (number, &shard) in record.shards.iter().enumerate() {
        let read = async { read_shard(nodes, view, shard, &stripe_of(blob, record)?, number).await };
        match read.await {
            Ok(_) => intact += 1,
            Err(error) if is_miss(&error) || is_gone(view, shard.node) => {}
            Err(error) => unanswered = Some((shard.node, error)),
        }
        if intact == record.code.data() {
            return Ok(true);
        }
    }
    unanswered.map_or(Ok(false), Err)
}
