//! Garbage: data whose last user is gone. It is deleted on its nodes, then its entries are reclaimed.
//!
//! What may be deleted, the group itself answers, by a linearizable read. Neither the age of data nor what a storage
//! node believes is enough.
//!
//! Entries are worked off in batches: one call to each node that has some of the data, and one command for each batch. A node
//! that doesn't confirm gets rows that tell it what to delete later (scale 18). Below format level 5 its batch waits instead,
//! while the others continue, so that the nodes that are up free their space.
//!
//! Stripes are dropped when the group refuses to reclaim their data, so garbage without any costs nothing extra (erasure 16).

mod batches;

#[cfg(test)]
mod tests;

use crate::job::{LeaderJob, Pause};
use crate::telemetry::{GARBAGE_DEFERRED_BLOBS, GARBAGE_RECLAIMED_BYTES};
use batches::{BLOBS_MAX, Batch, batches};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::{CommandBody, DeferDeletions, DiscardStaged, DropStripes, ReclaimSteps};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{ListGarbage, ListGarbageAfter, ListStaged};
use esker_rpc::{BlobStore, Proposer, StorageError, Unconfirmed};
use esker_types::{BlobId, FormatLevel, GroupId, Timestamp};
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Entries that are read at a time.
const ENTRIES_PER_PAGE: usize = CommandBody::RECLAIM_STEPS_MAX;
/// Batches that may wait before the rest is left to the next round.
const WAITING_MAX: usize = 16;

/// Deletes a group's garbage.
pub(crate) struct Garbage {
    pub(crate) group: GroupId,
    pub(crate) proposer: Proposer,
    pub(crate) blobs: Arc<dyn BlobStore>,
    pub(crate) interval: Duration,
    /// How long deleted data stays for those who still read it.
    pub(crate) grace: Duration,
    /// How long staged data may go without progress before its upload counts as abandoned.
    pub(crate) orphan_age: Duration,
    /// The entry after which the next round begins; none for the oldest.
    pub(crate) resume: Option<u64>,
}

impl LeaderJob for Garbage {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(self.interval)
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            // A stale view only delays the collection of staged data.
            if view.erasure().ever_on {
                self.discard_abandoned().await?;
            }
            self.collect().await
        })
    }
}

/// What the group said to a batch whose deletions are confirmed or deferred.
enum Reclaimed {
    Done,
    TooEarly,
}

impl Garbage {
    fn ago(&self, age: Duration) -> Timestamp {
        let micros = u64::try_from(age.as_micros()).unwrap_or(u64::MAX);
        Timestamp(self.proposer.now().0.saturating_sub(micros))
    }

    /// Turns the staged data of abandoned uploads into garbage (erasure 37).
    async fn discard_abandoned(&self) -> Result<(), Interrupted> {
        let (before, limit) = (self.ago(self.orphan_age), CommandBody::STAGED_MAX);
        let mut after = None;
        loop {
            let data = self.proposer.ask(self.group, ListStaged { before, after, limit }).await?;
            let Some(last) = data.last() else { return Ok(()) };
            after = Some(*last);
            self.proposer.propose(self.group, DiscardStaged { data, before }.into()).await??;
        }
    }

    /// Collects until nothing is left, or until too many batches wait. The error is that of the last one that waits.
    pub(crate) async fn collect(&mut self) -> Result<(), Interrupted> {
        let (before, limit) = (self.ago(self.grace), ENTRIES_PER_PAGE);
        let (mut after, mut counted, mut waiting) = (self.resume, 0, None);
        'pages: loop {
            let work = match after {
                None => self.proposer.ask(self.group, ListGarbage { before, limit }).await?,
                Some(after) => {
                    self.proposer.ask(self.group, ListGarbageAfter { before, after, limit }).await?
                }
            };
            if work.is_empty() {
                break;
            }
            for batch in batches(work) {
                match self.reclaim(&batch).await {
                    // An entry of which there is more to do is read again.
                    Ok(Reclaimed::Done) => continue,
                    // Later entries are younger.
                    Ok(Reclaimed::TooEarly) => break 'pages,
                    Err(Interrupted::Storage(error)) => (after, waiting) = (batch.last(), Some(error)),
                    Err(error) => return Err(error),
                }
                (self.resume, counted) = (after, counted + 1);
                if counted == WAITING_MAX {
                    break 'pages;
                }
            }
        }
        if counted < WAITING_MAX {
            self.resume = None;
        }
        waiting.map_or(Ok(()), |error| Err(error.into()))
    }

    async fn reclaim(&self, batch: &Batch) -> Result<Reclaimed, Interrupted> {
        for Unconfirmed { node, blobs, error } in self.blobs.delete(&batch.blobs).await? {
            if self.proposer.level(self.group) < FormatLevel::Five {
                return Err(StorageError::Unavailable(format!("not deleted on node {node}: {error}")).into());
            }
            tracing::debug!(%node, %error, "a node did not confirm deletions, and will carry them out later");
            let data = BTreeSet::from_iter(blobs.iter().map(|blob| blob.data)).into_iter().collect();
            let defer = DeferDeletions { steps: batch.steps.clone(), node, data };
            self.proposer.propose(self.group, defer.into()).await??;
            metrics::counter!(GARBAGE_DEFERRED_BLOBS).increment(blobs.len() as u64);
        }
        loop {
            let body = ReclaimSteps { steps: batch.steps.clone() }.into();
            match self.proposer.propose(self.group, body).await? {
                Ok(Done::Step(_)) => {
                    metrics::counter!(GARBAGE_RECLAIMED_BYTES).increment(batch.bytes);
                    return Ok(Reclaimed::Done);
                }
                // This recurs only if a slow worker adds a stripe in the meantime.
                Err(Refusal::HasStripes) => self.drop_stripes(batch).await?,
                Err(Refusal::TooEarly) => return Ok(Reclaimed::TooEarly),
                Ok(_) => return Err(Interrupted::UnexpectedAnswer),
                Err(refusal) => return Err(Interrupted::Refused(refusal)),
            }
        }
    }

    /// Drops the batch's stripes. Their data has had its grace, so their shards are deleted at once.
    async fn drop_stripes(&self, batch: &Batch) -> Result<(), Interrupted> {
        let (mut from, mut blobs) = (None, Vec::new());
        loop {
            let body = DropStripes { steps: batch.steps.clone(), from }.into();
            let Done::StripesDropped { shards, next } = self.proposer.propose(self.group, body).await??
            else {
                return Err(Interrupted::UnexpectedAnswer);
            };
            blobs.extend(shards.into_iter().map(|(data, _)| BlobId { data, chunk: 0 }));
            // Each call costs the nodes a sync, so it takes the shards of several commands.
            let is_due = next.is_none() || blobs.len() + CommandBody::SHARDS_MAX > BLOBS_MAX;
            // The shards have a garbage entry of their own now, which covers any node that fails here.
            if is_due
                && !blobs.is_empty()
                && let Err(error) = self.blobs.delete(&std::mem::take(&mut blobs)).await
            {
                tracing::debug!(%error, "could not delete dropped shards; retrying later");
            }
            if next.is_none() {
                return Ok(());
            }
            from = next;
        }
    }
}
