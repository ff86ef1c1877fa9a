//! Rows of the settings for erasure coding, and of the reports on its progress.

use super::record;
use crate::codec::wire;
use esker_types::{ErasureMode, ErasureSettings, NodeId, Timestamp};

/// The cluster's settings for erasure coding. Every change raises the topology's version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ErasureRecord {
    /// The settings.
    pub settings: ErasureSettings,
    /// Whether coding was ever on, or a stripe was ever written. Until then nobody has to look for stripe rows. `auto` counts
    /// as on from the fourth storage node.
    pub ever_on: bool,
}
record! { "erasure settings", ErasureRecord { settings, ever_on } }

/// Keeps new shards off a node while it is removed or given up (scale 9).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardBan {
    /// When it ends, by the group's logical time.
    pub until: Timestamp,
}
record! { "ban on shards", ShardBan { until } }

/// Who wrote a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReportSource {
    /// The walk over the stripe rows (erasure 20).
    Walk,
    /// A storage node.
    Node(NodeId),
}
wire! { enum ReportSource { 0 => Walk, 1 => Node(node) } }

/// The latest figures of one source. The index does not interpret them, so a new figure needs no new format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportRecord {
    /// When it was written, by the group's logical time.
    pub at: Timestamp,
    /// Each figure's tag and value.
    pub figures: Vec<(u8, u64)>,
}
record! { "erasure report", ReportRecord { at, figures } }

wire! { ErasureSettings { mode, after, bytes_per_second, paused, run_at } }
wire! { enum ErasureMode { 0 => Off, 1 => Auto, 2 => Code(code) } }
