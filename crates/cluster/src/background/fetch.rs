//! Copies one blob from another node to this one.
//!
//! A node that copies for a move may skip a listed blob only if nobody can ever need it. That no node has it now is not
//! enough: the node that listed it may be lost, and a write still under way to a node that is not fenced yet may succeed
//! later and count the lost replica. So the node that listed the blob must itself say that it no longer has it, which
//! only a deletion causes.

use super::task_context::{PIECE_DEADLINE, TaskContext, within};
use crate::view::ClusterView;
use esker_rpc::transport::Priority;
use esker_rpc::{BlobBody, BlobInfo, BlobReader, BodyAborted, MetadataError, StorageError};
use esker_types::{ByteRange, Code, Fence, GroupId, NodeId};
use futures::StreamExt as _;
use std::sync::{Arc, Mutex, PoisonError};

/// What came of looking for a blob on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fetched {
    /// It is on this node's disk.
    Stored,
    /// It has a stripe, and needs no replica.
    Coded,
    /// No node has it, and all answered.
    Gone,
    /// All nodes answered, and every replica that was found is damaged.
    Unreadable,
}

/// Why the blob is not here, although some node may have it.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("node {node} could not be asked: {error}")]
    Unreachable { node: NodeId, error: StorageError },
    #[error("the blob could not be stored here: {0}")]
    Local(StorageError),
    #[error("node {0}, which listed the blob, is lost")]
    SourceLost(NodeId),
    #[error("every replica found is damaged, but a write under way may still bring an intact one")]
    Unsettled,
    #[error("there are no placement groups yet")]
    NotPlaced,
    #[error("could not look up whether it is coded: {0}")]
    Rows(#[from] MetadataError),
}

/// Why one node did not provide the blob.
enum Miss {
    Absent,
    Damaged(StorageError),
    Unreachable(StorageError),
    Local(StorageError),
}

impl TaskContext {
    /// Fetches a blob from the first node that has an intact replica. It asks the node that listed it, if any, then the
    /// nodes where it belongs, then all others. The sender's checksums and the length are verified.
    pub(super) async fn fetch(
        &self,
        view: &ClusterView,
        info: BlobInfo,
        listed_by: Option<NodeId>,
    ) -> Result<Fetched, FetchError> {
        let fence = view.fence_of(info.blob).ok_or(FetchError::NotPlaced)?;
        let may_be_coded = info.length >= Code::BLOB_BYTES_MIN;
        let lost = listed_by.filter(|source| view.present(*source).is_none());
        let (mut fetched, mut unknown) = (Fetched::Gone, lost.map(FetchError::SourceLost));
        if may_be_coded && self.expects_stripes() {
            match self.rows.row(info.blob).await {
                Ok(Some(_)) => return Ok(Fetched::Coded),
                Ok(None) => {}
                Err(error) if info.blob.data.group() == GroupId::DIRECTORY => return Err(error.into()),
                // A silent group must not hold up the moves of all others (scale 6), and a needless replica is removed later.
                Err(error) => unknown = Some(error.into()),
            }
        }
        let priority =
            if self.has_last_replica(view, info) { Priority::Exempt } else { Priority::Background };
        for node in self.possible_holders(view, info, listed_by) {
            match priority.scope(self.fetch_from(view, node, info, fence)).await {
                Ok(()) => {
                    self.counters.pulled_blobs.add(1);
                    self.counters.pulled_bytes.add(info.length);
                    if may_be_coded {
                        self.coding_bookmark.revisit(info.blob);
                        self.surplus_bookmark.revisit(info.blob);
                    }
                    return Ok(Fetched::Stored);
                }
                Err(Miss::Absent) => {}
                Err(Miss::Damaged(error)) => {
                    tracing::warn!(blob = ?info.blob, %node, %error, "found a damaged replica");
                    fetched = Fetched::Unreadable;
                }
                Err(Miss::Unreachable(error)) => unknown = Some(FetchError::Unreachable { node, error }),
                Err(Miss::Local(error)) => return Err(FetchError::Local(error)),
            }
        }
        if fetched == Fetched::Unreadable && may_arrive_late(view, info) {
            unknown.get_or_insert(FetchError::Unsettled);
        }
        unknown.map_or(Ok(fetched), Err)
    }

