//! What operators are told about index disks, and about other nodes that keep the index and no data. Pure.

use super::problems::name_of;
use super::status::{Node, ServerDisk, ServerDiskState, Status};
use crate::settings::Disks;
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_client::format::bytes;
use esker_cluster::ClusterView;
use esker_rpc::index_disks::{server_of, superseded};
use esker_types::{NodeInfo, NodeRole};

/// With less free, a disk is nearly full. The shipped alert has the same threshold.
const FREE_PERCENT_MIN: u64 = 15;
const REMEDY: &str = "enlarge it, replace it with a larger one, or delete small objects and old versions";

/// Whether a node keeps the index and no data, so that no ping reports its space.
pub(super) fn keeps_only_index(info: &NodeInfo) -> bool {
    info.roles.has(NodeRole::Metadata) && !info.roles.has(NodeRole::Storage)
}

/// The index disks of a disk's server.
fn beside<'a>(status: &'a Status, disk: &'a ServerDisk) -> impl Iterator<Item = &'a ServerDisk> {
    status
        .disks
        .iter()
        .filter(|other| other.is_index_disk && server_of(&other.address) == server_of(&disk.address))
}

/// What an index disk's absence means for the data.
pub(super) fn fate(status: &Status) -> &'static str {
    match status.settings.is_some() && status.groups.iter().all(|group| group.quorum) {
        true => "It held no blobs, and other disks have the index",
        false => {
            "It may have the last copy of the index, without which no object can be read, so do not erase it"
        }
    }
}

/// Why a disk may take long to start.
pub(super) fn start_delay(status: &Status, disk: &ServerDisk) -> &'static str {
    match !disk.is_index_disk && beside(status, disk).next().is_some() {
        true => {
            ". If it has lost its blob index, it rebuilds that first, which loses no data but can take hours"
        }
        false => "",
    }
}

fn name(node: &Node) -> String {
    match server_of(&node.address) {
        Some(_) => format!("index disk {}", node.address),
        None => format!("the disk of metadata {}", name_of(&node.id, &node.address)),
    }
}

pub(super) fn problems(status: &Status) -> Vec<Finding> {
    let full = status.nodes.iter().filter(|node| node.index_space.is_some_and(|space| space.full));
    full.map(|node| format!("{} is full, and all uploads need room in the index: {REMEDY}", name(node)))
        .map(|text| kinds::INDEX_DISK_FULL.finding(text))
        .collect()
}

pub(super) fn warnings(status: &Status) -> Vec<Finding> {
    let nearly_full = status.nodes.iter().filter_map(|node| {
        let space = node.index_space.filter(|space| {
            !space.full && space.free_bytes < space.capacity_bytes / 100 * FREE_PERCENT_MIN
        })?;
        Some(kinds::INDEX_DISK_NEARLY_FULL.finding(format!(
            "{} has only {} of {} free: {REMEDY}",
            name(node),
            bytes(space.free_bytes),
            bytes(space.capacity_bytes)
        )))
    });
    let runs = |disk: &ServerDisk| disk.state == ServerDiskState::Running;
    let self_indexed =
        status.disks.iter().filter(|disk| runs(disk) && !disk.is_index_disk && disk.blob_index.is_none());
    let self_indexed = self_indexed.filter(|disk| beside(status, disk).next().is_some()).map(|disk| {
        let when = if beside(status, disk).any(runs) { "" } else { "once an index disk runs, " };
        kinds::BLOB_INDEX_ON_DATA_DISK.finding(format!(
            "data disk {} keeps its blob index on itself, which is slower: {when}restart the server to move it",
            disk.address
        ))
    });
    let leaving = status.disks.iter().filter(|disk| runs(disk)).filter_map(|disk| {
        let used = beside(status, disk)
            .find(|it| it.state == ServerDiskState::Removed && disk.blob_index.as_ref() == Some(&it.path))?;
        Some(kinds::INDEX_MOVING.finding(format!(
            "data disk {} has yet to move its blob index: keep {} mounted until then",
            disk.address, used.path
        )))
    });
    nearly_full.chain(self_indexed).chain(leaving).chain(too_few(status)).collect()
}

