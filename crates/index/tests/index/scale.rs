//! What large clusters add to the index: splits, the record of moves, and deferred deletions.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::data;
use crate::support::rows::Group;
use esker_index::command::{
    Command, CreatePlacement, DeferDeletions, Discard, ForgetDeletions, MovePlacement, PlannedMove,
    RaiseLevel, ReclaimStep, ReclaimSteps, RegisterNode, SetNodeState, SplitPlacement,
};
use esker_index::keys;
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{Answer, GetMoves, ListDeletions};
use esker_index::records::MovesRecord;
use esker_types::{DataId, FormatLevel, GroupId, NodeId, NodeInfo, NodeRoles, NodeState, PlacementGroup};
use expect_test::expect_file;

const LEVEL: FormatLevel = FormatLevel::Five;
const NODE: NodeId = NodeId(1);

/// Five nodes, and 128 placement groups on one node each.
fn placed() -> Group {
    let mut group = Group::new(GroupId(0));
    group.run(RaiseLevel { level: LEVEL }.into()).expect("it is raised");
    for node in 0..5 {
        let (address, zone, host) = Default::default();
        let info = NodeInfo { address, roles: NodeRoles::ALL, zone, host, weight: 1 };
        group.run(RegisterNode { node: NodeId(node), info }.into()).expect("it joins");
    }
    let sets = (0..128).map(|number| vec![NodeId(number % 5)]).collect();
    group.run(CreatePlacement { sets }.into()).expect("they are made");
    group
}

fn split_to(group: &mut Group, wanted: u16) {
    let mut groups = u16::try_from(group.topology().placements.len()).expect("it fits");
    while let Some(split) = SplitPlacement::towards(groups, wanted) {
        assert_eq!(group.run(split.into()), Ok(Done::Nothing));
        groups = split.to;
    }
}

fn move_of(group: &Group, number: u16) -> MovePlacement {
    let state = &group.topology().placements[usize::from(number)];
    MovePlacement { moves: vec![PlannedMove { group: state.group, epoch: state.epoch, target: vec![NODE] }] }
}

// scale 16
#[test]
fn both_halves_of_a_split_have_its_nodes_and_a_new_epoch() {
    let mut group = placed();
    let (before, planned) = (group.topology().placements, move_of(&group, 3));
    split_to(&mut group, PlacementGroup::COUNT_MAX);
    group.run(planned.into()).expect("it is ignored");
    let after = group.topology().placements;
    assert_eq!(after.len(), 8192);
    for (number, state) in after.iter().enumerate() {
        assert_eq!(
            (&state.replicas, state.epoch.0, state.moves()),
            (&before[number % 128].replicas, 7, false)
        );
    }
}

#[test]
fn a_split_that_is_outdated_or_meets_a_move_changes_nothing() {
    let mut group = placed();
    group.run(move_of(&group, 10).into()).expect("it begins");
    for (from, to, groups) in [(128, 256, 128), (128, 138, 138), (128, 130, 138), (138, 139, 138)] {
        assert_eq!(group.run(SplitPlacement { from, to }.into()), Ok(Done::Nothing));
        assert_eq!(group.topology().placements.len(), groups, "from {from} to {to}");
    }
    for (from, to) in [(64, 128), (138, 138), (138, 257), (512, 1024), (8192, 8193), (u16::MAX, 0)] {
        assert_eq!(
            group.run(SplitPlacement { from, to }.into()),
            Err(Refusal::Malformed),
            "from {from} to {to}"
        );
    }
}

// scale 20
#[test]
fn recent_moves_are_told_as_differences_and_anything_else_is_not() {
    let mut group = placed();
    let unsplit = group.topology().version;
    split_to(&mut group, 256);
    let since = group.topology().version;
    assert_eq!(group.answer(&GetMoves { since: unsplit }), None);
    assert_eq!(group.answer(&GetMoves { since }), Some((since, Vec::new())));
    for number in [200, 7, 200] {
        group.run(move_of(&group, number).into()).expect("it begins");
    }
    let now = group.topology();
    let changed = vec![now.placements[7].clone(), now.placements[200].clone()];
    assert_eq!(group.answer(&GetMoves { since }), Some((now.version, changed)));

    for _ in 0..254 {
        group.run_unchecked(move_of(&group, 1).into()).expect("it begins again");
    }
    assert_eq!(group.answer(&GetMoves { since }), None, "its row was reused");
    assert!(group.answer(&GetMoves { since: since + 1 }).is_some());
    let since = group.topology().version;
    group.run(SetNodeState { node: NODE, state: NodeState::Draining }.into()).expect("it is set");
    assert_eq!(group.answer(&GetMoves { since }), None);
}

// scale 18
#[test]
fn only_garbage_is_left_to_a_node_and_its_rows_outlive_the_entry() {
    let mut group = placed();
    let id = |number| DataId::new(number, GroupId(0), 0);
    let pending = |group: &Group, node, after| group.answer(&ListDeletions { node, after, limit: 1000 });
    let garbage: Vec<(DataId, u64)> =
        (0..499).map(id).chain([DataId::shard(499, GroupId(0), 0)]).zip(1..).collect();
    group.run(Discard { data: garbage.clone() }.into()).expect("it is given up");
    group.run(Discard { data: vec![(id(600), 1)] }.into()).expect("it is given up");
    let steps = vec![ReclaimStep { entry: 0, reclaimed: 0 }];
    let defer = |node, data| DeferDeletions { steps: steps.clone(), node, data }.into();
    group.run(defer(NODE, garbage.iter().map(|(id, _)| *id).collect())).expect("they are noted");
    group.run(defer(NodeId(2), vec![id(5), id(600), id(700)])).expect("one is noted");
    group.now = group.now.plus_millis(Command::LIFETIME_MILLIS_MAX + 1);
    group.run(ReclaimSteps { steps: steps.clone() }.into()).expect("it is reclaimed");
    group.run(defer(NodeId(2), vec![id(6)])).expect("it comes too late");
    assert_eq!(
        (pending(&group, NODE, None), pending(&group, NodeId(2), None)),
        (garbage.clone(), vec![(id(5), 6)])
    );

    group.run(ForgetDeletions { node: NODE, data: vec![id(498)] }.into()).expect("it is done");
    assert_eq!(pending(&group, NODE, Some(id(496))), [garbage[497], garbage[499]]);
}

#[test]
fn what_large_clusters_add_is_golden() {
    let answer = |answer| golden::answer_at(LEVEL, answer);
    let (steps, state) =
        (vec![ReclaimStep { entry: 2, reclaimed: 3 }], placed().topology().placements.remove(1));
    let all = [
        ("key: deletion", keys::deletion(NODE, data(1))),
        ("key: moves", keys::moves(0x1234)),
        ("moves", record_at(LEVEL, MovesRecord { version: 9, groups: vec![PlacementGroup(300)] })),
        ("command: split", golden::command(SplitPlacement { from: 128, to: 256 }.into())),
        ("command: defer", golden::command(DeferDeletions { steps, node: NODE, data: vec![data(1)] }.into())),
        ("command: forget", golden::command(ForgetDeletions { node: NODE, data: vec![data(1)] }.into())),
        ("query: moves", golden::query(GetMoves { since: 8 })),
        ("query: deletions", golden::query(ListDeletions { node: NODE, after: Some(data(1)), limit: 2 })),
        ("answer: moves", answer(Answer::GetMoves(Some((9, vec![state]))))),
        ("answer: deletions", answer(Answer::ListDeletions(vec![(data(1), 7)]))),
    ];
    pinned(&all, &expect_file!["../golden/level-5-scale.txt"]);
}
