//! `esker job`: lists, watches and steers jobs of every kind. Commands that start one use [`start`] and [`finish`].

use crate::context::Context;
use crate::follow::until_stopped;
use crate::format::{align_right, table};
use crate::location::whole_bucket;
use crate::report::Report;
use crate::{Error, batch, terminal};
use clap::Subcommand;
use esker_client::Client;
use esker_client::api::import::FINISH;
use esker_client::api::jobs::{Job, JobPage, JobStatus};
use esker_client::api::snapshots::FORK;
use esker_s3::printable::printable;
use serde_json::json;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::io::IsTerminal as _;

pub(crate) const HELP: &str = "\
Examples:
  esker job list --bucket photos --all
  esker job watch encrypt:3fa9c2d1
  esker job pause undo:photos:7";

#[derive(Subcommand)]
pub(crate) enum JobCommand {
    /// Lists the running and paused jobs that you may see
    List {
        /// Only the jobs of this bucket
        #[arg(long, value_parser = whole_bucket)]
        bucket: Option<String>,
        /// Also lists jobs that have ended, and the cluster's routine jobs, which JSON always has
        #[arg(long)]
        all: bool,
    },
    /// Shows a job's state, its counts, and what it had to leave
    Show {
        /// The job's id
        #[arg(value_parser = job_id)]
        id: String,
    },
    /// Waits until a job stops; fails unless it is done and left nothing
    Watch {
        /// The job's id
        #[arg(value_parser = job_id)]
        id: String,
    },
    /// Stops a job until it is resumed
    Pause {
        /// The job's id
        #[arg(value_parser = job_id)]
        id: String,
    },
    /// Lets a paused job continue
    Resume {
        /// The job's id
        #[arg(value_parser = job_id)]
        id: String,
        /// Does not ask before lifecycle rules resume
        #[arg(long)]
        yes: bool,
    },
    /// Ends a job; what it has changed stays changed
    Cancel {
        /// The job's id
        #[arg(value_parser = job_id)]
        id: String,
    },
}

/// `esker batch` prints ids without their kind, as S3 Control does.
fn job_id(text: &str) -> Result<String, Infallible> {
    let is_uuid = text.len() == 36 && text.matches('-').count() == 4 && !text.contains(':');
    Ok(if is_uuid { format!("batch:{text}") } else { text.to_owned() })
}

/// Carries out `esker job`.
pub(crate) async fn run(cx: &Context, command: JobCommand) -> Result<Report, Error> {
    let client = &cx.client;
    let job = match command {
        JobCommand::List { bucket, all } => return list(client, bucket.as_deref(), all).await,
        JobCommand::Show { id } => with_failed_tasks(client, client.job(&id).await?).await,
        JobCommand::Pause { id } => client.steer_job(&id, "pause").await?,
        JobCommand::Resume { id, yes } => {
            if id == "lifecycle" && !yes {
                crate::terminal::confirm_irreversible(
                    "The rules of all restored buckets will remove all that has become due.",
                )?;
            }
            client.steer_job(&id, "resume").await?
        }
        JobCommand::Cancel { id } => client.steer_job(&id, "cancel").await?,
        JobCommand::Watch { id } => {
            let job = with_failed_tasks(client, watch(client, client.job(&id).await?).await?).await;
            let report = Report::new(details(&job), &job);
            return Ok(match (job.state, job.unresolved()) {
                (JobStatus::Done, 0) => report,
                (JobStatus::Done, failed) => {
                    report.failing(Error::Failed(format!("{id} had to leave {failed}")))
                }
                _ => report.failing(unfinished(&job)),
            });
        }
    };
    Ok(Report::new(details(&job), &job))
}

/// Adds the failures of a batch job, which only its report has.
async fn with_failed_tasks(client: &Client, mut job: Job) -> Job {
    if let Some(id) = job.id.strip_prefix("batch:").filter(|_| job.failed > 0) {
        match batch::failed_tasks(client, id).await {
            Ok(failures) => job.failures = failures,
            Err(error) => terminal::note(&format!("esker: warning: the report can't be found: {error}")),
        }
    }
    job
}

