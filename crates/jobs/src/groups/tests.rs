//! Plans for groups, over clusters of many shapes.

use super::plan::{Candidate, Planner};
use esker_index::command::{ChangeGroup, GroupChange};
use esker_index::query::Groups;
use esker_index::records::{GroupEntry, GroupPhase};
use esker_types::NodeId;
use proptest::prelude::*;
use std::collections::BTreeSet;

fn nodes(count: u64, zones: u64) -> Vec<Candidate> {
    let node = |id: u64| Candidate {
        id: NodeId(id),
        domain: [format!("zone-{}", id % zones), format!("host-{id}")],
        is_up: true,
    };
    (0..count).map(node).collect()
}

fn wanting(count: &str) -> Groups {
    Groups { count: count.parse().unwrap(), further: Vec::new() }
}

/// Carries out every step at once, and returns how many seats changed hands.
fn settle(nodes: &[Candidate], groups: &mut Groups, voters: usize) -> usize {
    let mut moved = 0;
    for _ in 0..10_000 {
        let Some(ChangeGroup { group, change, .. }) =
            Planner::new(nodes, nodes.len(), groups, voters).next(nodes.len())
        else {
            return moved;
        };
        if groups.get(group).is_none() {
            groups.further.push((group, GroupEntry::default()));
        }
        let entry = &mut groups.further[usize::from(group.0) - 1].1;
        let GroupChange::Plan(wanted) = change else {
            *entry = GroupEntry { phase: GroupPhase::Abandoned, ..GroupEntry::default() };
            continue;
        };
        moved += wanted.iter().filter(|node| !entry.wanted.contains(node)).count();
        let sorted: Vec<NodeId> = BTreeSet::from_iter(wanted.iter().copied()).into_iter().collect();
        assert_eq!(sorted.len(), wanted.len());
        *entry = GroupEntry {
            phase: GroupPhase::Open,
            wanted,
            holders: sorted.clone(),
            voters: sorted,
            ..entry.clone()
        };
    }
    panic!("planning does not end");
}

/// The least and the most seats of a node among the first `places` of all groups.
fn spread(nodes: &[Candidate], groups: &Groups, places: usize) -> (usize, usize) {
    let has =
        |entry: &GroupEntry, node: &Candidate| entry.wanted.iter().take(places).any(|it| *it == node.id);
    let counts = nodes.iter().map(|node| groups.further.iter().filter(|(_, entry)| has(entry, node)).count());
    (counts.clone().min().unwrap(), counts.max().unwrap())
}

// scale 1
#[test]
fn draining_or_overdue_nodes_do_not_make_a_new_group_smaller() {
    for (able, members, expected) in [(2, 4, None), (1, 3, None), (3, 4, Some(3)), (2, 2, Some(2))] {
        let (nodes, groups) = (nodes(able, 4), wanting("2"));
        let size =
            Planner::new(&nodes, members, &groups, 3).next(nodes.len()).map(|step| match step.change {
                GroupChange::Plan(wanted) => wanted.len(),
                other => panic!("{other:?}"),
            });
        assert_eq!(size, expected, "{able} of {members}");
    }
}

// scale 1, scale 3
#[test]
fn auto_gives_each_node_two_leads_and_six_seats_beyond_five_nodes() {
    for (count, expected) in [(5, 0), (6, 12), (12, 24), (250, 500)] {
        let (nodes, mut groups) = (nodes(count, 1), wanting("auto"));
        settle(&nodes, &mut groups, 3);
        assert_eq!(groups.further.len(), expected);
        if expected > 0 {
            assert_eq!((spread(&nodes, &groups, 1), spread(&nodes, &groups, 3)), ((2, 2), (6, 6)), "{count}");
        }
    }
}

#[test]
fn no_group_is_founded_on_a_full_node_or_one_that_is_down() {
    let (mut nodes, mut groups) = (nodes(3, 3), wanting("100"));
    nodes[2].is_up = false;
    settle(&nodes, &mut groups, 3);
    assert_eq!(groups.further, []);
    nodes[2].is_up = true;
    settle(&nodes, &mut groups, 3);
    assert_eq!(groups.further.len(), GroupEntry::PER_NODE_MAX);
}

// scale 2
#[test]
fn a_group_that_loses_a_node_before_it_opens_is_replaced_by_another() {
    let (mut nodes, mut groups) = (nodes(4, 4), wanting("2"));
    settle(&nodes, &mut groups, 3);
    groups.further[1].1.phase = GroupPhase::Founding;
    let founder = groups.further[1].1.wanted[0];
    nodes.retain(|node| node.id != founder);
    settle(&nodes, &mut groups, 3);
    let phases: Vec<_> = groups.further.iter().map(|(_, entry)| entry.phase).collect();
    assert_eq!(phases, [GroupPhase::Open, GroupPhase::Abandoned, GroupPhase::Open]);
}

#[test]
fn a_seat_stays_until_another_node_can_take_it() {
    let (all, mut groups) = (nodes(4, 4), wanting("2"));
    settle(&all[..3], &mut groups, 3);
    assert_eq!(settle(&all[1..3], &mut groups, 3), 0);
    assert_eq!(spread(&all[..3], &groups, 3), (2, 2));
    assert_eq!(settle(&all[1..], &mut groups, 3), 2);
    assert_eq!(spread(&all[..1], &groups, 3), (0, 0));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    // scale 1, scale 3
    #[test]
    fn after_any_change_of_nodes_groups_are_whole_apart_and_even(
        before in 3..20u64, after in 3..20u64, zones in prop::sample::select(vec![1, 3, 100]), count in 2..14u16,
        voters in prop::sample::select(vec![1usize, 3]),
    ) {
        let mut groups = wanting(&count.to_string());
        settle(&nodes(before, zones), &mut groups, 3);
        let nodes = nodes(after, zones);
        settle(&nodes, &mut groups, voters);
        for (_, entry) in &groups.further {
            prop_assert!(entry.wanted.len() == voters && entry.wanted.iter().all(|node| node.0 < after));
            let apart: BTreeSet<u64> = entry.wanted.iter().map(|node| node.0 % zones).collect();
            prop_assert!(zones == 1 || apart.len() == voters, "{entry:?}");
        }
        let (least, most) = spread(&nodes, &groups, voters);
        prop_assert!(zones == 3 || most - least <= 1, "{least} to {most}");
    }
}
