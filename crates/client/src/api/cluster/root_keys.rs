//! The reply to `esker admin root-key`.

use serde::{Deserialize, Serialize};

/// The root keys as `esker admin root-key --json` shows them. Fields are only ever added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    pub pairs: Vec<ShownPair>,
    /// What was made just now, which is shown this once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made: Option<MadeKeys>,
}

/// A pair that is in force.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownPair {
    /// 8 hexadecimal digits, which tell it from others with the same access key.
    pub id: String,
    pub access_key: String,
    /// Where it came from, for people.
    pub origin: String,
    /// When it ends, if another one took its place.
    pub ends_in_seconds: Option<u64>,
}

/// A new pair.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MadeKeys {
    pub access_key: String,
    pub secret_key: String,
}

impl std::fmt::Debug for MadeKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MadeKeys({}, …)", self.access_key)
    }
}
