//! Notes once a day how much each bucket holds.

use crate::job::{LeaderJob, Pause};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::SampleUsage;
use esker_index::outcome::Refusal;
use esker_index::query::ListUsages;
use esker_rpc::Proposer;
use esker_s3::lifecycle::Calendar;
use esker_types::{FormatLevel, GroupId, Timestamp};
use futures::future::BoxFuture;
use std::time::Duration;

/// How many buckets are listed at a time.
const BUCKETS_PER_PAGE: usize = 100;

/// Samples the buckets of a group.
pub(crate) struct UsageHistory {
    pub(crate) group: GroupId,
    pub(crate) proposer: Proposer,
    pub(crate) interval: Duration,
    pub(crate) calendar: Calendar,
    /// When the next samples are taken; none until this node has led.
    pub(crate) due: Option<Timestamp>,
}

impl LeaderJob for UsageHistory {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(self.interval)
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let (now, day_micros) = (self.proposer.now(), self.calendar.day_micros());
            // A new leader waits an hour: it has more urgent work, and the one before it has probably taken today's samples.
            let due = *self.due.get_or_insert(Timestamp(now.0 + day_micros / 24));
            // A round that is over a day away was planned before the time was set back.
            let is_early = now < due && due.0 <= now.0 + day_micros;
            if is_early || self.proposer.level(self.group) < FormatLevel::Four {
                return Ok(());
            }
            let day = Timestamp(now.0 - now.0 % day_micros);
            let mut after = None;
            loop {
                let query = ListUsages { after, limit: BUCKETS_PER_PAGE };
                let buckets = self.proposer.ask(self.group, query).await?;
                let Some((last, ..)) = buckets.last() else { break };
                after = Some(*last);
                for (bucket, ..) in buckets.iter().filter(|(.., report)| report.is_complete) {
                    match self
                        .proposer
                        .propose(self.group, SampleUsage { bucket: *bucket, day }.into())
                        .await?
                    {
                        Ok(_) | Err(Refusal::NoSuchBucket) => {}
                        Err(refusal) => return Err(refusal.into()),
                    }
                }
            }
            self.due = Some(Timestamp(day.0 + day_micros));
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_cluster::topology::Topology;
    use esker_env::Clock as _;
    use esker_index::query::GetUsageHistory;
    use esker_rpc::testing::{MemoryMetadata, sample};
    use esker_types::BucketId;
    use std::sync::Arc;

    #[tokio::test]
    async fn only_a_round_that_was_planned_during_a_jump_is_brought_forward() {
        let (clock, group, bucket) = (sample::clock(), GroupId::DIRECTORY, BucketId(1));
        let metadata = Arc::new(MemoryMetadata::new(clock.clone()));
        metadata.raise_level_to(FormatLevel::NEWEST);
        metadata.apply(group, sample::open_bucket(bucket, "bucket").into()).expect("it is created");
        let proposer = sample::proposer(metadata, clock.clone());
        let (interval, calendar) = (Duration::ZERO, Calendar::default());
        let mut job = UsageHistory { group, proposer, interval, calendar, due: None };
        for (hours, samples) in [(24, 0), (25, 1)] {
            job.due = Some(clock.now().plus_millis(hours * 3_600_000));
            job.round(&ClusterView::new(Topology::default())).await.expect("the round succeeds");
            let history = job.proposer.ask(group, GetUsageHistory { bucket }).await.expect("it answers");
            assert_eq!(history.0.len(), samples);
        }
    }
}
