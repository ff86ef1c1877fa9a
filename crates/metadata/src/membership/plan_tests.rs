//! What the plan promises, over scenarios and over any situation.

use proptest::prelude::*;

use super::*;

fn listed(role: ReplicaRole) -> Listed {
    Listed { role, address: String::new(), domain: [String::new(), String::new()] }
}

fn ids(nodes: &[u64]) -> BTreeSet<NodeId> {
    nodes.iter().map(|node| NodeId(*node)).collect()
}

/// Node 1 leads; all members have caught up.
fn situation(members: &[u64], voters: &[u64], nodes: &[(u64, ReplicaRole)]) -> Situation {
    Situation {
        own: NodeId(1),
        nodes: nodes.iter().map(|(node, role)| (NodeId(*node), listed(*role))).collect(),
        members: members.iter().map(|node| (NodeId(*node), String::new())).collect(),
        voters: ids(voters),
        progress: Progress::Settled,
        caught_up: ids(members),
        incomplete: BTreeSet::new(),
        voters_max: 3,
    }
}

/// Carries a step out. Whoever is a member then has caught up, if it is there at all.
fn take(now: &mut Situation, step: Step) {
    match step {
        Step::SetAddresses(addresses) => now.members.extend(addresses),
        Step::AddLearner(node, address) => {
            now.members.insert(node, address);
            now.caught_up.insert(node);
        }
        Step::SetVoters(voters) => {
            now.voters = voters;
            now.progress = Progress::Settled;
            if !now.voters.contains(&now.own) {
                let able = now.voters.iter().find(|node| now.caught_up.contains(node));
                now.own = *able.expect("a majority has caught up");
            }
        }
        Step::RemoveLearners(nodes) => now.members.retain(|node, _| !nodes.contains(node)),
        Step::HandOver(node) => now.own = node,
    }
}

/// Takes steps until there are none.
fn settle(now: &mut Situation) -> Vec<Step> {
    let mut steps = Vec::new();
    while let Some(step) = plan(now) {
        assert!(steps.len() < 100, "it goes round in circles: {steps:?}");
        take(now, step.clone());
        steps.push(step);
    }
    steps
}

use ReplicaRole::{Gone, Leaves, Lost, Stays, Superseded};

#[test]
fn data_disks_keep_all_seats_filled_until_every_index_disk_is_ready() {
    for index_disks in [&[6][..], &[6, 7], &[6, 7, 8]] {
        let data_disks = [1, 2, 3, 4, 5];
        let mut nodes = data_disks.map(|node| (node, Superseded)).to_vec();
        nodes.extend(index_disks.iter().map(|node| (*node, Stays)));
        let mut now = situation(&[&data_disks, index_disks].concat(), &data_disks, &nodes);
        now.voters_max = 5;
        now.caught_up.remove(&NodeId(6));
        let mut further = now.clone().limited_to(&Vec::from_iter(ids(index_disks)));
        settle(&mut further);
        assert_eq!(further.voters.len(), 5);
        settle(&mut now);
        assert_eq!(now.voters.len(), 5);
        now.caught_up.insert(NodeId(6));
        settle(&mut now);
        assert_eq!(now.voters, ids(index_disks));
    }
}

#[test]
fn two_nodes_vote_and_then_an_odd_number() {
    let mut now = situation(&[1], &[1], &[(1, Stays), (2, Stays)]);
    settle(&mut now);
    assert_eq!((now.voters.clone(), now.members.len()), (ids(&[1, 2]), 2));
    now.nodes.insert(NodeId(3), listed(Stays));
    settle(&mut now);
    assert_eq!(now.voters, ids(&[1, 2, 3]));
    now.voters_max = 5;
    now.nodes.insert(NodeId(4), listed(Stays));
    settle(&mut now);
    assert_eq!((now.voters.clone(), now.members.len()), (ids(&[1, 2, 3]), 4));
    now.nodes.insert(NodeId(5), listed(Stays));
    settle(&mut now);
    assert_eq!(now.voters, ids(&[1, 2, 3, 4, 5]));
}

#[test]
fn a_node_votes_only_once_it_has_caught_up() {
    let mut now = situation(&[1, 2, 3], &[1], &[(1, Stays), (2, Stays), (3, Stays)]);
    now.caught_up = ids(&[1]);
    assert_eq!(plan(&now), None);
    now.caught_up = ids(&[1, 3]);
    assert_eq!(plan(&now), Some(Step::SetVoters(ids(&[1, 3]))));
    now.caught_up = ids(&[1, 2, 3]);
    assert_eq!(plan(&now), Some(Step::SetVoters(ids(&[1, 2, 3]))));
}

