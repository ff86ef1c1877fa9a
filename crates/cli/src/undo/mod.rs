//! `esker diff` and `esker undo`: what changed in a bucket since a moment, and taking it back.

mod history;
mod job;
mod moment;
mod plan;
mod store;

pub(crate) use history::{History, run_history};

use crate::Host;
use crate::format::counted;
use crate::profile::Reach;
use clap::{Args, ValueEnum as _};
use esker_s3::printable::{printable, printable_lines};
use indicatif::{ProgressBar, ProgressStyle};
use job::{Verb, json_line};
use plan::{Counts, Plan, Span};
use std::io::{BufRead as _, IsTerminal as _, Write as _};
use std::process::ExitCode;
use store::{DiffPage, Difference, Store, UndoStep};

pub(crate) const HELP: &str = "\
A moment is one of these:
  '10m ago', '3h ago'          by this machine's clock
  2026-11-20T12:00:00Z         a time; with an offset such as +01:00 in place of Z, one of another zone
  '2026-11-20 14:03'           a time in this machine's zone
  before:VERSION-ID            just before this version was written
  1234                         the number of a change, as diff and undo print it

The store and your keys are found as the aws command finds them: by AWS_ENDPOINT_URL,
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or by a profile in ~/.aws (AWS_PROFILE).

Exit codes: 0 done, 1 refused or failed, or some keys could not be taken back, 2 wrong usage, 3 no answer.

Examples:
  esker diff photos/2026/ '1h ago'
  esker undo photos/2026/ --to '1h ago' --dry-run
  esker undo photos/2026/ --to 2026-11-20T14:03:00Z
  esker undo list photos
  esker undo reverse photos 1";

const USAGE: &str = "\
esker undo [OPTIONS] <BUCKET[/PREFIX]> --to <MOMENT>
       esker undo [OPTIONS] list <BUCKET>
       esker undo [OPTIONS] watch|pause|resume|cancel|reverse <BUCKET> <JOB>";

/// What `esker diff` is given.
#[derive(Args)]
pub struct Diff {
    #[command(flatten)]
    reach: Reach,
    /// The bucket, or a part of it
    #[arg(value_name = "BUCKET[/PREFIX]")]
    place: String,
    /// The earlier moment
    #[arg(value_name = "MOMENT")]
    from: String,
    /// The later one, if it is not now
    #[arg(value_name = "MOMENT")]
    to: Option<String>,
    /// Accepts a moment that is no longer known exactly, and compares with the versions that are left
    #[arg(long)]
    incomplete: bool,
    /// Prints a line of JSON for each difference
    #[arg(long)]
    json: bool,
}

/// What `esker undo` is given.
// The verbs are no subcommands, because `list` and `resume` are also names of buckets: `--to` tells them apart.
#[derive(Args)]
#[command(override_usage = USAGE)]
pub struct Undo {
    #[command(flatten)]
    reach: Reach,
    /// The bucket, or a part of it
    #[arg(value_name = "BUCKET[/PREFIX]")]
    place: String,
    #[arg(hide = true, conflicts_with = "to")]
    bucket: Option<String>,
    #[arg(hide = true)]
    job: Option<u64>,
    /// The moment to return to
    #[arg(long, value_name = "MOMENT")]
    to: Option<String>,
    /// Accepts a moment that is no longer known exactly: brings back the versions that are left, and deletes nothing
    #[arg(long, conflicts_with = "bucket")]
    incomplete: bool,
    /// Does not wait for the job to end
    #[arg(long)]
    detach: bool,
    /// Says what it would do, and changes nothing
    #[arg(long, conflicts_with = "bucket")]
    dry_run: bool,
    /// Does not ask before it begins
    #[arg(long)]
    yes: bool,
    /// Prints the result as JSON
    #[arg(long)]
    json: bool,
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UndoError {
    #[error("{0}")]
    Usage(String),
    #[error("{endpoint} does not answer: {why}")]
    Unreachable { endpoint: String, why: String },
    #[error("{message} ({code})")]
    Refused { code: String, message: String },
    #[error("the answer can't be read, so this is probably no Esker, or an older one: {}", printable(.0))]
    Unreadable(String),
    #[error("{} could not be taken back", counted(*.0 as u64, "key", "keys"))]
    Incomplete(usize),
    #[error("{0}")]
    Stopped(String),
}

impl UndoError {
    /// Whether the store refused with this code.
    fn is(&self, wanted: &str) -> bool {
        matches!(self, UndoError::Refused { code, .. } if code == wanted)
    }

