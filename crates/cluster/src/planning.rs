//! What should happen to nodes and placement groups, decided from the topology and from who answers. Pure.
//!
//! The leader's jobs carry these decisions out. Every other node makes them too, to show how much is left to move.

mod pending_moves;
#[cfg(test)]
mod tests;

pub use esker_durability::groups_wanted;
pub use pending_moves::pending_moves;

use crate::background::NodeLiveness;
use crate::topology::PlacementState;
use crate::view::ClusterView;
use esker_durability::room::Mark;
use esker_durability::{
    self as durability, Change, Domain, Eligibility, PlanNode, Reason, admit, batch, plan,
};
use esker_index::command::PlannedMove;
use esker_rpc::DiskState;
use esker_types::{Code, ErasureMode, NodeId, NodeRole, NodeState, majority};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;
use std::time::Duration;

/// A node that has been silent for this long gets no placement group: the move would not end.
const SILENT_TARGET: Duration = Duration::from_secs(10);

/// Whether a node answers; none if it was never asked.
pub type LivenessOf<'a> = dyn Fn(NodeId) -> Option<NodeLiveness> + 'a;

/// How long a node has been silent; none if it was never asked.
fn silent_for(liveness: &LivenessOf<'_>, node: NodeId) -> Option<Duration> {
    liveness(node).map(|liveness| liveness.silent_for)
}

/// Whether the node's disk takes no more blobs. Such a node is treated like one that is draining: it gets nothing, and
/// others copy what it has, from it too as long as it can be read.
fn is_retired(liveness: &LivenessOf<'_>, node: NodeId) -> bool {
    liveness(node).as_ref().is_some_and(is_drained)
}

/// Whether a node is drained without an operator: its disk is retired or has failed, or it is overdue.
pub fn is_drained(liveness: &NodeLiveness) -> bool {
    let is_retired = liveness.usage.as_ref().is_some_and(|usage| usage.disk == DiskState::Retired);
    is_retired || liveness.disk_failed || liveness.overdue
}

/// Whether the node is a `--disk` that has failed, or is overdue. Its drain is derived from this and never recorded, so it
/// ends when the node is back, and can't be confused with one that an operator asked for.
fn has_failed(liveness: &LivenessOf<'_>, node: NodeId) -> bool {
    liveness(node).is_some_and(|liveness| liveness.disk_failed || liveness.overdue)
}

/// Whether enough replicas are left to fence the group. Otherwise failed disks may have the only copy of a blob, and a
/// move would wait for them while it keeps other groups from moving.
fn can_fence(view: &ClusterView, state: &PlacementState, liveness: &LivenessOf<'_>) -> bool {
    let is_gone = |node| view.present(node).is_none();
    let left = state.replicas.iter().filter(|node| !is_gone(**node) && !has_failed(liveness, **node));
    left.count() >= state.fences_needed(is_gone)
}

/// The nodes of each placement group of a new cluster; empty if there is no storage node.
pub fn first_placement(
    view: &ClusterView,
    groups: NonZeroU16,
    liveness: &LivenessOf<'_>,
) -> Vec<Vec<NodeId>> {
    durability::first_placement(&plan_nodes(view, liveness, &|_| false), groups, view.settings().replicas)
}

/// How many storage nodes may be given blobs.
pub fn active_storage_nodes(view: &ClusterView, liveness: &LivenessOf<'_>) -> usize {
    plan_nodes(view, liveness, &|_| false)
        .iter()
        .filter(|node| node.eligibility == Eligibility::Stays)
        .count()
}