#[test]
fn a_node_that_leaves_keeps_its_vote_until_another_can_take_it() {
    let nodes = [(1, Stays), (2, Stays), (3, Leaves), (4, Stays)];
    let mut now = situation(&[1, 2, 3, 4], &[1, 2, 3], &nodes);
    now.caught_up = ids(&[1, 2, 3]);
    assert_eq!(plan(&now), None);
    now.caught_up = ids(&[1, 2, 3, 4]);
    assert_eq!(plan(&now), Some(Step::SetVoters(ids(&[1, 2, 4]))));
    settle(&mut now);
    assert!(now.members.contains_key(&NodeId(3)), "it keeps its replica until it is removed");
    now.nodes.insert(NodeId(3), listed(Gone));
    assert_eq!(settle(&mut now), [Step::RemoveLearners(ids(&[3]))]);
}

#[test]
fn a_leader_that_leaves_lets_another_one_lead_first() {
    let nodes = [(1, Leaves), (2, Stays), (3, Stays), (4, Stays)];
    let mut now = situation(&[1, 2, 3, 4], &[1, 2, 3], &nodes);
    assert_eq!(settle(&mut now), [Step::HandOver(NodeId(2)), Step::SetVoters(ids(&[2, 3, 4]))]);
}

#[test]
fn a_leader_without_a_vote_lets_a_voter_lead() {
    let nodes = [(1, Stays), (2, Stays), (3, Stays), (4, Stays)];
    let mut now = situation(&[1, 2, 3, 4], &[2, 3, 4], &nodes);
    assert_eq!(settle(&mut now), [Step::HandOver(NodeId(2))]);
}

#[test]
fn a_lost_voter_is_replaced_and_forgotten_but_counts_while_nobody_can_replace_it() {
    let mut now = situation(&[1, 2, 3], &[1, 2, 3], &[(1, Stays), (2, Stays), (3, Lost)]);
    now.caught_up = ids(&[1, 2]);
    assert_eq!(plan(&now), None);
    now.nodes.insert(NodeId(4), listed(Stays));
    let steps = settle(&mut now);
    let voters = Step::SetVoters(ids(&[1, 2, 4]));
    let learner = Step::AddLearner(NodeId(4), String::new());
    assert_eq!(steps, [learner, voters, Step::RemoveLearners(ids(&[3]))]);
}

#[test]
fn a_voter_that_lost_log_entries_has_no_vote_until_it_has_them_again() {
    let mut now = situation(&[1, 2, 3], &[1, 2, 3], &[(1, Stays), (2, Stays), (3, Stays)]);
    now.incomplete = ids(&[3]);
    assert_eq!(settle(&mut now), [Step::SetVoters(ids(&[1, 2]))]);
    now.incomplete = ids(&[]);
    assert_eq!(settle(&mut now), [Step::SetVoters(ids(&[1, 2, 3]))]);
    // One of two can't lose its vote without its own consent.
    now = situation(&[1, 2], &[1, 2], &[(1, Stays), (2, Stays)]);
    now.incomplete = ids(&[2]);
    assert_eq!(plan(&now), None);
}

#[test]
fn two_voters_stay_as_they_are_while_one_has_lost_log_entries() {
    let mut now = situation(&[1, 2, 3], &[1, 2], &[(1, Stays), (2, Stays), (3, Stays)]);
    now.incomplete = ids(&[2]);
    assert_eq!(plan(&now), None);
    now.incomplete = ids(&[]);
    assert_eq!(plan(&now), Some(Step::SetVoters(ids(&[1, 2, 3]))));
}

#[test]
fn a_leader_that_leaves_does_not_hand_over_to_a_voter_that_lost_log_entries() {
    let mut now = situation(&[1, 2, 3], &[1, 2, 3], &[(1, Leaves), (2, Stays), (3, Stays)]);
    now.incomplete = ids(&[2]);
    assert_eq!(plan(&now), Some(Step::HandOver(NodeId(3))));
}

#[test]
fn a_removed_voter_leaves_even_if_nobody_replaces_it() {
    let mut now = situation(&[1, 2, 3], &[1, 2, 3], &[(1, Stays), (2, Stays), (3, Gone)]);
    settle(&mut now);
    assert_eq!((now.voters, now.members.len()), (ids(&[1, 2]), 2));
}

