//! Small clusters for unit tests.

use esker_cluster::ClusterView;
use esker_cluster::topology::{NodeRecord, PlacementState, Topology};
use esker_types::{ClusterSettings, NodeId, NodeInfo, NodeRoles, NodeState, PlacementEpoch, PlacementGroup};

/// Nodes in these states, all at the address `a:1`. The `replicas` have the only placement group.
pub(super) fn view(nodes: &[(u64, NodeState)], replicas: &[u64]) -> ClusterView {
    build(nodes.iter().map(|(id, state)| node(*id, *state, "a:1")).collect(), replicas)
}

/// Active nodes 0, 1, 2, … at these addresses. The first three have the only placement group.
pub(super) fn view_at(addresses: &[&str]) -> ClusterView {
    build(
        (0..).zip(addresses).map(|(id, address)| node(id, NodeState::Active, address)).collect(),
        &[0, 1, 2],
    )
}

fn node(id: u64, state: NodeState, address: &str) -> (NodeId, NodeRecord) {
    let (address, zone, host) = (address.to_owned(), String::new(), String::new());
    let info = NodeInfo { address, roles: NodeRoles::ALL, zone, host, weight: 1 };
    (NodeId(id), NodeRecord { info, state })
}

fn build(nodes: Vec<(NodeId, NodeRecord)>, replicas: &[u64]) -> ClusterView {
    let placements = vec![PlacementState {
        group: PlacementGroup(0),
        epoch: PlacementEpoch(1),
        replicas: replicas.iter().copied().map(NodeId).collect(),
        target: Vec::new(),
        fenced: Vec::new(),
        copied: Vec::new(),
    }];
    ClusterView::new(Topology { version: 1, settings: ClusterSettings::default(), nodes, placements })
}
