//! A bucket's replication rules: which objects are copied to which buckets of another store (changes 28).

use crate::lifecycle::{Condition, Filter};
use esker_types::{BucketName, FormatLevel};

/// Marks the requests of a replication, so that a bucket that replicates itself can refuse them (changes 30).
pub const REPLICA_HEADER: &str = "x-esker-replica";
/// What precedes the name of a destination.
pub(crate) const BUCKET_ARN: &str = "arn:aws:s3:::";

/// The rules of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationConfiguration {
    /// The ARN that names the target, not yet checked.
    pub role: String,
    /// 1 to 1,000 rules, in the order in which they were given.
    pub rules: Vec<ReplicationRule>,
}

/// One rule. What its client left out stays out, since clients compare what they read with what they wrote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationRule {
    /// Its id, which is unique in its bucket.
    pub id: String,
    /// Whether it does anything.
    pub is_enabled: bool,
    /// The objects that it selects. It has no conditions on sizes.
    pub filter: Filter,
    /// The bucket at the target.
    pub destination: BucketName,
    /// The storage class of the copies; none for the destination's default.
    pub storage_class: Option<String>,
    /// Of the rules that select an object for one destination, the highest counts.
    pub priority: Option<u32>,
    pub(crate) markers: Option<bool>,
    pub(crate) existing: Option<bool>,
    pub(crate) criteria: Option<Criteria>,
    /// For each of [`TIMINGS`].
    pub(crate) timings: [Option<DisabledTiming>; 2],
    /// Whether it says that `UseSourceMultiRegionKey` is disabled.
    pub(crate) declines_source_key: bool,
}

/// Elements of a destination that can only be disabled, each with its child that holds minutes.
pub(crate) const TIMINGS: [(&str, &str); 2] = [("ReplicationTime", "Time"), ("Metrics", "EventThreshold")];

/// One of [`TIMINGS`]. It has no effect, and is kept to be read back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DisabledTiming {
    pub(crate) minutes: Option<u32>,
}

/// The statuses in `SourceSelectionCriteria`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Criteria {
    pub(crate) kms_objects: Option<bool>,
    /// Never enabled.
    pub(crate) replica_modifications: Option<bool>,
}

/// The value of `x-amz-replication-status`. With several destinations, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicationStatus {
    /// The destination has confirmed it.
    Completed,
    /// It waits to be sent.
    Pending,
    /// It was left.
    Failed,
}

impl ReplicationStatus {
    /// Its name in the header.
    pub fn name(self) -> &'static str {
        match self {
            ReplicationStatus::Completed => "COMPLETED",
            ReplicationStatus::Pending => "PENDING",
            ReplicationStatus::Failed => "FAILED",
        }
    }
}

impl ReplicationConfiguration {
    /// The level from which all nodes can read it.
    pub fn level(&self) -> FormatLevel {
        let is_extended = |rule: &ReplicationRule| {
            rule.criteria.is_some() || rule.timings != [None; 2] || rule.declines_source_key
        };
        if self.rules.iter().any(is_extended) { FormatLevel::Six } else { FormatLevel::Five }
    }
}

impl ReplicationRule {
    /// Whether it sends objects with SSE-KMS. Unlike Amazon's rules, it does unless it says otherwise.
    pub fn sends_kms_objects(&self) -> bool {
        self.criteria.and_then(|criteria| criteria.kms_objects).unwrap_or(true)
    }

    /// Whether it sends delete markers. Rules in the older form, with a bare `Prefix`, always do.
    pub fn sends_markers(&self) -> bool {
        self.markers.unwrap_or(true)
    }

    /// Whether it also sends the objects from before it was set.
    pub fn sends_existing(&self) -> bool {
        self.existing.unwrap_or(false)
    }

    /// What the keys that it selects begin with.
    pub fn prefix(&self) -> &str {
        match &self.filter {
            Filter::Prefix(prefix) => prefix,
            Filter::Conditions(conditions) => {
                let prefix = conditions
                    .iter()
                    .find_map(|it| if let Condition::Prefix(prefix) = it { Some(prefix) } else { None });
                prefix.map_or("", String::as_str)
            }
        }
    }

    /// Whether it selects only objects with certain tags.
    pub fn asks_for_tags(&self) -> bool {
        !self.accepts_tags(&[])
    }

    /// Whether these include all tags that it asks for.
    pub fn accepts_tags(&self, tags: &[(String, String)]) -> bool {
        !self.filter.has(|condition| match condition {
            Condition::Tag(key, value) => !tags.iter().any(|tag| (&tag.0, &tag.1) == (key, value)),
            _ => false,
        })
    }
}
