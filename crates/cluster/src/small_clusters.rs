//! Small clusters for unit tests.

use crate::topology::Topology;
use crate::view::ClusterView;
use esker_rpc::testing::sample;
use esker_types::NodeState;

/// Nodes 1, 2, 3, … in these states, and placement groups, each given as `(replicas, target)`.
pub(crate) fn view(states: &[NodeState], groups: &[(&[u64], &[u64])]) -> ClusterView {
    ClusterView::new(topology(states, groups))
}

/// The same as a topology.
pub(crate) fn topology(states: &[NodeState], groups: &[(&[u64], &[u64])]) -> Topology {
    let node = |(id, state): (u64, &NodeState)| sample::node(id, *state, &format!("{id}:1"), &id.to_string());
    let placements =
        (0..).zip(groups).map(|(group, (replicas, target))| sample::placement(group, 7, replicas, target));
    sample::topology((1..).zip(states).map(node), placements)
}
