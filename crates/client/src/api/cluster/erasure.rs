//! `/_esker/Erasure`: the replies to `esker admin erasure`. Fields are only ever added.

use super::status::Margin;
use serde::{Deserialize, Serialize};

/// The reason under which a `verify` job lists versions that are no longer at risk.
pub const REPAIRED: &str = "repaired: damaged shards were rebuilt";

/// The state of erasure coding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Erasure {
    /// `off`, `auto`, or a code.
    pub mode: String,
    /// The code of new stripes. None if new data is stored as replicas.
    pub code: Option<String>,
    /// Why there is no code although the mode is not `off`.
    pub misfit: Option<String>,
    /// The age at which replicas are coded.
    pub after_seconds: u64,
    /// The rate limit of background coding on each node.
    pub bytes_per_second: u64,
    pub paused: bool,
    /// Exact, and including deleted data that is not reclaimed yet.
    pub codes: Vec<CodeUsage>,
    pub backlog: Backlog,
    /// None until the stripes have been checked for the first time.
    pub walk: Option<Walk>,
    /// The storage nodes, and lost nodes that stripes still name.
    pub nodes: Vec<NodeShards>,
    /// The last `erasure run`, if any.
    pub run: Option<Run>,
    /// Why `backlog` or `walk` may be incomplete or out of date, for people.
    pub caveats: Vec<String>,
}

/// The data in one code.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CodeUsage {
    pub code: String,
    pub stripes: u64,
    /// Without parity.
    pub bytes: u64,
    /// With parity.
    pub raw_bytes: u64,
}

/// The background work that is left, as nodes last reported it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Backlog {
    /// Replicated blobs that are to be coded.
    pub uncoded_blobs: u64,
    pub uncoded_bytes: u64,
    /// Replicas of coded blobs that are not deleted yet.
    pub surplus_bytes: u64,
    /// Blobs that are not coded because their replicas differ.
    pub disputed_blobs: u64,
    /// Blobs that are to get the current code.
    pub to_recode_bytes: u64,
    /// Shards that are to move to other nodes.
    pub to_move_bytes: u64,
    /// How long the busiest node needs for its uncoded blobs at the rate limit. None while coding is stopped, or runs without
    /// the limit.
    pub seconds_left: Option<u64>,
    /// The nodes whose part is not known, because they don't answer or have yet to report.
    pub unknown_nodes: u64,
}

/// The latest check of all stripes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Walk {
    /// Whether one is in progress.
    pub running: bool,
    /// How long ago one ended; none if none has.
    pub age_seconds: Option<u64>,
    pub stripes: u64,
    /// Those with a shard that is missing, damaged or unreachable.
    pub damaged: u64,
    /// Those that would not survive the loss of another shard.
    pub without_spare: u64,
    /// Those that can't be read until nodes or disks return.
    pub unavailable: u64,
    /// Those that are lost, without accepted losses.
    pub unreadable: u64,
    /// Those whose loss an operator has accepted. They don't count as damaged.
    pub accepted_losses: u64,
    /// Those with too many shards on one machine or in one zone.
    pub misplaced: u64,
    /// Whether nodes were added, removed or relabelled since these were counted.
    pub nodes_changed: bool,
    /// Whether nodes have gone down, come back or found damage since the stripes were counted.
    pub outdated: bool,
    /// What the weakest stripe could still lose; none without stripes, or if one can't be read.
    pub margin: Option<Margin>,
}

impl Walk {
    /// The stripes that lack a shard, including those whose loss was accepted.
    pub fn lacking_shards(&self) -> u64 {
        self.damaged + self.accepted_losses
    }
}

/// A node's shards and backlog.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeShards {
    pub id: String,
    pub address: String,
    /// `active`, `draining`, `lost` or `removed`.
    pub state: String,
    /// Whether it has stopped answering, even if it was given up since.
    pub silent: bool,
    pub shards: u64,
    pub shard_bytes: u64,
    pub uncoded_bytes: u64,
    pub surplus_bytes: u64,
    /// How long ago it last reported a change; none if it never had a backlog.
    pub report_age_seconds: Option<u64>,
}

/// The progress of an `erasure run`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Run {
    /// In ISO 8601.
    pub started: String,
    pub finished: bool,
    /// What has not finished, for people.
    pub waiting_for: Vec<String>,
    /// Why it can't finish until a setting is changed.
    pub blocked: Option<String>,
}

/// What a code would mean for this cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// None if the mode means replicas here.
    pub code: Option<String>,
    /// The size of the active nodes' disks.
    pub raw_bytes: u64,
    /// How much data they hold with the code, if all of it is large enough to be coded.
    pub usable_bytes: u64,
    /// How much they hold as replicas.
    pub replicated_bytes: u64,
    /// Raw space that stays empty because the nodes are uneven.
    pub unusable_bytes: u64,
    /// What coded data survives; none without a code.
    pub survives: Option<Margin>,
    /// An upper bound of the data that is not in this code yet, since blobs that are too small to code are included.
    pub to_convert_bytes: u64,
    /// How long that takes if all nodes work at the rate limit.
    pub convert_seconds: u64,
    /// Why the code can't be set on these nodes. The figures then leave it out.
    pub misfit: Option<String>,
    /// What else to consider, for people.
    pub notes: Vec<String>,
}
