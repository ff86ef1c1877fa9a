//! What needs an operator's attention. Commands, the console and the gauge behind the alerts all show this one list.

use super::kinds::Kind;
use super::status::Status;
use serde::{Deserialize, Serialize};

/// The note for a reply without findings.
const EARLIER_RELEASE: &str = "the node that answered runs an earlier release, whose status leaves out failing or paused \
    deliveries, replication, mirrors, snapshot schedules and lifecycle rules. See esker job list and esker mirror status";

/// How serious a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The store stays healthy.
    Warning,
    /// The store is not healthy. So is a severity that only a later release knows.
    #[serde(other)]
    Problem,
}

impl Severity {
    /// As in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Severity::Warning => "warning",
            Severity::Problem => "problem",
        }
    }
}

/// One thing that needs attention. It carries the texts of its kind, so that an earlier release can show a later one's kinds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The name of its [`Kind`].
    pub kind: String,
    pub severity: Severity,
    /// What was found, and where. Not yet safe to print.
    pub text: String,
    pub meaning: String,
    pub remedy: String,
}

impl Kind {
    /// A finding of this kind.
    pub fn finding(&self, text: impl Into<String>) -> Finding {
        Finding {
            kind: self.name.to_owned(),
            severity: self.severity,
            text: text.into(),
            meaning: self.meaning.to_owned(),
            remedy: self.remedy.to_owned(),
        }
    }
}

/// The findings of one kind, so that their meaning and remedy are shown once.
#[derive(Debug)]
pub struct Section<'a> {
    pub texts: Vec<&'a str>,
    /// The first of them. None from a release without kinds.
    pub explained_by: Option<&'a Finding>,
}

fn texts(findings: &[Finding], severity: Severity) -> Vec<String> {
    findings.iter().filter(|it| it.severity == severity).map(|it| it.text.clone()).collect()
}

impl Status {
    /// Sets the findings, and the older fields that follow from them.
    ///
    /// The warnings `of_jobs` stay out of `warnings`, because the commands of earlier releases add them there themselves.
    pub fn set_findings(&mut self, of_cluster: Vec<Finding>, of_jobs: Vec<Finding>) {
        self.warnings = texts(&of_cluster, Severity::Warning);
        let all: Vec<Finding> = of_cluster.into_iter().chain(of_jobs).collect();
        self.problems = texts(&all, Severity::Problem);
        self.healthy = self.problems.is_empty();
        self.findings = Some(all);
    }

    /// Prepares a reply for display: `warnings` gets those of jobs, or says that the server can't report them.
    pub fn complete_warnings(&mut self) {
        match &self.findings {
            Some(findings) => self.warnings = texts(findings, Severity::Warning),
            None => self.warnings.push(EARLIER_RELEASE.to_owned()),
        }
    }

    /// The problems or the warnings by kind, in the order in which the kinds first appear.
    pub fn sections(&self, severity: Severity) -> Vec<Section<'_>> {
        let Some(findings) = &self.findings else {
            let texts = if severity == Severity::Problem { &self.problems } else { &self.warnings };
            return texts
                .iter()
                .map(|text| Section { texts: vec![text.as_str()], explained_by: None })
                .collect();
        };
        let mut sections: Vec<Section<'_>> = Vec::new();
        for finding in findings.iter().filter(|it| it.severity == severity) {
            let text = finding.text.as_str();
            match sections
                .iter()
                .position(|it| it.explained_by.is_some_and(|first| first.kind == finding.kind))
            {
                Some(at) => sections[at].texts.push(text),
                None => sections.push(Section { texts: vec![text], explained_by: Some(finding) }),
            }
        }
        sections
    }
}

#[cfg(test)]
mod tests {
    use super::super::kinds::{DELIVERY_FAILING, DISK_FULL, KINDS, NODE_DOWN, SINGLE_COPY};
    use super::*;
    use std::collections::BTreeSet;

    fn shown(status: &Status, severity: Severity) -> Vec<Vec<&str>> {
        status.sections(severity).into_iter().map(|section| section.texts).collect()
    }

    #[test]
    fn warnings_of_jobs_are_sent_once_and_leave_the_store_healthy() {
        let mut status = Status::default();
        status.set_findings(vec![SINGLE_COPY.finding("copy")], vec![DELIVERY_FAILING.finding("hook")]);
        assert!(status.healthy && status.problems.is_empty());
        assert_eq!(status.warnings, ["copy"]);
        status.complete_warnings();
        assert_eq!(status.warnings, ["copy", "hook"]);
        assert!(status.notes.is_empty());
    }

    #[test]
    fn problems_keep_their_order_and_are_shown_by_kind() {
        let mut status = Status { healthy: true, ..Status::default() };
        status.set_findings(
            vec![NODE_DOWN.finding("a"), DISK_FULL.finding("b"), NODE_DOWN.finding("c")],
            Vec::new(),
        );
        assert!(!status.healthy);
        assert_eq!(status.problems, ["a", "b", "c"]);
        assert_eq!(shown(&status, Severity::Problem), [vec!["a", "c"], vec!["b"]]);
        assert!(shown(&status, Severity::Warning).is_empty());
    }

    #[test]
    fn an_earlier_release_keeps_its_texts_and_gets_a_warning() {
        let (problems, warnings) = (vec!["a".to_owned()], vec!["b".to_owned()]);
        let mut status = Status { problems, warnings, ..Status::default() };
        status.complete_warnings();
        assert_eq!(shown(&status, Severity::Problem), [vec!["a"]]);
        assert_eq!(shown(&status, Severity::Warning), [vec!["b"], vec![EARLIER_RELEASE]]);
    }

    #[test]
    fn an_unknown_severity_counts_as_a_problem() {
        assert_eq!(serde_json::from_str::<Severity>(r#""fatal""#).unwrap(), Severity::Problem);
    }

    #[test]
    fn kinds_have_unique_names_and_whole_sentences() {
        let mut names = BTreeSet::new();
        for kind in KINDS {
            let is_plain = kind.name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
            assert!(is_plain && names.insert(kind.name), "{}", kind.name);
            assert!(kind.meaning.ends_with('.') && kind.remedy.ends_with('.'), "{}", kind.name);
        }
    }
}
