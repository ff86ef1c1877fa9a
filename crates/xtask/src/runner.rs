//! Runs the steps of `verify`: what runs, how long it takes, what is skipped and why.

use crate::parts::Part;
use crate::process::TaskError;
use crate::report::Report;
use crate::steps;
use crate::verified;
use crate::workspace::Workspace;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// What to do after a step that failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AfterFailure {
    /// End with its error.
    Stop,
    /// Run the other steps and end with a list of those that failed.
    GoOn,
}

/// How much the tests do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// Every kind of check, in minutes.
    Short,
    /// Loops, seeds and sizes for hours.
    Long,
}

/// Whether a step may be skipped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Strictness {
    /// A tool that is not there skips the steps that need it.
    Lenient,
    /// A tool that is not there is a failure.
    Strict,
}

impl Strictness {
    /// Strict where `CI=true`.
    pub(crate) fn of_environment() -> Strictness {
        match std::env::var("CI").as_deref() {
            Ok("true") => Strictness::Strict,
            _ => Strictness::Lenient,
        }
    }
}

/// How to verify.
pub(crate) struct Options {
    /// What to do after a step that failed.
    pub(crate) after_failure: AfterFailure,
    /// How much the tests do.
    pub(crate) length: Length,
    /// Run only steps whose name contains one of these; all if there is none.
    pub(crate) only: Vec<String>,
    /// Run no steps whose name contains one of these.
    pub(crate) without: Vec<String>,
    /// Whether a step may be skipped.
    pub(crate) strictness: Strictness,
}

/// How a step ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// It found nothing wrong.
    Passed,
    /// It did not run, for this reason.
    Skipped(String),
    /// It found this.
    Failed(String),
}

/// A line of the summary.
struct Outcome {
    name: String,
    ending: Ending,
    took: Duration,
    budget: Duration,
}

impl Outcome {
    fn untimed(name: &str, ending: Ending) -> Outcome {
        Outcome { name: name.to_owned(), ending, took: Duration::ZERO, budget: Duration::ZERO }
    }
}

/// Runs all steps. The error names the steps that failed.
pub(crate) fn verify(workspace: &Workspace, options: &Options) -> Result<(), TaskError> {
    let before = workspace.changes()?;
    let report = Report::begin(workspace, options.length)?;
    let is_whole = options.only.is_empty() && options.without.is_empty();
    let context = steps::Context {
        workspace,
        length: options.length,
        report: report.path(),
        is_whole,
        revision: verified::revision(workspace)?,
        programs: steps::Compiled::default(),
        everything: steps::Compiled::default(),
    };
    let named = |texts: &[String], part: &Part| texts.iter().any(|text| part.name().contains(text.as_str()));
    let chosen = |part: &Part| {
        (options.only.is_empty() || named(&options.only, part)) && !named(&options.without, part)
    };
    let start = Instant::now();
    let chosen: Vec<Part> = Part::all(options.length).into_iter().filter(chosen).collect();
    let has_failed = AtomicBool::new(false);
    let run = |lane: &[Part]| run_lane(lane, &context, options, &has_failed);
    let [first, background, foreground] = lanes(&chosen, options.length);
    let mut endings = run(&first);
    std::thread::scope(|scope| {
        let background = scope.spawn(|| run(&background));
        let foreground = run(&foreground);
        endings.extend(background.join().expect("steps don't panic").into_iter().chain(foreground));
    });
    if workspace.changes()? != before {
        let found = Ending::Failed("the steps changed files of the repository: see `git status`".to_owned());
        endings.push(Outcome::untimed("the repository is as it was", found));
    }
    report.finish()?;
    let budget: u64 = first.iter().chain(&foreground).map(|part| part.budget.as_secs()).sum();
    println!("\n{}{:>9} of {budget:>4}  total", summary(&endings), seconds(start.elapsed()));
    conclusion(&endings)?;
    if is_whole && endings.iter().all(|outcome| outcome.ending == Ending::Passed) {
        verified::note(None, &context.revision, start.elapsed())?;
    }
    Ok(())
}

/// The steps that run first, and then two lanes that run side by side. A long run measures, so its steps all run alone.
fn lanes(chosen: &[Part], length: Length) -> [Vec<Part>; 3] {
    let is_background = |part: &Part| length == Length::Short && steps::BACKGROUND.contains(&part.step.name);
    let (first, rest) = chosen.split_at(chosen.iter().position(is_background).unwrap_or(chosen.len()));
    let (background, foreground) = rest.iter().copied().partition(is_background);
    [first.to_vec(), background, foreground]
}

