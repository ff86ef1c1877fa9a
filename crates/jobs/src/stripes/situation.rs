//! The cluster at one moment, as the walk's decisions see it. Pure.

use super::strikes::Strikes;
use crate::settings::WalkTiming;
use esker_cluster::background::NodeLiveness;
use esker_cluster::stripe::health_digest;
use esker_cluster::{ClusterView, planning};
use esker_durability::room::{Mark, Room};
use esker_index::query::ErasureStatus;
use esker_types::{GroupId, NodeId, NodeRole, NodeState};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

/// The topology, the counters of shards, and which nodes answer.
#[derive(Clone, Debug)]
pub(super) struct Situation {
    pub(super) view: Arc<ClusterView>,
    pub(super) status: ErasureStatus,
    /// The Raft groups that did not answer. Their stripes are neither counted nor walked.
    pub(super) silent_groups: Vec<GroupId>,
    /// Lacks nodes that were not pinged yet.
    pub(super) liveness: BTreeMap<NodeId, NodeLiveness>,
    pub(super) strikes: Strikes,
    pub(super) timing: WalkTiming,
    pub(super) balance_floor_bytes: u64,
    /// The [need for relief](Self::relief_digest) that the last walk ended with.
    pub(super) unrelieved: Option<u64>,
}

impl Situation {
    /// Whether the node answers pings, give or take a few.
    pub(super) fn answers(&self, node: NodeId) -> bool {
        let liveness = self.liveness.get(&node);
        liveness.is_some_and(|liveness| liveness.usage.is_some() && !liveness.is_down())
    }

    /// Whether a shard can be written to the node now.
    pub(super) fn has_room(&self, node: NodeId) -> bool {
        self.answers(node) && self.view.present(node).is_some() && self.liveness[&node].takes_data()
    }

    /// The room of a node that answers and tells it.
    pub(super) fn room(&self, node: NodeId) -> Option<Room> {
        self.liveness.get(&node).filter(|_| self.answers(node))?.room()
    }

    /// Whether a walk may find shards to move for room. Only the rows show whether the limits for hosts and zones allow that,
    /// so a need that a walk has left is not looked at again until it changes.
    pub(super) fn wants_relief(&self) -> bool {
        self.relief_digest().is_some_and(|need| Some(need) != self.unrelieved)
    }

    /// Covers the nodes with shards that are running out of room, those that have some to offer, and the room of both in steps
    /// of 0.5 %. None without such a pair.
    pub(super) fn relief_digest(&self) -> Option<u64> {
        // A node that has a shard of every stripe can take no other, however much room it has.
        let stripes: u64 = self.status.codes.iter().map(|(_, blobs)| blobs.count).sum();
        let saturated = self.status.nodes.iter().filter(|(_, shards)| shards.count >= stripes);
        let saturated: Vec<NodeId> = saturated.map(|(node, _)| *node).collect();
        let may_take =
            |node: &&NodeId| self.has_room(**node) && !self.is_leaving(**node) && !saturated.contains(node);
        let measured = |node: &NodeId| Some((*node, self.room(*node)?));
        let takers: Vec<_> = self.liveness.keys().filter(may_take).filter_map(measured).collect();
        let holders = self.status.nodes.iter().filter_map(|(node, _)| measured(node));
        let mut hasher = None;
        for (holder, from) in holders.filter(|(_, room)| room.is_well_below(Mark::Spare)) {
            for (taker, to) in takers.iter().filter(|(_, to)| from.yields_to(*to, 0)) {
                (holder, from.free_permille() / 5, taker, to.free_permille() / 5)
                    .hash(hasher.get_or_insert_with(DefaultHasher::new));
            }
        }
        hasher.map(|hasher| hasher.finish())
    }

    /// Whether the node may take a shard into its reserve, even if it is full (erasure 22).
    pub(super) fn is_writable(&self, node: NodeId) -> bool {
        self.answers(node)
            && self.view.present(node).is_some()
            && !self.has_failed(node)
            && !self.liveness[&node].is_index_full()
    }

    /// Changes when a count of shards becomes out of date.
    pub(super) fn health_digest(&self) -> u64 {
        health_digest(&self.view, &self.status, &|node| self.liveness.get(&node).cloned())
    }

    /// Whether the node is lost or removed.
    pub(super) fn is_gone(&self, node: NodeId) -> bool {
        self.view.node(node).is_some_and(|record| !record.takes_part())
    }

    /// Whether the node is drained because its disk has failed or it has been silent for too long (erasure 21, 24).
    pub(super) fn has_failed(&self, node: NodeId) -> bool {
        self.liveness.get(&node).is_some_and(planning::is_drained)
    }

    /// Whether an operator has told the node to give up its data.
    pub(super) fn is_draining(&self, node: NodeId) -> bool {
        self.view.present(node).is_some_and(|record| {
            record.state == NodeState::Draining || !record.info.roles.has(NodeRole::Storage)
        })
    }

    /// Whether the node's shards belong elsewhere, for whatever reason.
    pub(super) fn is_leaving(&self, node: NodeId) -> bool {
        self.is_gone(node) || self.is_draining(node) || self.has_failed(node)
    }

    /// How many shards are counted on nodes that are leaving.
    pub(super) fn stranded_shards(&self) -> u64 {
        self.status
            .nodes
            .iter()
            .filter(|(node, _)| self.is_leaving(*node))
            .map(|(_, shards)| shards.count)
            .sum()
    }

    /// The nodes that can carry out tasks.
    pub(super) fn workers(&self) -> Vec<NodeId> {
        self.view.storage_nodes().into_iter().filter(|node| self.answers(*node)).collect()
    }
}
