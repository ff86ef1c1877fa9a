//! One walk: a survey of all stripes, then a pass for each urgency that the previous pass left work for.
//!
//! Passing through the rows again keeps the order of urgencies with one page in memory, however many stripes are damaged.

use super::findings::Findings;
use super::plan::{Plan, Planner, Urgency};
use super::schedule::{self, NEVER};
use super::situation::Situation;
use super::{Stripes, dispatch};
use crate::telemetry::{self, STRIPE_CHANGE_FAILURES_TOTAL, STRIPE_CHANGES_TOTAL, WALKS_TOTAL};
use esker_cluster::background::report_unreadable;
use esker_cluster::stripe::{Census, CensusPage, CheckedStripe, Presence, WalkReport};
use esker_cluster::{Bases, Interrupted};
use esker_index::command::PutReport;
use esker_index::query::GetLoss;
use esker_index::records::{LossState, ReportSource};
use esker_rpc::{StripeOutcome, StripePurpose, StripeTask};
use esker_types::{BlobId, DataId, GroupId, Timestamp};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Bases beyond so many data ids are repaired like any other data.
const BASES_MAX: usize = 1 << 20;

/// The order of changes: by urgency, and among equally urgent repairs the bases of deltas first (thin 22).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    urgency: Urgency,
    yields_to_bases: bool,
}

/// A walk under way.
pub(super) struct Walk<'a> {
    job: &'a mut Stripes,
    /// The `erasure run` that was the latest when it began.
    run_at: Timestamp,
    report: WalkReport,
    reported_at: Instant,
    /// Those of the last complete pass, corrected for the changes since.
    findings: Findings,
    /// Whether the last complete pass found shards to move for balance.
    is_unbalanced: bool,
    survey_time: Duration,
    /// Time spent waiting for workers.
    work_time: Duration,
    has_repaired: bool,
    /// The data that was last found lost, and whether an operator has accepted that.
    last_loss: Option<(DataId, bool)>,
    /// The data of the bases, once there is something to repair.
    bases: Option<BTreeSet<DataId>>,
}

/// One pass through all rows.
#[derive(Default)]
struct Pass {
    /// It makes the changes that are at least this urgent. None for the survey, which changes nothing.
    limit: Option<Rank>,
    findings: Findings,
    /// The most urgent change that it left for another pass.
    next: Option<Rank>,
    is_unbalanced: bool,
    /// Time spent on waves of tasks that changed something.
    progress_time: Duration,
    /// Whether any of its tasks was done.
    has_changed: bool,
    /// Whether it met a change that is paused.
    is_paused: bool,
    /// Whether it met a stripe that needs another look: one that could not be changed or fully checked.
    is_blocked: bool,
    /// The need for relief at its end.
    unrelieved: Option<u64>,
    failures: u64,
    last_failure: String,
}

