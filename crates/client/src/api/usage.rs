//! What buckets and accounts hold, and their quotas.

use serde::{Deserialize, Serialize};

/// How many there are, and how many bytes they have together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// How many.
    pub count: u64,
    /// Their bytes.
    pub bytes: u64,
}

/// What a bucket holds, or a part of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldByKind {
    /// The bytes of everything.
    pub bytes: u64,
    /// Current objects.
    pub current: Held,
    /// Older versions.
    pub noncurrent: Held,
    /// How many delete markers there are.
    pub delete_markers: u64,
    /// Multipart uploads that are not completed.
    pub uploads: Held,
}

/// What is under a top-level prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldByPrefix {
    /// Up to the first slash; empty for the keys without one.
    pub prefix: String,
    /// What begins with it.
    #[serde(flatten)]
    pub held: HeldByKind,
}

/// The answer to `GET /BUCKET?esker-usage`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketUsage {
    /// Whether older versions are still to be counted, so that all numbers will grow.
    pub counting: bool,
    /// Most bytes that it may hold.
    pub quota: Option<u64>,
    /// All of it.
    #[serde(flatten)]
    pub total: HeldByKind,
    /// The prefixes that are counted one by one, in order.
    pub prefixes: Vec<HeldByPrefix>,
    /// All others.
    pub other_prefixes: HeldByKind,
    /// A sample for each day of the last year, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<HeldOnDay>,
    /// The removed versions that are kept for snapshots. They are not part of the total, but count towards quotas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshots: Option<Held>,
    /// The removed versions that it keeps as a mirror or for one, if it has no snapshots. They count towards no quota.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirrors: Option<Held>,
}

impl BucketUsage {
    /// The bytes that count towards quotas.
    pub fn charged_bytes(&self) -> u64 {
        self.total.bytes.saturating_add(self.snapshots.unwrap_or_default().bytes)
    }
}

/// What a bucket held on one day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldOnDay {
    /// When the day began, in ISO 8601.
    pub day: String,
    /// The bytes of everything.
    pub bytes: u64,
}

/// The body of `PUT /BUCKET?esker-quota`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BucketQuota {
    /// Most bytes, of all versions and unfinished uploads together.
    pub bytes: u64,
}

/// The reply to `GetAccountQuota` and `PutAccountQuota`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountUsage {
    /// The bytes in all of its buckets.
    pub bytes: u64,
    /// Most bytes that it may hold.
    pub quota: Option<u64>,
}
