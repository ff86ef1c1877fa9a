//! The reply to `esker admin upgrade status`.

use serde::{Deserialize, Serialize};

/// What ends an upgrade.
pub const COMMAND: &str = "esker admin upgrade finish";

/// How far an upgrade has come, as `esker admin upgrade status --json` shows it. Fields are only ever added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// The format level of what the cluster writes.
    pub level: u16,
    /// The newest level that the node that answers knows.
    pub newest_level: u16,
    /// What is in the way of raising the level to the newest; empty if nothing is.
    pub hindrances: Vec<String>,
    pub nodes: Vec<Upgraded>,
}

/// A node that takes part.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgraded {
    /// 16 hexadecimal digits.
    pub id: String,
    pub address: String,
    /// The newest format level that it knows; none if it does not answer.
    pub newest_level: Option<u16>,
    /// Whether it answers as a member, and is not just starting.
    #[serde(default)]
    pub serves: bool,
}
