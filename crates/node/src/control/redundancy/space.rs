//! How much more a cluster can store. Pure.

use super::current_disk;
use crate::control::status::Status;
use esker_cluster::ClusterView;
use esker_types::NodeId;

/// How much data can be added until the first node is full. Nodes whose room is unknown are left out.
pub(super) fn usable_bytes(view: &ClusterView, status: &Status) -> u64 {
    let replicated = replicated_bytes(view, |node| room_bytes(status, node));
    let shares = view.code().and_then(|code| view.stripe_topology(|_| false).shares(code).ok());
    let Some(coded) = shares.map(|shares| shares.capacity(|node| room_bytes(status, node))) else {
        return replicated;
    };
    let short = short_permille(view, status, replicated / 100);
    if short == 0 || coded <= replicated {
        return coded;
    }
    // Each form fills its part of the room.
    let [replicated, coded] = [replicated, coded].map(u128::from);
    let mixed = (replicated * coded).saturating_mul(1000) / (short * coded + (1000 - short) * replicated);
    u64::try_from(mixed).unwrap_or(0)
}

/// How much of the present data is too short to be coded, and so stays replicas. The data counts as at least `bytes_min`, since a
/// store's first few objects say nothing about its mix.
fn short_permille(view: &ClusterView, status: &Status, bytes_min: u64) -> u128 {
    let Some(erasure) = &status.erasure else { return 0 };
    let disks = || status.nodes.iter().filter_map(|node| node.disk.as_ref());
    let short: u64 = disks().map(|disk| disk.short_bytes).sum();
    let live: u64 = disks().map(|disk| disk.live_bytes).sum();
    let shards: u64 = erasure.nodes.iter().map(|node| node.shard_bytes).sum();
    let coded: u64 = erasure.codes.iter().map(|code| code.bytes).sum();
    let replicas = view.placements().iter().map(|state| state.replicas.len() as u64).min().unwrap_or(1);
    let all_as_replicas = live.saturating_sub(shards).max(short) + coded * replicas;
    (u128::from(short) * 1000).div_ceil(all_as_replicas.max(bytes_min * replicas).max(1).into())
}

fn room_bytes(status: &Status, node: NodeId) -> Option<u64> {
    let id = node.to_string();
    let disk = current_disk(status.nodes.iter().find(|node| node.id == id)?)?;
    let free_bytes = disk.free_bytes.saturating_sub(disk.reserved_bytes);
    Some(if disk.full || disk.retired { 0 } else { free_bytes / (disk.other_sharers + 1) })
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
