//! Ordinary commands and records. A test names only the fields that matter to it, and takes the rest from these.

use crate::{Hello, JoinStage, Levels, Metadata, Proposer};
use esker_env::{Clock, ManualClock, SeededRandom};
use esker_index::command::{
    CreateBucket, DeleteObject, Governance, NewData, NewObject, OpenBucket, PutObject, Target,
};
use esker_index::query::{NodeRecord, PlacementState, Topology};
use esker_types::{
    BucketId, BucketName, ETag, GroupId, NodeId, NodeInfo, NodeRoles, NodeState, ObjectKey, PlacementEpoch,
    PlacementGroup, Timestamp, WriteCondition,
};
use std::sync::Arc;

/// A clock that stands at 2026-01-02T03:04:05.678Z.
pub fn clock() -> Arc<ManualClock> {
    Arc::new(ManualClock::new(Timestamp::from_millis(1_767_323_045_678)))
}

/// Each of these repeats the same request ids, so a group should hear from only one.
pub fn proposer(metadata: Arc<dyn Metadata>, clock: Arc<dyn Clock>) -> Proposer {
    Proposer::new(metadata, clock, Arc::new(SeededRandom::new(1)))
}

/// Takes a name for root, in the directory group.
pub fn create_bucket(name: &str) -> CreateBucket {
    let (name, owner) = (BucketName::parse(name).expect("a valid name"), "root".to_owned());
    CreateBucket { name, owner, group: GroupId::DIRECTORY, lock: None, settings: Vec::new(), origin: None }
}

/// The step after [`create_bucket`].
pub fn open_bucket(bucket: BucketId, name: &str) -> OpenBucket {
    let CreateBucket { name, owner, lock, settings, origin, .. } = create_bucket(name);
    OpenBucket { bucket, name, owner, lock, settings, origin }
}

/// A key in a bucket.
pub fn target(bucket: BucketId, key: &str) -> Target {
    Target { bucket, key: ObjectKey::parse(key).expect("a valid key") }
}

/// An unconditional write, without headers or attachments.
pub fn put(target: Target, size: u64, data: NewData) -> PutObject {
    let object = NewObject { size, etag: ETag::of_body([1; 16]), checksum: None, headers: Vec::new(), data };
    let (condition, attachments) = (WriteCondition::NONE, Default::default());
    PutObject { target, object, condition, entropy: 0, attachments, parts: Vec::new() }
}

/// An unconditional deletion that names no version.
pub fn delete(target: Target) -> DeleteObject {
    let governance = Governance::Respected;
    DeleteObject { target, version: None, condition: None, entropy: 0, author: None, governance }
}

/// A member's greeting, at the first format level.
pub fn hello(node: NodeId, address: &str) -> Hello {
    let (stage, address) = (JoinStage::Member, address.to_owned());
    Hello {
        node,
        cluster: None,
        stage,
        address,
        peers: Vec::new(),
        levels: Levels::FIRST,
        metadata_nodes: Vec::new(),
    }
}

/// A node with every role, no zone and a weight of 1.
pub fn node_info(address: &str, host: &str) -> NodeInfo {
    let (address, host) = (address.to_owned(), host.to_owned());
    NodeInfo { address, roles: NodeRoles::ALL, zone: String::new(), host, weight: 1 }
}

/// Such a node as a topology lists it.
pub fn node(id: u64, state: NodeState, address: &str, host: &str) -> (NodeId, NodeRecord) {
    (NodeId(id), NodeRecord { info: node_info(address, host), state })
}

/// A placement group that no node has fenced or copied yet.
pub fn placement(group: u16, epoch: u64, replicas: &[u64], target: &[u64]) -> PlacementState {
    let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    PlacementState {
        group: PlacementGroup(group),
        epoch: PlacementEpoch(epoch),
        replicas: nodes(replicas),
        target: nodes(target),
        fenced: Vec::new(),
        copied: Vec::new(),
    }
}

/// The first version of a topology, with default settings.
pub fn topology(
    nodes: impl IntoIterator<Item = (NodeId, NodeRecord)>,
    placements: impl IntoIterator<Item = PlacementState>,
) -> Topology {
    let (nodes, placements) = (nodes.into_iter().collect(), placements.into_iter().collect());
    Topology { version: 1, nodes, placements, ..Topology::default() }
}