/// Starts a job. None: the server has no such job for this caller, who takes the steps itself, and gets any error as it always
/// did. A command that is to detach can't do that, and fails.
pub(crate) async fn start(
    client: &Client,
    kind: &str,
    parameters: &[(&str, &str)],
    detach: bool,
) -> Result<Option<Job>, Error> {
    let job = match client.start_job(kind, parameters).await {
        Ok(job) => Some(job),
        Err(error) if !detach && allows_fallback(&error) => None,
        Err(error) => return Err(failed_start(error)),
    };
    if !detach {
        announce(job.as_ref());
    }
    Ok(job)
}

/// Tells somebody who waits at a terminal where the work runs.
pub(crate) fn announce(job: Option<&Job>) {
    let note = match job {
        Some(job) => format!("running as the job {}, which continues if this terminal closes", job.id),
        None => "the server started no job, so this runs in the terminal".to_owned(),
    };
    if std::io::stderr().is_terminal() {
        terminal::note(&format!("esker: {note}"));
    }
}

/// The job of this kind that already runs in a bucket, if the caller can see one.
///
/// # Errors
/// There is one, but it is paused.
pub(crate) async fn join(client: &Client, kind: &str, bucket: &str) -> Result<Option<Job>, Error> {
    // Starting a job reports whatever keeps this from working.
    let jobs = read_all(client, Some(bucket), false).await.unwrap_or_default().jobs;
    let Some(job) =
        jobs.into_iter().filter(|job| job.kind == kind).min_by_key(|job| job.state != JobStatus::Running)
    else {
        return Ok(None);
    };
    terminal::note(&format!("esker: {bucket} already has the job {}, so no other is started", job.id));
    if job.state == JobStatus::Running { Ok(Some(job)) } else { Err(unfinished(&job)) }
}

/// Whether the reply proves that no job started, and that asking again would not help: an earlier release, another store, an
/// unfinished upgrade, a caller without the job's permissions, or a full disk, which emptying a bucket is the remedy for.
fn allows_fallback(error: &esker_client::Error) -> bool {
    let status = error.status().map(|status| status.as_u16());
    matches!(status, Some(400 | 403..=405 | 501 | 507)) && !error.is_transient()
}

/// Warns of a job that nobody watches, unless the error proves that there is none.
pub(crate) fn failed_start(error: esker_client::Error) -> Error {
    let is_definite = matches!(error, esker_client::Error::Config(_))
        || error.is("SlowDown")
        || error.status().is_some_and(|status| matches!(status.as_u16(), 300..=499 | 501 | 507));
    if is_definite {
        return error.into();
    }
    let hint = "a job may have started; see esker job list".to_owned();
    Error::WithHint { error: Box::new(error.into()), hint }
}

/// What a command prints that leaves its job running.
pub(crate) fn detached(job: &Job) -> Report {
    Report::new(format!("{}\n", job.id), job)
}

/// Waits until a job is done. It may have left some items.
pub(crate) async fn finish(client: &Client, job: Job) -> Result<Job, Error> {
    let job = watch(client, job).await?;
    if job.state == JobStatus::Done { Ok(job) } else { Err(unfinished(&job)) }
}

/// Waits until a job stops running, and shows its progress.
async fn watch(client: &Client, job: Job) -> Result<Job, Error> {
    if job.is_delivery() {
        return Err(Error::Usage(format!(
            "a delivery runs as long as it has rules; see esker job show {}",
            job.id
        )));
    }
    if job.is_mirror() {
        return Err(Error::Usage("a mirror runs until it is promoted; see esker mirror status".to_owned()));
    }
    if job.created.is_none() {
        return Err(Error::Usage(format!("{} is one of the cluster's own jobs, which never end", job.id)));
    }
    let progress = match estimate_fork(client, &job).await {
        Some(total) => terminal::progress(Some(total), "(estimated) done"),
        None => terminal::progress(job.remaining.map(|left| left + job.changed + job.failed), "done"),
    };
    follow(client, job, |job| progress.set_position(job.changed + job.failed)).await
}

