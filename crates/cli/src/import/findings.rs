//! What an import can't keep of a bucket, and what else the user should know, grouped by reason.

use esker_client::api::import::{SETTING_LOST, is_note};
use esker_client::api::jobs::{Job, JobFailure};
use esker_s3::printable::printable;
use serde::Serialize;
use std::fmt::Write as _;

/// A source chooses some of the causes, so their number needs a limit.
const REASONS_MAX: usize = 200;
/// As many as a job names.
const ITEMS_PER_REASON: usize = 20;
const OTHER_REASONS: &str = "other reasons";

/// The findings about one bucket.
#[derive(Debug, Default, Serialize)]
pub(super) struct Findings {
    /// Each makes the exit code 1 (import 1).
    losses: Vec<JobFailure>,
    notes: Vec<JobFailure>,
}

impl Findings {
    /// Adds a finding about the bucket as a whole. `reason` is one of a job's, and decides whether it is a loss.
    pub(super) fn add(&mut self, reason: &str, cause: &str) {
        merge(self.list(reason), one(reason, cause, Vec::new()));
    }

    /// Adds a finding about a key or a version.
    pub(super) fn add_item(&mut self, reason: &str, cause: &str, item: &str) {
        merge(self.list(reason), one(reason, cause, vec![item.to_owned()]));
    }

    /// Adds all that a job has reported. Failures whose reason it had no room for count as losses.
    pub(super) fn add_job(&mut self, job: &Job) {
        job.failures.iter().for_each(|failure| self.add_failure(failure.clone()));
        let count = job.failed.saturating_sub(job.failures.iter().map(|failure| failure.count).sum());
        if count > 0 {
            self.add_failure(JobFailure { reason: OTHER_REASONS.to_owned(), count, items: Vec::new() });
        }
    }

    /// Adds the failures of a job that have one reason.
    pub(super) fn add_failure(&mut self, failure: JobFailure) {
        merge(self.list(&failure.reason), failure);
    }

    /// Adds a remark.
    pub(super) fn note(&mut self, text: &str) {
        merge(&mut self.notes, one(text, "", Vec::new()));
    }

    fn list(&mut self, reason: &str) -> &mut Vec<JobFailure> {
        if is_note(reason) { &mut self.notes } else { &mut self.losses }
    }

    pub(super) fn has_losses(&self) -> bool {
        !self.losses.is_empty()
    }

    pub(super) fn loses_only_settings(&self) -> bool {
        self.losses.iter().all(|loss| loss.reason.starts_with(SETTING_LOST))
    }

    /// Indented lines.
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        for (label, list) in [("", &self.losses), ("note: ", &self.notes)] {
            for JobFailure { reason, count, items } in list {
                let times = if *count > 1 { format!(" ({count})") } else { String::new() };
                let _ = writeln!(text, "  {label}{}{times}", printable(reason));
                for item in items {
                    let _ = writeln!(text, "    {}", printable(item));
                }
                if !items.is_empty() && *count > items.len() as u64 {
                    text += "    …\n";
                }
            }
        }
        text
    }
}

fn one(reason: &str, cause: &str, items: Vec<String>) -> JobFailure {
    let reason = if cause.is_empty() { reason.to_owned() } else { format!("{reason}: {cause}") };
    JobFailure { reason, count: 1, items }
}

fn merge(list: &mut Vec<JobFailure>, mut new: JobFailure) {
    if list.len() >= REASONS_MAX && list.iter().all(|known| known.reason != new.reason) {
        new.reason = OTHER_REASONS.to_owned();
    }
    match list.iter_mut().find(|known| known.reason == new.reason) {
        Some(known) => {
            known.count += new.count;
            known.items.append(&mut new.items);
            known.items.truncate(ITEMS_PER_REASON);
        }
        None => list.push(new),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::import::{ADAPTED, NOT_COPIED};

    #[test]
    fn everything_is_counted_but_only_the_first_findings_are_named() {
        let mut findings = Findings::default();
        for number in 0..1_000 {
            findings.add_item(NOT_COPIED, "archived", &format!("key {number}"));
            findings.add(SETTING_LOST, &format!("rule {number}"));
        }
        let losses = findings.losses;
        assert_eq!((losses.len(), losses[0].items.len()), (REASONS_MAX + 1, ITEMS_PER_REASON));
        assert_eq!(losses.iter().map(|loss| loss.count).sum::<u64>(), 2_000);
    }

    // import 1
    #[test]
    fn notes_are_no_losses_and_keys_are_escaped() {
        let mut findings = Findings::default();
        findings.add(ADAPTED, "policy");
        assert!(!findings.has_losses());
        findings.add_failure(JobFailure {
            reason: NOT_COPIED.to_owned(),
            count: 2,
            items: vec!["a\nb".to_owned()],
        });
        assert!(findings.has_losses());
        assert_eq!(
            findings.text(),
            "  not copied (2)\n    \"a\\nb\"\n    …\n  note: setting adapted: policy\n"
        );
    }
}
