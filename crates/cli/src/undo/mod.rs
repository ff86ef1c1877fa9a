//! `esker diff` and `esker undo`: what changed in a bucket since a moment, and taking it back.

mod before;
mod history;
mod job;
mod moment;
mod plan;
mod requests;
mod warnings;

pub(crate) use history::{History, run_history};

use crate::context::Context;
use crate::location::{LOCATION, Location};
use crate::report::{Format, Report};
use crate::{Error, terminal};
use clap::{Args, ValueEnum as _};
use esker_client::Client;
use esker_client::api::{self, Difference, UndoStep};
use esker_s3::request::view::parse_moment;
use esker_types::Moment;
use job::Verb;
use plan::{Counts, Outcome, Plan, Span};
use requests::{ask, get, post};

pub(crate) const HELP: &str = "\
A moment is one of these:
  '10m ago', '2 days ago'      by this machine's clock
  2026-11-20T12:00:00Z         a time; with an offset such as +01:00 in place of Z, one of another zone
  '2026-11-20 14:03'           a time in this machine's zone; also 2026-11-20, 14:03, 'yesterday 14:03'
  before:VERSION-ID            just before this version was written
  1234                         the number of a change, as diff and undo print it
  release-3                    the name of a snapshot

The store and your keys are found as the aws command finds them: by AWS_ENDPOINT_URL,
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or by a profile in ~/.aws (AWS_PROFILE).

With --json, esker diff prints one line of JSON for each difference.

Exit codes: 0 done, 1 refused or failed, or some keys could not be taken back, 2 wrong usage, 3 no answer.

Examples:
  esker diff photos/2026/ '1h ago'
  esker undo photos/2026/ --to '1h ago' --dry-run
  esker undo photos/2026/ --to 2026-11-20T14:03:00Z
  esker undo list photos
  esker undo reverse photos 1";

const IMPORTED: &str =
    "the moment is before the bucket's import finished, so what the source had removed for good is unknown";

const USAGE: &str = "\
esker undo [OPTIONS] <BUCKET[/PREFIX]> --to <MOMENT>
       esker undo [OPTIONS] list <BUCKET>
       esker undo [OPTIONS] watch|pause|resume|cancel|reverse <BUCKET> <JOB>";

/// What `esker diff` is given.
#[derive(Args)]
pub(crate) struct Diff {
    /// The bucket, or a part of it
    #[arg(value_name = LOCATION)]
    location: Location,
    /// The earlier moment
    #[arg(value_name = "MOMENT")]
    from: String,
    /// The later one, if it is not now
    #[arg(value_name = "MOMENT")]
    to: Option<String>,
    /// Accepts a moment that is no longer known exactly, and compares with the versions that are left
    #[arg(long)]
    incomplete: bool,
}

/// What `esker undo` is given.
// The verbs are no subcommands, because `list` and `resume` are also names of buckets: `--to` tells them apart.
#[derive(Args)]
#[command(override_usage = USAGE)]
pub(crate) struct Undo {
    /// The bucket, or a part of it
    #[arg(value_name = LOCATION)]
    place: String,
    #[arg(hide = true, conflicts_with = "to")]
    bucket: Option<Location>,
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
}

/// Carries out `esker diff`. It prints as it goes, since there may be more than fits into memory.
pub(crate) async fn run_diff(cx: &Context, given: Diff) -> Result<Report, Error> {
    let mut moments = (resolve(cx, &given.location, &given.from).await?, None);
    if let Some(to) = &given.to {
        moments.1 = Some(resolve(cx, &given.location, to).await?);
    }
    let mut counts = Counts::default();
    let mut show = |difference: Difference| {
        counts.add(&difference);
        terminal::print(&Report::new(plan::line(&difference), &difference).render(cx.format)?)
    };
    let span = each_difference(&cx.client, &given.location, moments, given.incomplete, &mut show).await?;
    if counts.all() == 0 {
        warnings::note_unknown_prefix(&cx.client, &given.location).await;
    }
    if span.is_incomplete {
        terminal::note(
            "Incomplete: the moment is no longer known exactly. Only keys that have a version left from before it are shown.",
        );
    } else if span.is_imported {
        terminal::note(&format!("Imported: {IMPORTED}."));
    }
    if cx.format == Format::Text {
        terminal::print(&format!("{}, from {} to {}\n", counts.as_diff(), span.start(), span.to))?;
    }
    Ok(Report::default())
}

/// A moment as the store takes it.
pub(crate) async fn resolve(cx: &Context, location: &Location, text: &str) -> Result<String, Error> {
    if let Some(version) = text.trim().strip_prefix("before:")
        && let Some(sequence) = before::imported_sequence(&cx.client, location, version).await?
    {
        return Ok(sequence.saturating_sub(1).to_string());
    }
    moment::parse(text, cx.host.clock.now()).map_err(Error::Usage)
}

