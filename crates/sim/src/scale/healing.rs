//! What a cluster does when nodes are down, lost or new.

use super::cluster::LargeCluster;
use super::costs::{GARBAGE_LIMIT, Request, garbage, send};
use esker_index::command::SetNodeState;
use esker_index::query::Topology;
use esker_types::{NodeId, NodeState};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The last nodes are the ones that fail.
const DOWN: usize = 3;
/// A node has started and carried out its deletions within this.
const RETURN_PAUSE: Duration = Duration::from_secs(5);
/// Sets of keys that the costs were not counted with.
const DELETED_KEYS: u32 = 3;
const KEPT_KEYS: u32 = 4;

#[derive(Debug)]
pub(super) struct Healing {
    pub(super) placement_groups: usize,
    /// How far the fullest or the emptiest node is from the mean, as a part of it, by their placement groups.
    pub(super) imbalance: f64,
    /// Whether garbage was reclaimed while three nodes were down.
    pub(super) frees_garbage: bool,
    /// The nodes that had replicas of a lost node's data, and those that took it over.
    pub(super) sources: usize,
    pub(super) targets: usize,
    /// How long that took. There is little data, so this is the time of planning and of the protocol.
    pub(super) rebuild: Duration,
    /// The replicas that moved because of a new node, over its share.
    pub(super) moved: f64,
}

pub(super) fn observe(cluster: &mut LargeCluster) -> Result<Healing, String> {
    cluster.show_progress("healing");
    let frees_garbage = collect_with_nodes_down(cluster)?;
    send(cluster, Request::PutBlob, KEPT_KEYS)?;

    let whole = cluster.topology();
    let lost = cluster.kill(cluster.len() - 1);
    cluster.propose(SetNodeState { node: lost, state: NodeState::Lost }.into())?;
    let rebuild = cluster.settle()?;
    let rebuilt = cluster.topology();
    let shared = whole.placements.iter().filter(|state| state.names(lost)).flat_map(|state| &state.replicas);
    let sources = shared.filter(|node| **node != lost).collect::<BTreeSet<_>>().len();
    let targets = arrivals(&whole, &rebuilt).collect::<BTreeSet<_>>().len();
    send(cluster, Request::GetBlob, KEPT_KEYS)?;

    let new = cluster.add_node(None)?;
    cluster.settle()?;
    let grown = cluster.topology();
    let mut held: BTreeMap<NodeId, f64> = [(new, 0.0)].into();
    for node in grown.placements.iter().flat_map(|state| &state.replicas) {
        *held.entry(*node).or_default() += 1.0;
    }
    let share = held.values().sum::<f64>() / held.len() as f64;
    Ok(Healing {
        placement_groups: grown.placements.len(),
        imbalance: held.values().map(|held| (held / share - 1.0).abs()).fold(0.0, f64::max),
        frees_garbage,
        sources,
        targets,
        rebuild,
        moved: arrivals(&rebuilt, &grown).count() as f64 / share,
    })
}

/// Returns whether the garbage went while nodes were down. Either way none of its blobs may be left once they are back.
fn collect_with_nodes_down(cluster: &mut LargeCluster) -> Result<bool, String> {
    send(cluster, Request::PutBlob, DELETED_KEYS)?;
    send(cluster, Request::DeleteBlob, DELETED_KEYS)?;
    let down = cluster.len() - DOWN..cluster.len();
    for at in down.clone() {
        cluster.kill(at);
    }
    let is_freed = cluster.within(GARBAGE_LIMIT, |cluster| garbage(cluster) == 0)?;
    // Nodes that return together may copy garbage from one another, which only the orphan sweep removes, a day later.
    for at in down {
        cluster.restart(at);
        cluster.pass(RETURN_PAUSE)?;
    }
    cluster.until(GARBAGE_LIMIT, "the garbage is collected", |cluster| {
        cluster.all_serve() && garbage(cluster) == 0
    })?;
    let end = cluster.elapsed() + GARBAGE_LIMIT;
    loop {
        let usages = cluster.on_all(async |_, access| {
            access.storage.expect("every node stores data").usage().await.map_err(|error| error.to_string())
        })?;
        match usages.iter().map(|usage| usage.blobs).sum::<u64>() {
            0 => break,
            left if cluster.elapsed() > end => {
                return Err(format!("{left} blobs of deleted objects are left"));
            }
            _ => {}
        }
    }
    // Until every node has noticed that the others are back.
    cluster.pass(Duration::from_secs(10))?;
    Ok(is_freed)
}

/// A node for each replica that is somewhere else than before.
fn arrivals<'a>(before: &'a Topology, after: &'a Topology) -> impl Iterator<Item = NodeId> + 'a {
    let groups = before.placements.iter().zip(&after.placements);
    groups.flat_map(|(before, after)| after.replicas.iter().copied().filter(|node| !before.names(*node)))
}
