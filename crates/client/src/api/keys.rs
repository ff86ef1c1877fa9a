//! The key ring, as `esker admin key` sees it.

use serde::{Deserialize, Serialize};

/// The keys that the cluster knows. Fields are only ever added.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyList {
    /// The key for new objects; none until every gateway has one.
    pub active: Option<String>,
    /// In order of their names.
    pub keys: Vec<KeyStatus>,
    /// The gateways that did not answer, on which any key may be locked. Releases up to 0.5.0 don't report them.
    #[serde(default)]
    pub unanswered: Vec<String>,
}

/// One key of the ring.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyStatus {
    /// Its name.
    pub name: String,
    /// Identifies the key, and reveals nothing of it.
    pub fingerprint: String,
    /// How many versions and unfinished uploads need it.
    pub envelopes: u64,
    /// The ids of the gateways that don't have it.
    pub missing_on: Vec<String>,
    /// The first 100 buckets whose default encryption names it. Releases up to 0.5.0 don't report them.
    #[serde(default)]
    pub default_of: Vec<String>,
    /// The gateways for which the key service does not unwrap it. Releases up to 0.5.0 don't report them.
    #[serde(default)]
    pub locked_on: Vec<String>,
}

impl KeyStatus {
    /// Most names in `default_of`.
    pub const DEFAULT_OF_MAX: usize = 100;
}

/// What one bounded step of a longer task did.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KeyStep {
    /// How many versions and uploads it changed.
    pub changed: u64,
    /// The objects that it had to leave as they are, each with the reason.
    pub failed: Vec<String>,
    /// The parameter `after` of the next step; none after the last.
    pub next: Option<String>,
}
