//! Recognises index disks in the topology. Every planner derives from it that their servers' data disks give up the index.

use crate::transport::NodeAddress;
use esker_index::records::NodeRecord;
use esker_types::{NodeId, NodeInfo, NodeRole, NodeState};
use std::collections::BTreeSet;

/// The cluster address of a disk's server, which is empty if it has none. None for a node that is no disk.
pub fn server_of(info: &NodeInfo) -> Option<&str> {
    let address = NodeAddress::parse(&info.address);
    address.disk().map(|_| address.process().unwrap_or_default())
}

/// The data disks of servers that have an active index disk.
pub fn superseded(nodes: &[(NodeId, NodeRecord)]) -> BTreeSet<NodeId> {
    let stores = |record: &NodeRecord| record.info.roles.has(NodeRole::Storage);
    let index_disks = nodes.iter().filter(|(_, record)| record.state == NodeState::Active && !stores(record));
    let servers: BTreeSet<&str> = index_disks.filter_map(|(_, record)| server_of(&record.info)).collect();
    let is_beside_one = |record: &NodeRecord| server_of(&record.info).is_some_and(|it| servers.contains(it));
    nodes
        .iter()
        .filter(|(_, record)| stores(record) && is_beside_one(record))
        .map(|(node, _)| *node)
        .collect()
}
