//! The topology as this process knows it: which nodes there are, and where blobs belong.
//!
//! A view may be out of date. That is safe: every write names the epoch it was planned for, and storage nodes refuse
//! epochs that they have left. Work that needs the current topology [refreshes](crate::ViewHandle::refresh) it first.

use crate::topology::{NodeRecord, PlacementState, Topology};
use esker_durability::Domain;
use esker_durability::stripe::{self, NodeStatus, StripeNode};
use esker_index::query::Groups;
use esker_index::records::ErasureRecord;
use esker_types::{
    BlobId, ClusterSettings, Code, ErasureMode, Fence, NodeId, NodeRole, NodeState, PlacementGroup, majority,
};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::num::NonZeroU16;
use std::sync::Arc;

/// The topology at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterView {
    topology: Topology,
    erasure: ErasureRecord,
    code: Option<Code>,
    storage_nodes: Vec<NodeId>,
    groups: Arc<Groups>,
}

impl ClusterView {
    /// The view of a topology. Nodes are in order of their ids, placements in order of their groups, without gaps.
    /// Erasure coding was never on.
    pub fn new(topology: Topology) -> ClusterView {
        ClusterView::with_erasure(topology, ErasureRecord::default())
    }

    /// The view of a topology and of the erasure settings that were in force at its version.
    pub fn with_erasure(topology: Topology, erasure: ErasureRecord) -> ClusterView {
        debug_assert!(topology.nodes.is_sorted_by_key(|(node, _)| *node));
        debug_assert!((0..).zip(&topology.placements).all(|(at, state)| state.group == PlacementGroup(at)));
        let (storage_nodes, groups) = (storage_nodes(&topology), Arc::default());
        let mut view = ClusterView { storage_nodes, topology, erasure, code: None, groups };
        // Failures do not change the code (erasure 2), so it is the same for as long as the view is.
        let nodes = || view.stripe_topology(|_| false);
        view.code = match erasure.settings.mode {
            ErasureMode::Off => None,
            ErasureMode::Auto => nodes().auto_code(),
            ErasureMode::Code(code) => nodes().shares(code).is_ok().then_some(code),
        };
        view
    }

    /// The view of a later version in which only these placement groups differ; none if there is no such group.
    pub(crate) fn with_moves(&self, version: u64, changed: Vec<PlacementState>) -> Option<ClusterView> {
        let mut topology = Topology { version, ..self.topology.clone() };
        for state in changed {
            let place = topology.placements.get_mut(usize::from(state.group.0))?;
            *place = state;
        }
        Some(ClusterView {
            storage_nodes: storage_nodes(&topology),
            topology,
            groups: self.groups.clone(),
            ..*self
        })
    }

    /// The same view of a cluster with these Raft groups.
    #[must_use]
    pub fn with_raft_groups(self, groups: Groups) -> ClusterView {
        ClusterView { groups: Arc::new(groups), ..self }
    }

    /// The Raft groups, as of this version or a later one.
    pub fn raft_groups(&self) -> &Groups {
        &self.groups
    }

    /// Grows with each change of the topology.
    pub fn version(&self) -> u64 {
        self.topology.version
    }

    /// The settings that all nodes share.
    pub fn settings(&self) -> ClusterSettings {
        self.topology.settings
    }

    /// The erasure settings. The view may be stale, so `ever_on` being false does not prove that a blob is not coded: ask
    /// [`StripeRows`](crate::stripe::StripeRows) for that.
    pub fn erasure(&self) -> ErasureRecord {
        self.erasure
    }

    /// The code of new stripes, with `auto` resolved. None if coding is off, if `auto` means replicas, or if the chosen code
    /// does not fit the active nodes.
    pub fn code(&self) -> Option<Code> {
        self.code
    }

