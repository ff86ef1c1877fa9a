//! Reads every shard of a stripe for an operator, and has the damaged ones rebuilt.
//!
//! Scrubbing and the walk trust each node's own checksums and claims. This checks the bytes against the stripe's digests.

use super::{StripeRows, read_shard, stripe_of};
use crate::deadline::within;
use crate::nodes::StorageNodes;
use crate::store::no_view;
use crate::topology_watch::ViewHandle;
use crate::view::ClusterView;
use esker_index::records::StripeRecord;
use esker_rpc::{StorageError, StripeCondition, StripeOutcome, StripeTask};
use esker_types::{BlobId, NodeId};
use futures::future::join_all;
use std::sync::Arc;
use std::time::Duration;

/// For a node that has failed lately, so that one that hangs does not hold up every stripe for the full deadline.
const SUSPECT_DEADLINE: Duration = Duration::from_secs(5);

/// Verifies stripes.
pub(crate) struct Verifier {
    pub(crate) views: ViewHandle,
    pub(crate) nodes: Arc<StorageNodes>,
    pub(crate) rows: StripeRows,
}

/// What the nodes that answered have of a stripe.
struct Shards {
    intact: Vec<NodeId>,
    /// The numbers of the shards that are missing or corrupt.
    damaged: Vec<u8>,
    has_corrupt: bool,
}

impl Verifier {
    /// None if the blob is not coded, or no longer exists.
    pub(crate) async fn verify(&self, blob: BlobId) -> Result<Option<StripeCondition>, StorageError> {
        let mut row = self.row(blob).await?;
        let (mut was_corrupt, mut has_rebuilt) = (false, false);
        while let Some(seen) = row {
            let view = self.views.placed().await.map_err(no_view)?;
            let Shards { intact, damaged, has_corrupt } = self.read_all(&view, blob, &seen).await?;
            // The read has told the shard's node too, whose own repair may come first.
            was_corrupt |= has_corrupt;
            if intact.len() == seen.shards.len() {
                return Ok(Some(if was_corrupt || has_rebuilt {
                    StripeCondition::Repaired
                } else {
                    StripeCondition::Intact
                }));
            }
            let is_readable = intact.len() >= seen.code.data();
            // Once only: a disk that damages every new shard must not keep this from ending.
            if !damaged.is_empty() && !has_rebuilt {
                has_rebuilt = self.repair(&view, blob, &seen, &intact, damaged).await;
            }
            // Shards also go missing when their stripe is moved or deleted.
            row = self.row(blob).await?;
            if row.as_ref() == Some(&seen) {
                return Ok(Some(if is_readable {
                    StripeCondition::Degraded
                } else {
                    StripeCondition::Unreadable
                }));
            }
        }
        Ok(None)
    }

    async fn row(&self, blob: BlobId) -> Result<Option<StripeRecord>, StorageError> {
        self.rows.row(blob).await.map_err(|error| StorageError::Unavailable(error.to_string()))
    }

    async fn read_all(
        &self,
        view: &ClusterView,
        blob: BlobId,
        row: &StripeRecord,
    ) -> Result<Shards, StorageError> {
        let stripe = &stripe_of(blob, row)?;
        let reads = row.shards.iter().enumerate().map(|(number, shard)| async move {
            let read = read_shard(&self.nodes, view, *shard, stripe, number);
            match self.nodes.health().is_healthy(shard.node) {
                true => read.await.map(drop),
                false => within(SUSPECT_DEADLINE, read).await.map(drop),
            }
        });
        let results = join_all(reads).await;
        let has_corrupt = results.iter().any(|result| matches!(result, Err(StorageError::Corrupt(_))));
        let (mut intact, mut damaged) = (Vec::new(), Vec::new());
        for ((number, shard), result) in (0..).zip(&row.shards).zip(results) {
            match result {
                Ok(()) => intact.push(shard.node),
                Err(StorageError::NotFound | StorageError::Corrupt(_)) => damaged.push(number),
                Err(_) => {}
            }
        }
        Ok(Shards { intact, damaged, has_corrupt })
    }

    /// Has shards rebuilt, and returns whether they were.
    async fn repair(
        &self,
        view: &ClusterView,
        blob: BlobId,
        seen: &StripeRecord,
        intact: &[NodeId],
        replace: Vec<u8>,
    ) -> bool {
        let worker = intact.first().copied().unwrap_or(seen.shards[usize::from(replace[0])].node);
        let task = StripeTask::repair(blob, seen.clone(), replace);
        let outcome = async { self.nodes.worker(view, worker)?.change(vec![task]).await }.await;
        match outcome.as_deref() {
            Ok([StripeOutcome::Done]) => return true,
            Ok([StripeOutcome::Superseded]) => {}
            _ => tracing::warn!(?blob, ?outcome, "could not rebuild the damaged shards of a stripe"),
        }
        false
    }
}