/// How many objects a fork's source has now. Counting those of its moment would take a second pass over them, and usage is
/// known only for buckets and their top-level folders.
async fn estimate_fork(client: &Client, job: &Job) -> Option<u64> {
    let source = job.parameters.get("of").filter(|_| job.kind == FORK && std::io::stderr().is_terminal())?;
    let usage = crate::usage::of(client, source).await.ok().filter(|usage| !usage.counting)?;
    let held = match job.parameters.get("prefix").filter(|prefix| !prefix.is_empty()) {
        Some(prefix) => usage.prefixes.iter().find(|folder| folder.prefix == *prefix)?.held,
        None => usage.total,
    };
    Some(held.current.count).filter(|count| *count > 0)
}

/// Waits until a job stops running, across elections and restarts. `observe` gets each state of the running job.
pub(crate) async fn follow(client: &Client, job: Job, mut observe: impl FnMut(&Job)) -> Result<Job, Error> {
    let id = &job.id.clone();
    let read = || async move { client.job(id).await.map_err(Error::from) };
    let stopped =
        until_stopped(job, read, |job| (job.state == JobStatus::Running).then(|| observe(job)).is_some());
    stopped
        .await
        .map_err(|error| error.with_hint(format!("the job may still be running; see esker job show {id}")))
}

fn unfinished(job: &Job) -> Error {
    let Job { id, state, changed, .. } = job;
    let mut message = format!("{id} stopped after {changed} changes, and its state is {state}");
    if let Some(reason) = &job.reason {
        let _ = write!(message, ": {}", printable(reason));
    }
    if *state == JobStatus::Paused && job.kind == FINISH {
        message.push_str("\nrepeat esker import finish to continue");
    } else if *state == JobStatus::Paused {
        let _ =
            write!(message, "\ncontinue with esker job resume {id}, or end it with esker job cancel {id}");
    }
    Error::Failed(message)
}

/// The jobs that the caller may see, of one bucket or of all.
pub(crate) async fn read_all(
    client: &Client,
    bucket: Option<&str>,
    with_ended: bool,
) -> Result<JobPage, Error> {
    let mut all = client.jobs(bucket, with_ended, None).await?;
    while let Some(after) = all.next {
        let JobPage { jobs, next } = client.jobs(bucket, with_ended, Some(&after)).await?;
        all.jobs.extend(jobs);
        all.next = next;
    }
    all.sort();
    Ok(all)
}

async fn list(client: &Client, bucket: Option<&str>, with_ended: bool) -> Result<Report, Error> {
    let all = read_all(client, bucket, with_ended).await?;
    let mut rows = table(&["JOB", "STATE", "CHANGED", "FAILED", "REMAINING", "STARTED", "SUBJECT"]);
    align_right(&mut rows, &[2, 3, 4]);
    for job in all.jobs.iter().filter(|job| with_ended || !is_routine(job)) {
        let cells = [
            Some(job.id.clone()),
            Some(state(job)),
            count(job, job.changed),
            count(job, job.failed),
            job.remaining.map(|left| left.to_string()),
            job.created.clone(),
            Some(printable(&job.subject()).into_owned()),
        ];
        rows.add_row(cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())));
    }
    let mut text = if rows.is_empty() { "no jobs\n".to_owned() } else { rows.trim_fmt() + "\n" };
    for job in all.jobs.iter().filter(|job| job.is_failing()) {
        let error = printable(job.reason.as_deref().unwrap_or_default());
        let _ = writeln!(text, "the {} from {} fails: {error}", job.kind, printable(&job.subject()));
    }
    Ok(Report::new(text, &json!({ "jobs": all.jobs })))
}

/// Whether it is one of the cluster's own jobs, and has nothing to report. A store in use always has garbage waiting.
fn is_routine(job: &Job) -> bool {
    let has_backlog = job.remaining.is_some_and(|left| left > 0) && job.kind != "garbage";
    job.id == job.kind && job.state == JobStatus::Running && job.reason.is_none() && !has_backlog
}

/// The cluster's own jobs keep no counts.
fn count(job: &Job, count: u64) -> Option<String> {
    (job.created.is_some() || job.is_delivery()).then(|| count.to_string())
}

fn state(job: &Job) -> String {
    match (job.is_failing(), job.is_scanning()) {
        (true, _) => "failing".to_owned(),
        (_, true) => "scanning".to_owned(),
        _ => job.state.to_string(),
    }
}

