//! Trims change feeds, expires their readers, and reports those that fall behind (changes 2).
//!
//! It is not paced: the more clients write, the more there is to trim.

use crate::job::{LeaderJob, Pause};
use crate::settings::FeedTiming;
use crate::telemetry::{FEED_CHANGES, FEED_READERS};
use async_trait::async_trait;
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::TrimFeed;
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{FeedStatus, ListFeeds, ReaderStatus};
use esker_index::records::ReaderState;
use esker_rpc::Proposer;
use esker_types::{BucketId, FormatLevel, GroupId, Timestamp};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Keeps the feeds of a group.
pub(crate) struct Feeds {
    group: GroupId,
    proposer: Proposer,
    timing: FeedTiming,
    /// What the last round found.
    survey: Survey,
    /// The last round left changes that are due.
    is_behind: bool,
}

/// All feeds of a group, as logs and metrics report them.
#[derive(Debug, Default)]
struct Survey {
    readers: BTreeMap<(BucketId, String), Health>,
    changes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    Active,
    /// Past half of its longest lag.
    Lagging,
    Expired,
}

#[async_trait]
impl LeaderJob for Feeds {
    fn name(&self) -> &'static str {
        "feeds"
    }

    fn group(&self) -> GroupId {
        self.group
    }

    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(if self.is_behind { Duration::ZERO } else { self.timing.interval })
    }

    async fn round(&mut self, _view: &ClusterView) -> Result<(), Interrupted> {
        self.is_behind = false;
        if self.proposer.level(self.group) < FormatLevel::Five {
            return Ok(());
        }
        let (feeds, now) = (self.list().await?, self.proposer.now());
        self.report(&feeds, now);
        let keep_seconds = self.timing.keep_seconds;
        let mut due: Vec<_> = feeds
            .into_iter()
            .filter(|feed| feed.needs_trim(now, keep_seconds))
            .map(|feed| feed.bucket)
            .collect();
        // The feeds take turns, and a long backlog is interrupted to look at the others again.
        let deadline = Instant::now() + self.timing.interval;
        while !due.is_empty() && !self.is_behind {
            due = self.trim_each(due).await?;
            self.is_behind = !due.is_empty() && Instant::now() >= deadline;
        }
        Ok(())
    }

    fn stand_by(&mut self) {
        self.is_behind = false;
        self.show(Survey::default());
    }
}

impl Feeds {
    pub(crate) fn new(group: GroupId, proposer: Proposer, timing: FeedTiming) -> Feeds {
        Feeds { group, proposer, timing, survey: Survey::default(), is_behind: false }
    }

    async fn list(&self) -> Result<Vec<FeedStatus>, Interrupted> {
        let (mut feeds, mut next) = (Vec::new(), Some(BucketId(0)));
        while let Some(from) = next {
            let (page, following) = self.proposer.ask(self.group, ListFeeds { from }).await?;
            feeds.extend(page);
            next = following;
        }
        Ok(feeds)
    }

    /// Proposes one step for each feed. Returns those that need another.
    async fn trim_each(&self, buckets: Vec<BucketId>) -> Result<Vec<BucketId>, Interrupted> {
        let mut unfinished = Vec::new();
        for bucket in buckets {
            let trim = TrimFeed { bucket, keep_seconds: self.timing.keep_seconds };
            match self.proposer.propose(self.group, trim.into()).await? {
                Ok(Done::Step(Step::More)) => unfinished.push(bucket),
                Ok(_) | Err(Refusal::NoSuchBucket) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Ok(unfinished)
    }

    /// Sets the gauges, and logs the readers that have begun to lag or have expired since the last round.
    fn report(&mut self, feeds: &[FeedStatus], now: Timestamp) {
        let mut survey = Survey::default();
        for feed in feeds {
            survey.changes += feed.end.sequence.0.saturating_sub(feed.start.sequence.0);
            for reader in &feed.readers {
                let (id, health) = ((feed.bucket, reader.name.clone()), Health::of(reader, now));
                if self.survey.readers.get(&id) != Some(&health) {
                    log(feed, reader, health);
                }
                survey.readers.insert(id, health);
            }
        }
        self.show(survey);
    }

    /// Moves the gauges by the difference, since the jobs of all groups and disks of a process share them.
    fn show(&mut self, survey: Survey) {
        let states = [(Health::Active, "active"), (Health::Lagging, "lagging"), (Health::Expired, "expired")];
        for (health, state) in states {
            let difference = survey.count(health) as f64 - self.survey.count(health) as f64;
            metrics::gauge!(FEED_READERS, "state" => state).increment(difference);
        }
        metrics::gauge!(FEED_CHANGES).increment(survey.changes as f64 - self.survey.changes as f64);
        self.survey = survey;
    }
}

impl Drop for Feeds {
    /// The node of a failed disk stops, but its process goes on.
    fn drop(&mut self) {
        self.show(Survey::default());
    }
}

impl Survey {
    fn count(&self, health: Health) -> usize {
        self.readers.values().filter(|found| **found == health).count()
    }
}

impl Health {
    fn of(reader: &ReaderStatus, now: Timestamp) -> Health {
        let half_millis = u64::from(reader.record.lag_seconds_max) * 1000 / 2;
        match (reader.record.state, reader.unread_since) {
            (ReaderState::Expired, _) => Health::Expired,
            (ReaderState::Active, Some(date)) if date.plus_millis(half_millis) <= now => Health::Lagging,
            (ReaderState::Active, _) => Health::Active,
        }
    }
}

fn log(feed: &FeedStatus, reader: &ReaderStatus, health: Health) {
    match health {
        Health::Active => {}
        Health::Lagging => tracing::warn!(
            bucket = %feed.name,
            reader = %reader.name,
            max_lag_seconds = reader.record.lag_seconds_max,
            "a reader of a change feed is past half of its longest lag"
        ),
        Health::Expired => tracing::warn!(
            bucket = %feed.name,
            reader = %reader.name,
            "a reader of a change feed has expired, and has missed changes"
        ),
    }
}

#[cfg(test)]
mod tests;
