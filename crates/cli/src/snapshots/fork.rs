//! `esker fork`: a writable copy of a bucket that shares its data (snapshots 12 to 15).

use super::list::period;
use super::seconds;
use crate::context::Context;
use crate::format::counted;
use crate::location::{LOCATION, Location, explicit, whole_bucket};
use crate::report::Report;
use crate::{Error, job, undo};
use clap::Args;
use esker_client::api::snapshots::FORK;
use esker_s3::printable::printable;
use std::fmt::Write as _;

pub(crate) const HELP: &str = "\
A fork is a new bucket with the objects that another had at a moment. No data is copied, but the time grows with the number of keys.

Examples:
  esker fork photos photos-test --keep 1d
  esker fork photos/2026/ photos-then --at release-3
  esker fork photos photos-then --at '2 hours ago'";

/// What `esker fork` is given.
#[derive(Args)]
pub(crate) struct Fork {
    /// The bucket to fork, or a part of it
    #[arg(value_name = LOCATION, value_parser = explicit)]
    source: Location,
    /// The new bucket
    #[arg(value_parser = whole_bucket)]
    new: String,
    /// A snapshot's name, or another moment as for esker undo [default: the present]
    #[arg(long, value_name = "MOMENT")]
    at: Option<String>,
    /// Removes the fork after this time, such as 1d, with all that was written to it [default: never]
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    keep: Option<u32>,
    /// Leaves out the objects that were removed for good, or that you may not copy
    #[arg(long)]
    incomplete: bool,
    /// Starts the job, prints its id, and does not wait
    #[arg(long)]
    detach: bool,
}

/// Carries out `esker fork`.
pub(crate) async fn run(cx: &Context, given: Fork) -> Result<Report, Error> {
    let Fork { source, new, .. } = &given;
    let at = match &given.at {
        Some(at) => Some(undo::resolve(cx, source, at).await?),
        None => None,
    };
    let keep = given.keep.map(|seconds| seconds.to_string());
    let mut parameters = vec![("bucket", new.as_str()), ("of", &source.bucket), ("prefix", &source.prefix)];
    parameters.extend(at.as_deref().map(|at| ("at", at)));
    parameters.extend(keep.as_deref().map(|keep| ("keep", keep)));
    parameters.extend(given.incomplete.then_some(("incomplete", "true")));
    let started = cx.client.start_job(FORK, &parameters).await.map_err(job::failed_start)?;
    if given.detach {
        return Ok(job::detached(&started));
    }
    job::announce(Some(&started));
    let done = job::finish(&cx.client, started).await?;
    let (objects, source) = (counted(done.changed, "object", "objects"), source.to_string());
    let at = done.parameters.get("at").map_or("", String::as_str);
    let mut text = format!("{new} has the {objects} of {} as of change {at}\n", printable(&source));
    if done.failed > 0 {
        let _ = writeln!(
            text,
            "{} left out; see esker job show {}",
            counted(done.failed, "key is", "keys are"),
            done.id
        );
    }
    if let Some(keep) = given.keep {
        let _ =
            writeln!(text, "it will be removed with all its contents {} after it was started", period(keep));
    }
    Ok(Report::new(text, &done))
}