pub(crate) fn details(job: &Job) -> String {
    let mut text = format!("{}: {}\n", job.id, state(job));
    let [reason, changed, remaining] = match job.is_delivery() {
        true => ["last error", "delivered", "unread"],
        false => ["reason", "changed", "remaining"],
    };
    let lines = [
        (reason, job.reason.clone()),
        ("subject", Some(job.subject()).filter(|subject| !subject.is_empty())),
        ("started", job.created.clone()),
        ("by", job.creator.clone()),
        ("compared", job.compared.map(|versions| versions.to_string())),
        (changed, count(job, job.changed)),
        (remaining, job.remaining.map(|left| left.to_string())),
        ("failed", count(job, job.failed).filter(|_| !job.is_delivery() || job.is_replication())),
        ("scan", job.parameters.get("scan").cloned()),
    ];
    for (name, value) in lines {
        if let Some(value) = value {
            let _ = writeln!(text, "  {name:<10} {}", printable(&value));
        }
    }
    for failure in &job.failures {
        let _ = writeln!(text, "    {}: {}", failure.count, printable(&failure.reason));
        for item in &failure.items {
            let _ = writeln!(text, "      {}", printable(item));
        }
    }
    let unnamed = job.failed.saturating_sub(job.failures.iter().map(|failure| failure.count).sum());
    if job.is_replication() && unnamed > 0 {
        let _ = writeln!(text, "    and {unnamed} earlier; the server's log names all");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::Refusal;

    fn refused(status: u16, code: &str) -> esker_client::Error {
        let status = status.try_into().unwrap();
        esker_client::Error::Refused(Refusal { status, code: code.to_owned(), message: String::new() })
    }

    fn warns(error: esker_client::Error) -> bool {
        failed_start(error).to_string().contains("a job may have started")
    }

    #[test]
    fn the_terminal_does_the_work_if_the_server_has_no_such_job() {
        for (status, code) in [(400, "InvalidBucketName"), (403, "AccessDenied"), (501, "NotImplemented")] {
            assert!(allows_fallback(&refused(status, code)) && !warns(refused(status, code)), "{code}");
        }
    }

    #[test]
    fn a_start_with_an_unknown_outcome_fails_with_a_warning() {
        let silent = esker_client::Error::Unreachable { endpoint: String::new(), reason: String::new() };
        let replies = [(500, "InternalError"), (502, ""), (503, "ServiceUnavailable"), (504, "")];
        for error in replies.into_iter().map(|(status, code)| refused(status, code)).chain([silent]) {
            assert!(!allows_fallback(&error) && warns(error.clone()), "{error:?}");
        }
    }

    #[test]
    fn the_clusters_own_jobs_are_listed_when_they_need_attention() {
        let own = |kind: &str, left| Job {
            id: kind.to_owned(),
            kind: kind.to_owned(),
            remaining: Some(left),
            ..Job::default()
        };
        assert!(is_routine(&own("garbage", 9)) && is_routine(&own("repair", 0)));
        for job in [
            own("repair", 1),
            Job { state: JobStatus::Paused, ..own("coding", 0) },
            Job { reason: Some("a schedule is paused".to_owned()), ..own("snapshots", 0) },
            Job { id: "mirror:photos".to_owned(), ..own("mirror", 0) },
        ] {
            assert!(!is_routine(&job), "{job:?}");
        }
    }

    #[test]
    fn the_failures_of_a_replication_add_up() {
        use esker_client::api::jobs::{JobFailure, REPLICATION};
        let shown = |failed| {
            let failures = vec![JobFailure { reason: "refused".to_owned(), count: 5, items: Vec::new() }];
            details(&Job { kind: REPLICATION.to_owned(), failed, failures, ..Job::default() })
        };
        assert!(shown(14).contains("and 9 earlier") && !shown(5).contains("earlier"));
    }

    #[test]
    fn a_busy_server_or_too_many_jobs_is_an_error() {
        for (status, code) in [(503, "SlowDown"), (409, "OperationAborted"), (400, "RequestTimeout")] {
            assert!(!allows_fallback(&refused(status, code)) && !warns(refused(status, code)), "{code}");
        }
    }
}
