//! The upkeep of snapshots: takes scheduled ones, drops expired ones, releases kept versions, and discards forks that are over
//! (snapshots 6, 9, 14). The index decides each of these again, so a stale survey does no harm.
//!
//! It is not paced: the more clients remove, the more there is to release.

use crate::job::{LeaderJob, Pause};
use crate::telemetry::{SNAPSHOT_KEPT_BYTES, SNAPSHOT_PINS, SNAPSHOT_SCHEDULES};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::{ChangeSnapshots, DiscardFork, ReleaseKept, RemoveBucket, SnapshotChange};
use esker_index::outcome::{Done, Outcome, Refusal, Step};
use esker_index::query::{ListIdentities, PlanRelease, SnapshotStatus, SurveySnapshots};
use esker_objects::authorize::author_row;
use esker_rpc::Proposer;
use esker_s3::times::format_amz_date;
use esker_types::{BucketId, FormatLevel, GroupId, SnapshotName, Timestamp};
use futures::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Keeps the snapshots of a group.
pub(crate) struct Snapshots {
    group: GroupId,
    proposer: Proposer,
    interval: Duration,
    /// What the last round found.
    survey: Survey,
    /// The last round left kept versions to examine.
    is_behind: bool,
}

/// All snapshots of a group, as metrics report them.
#[derive(Debug, Default)]
struct Survey {
    pins: u64,
    kept_bytes: u64,
    active: u64,
    paused: u64,
    /// The schedules whose snapshot was refused.
    failing: BTreeSet<(BucketId, SnapshotName)>,
    /// For the author of each schedule that was due, whether it has been removed.
    authors: BTreeMap<String, bool>,
}

impl LeaderJob for Snapshots {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(if self.is_behind { Duration::ZERO } else { self.interval })
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            self.is_behind = false;
            if self.proposer.level(self.group) < FormatLevel::Five {
                return Ok(());
            }
            let (mut survey, mut backlog, mut next) = (Survey::default(), Vec::new(), Some(BucketId(0)));
            let mut failed = None;
            while let Some(from) = next {
                let now = self.proposer.now();
                let (page, following) = self.proposer.ask(self.group, SurveySnapshots { from, now }).await?;
                for status in &page {
                    match self.tend(status, now, &mut survey).await {
                        Ok(may_release) => backlog.extend(may_release.then_some(status.bucket)),
                        // A leader whose time is ahead holds back one bucket's expiry. The others still need their snapshots.
                        Err(error) if self.proposer.leads(self.group) => failed = Some(error),
                        Err(error) => return Err(error),
                    }
                }
                next = following;
            }
            self.show(survey);
            // The buckets take turns, and a long backlog is interrupted so that schedules stay on time.
            let deadline = Instant::now() + self.interval;
            while !backlog.is_empty() && !self.is_behind {
                backlog = self.release_each(backlog).await?;
                self.is_behind = !backlog.is_empty() && Instant::now() >= deadline;
            }
            failed.map_or(Ok(()), Err)
        })
    }

    fn stand_by(&mut self) {
        self.is_behind = false;
        self.show(Survey::default());
    }
}

impl Snapshots {
    pub(crate) fn new(group: GroupId, proposer: Proposer, interval: Duration) -> Snapshots {
        Snapshots { group, proposer, interval, survey: Survey::default(), is_behind: false }
    }

    async fn change(&self, bucket: BucketId, change: SnapshotChange) -> Result<Outcome, Interrupted> {
        Ok(self.proposer.propose(self.group, ChangeSnapshots { bucket, change }.into()).await?)
    }

    /// Does what is due in a bucket. Returns whether it may have kept versions to release.
    async fn tend(
        &self,
        status: &SnapshotStatus,
        now: Timestamp,
        survey: &mut Survey,
    ) -> Result<bool, Interrupted> {
        let (bucket, mut may_expire) = (status.bucket, status.has_expired);
        if status.is_fork_over {
            return self.discard(status).await.map(|()| false);
        }
        survey.pins += u64::from(status.summary.pins);
        survey.kept_bytes += status.summary.kept.bytes;
        for (schedule, record) in &status.schedules {
            let due = record.open_slot(now).and_then(|slot| Some((slot, name_of(*schedule, slot)?)));
            let is_paused =
                record.is_paused || due.is_some() && self.is_removed(record.author.as_deref(), survey).await;
            let outcome = match due {
                _ if is_paused => {
                    survey.paused += 1;
                    continue;
                }
                Some((slot, name)) => {
                    may_expire = true;
                    self.change(bucket, SnapshotChange::TakeScheduled { schedule: *schedule, slot, name })
                        .await?
                }
                None => Ok(Done::Nothing),
            };
            match outcome {
                Err(refusal @ (Refusal::SnapshotExists | Refusal::TooManySnapshots)) => {
                    if !self.survey.failing.contains(&(bucket, *schedule)) {
                        tracing::warn!(bucket = %status.name, %schedule, %refusal, "a scheduled snapshot can't be taken");
                    }
                    survey.failing.insert((bucket, *schedule));
                }
                // Any other refusal means that the survey is stale, or that the next round will succeed.
                _ => survey.active += 1,
            }
        }
        while may_expire && self.change(bucket, SnapshotChange::Expire).await? == Ok(Done::Step(Step::More)) {
        }
        Ok(may_expire || status.summary.has_backlog())
    }

