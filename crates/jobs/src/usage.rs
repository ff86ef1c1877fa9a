//! Counts what buckets hold that are older than the count: new ones are counted from their first object on.

use crate::job::{LeaderJob, Pause};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::CountUsage;
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::ListUsages;
use esker_rpc::Proposer;
use esker_types::{BucketId, FormatLevel, GroupId};
use futures::future::BoxFuture;
use std::time::Duration;

/// How many buckets are listed at a time.
const BUCKETS_PER_PAGE: usize = 100;

/// Counts the older buckets of a group.
pub(crate) struct Usage {
    pub(crate) group: GroupId,
    pub(crate) proposer: Proposer,
    pub(crate) interval: Duration,
    /// All are counted. New buckets are from the beginning.
    pub(crate) is_complete: bool,
}

impl LeaderJob for Usage {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(self.interval)
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            if self.is_complete || self.proposer.level(self.group) < FormatLevel::Three {
                return Ok(());
            }
            let mut after = None;
            loop {
                let query = ListUsages { after, limit: BUCKETS_PER_PAGE };
                let buckets = self.proposer.ask(self.group, query).await?;
                for (bucket, ..) in buckets.iter().filter(|(.., report)| !report.is_complete) {
                    self.count(*bucket).await?;
                }
                let Some((last, ..)) = buckets.last() else {
                    self.is_complete = true;
                    return Ok(());
                };
                after = Some(*last);
            }
        })
    }
}

impl Usage {
    async fn count(&self, bucket: BucketId) -> Result<(), Interrupted> {
        loop {
            match self.proposer.propose(self.group, CountUsage { bucket }.into()).await? {
                Ok(Done::Step(Step::More)) => {}
                Ok(_) => break,
                // It was removed.
                Err(Refusal::NoSuchBucket) => return Ok(()),
                Err(refusal) => return Err(refusal.into()),
            }
        }
        tracing::info!(bucket = bucket.0, "counted what a bucket holds");
        Ok(())
    }
}