/// Runs steps one after another.
fn run_lane(
    lane: &[Part],
    context: &steps::Context<'_>,
    options: &Options,
    has_failed: &AtomicBool,
) -> Vec<Outcome> {
    let goes_on = || options.after_failure == AfterFailure::GoOn || !has_failed.load(Ordering::Relaxed);
    let run = |part: &Part| {
        let name = part.name();
        println!("\n=== {name}");
        let start = Instant::now();
        let result = (part.step.run)(context, *part).and_then(|()| match options.length {
            Length::Short => Ok(()),
            Length::Long => verified::note(Some(part), &context.revision, start.elapsed()),
        });
        let ending = ending_of(result, options.strictness);
        println!("=== {name}: {} in {}", verdict(&ending), seconds(start.elapsed()));
        has_failed.fetch_or(matches!(ending, Ending::Failed(_)), Ordering::Relaxed);
        Outcome { name, ending, took: start.elapsed(), budget: part.budget }
    };
    lane.iter().take_while(|_| goes_on()).map(run).collect()
}

/// A missing tool skips its step, unless nothing may be skipped.
pub(crate) fn ending_of(result: Result<(), TaskError>, strictness: Strictness) -> Ending {
    match (result, strictness) {
        (Ok(()), _) => Ending::Passed,
        (Err(TaskError::Missing(what)), Strictness::Lenient) | (Err(TaskError::NotRun(what)), _) => {
            Ending::Skipped(what)
        }
        (Err(error), _) => Ending::Failed(error.to_string()),
    }
}

fn conclusion(endings: &[Outcome]) -> Result<(), TaskError> {
    let failed = endings.iter().filter(|outcome| matches!(outcome.ending, Ending::Failed(_)));
    let names: Vec<&str> = failed.map(|outcome| outcome.name.as_str()).collect();
    if endings.is_empty() {
        return Err(TaskError::Check("no step has such a name; some run only with --long".to_owned()));
    }
    if names.is_empty() { Ok(()) } else { Err(TaskError::Check(format!("failed: {}", names.join(", ")))) }
}

/// One line per step: how long it took, and its budget in seconds.
fn summary(endings: &[Outcome]) -> String {
    let line = |Outcome { name, ending, took, budget }: &Outcome| {
        format!("{:>9} of {:>4}  {name}: {}\n", seconds(*took), budget.as_secs(), verdict(ending))
    };
    endings.iter().map(line).collect()
}

fn verdict(ending: &Ending) -> String {
    match ending {
        Ending::Passed => "ok".to_owned(),
        Ending::Skipped(why) => format!("SKIPPED: {why}"),
        Ending::Failed(why) => format!("FAILED: {why}"),
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missing() -> Result<(), TaskError> {
        Err(TaskError::Missing("no python3".to_owned()))
    }

    #[test]
    fn a_missing_tool_skips_a_step_only_where_that_is_allowed() {
        assert_eq!(ending_of(missing(), Strictness::Lenient), Ending::Skipped("no python3".to_owned()));
        assert_eq!(ending_of(missing(), Strictness::Strict), Ending::Failed("no python3".to_owned()));
    }

    #[test]
    fn tests_that_did_not_run_are_skipped_even_in_ci() {
        let ending = ending_of(Err(TaskError::NotRun("upgrades".to_owned())), Strictness::Strict);
        assert_eq!(ending, Ending::Skipped("upgrades".to_owned()));
    }

    #[test]
    fn only_a_short_run_computes_beside_its_end_to_end_steps() {
        let names = |length| {
            lanes(&Part::all(length), length)
                .map(|lane| lane.iter().map(|part| part.step.name).collect::<Vec<_>>())
        };
        let [first, background, foreground] = names(Length::Short);
        assert!(first.contains(&"compilation of programs"));
        assert_eq!(background, steps::BACKGROUND);
        let is_timed = |name: &&str| name.starts_with("end to end") || name.starts_with("unit");
        assert!(foreground.iter().all(is_timed), "{foreground:?}");
        assert_eq!(first.len() + background.len() + foreground.len(), Part::all(Length::Short).len());
        assert_eq!(names(Length::Long).map(|lane| lane.len()), [Part::all(Length::Long).len(), 0, 0]);
    }

    #[test]
    fn one_failure_fails_the_whole_and_a_skip_does_not() {
        let skipped = Outcome::untimed("a", Ending::Skipped("x".to_owned()));
        let failed = Outcome::untimed("b", Ending::Failed("y".to_owned()));
        assert!(conclusion(&[]).is_err());
        assert!(conclusion(&[Outcome::untimed("c", Ending::Passed)]).is_ok());
        assert!(conclusion(std::slice::from_ref(&skipped)).is_ok());
        assert_eq!(conclusion(&[skipped, failed]).unwrap_err().to_string(), "failed: b");
    }

    #[test]
    fn the_summary_says_what_was_skipped_and_why() {
        let skipped = Outcome::untimed("e2e", Ending::Skipped("no python3".to_owned()));
        let endings = [Outcome { took: Duration::from_millis(1500), ..skipped }];
        assert_eq!(summary(&endings), "    1.5 s of    0  e2e: SKIPPED: no python3\n");
    }
}