    /// Covers what decides the code, the limits and the shares. Another release may hash differently, which only costs a
    /// walk and postpones recoding.
    pub fn nodes_digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for (node, record) in self.nodes() {
            if record.state == NodeState::Active && record.info.roles.has(NodeRole::Storage) {
                (node.0, record.info.weight, &record.info.zone, &record.info.host).hash(&mut hasher);
            }
        }
        hasher.finish()
    }

    /// The storage nodes, arranged for placing stripes. Those for which `failed` is true take no shards, but still count
    /// for the limits (erasure 1).
    pub fn stripe_topology(&self, failed: impl Fn(NodeId) -> bool) -> stripe::Topology {
        let node = |(id, record): &(NodeId, NodeRecord)| {
            let status = match record.state {
                _ if !record.info.roles.has(NodeRole::Storage) => NodeStatus::Gone,
                NodeState::Lost | NodeState::Removed => NodeStatus::Gone,
                NodeState::Draining => NodeStatus::Draining,
                NodeState::Active if failed(*id) => NodeStatus::Failed,
                NodeState::Active => NodeStatus::Healthy,
            };
            let domain = Domain { zone: record.info.zone.clone(), host: record.info.host.clone() };
            StripeNode { id: *id, weight: record.info.weight.max(1), domain, status }
        };
        stripe::Topology::new(&self.topology.nodes.iter().map(node).collect::<Vec<_>>())
    }

    /// All nodes that ever joined, also those that are lost or removed, in order of their ids.
    pub fn nodes(&self) -> &[(NodeId, NodeRecord)] {
        &self.topology.nodes
    }

    /// A node, if it ever joined.
    pub fn node(&self, node: NodeId) -> Option<&NodeRecord> {
        let at = self.topology.nodes.binary_search_by_key(&node, |(node, _)| *node).ok()?;
        Some(&self.topology.nodes[at].1)
    }

    /// A node that takes part, which means that it is neither lost nor removed.
    pub fn present(&self, node: NodeId) -> Option<&NodeRecord> {
        self.node(node).filter(|record| record.takes_part())
    }

    /// The state of each placement group, in order; empty until blobs are placed.
    pub fn placements(&self) -> &[PlacementState] {
        &self.topology.placements
    }

    /// How many placement groups there are; none until blobs are placed.
    pub fn group_count(&self) -> Option<NonZeroU16> {
        u16::try_from(self.topology.placements.len()).ok().and_then(NonZeroU16::new)
    }

    /// A placement group's state.
    pub fn placement(&self, group: PlacementGroup) -> Option<&PlacementState> {
        self.topology.placements.get(usize::from(group.0))
    }

    /// The placement group of a blob; none for a shard, and until blobs are placed.
    pub fn group_of(&self, blob: BlobId) -> Option<PlacementGroup> {
        self.group_count().and_then(|count| PlacementGroup::of(blob, count))
    }

    /// Where a blob belongs; none for a shard, and until blobs are placed.
    pub fn placement_of(&self, blob: BlobId) -> Option<&PlacementState> {
        self.group_of(blob).and_then(|group| self.placement(group))
    }

    /// The group and epoch that a write of the blob names to storage nodes.
    pub fn fence_of(&self, blob: BlobId) -> Option<Fence> {
        self.placement_of(blob).map(|state| Fence { group: state.group, epoch: state.epoch })
    }

    /// The placement groups that a node keeps or is joining.
    pub fn groups_with(&self, node: NodeId) -> impl Iterator<Item = &PlacementState> {
        self.topology.placements.iter().filter(move |state| state.names(node))
    }

    /// How many placement groups have too few replicas on nodes that take part and lack no data.
    pub fn under_replicated(&self, lacks: impl Fn(NodeId) -> bool) -> usize {
        let there = |node: &&NodeId| self.present(**node).is_some() && !lacks(**node);
        let (setting, possible) = (usize::from(self.settings().replicas.get()), self.storage_nodes().len());
        let lacking = self.topology.placements.iter().filter(|state| {
            // A lost replica counts as missing even if no node can take its place yet.
            let wanted = setting.min(possible.max(state.replicas.len()));
            state.replicas.iter().filter(there).count() < wanted
        });
        lacking.count()
    }

    /// How many placement groups take no blobs if only these nodes answer: those without a majority of the replicas or,
    /// during a move, of the target.
    pub fn unwritable(&self, answers: impl Fn(NodeId) -> bool) -> usize {
        let lacks = |nodes: &[NodeId]| {
            let there = nodes.iter().filter(|node| answers(**node)).count();
            !nodes.is_empty() && there < majority(nodes.len())
        };
        let placements = self.topology.placements.iter();
        placements.filter(|state| lacks(&state.replicas) || lacks(&state.target)).count()
    }

    /// The nodes that may have blobs, in order: those that take part and have the storage role or are still named by a
    /// placement group.
    pub fn storage_nodes(&self) -> Vec<NodeId> {
        self.storage_nodes.clone()
    }
}

fn storage_nodes(topology: &Topology) -> Vec<NodeId> {
    let keeps = |(node, record): &&(NodeId, NodeRecord)| {
        record.takes_part()
            && (record.info.roles.has(NodeRole::Storage)
                || topology.placements.iter().any(|state| state.names(*node)))
    };
    topology.nodes.iter().filter(keeps).map(|(node, _)| *node).collect()
}