/// The moves to begin now, so that no node is in the targets of more than `moves_max` at the same time.
///
/// A move to a node that is gone, draining or out of room might never end, so it is replaced at once, whatever the limit. If
/// there is no other place, it no longer counts against the limit.
pub fn moves(view: &ClusterView, moves_max: usize, liveness: &LivenessOf<'_>) -> Vec<PlannedMove> {
    let Wanted { nodes, current, changes } = wanted(view, liveness);
    let mut changes = admit(&nodes, &current, changes);
    for change in &mut changes {
        // Without a substitute the planner keeps a node that is gone, but no new target may name one.
        change.target.retain(|node| keeps_data(view, *node));
    }
    let mut planned = Vec::new();
    let mut in_flight = BTreeMap::new();
    for (state, set) in view.placements().iter().zip(&current).filter(|(state, _)| state.moves()) {
        let change = changes.iter().find(|change| change.group == state.group);
        let target = &keeping_quorum(view, state, change.map_or(set, |change| &change.target), liveness);
        if can_finish(view, state, liveness) {
            in_flight.insert(state.group, state.target.clone());
        } else if !target.is_empty() && *target != state.target {
            in_flight.insert(state.group, target.clone());
            planned.push(PlannedMove { group: state.group, epoch: state.epoch, target: target.clone() });
        }
    }
    changes.retain(|change| {
        let state = &view.placements()[usize::from(change.group.0)];
        // A set does not shrink because a node is gone and there is none to take its place.
        !state.moves() && !change.target.is_empty() && !only_loses(view, state, &change.target)
    });
    for change in batch(&changes, &in_flight, moves_max) {
        let state = view.placement(change.group).expect("the plan is for the view's groups");
        planned.push(PlannedMove { group: change.group, epoch: state.epoch, target: change.target });
    }
    planned
}

/// A new target for a move, with nodes that have no room if it would otherwise lower the write quorum. Waiting for room is better
/// than acknowledging writes with fewer copies.
fn keeping_quorum(
    view: &ClusterView,
    state: &PlacementState,
    target: &[NodeId],
    liveness: &LivenessOf<'_>,
) -> Vec<NodeId> {
    let quorum = majority(state.replicas.len().min(view.settings().replicas.get().into()));
    if majority(target.len()) >= quorum {
        return target.to_vec();
    }
    let staying = plan_nodes(view, liveness, &|_| false)
        .into_iter()
        .filter(|node| node.eligibility == Eligibility::Stays);
    let mut others: Vec<NodeId> = staying.map(|node| node.id).collect();
    others.sort_by_key(|node| liveness(*node).is_some_and(|it| it.is_down()));
    let remaining: Vec<NodeId> =
        state.target.iter().copied().filter(|node| keeps_data(view, *node)).collect();
    let mut padded = if only_loses(view, state, target) && remaining.len() > target.len() {
        remaining.clone()
    } else {
        target.to_vec()
    };
    for node in remaining.into_iter().chain(others) {
        if majority(padded.len()) < quorum && !padded.contains(&node) {
            padded.push(node);
        }
    }
    // Another order would only begin the same move again.
    padded.sort_by_key(|node| state.target.iter().position(|old| old == node).unwrap_or(usize::MAX));
    padded
}

/// Whether a target leaves a group that has lost a node too small, and gives it no new one.
fn only_loses(view: &ClusterView, state: &PlacementState, target: &[NodeId]) -> bool {
    let old = &state.replicas;
    target.iter().all(|node| old.contains(node))
        && target.len() < old.len().min(usize::from(view.settings().replicas.get()))
        && !old.iter().all(|node| keeps_data(view, *node))
}

/// How many placement groups need another node, and find none with room. Zero while other moves may still make room.
pub fn groups_without_room(view: &ClusterView, liveness: &LivenessOf<'_>) -> usize {
    if view.placements().iter().any(|state| state.moves() && can_finish(view, state, liveness)) {
        return 0;
    }
    let Wanted { nodes, current, changes } = wanted(view, liveness);
    let urgent = changes.iter().filter(|change| change.reason <= Reason::Leaves).count();
    if admit(&nodes, &current, changes).is_empty() { urgent } else { 0 }
}

/// The changes that only a lack of room could keep from beginning, and what they were planned from.
struct Wanted {
    nodes: Vec<PlanNode>,
    current: Vec<Vec<NodeId>>,
    changes: Vec<Change>,
}

fn wanted(view: &ClusterView, liveness: &LivenessOf<'_>) -> Wanted {
    let answers = |node: &NodeId| silent_for(liveness, *node).is_none_or(|silent| silent < SILENT_TARGET);
    let nodes = measured_nodes(view, liveness, &|_| false);
    let current: Vec<Vec<NodeId>> =
        view.placements().iter().map(|state| reachable_set(view, state, liveness)).collect();
    let mut changes = plan(&nodes, &current, view.settings().replicas);
    changes.retain(|change| {
        let state = &view.placements()[usize::from(change.group.0)];
        if state.moves() {
            return !can_finish(view, state, liveness);
        }
        can_fence(view, state, liveness)
            && change.target.iter().filter(|node| !state.names(**node)).all(answers)
    });
    Wanted { nodes, current, changes }
}