    /// Whether a blob that this node lacks is down to one of several replicas.
    fn has_last_replica(&self, view: &ClusterView, info: BlobInfo) -> bool {
        let is_left =
            |node: &&NodeId| **node != self.node && view.present(**node).is_some() && !self.is_silent(**node);
        view.placement_of(info.blob).is_some_and(|state| {
            state.replicas.len() > 1 && state.replicas.iter().filter(is_left).count() <= 1
        })
    }

    /// All other nodes that may have a blob, each once, in the order in which to ask them.
    fn possible_holders(&self, view: &ClusterView, info: BlobInfo, first: Option<NodeId>) -> Vec<NodeId> {
        let placed = view.placement_of(info.blob);
        let placed = placed.into_iter().flat_map(|state| state.replicas.iter().chain(&state.target));
        let mut holders = Vec::new();
        for node in first.iter().chain(placed).copied().chain(view.storage_nodes()) {
            if node != self.node && view.present(node).is_some() && !holders.contains(&node) {
                holders.push(node);
            }
        }
        holders
    }

    async fn fetch_from(
        &self,
        view: &ClusterView,
        node: NodeId,
        info: BlobInfo,
        fence: Fence,
    ) -> Result<(), Miss> {
        let storage = self.nodes.get(view, node).map_err(Miss::Unreachable)?;
        let range = ByteRange { first: 0, last: info.length.saturating_sub(1) };
        let reader = self.ask(node, storage.get(info.blob, range)).await.map_err(miss_of)?;
        self.rate_limit.take(info.length).await;
        let read_error = Arc::new(Mutex::new(None));
        let body = exactly(reader, info.length, Arc::clone(&read_error));
        match self.local.put(info.blob, fence, body).await {
            Ok(_) => Ok(()),
            Err(error) => {
                let read_error = read_error.lock().unwrap_or_else(PoisonError::into_inner).take();
                let Some(read_error) = read_error else { return Err(Miss::Local(error)) };
                self.nodes.health().note(node, &Err::<(), _>(read_error.clone()));
                Err(miss_of(read_error))
            }
        }
    }
}

/// Whether a write that began before the blob's group moved may still store it on one of the old replicas: one that is
/// there and has not fenced itself off.
fn may_arrive_late(view: &ClusterView, info: BlobInfo) -> bool {
    let Some(state) = view.placement_of(info.blob).filter(|state| state.moves()) else { return false };
    state.replicas.iter().any(|node| view.present(*node).is_some() && !state.fenced.contains(node))
}

fn miss_of(error: StorageError) -> Miss {
    match error {
        StorageError::NotFound => Miss::Absent,
        // A replica that is shorter than all others know the blob to be is damaged.
        StorageError::Corrupt(_) | StorageError::OutOfRange => Miss::Damaged(error),
        _ => Miss::Unreachable(error),
    }
}

/// The blob's bytes as a body that is complete or aborted, never short. `read_error` says why it was aborted.
pub(super) fn exactly(
    reader: BlobReader,
    length: u64,
    read_error: Arc<Mutex<Option<StorageError>>>,
) -> BlobBody {
    let pieces = futures::stream::unfold(Some((reader, length, read_error)), |state| async {
        let (mut reader, left, read_error) = state?;
        let next = within(PIECE_DEADLINE, async { reader.next().await.transpose() }).await;
        let error = match next {
            Ok(Some(piece)) => match left.checked_sub(piece.len() as u64) {
                Some(left) => return Some((Ok(piece), Some((reader, left, read_error)))),
                None => StorageError::Corrupt("the replica is longer than the blob".to_owned()),
            },
            Ok(None) if left == 0 => return None,
            Ok(None) => StorageError::Corrupt("the replica is shorter than the blob".to_owned()),
            Err(error) => error,
        };
        *read_error.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
        Some((Err(BodyAborted), None))
    });
    pieces.boxed()
}
