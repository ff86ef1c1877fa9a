//! Rows of a cluster: nodes, placement, repair.

use super::RowKind;
use esker_types::{DataId, NodeId, PlacementGroup};

/// What is said once of the whole topology.
pub fn topology() -> Vec<u8> {
    RowKind::Topology.key().0
}

/// A node that was not removed.
pub fn node(node: NodeId) -> Vec<u8> {
    RowKind::Node.key().raw(&node.0.to_be_bytes()).0
}

/// The start of all nodes that were not removed.
pub fn nodes() -> Vec<u8> {
    RowKind::Node.key().0
}

/// A node that was removed. Apart from the others, so that commands which look at all nodes touch a bounded number
/// of rows.
pub fn removed_node(node: NodeId) -> Vec<u8> {
    RowKind::RemovedNode.key().raw(&node.0.to_be_bytes()).0
}

/// The start of all nodes that were removed.
pub fn removed_nodes() -> Vec<u8> {
    RowKind::RemovedNode.key().0
}

/// Takes a [`node`] or [`removed_node`] key apart.
pub fn split_node(row: &[u8]) -> Option<NodeId> {
    Some(NodeId(u64::from_be_bytes(row.get(1..)?.try_into().ok()?)))
}

/// A placement group.
pub fn placement(group: PlacementGroup) -> Vec<u8> {
    RowKind::Placement.key().raw(&group.0.to_be_bytes()).0
}

/// The start of all placement groups.
pub fn placements() -> Vec<u8> {
    RowKind::Placement.key().0
}

/// Data that a node has to repair.
pub fn repair(node: NodeId, data: DataId) -> Vec<u8> {
    RowKind::Repair.key().raw(&node.0.to_be_bytes()).raw(data.as_bytes()).0
}

/// The start of all data that a node has to repair.
pub fn node_repairs(node: NodeId) -> Vec<u8> {
    RowKind::Repair.key().raw(&node.0.to_be_bytes()).0
}

/// The start of all data that any node has to repair.
pub fn repairs() -> Vec<u8> {
    RowKind::Repair.key().0
}

/// Takes a [`repair`] key apart.
pub fn split_repair(row: &[u8]) -> Option<(NodeId, DataId)> {
    let node = u64::from_be_bytes(row.get(1..9)?.try_into().ok()?);
    Some((NodeId(node), DataId::from_bytes(row.get(9..)?.try_into().ok()?)))
}

/// Garbage that a node has yet to delete.
pub fn deletion(node: NodeId, data: DataId) -> Vec<u8> {
    RowKind::Deletion.key().raw(&node.0.to_be_bytes()).raw(data.as_bytes()).0
}

/// The start of all garbage that a node has yet to delete.
pub fn node_deletions(node: NodeId) -> Vec<u8> {
    RowKind::Deletion.key().raw(&node.0.to_be_bytes()).0
}

/// Takes a [`deletion`] key apart.
pub fn split_deletion(row: &[u8]) -> Option<(NodeId, DataId)> {
    // Its tag is one byte longer.
    split_repair(row.get(1..)?)
}

/// What a version of the topology changed. The row is reused 256 versions later.
pub fn moves(version: u64) -> Vec<u8> {
    RowKind::Moves.key().raw(&version.to_le_bytes()[..1]).0
}