/// Whether a placement group may name the node. The index refuses a command that names another one, and with it every
/// move that was planned beside.
fn keeps_data(view: &ClusterView, node: NodeId) -> bool {
    view.present(node).is_some_and(|record| record.info.roles.has(NodeRole::Storage))
}

/// Whether a move under way can finish: every target keeps data, and every node that has to copy is there to stay. A
/// draining node may be leaving because its disk is full, and then it never has everything; one whose disk is retired
/// takes nothing more.
fn can_finish(view: &ClusterView, state: &PlacementState, liveness: &LivenessOf<'_>) -> bool {
    let stays = |node| view.node(node).is_some_and(|record| record.state == NodeState::Active);
    let can_copy = |node| (state.replicas.contains(&node) || stays(node)) && !is_retired(liveness, node);
    state.target.iter().all(|node| keeps_data(view, *node))
        && state.copiers().all(can_copy)
        && !state.copiers().any(|node| is_out_of_room(state, node, liveness))
}

/// Whether a node that has yet to copy a group has only its clients' last room left, or none in its blob index.
fn is_out_of_room(state: &PlacementState, node: NodeId, liveness: &LivenessOf<'_>) -> bool {
    let is_out = |it: NodeLiveness| {
        it.is_index_full() || it.room().is_some_and(|room| room.is_well_below(Mark::Clients))
    };
    !state.copied.contains(&node) && liveness(node).is_some_and(is_out)
}

/// The nodes that a group has, or will have after its move. Nodes of the target that are gone, or can't take its blobs, are
/// replaced by current replicas, as far as there are any.
fn reachable_set(view: &ClusterView, state: &PlacementState, liveness: &LivenessOf<'_>) -> Vec<NodeId> {
    let set = final_set(state);
    if !state.moves() {
        return set;
    }
    let spare = state.replicas.iter().filter(|node| keeps_data(view, **node) && !set.contains(node));
    let mut spare = spare.copied();
    let reachable = |node: &NodeId| match *node {
        node if !keeps_data(view, node) => spare.next(),
        node if state.replicas.contains(&node) => Some(node),
        node if is_out_of_room(state, node, liveness) => spare.next(),
        // The plan's substitute may have no room, and the move would then never end.
        node if is_retired(liveness, node) => spare.next().or(Some(node)),
        node => Some(node),
    };
    set.iter().filter_map(reachable).collect()
}

/// The storage nodes that have been silent for `lost_after`. None while most are silent: then this node is probably the
/// one that is cut off.
pub fn long_silent(view: &ClusterView, lost_after: Duration, liveness: &LivenessOf<'_>) -> BTreeSet<NodeId> {
    let all = view.storage_nodes();
    let answers = |node: &&NodeId| silent_for(liveness, **node).is_some_and(|silent| silent.is_zero());
    if all.iter().filter(answers).count() < majority(all.len()) {
        return BTreeSet::new();
    }
    all.into_iter()
        .filter(|node| silent_for(liveness, *node).is_some_and(|silent| silent >= lost_after))
        .collect()
}

/// A node that has been silent for too long, if others can take its place. One at a time, because each loss changes
/// which other nodes can be spared.
///
/// None that is among the `needed`, which stripes name or may depend on (erasure 21). And none whose return
/// may be needed: if the replicas that answer, less those that lack data after losing a disk, are too few to have every
/// blob of a group, the silent node may have the only copy of some, and once it is lost it can't come back. Operators
/// may know better and decide.
pub fn lost_node(
    view: &ClusterView,
    lost_after: Duration,
    liveness: &LivenessOf<'_>,
    needed: &BTreeSet<NodeId>,
) -> Option<NodeId> {
    let silent = long_silent(view, lost_after, liveness);
    let answers = |node: &NodeId| silent_for(liveness, *node).is_some_and(|silent| silent.is_zero());
    let has_all =
        |node: &NodeId| answers(node) && !liveness(*node).is_some_and(|liveness| liveness.lacks_data());
    let can_be_spared = |node: NodeId| {
        view.placements().iter().filter(|state| state.replicas.contains(&node)).all(|state| {
            let others = state.replicas.iter().filter(|other| **other != node && has_all(other));
            others.count() >= state.fences_needed(|_| false)
        })
    };
    let mut candidates = replaceable(view, &silent, liveness).into_iter();
    candidates
        .find(|(node, fits)| *fits && !needed.contains(node) && can_be_spared(*node))
        .map(|(node, _)| node)
}

