//! Sets room aside on the data disks that would take over the index from one that fails. Pure.

use crate::background::NodeLiveness;
use crate::view::ClusterView;
use esker_rpc::index_disks::{server_of, superseded};
use esker_types::{NodeId, NodeInfo, NodeRole, NodeState};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A disk that may hold a replica of the index.
#[derive(Clone, Copy, Debug)]
pub struct IndexCandidate<'a> {
    /// Its node.
    pub node: NodeId,
    /// What that has registered.
    pub info: &'a NodeInfo,
    /// Whether it has no room for blobs.
    pub is_full: bool,
    /// Whether it is known to have no rows yet.
    pub lacks_rows: bool,
    /// Whether a Raft group is known to rely on it.
    pub is_needed: bool,
}

impl IndexCandidate<'_> {
    /// The disks of a server hold the index in this order, the lowest first.
    pub fn rank(self) -> impl Ord + use<> {
        let holds = self.info.roles.has(NodeRole::Metadata);
        // A replica that got no rows before its disk was full makes way for another.
        let has_no_room = self.is_full && (!holds || self.lacks_rows);
        (has_no_room, !holds, !self.is_needed, Reverse(self.info.weight), self.node)
    }
}

/// Updates what each node keeps free. A replica may become as large as the largest one, which includes those of failed disks.
pub(crate) fn set_room_aside(view: &ClusterView, nodes: &mut BTreeMap<NodeId, NodeLiveness>) {
    let index_bytes =
        |signs: &NodeLiveness| signs.usage.as_ref().map_or(0, |usage| usage.tenants.index_bytes);
    let largest = nodes.values().map(index_bytes).max().unwrap_or(0);
    let superseded = superseded(view.nodes());
    let holds = |info: &NodeInfo| info.roles.has(NodeRole::Metadata);
    // The other servers were started without the metadata role.
    let holding = view.nodes().iter().filter(|(_, record)| record.takes_part() && holds(&record.info));
    let holding: BTreeSet<&str> = holding.filter_map(|(_, record)| server_of(&record.info.address)).collect();
    // Rebuilding groups that take no uploads matters more than a further failure.
    let is_up = |node| view.present(node).is_some() && !nodes.get(&node).is_some_and(NodeLiveness::is_down);
    let is_emergency = largest > 0 && view.unwritable(is_up) > 0;
    let mut servers = BTreeMap::<&str, Vec<(IndexCandidate<'_>, &mut NodeLiveness)>>::new();
    for (node, signs) in nodes {
        (signs.aside_bytes, signs.aside_later_bytes) = (0, 0);
        if let Some(record) = view.node(*node)
            && let Some(server) = server_of(&record.info.address)
            && record.state == NodeState::Active
            && holding.contains(server)
            && (holds(&record.info) || !is_emergency)
            && !signs.is_down()
            && !superseded.contains(node)
        {
            let (info, is_full) = (&record.info, signs.is_full());
            let disk = IndexCandidate { node: *node, info, is_full, lacks_rows: false, is_needed: false };
            servers.entry(server).or_default().push((disk, signs));
        }
    }
    // As many as voters may fail. Every server has them, since it may also take the place of another server.
    let heirs = usize::from(view.settings().voters.get() / 2).max(1);
    for mut disks in servers.into_values() {
        disks.sort_by_key(|(disk, _)| disk.rank());
        let holders = disks.partition_point(|(disk, _)| holds(disk.info));
        for (place, (disk, signs)) in disks.into_iter().enumerate().take(holders + 2 * heirs) {
            // A holder may still be receiving rows. One that tells no size has an earlier release.
            let lacking =
                if holds(disk.info) && index_bytes(signs) == 0 { 0 } else { largest - index_bytes(signs) };
            signs.aside_later_bytes = lacking;
            signs.aside_bytes = if place < holders + heirs { lacking } else { 0 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::testing::sample;
    use esker_rpc::{StorageUsage, Tenants};
    use esker_types::NodeRoles;

    /// The room, now and in promises, of disks with 1,000 bytes and replicas of these sizes.
    fn rooms(replicas: [u64; 6], failed: &[u64]) -> (Vec<u64>, Vec<u64>) {
        let (mut records, mut nodes) = (Vec::new(), BTreeMap::new());
        for (id, index_bytes) in (0..).zip(replicas) {
            let (node, mut record) = sample::node(id, NodeState::Active, &format!("a:1/{id}"), "a");
            if index_bytes == 0 {
                record.info.roles = NodeRoles::new([NodeRole::Storage]).unwrap();
            }
            records.push((node, record));
            let tenants = Tenants { index_bytes, ..Tenants::default() };
            let usage = Some(StorageUsage {
                capacity_bytes: 1000,
                free_bytes: 1000 - index_bytes,
                tenants,
                ..StorageUsage::default()
            });
            nodes.insert(
                node,
                NodeLiveness { usage, disk_failed: failed.contains(&id), ..NodeLiveness::default() },
            );
        }
        set_room_aside(
            &ClusterView::new(sample::topology(records, [sample::placement(0, 1, &[0, 1, 2], &[])])),
            &mut nodes,
        );
        nodes
            .into_values()
            .map(|it| (it.room().unwrap().free_bytes, it.after_failures().room().unwrap().size_bytes))
            .unzip()
    }

    #[test]
    fn a_takeover_leaves_every_disk_the_room_that_was_promised() {
        let (now, promised) = rooms([300, 300, 300, 0, 0, 0], &[]);
        assert_eq!(now, [700, 700, 700, 700, 1000, 1000]);
        assert_eq!(promised, [700, 700, 700, 700, 700, 1000]);
        assert_eq!(rooms([300, 300, 300, 0, 0, 0], &[0]).0, now);
        for received in [100, 300] {
            assert_eq!(rooms([300, 300, 300, received, 0, 0], &[0]).0, promised);
        }
    }

    #[test]
    fn a_group_without_a_quorum_may_take_the_room_of_the_next_heir() {
        assert_eq!(rooms([300, 300, 300, 100, 0, 0], &[0, 1]).0[3..], [700, 1000, 1000]);
    }
}
