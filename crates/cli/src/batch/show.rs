//! Jobs as people read them.

use super::BatchError;
use super::control::{Control, children, text};
use crate::format::{align_right, table};
use crate::iam::IamError;
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use hyper::Method;
use indicatif::ProgressBar;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(250);

/// All tasks, those that succeeded, and those that failed.
fn counts(job: &Element) -> [u64; 3] {
    ["TotalNumberOfTasks", "NumberOfTasksSucceeded", "NumberOfTasksFailed"]
        .map(|name| text(job, &format!("ProgressSummary/{name}")).parse().unwrap_or(0))
}

pub(super) async fn list(control: &Control) -> Result<String, IamError> {
    let (mut rows, mut query) = (Vec::new(), String::new());
    loop {
        let page = control.call(Method::GET, &query, String::new(), "ListJobsResult").await?;
        for job in children(&page, "Jobs") {
            let texts =
                ["CreationTime", "JobId", "Operation", "Status"].map(|name| text(job, name).to_owned());
            rows.push([&texts[..], &counts(job).map(|count| count.to_string())].concat());
        }
        query = match text(&page, "NextToken") {
            "" => break,
            token => format!("?nextToken={token}"),
        };
    }
    rows.sort();
    let mut shown = table(&["CREATED", "JOB", "OPERATION", "STATUS", "TASKS", "SUCCEEDED", "FAILED"]);
    shown.add_rows(rows);
    align_right(&mut shown, &[4, 5, 6]);
    Ok(format!("{shown}\n"))
}

pub(super) fn summary(job: &Element) -> String {
    let (id, [total, succeeded, failed]) = (text(job, "JobId"), counts(job));
    let url = |path| text(job, path).replacen("arn:aws:s3:::", "s3://", 1);
    let mut shown = format!(
        "job        {id}\noperation  {}\nmanifest   {}\nstatus     {}\ntasks      {succeeded} of {total} succeeded, {failed} failed\n",
        children(job, "Operation").first().map_or("", |operation| &operation.name),
        printable(&url("Manifest/Location/ObjectArn")),
        text(job, "Status"),
    );
    for failure in children(job, "FailureReasons") {
        shown += &format!("problem    {}\n", printable(text(failure, "FailureReason")));
    }
    if text(job, "Report/Enabled") == "true" && succeeded + failed > 0 {
        let folder = format!("{}/{}", url("Report/Bucket"), text(job, "Report/Prefix"));
        let folder = format!("{}/job-{id}/", folder.trim_end_matches('/'));
        shown += &format!("report     {}\n", printable(&folder));
    }
    shown
}

/// Shows a job's progress until it ends. It is an error unless every task succeeded.
pub(super) async fn follow(control: &Control, id: &str) -> Result<String, BatchError> {
    let bar = ProgressBar::no_length();
    loop {
        let job =
            control.describe(id).await.map_err(|error| BatchError::Lost { job: id.to_owned(), error })?;
        let [total, succeeded, failed] = counts(&job);
        match text(&job, "Status") {
            "Complete" if failed == 0 => return Ok(summary(&job)),
            "Complete" | "Cancelled" | "Failed" => return Err(BatchError::Incomplete(summary(&job))),
            _ if total == 0 => {}
            _ => {
                bar.set_length(total);
                bar.set_position(succeeded + failed);
            }
        }
        tokio::time::sleep(POLL).await;
    }
}