    /// Whether a schedule's author has been removed. If group 0 can't tell, the snapshot is taken: a missed one can't be made up.
    async fn is_removed(&self, author: Option<&str>, survey: &mut Survey) -> bool {
        // Below this level nobody could take the schedule over.
        let author = author.filter(|_| self.proposer.level(self.group) >= FormatLevel::Six);
        let Some(row) = author.and_then(author_row) else { return false };
        let is_removed = match (survey.authors.get(&row), self.survey.authors.get(&row)) {
            (Some(known), _) => *known,
            // Ids are never reused.
            (None, Some(true)) => true,
            (None, _) => {
                // The page begins just before the row, whose name is ASCII.
                let query = ListIdentities { after: Some(row[..row.len() - 1].to_owned()) };
                let page = self.proposer.ask(GroupId::DIRECTORY, query).await;
                let is_removed = page.is_ok_and(|page| page.entries.iter().all(|(name, _)| *name != row));
                if is_removed {
                    tracing::warn!(
                        author,
                        "the snapshot schedules of a removed user or role are paused until they are set again"
                    );
                }
                is_removed
            }
        };
        survey.authors.insert(row, is_removed);
        is_removed
    }

    /// Removes a fork and frees its name. The job for unfinished buckets purges the rest, and repeats this after a crash.
    async fn discard(&self, SnapshotStatus { bucket, name, .. }: &SnapshotStatus) -> Result<(), Interrupted> {
        if self.proposer.propose(self.group, DiscardFork { bucket: *bucket }.into()).await?.is_ok() {
            tracing::info!(bucket = %name, "a fork has expired or failed, and was removed");
            let free = RemoveBucket { name: name.clone(), bucket: *bucket };
            let _ = self.proposer.propose(GroupId::DIRECTORY, free.into()).await?;
        }
        Ok(())
    }

    /// Proposes one step for each bucket. Returns those that need another.
    async fn release_each(&self, buckets: Vec<BucketId>) -> Result<Vec<BucketId>, Interrupted> {
        let mut unfinished = Vec::new();
        for bucket in buckets {
            let plan = match self.proposer.level(self.group) >= FormatLevel::Six {
                true => self.proposer.ask(self.group, PlanRelease { bucket }).await?,
                false => None,
            };
            let step = plan.map_or_else(|| ReleaseKept { bucket }.into(), Into::into);
            match self.proposer.propose(self.group, step).await? {
                Ok(Done::Step(Step::More)) => unfinished.push(bucket),
                Ok(_) | Err(Refusal::NoSuchBucket) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Ok(unfinished)
    }

    /// Moves the gauges by the difference, since the jobs of all groups and disks of a process share them.
    fn show(&mut self, survey: Survey) {
        let moved = |of: fn(&Survey) -> u64| of(&survey) as f64 - of(&self.survey) as f64;
        metrics::gauge!(SNAPSHOT_PINS).increment(moved(|it| it.pins));
        metrics::gauge!(SNAPSHOT_KEPT_BYTES).increment(moved(|it| it.kept_bytes));
        metrics::gauge!(SNAPSHOT_SCHEDULES, "state" => "active").increment(moved(|it| it.active));
        metrics::gauge!(SNAPSHOT_SCHEDULES, "state" => "paused").increment(moved(|it| it.paused));
        metrics::gauge!(SNAPSHOT_SCHEDULES, "state" => "failing")
            .increment(moved(|it| it.failing.len() as u64));
        self.survey = survey;
    }
}

/// `daily-20261225t0000`. It follows from the slot, so a new leader takes no snapshot twice.
fn name_of(schedule: SnapshotName, slot: Timestamp) -> Option<SnapshotName> {
    let time = format_amz_date(slot.seconds()).to_ascii_lowercase();
    SnapshotName::parse(&format!("{schedule}-{}", time.get(.."20261225t0000".len())?)).ok()
}

#[cfg(test)]
mod tests;
