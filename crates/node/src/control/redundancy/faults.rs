//! Margins where the failure of one device takes out several nodes: the disks on it, and for a while the data disks whose blob
//! index it has. Pure.

use crate::control::sharing;
use crate::control::status::{Margin, Redundancy, ServerDisk, ServerDiskState, Status};
use crate::control::tolerance::{Dependency, NodeSet, survived};
use esker_client::api::cluster::outlook::DiskMargins;
use esker_cluster::ClusterView;
use esker_rpc::index_disks::server_of;
use esker_types::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// The failure of one device.
pub(super) struct Fault {
    lost: BTreeSet<NodeId>,
    /// The lost nodes, and those that are away until they have rebuilt their blob index.
    stopped: BTreeSet<NodeId>,
    hits_index_disk: bool,
    hits_data: bool,
}

/// Every device that can still fail.
pub(super) fn faults(view: &ClusterView, status: &Status) -> Vec<Fault> {
    let mut running: BTreeMap<String, NodeId> =
        view.nodes().iter().map(|(id, _)| (id.to_string(), *id)).collect();
    for node in status.nodes.iter().filter(|node| node.reachable == Some(false)) {
        running.remove(&node.id);
    }
    let id_of = |disk: &ServerDisk| running.get(disk.node.as_ref()?).copied();
    let shared =
        sharing::on_one_device(&status.disks).into_iter().filter(|disks| !sharing::is_allowed(disks));
    let mut units: Vec<BTreeSet<NodeId>> =
        shared.map(|disks| disks.into_iter().filter_map(id_of).collect()).collect();
    let grouped: BTreeSet<NodeId> = units.iter().flatten().copied().collect();
    units.extend(running.values().filter(|id| !grouped.contains(id)).map(|id| BTreeSet::from([*id])));

    let storing = view.storage_nodes();
    let fault = |lost: BTreeSet<NodeId>| {
        let is_hit =
            |disk: &&ServerDisk| disk.is_index_disk && id_of(disk).is_some_and(|id| lost.contains(&id));
        let indexes: Vec<&ServerDisk> = status.disks.iter().filter(is_hit).collect();
        let users = status.disks.iter().filter(|disk| indexes.iter().any(|index| may_use(disk, index)));
        Fault {
            stopped: users.filter_map(id_of).chain(lost.iter().copied()).collect(),
            hits_index_disk: !indexes.is_empty(),
            hits_data: lost.iter().any(|id| storing.contains(id)),
            lost,
        }
    };
    units.into_iter().map(fault).collect()
}

/// If its server has not said where a disk's blob index is, that may be on any of its index disks.
fn may_use(disk: &ServerDisk, index: &ServerDisk) -> bool {
    !disk.is_index_disk
        && server_of(&disk.address) == server_of(&index.address)
        && (disk.state == ServerDiskState::Unknown || disk.blob_index.as_ref() == Some(&index.path))
}

/// Turns margins that count nodes into margins that count devices, and adds those of each kind of disk. `sets` are what writes
/// and reads depend on, besides the `shards`.
pub(super) fn by_device<H>(
    found: Redundancy,
    faults: &[Fault],
    sets: [&[NodeSet<H>]; 2],
    shards: Vec<Dependency>,
) -> Redundancy {
    let data = Vec::from_iter(sets[0].iter().filter_map(NodeSet::for_data).chain(shards));
    let [writes, reads] =
        sets.map(|sets| Vec::from_iter(sets.iter().map(NodeSet::for_quorum).chain(data.iter().cloned())));
    let margins = |counts: fn(&&Fault) -> bool| {
        let (lost, stopped): (Vec<_>, Vec<_>) =
            faults.iter().filter(counts).map(|fault| (&fault.lost, &fault.stopped)).unzip();
        DiskMargins {
            without_outage: found.without_outage.map(|_| survived(&writes, &stopped)),
            without_read_outage: found.without_read_outage.map(|_| survived(&reads, &stopped)),
            without_lasting_outage: found.without_outage.map(|_| survived(&writes, &lost)),
            without_data_loss: found.without_data_loss.map(|_| survived(&data, &lost)),
        }
    };
    let lowered = |margin: Option<Margin>, disks: Option<usize>| {
        Some(Margin { disks: margin?.disks.min(disks?), ..margin? })
    };
    let (any, has_kinds) = (margins(|_| true), faults.iter().any(|fault| fault.hits_index_disk));
    Redundancy {
        without_outage: lowered(found.without_outage, any.without_outage),
        without_read_outage: lowered(found.without_read_outage, any.without_read_outage),
        without_data_loss: lowered(found.without_data_loss, any.without_data_loss),
        data_disks: has_kinds.then(|| margins(|fault| fault.hits_data)),
        index_disks: has_kinds.then(|| margins(|fault| fault.hits_index_disk)),
        ..found
    }
}
