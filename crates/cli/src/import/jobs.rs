//! `esker import copy`, `verify` and `finish`: start a job for each bucket, a few at a time, and follow them (import 1, 7).

use super::hidden_keys;
use super::options::Options;
use super::orphans;
use super::outcome::{self, Outcome, State};
use super::source::Source;
use crate::context::Context;
use crate::format::counted;
use crate::report::{Format, Report};
use crate::{Error, job, lifecycle, terminal};
use esker_client::api::import::{self, ImportRequest, imports};
use esker_client::api::jobs::{Job, JobStatus};
use esker_client::{Client, Policy};
use esker_s3::printable::printable;
use esker_types::BucketName;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use std::cell::Cell;
use tokio::signal::unix::{SignalKind, signal};

/// Leaves most of a user's jobs, and half of a gateway's, to other work.
const CONCURRENT_BUCKETS: usize = 4;
/// The most unfinished jobs that the server allows a user.
const OWN_JOBS_MAX: usize = 16;
const INTERRUPTED: &str = "interrupted; jobs that have started continue on the server (see esker job list). \
                           Repeat the command to complete all buckets";
const STOP_WRITERS: &str = "Stop the source's writers and replication, and repeat the command. If its lifecycle rules \
                            keep removing versions, disable them there, and enable them here after finish.";
const ACCEPT_LOSSES: &str = "Fix what is named above, or add --accept-losses to open the bucket without it.";
const REPLACED: &str = "Another import command may have replaced it; see esker job list.";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Copy,
    Verify,
    Finish,
}

/// What a command does with each bucket.
pub(super) struct Plan {
    pub(super) action: Action,
    /// The options that all buckets share.
    pub(super) request: ImportRequest,
    pub(super) options: Options,
    pub(super) detach: bool,
    /// Whether to ask before buckets are opened.
    pub(super) asks: bool,
}

pub(super) async fn run(cx: &Context, source: &Source, mut plan: Plan) -> Result<Report, Error> {
    let unfinished = job::read_all(&cx.client, None, false).await?.jobs;
    let mut buckets = source.buckets().await?;
    let orphaned =
        if source.selects_all() { orphans::find(&cx.client, source, &buckets).await? } else { Vec::new() };
    if buckets.is_empty() && orphaned.is_empty() {
        return Err(source.no_buckets());
    }
    plan.options.warn_of_unused_keys(&buckets);
    // Somebody who may not import gets only the refusal, and the source is left alone.
    if plan.action != Action::Verify
        && let Some(first) = buckets.first()
        && source.status_of(&cx.client, first).await.is_ok()
        && source.may_be_minio(first).await
    {
        terminal::note(&format!("esker: note: {}", hidden_keys::NOTE));
    }
    if plan.asks && !buckets.is_empty() {
        let names = buckets.join(", ");
        terminal::confirm_irreversible(&format!(
            "These buckets will take writes, and never follow the source again: {names}"
        ))?;
    }
    // Replacing the jobs of an earlier command first makes room for the other buckets.
    buckets.sort_by_key(|bucket| !unfinished.iter().any(|job| imports(job, bucket)));
    // Each job enforces its own rate.
    let concurrency = match &mut plan.request.rate {
        Some(rate) if plan.detach => {
            *rate = (*rate / buckets.len().clamp(1, OWN_JOBS_MAX) as u64).max(1);
            1
        }
        Some(_) => 1,
        None => CONCURRENT_BUCKETS,
    };
    let runner = Runner {
        cx,
        client: cx.client.clone().with_policy(Policy::BULK),
        source,
        plan,
        progress: terminal::progress(None, "versions compared"),
        changes: Cell::new(0),
        buckets_left: Cell::new(buckets.len()),
    };
    let mut outcomes: Vec<Outcome> = buckets.iter().map(|bucket| Outcome::new(bucket)).collect();
    let mut interrupt = signal(SignalKind::interrupt()).map_err(|error| Error::Failed(error.to_string()))?;
    let tasks = outcomes.iter_mut().map(|outcome| runner.complete(outcome));
    let interruption = tokio::select! {
        done = stream::iter(tasks).buffer_unordered(concurrency).try_collect::<()>() => done.map(|()| None)?,
        _ = interrupt.recv() => Some(INTERRUPTED.to_owned()),
    };
    for bucket in &orphaned {
        let reason = Some(orphans::remedy(bucket));
        outcomes.push(Outcome { state: State::Failed, reason, ..Outcome::new(bucket) });
    }
    // After an interruption, this includes a bucket that was just opened, whose losses no later command would name.
    for outcome in outcomes.iter().filter(|outcome| !outcome.is_settled) {
        runner.print(outcome)?;
    }
    outcomes.sort_by(|a, b| a.bucket.cmp(&b.bucket));
    Ok(outcome::report(&source.url(), &outcomes, interruption))
}

