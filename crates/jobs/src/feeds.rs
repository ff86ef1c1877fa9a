//! Trims change feeds, expires their readers, and reports those that fall behind (changes 2).
//!
//! It is not paced: the more clients write, the more there is to trim.

use crate::job::{LeaderJob, Pause};
use crate::max_gauge::MaxGauge;
use crate::mirrors;
use crate::settings::FeedTiming;
use crate::telemetry::{
    DELIVERIES, DELIVERY_GAPS_TOTAL, DELIVERY_LAG_SECONDS, FEED_CHANGES, FEED_READERS, MIRROR_LAG_SECONDS,
    MIRRORS,
};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::clock::{age_seconds, is_future};
use esker_index::command::{ChangeDelivery, DeliveryChange, TrimFeed};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{
    DeliveryStatus, FeedStatus, GetRestored, ListDeliveries, ListFeeds, ListMirrors, MirrorStatus,
    ReaderStatus,
};
use esker_index::records::{MirrorStage, ReaderRecord, ReaderState};
use esker_rpc::Proposer;
use esker_types::{BucketId, FormatLevel, GroupId, Timestamp};
use futures::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

static DELIVERY_LAG: MaxGauge = MaxGauge::new(DELIVERY_LAG_SECONDS);
static MIRROR_LAG: MaxGauge = MaxGauge::new(MIRROR_LAG_SECONDS);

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
    /// How many deliveries are in each state.
    deliveries: BTreeMap<&'static str, u32>,
    delivery_lag_seconds: u64,
    /// How many mirrors are in each state.
    mirrors: BTreeMap<String, u32>,
    mirror_lag_seconds: u64,
    /// The buckets that may have a second primary.
    split: BTreeSet<BucketId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    Active,
    /// Past half of its longest lag.
    Lagging,
    /// Its first unread change is dated in the future, so it may be behind by any time.
    LagUnknown,
    Expired,
}

