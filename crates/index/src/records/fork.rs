//! Forks: buckets that are filled from another bucket of their group (snapshots 12 to 16).

use super::{Origin, record};
use crate::codec::wire;
use bytes::Bytes;
use esker_types::{BucketId, BucketName, Sequence, Timestamp};

/// Begins the source in a fork's origin. An import's source is a URL of HTTP.
const FORK: &str = "fork:";

impl Origin {
    /// The origin of a fork. `ancestors` are the source and those that it descends from by forks.
    pub fn of_fork(source: &BucketName, ancestors: &[BucketId], created: Timestamp) -> Origin {
        let ids: Vec<String> = ancestors.iter().map(|id| id.0.to_string()).collect();
        Origin { source: format!("{FORK}{source}:{}", ids.join(",")), created }
    }

    /// The name of the bucket that it was forked from; none for an import.
    pub fn forked_from(&self) -> Option<&str> {
        self.of_source().map(|(name, _)| name)
    }

    /// The buckets for which the SSE-C envelopes that a fork inherited may be sealed (snapshots 16).
    pub fn ancestors(&self) -> Vec<BucketId> {
        let ids = self.of_source().map_or("", |(_, ids)| ids);
        ids.split(',').filter_map(|id| id.parse().ok().map(BucketId)).collect()
    }

    fn of_source(&self) -> Option<(&str, &str)> {
        self.source.strip_prefix(FORK)?.split_once(':')
    }
}

/// A fork.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForkRecord {
    /// The bucket that it was forked from, which may be gone.
    pub source: BucketId,
    /// The source's last change that it has.
    pub at: Sequence,
    /// Whether it pins that sequence. It does until it is complete, if the moment was whole (snapshots 13).
    pub has_pin: bool,
    /// When it is discarded with all that it holds.
    pub expires: Option<Timestamp>,
    /// Once it is discarded: the row up to which its versions are purged.
    pub purged_to: Bytes,
}
record! { "fork", ForkRecord { source, at, has_pin, expires, purged_to } }

impl ForkRecord {
    /// The kind of job that fills it.
    pub const JOB_KIND: &str = "fork";
    /// Most forks that pin one source. They take no places from its snapshots, since any reader of the source can start one.
    pub const PINS_PER_SOURCE_MAX: u16 = 100;
}
