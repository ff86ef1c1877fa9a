//! Plans which nodes keep which blobs: the first placement of a cluster, and its changes as nodes come and go.
//!
//! One node plans the placement and commits it, and all others read it. So there need be no formula that every node can
//! evaluate, and the plan balances exactly instead of by chance. Its goals, the most important first: each set has as many
//! nodes as it should; they are in different zones and on different hosts as far as possible; every node keeps some room; no node
//! is fuller, for its weight, than necessary; and no more data moves than that takes.

mod balance;
mod batch;
mod chain;
mod fill;
mod layout;
mod room;

use crate::room::Mark;
use esker_types::{NodeId, PlacementGroup};
use layout::Layout;
use std::num::{NonZeroU8, NonZeroU16};

pub use batch::batch;
pub use room::{GroupRoom, admit};

/// What fails together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Domain {
    /// A data centre, room or rack; empty if the operator names none.
    pub zone: String,
    /// The machine, within its zone. Nodes of one machine share its fate.
    pub host: String,
}

/// What a plan may do with a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Eligibility {
    /// It may have any blob.
    Stays,
    /// It should have no blobs, but keeps those it has until others have copied them.
    Leaves,
    /// It is lost: others must copy what it had from its peers.
    Gone,
}

/// A storage node, as the planner sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanNode {
    /// The node. All its disks together are one replica at most.
    pub id: NodeId,
    /// Its share of the data relative to other nodes, at least 1.
    pub weight: u32,
    /// Where it is.
    pub domain: Domain,
    /// What may be done with it.
    pub eligibility: Eligibility,
    /// Its room. None if that is not known, which counts as enough.
    pub room: Option<GroupRoom>,
}

/// Why a group's nodes should change, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// One of them is gone.
    Gone,
    /// There are too few of them.
    Grows,
    /// One of them leaves.
    Leaves,
    /// There are too many of them.
    Shrinks,
    /// They are spread or filled unevenly.
    Balances,
}

/// A group whose nodes should change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The group.
    pub group: PlacementGroup,
    /// The nodes that should have its blobs. Those that had them keep their places.
    pub target: Vec<NodeId>,
    /// Why.
    pub reason: Reason,
}

/// How many placement groups a cluster of so many storage nodes should have: the smallest power of two with at least `per_node`
/// for each, so that all groups are equally large (scale 16).
pub fn groups_wanted(nodes: usize, per_node: usize) -> u16 {
    let least = u16::try_from(nodes.saturating_mul(per_node)).unwrap_or(u16::MAX);
    least.clamp(PlacementGroup::BASE, PlacementGroup::COUNT_MAX).next_power_of_two()
}

/// The placement of a cluster's first data: the nodes of each group. Empty if no node stays.
pub fn first_placement(nodes: &[PlanNode], groups: NonZeroU16, replicas: NonZeroU8) -> Vec<Vec<NodeId>> {
    if nodes.iter().all(|node| node.eligibility != Eligibility::Stays) {
        return Vec::new();
    }
    let empty = vec![Vec::new(); usize::from(groups.get())];
    let mut layout = Layout::new(nodes, &empty);
    settle(&mut layout, usize::from(replicas.get()));
    layout.ids()
}

/// The groups whose nodes should change, in order. `current` has the nodes of each group: for one that moves already,
/// those that it moves to. A node that `nodes` does not name is gone.
///
/// A set never shrinks because a node leaves or is gone: without a substitute the node stays in it. It has fewer nodes
/// than `replicas` only if there are no more. Planning again once all of it is done gives nothing.
///
/// # Panics
/// If there are more than 65,536 groups.
pub fn plan(nodes: &[PlanNode], current: &[Vec<NodeId>], replicas: NonZeroU8) -> Vec<Change> {
    let mut layout = Layout::new(nodes, current);
    settle(&mut layout, usize::from(replicas.get()));
    let changed = layout.ids().into_iter().zip(current).enumerate().filter(|(_, (new, old))| new != *old);
    let changes = changed.map(|(group, (target, old))| Change {
        group: PlacementGroup(u16::try_from(group).expect("there are at most 65,536 groups")),
        reason: layout.reason(old, &target),
        target,
    });
    changes.collect()
}

/// Changes the layout until nothing can be made better. A pass counts what it moves from where it began, so that one
/// may still find what an earlier one, which began elsewhere, did not look for.
fn settle(layout: &mut Layout, replicas: usize) {
    loop {
        let origin = layout.sets().to_vec();
        fill::fill(layout, replicas);
        balance::spread(layout, &origin);
        for mark in Mark::BOTH {
            room::relieve(layout, &origin, mark);
        }
        balance::level(layout, &origin);
        balance::economize(layout, &origin);
        if layout.sets() == origin {
            return;
        }
    }
}
