//! Which nodes to ask about a further group, and in which order (scale 3). Pure.

use esker_types::{GroupId, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A node that did not help is asked last for this long, even if others name it as the leader.
const AVOIDED_FOR: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Contacts(BTreeMap<GroupId, Known>);

#[derive(Debug, Default)]
struct Known {
    holders: Vec<NodeId>,
    leader: Option<NodeId>,
    failed_at: BTreeMap<NodeId, Instant>,
}

impl Contacts {
    pub(super) fn set_holders(&mut self, group: GroupId, holders: Vec<NodeId>) {
        self.0.entry(group).or_default().holders = holders;
    }

    pub(super) fn leader(&self, group: GroupId) -> Option<NodeId> {
        self.0.get(&group)?.leader
    }

    pub(super) fn answered(&mut self, group: GroupId, leader: NodeId) {
        self.0.entry(group).or_default().leader = Some(leader);
    }

    pub(super) fn failed(&mut self, group: GroupId, node: NodeId, now: Instant) {
        let known = self.0.entry(group).or_default();
        known.failed_at.retain(|_, at| now.duration_since(*at) < AVOIDED_FOR);
        known.failed_at.insert(node, now);
    }

    /// The leader and the holders, or all of `members` if the holders are unknown.
    pub(super) fn order(
        &self,
        group: GroupId,
        members: &[(NodeId, String)],
        now: Instant,
    ) -> Vec<(NodeId, String)> {
        let none = Known::default();
        let Known { holders, leader, failed_at } = self.0.get(&group).unwrap_or(&none);
        let may_hold = |(node, _): &&(NodeId, String)| {
            holders.is_empty() || holders.contains(node) || *leader == Some(*node)
        };
        let mut order: Vec<_> = members.iter().filter(may_hold).cloned().collect();
        order.sort_by_key(|(node, _)| {
            let failed = failed_at.get(node).filter(|at| now.duration_since(**at) < AVOIDED_FOR);
            (failed.copied(), *leader != Some(*node), holders.iter().position(|holder| holder == node))
        });
        order
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // scale 3
    #[test]
    fn the_leader_is_asked_first_unless_it_has_just_failed() {
        let (group, now, mut contacts) = (GroupId(1), Instant::now(), Contacts::default());
        let members: Vec<_> = (1..=5).map(|node| (NodeId(node), String::new())).collect();
        let order = |contacts: &Contacts, now| {
            contacts.order(group, &members, now).into_iter().map(|(node, _)| node.0).collect::<Vec<_>>()
        };
        assert_eq!(order(&contacts, now), [1, 2, 3, 4, 5]);
        contacts.set_holders(group, [4, 2, 5].map(NodeId).to_vec());
        assert_eq!(order(&contacts, now), [4, 2, 5]);
        contacts.answered(group, NodeId(5));
        assert_eq!(order(&contacts, now), [5, 4, 2]);
        contacts.failed(group, NodeId(5), now);
        assert_eq!(order(&contacts, now), [4, 2, 5]);
        assert_eq!(order(&contacts, now + AVOIDED_FOR), [5, 4, 2]);
    }
}
