//! What pings and counters say about room, in the terms of [`esker_durability::room`]. Pure.

use crate::planning::{LivenessOf, is_drained};
use crate::view::ClusterView;
use esker_durability::room::{Room, Store, StoreNode};
use esker_durability::{Domain, GroupRoom};
use esker_index::query::ErasureStatus;
use esker_index::records::Tally;
use esker_rpc::StorageUsage;
use esker_types::{CHUNK_BYTES, NodeId, NodeRole, NodeState};
use std::collections::BTreeMap;

/// None if the node does not tell its size.
pub(crate) fn of(usage: &StorageUsage) -> Option<Room> {
    // An earlier release does not tell its reserve, only when it has reached it.
    let is_full = usage.is_full() && !usage.is_index_full;
    let shared_bytes = if is_full { 0 } else { usage.free_bytes.saturating_sub(usage.reserved_bytes) };
    let free_bytes = shared_bytes / usage.tenants.other_sharers.saturating_add(1);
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

/// The room of the nodes that tell it.
pub(crate) fn for_groups(view: &ClusterView, liveness: &LivenessOf<'_>) -> BTreeMap<NodeId, GroupRoom> {
    let holdings = holdings(view, liveness);
    let replica_bytes = |it: &Holding| it.usage.live_bytes.saturating_sub(it.shards.bytes);
    let replicas: u64 = holdings.iter().map(|it| it.usage.blobs.saturating_sub(it.shards.count)).sum();
    // Pings and counters are of different moments, so bytes may be left without any blob.
    let blob_bytes = (holdings.iter().map(replica_bytes).sum::<u64>() / replicas.max(1)).min(CHUNK_BYTES);
    let group_bytes = per_group(&holdings, replica_bytes);
    let room = |Holding { node, usage, room, held, arriving, .. }| {
        let unswept = usize::try_from(usage.tenants.groups).unwrap_or(0).saturating_sub(held + arriving);
        let is_closed = usage.is_index_full;
        Some((node, GroupRoom { room: room?, held, arriving, unswept, is_closed, group_bytes, blob_bytes }))
    };
    holdings.into_iter().filter_map(room).collect()
}

/// A node that is up, and the placement groups that it has or is copying.
struct Holding {
    node: NodeId,
    usage: StorageUsage,
    room: Option<Room>,
    shards: Tally,
    held: usize,
    arriving: usize,
}

fn holdings(view: &ClusterView, liveness: &LivenessOf<'_>) -> Vec<Holding> {
    let holding = |node| {
        let heard = liveness(node).filter(|it| !it.is_down())?;
        Some((
            node,
            Holding {
                node,
                room: heard.room(),
                shards: heard.shards,
                usage: heard.usage?,
                held: 0,
                arriving: 0,
            },
        ))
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
