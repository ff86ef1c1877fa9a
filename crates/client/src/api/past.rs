//! A bucket's past: how far it reaches, when it changed, and what differs between two moments.

use super::{Effect, Second, Time};
use serde::{Deserialize, Serialize};

/// The reply to `?esker-history` (sorted).
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct History {
    /// How long removed versions are remembered.
    pub days: u16,
    /// Whether lifecycle rules are applied.
    pub lifecycle: LifecycleState,
    /// The first sequence whose state is known exactly.
    pub exact_from: Option<u64>,
    /// The first second whose state is known exactly.
    pub exact_since: Option<Second>,
    /// The sequence of the last change.
    pub sequence: u64,
    /// How far the bucket's dates are ahead of the gateway's clock.
    pub seconds_ahead: u64,
    /// How far lifecycle rules and locks are behind the clock, because a jump of it is unconfirmed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unconfirmed_seconds: Option<u64>,
    /// Whether the bucket is being imported, and has no past yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub filling: bool,
    /// The sequence, and the time in microseconds, at which its import finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub boundary: Option<u64>,
    /// The sequence of the version that the parameters `key` and `version` name, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version_sequence: Option<u64>,
}

/// Whether a bucket's lifecycle rules are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LifecycleState {
    /// They are.
    Running,
    /// They are not.
    Paused,
}

/// The reply to `?esker-timeline` (sorted).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Timeline {
    /// Oldest first.
    pub steps: Vec<TimelineStep>,
}

/// A span of a timeline.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TimelineStep {
    /// Its start.
    pub from: Second,
    /// Its end.
    pub to: Second,
    /// The number of changes in it.
    pub changes: u64,
    /// The bucket's sequence at its end.
    pub sequence: u64,
}

/// A page of `?esker-diff`, which is also the plan of an undo.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Diff {
    /// The earlier sequence; 0 if it is not known.
    pub from: u64,
    /// The later sequence.
    pub to: u64,
    /// In key order.
    pub differences: Vec<Difference>,
    /// The parameter `after` of the next page, if there may be one.
    pub next: Option<String>,
    /// Whether the earlier moment is no longer known exactly.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
    /// Whether it is before the end of the bucket's import. An undo must then accept that it is incomplete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub imported: bool,
    /// Whether the bucket has no past, so that each page compares a snapshot with the present. `to` must not be sent back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub moving: bool,
}

/// A key that differs between two moments.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Difference {
    /// The key.
    pub key: String,
    /// Its current version at the earlier moment.
    pub before: Option<Version>,
    /// Its current version at the later moment.
    pub after: Option<Version>,
    /// What an undo would do; never `Changed` or `Denied`.
    pub undo: Effect,
}

/// One side of a difference.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    /// Its id.
    pub version_id: String,
    /// The change that wrote it.
    pub sequence: u64,
    /// When that was.
    pub last_modified: Time,
    /// `None` for a delete marker.
    pub size: Option<u64>,
    /// Its ETag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
    /// When it was removed for good.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub removed: Option<Time>,
    /// Who wrote it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written_by: Option<String>,
}