/// The warning for a server that is alone, and keeps the index on fewer than three disks.
fn too_few(status: &Status) -> Option<Finding> {
    let server = server_of(&status.disks.first()?.address);
    let is_alone = status.disks.iter().all(|disk| server_of(&disk.address) == server);
    let index_disks = status.disks.iter().filter(|disk| disk.is_index_disk && disk.node.is_some()).count();
    let has_few_voters = matches!(status.groups.first()?.voters.len(), 1 | 2);
    Disks::index_risk(index_disks)
        .filter(|_| is_alone && has_few_voters)
        .map(|text| kinds::FEW_INDEX_DISKS.finding(text))
}

/// The warning, while data disks still have the index although their server has index disks.
pub(super) fn pending_move(view: &ClusterView) -> Option<Finding> {
    let left = superseded(view.nodes()).into_iter().filter_map(|node| Some(&view.present(node)?.info));
    let left: Vec<&str> =
        left.filter(|info| info.roles.has(NodeRole::Metadata)).map(|info| info.address.as_str()).collect();
    (!left.is_empty()).then(|| {
        kinds::INDEX_MOVING
            .finding(format!("the index is moving to the index disks, and is still on {}", left.join(", ")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::disks;
    use crate::control::status::{Group, Settings};
    use crate::control::testing::texts;
    use esker_client::api::cluster::outlook::IndexSpace;

    fn warnings(status: &Status) -> Vec<String> {
        texts(super::warnings(status))
    }

    fn server(index_state: ServerDiskState) -> Status {
        let data = |address: &str| ServerDisk {
            address: address.to_owned(),
            node: Some(address.to_owned()),
            state: ServerDiskState::Running,
            ..ServerDisk::default()
        };
        let disks = vec![
            ServerDisk { is_index_disk: true, state: index_state, ..data("a:1/ssd") },
            ServerDisk { blob_index: Some("/ssd".to_owned()), ..data("a:1/hdd1") },
            data("a:1/hdd2"),
            data("b:1/hdd1"),
        ];
        Status { disks, settings: Some(Settings { replicas: 3, voters: 3 }), ..Status::default() }
    }

    #[test]
    fn a_sole_index_disk_is_a_warning_only_on_a_server_that_is_alone() {
        let groups = vec![Group { voters: vec!["a:1/ssd".to_owned()], ..Group::default() }];
        let mut status = Status { groups, ..server(ServerDiskState::Running) };
        assert_eq!(too_few(&status), None);
        status.disks.pop();
        assert!(warnings(&status).concat().contains("the store is lost if that fails"));
    }

    #[test]
    fn a_blob_index_on_a_data_disk_is_a_warning_only_on_a_server_with_index_disks() {
        let [only] = &warnings(&server(ServerDiskState::Running))[..] else { panic!("one warning") };
        assert!(only.starts_with("data disk a:1/hdd2") && only.contains(": restart the server"), "{only}");
        assert!(warnings(&server(ServerDiskState::Failed))[0].contains("once an index disk runs"));
    }

    #[test]
    fn a_failed_index_disk_is_dispensable_only_while_the_index_has_a_quorum() {
        for (quorum, expected) in [(true, "other disks have the index"), (false, "do not erase it")] {
            let groups = vec![Group { quorum, ..Group::default() }];
            let text = texts(disks::problems(&Status { groups, ..server(ServerDiskState::Failed) })).concat();
            assert!(text.starts_with("index disk a:1/ssd failed") && text.contains(expected), "{text}");
            assert_eq!(text.contains("mount an empty disk"), quorum, "{text}");
        }
    }

    #[test]
    fn an_index_disk_that_fills_up_is_a_warning_and_then_a_problem() {
        let counts = |free_bytes, full| {
            let index_space =
                Some(IndexSpace { capacity_bytes: 1_000, free_bytes, full, ..IndexSpace::default() });
            let status = Status { nodes: vec![Node { index_space, ..Node::default() }], ..Status::default() };
            (warnings(&status).len(), problems(&status).len())
        };
        assert_eq!([counts(150, false), counts(149, false), counts(10, true)], [(0, 0), (1, 0), (0, 1)]);
    }
}