impl<'a> Walk<'a> {
    pub(super) fn new(job: &'a mut Stripes, situation: &Situation, report: WalkReport) -> Walk<'a> {
        Walk {
            job,
            run_at: situation.view.erasure().settings.run_at,
            report,
            reported_at: Instant::now(),
            findings: Findings::default(),
            is_unbalanced: false,
            survey_time: Duration::ZERO,
            work_time: Duration::ZERO,
            has_repaired: false,
            last_loss: None,
            bases: None,
        }
    }

    /// Runs until nothing more can be done. If it ends early, its report says so, and the leader begins another walk.
    pub(super) async fn run(mut self) -> Result<(), Interrupted> {
        self.publish().await?;
        let (begun, mut limit) = (Instant::now(), None);
        loop {
            let Some(pass) = self.pass(limit).await? else { return Ok(()) };
            if limit.is_none() {
                self.survey_time = begun.elapsed();
                self.report.surveyed_at = self.now();
            }
            if pass.failures > 0 {
                let (failures, last) = (pass.failures, &pass.last_failure);
                tracing::warn!(failures, %last, "could not change some stripes; retrying later");
                self.schedule_retry();
            }
            // One change can call for another, such as a repair on a draining node.
            limit = pass.next.or(limit.filter(|_| pass.has_changed));
            if limit.is_none() {
                return self.finish(&pass).await;
            }
            if self.bases.is_none() && matches!(limit, Some(Rank { urgency: Urgency::Repair { .. }, .. })) {
                self.bases = Some(self.list_bases().await);
            }
            self.publish().await?;
        }
    }

    async fn list_bases(&self) -> BTreeSet<DataId> {
        let groups = self.job.views.latest().map(|view| view.raft_groups().open()).unwrap_or_default();
        let (mut bases, mut data) = (Bases::of(&self.job.census.proposer, groups), BTreeSet::new());
        while data.len() < BASES_MAX
            && let Some(page) = bases.next_page().await
        {
            data.extend(page.iter().map(|extent| extent.data));
        }
        data
    }

    async fn finish(&mut self, last: &Pass) -> Result<(), Interrupted> {
        let has_work_left = last.is_blocked || last.failures > 0;
        self.report.finished_at = self.now();
        self.report.retry_at = NEVER;
        // While uploads keep changing the need for relief, retries keep the walks apart.
        let wants_relief = last.unrelieved.is_some() && last.unrelieved != self.job.unrelieved;
        self.job.unrelieved = last.unrelieved;
        // Nothing announces that a loss was accepted or its data deleted.
        if has_work_left || wants_relief || last.findings.unreadable > 0 {
            self.schedule_retry();
        }
        if self.has_repaired && self.report.repeat_at == NEVER {
            self.report.repeat_at = schedule::later(self.report.surveyed_at, self.job.timing.repeat_after);
        }
        if !has_work_left && !last.is_paused {
            self.report.finished_run_at = self.run_at;
        }
        metrics::counter!(WALKS_TOTAL).increment(1);
        self.publish().await
    }

    /// None if it was interrupted.
    async fn pass(&mut self, limit: Option<Rank>) -> Result<Option<Pass>, Interrupted> {
        let mut pass = Pass { limit, ..Pass::default() };
        let (mut after, mut rows) = (None, Census::PAGE_MAX);
        // The health that all pages so far were checked in, or 0 if it has changed.
        let mut steady_health = None;
        loop {
            let proposer = &self.job.census.proposer;
            if !proposer.leads(GroupId::DIRECTORY) || schedule::is_misdated(&self.report, proposer.now()) {
                return Ok(None);
            }
            let situation = self.job.situation(self.job.views.refresh().await?).await?;
            let health = situation.health_digest();
            let is_steady =
                situation.silent_groups.is_empty() && steady_health.is_none_or(|first| first == health);
            pass.is_blocked |= !situation.silent_groups.is_empty();
            steady_health = Some(if is_steady { health } else { 0 });
            if self.report.is_surveyed() && self.report.counted_digest != health {
                self.report.counted_digest = 0;
                self.publish().await?;
            }
            if limit.is_some() && after.is_some() && self.should_start_over(&pass, &situation) {
                return Ok(None);
            }
            let recoding = schedule::recoding(&self.report, &situation, self.now());
            let mut planner = Planner::new(&situation, recoding);
            let mut groups = situation.view.raft_groups().open();
            groups.retain(|group| !situation.silent_groups.contains(group));
            let page = self.job.census.page(&situation.view, &groups, after, rows).await?;
            if page.is_none() {
                (self.findings, self.is_unbalanced) = (pass.findings, pass.is_unbalanced);
                self.report.counted_digest = steady_health.unwrap_or(0);
            }
            let is_last = page.is_none();
            if let Some(page) = page {
                let (last, handled) = self.handle(&mut pass, &situation, &mut planner, page).await?;
                // The rest of a page is checked again after the tasks, so pages that are full of work are kept short.
                (after, rows) = (Some(last), (2 * handled).clamp(StripeTask::PER_CALL_MAX, Census::PAGE_MAX));
            }
            if is_last || limit.is_some() {
                let to_balance_bytes = if self.is_unbalanced { planner.excess_bytes() } else { 0 };
                self.report = self.findings.report(&self.report, to_balance_bytes);
            }
            if is_last {
                pass.unrelieved = situation.relief_digest();
                if self.report.is_surveyed() {
                    self.report.whole_at =
                        if self.report.damaged == 0 { self.report.started_at } else { NEVER };
                }
                return Ok(Some(pass));
            }
            if limit.is_some() && self.reported_at.elapsed() >= self.job.timing.report_interval {
                self.publish().await?;
            }
        }
    }

    /// Starting over costs a survey. So neither a node that keeps coming and going nor tasks that keep failing may stop all
    /// other work.
    fn should_start_over(&self, pass: &Pass, situation: &Situation) -> bool {
        let (report, now) = (&self.report, self.now());
        self.work_time >= self.survey_time && schedule::is_outdated(report, situation, now)
            || pass.has_changed
                && pass.progress_time >= self.survey_time
                && schedule::is_retry_due(report, now)
    }

    /// Handles stripes until every worker has a full call. Returns the last one, and how many they were.
    async fn handle(
        &mut self,
        pass: &mut Pass,
        situation: &Situation,
        planner: &mut Planner<'_>,
        page: CensusPage,
    ) -> Result<(BlobId, usize), Interrupted> {
        let workers = situation.workers();
        let (mut chosen, mut tasks, mut last, mut handled) = (Vec::new(), Vec::new(), page.last, 0);
        for stripe in page.stripes {
            handled += 1;
            let yields =
                self.bases.as_ref().is_some_and(|it| !it.is_empty() && !it.contains(&stripe.blob.data));
            match pass.select(situation, planner, &stripe, yields) {
                Some(task) => {
                    planner.book(&task);
                    chosen.push(stripe);
                    tasks.push(task);
                }
                None => self.count(pass, stripe.blob, planner.assess(&stripe)).await?,
            }
            if let Some(task) =
                tasks.last().filter(|_| tasks.len() >= workers.len() * StripeTask::PER_CALL_MAX)
            {
                last = task.blob;
                break;
            }
        }
        let begun = Instant::now();
        let outcomes = dispatch::run(&self.job.census, &situation.view, &workers, &tasks).await;
        self.work_time += begun.elapsed();
        if outcomes.contains(&StripeOutcome::Done) {
            pass.progress_time += begun.elapsed();
            let (census, mut shards) = (&self.job.census, Vec::new());
            for (task, _) in
                tasks.iter().zip(&outcomes).filter(|(_, outcome)| **outcome == StripeOutcome::Done)
            {
                shards.extend(planner.to_free(task));
            }
            if !shards.is_empty() {
                // Work that was waiting for room should not wait long now.
                self.job.retries = 0;
            }
            dispatch::free(census, &situation.view, shards).await;
            census.liveness.measure(&situation.view, &census.nodes).await;
        }
        self.job.strikes.note(&tasks, &outcomes);
        for ((stripe, task), outcome) in chosen.into_iter().zip(tasks).zip(outcomes) {
            self.settle(pass, planner, &stripe, &task, outcome).await?;
        }
        Ok((last, handled))
    }

    async fn settle(
        &mut self,
        pass: &mut Pass,
        planner: &Planner<'_>,
        stripe: &CheckedStripe,
        task: &StripeTask,
        outcome: StripeOutcome,
    ) -> Result<(), Interrupted> {
        let (before, purpose) = (planner.assess(stripe), telemetry::purpose_label(task.purpose));
        let found = match outcome {
            StripeOutcome::Done => {
                let after = planner.assess_after(stripe, task);
                self.findings.replace(&before, &after);
                pass.has_changed = true;
                self.has_repaired |= task.purpose == StripePurpose::Repair;
                metrics::counter!(STRIPE_CHANGES_TOTAL, "purpose" => purpose).increment(1);
                after
            }
            StripeOutcome::Superseded => {
                pass.is_blocked = true;
                before
            }
            StripeOutcome::Unreadable => planner.assess_lost(&stripe.row),
            StripeOutcome::Failed(why) => {
                (pass.failures, pass.last_failure) = (pass.failures + 1, why);
                metrics::counter!(STRIPE_CHANGE_FAILURES_TOTAL, "purpose" => purpose).increment(1);
                before
            }
        };
        self.count(pass, stripe.blob, found).await
    }

    /// Also records a lost blob, so that operators see its versions. Once they have accepted the loss, it is no longer damage.
    async fn count(&mut self, pass: &mut Pass, blob: BlobId, found: Findings) -> Result<(), Interrupted> {
        if found.unreadable == 0 {
            pass.findings.add(&found);
            return Ok(());
        }
        let proposer = &self.job.census.proposer;
        let is_accepted = match self.last_loss {
            Some((data, is_accepted)) if data == blob.data => is_accepted,
            _ => match proposer.ask(blob.data.group(), GetLoss { data: blob.data }).await? {
                LossState::None => !report_unreadable(proposer, blob).await,
                state => state == LossState::Accepted,
            },
        };
        self.last_loss = Some((blob.data, is_accepted));
        pass.findings.add(&if is_accepted {
            Findings { damaged: 0, unreadable: 0, accepted_losses: 1, ..found }
        } else {
            found
        });
        Ok(())
    }

    fn schedule_retry(&mut self) {
        if self.report.retry_at == NEVER {
            self.report.retry_at =
                schedule::retry_at(&self.job.timing, self.now(), self.job.retries, self.survey_time);
        }
    }

    async fn publish(&mut self) -> Result<(), Interrupted> {
        let put = PutReport { source: ReportSource::Walk, figures: self.report.figures() };
        let _ = self.job.census.proposer.propose(GroupId::DIRECTORY, put.into()).await??;
        self.reported_at = Instant::now();
        telemetry::show_walk(&self.report);
        Ok(())
    }

    fn now(&self) -> Timestamp {
        self.job.census.proposer.now().max(self.report.started_at)
    }
}

impl Pass {
    /// The task for a stripe, if this pass is to carry it out. Notes what is left otherwise.
    fn select(
        &mut self,
        situation: &Situation,
        planner: &Planner<'_>,
        stripe: &CheckedStripe,
        yields_to_bases: bool,
    ) -> Option<StripeTask> {
        // A node that is known to be down starts a walk when it returns. One that only missed this call does not.
        let mut shards = stripe.row.shards.iter().zip(&stripe.shards);
        self.is_blocked |=
            shards.any(|(shard, presence)| *presence == Presence::Unknown && situation.answers(shard.node));
        match planner.plan(stripe) {
            Plan::Keep => {}
            Plan::Blocked => self.is_blocked = true,
            Plan::Change(urgency, task) => {
                self.is_unbalanced |= urgency >= Urgency::Balance;
                let yields_to_bases = yields_to_bases && matches!(urgency, Urgency::Repair { .. });
                let rank = Rank { urgency, yields_to_bases };
                if planner.is_paused(urgency) {
                    self.is_paused = true;
                } else if Some(rank) <= self.limit {
                    return Some(task);
                } else {
                    self.next = Some(self.next.map_or(rank, |next| next.min(rank)));
                }
            }
        }
        None
    }
}