/// Visits all differences, and says between which moments they are.
async fn each_difference(
    client: &Client,
    location: &Location,
    (mut from, mut to): (String, Option<String>),
    mut accepts_incomplete: bool,
    visit: &mut dyn FnMut(Difference) -> Result<(), Error>,
) -> Result<Span, Error> {
    let mut after: Option<String> = None;
    loop {
        let request =
            get(location, "esker-diff").query("from", &from).query_some("to", to).query_some("after", after);
        let page: api::Diff =
            ask(client, request.query_some("incomplete", accepts_incomplete.then_some(true))).await?;
        page.differences.into_iter().try_for_each(&mut *visit)?;
        // All pages are about the same two changes.
        if !page.incomplete {
            (from, accepts_incomplete) = (page.from.to_string(), false);
        }
        if page.next.is_none() {
            return Ok(Span {
                moment: from,
                from: page.from,
                to: page.to,
                is_incomplete: page.incomplete,
                is_imported: page.imported,
            });
        }
        (to, after) = ((!page.moving).then(|| page.to.to_string()), page.next);
    }
}

/// Carries out `esker undo`.
pub(crate) async fn run_undo(cx: &Context, given: Undo) -> Result<Report, Error> {
    match (&given.to, Verb::from_str(&given.place, false)) {
        (Some(to), _) => start(cx, to, &given).await,
        (None, Ok(verb)) => job::run(cx, verb, &given).await,
        (None, Err(_)) => Err(Error::Usage(format!("--to is missing\nusage: {USAGE}"))),
    }
}

/// Plans an undo, asks, and carries it out.
async fn start(cx: &Context, to: &str, given: &Undo) -> Result<Report, Error> {
    let (client, location) = (&cx.client, &given.place.parse::<Location>().map_err(Error::Usage)?);
    let to = resolve(cx, location, to).await?;
    if let Ok(Moment::Second(_)) = parse_moment(&to) {
        history::check_clock(client, location).await?;
    }
    let (mut plan, bar) = (Plan::new(&location.prefix), terminal::progress(None, "keys"));
    let mut add = |difference: Difference| {
        plan.add(&difference);
        bar.inc(1);
        Ok(())
    };
    let span = each_difference(client, location, (to, None), given.incomplete, &mut add).await?;
    drop(bar);
    if span.is_imported && !span.is_incomplete {
        return Err(Error::Failed(format!(
            "{IMPORTED}; pass --incomplete to restore the versions that are left"
        )));
    }
    if plan.is_empty() {
        warnings::note_unknown_prefix(client, location).await;
    } else {
        plan.quota_warning = warnings::over_quota(client, &location.bucket, plan.added_bytes).await;
    }
    if given.dry_run || plan.is_empty() {
        return Ok(plan.report(&span));
    }
    if !given.yes {
        confirm(&plan.describe(&span))?;
    } else if given.detach
        && let Some(warning) = &plan.quota_warning
    {
        // Neither the plan nor the result is shown.
        terminal::note(warning.trim_end());
    }
    if !given.detach && !job::are_supported(client, location).await? {
        let done = take_back(client, location, &span, plan.counts.all()).await?;
        let reversal = format!("esker undo '{}' --to {}", given.place, span.to);
        let quota_warning = warnings::over_quota(client, &location.bucket, 0).await;
        return Ok(plan::result(&Outcome { done, job: None, incomplete: false, quota_warning }, &reversal));
    }
    let request = post(location, "esker-jobs")
        .query("action", "start")
        .query("to", &span.moment)
        .query("base", span.to)
        .query("planned", plan.counts.all())
        .query_some("incomplete", span.is_incomplete.then_some(true));
    job::follow(cx, location, ask(client, request).await?, given).await
}

fn confirm(plan: &str) -> Result<(), Error> {
    terminal::confirm_change(plan, "Go on?")
}

/// Takes keys back step by step, on a store that has no jobs yet.
async fn take_back(client: &Client, location: &Location, span: &Span, all: u64) -> Result<UndoStep, Error> {
    let bar = terminal::progress(Some(all), "keys");
    let mut done = UndoStep { to: span.from, base: span.to, ..UndoStep::default() };
    loop {
        let request = post(location, "esker-undo").query("to", &span.moment).query("base", span.to);
        let step: UndoStep = ask(client, request.query_some("after", done.next.take())).await?;
        done.restored += step.restored;
        done.returned += step.returned;
        done.deleted += step.deleted;
        done.gone.extend(step.gone);
        done.changed.extend(step.changed);
        done.denied.extend(step.denied);
        done.next = step.next;
        bar.set_position(done.restored + done.returned + done.deleted + plan::skipped(&done));
        if done.next.is_none() {
            return Ok(done);
        }
    }
}
