//! A bucket's replication rules as they are stored, which versions they select, and the status of a version (changes 28, 31).

use esker_index::query::DestinationStatus;
use esker_index::records::ObjectRecord;
use esker_s3::replication::{ReplicationConfiguration, ReplicationRule, ReplicationStatus};
use esker_s3::xml::read::replication_configuration;
use esker_seal::EncryptionMode;
use esker_types::{BucketName, Sequence};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The rules of a bucket, with what their request does not say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replication {
    /// The rules as they were put.
    pub configuration: ReplicationConfiguration,
    /// Who put them, as `Creator::encode` has it. Objects are read as this user.
    pub creator: String,
    /// For each rule, the sequence after which it selects versions.
    since: Vec<Sequence>,
}

/// What rules ask of a version.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    /// Its key.
    pub key: &'a str,
    /// Its sequence.
    pub sequence: Sequence,
    /// Its tags; none to ask whether any tags would do.
    pub tags: Option<&'a [(String, String)]>,
    /// Its record; none for a delete marker, or to ask whether any object would do.
    pub object: Option<&'a ObjectRecord>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Stored {
    rules: String,
    since: Vec<u64>,
    creator: String,
}

impl Replication {
    /// New rules for a bucket whose last change is `last`. A rule that overlaps an old one of its destination begins where that
    /// began, so that editing or disabling a rule drops neither its backlog nor its failures.
    pub fn new(
        configuration: ReplicationConfiguration,
        creator: &[u8],
        old: Option<&Replication>,
        last: Sequence,
    ) -> Replication {
        let old = old.filter(|old| old.configuration.role == configuration.role);
        let since = |rule: &ReplicationRule| {
            let earlier =
                old.into_iter().flat_map(|old| old.configuration.rules.iter().zip(old.since.iter().copied()));
            let overlapping = earlier.filter(|(old, _)| {
                old.destination == rule.destination
                    && (old.prefix().starts_with(rule.prefix()) || rule.prefix().starts_with(old.prefix()))
            });
            overlapping.map(|(_, since)| since).fold(last, Sequence::min)
        };
        Replication {
            since: configuration.rules.iter().map(since).collect(),
            configuration,
            creator: String::from_utf8_lossy(creator).into_owned(),
        }
    }

    /// The buckets that enabled rules name.
    pub fn destinations(&self) -> BTreeSet<&BucketName> {
        let enabled = self.configuration.rules.iter().filter(|rule| rule.is_enabled);
        enabled.map(|rule| &rule.destination).collect()
    }

    fn rules_for(&self, destination: &str) -> impl Iterator<Item = (&ReplicationRule, Sequence)> {
        let rules = self.configuration.rules.iter().zip(self.since.iter().copied());
        rules.filter(move |(rule, _)| rule.is_enabled && rule.destination.as_str() == destination)
    }

    fn selecting(&self, destination: &str, version: Candidate<'_>) -> impl Iterator<Item = &ReplicationRule> {
        let envelope = version.object.and_then(|object| object.envelope.as_ref());
        let is_kms = envelope.is_some_and(|envelope| envelope.mode == EncryptionMode::Named);
        self.rules_for(destination).filter_map(move |(rule, since)| {
            let selects = (version.sequence > since || rule.sends_existing())
                && version.key.starts_with(rule.prefix())
                && (!is_kms || rule.sends_kms_objects())
                && version.tags.is_none_or(|tags| rule.accepts_tags(tags));
            selects.then_some(rule)
        })
    }

    /// The rule by which a version goes to a destination.
    pub fn rule(&self, destination: &str, version: Candidate<'_>) -> Option<&ReplicationRule> {
        self.selecting(destination, version).max_by_key(|rule| rule.priority)
    }

    /// Whether a change of a key came after the beginning of a rule for it.
    pub fn is_since_rule(&self, destination: &str, key: &str, sequence: Sequence) -> bool {
        self.rules_for(destination).any(|(rule, since)| sequence > since && key.starts_with(rule.prefix()))
    }

    /// Whether any rule selects a version.
    pub fn selects(&self, version: Candidate<'_>) -> bool {
        self.destinations().iter().any(|name| self.rule(name.as_str(), version).is_some())
    }

    /// Whether an object's status can depend on its tags.
    pub fn asks_for_tags(&self) -> bool {
        self.configuration.rules.iter().any(ReplicationRule::asks_for_tags)
    }

    /// Whether the change that added a version sends it. Otherwise a later change of its key may have to, by giving it tags or by
    /// uncovering it, and the version is still pending while such a change is unread.
    pub fn is_sent_when_added(&self, at: &DestinationStatus, version: Candidate<'_>) -> bool {
        version.sequence > at.progress.exact_from
            && self.selecting(&at.destination, version).any(|rule| !rule.asks_for_tags())
    }

