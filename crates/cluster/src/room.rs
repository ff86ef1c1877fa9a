//! What pings and counters say about room, in the terms of [`esker_durability::room`]. Pure.

use crate::background::NodeLiveness;
use crate::planning::{LivenessOf, is_drained};
use crate::view::ClusterView;
use esker_durability::room::{Room, Store, StoreNode};
use esker_durability::{Domain, GroupRoom};
use esker_index::query::ErasureStatus;
use esker_index::records::Tally;
use esker_rpc::StorageUsage;
use esker_rpc::index_disks::server_of;
use esker_types::{CHUNK_BYTES, NodeId, NodeRole, NodeState};
use std::collections::BTreeMap;

/// None if the node does not tell its size.
pub(crate) fn of(usage: &StorageUsage, other_sharers: u64) -> Option<Room> {
    // An earlier release does not tell its reserve, only when it has reached it.
    let is_full = usage.is_full() && !usage.is_index_full;
    let shared_bytes = if is_full { 0 } else { usage.free_bytes.saturating_sub(usage.reserved_bytes) };
    let free_bytes = shared_bytes / other_sharers.saturating_add(1);
    (usage.capacity_bytes > 0)
        .then_some(Room { free_bytes, size_bytes: free_bytes.saturating_add(usage.live_bytes) })
}

/// Updates with how many others each node divides its free space. One with several file systems goes by the most crowded.
pub(crate) fn count_sharers(view: &ClusterView, nodes: &mut BTreeMap<NodeId, NodeLiveness>) {
    // A silent node may return, but a failed disk's successor may get its device number.
    fn pools(signs: &NodeLiveness) -> &[u64] {
        signs.usage.as_ref().filter(|_| !signs.disk_failed).map_or(&[], |usage| &usage.space_pools)
    }
    let server = |node: &NodeId| server_of(&view.node(*node)?.info.address);
    let mut users = BTreeMap::<u64, Vec<Option<&str>>>::new();
    for (node, signs) in &*nodes {
        pools(signs).iter().for_each(|pool| users.entry(*pool).or_default().push(server(node)));
    }
    for (node, signs) in nodes {
        let others = |counts: &dyn Fn(Option<&str>) -> bool| {
            let crowds = pools(signs).iter().map(|pool| users[pool].iter().filter(|it| counts(**it)).count());
            crowds.max().unwrap_or(0).saturating_sub(1) as u64
        };
        let own = server(node);
        (signs.other_sharers, signs.counted_sharers) =
            (others(&|_| true), others(&|other| own.is_some() && other == own));
    }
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
    let mut store = Store {
        nodes,
        replicas: view.settings().replicas.get().into(),
        replicated_bytes: group_bytes * view.placements().len() as u64,
        coded: erasure.codes.iter().map(|(code, blobs)| (*code, blobs.bytes)).collect(),
    };
    // Blobs that await coding count in the form that takes more room.
    if view.code().is_some_and(|code| code.width() > code.data() * store.replicas) {
        finish_coding(&mut store, view, liveness);
    }
    Some(store)
}

/// Gives the view's code to the store's replicas, except for those that are too short for it.
pub fn finish_coding(store: &mut Store, view: &ClusterView, liveness: &LivenessOf<'_>) {
    let short_bytes =
        per_group(&holdings(view, liveness), |it| it.usage.short_bytes) * view.placements().len() as u64;
    let long_bytes = store.replicated_bytes.saturating_sub(short_bytes);
    if let Some(code) = view.code().filter(|_| long_bytes > 0) {
        store.replicated_bytes = short_bytes;
        store.coded.push((code, long_bytes));
    }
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
        // Short blobs keep their room after the sweep, until compaction.
        let uncompacted = (usage.reclaiming_bytes + group_bytes / 2).checked_div(group_bytes).unwrap_or(0);
        let left = usage.tenants.groups.saturating_sub((held + arriving) as u64);
        let unswept = usize::try_from(left + uncompacted).unwrap_or(0);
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

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::testing::sample;

    #[test]
    fn nodes_divide_their_most_crowded_pool_but_not_with_failed_disks() {
        let pools: [&[u64]; 8] = [&[1], &[1], &[1, 2], &[2], &[], &[], &[3], &[3]];
        let node = |(id, pools): (u64, &[u64])| {
            let usage = StorageUsage {
                capacity_bytes: 900,
                free_bytes: 600,
                space_pools: pools.to_vec(),
                ..StorageUsage::default()
            };
            (NodeId(id), NodeLiveness { usage: Some(usage), disk_failed: id == 7, ..NodeLiveness::default() })
        };
        let mut nodes = (0..).zip(pools).map(node).collect();
        let records = (0..)
            .zip(["a:1/0", "a:1/1", "b:1", "c:1"])
            .map(|(id, at)| sample::node(id, NodeState::Active, at, "a"));
        count_sharers(&ClusterView::new(sample::topology(records, [])), &mut nodes);
        let free = |it: &NodeLiveness| it.room().unwrap().free_bytes;
        let (planned, promised): (Vec<_>, Vec<_>) =
            nodes.into_values().map(|it| (free(&it), free(&it.with_all_sharers()))).unzip();
        assert_eq!(promised[..7], [200, 200, 200, 300, 600, 600, 600]);
        assert_eq!(planned[..4], [300, 300, 600, 600]);
    }
}