#[test]
fn members_that_have_not_registered_yet_are_left_alone() {
    let now = situation(&[1, 2, 3, 4], &[1, 2, 3], &[(1, Stays)]);
    assert_eq!(plan(&now), None);
}

#[test]
fn voters_are_spread_over_zones() {
    let mut now = situation(&[1, 2, 3, 4], &[1], &[(1, Stays), (2, Stays), (3, Stays), (4, Stays)]);
    for (node, zone) in [(1, "a"), (2, "a"), (3, "b"), (4, "c")] {
        now.nodes.get_mut(&NodeId(node)).unwrap().domain[0] = zone.to_owned();
    }
    assert_eq!(plan(&now), Some(Step::SetVoters(ids(&[1, 3, 4]))));
}

/// Three machines with three disks each: 1 to 3, 4 to 6, and 7 to 9.
fn three_machines(voters: &[u64]) -> Situation {
    let all: Vec<u64> = (1..=9).collect();
    let mut now = situation(&all, voters, &all.iter().map(|node| (*node, Stays)).collect::<Vec<_>>());
    for (node, listed) in &mut now.nodes {
        listed.domain[1] = format!("host-{}", (node.0 - 1) / 3);
    }
    now
}

#[test]
fn voters_that_share_a_machine_move_apart_one_at_a_time() {
    let mut now = three_machines(&[1, 2, 3]);
    now.caught_up.remove(&NodeId(2));
    assert_eq!(plan(&now), None, "not while a voter is away");
    now.caught_up.insert(NodeId(2));
    assert_eq!(settle(&mut now).len(), 2);
    assert_eq!(now.voters, ids(&[1, 4, 7]));
}

#[test]
fn the_vote_of_a_failed_disk_moves_to_another_disk_of_its_machine() {
    let step = |failed: &[u64]| plan(&three_machines(&[1, 4, 7]).with_failed_disks(&ids(failed)));
    assert_eq!(step(&[4]), Some(Step::SetVoters(ids(&[1, 5, 7]))));
    assert_eq!(step(&[5]), None, "a learner keeps its replica");
    let three_disks = situation(&[1, 2, 3], &[1, 2, 3], &[(1, Stays), (2, Stays), (3, Stays)]);
    assert_eq!(plan(&three_disks.with_failed_disks(&ids(&[3]))), None, "nobody can take its seat");
}

#[test]
fn a_new_address_is_told_before_anything_else_and_a_half_done_change_is_finished_before_that() {
    let mut now = situation(&[1, 2, 3], &[1, 2, 3], &[(1, Stays), (2, Stays), (3, Leaves)]);
    now.nodes.get_mut(&NodeId(2)).unwrap().address = "b:2".to_owned();
    now.progress = Progress::Joint;
    assert_eq!(plan(&now), Some(Step::SetVoters(ids(&[1, 2, 3]))));
    now.progress = Progress::Settled;
    assert_eq!(plan(&now), Some(Step::SetAddresses(BTreeMap::from([(NodeId(2), "b:2".to_owned())]))));
}

fn any_standing() -> impl Strategy<Value = ReplicaRole> {
    prop_oneof![4 => Just(Stays), 1 => Just(Leaves), 1 => Just(Lost), 1 => Just(Gone)]
}

prop_compose! {
    fn any_situation()(
        nodes in prop::collection::btree_map(1..10u64, (any_standing(), 0..3u8), 0..9),
        members in prop::collection::btree_set(1..10u64, 0..8),
        voters in prop::collection::btree_set(1..10u64, 0..6),
        heard in prop::collection::btree_set(1..10u64, 0..9),
        lost_entries in prop::collection::btree_set(1..10u64, 0..4),
        own in 1..10u64,
        joint: bool,
        voters_max in 1..6usize,
    ) -> Situation {
        let voters: BTreeSet<NodeId> = voters.into_iter().chain([own]).map(NodeId).collect();
        let members: BTreeMap<NodeId, String> =
            members.into_iter().map(NodeId).chain(voters.iter().copied()).map(|id| (id, String::new())).collect();
        let caught_up = heard.into_iter().chain([own]).map(NodeId);
        // Only followers are found to have lost entries, and they may still look caught up.
        let incomplete = lost_entries.into_iter().filter(|node| *node != own).map(NodeId);
        let nodes = nodes.into_iter().map(|(node, (role, zone))| {
            (NodeId(node), Listed { domain: [format!("zone-{zone}"), String::new()], ..listed(role) })
        });
        Situation {
            own: NodeId(own),
            nodes: nodes.collect(),
            caught_up: caught_up.filter(|node| members.contains_key(node)).collect(),
            incomplete: incomplete.filter(|node| members.contains_key(node)).collect(),
            members,
            voters,
            progress: if joint { Progress::Joint } else { Progress::Settled },
            voters_max,
        }
    }
}