impl LeaderJob for Feeds {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(if self.is_behind { Duration::ZERO } else { self.timing.interval })
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            self.is_behind = false;
            if self.proposer.level(self.group) < FormatLevel::Five {
                return Ok(());
            }
            let (feeds, now) = (self.list().await?, self.proposer.now());
            let deliveries = self.proposer.ask(self.group, ListDeliveries { only_due: false }).await?;
            let mirrors = self.proposer.ask(self.group, ListMirrors {}).await?;
            self.report(&feeds, &deliveries, &mirrors, now);
            self.cancel_abandoned(deliveries).await?;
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
        })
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

    /// A delivery that is ending removes itself when it is claimed too late. Nobody claims a paused one, which would keep the
    /// rows of a deleted bucket for ever.
    async fn cancel_abandoned(&self, deliveries: Vec<DeliveryStatus>) -> Result<(), Interrupted> {
        let lag_millis = u64::from(ReaderRecord::LAG_SECONDS_DEFAULT) * 1000;
        for status in deliveries.into_iter().filter(|status| status.is_paused && status.is_ending) {
            let now = self.proposer.expiry_time(self.group).await?;
            if status.position.is_none()
                || status.unread_since.is_some_and(|since| since.plus_millis(lag_millis) <= now)
                    && !self.has_restored_backlog(&status).await?
            {
                let cancel = ChangeDelivery {
                    bucket: status.bucket,
                    target: status.target,
                    change: DeliveryChange::Cancel,
                };
                if self.proposer.propose(self.group, cancel.into()).await?.is_ok() {
                    metrics::counter!(DELIVERY_GAPS_TOTAL).increment(1);
                    tracing::warn!(bucket = %status.name, "a paused delivery has expired, and has missed events");
                }
            }
        }
        Ok(())
    }

    /// Trimming decides when events from a backup expire.
    async fn has_restored_backlog(&self, status: &DeliveryStatus) -> Result<bool, Interrupted> {
        if self.proposer.level(self.group) < FormatLevel::Six {
            return Ok(false);
        }
        let restored = self.proposer.ask(self.group, GetRestored { bucket: status.bucket }).await?;
        Ok(restored
            .zip(status.position)
            .is_some_and(|(restored, at)| restored.has_backlog_after(at.sequence)))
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
    fn report(
        &mut self,
        feeds: &[FeedStatus],
        deliveries: &[DeliveryStatus],
        mirrors: &[MirrorStatus],
        now: Timestamp,
    ) {
        let mut survey = Survey::default();
        // It counts from 1970, so that alerts fire.
        let unknown_lag_seconds = now.millis() / 1000;
        for mirror in mirrors.iter().filter(|mirror| mirror.record.warnings.is_split()) {
            *survey.mirrors.entry("split".to_owned()).or_default() += 1;
            survey.split.insert(mirror.bucket);
            if !self.survey.split.contains(&mirror.bucket) {
                mirrors::warnings(mirror).iter().for_each(|warning| tracing::warn!("{}", warning.message));
            }
        }
        for mirror in mirrors {
            *survey.mirrors.entry(mirrors::state(mirror).to_string()).or_default() += 1;
            if mirror.record.link.as_ref().is_some_and(|link| link.stage == MirrorStage::Open) {
                let lag_seconds = mirrors::as_of(mirror, now)
                    .and_then(|as_of| age_seconds(as_of, now))
                    .unwrap_or(unknown_lag_seconds);
                survey.mirror_lag_seconds = survey.mirror_lag_seconds.max(lag_seconds);
            }
        }
        for delivery in deliveries {
            let state = match delivery.error {
                _ if delivery.is_paused => "paused",
                Some(_) => "failing",
                None => "active",
            };
            *survey.deliveries.entry(state).or_default() += 1;
            let lag_seconds = delivery.lag_seconds(now).unwrap_or(unknown_lag_seconds);
            survey.delivery_lag_seconds = survey.delivery_lag_seconds.max(lag_seconds);
        }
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

    /// Replaces this job's share of the gauges, since the jobs of all groups and disks of a process share them.
    fn show(&mut self, survey: Survey) {
        let states = [(Health::Active, "active"), (Health::Lagging, "lagging"), (Health::Expired, "expired")];
        for (health, state) in states {
            let difference = survey.count(health) as f64 - self.survey.count(health) as f64;
            metrics::gauge!(FEED_READERS, "state" => state).increment(difference);
        }
        metrics::gauge!(FEED_CHANGES).increment(survey.changes as f64 - self.survey.changes as f64);
        for state in ["active", "failing", "paused"] {
            let count = |survey: &Survey| f64::from(survey.deliveries.get(state).copied().unwrap_or(0));
            metrics::gauge!(DELIVERIES, "state" => state).increment(count(&survey) - count(&self.survey));
        }
        DELIVERY_LAG.replace(self.survey.delivery_lag_seconds, survey.delivery_lag_seconds);
        for state in ["filling", "following", "failing", "paused", "split"] {
            let count = |survey: &Survey| f64::from(survey.mirrors.get(state).copied().unwrap_or(0));
            metrics::gauge!(MIRRORS, "state" => state).increment(count(&survey) - count(&self.survey));
        }
        MIRROR_LAG.replace(self.survey.mirror_lag_seconds, survey.mirror_lag_seconds);
        self.survey = survey;
    }
}

impl Survey {
    fn count(&self, health: Health) -> usize {
        self.readers.values().filter(|found| found.shown() == health).count()
    }
}

impl Health {
    fn of(reader: &ReaderStatus, now: Timestamp) -> Health {
        let half_millis = u64::from(reader.record.lag_seconds_max) * 1000 / 2;
        match (reader.record.state, reader.unread_since) {
            (ReaderState::Expired, _) => Health::Expired,
            (ReaderState::Active, Some(date)) if is_future(date, now) => Health::LagUnknown,
            (ReaderState::Active, Some(date))
                if reader.record.expires_at(date) <= now.plus_millis(half_millis) =>
            {
                Health::Lagging
            }
            (ReaderState::Active, _) => Health::Active,
        }
    }

    /// The state that the gauge counts it in.
    fn shown(self) -> Health {
        if self == Health::LagUnknown { Health::Lagging } else { self }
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
        Health::LagUnknown => tracing::warn!(
            bucket = %feed.name,
            reader = %reader.name,
            "a reader of a change feed has unread changes that are dated in the future, so its lag is unknown; see docs/clocks.md"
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
