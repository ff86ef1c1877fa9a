//! What pings and counters say about room, in the terms of [`esker_durability::room`]. Pure.

use crate::planning::{LivenessOf, is_drained};
use crate::view::ClusterView;
use esker_durability::room::{Room, Store, StoreNode};
use esker_durability::{Domain, GroupRoom};
use esker_index::query::ErasureStatus;
use esker_rpc::StorageUsage;
use esker_types::{NodeId, NodeRole, NodeState};
use std::collections::BTreeMap;

/// None if the node does not tell its size.
pub(crate) fn of(usage: &StorageUsage) -> Option<Room> {
    // An earlier release does not tell its reserve, only when it has reached it.
    let free_bytes = if usage.is_full() { 0 } else { usage.free_bytes.saturating_sub(usage.reserved_bytes) };
    (usage.capacity_bytes > 0)
        .then_some(Room { free_bytes, size_bytes: free_bytes.saturating_add(usage.live_bytes) })
}

/// The store's data, and the nodes that are to hold it. None while the size of a node that may be working is not known.
pub fn store(view: &ClusterView, liveness: &LivenessOf<'_>, erasure: &ErasureStatus) -> Option<Store> {
    let mut nodes = Vec::new();
    for (id, record) in view.nodes() {
        if record.state == NodeState::Active && record.info.roles.has(NodeRole::Storage) {
            let heard = liveness(*id)?;
            let size_bytes =
                if heard.is_down() || is_drained(&heard) { None } else { Some(heard.room()?.size_bytes) };
            let domain = Domain { zone: record.info.zone.clone(), host: record.info.host.clone() };
            nodes.push(StoreNode { domain, size_bytes });
        }
    }
    let shard_bytes: BTreeMap<NodeId, u64> =
        erasure.nodes.iter().map(|(node, shards)| (*node, shards.bytes)).collect();
    let group_bytes = per_group(&holdings(view, liveness), |it| {
        it.usage.live_bytes.saturating_sub(shard_bytes.get(&it.node).copied().unwrap_or(0))
    });
    Some(Store {
        nodes,
        replicas: view.settings().replicas.get().into(),
        replicated_bytes: group_bytes * view.placements().len() as u64,
        coded: erasure.codes.iter().map(|(code, blobs)| (*code, blobs.bytes)).collect(),
    })
}

/// The room of the nodes that tell it. Pings don't distinguish shards from replicas, so the groups of a coded store seem larger
/// than they are. That only makes them move in more rounds.
pub(crate) fn for_groups(view: &ClusterView, liveness: &LivenessOf<'_>) -> BTreeMap<NodeId, GroupRoom> {
    let holdings = holdings(view, liveness);
    let sum = |figure: fn(&StorageUsage) -> u64| holdings.iter().map(|it| figure(&it.usage)).sum::<u64>();
    let blob_bytes = sum(|usage| usage.live_bytes) / sum(|usage| usage.blobs).max(1);
    let group_bytes = per_group(&holdings, |it| it.usage.live_bytes);
    let room = |Holding { node, usage, held, arriving }| {
        Some((node, GroupRoom { room: of(&usage)?, held, arriving, group_bytes, blob_bytes }))
    };
    holdings.into_iter().filter_map(room).collect()
}

/// A node that is up, and the placement groups that it has or is copying.
struct Holding {
    node: NodeId,
    usage: StorageUsage,
    held: usize,
    arriving: usize,
}

fn holdings(view: &ClusterView, liveness: &LivenessOf<'_>) -> Vec<Holding> {
    let holding = |node| {
        let usage = liveness(node).filter(|it| !it.is_down())?.usage?;
        Some((node, Holding { node, usage, held: 0, arriving: 0 }))
    };
    let mut all: BTreeMap<NodeId, Holding> = view.storage_nodes().into_iter().filter_map(holding).collect();
    for state in view.placements() {
        let joining = state.target.iter().filter(|node| !state.replicas.contains(node));
        for node in state.replicas.iter().chain(joining) {
            match all.get_mut(node) {
                Some(it) if state.replicas.contains(node) || state.copied.contains(node) => it.held += 1,
                Some(it) => it.arriving += 1,
                None => {}
            }
        }
    }
    all.into_values().collect()
}

fn per_group(holdings: &[Holding], bytes: impl Fn(&Holding) -> u64) -> u64 {
    holdings.iter().map(bytes).sum::<u64>() / holdings.iter().map(|it| it.held as u64).sum::<u64>().max(1)
}
