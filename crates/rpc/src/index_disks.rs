//! Recognises index disks in the topology. Every planner derives from it that their servers' data disks give up the index.

use crate::transport::NodeAddress;
use esker_index::records::NodeRecord;
use esker_types::{NodeId, NodeRole, NodeState};
use std::collections::{BTreeMap, BTreeSet};

/// The cluster address of a disk's server, which is empty if it has none. None for a node that is no disk.
pub fn server_of(address: &str) -> Option<&str> {
    let address = NodeAddress::parse(address);
    address.disk().map(|_| address.process().unwrap_or_default())
}

/// The data disks of the servers whose index disks are all active. An index disk's weight says how many its server was given, so
/// the index never shrinks to the first one that joins.
pub fn superseded(nodes: &[(NodeId, NodeRecord)]) -> BTreeSet<NodeId> {
    let stores = |record: &NodeRecord| record.info.roles.has(NodeRole::Storage);
    let index_disks = nodes.iter().filter(|(_, record)| record.state == NodeState::Active && !stores(record));
    let mut servers = BTreeMap::<&str, (u32, u32)>::new();
    for (server, weight) in
        index_disks.filter_map(|(_, record)| Some((server_of(&record.info.address)?, record.info.weight)))
    {
        let (active, given) = servers.entry(server).or_insert((0, weight));
        (*active, *given) = (*active + 1, weight.min(*given));
    }
    servers.retain(|_, (active, given)| active >= given);
    let is_beside_one =
        |record: &NodeRecord| server_of(&record.info.address).is_some_and(|it| servers.contains_key(it));
    nodes
        .iter()
        .filter(|(_, record)| stores(record) && is_beside_one(record))
        .map(|(node, _)| *node)
        .collect()
}
