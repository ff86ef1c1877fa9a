//! Undo jobs: following one to its end, and `esker undo list`, `watch`, `pause`, `resume`, `cancel` and `reverse`.

use super::plan::{self, Outcome};
use super::requests::{ask, classify, get, post};
use super::{Undo, confirm, warnings};
use crate::context::Context;
use crate::follow::{across_outage, until_stopped};
use crate::location::Location;
use crate::report::{Format, Report};
use crate::{Error, terminal};
use clap::ValueEnum;
use comfy_table::{Table, presets::NOTHING};
use esker_client::Client;
use esker_client::api::{Effect, JobState, Skipped, SkippedPage, UndoJob, UndoJobs, UndoStep};
use esker_s3::printable::printable;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Verb {
    #[value(aliases = crate::grammar::LIST.iter().copied())]
    List,
    Watch,
    Pause,
    Resume,
    Cancel,
    Reverse,
}

fn progress(job: &UndoJob) -> String {
    let of = job.planned.map_or(String::new(), |planned| format!(" of {planned}"));
    format!("{}{of}", job.undone() + job.skipped())
}

fn summary(job: &UndoJob) -> String {
    let reason = job.reason.as_ref().map_or(String::new(), |reason| format!(": {}", printable(reason)));
    format!("job {} is {} after {} keys{reason}", job.id, job.state, progress(job))
}

fn shown(job: &UndoJob) -> Report {
    Report::new(summary(job) + "\n", job)
}

/// Whether the store has jobs. It has none until its upgrade is finished, and an earlier release answers with a list of objects.
pub(super) async fn are_supported(client: &Client, location: &Location) -> Result<bool, Error> {
    match client.json::<UndoJobs>(get(location, "esker-jobs")).await {
        Ok(_) => Ok(true),
        Err(error) if error.is("NotImplemented") || matches!(error, esker_client::Error::Unreadable(_)) => {
            Ok(false)
        }
        Err(error) => Err(classify(client, error)),
    }
}

/// Carries out a command about jobs that exist.
pub(super) async fn run(cx: &Context, verb: Verb, given: &Undo) -> Result<Report, Error> {
    let is_complete = given.job.is_some() != (verb == Verb::List);
    let Some(location) = given.bucket.as_ref().filter(|_| is_complete) else {
        let job = if verb == Verb::List { "" } else { " JOB" };
        return Err(Error::Usage(format!("usage: esker undo {} BUCKET{job}", given.place)));
    };
    let (client, id) = (&cx.client, given.job.unwrap_or_default());
    let change = post(location, "esker-jobs").query("id", id).query("action", &given.place);
    let job = match verb {
        Verb::List => {
            let listed: UndoJobs = ask(client, get(location, "esker-jobs")).await?;
            return Ok(Report::new(table(&listed.jobs), &listed));
        }
        Verb::Pause | Verb::Cancel => return Ok(shown(&ask(client, change).await?)),
        Verb::Watch => across_outage(&|| read(client, location, id)).await?,
        Verb::Resume => ask(client, change).await?,
        Verb::Reverse => {
            if !given.yes {
                let keys = across_outage(&|| read(client, location, id)).await?.undone();
                confirm(&format!(
                    "The {keys} keys that job {id} changed return to what they were before it.\n"
                ))?;
            }
            ask(client, change).await?
        }
    };
    follow(cx, location, job, given).await
}

async fn read(client: &Client, location: &Location, id: u64) -> Result<UndoJob, Error> {
    ask(client, get(location, "esker-jobs").query("id", id)).await
}

/// Waits for a job to end and reports what it did, unless the user does not want to wait.
pub(super) async fn follow(
    cx: &Context,
    location: &Location,
    job: UndoJob,
    given: &Undo,
) -> Result<Report, Error> {
    if given.detach {
        return Ok(shown(&job));
    }
    let named = format!("'{location}' {}", job.id);
    if job.state == JobState::Running && cx.format == Format::Text {
        terminal::note(&format!(
            "Job {} runs on the server, even if you close this. To stop it: esker undo pause {named}",
            job.id
        ));
    }
    let bar = terminal::progress(job.planned, "keys");
    let is_running = |job: &UndoJob| {
        bar.set_position(job.undone() + job.skipped());
        job.state == JobState::Running
    };
    let id = job.id;
    let job = until_stopped(job, || read(&cx.client, location, id), is_running).await?;
    let hint = match job.state {
        JobState::Done => {
            return Ok(plan::result(
                &outcome(&cx.client, location, &job).await?,
                &format!("esker undo reverse {named}"),
            ));
        }
        JobState::Paused => format!("\nTo go on: esker undo resume {named}"),
        _ => String::new(),
    };
    Ok(Report::new("", &job).failing(Error::Failed(summary(&job) + &hint)))
}

/// What a job did, with the keys that it left alone.
async fn outcome(client: &Client, location: &Location, job: &UndoJob) -> Result<Outcome, Error> {
    let UndoJob { id, to, base, restored, returned, deleted, incomplete, .. } = *job;
    let mut done = UndoStep { to, base, restored, returned, deleted, ..UndoStep::default() };
    let mut after = Some(String::new());
    while after.is_some() && plan::skipped(&done) < job.skipped() {
        let request =
            get(location, "esker-jobs").query("id", id).query("skipped", "").query_some("after", after);
        let page: SkippedPage = ask(client, request).await?;
        for Skipped { key, why } in page.skipped {
            match why {
                Effect::Gone => done.gone.push(key),
                Effect::Changed => done.changed.push(key),
                _ => done.denied.push(key),
            }
        }
        after = page.next;
    }
    let quota_warning = warnings::over_quota(client, &location.bucket, 0).await;
    Ok(Outcome { done, job: Some(id), incomplete, quota_warning })
}

fn table(jobs: &[UndoJob]) -> String {
    if jobs.is_empty() {
        return "no undo jobs\n".to_owned();
    }
    let mut table = Table::new();
    table.load_style(NOTHING);
    table.set_header(["JOB", "STATE", "PREFIX", "BACK TO", "KEYS", "SKIPPED", "STARTED", "BY"]);
    for job in jobs {
        let goal = match job.reverses {
            Some(reversed) => format!("before job {reversed}"),
            None if job.incomplete => "what is left".to_owned(),
            None => format!("change {}", job.to),
        };
        let by = printable(job.creator.rsplit(':').next().unwrap_or_default()).into_owned();
        let prefix = printable(&job.prefix).into_owned();
        let (id, skipped) = (job.id.to_string(), job.skipped().to_string());
        table.add_row([
            id,
            job.state.to_string(),
            prefix,
            goal,
            progress(job),
            skipped,
            job.created.to_string(),
            by,
        ]);
    }
    let stuck = jobs.iter().filter(|job| job.reason.is_some());
    stuck.fold(table.trim_fmt() + "\n", |text, job| text + &summary(job) + "\n")
}
