//! `esker export` and `esker apply`.

use super::execute::Executor;
use super::plan::{Mode, Plan, Step};
use super::tree::{entries, is_empty};
use super::{Declaration, FILE_BYTES_MAX, read, render, warnings};
use crate::context::Context;
use crate::format::counted;
use crate::{Error, Format, Report, terminal};
use clap::Args;
use esker_client::{Client, Policy, text_file};
use esker_s3::printable::printable;
use serde_json::{Value, json};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

pub(crate) const HELP: &str = "\
Examples:
  esker export > store.toml
  esker apply store.toml
  esker apply store.toml --check

A file with a bucket, and a user whose access key is app-key:
  [buckets.photos]
  versioning = true

  [users.app]
  access = { photos = \"read-write\" }
  keys.app-key.secret = { env = \"APP_SECRET\" }";

/// What `esker export` is given.
#[derive(Args)]
pub(crate) struct Export {}

/// What `esker apply` is given.
#[derive(Args)]
pub(crate) struct Apply {
    /// The TOML file, or - for standard input
    file: PathBuf,

    /// Applies the plan without asking
    #[arg(long, short)]
    yes: bool,

    /// Only shows the plan, and exits with 1 if the store differs from the file
    #[arg(long, conflicts_with = "yes")]
    check: bool,

    /// Also removes what the file omits, except buckets, data and your own rights
    #[arg(long)]
    prune: bool,
}

/// Requests queue behind one another, and the server may ask another store before it replies.
fn patient(cx: &Context) -> Client {
    let (idle, total) = (Duration::from_secs(30), Duration::from_secs(60));
    cx.client.clone().with_policy(Policy { idle, total, ..Policy::INTERACTIVE })
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        terminal::note(&format!("esker: warning: {}", printable(warning)));
    }
}

pub(crate) async fn run_export(cx: &Context, _: Export) -> Result<Report, Error> {
    let store = read::everything(&patient(cx)).await?;
    warn(&store.notes);
    let toml = render::file(&store);
    Ok(Report::new(&toml, &json!({ "toml": toml, "warnings": store.notes })))
}

fn from_stdin() -> Result<Declaration, Error> {
    let (mut bytes, name) = (Vec::new(), Path::new("stdin"));
    let mut input = std::io::stdin().take(FILE_BYTES_MAX + 1);
    input
        .read_to_end(&mut bytes)
        .map_err(|error| Error::Usage(format!("standard input can't be read: {error}")))?;
    if input.limit() == 0 {
        return Err(Error::Usage(format!("standard input is larger than {FILE_BYTES_MAX} bytes")));
    }
    Declaration::from_text(name, text_file::from_bytes(name, bytes))
}

pub(crate) async fn run_apply(cx: &Context, given: Apply) -> Result<Report, Error> {
    let file = if given.file == Path::new("-") { from_stdin()? } else { Declaration::open(&given.file)? };
    // As when the command before a pipe has failed.
    if (given.prune || given.check) && entries(&file.tree).all(|(_, section)| is_empty(section)) {
        return Err(Error::Usage(
            "the file declares nothing; --prune and --check need at least one entry".to_owned(),
        ));
    }
    let (client, mode) = (patient(cx), if given.prune { Mode::Prune } else { Mode::Keep });
    let (store, plan) = file.plan(&client, mode).await?;
    warn(&warnings::grouped(&plan.warnings));
    let (shown, total) = (plan_text(&plan), plan.steps.len() as u64);
    let changes = counted(total, "change", "changes");
    if total == 0 {
        let text = match store.uncompared.len() as u64 {
            0 => "no changes\n".to_owned(),
            count => format!("no changes; {} not compared\n", counted(count, "secret", "secrets")),
        };
        let (report, drift) =
            (report(&text, &plan, 0), "the store differs from the file, as the warnings say");
        return Ok(if given.check && plan.falls_short {
            report.failing(Error::Failed(drift.to_owned()))
        } else {
            report
        });
    }
    if given.check {
        let drift = Error::Failed(format!("the store differs from the file by {changes}"));
        return Ok(report(&shown, &plan, 0).failing(drift));
    }
    if !given.yes {
        terminal::confirm_change(&shown, &format!("Apply {changes} to {}?", client.endpoint()))?;
        if file.plan(&client, mode).await?.1.steps != plan.steps {
            return Err(Error::Failed(
                "the store has changed meanwhile, so nothing was applied; run the command again".to_owned(),
            ));
        }
    } else if cx.format == Format::Text {
        terminal::print(&shown)?;
    }
    let bar = terminal::progress(Some(total), "changes");
    let executor = Executor { client: &client, file: &file, store: &store, mode, progress: &|_| bar.inc(1) };
    let Err(error) = executor.run(&plan.steps).await else {
        return Ok(report(&format!("applied {changes}\n"), &plan, total));
    };
    let remedy = if error.is_transient() { "" } else { "correct that, and " };
    let mut hint =
        format!("applied {} of {changes}; {remedy}run the command again to continue", bar.position());
    if plan.steps.iter().any(|step| step.path[2..] == ["held"]) {
        hint += "\nusers that the plan shows as held may have no access until then";
    }
    Ok(report("", &plan, bar.position()).failing(Error::from(error).with_hint(hint)))
}

/// People read a plan by bucket and user, not by phase.
fn plan_text(plan: &Plan) -> String {
    let mut steps: Vec<_> = plan.steps.iter().collect();
    steps.sort_by_key(|step| &step.path[..2]);
    steps.into_iter().map(Step::text).collect()
}

fn report(text: &str, plan: &Plan, applied: u64) -> Report {
    let changes: Value = plan.steps.iter().map(Step::json).collect();
    let warnings = Vec::from_iter(plan.warnings.iter().map(|it| &it.text));
    Report::new(text, &json!({ "changes": changes, "applied": applied, "warnings": warnings }))
}
