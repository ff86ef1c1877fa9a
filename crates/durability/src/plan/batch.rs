//! Which moves to begin now: few for each node at a time, so that data arrives in whole groups and clients keep their share
//! of the disks, while a large cluster heals on many nodes at once.

use super::{Change, Reason};
use esker_types::{NodeId, PlacementGroup};
use std::collections::BTreeMap;

/// The changes to begin, the most urgent first, so that no node is in the targets of more than `max` moves. `in_flight` has the
/// targets of the moves under way.
///
/// A group that moves already goes on as it does, unless a node that it moves to is gone: waiting would be
/// in vain then, so its move is replaced by another one, whatever `max` says.
pub fn batch(plan: &[Change], in_flight: &BTreeMap<PlacementGroup, Vec<NodeId>>, max: usize) -> Vec<Change> {
    let mut moves: BTreeMap<NodeId, usize> = BTreeMap::new();
    in_flight.values().flatten().for_each(|node| *moves.entry(*node).or_default() += 1);
    let mut by_urgency: Vec<&Change> = plan.iter().collect();
    // Changes with the same reason keep the order in which they were admitted.
    by_urgency.sort_by_key(|change| change.reason);
    by_urgency.retain(|change| {
        if in_flight.contains_key(&change.group) {
            return change.reason == Reason::Gone;
        }
        let begins = change.target.iter().all(|node| moves.get(node).copied().unwrap_or(0) < max);
        if begins {
            change.target.iter().for_each(|node| *moves.entry(*node).or_default() += 1);
        }
        begins
    });
    by_urgency.into_iter().cloned().collect()
}