/// Raises the highest count that was seen, and returns by how much.
fn growth(seen: &mut u64, count: u64) -> u64 {
    let more = count.saturating_sub(*seen);
    *seen += more;
    more
}

struct Runner<'a> {
    cx: &'a Context,
    /// Patient, since a start waits for the source.
    client: Client,
    source: &'a Source,
    plan: Plan,
    progress: ProgressBar,
    changes: Cell<u64>,
    buckets_left: Cell<usize>,
}

impl Runner<'_> {
    /// Takes one bucket as far as it goes, and prints the result. Only a failure to print is an error.
    async fn complete(&self, outcome: &mut Outcome) -> Result<(), Error> {
        match self.advance(outcome).await {
            Ok(()) => {}
            // The limit of unfinished jobs.
            Err(error) if error.is("OperationAborted") => outcome.stop(State::NotStarted, error.to_string()),
            Err(error) => {
                let reason = self.explain(&outcome.bucket, &error).await;
                outcome.stop(State::Failed, reason);
            }
        }
        outcome.is_settled = true;
        self.buckets_left.set(self.buckets_left.get() - 1);
        self.print(outcome)
    }

    /// Every failure of the source reaches us as `InvalidRequest`, so the source is asked for the cause.
    async fn explain(&self, bucket: &str, error: &Error) -> String {
        let cause = if error.is("InvalidRequest") { self.source.probe(bucket).await } else { None };
        match cause {
            Some(cause) if self.source.may_need_https(&cause) => self.source.error(cause.into()).to_string(),
            Some(cause) if cause.is("NoSuchBucket") => {
                match self.source.status_of(&self.client, bucket).await {
                    Ok(Some(status)) if status.is_filling => orphans::remedy(bucket),
                    _ => error.to_string(),
                }
            }
            _ => error.to_string(),
        }
    }

    /// With `--detach`, standard output has only job ids, as for other commands.
    fn print(&self, outcome: &Outcome) -> Result<(), Error> {
        let (text, is_running) = (outcome.text(), outcome.state == State::Running);
        if self.cx.format == Format::Json || text.is_empty() {
            return Ok(());
        }
        self.progress.suspend(|| {
            if !self.plan.detach {
                return terminal::print(&text);
            }
            terminal::note(text.trim_end());
            outcome.job.iter().filter(|_| is_running).try_for_each(|id| terminal::print(&format!("{id}\n")))
        })
    }

    async fn advance(&self, outcome: &mut Outcome) -> Result<(), Error> {
        let (bucket, action) = (outcome.bucket.clone(), self.plan.action);
        BucketName::parse(&bucket).map_err(|error| Error::Failed(error.to_string()))?;
        // A bucket that `copy` names gets the server's refusal instead: its user expects it to catch up.
        let may_skip = action == Action::Finish || (action == Action::Copy && self.source.selects_all());
        if may_skip && self.is_finished(&bucket).await? {
            outcome.state = State::AlreadyFinished;
            self.show_lifecycle(outcome).await;
            return Ok(());
        }
        let quota = self.plan.options.quota(&bucket, &mut outcome.findings);
        let request = ImportRequest { quota, ..self.plan.request.clone() };
        if !self.copy_hidden_keys(&request, outcome).await? {
            return Ok(());
        }
        // The job knows nothing of the losses that --keys and --bucket-export have shown, so it would open the bucket. A
        // verification names the others, which --accept-losses would accept too.
        let is_refused = action == Action::Finish && outcome.findings.has_losses() && !request.accept_losses;
        if is_refused && self.plan.detach {
            outcome.stop(State::NotFinished, ACCEPT_LOSSES.to_owned());
            return Ok(());
        }
        let (kind, state) = match action {
            Action::Copy => (import::COPY, State::Copied),
            Action::Verify => (import::VERIFY, State::Verified),
            Action::Finish if is_refused => (import::VERIFY, State::NotFinished),
            Action::Finish => (import::FINISH, State::Finished),
        };
        let job = self.start(kind, request, outcome).await?;
        if self.plan.detach {
            return Ok(());
        }
        let job = self.follow(job, outcome).await?;
        let is_changing = job.failures.iter().any(|failure| failure.reason == import::STILL_CHANGING);
        outcome.findings.add_job(&job);
        if job.state != JobStatus::Done {
            return Ok(());
        }
        if action == Action::Finish && !self.is_finished(&bucket).await? {
            outcome.stop(
                State::NotFinished,
                (if is_changing { STOP_WRITERS } else { ACCEPT_LOSSES }).to_owned(),
            );
            return Ok(());
        }
        outcome.state = state;
        self.show_lifecycle(outcome).await;
        Ok(())
    }

    /// Whether the bucket was imported from this source, and is open.
    async fn is_finished(&self, bucket: &str) -> Result<bool, Error> {
        Ok(self.source.status_of(&self.client, bucket).await?.is_some_and(|status| !status.is_filling))
    }

    /// Returns whether the bucket's own job may follow. A bucket has one job at a time, so even `--detach` waits for these.
    async fn copy_hidden_keys(&self, request: &ImportRequest, outcome: &mut Outcome) -> Result<bool, Error> {
        for keys in hidden_keys::batches(self.plan.options.keys(&outcome.bucket)) {
            let job = self.start(import::COPY, ImportRequest { keys, ..request.clone() }, outcome).await?;
            let job = self.follow(job, outcome).await?;
            // The bucket's own job reports everything else again, but it can't know of a hidden key that is missing here.
            let only_here = [import::NOT_COPIED, import::FOREIGN_ETAG];
            for failure in
                job.failures.into_iter().filter(|failure| only_here.contains(&failure.reason.as_str()))
            {
                outcome.findings.add_failure(failure);
            }
            if job.state != JobStatus::Done {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn start(&self, kind: &str, options: ImportRequest, outcome: &mut Outcome) -> Result<Job, Error> {
        let request = self.source.request(options).await?;
        let job =
            self.client.start_import(kind, &outcome.bucket, &request).await.map_err(job::failed_start)?;
        (outcome.state, outcome.job) = (State::Running, Some(job.id.clone()));
        Ok(job)
    }

    /// Waits until a job stops. Unless it is done, the outcome says why.
    async fn follow(&self, job: Job, outcome: &mut Outcome) -> Result<Job, Error> {
        let (mut changed, mut compared) = (0, 0);
        let mut observe = |job: &Job| {
            let more = growth(&mut changed, job.changed);
            outcome.changed += more;
            self.changes.set(self.changes.get() + more);
            let (changes, left) = (counted(self.changes.get(), "change", "changes"), self.buckets_left.get());
            self.progress.set_message(format!("versions compared, {changes}; buckets left: {left}"));
            self.progress.inc(growth(&mut compared, job.compared.unwrap_or_default()));
        };
        let job = job::follow(&self.client, job, &mut observe).await?;
        observe(&job);
        match (job.state, &job.reason) {
            (JobStatus::Done, _) => {}
            (JobStatus::Paused, Some(reason)) => outcome.stop(State::Paused, printable(reason).into_owned()),
            (JobStatus::Paused, None) => {
                outcome.stop(State::Paused, "Somebody paused it. Repeat the command to continue.".to_owned());
            }
            _ => outcome.stop(State::Cancelled, REPLACED.to_owned()),
        }
        Ok(job)
    }

    /// Old dates can make versions due at once, so `finish` leaves lifecycle rules paused.
    async fn show_lifecycle(&self, outcome: &mut Outcome) {
        if self.plan.action != Action::Finish {
            return;
        }
        let bucket = &outcome.bucket;
        match lifecycle::simulate_paused(self.cx, bucket).await {
            Ok(None) => {}
            Ok(Some(report)) => {
                let (text, document) = report.into_parts();
                (outcome.lifecycle_text, outcome.lifecycle) = (text, Some(document));
            }
            Err(error) => outcome.findings.note(&format!(
                "if it has lifecycle rules, they are paused; see esker lifecycle simulate {bucket}, which failed here: {error}"
            )),
        }
    }
}
