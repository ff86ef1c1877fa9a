//! `esker batch`: S3 Batch Operations at the store's own address, without S3 Control's host names and documents.

mod control;
mod create;
mod failures;
mod show;

use crate::Error;
use crate::context::Context;
use crate::report::Report;
use clap::Subcommand;
use control::Control;
use create::NewJob;
use esker_client::api::jobs::JobFailure;
use esker_client::{Client, Method};
use esker_s3::encoding::encode;

pub(crate) const HELP: &str = "\
A manifest is a CSV file. Each line is BUCKET,KEY or BUCKET,KEY,VERSION-ID, with the key
URL-encoded. Only a local file may have a header, or semicolons or tabs as separators.
The job runs in the store, and goes on if this command is stopped.

The store and your keys are found as the aws command finds them: by AWS_ENDPOINT_URL,
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or by a profile in ~/.aws (AWS_PROFILE).

Exit codes: 0 done, 1 refused or a task failed, 2 wrong usage, 3 no answer.

Examples:
  esker batch copy versions.csv --report s3://admin/jobs
  esker batch tag s3://admin/scans.csv project=atlas
  esker batch retain s3://admin/scans.csv --mode governance --until 2040-01-01";

#[derive(Subcommand)]
pub(crate) enum BatchCommand {
    #[command(flatten)]
    Create(NewJob),
    /// Lists the jobs of the last 90 days
    List,
    /// Shows a job's progress, why tasks failed, and where its report is
    Show {
        /// The job's id
        job: String,
    },
    /// Stops a job; what it has done stays done
    Cancel {
        /// The job's id
        job: String,
    },
}

/// Carries out the command.
pub(crate) async fn run(cx: &Context, command: BatchCommand) -> Result<Report, Error> {
    let control = Control::connect(&cx.client).await?;
    let job = match command {
        BatchCommand::Create(new) => return create::run(&control, &new).await,
        BatchCommand::List => return show::list(&control).await,
        BatchCommand::Show { job } => job.trim_start_matches("batch:").to_owned(),
        BatchCommand::Cancel { job } => {
            let job = job.trim_start_matches("batch:").to_owned();
            let request = control.request(Method::POST, &format!("/{}/status", encode(&job)));
            control
                .client
                .xml(request.query("requestedJobStatus", "Cancelled"), "UpdateJobStatusResult")
                .await?;
            job
        }
    };
    show::show(&control, &job).await
}

/// Why tasks of a batch job failed, for `esker job`.
pub(crate) async fn failed_tasks(client: &Client, id: &str) -> Result<Vec<JobFailure>, Error> {
    Ok(show::details(&Control::connect(client).await?, id).await?.failures)
}
