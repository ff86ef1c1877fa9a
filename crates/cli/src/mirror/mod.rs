//! `esker mirror`: buckets that follow a bucket of another cluster (changes 15 to 27).

mod diff;
mod promote;
mod status;

use crate::context::Context;
use crate::format::{bytes, counted};
use crate::location::{Location, whole_bucket};
use crate::report::Report;
use crate::snapshots::seconds;
use crate::terminal::confirm_change;
use crate::{Error, job};
use clap::{Args, Subcommand};
use esker_client::Client;
use esker_client::api::mirrors::{Keep, Mirror, MirrorList, MirrorOptions, VERIFY};
use serde_json::json;

pub(crate) const HELP: &str = "\
A mirror is always its source as of one change: the same versions, ids, dates, locks and past. Run these on the second cluster.

Examples:
  esker target add main s3+https://a.example:9000 --secret-file keys
  esker mirror add main/photos
  esker mirror status
  esker mirror verify photos --data
  esker mirror promote photos --source-profile main
  esker mirror promote photos --force";

#[derive(Subcommand)]
pub(crate) enum MirrorCommand {
    /// Creates a bucket that mirrors a bucket of another cluster
    Add {
        /// The target that leads to the other cluster, and the bucket there
        #[arg(value_name = "TARGET/BUCKET")]
        source: Location,
        /// The new bucket [default: the source's name]
        #[arg(value_parser = whole_bucket)]
        name: Option<String>,
        /// Adds every bucket that the target's key may mirror, and that has no mirror yet; give only TARGET
        #[arg(long, conflicts_with = "name")]
        all: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Shows how far all mirrors are, or everything about one
    #[command(alias = "list")]
    Status {
        /// The mirror
        #[arg(value_parser = whole_bucket)]
        bucket: Option<String>,
    },
    /// Changes for how long a mirror keeps removed versions, or limits its rate
    Set {
        /// The mirror
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        #[command(flatten)]
        options: Options,
        /// Does not ask before it shortens the period
        #[arg(long)]
        yes: bool,
    },
    /// Compares a mirror's versions with its source's; fails if any differ
    Verify {
        /// The mirror
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        /// Also reads the mirror's bytes, and checks them against their checksums
        #[arg(long)]
        data: bool,
        /// Starts the job, prints its id, and does not wait
        #[arg(long)]
        detach: bool,
    },
    /// Opens a mirror for writes; its source then follows it
    Promote(promote::Promote),
    /// Lists the versions that one bucket has and another lacks, such as an old primary and a new mirror
    Diff {
        /// The bucket whose versions are listed
        #[arg(value_parser = whole_bucket)]
        old: String,
        /// The bucket that lacks them
        #[arg(value_parser = whole_bucket)]
        new: String,
    },
    /// Ends a bucket's warnings about a forced promotion, and about its source's Deny statements
    Dismiss {
        /// The bucket that the warning names
        #[arg(value_parser = whole_bucket)]
        bucket: String,
    },
    /// Deletes a mirror that is still filling
    Discard {
        /// The mirror
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args, Clone, Copy)]
pub(crate) struct Options {
    /// For how long versions that the source removes stay readable here: a time, 0 or forever [default for new mirrors: 35d]
    #[arg(long, value_name = "TIME", value_parser = keep)]
    keep_removed: Option<Keep>,
    /// Most bytes that a mirror fetches in a second, such as 50MiB; 0 for no limit
    #[arg(long, value_name = "BYTES", value_parser = crate::amounts::size)]
    rate: Option<u64>,
}

impl From<Options> for MirrorOptions {
    fn from(given: Options) -> MirrorOptions {
        MirrorOptions { keep: given.keep_removed, rate: given.rate }
    }
}

fn keep(text: &str) -> Result<Keep, String> {
    match text {
        "0" | "forever" => Keep::parse(text).ok_or_else(String::new),
        _ => seconds(text).map(Keep::Seconds).map_err(|error| format!("{error}; or 0, or forever")),
    }
}

/// Carries out `esker mirror`.
pub(crate) async fn run(cx: &Context, command: MirrorCommand) -> Result<Report, Error> {
    let client = &cx.client;
    match command {
        MirrorCommand::Add { source: Location { bucket: target, prefix: of }, name, all, options } => {
            match (all, of.as_str()) {
                (true, "") => add_all(client, &target, options.into()).await,
                (true, _) => Err(Error::Usage("--all takes only the target, without a bucket".to_owned())),
                (false, _) if of.is_empty() || of.contains('/') => {
                    Err(Error::Usage("write TARGET/BUCKET for one whole bucket, or TARGET --all".to_owned()))
                }
                (false, _) => {
                    let added =
                        client.add_mirror(name.as_ref().unwrap_or(&of), &target, &of, options.into()).await?;
                    Ok(Report::new(format!("{}{FILLING}", added_lines(&added)), &added))
                }
            }
        }
        MirrorCommand::Status { bucket: None } => {
            let listed = client.mirrors().await?;
            Ok(Report::new(
                status::all(&listed.mirrors) + &status::warnings("warning", &listed.warnings),
                &listed,
            ))
        }
        MirrorCommand::Status { bucket: Some(bucket) } => {
            let mirror = client.mirror(&bucket).await?;
            Ok(Report::new(status::one(&mirror), &mirror))
        }
        MirrorCommand::Set { bucket, options, yes } => set(client, &bucket, options.into(), yes).await,
        MirrorCommand::Verify { bucket, data, detach } => verify(client, &bucket, data, detach).await,
        MirrorCommand::Promote(given) => promote::run(client, given).await,
        MirrorCommand::Diff { old, new } => diff::run(cx, &old, &new).await,
        MirrorCommand::Dismiss { bucket } => {
            let reply = client.dismiss_mirror_warnings(&bucket).await?;
            let text =
                format!("{}{bucket} has no warnings\n", status::warnings("dismissed", &reply.dismissed));
            Ok(Report::new(text, &reply))
        }
        MirrorCommand::Discard { bucket, yes } => {
            let mirror = client.mirror(&bucket).await?;
            if !yes && !mirror.open {
                let versions = counted(mirror.versions, "version", "versions");
                confirm_change(&format!("{bucket} has copied {versions} so far.\n"), "Delete it?")?;
            }
            client.discard_mirror(&bucket).await?;
            Ok(Report::new(format!("{bucket} is deleted\n"), &json!({ "bucket": bucket, "discarded": true })))
        }
    }
}

const FILLING: &str = "a mirror can be read once it is filled; see esker mirror status\n";

fn added_lines(mirror: &Mirror) -> String {
    format!(
        "{} mirrors {}\n{}",
        mirror.bucket,
        mirror.source.as_deref().unwrap_or_default(),
        status::denies(mirror)
    )
}

async fn add_all(client: &Client, target: &str, options: MirrorOptions) -> Result<Report, Error> {
    let (sources, existing) = (client.mirror_sources(target).await?.buckets, client.mirrors().await?.mirrors);
    if sources.is_empty() {
        return Err(Error::Failed(format!(
            "{target} has no bucket for which the target's key has esker:MirrorBucket"
        )));
    }
    let (mut text, mut added, mut failed) = (String::new(), MirrorList::default(), 0u64);
    for name in sources {
        if existing.iter().any(|mirror| mirror.source == Some(format!("{target}/{name}"))) {
            continue;
        }
        match client.add_mirror(&name, target, &name, options).await {
            Ok(mirror) => {
                text.push_str(&added_lines(&mirror));
                added.mirrors.push(mirror);
            }
            Err(error) => {
                crate::terminal::note(&format!("esker: {name} is not mirrored: {error}"));
                failed += 1;
            }
        }
    }
    text.push_str(if added.mirrors.is_empty() { "no mirror was added\n" } else { FILLING });
    let report = Report::new(text, &added);
    let error = || Error::Failed(format!("{} not mirrored", counted(failed, "bucket is", "buckets are")));
    Ok(if failed == 0 { report } else { report.failing(error()) })
}

async fn set(client: &Client, bucket: &str, options: MirrorOptions, yes: bool) -> Result<Report, Error> {
    if options.keep.is_none() && options.rate.is_none() {
        return Err(Error::Usage("nothing to set; pass --keep-removed or --rate".to_owned()));
    }
    let before = client.mirror(bucket).await?;
    if !yes && before.kept.count > 0 && options.keep.is_some_and(|keep| keep < before.keep_removed) {
        let (kept, size) =
            (counted(before.kept.count, "removed version", "removed versions"), bytes(before.kept.bytes));
        let plan = format!(
            "{bucket} keeps {kept} ({size}). Those older than the new period are released for good.\n"
        );
        confirm_change(&plan, "Shorten the period?")?;
    }
    let mirror = client.set_mirror(bucket, options).await?;
    Ok(Report::new(status::one(&mirror), &mirror))
}

async fn verify(client: &Client, bucket: &str, data: bool, detach: bool) -> Result<Report, Error> {
    let parameters = [("bucket", bucket), ("data", if data { "true" } else { "false" })];
    let started = client.start_job(VERIFY, &parameters).await.map_err(job::failed_start)?;
    if detach {
        return Ok(job::detached(&started));
    }
    job::announce(Some(&started));
    let done = job::finish(client, started).await?;
    let versions = counted(done.changed, "version", "versions");
    if done.failed == 0 {
        return Ok(Report::new(format!("{bucket} equals its source in {versions}\n"), &done));
    }
    let error =
        format!("{} of {versions} differ; the log of the node that compared them names all", done.failed);
    Ok(Report::new(job::details(&done), &done).failing(Error::Failed(error)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::mirrors::SourceSetting;

    #[test]
    fn a_period_needs_its_unit_unless_it_is_nothing_or_forever() {
        assert_eq!(
            ["0", "forever", "2m"].map(keep),
            [Keep::Nothing, Keep::Forever, Keep::Seconds(120)].map(Ok)
        );
        assert!(keep("35").is_err() && keep("never").is_err());
    }

    // changes 24
    #[test]
    fn the_deny_statements_of_the_source_are_named() {
        let lines = |text: &str| {
            let source_settings = vec![SourceSetting { name: "policy".to_owned(), text: text.to_owned() }];
            added_lines(&Mirror { source_settings, ..Mirror::default() })
        };
        let several =
            lines(r#"{"Statement":[{"Effect":"Allow"},{"Effect":"Deny"},{"Effect":"Deny","Sid":"Legal"}]}"#);
        assert!(
            several.contains("statement number 2 of") && several.contains("statement Legal of"),
            "{several}"
        );
        assert_eq!(several.lines().count(), 3);
        assert!(lines(r#"{"Statement":{"Effect":"Deny"}}"#).contains("number 1"));
    }
}
