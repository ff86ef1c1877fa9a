//! Room in whole placement groups: plans that keep nodes above their marks, and which of their moves can begin.
//!
//! A plan may still name a node without room, if a set has nowhere else to go or the node has to give up another group first.
//! Such a move is not [admitted](admit), so it waits without holding up any other.

use super::layout::{At, Crowding, Layout};
use super::{Change, PlanNode, chain};
use crate::room::{Mark, Room};
use esker_types::NodeId;

/// Hardly any group exceeds the mean by more than so many standard deviations.
const DEVIATIONS: u128 = 4;

/// A node's room, and what it takes to count it in placement groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupRoom {
    /// As it was measured.
    pub room: Room,
    /// The groups whose blobs it had then.
    pub held: usize,
    /// Those that it was still copying.
    pub arriving: usize,
    /// The mean size of a group, or more.
    pub group_bytes: u64,
    /// The mean size of a blob.
    pub blob_bytes: u64,
}

impl GroupRoom {
    /// How many groups it can have in all, and be at a mark.
    pub(super) fn limit(self, mark: Mark) -> u64 {
        // Groups of a few large blobs differ so much that one could take the node across the gap, and be sent back.
        let excess = DEVIATIONS * (u128::from(self.group_bytes) * u128::from(self.blob_bytes)).isqrt();
        let caution = excess.saturating_sub(self.room.gap_bytes().into()).cast_signed();
        let above = self.room.above(mark);
        let more = (above - caution).max(above.min(0)).div_euclid(self.group_bytes.max(1).into());
        u64::try_from((self.held as i128 + more).max(0)).unwrap_or(u64::MAX)
    }
}

/// Takes groups from nodes that have too many for a mark, as far as others can have them. Nodes take turns, so that all get
/// some of the room that there is.
pub(super) fn relieve(layout: &mut Layout, origin: &[Vec<At>], mark: Mark) {
    let mut donors: Vec<At> = layout.staying().filter(|at| layout.overflows(*at, mark)).collect();
    while !donors.is_empty() && layout.staying().any(|at| layout.has_room(at, mark)) {
        donors.retain(|donor| {
            let chain = chain::shortest(layout, *donor, origin, 1, |_| true, |to| layout.has_room(to, mark));
            chain.is_some_and(|chain| chain::apply(layout, &chain)) && layout.overflows(*donor, mark)
        });
    }
}

/// The changes for which there is room now, the most urgent first. One that has room on only some of its new nodes goes to those.
/// `nodes` and `current` are what the changes were planned from.
pub fn admit(nodes: &[PlanNode], current: &[Vec<NodeId>], mut changes: Vec<Change>) -> Vec<Change> {
    let layout = Layout::new(nodes, current);
    let vacancies = |it: GroupRoom| it.limit(Mark::Clients).saturating_sub((it.held + it.arriving) as u64);
    let mut left: Vec<u64> =
        (0..layout.node_count()).map(|at| layout.room(at).map_or(u64::MAX, vacancies)).collect();
    changes.sort_by_key(|change| (change.reason, change.group));
    changes.retain_mut(|change| {
        let old = &layout.sets()[usize::from(change.group.0)];
        let planned: Vec<At> = change.target.iter().map(|id| layout.at(*id)).collect();
        let Some(target) = trimmed(&layout, old, &planned, |at| left[at] > 0) else { return false };
        target.iter().filter(|at| !old.contains(at)).for_each(|at| left[*at] -= 1);
        change.target = target.into_iter().map(|at| layout.id(at)).collect();
        true
    });
    changes
}

/// A planned set in which old nodes stand in for new ones without room. None if that is no improvement.
fn trimmed(layout: &Layout, old: &[At], planned: &[At], has_room: impl Fn(At) -> bool) -> Option<Vec<At>> {
    let mut target = Vec::new();
    for (place, at) in planned.iter().copied().enumerate() {
        let departing = old.iter().copied().filter(|at| !planned.contains(at) && !target.contains(at));
        let stand_in = departing.min_by_key(|at| (layout.eligibility(*at), old.get(place) != Some(at)));
        target.extend(if old.contains(&at) || has_room(at) { Some(at) } else { stand_in });
    }
    let crowding = |set: &[At]| -> Crowding {
        let pairs = (0..set.len()).map(|place| layout.crowding(set[place], set[..place].iter().copied()));
        pairs.fold((0, 0), |sum, more| (sum.0 + more.0, sum.1 + more.1))
    };
    let is_same = target.len() == old.len() && target.iter().all(|at| old.contains(at));
    (!is_same && crowding(&target) <= crowding(old).max(crowding(planned))).then_some(target)
}
