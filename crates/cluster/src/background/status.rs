//! What the background work is doing and has done, for `esker admin status`.

use super::liveness::NodeLiveness;
use esker_types::NodeId;

/// The background work of one process since it started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackgroundStatus {
    /// Placement groups of the cluster that wait for their turn to move.
    pub groups_waiting: usize,
    /// Blobs fetched from other nodes.
    pub pulled_blobs: u64,
    /// Their bytes.
    pub pulled_bytes: u64,
    /// Blobs without a readable replica. One that is found again counts again.
    pub unreadable_blobs: u64,
    /// Late replicas of this node that were repaired.
    pub repairs_done: u64,
    /// Those that the last round could not repair.
    pub repairs_pending: u64,
    /// Damaged blobs that were replaced.
    pub damage_repaired: u64,
    /// Reports of damage that wait to be examined.
    pub damage_pending: u64,
    /// Blobs deleted because nobody committed them.
    pub orphans_deleted: u64,
    /// Blobs deleted because their placement group has moved away.
    pub strays_deleted: u64,
    /// How often this node compared itself with its peers.
    pub audits: u64,
    /// Which storage nodes answer, in order of their ids.
    pub nodes: Vec<(NodeId, NodeLiveness)>,
}
