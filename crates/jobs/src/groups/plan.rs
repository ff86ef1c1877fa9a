//! The next change of the further groups. Pure.
//!
//! Every move lowers the crowding of a group, or else evens out the nodes' replicas, or else their leads, so planning ends.

use esker_index::command::{ChangeGroup, GroupChange};
use esker_index::query::Groups;
use esker_index::records::{GroupCount, GroupEntry, GroupPhase};
use esker_types::{GroupId, NodeId};
use std::collections::BTreeMap;

/// `auto` keeps one group up to so many metadata processes, and then has two for each.
const AUTO_PROCESSES_MAX: usize = 5;
/// Most groups that are founded at a time.
const FOUNDING_MAX: usize = 8;
/// Nothing is moved for balance while so many groups move.
const MOVING_MAX: usize = 2;

/// A node that may keep replicas.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) id: NodeId,
    /// Its zone and its host; empty if unknown.
    pub(super) domain: [String; 2],
    /// One that is down keeps its seats, and gets no others.
    pub(super) is_up: bool,
}

pub(super) struct Planner<'a> {
    nodes: BTreeMap<NodeId, &'a Candidate>,
    groups: &'a Groups,
    voters: usize,
    /// How many metadata nodes the cluster has, including those that are draining, overdue or failed.
    members: usize,
    /// How many groups each node should vote in, and lead.
    seats: BTreeMap<NodeId, usize>,
    leads: BTreeMap<NodeId, usize>,
}

impl<'a> Planner<'a> {
    pub(super) fn new(nodes: &'a [Candidate], members: usize, groups: &'a Groups, voters: usize) -> Self {
        let (mut seats, mut leads) = (BTreeMap::new(), BTreeMap::new());
        for (_, entry) in &groups.further {
            entry.wanted.iter().for_each(|node| *seats.entry(*node).or_default() += 1);
            entry.wanted.iter().take(1).for_each(|node| *leads.entry(*node).or_default() += 1);
        }
        let nodes = nodes.iter().map(|node| (node.id, node)).collect();
        Planner { nodes, groups, voters, members, seats, leads }
    }

    /// The most urgent change, if any is needed and possible.
    pub(super) fn next(&self, processes: usize) -> Option<ChangeGroup> {
        let is_moving = |entry: &GroupEntry| {
            entry.is_open() && (!entry.has_wanted_voters() || entry.holders != entry.voters)
        };
        let may_move = self.entries().filter(|entry| is_moving(entry)).count() < MOVING_MAX;
        self.first(|entry| self.repair(entry))
            .or_else(|| self.found(processes))
            .or_else(|| self.first(|entry| (may_move && !is_moving(entry)).then(|| self.move_seat(entry))?))
            .or_else(|| self.first(|entry| self.move_lead(entry)))
    }

    fn entries(&self) -> impl Iterator<Item = &GroupEntry> {
        self.groups
            .further
            .iter()
            .map(|(_, entry)| entry)
            .filter(|entry| entry.phase != GroupPhase::Abandoned)
    }

    fn first(&self, change: impl Fn(&GroupEntry) -> Option<GroupChange>) -> Option<ChangeGroup> {
        let mut existing =
            self.groups.further.iter().filter(|(_, entry)| entry.phase != GroupPhase::Abandoned);
        existing.find_map(|(group, entry)| {
            Some(ChangeGroup { group: *group, epoch: entry.epoch, change: change(entry)? })
        })
    }

    fn seats_of(&self, node: NodeId) -> usize {
        self.seats.get(&node).copied().unwrap_or(0)
    }

    fn leads_of(&self, node: NodeId) -> usize {
        self.leads.get(&node).copied().unwrap_or(0)
    }

    fn up(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.values().filter(|node| node.is_up).map(|node| node.id)
    }

    /// As in group 0: an odd number, or both of two nodes.
    fn size(&self, nodes: usize) -> usize {
        match nodes.min(self.voters) {
            even @ 3.. if even.is_multiple_of(2) => even - 1,
            size => size,
        }
    }

    /// How many of `others` share a node's zone, and its host.
    fn neighbours(&self, node: NodeId, others: &[NodeId]) -> [usize; 2] {
        let place = |node: &NodeId, level: usize| {
            self.nodes.get(node).map(|it| &it.domain[level]).filter(|name| !name.is_empty())
        };
        [0, 1].map(|level| {
            let own = place(&node, level);
            others
                .iter()
                .filter(|other| **other != node && own.is_some() && place(other, level) == own)
                .count()
        })
    }