    /// Whether asking again may help.
    fn is_transient(&self) -> bool {
        matches!(self, UndoError::Unreachable { .. }) || self.is("ServiceUnavailable") || self.is("SlowDown")
    }

    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            UndoError::Refused { .. }
            | UndoError::Unreadable(_)
            | UndoError::Incomplete(_)
            | UndoError::Stopped(_) => 1,
            UndoError::Usage(_) => 2,
            UndoError::Unreachable { .. } => 3,
        })
    }
}

/// A bucket and a prefix, which may be empty.
fn place(text: &str) -> (&str, &str) {
    let text = text.strip_prefix("s3://").unwrap_or(text);
    text.split_once('/').unwrap_or((text, ""))
}

/// Prints now, since there may be more than fits into memory.
fn print(text: &str) -> Result<(), UndoError> {
    let mut out = std::io::stdout().lock();
    let written = out.write_all(printable_lines(text).as_bytes()).and_then(|()| out.flush());
    written.map_err(|error| UndoError::Usage(format!("the output can't be written: {error}")))
}

/// Tells the user something that is no part of the output.
fn note(text: &str) {
    let _ = writeln!(std::io::stderr(), "{}", printable_lines(text));
}

/// A bar that shows on terminals only, and goes when it is dropped.
fn progress_bar(keys: Option<u64>) -> ProgressBar {
    let (bar, template) = match keys {
        Some(keys) => (ProgressBar::new(keys), "{wide_bar} {human_pos} of {human_len} keys, {eta} left"),
        None => (ProgressBar::new_spinner(), "{spinner} {human_pos} keys"),
    };
    bar.with_style(ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// Carries out `esker diff`, and returns what is left to print.
pub(crate) async fn run_diff(given: Diff, host: &Host) -> Result<String, UndoError> {
    let (bucket, prefix) = place(&given.place);
    let from = moment::parse(&given.from, host.clock.now()).map_err(UndoError::Usage)?;
    let to = given
        .to
        .as_deref()
        .map(|to| moment::parse(to, host.clock.now()))
        .transpose()
        .map_err(UndoError::Usage)?;
    let store = Store::new(given.reach, bucket, prefix)?;
    let mut counts = Counts::default();
    let is_json = given.json;
    let mut show = |difference: Difference| {
        counts.add(&difference);
        print(&if is_json { json_line(&difference) } else { plan::line(&difference) })
    };
    let span = each_difference(&store, (from, to), given.incomplete, &mut show).await?;
    if span.is_incomplete {
        note(
            "Incomplete: the moment is no longer known exactly. Only keys that have a version left from before it are shown.",
        );
    }
    Ok(if is_json {
        String::new()
    } else {
        format!("{}, from {} to {}\n", counts.as_diff(), span.start(), span.to)
    })
}

/// Visits all differences, and says between which moments they are.
async fn each_difference(
    store: &Store,
    (mut from, mut to): (String, Option<String>),
    mut accepts_incomplete: bool,
    visit: &mut dyn FnMut(Difference) -> Result<(), UndoError>,
) -> Result<Span, UndoError> {
    let mut after: Option<String> = None;
    loop {
        let incomplete = ("incomplete", accepts_incomplete.then_some("true"));
        let parameters =
            [("from", Some(&*from)), ("to", to.as_deref()), ("after", after.as_deref()), incomplete];
        let page: DiffPage = store.get("esker-diff", &parameters).await?;
        page.differences.into_iter().try_for_each(&mut *visit)?;
        // All pages are about the same two changes.
        if !page.incomplete {
            (from, accepts_incomplete) = (page.from.to_string(), false);
        }
        if page.next.is_none() {
            return Ok(Span { moment: from, from: page.from, to: page.to, is_incomplete: page.incomplete });
        }
        (to, after) = (Some(page.to.to_string()), page.next);
    }
}

/// Carries out `esker undo`, and returns what is left to print.
pub(crate) async fn run_undo(given: Undo, host: &Host) -> Result<String, UndoError> {
    match (&given.to, Verb::from_str(&given.place, false)) {
        (Some(to), _) => start(moment::parse(to, host.clock.now()).map_err(UndoError::Usage)?, &given).await,
        (None, Ok(verb)) => job::run(verb, &given).await,
        (None, Err(_)) => Err(UndoError::Usage(format!("--to is missing\nusage: {USAGE}"))),
    }
}

/// Plans an undo, asks, and carries it out.
async fn start(to: String, given: &Undo) -> Result<String, UndoError> {
    let (bucket, prefix) = place(&given.place);
    let store = Store::new(given.reach.clone(), bucket, prefix)?;
    if to.parse::<u64>().is_err() {
        history::check_clock(&store).await?;
    }
    let (mut plan, bar) = (Plan::new(prefix), progress_bar(None));
    let mut add = |difference: Difference| {
        plan.add(&difference);
        bar.inc(1);
        Ok(())
    };
    let span = each_difference(&store, (to, None), given.incomplete, &mut add).await?;
    drop(bar);
    if given.dry_run || plan.is_empty() {
        return Ok(if given.json { plan.as_json(&span) } else { plan.describe(&span) });
    }
    if !given.yes {
        ask(&plan.describe(&span))?;
    }
    if !given.detach && !job::are_supported(&store).await? {
        let done = take_back(&store, &span, plan.counts.all()).await?;
        return report(&done, &format!("esker undo '{}' --to {}", given.place, span.to), given);
    }
    let (base, planned) = (span.to.to_string(), plan.counts.all().to_string());
    let parameters = [
        ("action", Some("start")),
        ("to", Some(&*span.moment)),
        ("base", Some(&*base)),
        ("planned", Some(&*planned)),
        ("incomplete", span.is_incomplete.then_some("true")),
    ];
    job::follow(&store, store.post("esker-jobs", &parameters).await?, given).await
}

/// Prints what an undo did, and fails if it left keys alone.
fn report(done: &UndoStep, reversal: &str, given: &Undo) -> Result<String, UndoError> {
    print(&if given.json { json_line(done) } else { plan::result(done, reversal) })?;
    match done.gone.len() + done.denied.len() + done.changed.len() {
        0 => Ok(String::new()),
        missing => Err(UndoError::Incomplete(missing)),
    }
}

/// Asks whoever sits at the terminal.
fn ask(plan: &str) -> Result<(), UndoError> {
    if !std::io::stdin().is_terminal() {
        return Err(UndoError::Usage(format!(
            "nobody can be asked here: give --yes to do this\n{}",
            plan.trim_end()
        )));
    }
    let mut out = std::io::stderr().lock();
    let _ = write!(out, "{plan}Go on? [y/N] ").and_then(|()| out.flush());
    let mut answer = String::new();
    let read = std::io::stdin().lock().read_line(&mut answer);
    if read.is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
        return Ok(());
    }
    Err(UndoError::Usage("nothing was changed".to_owned()))
}

/// Takes keys back step by step, on a store that has no jobs yet.
async fn take_back(store: &Store, span: &Span, all: u64) -> Result<UndoStep, UndoError> {
    let (bar, base) = (progress_bar(Some(all)), span.to.to_string());
    let mut done = UndoStep { to: span.from, base: span.to, ..UndoStep::default() };
    let mut after: Option<String> = None;
    loop {
        let parameters = [("to", Some(&*span.moment)), ("base", Some(&*base)), ("after", after.as_deref())];
        let step: UndoStep = store.post("esker-undo", &parameters).await?;
        after = step.next.clone();
        done.add(step);
        bar.set_position(done.keys());
        if after.is_none() {
            return Ok(done);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_a_bucket_and_perhaps_a_prefix() {
        assert_eq!(place("photos"), ("photos", ""));
        assert_eq!(place("photos/2026/a b"), ("photos", "2026/a b"));
        assert_eq!(place("s3://photos/"), ("photos", ""));
    }
}
