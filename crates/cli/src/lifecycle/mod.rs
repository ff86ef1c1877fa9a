//! `esker lifecycle`: what rules do to versions, before they do it. It asks as any S3 client does, and decides by the same code as
//! the server.

mod explain;
mod rules_file;
mod simulate;
mod store;

use crate::Host;
use crate::iam::IamError;
use crate::profile::Reach;
use clap::{Args, Subcommand};
use esker_s3::lifecycle::Calendar;
use esker_types::Timestamp;
use std::path::PathBuf;
use store::Store;

pub(crate) const HELP: &str = "\
The store and your keys are found as the aws command finds them: by AWS_ENDPOINT_URL,
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or by a profile in ~/.aws (AWS_PROFILE).

Exit codes: 0 done, 1 refused or failed, 2 wrong usage, 3 no answer.

Examples:
  esker lifecycle explain photos/2026/a.jpg
  esker lifecycle simulate photos --rules rules.json
  aws s3api put-bucket-lifecycle-configuration --bucket photos --lifecycle-configuration file://rules.json";

/// What `esker lifecycle` is given.
#[derive(Args)]
pub struct Lifecycle {
    #[command(flatten)]
    reach: Reach,
    #[command(subcommand)]
    command: LifecycleCommand,
}

#[derive(Subcommand)]
enum LifecycleCommand {
    /// Says for each version of a key which rule removes it and when, or why none does
    Explain {
        /// The object
        #[arg(value_name = "BUCKET/KEY")]
        object: String,
    },
    /// Says what rules would remove from a bucket, and changes nothing
    Simulate {
        /// The bucket
        bucket: String,
        /// The rules, as XML or as the JSON that the aws command takes
        #[arg(long, value_name = "FILE")]
        rules: PathBuf,
    },
    /// Stops a bucket's rules at once, and keeps them for later
    Pause {
        /// The bucket
        bucket: String,
    },
    /// Lets a bucket's rules go on; they catch up on what became due meanwhile
    Resume {
        /// The bucket
        bucket: String,
    },
}

/// Carries out the command, and returns what to print.
pub(crate) async fn run(given: Lifecycle, host: &Host) -> Result<String, IamError> {
    let store = Store::new(given.reach)?;
    let present = Present { now: host.clock.now(), calendar: host.calendar };
    match given.command {
        LifecycleCommand::Explain { object } => match object.split_once('/') {
            Some((bucket, key)) if !key.is_empty() => explain::explain(&store, bucket, key, present).await,
            _ => Err(IamError::Usage(format!("{object:?} is no BUCKET/KEY"))),
        },
        LifecycleCommand::Pause { bucket } => {
            store.set_lifecycle(&bucket, "paused").await?;
            Ok(paused(&bucket))
        }
        LifecycleCommand::Resume { bucket } => {
            store.set_lifecycle(&bucket, "running").await?;
            Ok(format!("the lifecycle rules of {bucket} apply again\n"))
        }
        LifecycleCommand::Simulate { bucket, rules } => {
            let rules = rules_file::read(&rules).map_err(IamError::Usage)?;
            simulate::simulate(&store, &bucket, &rules, present).await
        }
    }
}

fn paused(bucket: &str) -> String {
    format!(
        "the lifecycle rules of {bucket} are paused, and remove nothing until: esker lifecycle resume {bucket}\n"
    )
}

/// What dates are compared with.
#[derive(Clone, Copy)]
struct Present {
    now: Timestamp,
    calendar: Calendar,
}

/// A midnight as its day, and any other time in full.
fn day(at: Timestamp) -> String {
    let text = esker_s3::times::format_iso8601(at);
    text.strip_suffix("T00:00:00.000Z").map_or(text.clone(), str::to_owned)
}
