//! `esker batch`: S3 Batch Operations at the store's own address, without S3 Control's host names and documents.

mod control;
mod create;
mod show;

use crate::iam::IamError;
use crate::profile::Reach;
use clap::{Args, Subcommand};
use control::Control;
use create::NewJob;
use esker_s3::encoding::encode;
use hyper::Method;
use std::process::ExitCode;

pub(crate) const HELP: &str = "\
A manifest is a CSV file without a header. Each line is BUCKET,KEY or BUCKET,KEY,VERSION-ID,
with the key URL-encoded. The job runs in the store, and goes on if this command is stopped.

The store and your keys are found as the aws command finds them: by AWS_ENDPOINT_URL,
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or by a profile in ~/.aws (AWS_PROFILE).

Exit codes: 0 done, 1 refused or a task failed, 2 wrong usage, 3 no answer.

Examples:
  esker batch copy versions.csv --report s3://admin/jobs
  esker batch tag s3://admin/scans.csv project=atlas
  esker batch retain s3://admin/scans.csv --mode governance --until 2040-01-01";

/// What `esker batch` is given.
#[derive(Args)]
pub struct Batch {
    #[command(flatten)]
    reach: Reach,
    #[command(subcommand)]
    command: BatchCommand,
}

#[derive(Subcommand)]
enum BatchCommand {
    #[command(flatten)]
    Create(NewJob),
    /// Lists the jobs of the last 90 days
    List,
    /// Shows a job's progress, and where its report is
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

/// Why the command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BatchError {
    #[error(transparent)]
    Request(#[from] IamError),
    #[error("{error}\nThe job goes on in the store; see `esker batch show {job}`.")]
    Lost { job: String, error: IamError },
    #[error("the job did not do all that was asked\n{}", .0.trim_end())]
    Incomplete(String),
}

impl BatchError {
    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            BatchError::Request(error) | BatchError::Lost { error, .. } => error.exit_code(),
            BatchError::Incomplete(_) => ExitCode::FAILURE,
        }
    }
}

/// Carries out the command, and returns what to print.
pub(crate) async fn run(given: Batch) -> Result<String, BatchError> {
    let control = Control::connect(given.reach).await?;
    match given.command {
        BatchCommand::Create(new) => create::run(&control, &new).await,
        BatchCommand::List => Ok(show::list(&control).await?),
        BatchCommand::Show { job } => Ok(show::summary(&control.describe(&job).await?)),
        BatchCommand::Cancel { job } => {
            let path = format!("/{}/status?requestedJobStatus=Cancelled", encode(&job));
            control.call(Method::POST, &path, String::new(), "UpdateJobStatusResult").await?;
            Ok(show::summary(&control.describe(&job).await?))
        }
    }
}
