//! Polling the further groups in turn, so that a node's idle traffic hardly grows with their number (scale 10).

use esker_types::GroupId;

/// Every group is polled at least once in so many rounds.
const ROUNDS_MAX: usize = 300;
/// A round polls at least so many.
const GROUPS_MIN: usize = 2;

/// Whose turn it is.
#[derive(Debug, Default)]
pub struct Turns {
    next: usize,
}

impl Turns {
    /// The groups of the next round: group 0, those that are `urgent`, and some of the others.
    pub fn next(&mut self, groups: &[GroupId], urgent: impl Fn(GroupId) -> bool) -> Vec<GroupId> {
        self.next_within(ROUNDS_MAX, groups, urgent)
    }

    /// The same, but every group has its turn within so many rounds.
    pub fn next_within(
        &mut self,
        rounds: usize,
        groups: &[GroupId],
        urgent: impl Fn(GroupId) -> bool,
    ) -> Vec<GroupId> {
        let (count, first) = (groups.len().div_ceil(rounds).max(GROUPS_MIN), self.next % groups.len().max(1));
        self.next = first + count;
        let has_turn = |at: usize| (at + groups.len() - first) % groups.len() < count;
        let due = groups
            .iter()
            .enumerate()
            .filter(|(at, group)| **group == GroupId::DIRECTORY || has_turn(*at) || urgent(**group));
        due.map(|(_, group)| *group).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    // scale 10
    #[test]
    fn every_group_has_its_turn_and_an_urgent_one_never_waits() {
        for count in [1, 2, 3, 16, 17, 500, 2049] {
            let (groups, mut turns): (Vec<_>, _) = ((0..count).map(GroupId).collect(), Turns::default());
            let (urgent, mut polled) = (GroupId(count - 1), BTreeSet::new());
            for _ in 0..ROUNDS_MAX {
                let round = turns.next(&groups, |group| group == urgent);
                assert!(round.contains(&GroupId::DIRECTORY) && round.contains(&urgent));
                assert!(round.len() <= groups.len() / ROUNDS_MAX + 4, "{round:?}");
                polled.extend(round);
            }
            assert_eq!(polled.len(), groups.len());
        }
    }
}