/// The `silent` nodes whose places others could take if they had more room. They are not lost but overdue: their groups are
/// rebuilt as far as they fit, and they may return.
pub fn awaiting_room(
    view: &ClusterView,
    silent: &BTreeSet<NodeId>,
    liveness: &LivenessOf<'_>,
) -> Vec<NodeId> {
    replaceable(view, silent, liveness).into_iter().filter(|(_, fits)| !fits).map(|(node, _)| node).collect()
}

/// The `silent` nodes whose places others can take, and whether there is room for all groups of each.
fn replaceable(
    view: &ClusterView,
    silent: &BTreeSet<NodeId>,
    liveness: &LivenessOf<'_>,
) -> Vec<(NodeId, bool)> {
    let current: Vec<Vec<NodeId>> = view.placements().iter().map(final_set).collect();
    let named_after = |changes: &[Change]| -> BTreeSet<NodeId> {
        let mut sets = current.clone();
        for change in changes {
            sets[usize::from(change.group.0)].clone_from(&change.target);
        }
        sets.into_iter().flatten().collect()
    };
    // A node that is silent itself can't take another one's place.
    let nodes = measured_nodes(view, liveness, &|node| silent.contains(&node));
    let changes = plan(&nodes, &current, view.settings().replicas);
    let irreplaceable = named_after(&changes);
    let remaining = named_after(&admit(&nodes, &current, changes));
    silent.difference(&irreplaceable).map(|node| (*node, !remaining.contains(node))).collect()
}

/// The code that stripes of the code `old` are recoded to, before rule 3 narrows it; none if they stay as they are.
///
/// Coded blobs never return to replicas (erasure 15). So where `auto` has come to mean replicas, stripes that no longer
/// fit become 1+2, which is three copies.
pub fn successor(view: &ClusterView, old: Code) -> Option<Code> {
    view.code().or_else(|| {
        let (topology, copies) = (view.stripe_topology(|_| false), Code::new(1, 2).ok()?);
        let is_auto = view.erasure().settings.mode == ErasureMode::Auto;
        (is_auto && topology.shares(old).is_err() && topology.shares(copies).is_ok()).then_some(copies)
    })
}

/// The nodes that a group has, or will have after its move.
fn final_set(state: &PlacementState) -> Vec<NodeId> {
    if state.moves() { state.target.clone() } else { state.replicas.clone() }
}

/// The nodes as the planner sees them. Those for which `gone` is true are gone, whatever the topology says.
fn plan_nodes(view: &ClusterView, liveness: &LivenessOf<'_>, gone: &dyn Fn(NodeId) -> bool) -> Vec<PlanNode> {
    let mut nodes = Vec::new();
    for (id, record) in view.nodes() {
        let keeps_data = record.info.roles.has(NodeRole::Storage);
        let eligibility = match record.state {
            NodeState::Lost | NodeState::Removed => Eligibility::Gone,
            _ if gone(*id) => Eligibility::Gone,
            NodeState::Active if keeps_data && !is_retired(liveness, *id) => Eligibility::Stays,
            NodeState::Active | NodeState::Draining => Eligibility::Leaves,
        };
        nodes.push(PlanNode {
            id: *id,
            weight: record.info.weight.max(1),
            domain: Domain { zone: record.info.zone.clone(), host: record.info.host.clone() },
            eligibility,
            room: None,
        });
    }
    nodes
}

/// The same nodes as [`plan_nodes`], with their room.
fn measured_nodes(
    view: &ClusterView,
    liveness: &LivenessOf<'_>,
    gone: &dyn Fn(NodeId) -> bool,
) -> Vec<PlanNode> {
    let rooms = crate::room::for_groups(view, liveness);
    let nodes = plan_nodes(view, liveness, gone).into_iter();
    nodes.map(|node| PlanNode { room: rooms.get(&node.id).copied(), ..node }).collect()
}

/// Whether no placement group names the node, so that it can be removed.
pub fn holds_no_placement(view: &ClusterView, node: NodeId) -> bool {
    view.groups_with(node).next().is_none()
}
