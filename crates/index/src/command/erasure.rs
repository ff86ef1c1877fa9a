//! The settings for erasure coding, and reports on its progress.

use super::family::command;
use crate::apply::cluster::erasure;
use crate::apply::stripes;
use crate::records::ReportSource;
use esker_types::{ErasureMode, NodeId, Timestamp};
use std::time::Duration;

/// Changes the [`ErasureSettings`](esker_types::ErasureSettings) that are given, and leaves the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetErasure {
    /// The proposer checks that a code fits the nodes.
    pub mode: Option<ErasureMode>,
    /// The age at which replicas are coded.
    pub after: Option<Duration>,
    /// The rate limit. Zero is refused.
    pub bytes_per_second: Option<u64>,
    /// Whether optional background work is paused.
    pub paused: Option<bool>,
    /// The time of an `erasure run`.
    pub run_at: Option<Timestamp>,
}
command! {
    SetErasure { mode, after, bytes_per_second, paused, run_at } = 224,
    level: Five, scope: DirectoryGroup, adds_data: false => erasure::set
}

/// Replaces the report of a source. A node's report goes when the node is removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutReport {
    /// Whose it is.
    pub source: ReportSource,
    /// At most [`PutReport::FIGURES_MAX`].
    pub figures: Vec<(u8, u64)>,
}
command! {
    PutReport { source, figures } = 225, level: Five, scope: DirectoryGroup, adds_data: false
        => erasure::put_report
}

impl PutReport {
    /// Most figures of one report.
    pub const FIGURES_MAX: usize = 64;
}

/// Has a group refuse new shards on a node that is about to leave. `NodeInUse` if it has any there (scale 9).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BanShards {
    /// The node.
    pub node: NodeId,
}
command! {
    BanShards { node } = 226, level: Five, adds_data: false
        => |context, command| stripes::ban(context, command.node)
}

impl BanShards {
    /// How long the ban lasts. It ends by itself, since the removal may fail and the node stay.
    pub const LIFETIME_MILLIS: u64 = 120_000;
}
