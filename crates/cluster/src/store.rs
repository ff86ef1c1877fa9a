//! The cluster's blobs, as the other roles use them.

use crate::damage::DamageSink;
use crate::deadline::within;
use crate::delete::delete;
use crate::nodes::StorageNodes;
use crate::read::{ReadOptions, Reader};
use crate::recover::Recoverer;
use crate::replay_body::{ReplayBody, ReplayLimits};
use crate::stripe::{RowCache, StripeRows, Verifier};
use crate::telemetry::{PUTS_STALE_TOTAL, REPLICAS_LATE_TOTAL};
use crate::topology_watch::{ViewError, ViewHandle};
use crate::view::ClusterView;
use crate::write::arrival::{Arrival, Form};
use crate::write::{ErasureMemory, WriteOptions, Writer};
use async_trait::async_trait;
use bytes::Bytes;
use esker_index::records::StripeRecord;
use esker_rpc::{
    BlobBody, BlobCheck, BlobInfo, BlobReader, BlobStore, Proposer, PutHint, Redundancy, StorageError,
    StoredBlob, StripeCondition, Unconfirmed,
};
use esker_types::{BlobId, ByteRange};
use futures::future::try_join_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// How often a write is tried if the blob's placement group keeps moving.
const ATTEMPTS_MAX: usize = 3;
const PROBE_DEADLINE: Duration = Duration::from_secs(5);

/// Deadlines and limits.
#[derive(Clone, Copy, Debug, Default)]
pub struct StoreOptions {
    /// Of writes.
    pub write: WriteOptions,
    /// Of reads.
    pub read: ReadOptions,
}

/// Stores each blob on several nodes.
pub struct ReplicatedStore {
    views: ViewHandle,
    rows: StripeRows,
    writer: Writer,
    /// Gives up no replica that still makes progress.
    patient_writer: Writer,
    arrival: Arrival,
    replay_limits: ReplayLimits,
    reader: Reader,
    recoverer: Recoverer,
    nodes: Arc<StorageNodes>,
    verifier: Verifier,
}

impl ReplicatedStore {
    /// A store over these nodes.
    pub fn new(
        proposer: Proposer,
        views: ViewHandle,
        nodes: Arc<StorageNodes>,
        damage: DamageSink,
        options: StoreOptions,
    ) -> ReplicatedStore {
        let lingering = Arc::new(Semaphore::new(options.write.lingering_max));
        let replay_limits = ReplayLimits {
            each_max: options.write.kept_bytes_max,
            all: Arc::new(Semaphore::new(options.write.kept_bytes_total)),
        };
        let stall = options.write.stall;
        let rows = StripeRows::new(proposer.clone());
        let cache = RowCache::new(rows.clone());
        ReplicatedStore {
            verifier: Verifier { views: views.clone(), nodes: Arc::clone(&nodes), rows: rows.clone() },
            replay_limits,
            arrival: Arrival::new(proposer, views.clone(), Arc::clone(&nodes), options.write),
            patient_writer: Writer {
                options: WriteOptions { late_after: stall, spare_stall: stall, ..options.write },
                nodes: Arc::clone(&nodes),
                lingering: Arc::clone(&lingering),
                reports_departed: true,
            },
            writer: Writer {
                options: options.write,
                nodes: Arc::clone(&nodes),
                lingering,
                reports_departed: false,
            },
            reader: Reader::new(views.clone(), Arc::clone(&nodes), cache.clone(), damage, options.read),
            recoverer: Recoverer::new(views.clone(), Arc::clone(&nodes), cache, options.read.stall),
            nodes,
            rows,
            views,
        }
    }

    /// The stripe rows of this store's blobs.
    pub fn stripe_rows(&self) -> &StripeRows {
        &self.rows
    }

    /// Codes uploads in this memory instead of a pool of its own. All stores of a process should share one.
    #[must_use]
    pub fn with_erasure_memory(mut self, memory: ErasureMemory) -> ReplicatedStore {
        self.arrival.memory = memory;
        self
    }

