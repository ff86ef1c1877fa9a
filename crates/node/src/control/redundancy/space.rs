//! How much more a cluster can store. Pure.

use esker_cluster::ClusterView;
use esker_types::NodeId;

/// How much data can be added until the first node is full. Nodes whose room is unknown are left out.
pub(super) fn usable_bytes(view: &ClusterView, room_bytes: impl Fn(NodeId) -> Option<u64>) -> u64 {
    match view.code().and_then(|code| view.stripe_topology(|_| false).shares(code).ok()) {
        Some(shares) => shares.capacity(room_bytes),
        None => replicated_bytes(view, room_bytes),
    }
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
