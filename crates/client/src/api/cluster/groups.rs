//! The reply of `/_esker/Groups`.

use serde::{Deserialize, Serialize};

/// The Raft groups of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Groups {
    /// How many should take new buckets: a number, or `auto`.
    pub wanted: String,
    pub groups: Vec<Group>,
}

/// One group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    pub group: u16,
    pub state: State,
    /// Whether it gets only assigned buckets and their forks.
    pub reserved: bool,
    pub leader: Option<String>,
    /// Empty for group 0, which all metadata nodes have.
    pub voters: Vec<String>,
    /// The first of these should lead.
    pub wanted_voters: Vec<String>,
    /// None if it does not answer, like the next two.
    pub buckets: Option<u64>,
    pub versions: Option<u64>,
    pub bytes: Option<u64>,
    /// The names of the buckets that are created in it.
    pub assigned: Vec<String>,
}

/// How a group is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// It waits for its voters, and takes no buckets yet.
    Founding,
    Open,
    /// It is open, and its voters are changing.
    Moving,
    /// It is open, and does not answer.
    Unavailable,
    /// It lost a node before it opened.
    Abandoned,
}