    /// The status of an object at one destination. None if no rule selects it, or if it is not known whether it was sent.
    pub fn status(
        &self,
        at: &DestinationStatus,
        version: Candidate<'_>,
        is_current: bool,
    ) -> Option<ReplicationStatus> {
        self.rule(&at.destination, version)?;
        let (progress, sequence) = (&at.progress, version.sequence);
        // An older version may have got its tags after its change was read.
        let is_in_feed =
            self.is_sent_when_added(at, version) || (is_current && sequence > progress.exact_from);
        if at.position.is_some_and(|position| sequence > position.sequence) {
            Some(ReplicationStatus::Pending)
        } else if progress.failures.contains(sequence) {
            Some(ReplicationStatus::Failed)
        } else if is_in_feed && at.position.is_some() {
            Some(ReplicationStatus::Completed)
        } else if progress.is_scan_owed || at.position.is_none() {
            is_current.then_some(ReplicationStatus::Pending)
        } else {
            is_current.then_some(ReplicationStatus::Completed)
        }
    }

    pub(crate) fn to_stored(&self) -> String {
        let since = self.since.iter().map(|since| since.0).collect();
        let stored = Stored { rules: self.configuration.to_xml(), since, creator: self.creator.clone() };
        // Texts and numbers always serialise.
        serde_json::to_string(&stored).unwrap_or_default()
    }

    pub(crate) fn from_stored(text: &str) -> Option<Replication> {
        let Stored { rules, since, creator } = serde_json::from_str(text).ok()?;
        let configuration = replication_configuration(rules.as_bytes()).ok()?;
        let since: Vec<_> = since.into_iter().map(Sequence).collect();
        (since.len() == configuration.rules.len()).then_some(Replication { configuration, creator, since })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ReplicationStatus::{Completed, Failed, Pending};
    use esker_index::records::{Failures, Position, ReplicationProgress};

    fn put(prefixes: &[&str], old: Option<&Replication>, last: u64) -> Replication {
        let rule = |prefix: &&str| {
            let destination = "<Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination>";
            format!("<Rule><Prefix>{prefix}</Prefix><Status>Enabled</Status>{destination}</Rule>")
        };
        let rules: String = prefixes.iter().map(rule).collect();
        let document = format!("<ReplicationConfiguration><Role>r</Role>{rules}</ReplicationConfiguration>");
        let configuration = replication_configuration(document.as_bytes()).unwrap();
        Replication::new(configuration, b"anna", old, Sequence(last))
    }

    fn version(key: &str, sequence: u64) -> Candidate<'_> {
        Candidate { key, sequence: Sequence(sequence), tags: Some(&[]), object: None }
    }

    #[test]
    fn stored_rules_stay_readable() {
        let rules = "<ReplicationConfiguration><Role>r</Role><Rule><ID>rule-1</ID><Prefix>a/</Prefix><Status>Enabled</Status>\
                     <Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule></ReplicationConfiguration>";
        let (golden, expected) =
            (format!(r#"{{"rules":"{rules}","since":[7],"creator":"anna"}}"#), put(&["a/"], None, 7));
        for stored in [golden, expected.to_stored()] {
            assert_eq!(Replication::from_stored(&stored).as_ref(), Some(&expected));
        }
    }

    // changes 28
    #[test]
    fn an_edited_rule_keeps_its_beginning_and_a_new_one_begins_now() {
        let mut old = put(&["a/old/"], None, 10);
        old.configuration.rules[0].is_enabled = false;
        let rules = put(&["a/", "b/"], Some(&old), 20);
        let selected = [("a/x", 10), ("a/x", 11), ("b/x", 20), ("b/x", 21), ("c/x", 21)];
        let selected = selected.map(|(key, sequence)| rules.selects(version(key, sequence)));
        assert_eq!(selected, [false, true, false, true, false]);
    }

    // changes 31
    #[test]
    fn only_a_version_that_was_sent_reads_completed() {
        let (rules, failed) = (put(&[""], None, 10), Sequence(25));
        let failures = Failures { ranges: vec![(failed, failed)], ..Failures::default() };
        for (position, is_scan_owed, sequence, current, older) in [
            (Some(30), false, 10, None, None),
            (Some(30), true, 20, Some(Pending), None),
            (Some(30), false, 20, Some(Completed), None),
            (Some(30), true, 21, Some(Completed), Some(Completed)),
            (Some(30), false, 25, Some(Failed), Some(Failed)),
            (Some(30), false, 31, Some(Pending), Some(Pending)),
            (None, false, 31, Some(Pending), None),
        ] {
            let (exact_from, failures) = (Sequence(20), failures.clone());
            let progress =
                ReplicationProgress { exact_from, is_scan_owed, failures, ..ReplicationProgress::default() };
            let at = DestinationStatus {
                destination: "copy".to_owned(),
                position: position.map(|at| Position { sequence: Sequence(at), mark: 0 }),
                unread: 0,
                progress,
            };
            let status =
                [true, false].map(|is_current| rules.status(&at, version("k", sequence), is_current));
            assert_eq!(status, [current, older], "{sequence} at {at:?}");
        }
    }
}
