//! Lifecycle rules: removes what they say, bucket by bucket.
//!
//! A walk over all versions of a bucket leaves in a row when the first of those that it saw is due. Until then, or until what
//! was written since can be due, the bucket is left alone however many versions it has ([`schedule`]). A walk takes turns with
//! those over other buckets, and goes on at a stored position after a crash or an election.
//!
//! What goes is decided by [`plan`], which has no IO. Each command names what it was decided by, and the group decides again: a
//! write, an undelete, a lock or a changed rule in between wins.

mod plan;
mod schedule;
mod walk;

#[cfg(test)]
mod tests;

use crate::job::{LeaderJob, Pause};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::clock::is_future;
use esker_index::query::{LifecycleBucket, ListLifecycleBuckets};
use esker_rpc::Proposer;
use esker_s3::lifecycle::{Calendar, LifecycleConfiguration};
use esker_types::{FormatLevel, GroupId, Timestamp};
use futures::future::BoxFuture;
use std::time::Duration;
use walk::{Turn, Walk};

/// Buckets that are asked for at a time.
const BUCKETS_PER_QUERY: usize = 100;

/// Applies a group's lifecycle rules.
pub(crate) struct Lifecycle {
    pub(crate) group: GroupId,
    pub(crate) proposer: Proposer,
    pub(crate) interval: Duration,
    pub(crate) calendar: Calendar,
    pub(crate) steps: Steps,
    /// Whether a walk has to go on in the next round.
    pub(crate) is_behind: bool,
}

/// How far a walk goes at a time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Steps {
    /// Versions or uploads that are read at once.
    pub(crate) page: usize,
    /// Pages of one turn, after which other buckets have theirs.
    pub(crate) pages_per_turn: usize,
}

impl Default for Steps {
    fn default() -> Steps {
        Steps { page: 1_000, pages_per_turn: 100 }
    }
}

impl LeaderJob for Lifecycle {
    fn pause(&self, _view: &ClusterView) -> Pause {
        // Tests have short days.
        let quarter = Duration::from_micros(self.calendar.day_micros() / 4);
        let goes_on = self.is_behind && self.proposer.leads(self.group);
        Pause::Interval(if goes_on { Duration::ZERO } else { self.interval.min(quarter) })
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            self.is_behind = false;
            if self.proposer.level(self.group) < FormatLevel::Three {
                return Ok(());
            }
            let (mut after, mut failed) = (None, None);
            loop {
                let query = ListLifecycleBuckets { after, limit: BUCKETS_PER_QUERY };
                let buckets = self.proposer.ask(self.group, query).await?;
                let Some(last) = buckets.last() else { return failed.map_or(Ok(()), Err) };
                after = Some(last.bucket);
                let now = self.proposer.expiry_time(self.group).await?;
                for bucket in buckets {
                    // The others don't wait for one that fails.
                    failed = self.tend(bucket, now).await.err().or(failed);
                }
            }
        })
    }
}

impl Lifecycle {
    /// Looks through a bucket if it is time, for one turn at most. `now` is the expiry time.
    async fn tend(&mut self, bucket: LifecycleBucket, now: Timestamp) -> Result<(), Interrupted> {
        let rules =
            LifecycleConfiguration::from_stored(&bucket.rules).ok_or(Interrupted::UnexpectedAnswer)?;
        let next_walk = schedule::next_walk(&bucket, &rules, self.calendar);
        let is_misdated = bucket.walk.as_ref().is_some_and(|walk| is_future(walk.began, now));
        if !is_misdated && next_walk.is_none_or(|at| at > now) {
            return Ok(());
        }
        let turn = Walk::new(self, &bucket, &rules, now).take_turn().await?;
        self.is_behind |= turn == Turn::Unfinished;
        Ok(())
    }
}