    /// Stores a blob on its write quorum.
    async fn replicate(
        &self,
        writer: &Writer,
        mut view: Arc<ClusterView>,
        blob: BlobId,
        body: BlobBody,
    ) -> Result<StoredBlob, StorageError> {
        let mut body = ReplayBody::new(body, self.replay_limits.clone());
        let mut attempts = 1;
        loop {
            match writer.write(&view, blob, &mut body).await {
                Ok(stored) => {
                    metrics::counter!(REPLICAS_LATE_TOTAL).increment(stored.late.len() as u64);
                    return Ok(stored);
                }
                Err(StorageError::Stale(epoch)) => {
                    metrics::counter!(PUTS_STALE_TOTAL).increment(1);
                    // Even if this write fails, the next one then finds the new view.
                    let newer = self.views.refresh().await.map_err(no_view)?;
                    // After a split, the epoch may be that of the half that the blob is not in.
                    let caught_up = newer.group_of(blob) != view.group_of(blob)
                        || newer.placement_of(blob).is_some_and(|state| state.epoch >= epoch);
                    if attempts == ATTEMPTS_MAX || !caught_up || !body.rewind() {
                        return Err(StorageError::Stale(epoch));
                    }
                    attempts += 1;
                    view = newer;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

#[async_trait]
impl BlobStore for ReplicatedStore {
    async fn put(&self, blob: BlobId, hint: PutHint, body: BlobBody) -> Result<StoredBlob, StorageError> {
        let view = self.views.placed().await.map_err(no_view)?;
        let writer = if hint.awaits_all { &self.patient_writer } else { &self.writer };
        let Some(code) = self.arrival.code_for(&view, blob, &hint) else {
            return self.replicate(writer, view, blob, body).await;
        };
        // In a box, so that it does not enlarge the puts of small blobs.
        match Box::pin(self.arrival.write(blob, code, hint, body)).await? {
            Form::Stripe(stripe) => {
                Ok(StoredBlob { length: stripe.record.length, late: Vec::new(), stripe: Some(stripe) })
            }
            Form::Replicas(body, reason) => {
                let view = self.views.placed().await.map_err(no_view)?;
                let stored = self.replicate(writer, view, blob, body).await?;
                if let Some(reason) = reason {
                    reason.count(stored.length);
                }
                Ok(stored)
            }
        }
    }

    async fn redundancy(&self) -> Result<Redundancy, StorageError> {
        let view = self.views.placed().await.map_err(no_view)?;
        let replicas = view.placements().first().map_or(1, |state| state.replicas.len() as u64);
        Ok(Redundancy { replicas, code: view.code() })
    }

    async fn confirm_nodes(&self) -> Result<(), StorageError> {
        let view = &self.views.placed().await.map_err(no_view)?;
        let named: BTreeSet<_> = view.placements().iter().flat_map(|state| &state.replicas).collect();
        let ask = |&node| async move {
            let answer = within(PROBE_DEADLINE, async { self.nodes.get(view, node)?.stat(&[]).await }).await;
            answer.map_err(|_| StorageError::Unavailable(format!("node {node} is away")))
        };
        try_join_all(named.into_iter().map(ask)).await.map(drop)
    }

    async fn confirm(&self, blob: BlobId, stripe: &StripeRecord) -> Result<(), StorageError> {
        self.arrival.confirm(blob, stripe).await
    }

    async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError> {
        self.reader.get(blob, range).await
    }

    async fn recover(&self, blob: BlobId, length: u64, check: BlobCheck) -> Result<Bytes, StorageError> {
        self.recoverer.recover(blob, length, check).await
    }

    async fn verify(&self, blob: BlobId) -> Result<Option<StripeCondition>, StorageError> {
        self.verifier.verify(blob).await
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError> {
        let view = self.views.placed().await.map_err(no_view)?;
        Ok(delete(&self.nodes, &view, blobs).await)
    }
}

/// The error of a request that could not get a view.
pub(crate) fn no_view(error: ViewError) -> StorageError {
    StorageError::Unavailable(error.to_string())
}
