//! Replaces replicas whose checksums are right and whose bytes are wrong.
//!
//! Such a replica was changed before its node computed the checksums, or by somebody who computed them again. Only a reader
//! that has the data's key can tell, so the node can't repair it by itself: the reader deletes it and stores the right bytes.
//! If the reader dies in between, the replica is missing, which the node notices when it compares itself with the others.
//!
//! A coded blob is joined from its shards instead, and its replicas are only the fallback.

use crate::nodes::StorageNodes;
use crate::store::no_view;
use crate::stripe::{ROW_CHANGES_MAX, RowCache, StripeRecoverer, row_keeps_changing, verdict, view_for};
use crate::telemetry::REPLICAS_REPLACED_TOTAL;
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use bytes::{Bytes, BytesMut};
use esker_rpc::{BlobCheck, BlobInfo, StorageError};
use esker_types::{BlobId, ByteRange, NodeId};
use futures::{StreamExt as _, TryStreamExt as _};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tracing::Instrument as _;

/// Largest piece that is handed to a storage node, in bytes.
const PIECE_BYTES: usize = 256 << 10;

/// Finds the right replica of a blob, and replaces the wrong ones.
#[derive(Clone)]
pub(crate) struct Recoverer {
    views: ViewHandle,
    nodes: Arc<StorageNodes>,
    rows: RowCache,
    stripes: StripeRecoverer,
    /// For reading or replacing one replica, and for waiting for the turn.
    deadline: Duration,
    /// One blob at a time, since whole replicas are held in memory.
    turn: Arc<Semaphore>,
}

impl Recoverer {
    pub(crate) fn new(
        views: ViewHandle,
        nodes: Arc<StorageNodes>,
        rows: RowCache,
        deadline: Duration,
    ) -> Recoverer {
        let stripes = StripeRecoverer::new(Arc::clone(&nodes));
        Recoverer { views, nodes, rows, stripes, deadline, turn: Arc::new(Semaphore::new(1)) }
    }

    pub(crate) async fn recover(
        &self,
        blob: BlobId,
        length: u64,
        check: BlobCheck,
    ) -> Result<Bytes, StorageError> {
        let Ok(Ok(turn)) = timeout(self.deadline, Arc::clone(&self.turn).acquire_owned()).await else {
            return Err(StorageError::Unavailable("other blobs are being recovered".to_owned()));
        };
        let this = self.clone();
        // In a task, so that a client that goes away does not end it between a deletion and its put.
        let task = async move {
            let _turn = turn;
            let (right, wrong) = this.find(blob, length, &check).await?;
            for node in wrong {
                match this.in_time(this.replace(node, blob, &right)).await {
                    Ok(()) => {
                        metrics::counter!(REPLICAS_REPLACED_TOTAL).increment(1);
                        tracing::warn!(%node, ?blob, "replaced a replica that had wrong bytes");
                    }
                    Err(error) => tracing::warn!(%node, ?blob, %error, "could not replace a wrong replica"),
                }
            }
            Ok(right)
        };
        tokio::spawn(task.in_current_span()).await?
    }

    /// The blob's right bytes, and the nodes that have wrong replicas. Follows the row as a read does (erasure 18).
    async fn find(
        &self,
        blob: BlobId,
        length: u64,
        check: &BlobCheck,
    ) -> Result<(Bytes, Vec<NodeId>), StorageError> {
        let view = self.views.placed().await.map_err(no_view)?;
        let mut row = self.rows.hint(&view, BlobInfo { blob, length }).await;
        for _ in 0..=ROW_CHANGES_MAX {
            let mut shards_error = None;
            if let Some(record) = row.as_deref() {
                let view = view_for(&self.views, Some(record)).await?;
                match self.stripes.recover(&view, blob, record, check).await {
                    Ok(right) => {
                        // The repair is about to change the row.
                        self.rows.expire(blob);
                        return Ok((right, Vec::new()));
                    }
                    Err(error) => shards_error = Some(error),
                }
            }
            let replicas_error = match self.compare(blob, length, check).await {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            let current = self.rows.refresh(blob).await?;
            if current == row {
                return Err(verdict(shards_error, replicas_error));
            }
            row = current;
        }
        Err(row_keeps_changing())
    }

    /// The bytes of a right replica, and the nodes that have others.
    async fn compare(
        &self,
        blob: BlobId,
        length: u64,
        check: &BlobCheck,
    ) -> Result<(Bytes, Vec<NodeId>), StorageError> {
        let view = self.views.placed().await.map_err(no_view)?;
        let state = view.placement_of(blob).ok_or(StorageError::NotFound)?;
        let mut nodes = state.replicas.clone();
        nodes.extend(state.target.iter().filter(|node| !state.replicas.contains(node)));
        let (mut right, mut wrong) = (None, Vec::new());
        let mut failure = StorageError::Corrupt("no replica has the right bytes".to_owned());
        for node in nodes {
            match self.in_time(self.read(&view, node, blob, length)).await {
                Ok(bytes) if bytes.len() as u64 == length && check(bytes.clone()) => right = Some(bytes),
                Ok(_) | Err(StorageError::OutOfRange) => wrong.push(node),
                Err(error @ StorageError::Unavailable(_)) => failure = error,
                // A node repairs by itself what it knows to be damaged or missing.
                Err(_) => {}
            }
        }
        Ok((right.ok_or(failure)?, wrong))
    }

    async fn read(
        &self,
        view: &ClusterView,
        node: NodeId,
        blob: BlobId,
        length: u64,
    ) -> Result<Bytes, StorageError> {
        let range = ByteRange::whole(length).ok_or(StorageError::OutOfRange)?;
        let mut reader = self.nodes.get(view, node)?.get(blob, range).await?;
        let mut bytes = BytesMut::new();
        while (bytes.len() as u64) < length
            && let Some(piece) = reader.try_next().await?
        {
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes.freeze())
    }

    async fn replace(&self, node: NodeId, blob: BlobId, right: &Bytes) -> Result<(), StorageError> {
        let view = self.views.refresh().await.map_err(no_view)?;
        // A move relies on what nodes list, so the next reader after it does the repair.
        let is_settled = view.placement_of(blob).is_some_and(|state| !state.moves() && state.names(node));
        let Some(fence) = view.fence_of(blob).filter(|_| is_settled) else {
            return Err(StorageError::Unavailable("its placement group is moving".to_owned()));
        };
        let pieces: Vec<_> = right.chunks(PIECE_BYTES).map(|piece| Ok(right.slice_ref(piece))).collect();
        let storage = self.nodes.get(&view, node)?;
        storage.delete(&[blob]).await?;
        storage.put(blob, fence, futures::stream::iter(pieces).boxed()).await.map(drop)
    }

    async fn in_time<T>(
        &self,
        work: impl Future<Output = Result<T, StorageError>>,
    ) -> Result<T, StorageError> {
        let late = |_| StorageError::Unavailable("the node did not answer in time".to_owned());
        timeout(self.deadline, work).await.map_err(late)?
    }
}
