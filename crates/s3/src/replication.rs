//! A bucket's replication rules: which objects are copied to which buckets of another store (changes 28).

use crate::lifecycle::{Condition, Filter};
use esker_types::BucketName;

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

impl ReplicationRule {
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