    /// The best node beside `chosen`.
    fn choose(&self, chosen: &[NodeId]) -> Option<NodeId> {
        let free = self.up().filter(|node| !chosen.contains(node));
        free.min_by_key(|node| (self.neighbours(*node, chosen), self.seats_of(*node), *node))
    }

    /// The voters of a new group, if enough nodes are up and have room.
    fn place(&self) -> Option<GroupChange> {
        let has_room = |node: &NodeId| self.seats_of(*node) < GroupEntry::PER_NODE_MAX;
        let mut wanted =
            vec![self.up().filter(has_room).min_by_key(|node| (self.leads_of(*node), self.seats_of(*node)))?];
        while wanted.len() < self.size(self.members) {
            wanted.push(self.choose(&wanted).filter(has_room)?);
        }
        Some(GroupChange::Plan(wanted))
    }

    /// Replaces nodes that leave, and follows the number of voters. A seat stays while no node can take it.
    fn repair(&self, entry: &GroupEntry) -> Option<GroupChange> {
        let stays = |node: &NodeId| self.nodes.contains_key(node);
        if entry.wanted.is_empty() {
            return self.place();
        }
        if !entry.is_open() {
            return (!entry.wanted.iter().all(stays)).then_some(GroupChange::Abandon);
        }
        let size = self.size(self.nodes.len()).max(entry.wanted.len()).min(self.voters);
        let (mut wanted, leaving): (Vec<NodeId>, Vec<NodeId>) = entry.wanted.iter().copied().partition(stays);
        while wanted.len() < size
            && let Some(node) = self.choose(&wanted)
        {
            wanted.push(node);
        }
        wanted.extend(leaving);
        // An even number would survive no more failures than one less.
        let possible =
            if wanted.len() > 2 && wanted.len().is_multiple_of(2) { wanted.len() - 1 } else { wanted.len() };
        wanted.truncate(size.min(possible));
        (wanted != entry.wanted).then_some(GroupChange::Plan(wanted))
    }

    fn found(&self, processes: usize) -> Option<ChangeGroup> {
        let count = match self.groups.count {
            GroupCount::Fixed(count) => usize::from(count.get()),
            GroupCount::Auto if processes > AUTO_PROCESSES_MAX => 2 * processes,
            GroupCount::Auto => 1,
        };
        let last = self.groups.further.last().map_or(0, |(group, _)| group.0);
        let is_due = count > self.entries().filter(|entry| !entry.is_reserved).count().max(1)
            && self.entries().filter(|entry| !entry.is_open()).count() < FOUNDING_MAX
            && last < ChangeGroup::ID_MAX;
        Some(ChangeGroup { group: GroupId(last + 1), epoch: 0, change: is_due.then(|| self.place())?? })
    }

    /// Only while all voters are up, since the move needs their majority twice.
    fn move_seat(&self, entry: &GroupEntry) -> Option<GroupChange> {
        if !entry.is_open()
            || !entry.wanted.iter().all(|node| self.nodes.get(node).is_some_and(|it| it.is_up))
        {
            return None;
        }
        (0..entry.wanted.len()).rev().find_map(|at| {
            let mut wanted = entry.wanted.clone();
            let old = wanted.remove(at);
            let new = self.choose(&wanted).filter(|new| *new != old)?;
            let is_better = (self.neighbours(new, &wanted), self.seats_of(new) + 1)
                < (self.neighbours(old, &wanted), self.seats_of(old));
            wanted.insert(at, new);
            is_better.then_some(GroupChange::Plan(wanted))
        })
    }

    fn move_lead(&self, entry: &GroupEntry) -> Option<GroupChange> {
        let leader = *entry.wanted.first().filter(|_| entry.is_open())?;
        let able = entry
            .wanted
            .iter()
            .enumerate()
            .filter(|(_, node)| self.nodes.get(node).is_some_and(|it| it.is_up));
        let (at, _) = able
            .map(|(at, node)| (at, self.leads_of(*node)))
            .min_by_key(|(_, leads)| *leads)
            .filter(|(_, leads)| leads + 1 < self.leads_of(leader))?;
        let mut wanted = entry.wanted.clone();
        wanted.swap(0, at);
        Some(GroupChange::Plan(wanted))
    }
}
