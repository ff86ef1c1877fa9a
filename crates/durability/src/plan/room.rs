//! Room in whole placement groups: plans that keep nodes above their marks, and which of their moves can begin.
//!
//! A plan may still name a node without room, if a set has nowhere else to go or the node has to give up another group first.
//! Such a move is not [admitted](admit), so it waits without holding up any other.

use super::layout::{At, Crowding, Layout};
use super::{Change, Eligibility, PlanNode, Reason, chain};
use crate::room::{Mark, Room};
use esker_types::{NodeId, majority};
use std::cell::RefCell;
use std::collections::BTreeSet;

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
    /// Those that it had left, and whose blobs it had yet to delete.
    pub unswept: usize,
    /// Whether it takes no blobs whatever its room, because its blob index is full.
    pub is_closed: bool,
    /// The mean size of a group, or more.
    pub group_bytes: u64,
    /// The mean size of a blob.
    pub blob_bytes: u64,
}

impl GroupRoom {
    /// How many groups it can have in all, and be at a mark.
    pub(super) fn limit(self, mark: Mark) -> u64 {
        self.limit_within(self.room.above(mark), self.room.gap_bytes())
    }

    /// How many it can have without falling well below [`Mark::Clients`], where it stops copying.
    fn emergency_limit(self) -> u64 {
        self.limit_within(self.room.above(Mark::Clients) + i128::from(self.room.gap_bytes()), 0)
    }

    fn limit_within(self, above: i128, gap_bytes: u64) -> u64 {
        // Groups of a few large blobs differ so much that one could take the node across the gap, and be sent back.
        let excess = DEVIATIONS * (u128::from(self.group_bytes) * u128::from(self.blob_bytes)).isqrt();
        let caution = excess.saturating_sub(gap_bytes.into()).cast_signed();
        let more = (above - caution).max(above.min(0)).div_euclid(self.group_bytes.max(1).into());
        let more = if self.is_closed { more.min(0) } else { more };
        u64::try_from((self.held as i128 + more).max(0)).unwrap_or(u64::MAX)
    }
}

/// Takes groups from nodes that have too many for a mark, as far as others can have them. Nodes take turns, so that all get
/// some of the room that there is.
pub(super) fn relieve(layout: &mut Layout, origin: &[Vec<At>], mark: Mark) {
    let mut donors: Vec<At> = layout.staying().filter(|at| layout.overflows(*at, mark)).collect();
    while !donors.is_empty() && layout.staying().any(|at| layout.has_room(at, mark)) {
        // A search from a node that a failed search has reached would fail too.
        let mut stuck: BTreeSet<At> = BTreeSet::new();
        donors.retain(|donor| {
            if stuck.contains(donor) {
                return false;
            }
            let reached = RefCell::new(Vec::new());
            let ends = |to: At| {
                reached.borrow_mut().push(to);
                layout.has_room(to, mark)
            };
            let chain = chain::shortest(layout, *donor, origin, 1, |_| true, ends);
            if chain.is_none() {
                stuck.extend(reached.into_inner());
            }
            chain.is_some_and(|chain| chain::apply(layout, &chain)) && layout.overflows(*donor, mark)
        });
    }
}

/// The changes for which there is room now, the most urgent first. One that has room on only some of its new nodes goes to those.
/// `nodes` and `current` are what the changes were planned from.
///
/// A group without a quorum takes no uploads, so its rebuild goes first and may use some of the clients' room.
pub fn admit(nodes: &[PlanNode], current: &[Vec<NodeId>], mut changes: Vec<Change>) -> Vec<Change> {
    let layout = Layout::new(nodes, current);
    let set_of = |group: u16| &layout.sets()[usize::from(group)];
    let survivors = |group: u16| set_of(group).iter().filter(|at| survives(&layout, **at)).count();
    let is_emergency = |change: &Change| {
        change.reason <= Reason::Leaves && survivors(change.group.0) < majority(set_of(change.group.0).len())
    };
    let mut taken = vec![0_usize; layout.node_count()];
    changes.sort_by_cached_key(|it| (!is_emergency(it), it.reason, survivors(it.group.0), it.group));
    changes.retain_mut(|change| {
        let (old, is_urgent) = (set_of(change.group.0), is_emergency(change));
        let limit = |it: GroupRoom| if is_urgent { it.emergency_limit() } else { it.limit(Mark::Clients) };
        let has_room =
            |at: At| layout.room(at).is_none_or(|it| limit(it) > (it.held + it.arriving + taken[at]) as u64);
        let planned: Vec<At> = change.target.iter().map(|id| layout.at(*id)).collect();
        let Some(target) = trimmed(&layout, old, &planned, has_room) else { return false };
        target.iter().filter(|at| !old.contains(at)).for_each(|at| taken[*at] += 1);
        change.target = target.into_iter().map(|at| layout.id(at)).collect();
        true
    });
    changes
}

/// Whether a node still serves its replicas. One that leaves and tells no room has failed or is silent.
fn survives(layout: &Layout, at: At) -> bool {
    match layout.eligibility(at) {
        Eligibility::Stays => true,
        Eligibility::Leaves => layout.room(at).is_some(),
        Eligibility::Gone => false,
    }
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
