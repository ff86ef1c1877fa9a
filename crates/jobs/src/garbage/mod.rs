//! Garbage: data whose last user is gone. It is deleted on every replica, then its entries are reclaimed.
//!
//! What may be deleted, the group itself answers, by a linearizable read. Neither the age of data nor what a storage
//! node believes is enough.
//!
//! Entries are worked off in batches: one call to each storage node and one command for each batch. If a node doesn't
//! confirm all of a batch, that batch waits while the others continue, so that the nodes that are up free their space.

mod batches;

#[cfg(test)]
mod tests;

use crate::job::{LeaderJob, Pause};
use crate::telemetry::GARBAGE_RECLAIMED_BYTES;
use async_trait::async_trait;
use batches::{Batch, batches};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::{CommandBody, ReclaimSteps};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{ListGarbage, ListGarbageAfter};
use esker_rpc::{BlobStore, Proposer};
use esker_types::{GroupId, Timestamp};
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
    /// The entry after which the next round begins; none for the oldest.
    pub(crate) resume: Option<u64>,
}

#[async_trait]
impl LeaderJob for Garbage {
    fn name(&self) -> &'static str {
        "garbage"
    }

    fn group(&self) -> GroupId {
        self.group
    }

    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(self.interval)
    }

    async fn round(&mut self, _view: &ClusterView) -> Result<(), Interrupted> {
        self.collect().await
    }
}

/// What the group said to a batch that is deleted everywhere.
enum Reclaimed {
    Done,
    TooEarly,
}

impl Garbage {
    /// Collects until nothing is left, or until too many batches wait. The error is that of the last one that waits.
    async fn collect(&mut self) -> Result<(), Interrupted> {
        let grace = u64::try_from(self.grace.as_micros()).unwrap_or(u64::MAX);
        let before = Timestamp(self.proposer.now().0.saturating_sub(grace));
        let mut waiting = Vec::new();
        loop {
            let limit = ENTRIES_PER_PAGE;
            let work = match self.resume {
                None => self.proposer.ask(self.group, ListGarbage { before, limit }).await?,
                Some(after) => {
                    self.proposer.ask(self.group, ListGarbageAfter { before, after, limit }).await?
                }
            };
            let mut early = work.is_empty();
            for batch in batches(work) {
                match self.reclaim(&batch).await {
                    // An entry of which there is more to do is read again.
                    Ok(Reclaimed::Done) => {}
                    Ok(Reclaimed::TooEarly) => early = true,
                    Err(Interrupted::Storage(error)) => {
                        self.resume = batch.last();
                        waiting.push(error);
                    }
                    Err(error) => return Err(error),
                }
                if early || waiting.len() == WAITING_MAX {
                    break;
                }
            }
            if early {
                // Later entries are younger.
                self.resume = None;
            }
            if early || waiting.len() == WAITING_MAX {
                return waiting.pop().map_or(Ok(()), |error| Err(error.into()));
            }
        }
    }

    async fn reclaim(&self, batch: &Batch) -> Result<Reclaimed, Interrupted> {
        self.blobs.delete(&batch.blobs).await?;
        let body = ReclaimSteps { steps: batch.steps.clone() }.into();
        match self.proposer.propose(self.group, body).await? {
            Ok(Done::Step(_)) => {
                metrics::counter!(GARBAGE_RECLAIMED_BYTES).increment(batch.bytes);
                Ok(Reclaimed::Done)
            }
            Err(Refusal::TooEarly) => Ok(Reclaimed::TooEarly),
            Ok(_) => Err(Interrupted::UnexpectedAnswer),
            Err(refusal) => Err(Interrupted::Refused(refusal)),
        }
    }
}
