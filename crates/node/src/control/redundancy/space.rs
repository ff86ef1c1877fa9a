//! How much more a cluster can store. Pure.

use super::current_disk;
use crate::control::sharing::share_space;
use crate::control::status::{ServerDisk, Status};
use esker_cluster::ClusterView;
use esker_types::NodeId;

/// How much data can be added until the first node is full. Nodes whose room is unknown are left out.
pub(super) fn usable_bytes(view: &ClusterView, status: &Status) -> u64 {
    match view.code().and_then(|code| view.stripe_topology(|_| false).shares(code).ok()) {
        Some(shares) => shares.capacity(|node| room_bytes(status, node)),
        None => replicated_bytes(view, |node| room_bytes(status, node)),
    }
}

fn room_bytes(status: &Status, node: NodeId) -> Option<u64> {
    let id = node.to_string();
    let disk = current_disk(status.nodes.iter().find(|node| node.id == id)?)?;
    let free_bytes = disk.free_bytes.saturating_sub(disk.reserved_bytes);
    Some(if disk.full || disk.retired { 0 } else { free_bytes / pool_sharers(&status.disks, node) })
}

/// How many data disks report a node's free space as theirs, itself included.
pub(in crate::control) fn pool_sharers(disks: &[ServerDisk], node: NodeId) -> u64 {
    let id = Some(node.to_string());
    let Some(own) = disks.iter().find(|disk| disk.node == id) else { return 1 };
    disks.iter().filter(|disk| !disk.is_index_disk && share_space(own, disk)).count().max(1) as u64
}

/// Replicas spread evenly over the placement groups, so the node with the least room for each of its groups fills up first.
pub(in crate::control) fn replicated_bytes(
    view: &ClusterView,
    room_bytes: impl Fn(NodeId) -> Option<u64>,
) -> u64 {
    let limits = view.storage_nodes().into_iter().filter_map(|node| {
        let keeps = view.placements().iter().filter(|placement| {
            let nodes = if placement.moves() { &placement.target } else { &placement.replicas };
            nodes.contains(&node)
        });
        let per_group = room_bytes(node)?.checked_div(keeps.count() as u64)?;
        Some(per_group.saturating_mul(view.placements().len() as u64))
    });
    limits.min().unwrap_or(0)
}
