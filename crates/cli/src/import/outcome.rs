//! How `copy`, `verify` and `finish` ended for each bucket, and the command's result.

use super::findings::Findings;
use crate::Error;
use crate::format::counted;
use crate::report::Report;
use esker_s3::printable::printable;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// How far a bucket came.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum State {
    /// There was no room for its job, or the command was interrupted before its turn.
    #[default]
    NotStarted,
    /// Its job continues on the server.
    Running,
    Copied,
    Verified,
    /// It was opened for writes.
    Finished,
    /// It had been opened before.
    AlreadyFinished,
    /// `finish` left it filling (import 7).
    NotFinished,
    Paused,
    Cancelled,
    Failed,
}

/// One bucket's result. Members are only ever added.
#[derive(Debug, Default, Serialize)]
pub(super) struct Outcome {
    pub(super) bucket: String,
    pub(super) state: State,
    /// Why it did not get further, and the remedy.
    pub(super) reason: Option<String>,
    /// The id of its last job.
    pub(super) job: Option<String>,
    /// How many versions its jobs added, changed or removed.
    pub(super) changed: u64,
    #[serde(flatten)]
    pub(super) findings: Findings,
    /// The document of `esker lifecycle simulate`, if its rules are paused.
    pub(super) lifecycle: Option<Value>,
    #[serde(skip)]
    pub(super) lifecycle_text: String,
    /// Whether the command has nothing more to do for it, and has printed it.
    #[serde(skip)]
    pub(super) is_settled: bool,
}

impl Outcome {
    pub(super) fn new(bucket: &str) -> Outcome {
        Outcome { bucket: bucket.to_owned(), ..Outcome::default() }
    }

    pub(super) fn stop(&mut self, state: State, reason: String) {
        (self.state, self.reason) = (state, Some(reason));
    }

    /// Empty if the bucket was not started; [`report`] names those together.
    pub(super) fn text(&self) -> String {
        let changes = counted(self.changed, "change", "changes");
        let job = self.job.as_deref().unwrap_or_default();
        let summary = match self.state {
            State::NotStarted => return String::new(),
            State::Running => format!("running as the job {job}"),
            State::Copied => format!("copied, {changes}"),
            State::Verified if !self.findings.has_losses() => "verified, the same as the source".to_owned(),
            State::Verified if self.findings.loses_only_settings() => {
                "verified, the same as the source except for settings that are not kept".to_owned()
            }
            State::Verified => "differs from the source".to_owned(),
            State::Finished => format!("finished, {changes}; the import no longer blocks writes"),
            State::AlreadyFinished => "skipped, since its import is finished".to_owned(),
            State::NotFinished => format!("not finished, {changes}; it is still read-only"),
            State::Paused => format!("the job {job} is paused after {changes}"),
            State::Cancelled => format!("the job {job} was cancelled after {changes}"),
            State::Failed => "failed".to_owned(),
        };
        let mut text = format!("{}: {summary}\n{}", printable(&self.bucket), self.findings.text());
        for line in self.reason.iter().flat_map(|reason| reason.lines()).chain(self.lifecycle_text.lines()) {
            let _ = writeln!(text, "{}", format!("  {line}").trim_end());
        }
        text
    }

    /// Why it makes the command fail.
    fn problem(&self) -> Option<String> {
        let problem = match (self.state, &self.reason) {
            (State::NotStarted, Some(reason)) => return Some(format!("not started: {reason}")),
            (State::NotStarted, None) => "not started",
            (State::NotFinished, _) => "not finished",
            (State::Paused, _) => "paused for the reason given above",
            (State::Cancelled, _) => "cancelled",
            (State::Failed, _) => "failed",
            _ if !self.findings.has_losses() => return None,
            (State::Verified, _) if !self.findings.loses_only_settings() => "different from the source",
            (State::Finished, _) => "finished, but not everything was kept",
            _ => "not everything is kept",
        };
        Some(problem.to_owned())
    }
}

/// The result of the whole command. The outcomes' texts have been printed already.
pub(super) fn report(source: &str, outcomes: &[Outcome], interruption: Option<String>) -> Report {
    let mut problems: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for outcome in outcomes {
        if let Some(problem) = outcome.problem() {
            problems.entry(problem).or_default().push(printable(&outcome.bucket).into_owned());
        }
    }
    let problems = problems.iter().map(|(problem, buckets)| format!("{}: {problem}", buckets.join(", ")));
    let lines: Vec<String> = interruption.into_iter().chain(problems).collect();
    let report = Report::new("", &json!({ "source": source, "buckets": outcomes }));
    if lines.is_empty() { report } else { report.failing(Error::Failed(lines.join("\n"))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(bucket: &str, state: State) -> Outcome {
        Outcome { state, ..Outcome::new(bucket) }
    }

    // import 1
    #[test]
    fn a_loss_fails_the_command_but_a_note_does_not() {
        for state in [State::Running, State::Copied, State::Verified, State::Finished, State::AlreadyFinished]
        {
            let mut outcome = outcome("logs", state);
            outcome.findings.note("shifted");
            assert_eq!(outcome.problem(), None, "{state:?}");
            outcome.findings.add(esker_client::api::import::NOT_COPIED, "archived");
            assert!(outcome.problem().is_some(), "{state:?}");
        }
        for state in [State::NotStarted, State::NotFinished, State::Paused, State::Cancelled, State::Failed] {
            assert!(outcome("logs", state).problem().is_some(), "{state:?}");
        }
    }

    #[test]
    fn a_setting_that_is_not_kept_is_no_difference() {
        use esker_client::api::import::{DIFFERS, SETTING_LOST};
        let mut outcome = outcome("logs", State::Verified);
        outcome.findings.add(SETTING_LOST, "website");
        assert!(outcome.text().starts_with("logs: verified"));
        assert_eq!(outcome.problem().unwrap(), "not everything is kept");
        outcome.findings.add(DIFFERS, "tags");
        assert!(outcome.text().starts_with("logs: differs"));
        assert_eq!(outcome.problem().unwrap(), "different from the source");
    }

    #[test]
    fn buckets_with_the_same_problem_share_a_line() {
        let mut outcomes =
            [("a", State::Paused), ("b", State::Copied), ("c", State::Failed), ("d", State::Failed)]
                .map(|(bucket, state)| outcome(bucket, state));
        outcomes[2..].iter_mut().for_each(|outcome| outcome.stop(State::NotStarted, "no room".to_owned()));
        let error = report("http://old", &outcomes, None).render(crate::Format::Text).unwrap_err();
        assert_eq!(error.to_string(), "c, d: not started: no room\na: paused for the reason given above");
    }
}
