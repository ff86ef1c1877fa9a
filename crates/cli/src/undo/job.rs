//! Undo jobs: following one to its end, and `esker undo list`, `watch`, `pause`, `resume`, `cancel` and `reverse`.

use super::store::{Store, UndoStep};
use super::{Undo, UndoError, ask, note, place, progress_bar, report};
use clap::ValueEnum;
use comfy_table::{Table, presets::NOTHING};
use esker_s3::printable::printable;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Between two looks at a running job.
const POLL: Duration = Duration::from_millis(100);
/// How long the store may be away, for a restart or an election, before the command stops watching.
const OUTAGE_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Verb {
    List,
    Watch,
    Pause,
    Resume,
    Cancel,
    Reverse,
}

/// A job as the store shows it.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Job {
    id: u64,
    state: String,
    reason: Option<String>,
    prefix: String,
    to: u64,
    base: u64,
    incomplete: bool,
    reverses: Option<u64>,
    creator: String,
    created: String,
    updated: String,
    planned: Option<u64>,
    position: Option<String>,
    restored: u64,
    returned: u64,
    deleted: u64,
    gone: u64,
    changed: u64,
    denied: u64,
}

#[derive(Deserialize, Serialize)]
struct Listed {
    jobs: Vec<Job>,
}

#[derive(Deserialize)]
struct SkippedPage {
    skipped: Vec<Skipped>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct Skipped {
    key: String,
    why: String,
}

impl Job {
    fn taken_back(&self) -> u64 {
        self.restored + self.returned + self.deleted
    }

    fn skipped(&self) -> u64 {
        self.gone + self.changed + self.denied
    }

    fn progress(&self) -> String {
        let of = self.planned.map_or(String::new(), |planned| format!(" of {planned}"));
        format!("{}{of}", self.taken_back() + self.skipped())
    }

    fn summary(&self) -> String {
        let reason = self.reason.as_ref().map_or(String::new(), |reason| format!(": {}", printable(reason)));
        format!("job {} is {} after {} keys{reason}", self.id, self.state, self.progress())
    }
}

/// Whether the store has jobs. It has none until its upgrade is finished, and an earlier release answers with a list of objects.
pub(super) async fn are_supported(store: &Store) -> Result<bool, UndoError> {
    match store.get::<Listed>("esker-jobs", &[]).await {
        Ok(_) => Ok(true),
        Err(error) if error.is("NotImplemented") || matches!(error, UndoError::Unreadable(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Carries out a command about jobs that exist, and returns what is left to print.
pub(super) async fn run(verb: Verb, given: &Undo) -> Result<String, UndoError> {
    let is_complete = given.job.is_some() != (verb == Verb::List);
    let Some(named) = given.bucket.as_deref().filter(|_| is_complete) else {
        let job = if verb == Verb::List { "" } else { " JOB" };
        return Err(UndoError::Usage(format!("usage: esker undo {} BUCKET{job}", given.place)));
    };
    let (bucket, prefix) = place(named);
    let store = Store::new(given.reach.clone(), bucket, prefix)?;
    let id = given.job.unwrap_or_default().to_string();
    let change = [("id", Some(&*id)), ("action", Some(&*given.place))];
    match verb {
        Verb::List => {
            let listed: Listed = store.get("esker-jobs", &[]).await?;
            Ok(if given.json { json_line(&listed) } else { table(&listed.jobs) })
        }
        Verb::Watch => follow(&store, read(&store, &id).await?, given).await,
        Verb::Pause | Verb::Cancel => Ok(shown(&store.post("esker-jobs", &change).await?, given)),
        Verb::Resume => follow(&store, store.post("esker-jobs", &change).await?, given).await,
        Verb::Reverse => {
            if !given.yes {
                let keys = read(&store, &id).await?.taken_back();
                ask(&format!("The {keys} keys that job {id} changed return to what they were before it.\n"))?;
            }
            follow(&store, store.post("esker-jobs", &change).await?, given).await
        }
    }
}

/// Reads a job, and sits out a restart or an election.
async fn read(store: &Store, id: &str) -> Result<Job, UndoError> {
    let (begun, mut has_said) = (Instant::now(), false);
    loop {
        match store.get("esker-jobs", &[("id", Some(id))]).await {
            Err(error) if error.is_transient() && begun.elapsed() < OUTAGE_MAX => {
                if !std::mem::replace(&mut has_said, true) {
                    note(&format!("{error}; trying again"));
                }
                sleep(POLL).await;
            }
            answer => return answer,
        }
    }
}

/// Waits for a job to end and reports what it did, unless the user does not want to wait.
pub(super) async fn follow(store: &Store, job: Job, given: &Undo) -> Result<String, UndoError> {
    if given.detach {
        return Ok(shown(&job, given));
    }
    let named = format!("'{}' {}", store.place(), job.id);
    if job.state == "running" && !given.json {
        note(&format!(
            "Job {} runs on the server, even if you close this. To stop it: esker undo pause {named}",
            job.id
        ));
    }
    let job = wait(store, job).await?;
    if job.state != "done" {
        if given.json {
            super::print(&json_line(&job))?;
        }
        let hint = if job.state == "paused" {
            format!("\nTo go on: esker undo resume {named}")
        } else {
            String::new()
        };
        return Err(UndoError::Stopped(job.summary() + &hint));
    }
    report(&result(store, &job).await?, &format!("esker undo reverse {named}"), given)
}

async fn wait(store: &Store, mut job: Job) -> Result<Job, UndoError> {
    let (bar, id) = (progress_bar(job.planned), job.id.to_string());
    while job.state == "running" {
        bar.set_position(job.taken_back() + job.skipped());
        sleep(POLL).await;
        job = read(store, &id).await?;
    }
    Ok(job)
}

/// What a job did, with the keys that it left alone.
async fn result(store: &Store, job: &Job) -> Result<UndoStep, UndoError> {
    let Job { id, to, base, restored, returned, deleted, incomplete, .. } = *job;
    let mut done =
        UndoStep { job: Some(id), incomplete, to, base, restored, returned, deleted, ..UndoStep::default() };
    let (id, mut after) = (id.to_string(), Some(String::new()));
    while after.is_some() && done.keys() < job.taken_back() + job.skipped() {
        let parameters = [("id", Some(&*id)), ("skipped", Some("")), ("after", after.as_deref())];
        let page: SkippedPage = store.get("esker-jobs", &parameters).await?;
        for Skipped { key, why } in page.skipped {
            match why.as_str() {
                "gone" => done.gone.push(key),
                "changed" => done.changed.push(key),
                _ => done.denied.push(key),
            }
        }
        after = page.next;
    }
    Ok(done)
}

fn shown(job: &Job, given: &Undo) -> String {
    if given.json { json_line(job) } else { job.summary() + "\n" }
}

pub(super) fn json_line(document: &impl Serialize) -> String {
    serde_json::to_string(document).unwrap_or_default() + "\n"
}

fn table(jobs: &[Job]) -> String {
    if jobs.is_empty() {
        return "no undo jobs\n".to_owned();
    }
    let mut table = Table::new();
    table.load_preset(NOTHING);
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
        table.add_row([&id, &job.state, &prefix, &goal, &job.progress(), &skipped, &job.created, &by]);
    }
    let stuck = jobs.iter().filter(|job| job.reason.is_some());
    stuck.fold(table.trim_fmt() + "\n", |text, job| text + &job.summary() + "\n")
}
