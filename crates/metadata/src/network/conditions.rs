//! What is known about the disks of peers.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use esker_types::NodeId;

use crate::proto::AppendReply;

/// Which peers have a full disk. A leader that has one itself looks for another node to lead.
#[derive(Debug, Default)]
pub(crate) struct Conditions {
    full: Mutex<BTreeSet<NodeId>>,
    /// Those of them that need the rest for deletions.
    exhausted: Mutex<BTreeSet<NodeId>>,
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
        for (peers, is_among) in [(&self.full, reply.full), (&self.exhausted, reply.exhausted)] {
            let mut peers = peers.lock().unwrap_or_else(PoisonError::into_inner);
            if is_among {
                peers.insert(peer);
            } else {
                peers.remove(&peer);
            }
        }
    }

    pub(crate) fn exhausted(&self) -> BTreeSet<NodeId> {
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
