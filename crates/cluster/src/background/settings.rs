//! The settings of the background work.

use std::num::NonZeroU64;
use std::time::Duration;

/// How a node looks after its data.
#[derive(Clone, Debug)]
pub struct BackgroundSettings {
    /// How many bytes this node may copy each second.
    pub move_bytes_per_second: NonZeroU64,
    /// How many it may read each second to scrub the bases of deltas.
    pub scrub_bytes_per_second: NonZeroU64,
    /// How long a task waits after an error.
    pub retry: Duration,
    /// How often this node looks for late replicas to repair.
    pub repair_interval: Duration,
    /// How long it waits before it tries again what it could not repair or clean up, and looks for deletions that it missed.
    pub repair_retry: Duration,
    /// How often this node compares all its placement groups with its peers, first at its start, and scrubs the bases of deltas.
    pub audit_interval: Duration,
    /// How often this node looks for misplaced blobs. The first time is at its start, and it also looks after each move.
    pub misplaced_interval: Duration,
    /// How old uncommitted data must be before it may be deleted: older than any upload takes. This node looks for such
    /// data twice in this time.
    pub orphan_age: Duration,
    /// How often each storage node is pinged, and how long it may take to answer.
    pub ping_interval: Duration,
    /// Whether the node [owns the cluster's gauges](super::Background::set_owns_gauges) from its start.
    pub owns_gauges: bool,
}

/// 100 MiB.
const MOVE_BYTES_PER_SECOND: NonZeroU64 = NonZeroU64::new(100 << 20).expect("not zero");
const HOUR: Duration = Duration::from_secs(60 * 60);

impl Default for BackgroundSettings {
    fn default() -> BackgroundSettings {
        BackgroundSettings {
            move_bytes_per_second: MOVE_BYTES_PER_SECOND,
            scrub_bytes_per_second: MOVE_BYTES_PER_SECOND,
            retry: Duration::from_secs(1),
            repair_interval: Duration::from_secs(2),
            repair_retry: Duration::from_secs(30),
            audit_interval: 24 * HOUR,
            misplaced_interval: HOUR,
            orphan_age: 24 * HOUR,
            ping_interval: Duration::from_secs(2),
            owns_gauges: true,
        }
    }
}