proptest! {
    #[test]
    fn new_voters_are_two_or_an_odd_number_with_a_working_majority(now in any_situation()) {
        prop_assume!(now.progress == Progress::Settled);
        let Some(Step::SetVoters(voters)) = plan(&now) else { return Ok(()) };
        prop_assert!(voters.len() == 2 || voters.len() % 2 == 1);
        prop_assert!(voters.len() <= now.voters_max);
        prop_assert!(voters.intersection(&now.caught_up).count() > voters.len() / 2);
        prop_assert!(voters.iter().all(|node| now.role(*node) != Gone));
        prop_assert!(voters.difference(&now.voters).all(|node| now.caught_up.contains(node)));
    }

    #[test]
    fn a_member_that_lost_log_entries_is_chosen_neither_to_vote_nor_to_lead(now in any_situation()) {
        match plan(&Situation { progress: Progress::Settled, ..now.clone() }) {
            Some(Step::SetVoters(voters)) => prop_assert!(voters.is_disjoint(&now.incomplete)),
            Some(Step::HandOver(node)) => prop_assert!(!now.incomplete.contains(&node)),
            _ => {}
        }
    }

    #[test]
    fn a_member_that_lost_log_entries_can_be_refilled_if_the_other_voters_are_there(mut now in any_situation()) {
        now.caught_up = now.members.keys().copied().collect();
        now.nodes.insert(now.own, listed(Stays));
        settle(&mut now);
        // The conditions of `refill.rs`.
        prop_assert!(now.voters.is_disjoint(&now.incomplete) || now.voters.len() == 2);
    }

    #[test]
    fn a_leader_without_a_vote_gives_way_or_gets_one(mut now in any_situation()) {
        let voter = NodeId(10);
        now.voters.remove(&now.own);
        now.voters.insert(voter);
        now.members.insert(voter, String::new());
        now.caught_up.insert(voter);
        settle(&mut now);
        prop_assert!(now.voters.contains(&now.own), "{:?}", now);
    }

    #[test]
    fn departed_learners_leave_even_without_a_majority(mut now in any_situation()) {
        settle(&mut now);
        let mut learners = now.members.keys().filter(|node| !now.voters.contains(node));
        prop_assert!(learners.all(|node| matches!(now.role(*node), Stays | Leaves)), "{:?}", now);
    }

    #[test]
    fn a_voter_that_stays_is_dropped_only_for_fewer_or_better_spread_ones(now in any_situation()) {
        prop_assume!(now.progress == Progress::Settled);
        let Some(Step::SetVoters(voters)) = plan(&now) else { return Ok(()) };
        let stays = |node: &&NodeId| now.role(**node) == Stays && !now.incomplete.contains(node);
        let dropped = now.voters.difference(&voters).any(|node| stays(&node));
        let staying = now.voters.iter().filter(stays).count();
        let is_spread = voters.len() == staying && crowding(&now, &voters) < crowding(&now, &now.voters);
        prop_assert!(!dropped || voters.len() < staying || is_spread);
    }

    #[test]
    fn steps_come_to_an_end_with_everybody_in_place(mut now in any_situation()) {
        // Whoever is not lost is there.
        let there = |now: &Situation, node: &NodeId| matches!(now.role(*node), Stays | Leaves);
        now.caught_up = now.members.keys().copied().filter(|node| there(&now, node)).chain([now.own]).collect();
        settle(&mut now);
        now.incomplete.clear();
        settle(&mut now);
        let stays = |node: &NodeId| now.role(*node) == Stays;
        prop_assert!(now.nodes.keys().filter(|node| stays(node)).all(|node| now.members.contains_key(node)));
        let out_of_place = now.members.keys().any(|node| now.role(*node) == Gone);
        // A voter that is to be forgotten keeps its seat while the others have no majority without it.
        let others = now.voters.intersection(&now.caught_up).filter(|node| now.role(**node) != Gone);
        let majority = others.count() > now.voters.len() / 2;
        prop_assert!(!out_of_place || !majority);
        let staying = now.nodes.keys().filter(|node| stays(node)).count();
        let holding_on = now.voters.iter().any(|node| !stays(node));
        prop_assert!(!holding_on || staying < now.voters_max, "{:?}", now);
    }
}
