//! What is known about the disks of peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use esker_types::NodeId;

use crate::proto::AppendReply;

/// Which peers have a full disk. A leader that has one itself looks for another node to lead.
#[derive(Debug, Default)]
pub(crate) struct Conditions {
    full: Mutex<BTreeSet<NodeId>>,
    /// Those of them that need the rest for deletions, with the bytes that they allow delete markers.
    exhausted: Mutex<BTreeMap<NodeId, u64>>,
    /// Peers that are a `--disk` which has failed.
    failed: Mutex<BTreeSet<NodeId>>,
}

/// Whether a disk takes more data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Room {
    Enough,
    None,
}

impl Conditions {
    /// Notes what a peer said.
    pub(crate) fn heard(&self, peer: NodeId, reply: &AppendReply) {
        let mut full = self.full.lock().unwrap_or_else(PoisonError::into_inner);
        if reply.full {
            full.insert(peer);
        } else {
            full.remove(&peer);
        }
        let mut exhausted = self.exhausted.lock().unwrap_or_else(PoisonError::into_inner);
        if reply.exhausted {
            exhausted.insert(peer, reply.marker_bytes);
        } else {
            exhausted.remove(&peer);
        }
    }

    pub(crate) fn exhausted(&self) -> BTreeMap<NodeId, u64> {
        self.exhausted.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_failed_disks(&self, peers: BTreeSet<NodeId>) {
        *self.failed.lock().unwrap_or_else(PoisonError::into_inner) = peers;
    }

    pub(crate) fn failed_disks(&self) -> BTreeSet<NodeId> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether a peer takes data, as far as is known.
    pub(crate) fn has_room(&self, peer: NodeId) -> bool {
        !self.full.lock().unwrap_or_else(PoisonError::into_inner).contains(&peer)
    }
}
