//! Replaces blobs of this node that a reader or the scrubber found damaged or missing.
//!
//! Reports are only hints, and are lost when the process ends. Each blob is examined again before it is replaced, and
//! damage that is not repaired is found again by scrubbing, by reading or by the audit.

use super::fetch::Fetched;
use super::task_context::{PIECE_DEADLINE, TaskContext, within};
use crate::damage::Damage;
use crate::view::ClusterView;
use esker_rpc::{BlobInfo, StorageError};
use esker_types::{BlobId, ByteRange};
use futures::StreamExt as _;
use std::collections::BTreeMap;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

/// Most blobs that wait to be examined. Further reports are dropped.
const PENDING_MAX: usize = 10_000;

/// What to do with a report after the blob was examined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Nothing is wrong any more, or nothing can be done.
    Close,
    /// Try again later.
    Retry,
}

/// Runs until it is dropped. Reports about other nodes' replicas are ignored, since those find their damage themselves.
/// A shard may be wrong without its node knowing, and any node can replace it.
pub(super) async fn run(context: &TaskContext, mut reports: mpsc::Receiver<Damage>) {
    // With the earliest time of the next try.
    let mut pending: BTreeMap<BlobId, Instant> = BTreeMap::new();
    loop {
        if pending.is_empty() {
            match reports.recv().await {
                Some(report) => note(context, &mut pending, report),
                // Nobody is left to report anything.
                None => return,
            }
        } else {
            // A new report also brings the next try for other replicas forward.
            match timeout(context.settings.repair_retry, reports.recv()).await {
                Ok(Some(report)) => note(context, &mut pending, report),
                Ok(None) => tokio::time::sleep(context.settings.repair_retry).await,
                Err(_) => {}
            }
        }
        while let Ok(report) = reports.try_recv() {
            note(context, &mut pending, report);
        }
        let mut left = BTreeMap::new();
        for (blob, due) in std::mem::take(&mut pending) {
            if Instant::now() < due {
                left.insert(blob, due);
            } else if context.repair_damage(blob).await == Verdict::Retry {
                // A try for a shard reads its whole stripe.
                let is_costly = blob.data.is_shard();
                left.insert(
                    blob,
                    if is_costly { Instant::now() + context.settings.repair_retry } else { due },
                );
            }
        }
        pending = left;
        context.counters.damage_pending.set(pending.len() as u64);
    }
}

fn note(context: &TaskContext, pending: &mut BTreeMap<BlobId, Instant>, Damage { node, blob }: Damage) {
    if (node == context.node || blob.data.is_shard()) && pending.len() < PENDING_MAX {
        pending.entry(blob).or_insert_with(Instant::now);
        context.counters.damage_pending.set(pending.len() as u64);
    }
}

impl TaskContext {
    /// Examines a blob, and replaces it if it is damaged or missing.
    async fn repair_damage(&self, blob: BlobId) -> Verdict {
        if blob.data.is_shard() {
            return self.repair_shard(blob.data).await;
        }
        let Some((view, _)) = self.placed_view() else { return Verdict::Retry };
        if view.placement_of(blob).is_none_or(|state| !state.names(self.node)) {
            return Verdict::Close;
        }
        let length = match self.length_of(&view, blob).await {
            Ok(Some(length)) => length,
            // All nodes answered, and none claims it. If this one still stores it, that corrupt replica is the last. Otherwise
            // it was deleted, or it is lost, which its readers will notice.
            Ok(None) => {
                let first_byte = self.local.get(blob, ByteRange { first: 0, last: 0 }).await.map(drop);
                if matches!(first_byte, Ok(()) | Err(StorageError::Corrupt(_))) {
                    self.note_unreadable(blob).await;
                }
                return Verdict::Close;
            }
            Err(error) => {
                tracing::info!(?blob, %error, "could not examine a damaged blob; trying again later");
                return Verdict::Retry;
            }
        };
        if self.is_intact(blob, length).await {
            return Verdict::Close;
        }
        let info = BlobInfo { blob, length };
        match self.fetch(&view, info, None).await {
            Ok(Fetched::Stored) => {
                tracing::info!(?blob, "replaced a damaged blob with another node's replica");
                self.counters.damage_repaired.add(1);
                Verdict::Close
            }
            Ok(Fetched::Coded) => Verdict::Close,
            Ok(Fetched::Gone | Fetched::Unreadable) => {
                self.note_unreadable(blob).await;
                Verdict::Close
            }
            Err(error) => {
                tracing::info!(?blob, %error, "could not replace a damaged blob; trying again later");
                Verdict::Retry
            }
        }
    }

    /// The blob's length, as another node tells it. This node's own word counts only if no other node has the blob.
    async fn length_of(&self, view: &ClusterView, blob: BlobId) -> Result<Option<u64>, StorageError> {
        let mut failure = None;
        for node in view.storage_nodes().into_iter().filter(|node| *node != self.node) {
            match self.stat(view, node, &[blob]).await {
                Ok(lengths) => {
                    if let Some(length) = lengths.into_iter().flatten().next() {
                        return Ok(Some(length));
                    }
                }
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            Some(error) => Err(error),
            None => Ok(self.local.stat(&[blob]).await?.into_iter().flatten().next()),
        }
    }

    /// Whether this node's replica has this length and can be read to the end.
    pub(super) async fn is_intact(&self, blob: BlobId, length: u64) -> bool {
        let range = ByteRange { first: 0, last: length.saturating_sub(1) };
        let Ok(mut reader) = self.local.get(blob, range).await else { return false };
        let mut left = length;
        loop {
            match within(PIECE_DEADLINE, async { reader.next().await.transpose() }).await {
                Ok(Some(piece)) => left = left.saturating_sub(piece.len() as u64),
                Ok(None) => return left == 0,
                Err(_) => return false,
            }
        }
    }
}
