//! Jobs as people read them.

use super::control::Control;
use super::failures;
use crate::follow::{across_outage, until_stopped};
use crate::format::{align_right, table};
use crate::report::Report;
use crate::{Error, terminal};
use esker_client::api::jobs::JobFailure;
use esker_client::{Fields as _, Method};
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use serde::Serialize;
use serde_json::json;
use std::fmt;

/// A job as a list shows it. Lists are sorted by its first fields.
#[derive(Serialize, PartialEq, Eq, PartialOrd, Ord)]
struct Job {
    created: String,
    id: String,
    operation: String,
    status: String,
    tasks: u64,
    succeeded: u64,
    failed: u64,
}

/// All about a job.
#[derive(Serialize)]
pub(super) struct Details {
    #[serde(flatten)]
    job: Job,
    manifest: String,
    problems: Vec<String>,
    /// Its folder; none until a task has ended.
    report: Option<String>,
    /// The first reasons in the report.
    pub(super) failures: Vec<JobFailure>,
}

impl Job {
    fn read(job: &Element) -> Job {
        let [created, id, status] =
            ["CreationTime", "JobId", "Status"].map(|name| job.field(name).to_owned());
        let [tasks, succeeded, failed] =
            ["TotalNumberOfTasks", "NumberOfTasksSucceeded", "NumberOfTasksFailed"]
                .map(|name| job.field(&format!("ProgressSummary/{name}")).parse().unwrap_or(0));
        // A list names the operation, and a description has it as an element.
        let described = job.find("Operation").and_then(|operation| operation.children.first());
        let operation = described.map_or(job.field("Operation"), |operation| &operation.name).to_owned();
        Job { created, id, operation, status, tasks, succeeded, failed }
    }
}

impl Details {
    fn read(described: &Element) -> Details {
        let (job, url) =
            (Job::read(described), |path| described.field(path).replacen("arn:aws:s3:::", "s3://", 1));
        let failures = described.all("FailureReasons").flat_map(|list| &list.children);
        let problems = failures.map(|failure| failure.field("FailureReason").to_owned()).collect();
        let report =
            (described.field("Report/Enabled") == "true" && job.succeeded + job.failed > 0).then(|| {
                let folder = format!("{}/{}", url("Report/Bucket"), described.field("Report/Prefix"));
                format!("{}/job-{}/", folder.trim_end_matches('/'), job.id)
            });
        Details { job, manifest: url("Manifest/Location/ObjectArn"), problems, report, failures: Vec::new() }
    }

    fn has_ended(&self) -> bool {
        matches!(self.job.status.as_str(), "Complete" | "Cancelled" | "Failed")
    }
}

impl fmt::Display for Details {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Job { id, operation, status, tasks, succeeded, failed, .. } = &self.job;
        writeln!(f, "job        {id}\noperation  {operation}\nmanifest   {}", printable(&self.manifest))?;
        writeln!(f, "status     {status}\ntasks      {succeeded} of {tasks} succeeded, {failed} failed")?;
        self.problems.iter().try_for_each(|problem| writeln!(f, "problem    {}", printable(problem)))?;
        for JobFailure { reason, count, items } in &self.failures {
            writeln!(f, "failed     {count}: {}", printable(reason))?;
            items.iter().try_for_each(|row| writeln!(f, "             {}", printable(row)))?;
        }
        self.report.iter().try_for_each(|folder| writeln!(f, "report     {}", printable(folder)))
    }
}

pub(super) async fn list(control: &Control) -> Result<Report, Error> {
    let (mut jobs, mut token) = (Vec::new(), None);
    loop {
        let request = control.request(Method::GET, "").query_some("nextToken", token);
        let page = control.client.xml(request, "ListJobsResult").await?;
        jobs.extend(page.all("Jobs").flat_map(|list| &list.children).map(Job::read));
        token = page.optional("NextToken");
        if token.is_none() {
            break;
        }
    }
    jobs.sort();
    let mut shown = table(&["CREATED", "JOB", "OPERATION", "STATUS", "TASKS", "SUCCEEDED", "FAILED"]);
    for Job { created, id, operation, status, tasks, succeeded, failed } in &jobs {
        shown.add_row([
            created,
            id,
            operation,
            status,
            &tasks.to_string(),
            &succeeded.to_string(),
            &failed.to_string(),
        ]);
    }
    align_right(&mut shown, &[4, 5, 6]);
    Ok(Report::new(format!("{shown}\n"), &json!({ "jobs": jobs })))
}

/// Describes a job. Seeing it takes no permission to read its report, so a failure to read that is only a warning.
pub(super) async fn details(control: &Control, id: &str) -> Result<Details, Error> {
    let mut details = Details::read(&control.describe(id).await?);
    if let Some(folder) = details.report.as_ref().filter(|_| details.has_ended() && details.job.failed > 0) {
        match failures::read(&control.client, folder).await {
            Ok(failures) => details.failures = failures,
            Err(error) => terminal::note(&format!("esker: warning: the report can't be read: {error}")),
        }
    }
    Ok(details)
}

pub(super) async fn show(control: &Control, id: &str) -> Result<Report, Error> {
    let details = details(control, id).await?;
    Ok(Report::new(details.to_string(), &details))
}

/// Shows a job's progress until it ends. It is an error unless every task succeeded.
pub(super) async fn follow(control: &Control, id: &str) -> Result<Report, Error> {
    let mut bar = None;
    let is_running = |details: &Details| {
        let Job { tasks, succeeded, failed, .. } = details.job;
        if tasks > 0 {
            let bar = bar.get_or_insert_with(|| terminal::progress(Some(tasks), "tasks"));
            bar.set_length(tasks);
            bar.set_position(succeeded + failed);
        }
        !details.has_ended()
    };
    let read = || details(control, id);
    let hint =
        |error: Error| error.with_hint(format!("The job goes on in the store; see `esker batch show {id}`."));
    let first = across_outage(&read).await.map_err(hint)?;
    let details = until_stopped(first, read, is_running).await.map_err(hint)?;
    if details.job.status == "Complete" && details.job.failed == 0 {
        return Ok(Report::new(details.to_string(), &details));
    }
    let why = format!("the job did not do all that was asked\n{}", details.to_string().trim_end());
    Ok(Report::new("", &details).failing(Error::Failed(why)))
}
