//! Collects what a step could not keep, and its notes, as the job's failures (import 1).

pub(super) use esker_client::source::losses::Finding;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// A job's row names no more items than this for one reason.
const NAMED_MAX: usize = 20;
/// Keeps a step's last command small. Only a key with thousands of versions can exceed it; the log still has each of them.
const COUNTED_MAX: usize = 4_000;

/// The findings of one step.
#[derive(Default)]
pub(super) struct Report(Mutex<Vec<(&'static str, String)>>);

impl Report {
    pub(super) fn add(&self, item: &str, (reason, detail): Finding) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push((reason, format!("{item}: {detail}")));
    }

    /// All reasons, each with its item.
    pub(super) fn into_findings(self) -> Vec<(&'static str, String)> {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Items and reasons for the job's row. Items that it would only count lose their text.
pub(super) fn failures(findings: Vec<(&'static str, String)>) -> Vec<(String, String)> {
    let (mut reasons, mut failures) = (BTreeMap::<&str, (usize, BTreeSet<String>)>::new(), Vec::new());
    for (reason, item) in findings {
        let (count, named) = reasons.entry(reason).or_default();
        *count += 1;
        if named.len() < NAMED_MAX {
            named.insert(item.clone());
            failures.push((item, reason.to_owned()));
        } else if *count <= COUNTED_MAX {
            failures.push((String::new(), reason.to_owned()));
        }
    }
    failures
}

/// How failures name a version.
pub(super) fn version_name(key: &str, id: &str) -> String {
    format!("{key} (version {id})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_reason_is_bounded_and_hides_no_other() {
        let flood = (0..2 * COUNTED_MAX).map(|number| ("common", number.to_string()));
        let failures = failures(flood.chain([("rare", "item".to_owned())]).collect());
        assert_eq!(failures.len(), COUNTED_MAX + 1);
        assert_eq!(failures.iter().filter(|(item, _)| !item.is_empty()).count(), NAMED_MAX + 1);
        assert_eq!(failures.last(), Some(&("item".to_owned(), "rare".to_owned())));
    }
}
