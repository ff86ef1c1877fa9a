//! `esker import`: copies buckets with their history from another S3 store, and MinIO's users (import 1).

mod archive;
mod bucket_export;
mod check;
mod findings;
mod hidden_keys;
mod jobs;
mod options;
mod orphans;
mod outcome;
mod source;
mod status;
mod users;

pub(crate) use status::{IMPORTING, known_imports, with_imports};

use crate::Error;
use crate::context::Context;
use crate::report::Report;
use clap::{Args, Subcommand};
use esker_client::api::import::ImportRequest;
use esker_types::units::parse_rate;
use jobs::{Action, Plan};
use options::{OptionArgs, Options};
use source::SourceArgs;

pub(crate) const HELP: &str = "\
The source's keys come from --source-profile, or else from ESKER_SOURCE_ACCESS_KEY and ESKER_SOURCE_SECRET_KEY.
The source is only read. Anything that is not kept is named, and makes the exit code 1.

Examples:
  esker import check http://minio.example:9000 --source-profile minio
  esker import users old-iam-info.zip --dry-run
  esker import copy http://minio.example:9000 photos logs --source-profile minio --rate 50MB/s
  esker import status
  esker import finish http://minio.example:9000 photos logs --source-profile minio";

#[derive(Subcommand)]
#[allow(private_interfaces, reason = "only this module reads the arguments")]
pub(crate) enum ImportCommand {
    /// Shows the size of the source's buckets, and what can't be kept; changes nothing
    Check {
        #[command(flatten)]
        source: SourceArgs,
        #[command(flatten)]
        options: OptionArgs,
    },
    /// Imports MinIO's users, groups, policies and service accounts, with their keys
    Users(users::UsersArgs),
    /// Copies buckets with all versions, and keeps them read-only; repeat it to resume or catch up
    Copy(CopyArgs),
    /// Lists the buckets that are read-only until their import is finished
    #[command(alias = "list")]
    Status {
        /// Shows only this bucket, even if its import is finished
        #[arg(value_parser = status::bucket)]
        bucket: Option<String>,
    },
    /// Compares copied buckets with the source; changes nothing
    Verify {
        #[command(flatten)]
        source: SourceArgs,
        /// Also reads and compares all data
        #[arg(long)]
        data: bool,
        /// Accepts that the copy was made with --unencrypted
        #[arg(long)]
        unencrypted: bool,
        #[command(flatten)]
        job: JobArgs,
    },
    /// Catches up, verifies, and opens buckets for writes; stop the source's writers first
    Finish {
        #[command(flatten)]
        copy: CopyArgs,
        /// Opens a bucket even if something in it is not kept
        #[arg(long)]
        accept_losses: bool,
        /// Does not check that all copied data is still readable; for use right after verify --data
        #[arg(long)]
        skip_read_back: bool,
        /// Does not ask for confirmation on a terminal
        #[arg(long)]
        no_prompt: bool,
    },
}

#[derive(Args)]
struct CopyArgs {
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    options: OptionArgs,
    /// Removes versions that the source no longer has, even if they are locked or over 1 % of a bucket
    #[arg(long)]
    yes: bool,
    /// Copies versions whose ETag is not the MD5 of their bytes, if two reads agree
    #[arg(long)]
    accept_etags: bool,
    #[command(flatten)]
    job: JobArgs,
}

#[derive(Args)]
struct JobArgs {
    /// Limit for reading from the source, such as 50MB/s, for all buckets together
    #[arg(long, value_name = "RATE", value_parser = positive_rate)]
    rate: Option<u64>,
    /// Starts the jobs, prints their ids, and does not wait
    #[arg(long)]
    detach: bool,
}

fn positive_rate(text: &str) -> Result<u64, String> {
    match parse_rate(text).map_err(|error| error.to_string())? {
        0 => Err("the rate must be above 0; for no limit, leave out --rate".to_owned()),
        rate => Ok(rate),
    }
}

/// Carries out `esker import`.
pub(crate) async fn run(cx: &Context, command: ImportCommand) -> Result<Report, Error> {
    let (source, plan) = match command {
        ImportCommand::Users(args) => return users::run(args, cx).await,
        ImportCommand::Status { bucket } => return status::run(&cx.client, bucket).await,
        ImportCommand::Check { source, options } => {
            return check::run(cx, &source.resolve()?, &options.read()?).await;
        }
        ImportCommand::Copy(copy) => copy.plan(Action::Copy)?,
        ImportCommand::Finish { copy, accept_losses, skip_read_back, no_prompt } => {
            let (source, mut plan) = copy.plan(Action::Finish)?;
            plan.request.accept_losses = accept_losses;
            plan.request.skip_read_back = skip_read_back;
            plan.asks = !no_prompt;
            (source, plan)
        }
        ImportCommand::Verify { source, data, unencrypted, job: JobArgs { rate, detach } } => {
            let request = ImportRequest { data, unencrypted, rate, ..ImportRequest::default() };
            (
                source,
                Plan { action: Action::Verify, request, options: Options::default(), detach, asks: false },
            )
        }
    };
    jobs::run(cx, &source.resolve()?, plan).await
}

impl CopyArgs {
    fn plan(self, action: Action) -> Result<(SourceArgs, Plan), Error> {
        let options = self.options.read()?;
        let request = ImportRequest {
            rate: self.job.rate,
            yes: self.yes,
            accept_etags: self.accept_etags,
            keep_public: options.keep_public,
            unencrypted: options.unencrypted,
            ..ImportRequest::default()
        };
        Ok((self.source, Plan { action, request, options, detach: self.job.detach, asks: false }))
    }
}
