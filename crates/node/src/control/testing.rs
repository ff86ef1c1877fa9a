//! Small clusters and other helpers for unit tests.

use esker_client::api::cluster::findings::Finding;
use esker_cluster::ClusterView;
use esker_cluster::topology::NodeRecord;
use esker_rpc::testing::sample;
use esker_types::{NodeId, NodeState};

/// Nodes in these states, all at the address `a:1`. The `replicas` have the only placement group.
pub(super) fn view(nodes: &[(u64, NodeState)], replicas: &[u64]) -> ClusterView {
    build(nodes.iter().map(|(id, state)| sample::node(*id, *state, "a:1", "")), replicas)
}

/// Active nodes 0, 1, 2, … at these addresses. The first three have the only placement group.
pub(super) fn view_at(addresses: &[&str]) -> ClusterView {
    let nodes = (0..).zip(addresses).map(|(id, address)| sample::node(id, NodeState::Active, address, ""));
    build(nodes, &[0, 1, 2])
}

/// What the findings say.
pub(super) fn texts(findings: impl IntoIterator<Item = Finding>) -> Vec<String> {
    findings.into_iter().map(|finding| finding.text).collect()
}

fn build(nodes: impl Iterator<Item = (NodeId, NodeRecord)>, replicas: &[u64]) -> ClusterView {
    ClusterView::new(sample::topology(nodes, [sample::placement(0, 1, replicas, &[])]))
}
