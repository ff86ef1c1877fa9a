//! What is planned of small clusters.

use super::*;
use crate::small_clusters::{topology, view};
use esker_index::records::Tally;
use esker_rpc::{DiskCondition, DiskUsage, StorageUsage, Wholeness};
use esker_types::NodeRoles;

const HOUR: Duration = Duration::from_secs(3600);

/// For how long each node was silent.
type SilentFor<'a> = dyn Fn(NodeId) -> Option<Duration> + 'a;

/// What is known of nodes of which only this is known.
fn heard<'a>(silent_for: &'a SilentFor<'a>) -> impl Fn(NodeId) -> Option<NodeLiveness> + 'a {
    move |node| silent_for(node).map(|silent_for| NodeLiveness { silent_for, ..NodeLiveness::default() })
}

/// What is known of nodes that all answer; the disks of these are retired.
fn retired(nodes: &[u64]) -> impl Fn(NodeId) -> Option<NodeLiveness> {
    move |node| {
        let disk = if nodes.contains(&node.0) { DiskState::Retired } else { DiskState::Sound };
        let usage = Some(StorageUsage { disk, ..StorageUsage::default() });
        Some(NodeLiveness { usage, ..NodeLiveness::default() })
    }
}

fn lost_of(view: &ClusterView, after: Duration, silent_for: &SilentFor<'_>) -> Option<NodeId> {
    lost_node(view, after, &heard(silent_for), &BTreeSet::new())
}

fn targets(view: &ClusterView, silent_for: &SilentFor<'_>) -> Vec<(u16, Vec<u64>)> {
    targets_by(view, &heard(silent_for))
}

fn targets_by(view: &ClusterView, liveness: &LivenessOf<'_>) -> Vec<(u16, Vec<u64>)> {
    let moves = moves(view, 16, liveness).into_iter();
    moves.map(|planned| (planned.group.0, planned.target.iter().map(|node| node.0).collect())).collect()
}

use NodeState::{Active, Draining, Lost};

#[test]
fn a_move_to_a_lost_node_goes_elsewhere_or_back() {
    let silent = |_: NodeId| Some(Duration::ZERO);
    let one = view(&[Active, Active, Active, Lost, Active], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets(&one, &silent), [(0, vec![1, 2, 3])]);
    let none_left = view(&[Active, Active, Draining, Lost], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets(&none_left, &silent), [(0, vec![1, 2, 3])], "rather one that leaves than none");
    let both_lost = view(&[Active, Active, Lost, Lost], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets(&both_lost, &silent), [(0, vec![1, 2])], "or the move would never end");
}

#[test]
fn a_set_keeps_a_lost_node_while_nobody_can_take_its_place() {
    let silent = |_: NodeId| Some(Duration::ZERO);
    let view_of = |states: &[NodeState]| view(states, &[(&[1, 2, 3], &[])]);
    assert_eq!(targets(&view_of(&[Active, Active, Lost]), &silent), []);
    assert_eq!(targets(&view_of(&[Active, Active, Lost, Active]), &silent), [(0, vec![1, 2, 4])]);
    assert_eq!(targets(&view_of(&[Active, Lost, Lost, Active]), &silent), [(0, vec![1, 4])]);
}

#[test]
fn nothing_moves_to_a_node_that_does_not_answer() {
    let four = view(&[Active, Active, Lost, Active], &[(&[1, 2, 3], &[])]);
    assert_eq!(targets(&four, &|_| Some(SILENT_TARGET)), []);
    assert_eq!(targets(&four, &|_| None), [(0, vec![1, 2, 4])], "it was not asked yet");
}

#[test]
fn a_silent_node_is_lost_only_if_others_can_take_its_place_and_most_answer() {
    let silent = |lost: &'static [u64]| {
        move |node: NodeId| Some(if lost.contains(&node.0) { HOUR } else { Duration::ZERO })
    };
    let four = view(&[Active; 4], &[(&[1, 2, 3], &[]), (&[2, 3, 4], &[])]);
    assert_eq!(lost_of(&four, HOUR, &silent(&[3])), Some(NodeId(3)));
    assert_eq!(lost_of(&four, HOUR * 2, &silent(&[3])), None);
    assert_eq!(lost_of(&four, HOUR, &silent(&[])), None);
    assert_eq!(lost_of(&four, HOUR, &silent(&[3, 4])), None, "half of them are silent");
    let three = view(&[Active; 3], &[(&[1, 2, 3], &[])]);
    assert_eq!(lost_of(&three, HOUR, &silent(&[3])), None);
    let five = view(&[Active; 5], &[(&[1, 2, 3], &[]), (&[1, 2, 4], &[])]);
    assert_eq!(lost_of(&five, HOUR, &silent(&[3, 4])), Some(NodeId(3)), "one after the other");
}

#[test]
fn a_silent_node_is_not_lost_while_it_may_have_what_no_other_node_has() {
    let silent = |node: NodeId| Some(if node.0 >= 4 { HOUR } else { Duration::ZERO });
    // A write quorum of the second group may be the two silent ones.
    let both = view(&[Active; 5], &[(&[1, 2, 3], &[]), (&[3, 4, 5], &[])]);
    assert_eq!(lost_of(&both, HOUR, &silent), None);
    let moving = view(&[Active; 5], &[(&[3, 4, 5], &[1, 2, 3])]);
    assert_eq!(lost_of(&moving, HOUR, &silent), None, "what moves is not there yet");
    let alone = view(&[Active; 4], &[(&[4], &[])]);
    assert_eq!(lost_of(&alone, HOUR, &silent), None, "the only replica");
    let pair = view(&[Active; 4], &[(&[1, 4], &[])]);
    assert_eq!(lost_of(&pair, HOUR, &silent), Some(NodeId(4)), "both have every blob");
    let joining = view(&[Active; 4], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(lost_of(&joining, HOUR, &silent), Some(NodeId(4)), "it has nothing of its own yet");
}

#[test]
fn a_move_to_a_node_that_is_to_leave_goes_elsewhere_if_it_can() {
    let silent = |_: NodeId| Some(Duration::ZERO);
    let states = [Active, Active, Active, Draining];
    let back = view(&states, &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets(&back, &silent), [(0, vec![1, 2, 3])]);
    let none_else = view(&[Active, Active, Lost, Draining], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets(&none_else, &silent), [], "nor is the same begun again and again");
    let there_before = view(&[Active, Active, Active, Draining], &[(&[1, 2, 4], &[4, 2, 3])]);
    assert_eq!(targets(&there_before, &silent), [], "it need not get anything");
}

#[test]
fn a_node_without_the_storage_role_is_named_by_no_set_so_that_other_moves_are_not_refused_with_it() {
    let silent = |_: NodeId| Some(Duration::ZERO);
    let states = [Active, Active, Active, Lost];
    let mut topology = topology(&states, &[(&[1, 2, 3], &[]), (&[1, 2, 3], &[1, 2, 4])]);
    topology.nodes[2].1.info.roles = NodeRoles::new([NodeRole::Gateway]).unwrap();
    assert_eq!(targets(&ClusterView::new(topology), &silent), [(1, vec![1, 2])]);
}

#[test]
fn a_set_that_is_to_be_smaller_loses_the_node_that_is_gone() {
    let mut topology = topology(&[Active, Active, Lost], &[(&[1, 2, 3], &[])]);
    topology.settings.replicas = std::num::NonZeroU8::new(2).unwrap();
    let silent = |_: NodeId| Some(Duration::ZERO);
    assert_eq!(targets(&ClusterView::new(topology), &silent), [(0, vec![1, 2])]);
}

#[test]
fn a_node_whose_disk_is_retired_is_left_by_its_groups_and_joins_none() {
    let four = view(&[Active; 4], &[(&[1, 2, 3], &[])]);
    assert_eq!(targets_by(&four, &retired(&[3])), [(0, vec![1, 2, 4])]);
    assert_eq!(targets_by(&four, &retired(&[])), []);
    assert_eq!(targets_by(&four, &retired(&[3, 4])), [], "nobody can take its place");
    let lost = view(&[Active, Active, Lost, Active, Active], &[(&[1, 2, 3], &[])]);
    assert_eq!(targets_by(&lost, &retired(&[4])), [(0, vec![1, 2, 5])]);
    let new = view(&[Active; 3], &[]);
    let groups = NonZeroU16::new(2).unwrap();
    let first = first_placement(&new, groups, &retired(&[1]));
    assert!(first.iter().all(|set| set.len() == 2 && !set.contains(&NodeId(1))), "{first:?}");
    assert_eq!(active_storage_nodes(&new, &retired(&[1])), 2);
}

#[test]
fn a_move_to_a_node_whose_disk_is_retired_goes_elsewhere_or_back() {
    let five = view(&[Active, Active, Draining, Active, Active], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets_by(&five, &retired(&[4])), [(0, vec![1, 2, 5])]);
    assert_eq!(targets_by(&five, &retired(&[2])), [], "it need not get anything; it is left later");
    let back = view(&[Active; 4], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets_by(&back, &retired(&[4])), [(0, vec![1, 2, 3])]);
}

#[test]
fn a_node_whose_disk_is_retired_takes_no_lost_node_s_place() {
    let four = view(&[Active; 4], &[(&[1, 2, 3], &[])]);
    let liveness = |node: NodeId| {
        let silent_for = if node == NodeId(3) { HOUR } else { Duration::ZERO };
        Some(NodeLiveness { silent_for, ..retired(&[4])(node)? })
    };
    assert_eq!(lost_node(&four, HOUR, &liveness, &BTreeSet::new()), None);
    assert_eq!(
        lost_of(&four, HOUR, &|node| liveness(node).map(|liveness| liveness.silent_for)),
        Some(NodeId(3))
    );
}

#[test]
fn a_silent_node_is_not_lost_while_another_replica_lacks_what_it_had_on_a_failed_disk() {
    let four = view(&[Active; 4], &[(&[1, 2, 3], &[])]);
    let liveness = |wholeness| {
        move |node: NodeId| {
            let silent_for = if node == NodeId(3) { HOUR } else { Duration::ZERO };
            let wholeness = if node == NodeId(1) { wholeness } else { Wholeness::Whole };
            Some(NodeLiveness {
                silent_for,
                usage: Some(StorageUsage { wholeness, ..StorageUsage::default() }),
                ..NodeLiveness::default()
            })
        }
    };
    assert_eq!(lost_node(&four, HOUR, &liveness(Wholeness::Whole), &BTreeSet::new()), Some(NodeId(3)));
    assert_eq!(lost_node(&four, HOUR, &liveness(Wholeness::Whole), &BTreeSet::from([NodeId(3)])), None);
    // What counted on the first and the third alone is on the third alone now.
    assert_eq!(lost_node(&four, HOUR, &liveness(Wholeness::Lacking), &BTreeSet::new()), None);
}

/// These nodes are disks that failed a moment ago; the others answer.
fn failed(nodes: &[u64]) -> impl Fn(NodeId) -> Option<NodeLiveness> {
    move |node| Some(NodeLiveness { disk_failed: nodes.contains(&node.0), ..NodeLiveness::default() })
}

#[test]
fn a_failed_disk_is_drained_at_once_if_another_can_take_its_place() {
    let of = |disks: usize| view(&vec![Active; disks], &[(&[1, 2, 3], &[])]);
    assert_eq!(targets_by(&of(4), &failed(&[3])), [(0, vec![1, 2, 4])]);
    assert_eq!(targets_by(&of(3), &failed(&[3])), [], "the set does not shrink");
    assert_eq!(targets_by(&of(4), &failed(&[3, 4])), []);
    let moving_there = view(&[Active; 4], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets_by(&moving_there, &failed(&[4])), [(0, vec![1, 2, 3])]);
}

#[test]
fn a_group_whose_data_may_be_only_on_failed_disks_stays_where_it_is() {
    let view = view(&[Active; 6], &[(&[1, 2, 3], &[]), (&[3, 4, 5], &[])]);
    let planned = targets_by(&view, &failed(&[2, 3]));
    assert!(matches!(&planned[..], [(1, target)] if !target.contains(&3)), "{planned:?}");
    assert_eq!(targets_by(&view, &failed(&[1, 2, 3, 4, 5])), [], "all but one are not mounted");
}

#[test]
fn a_disk_that_is_back_gets_data_again_unless_an_operator_drained_it() {
    let elsewhere: (&[u64], &[u64]) = (&[1, 2, 3], &[]);
    let moves = |fourth, failed_now: &[u64]| {
        targets_by(&view(&[Active, Active, Active, fourth], &[elsewhere; 4]), &failed(failed_now)).len()
    };
    assert_eq!((moves(Active, &[4]), moves(Active, &[]), moves(Draining, &[])), (0, 3, 0));
}

/// Nodes of 10,000 bytes, of which so many are free. Their groups take 100 bytes each.
fn filled<'a>(view: &'a ClusterView, free: &'a [u64]) -> impl Fn(NodeId) -> Option<NodeLiveness> + 'a {
    move |node| {
        let live_bytes =
            100 * view.placements().iter().filter(|state| state.replicas.contains(&node)).count() as u64;
        let free_bytes = *free.get(usize::try_from(node.0 - 1).unwrap())?;
        let usage = StorageUsage {
            capacity_bytes: 10_000,
            free_bytes,
            live_bytes,
            blobs: live_bytes,
            ..StorageUsage::default()
        };
        Some(NodeLiveness { usage: Some(usage), ..NodeLiveness::default() })
    }
}

#[test]
fn a_move_to_a_full_node_goes_elsewhere_or_back() {
    let stuck = view(&[Active, Active, Draining, Active, Active], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!(targets_by(&stuck, &filled(&stuck, &[900; 5])), []);
    assert_eq!(targets_by(&stuck, &filled(&stuck, &[900, 900, 900, 0, 900])), [(0, vec![1, 2, 5])]);
    assert_eq!(targets_by(&stuck, &filled(&stuck, &[900, 900, 900, 0, 0])), [(0, vec![1, 2, 3])]);
}

#[test]
fn a_rebuild_begins_only_as_far_as_it_has_room() {
    let degraded = view(&[Active, Active, Lost, Active], &[(&[1, 2, 3][..], &[][..]); 10]);
    let outcome = |free_bytes| {
        let free = [900, 900, 0, free_bytes];
        let liveness = filled(&degraded, &free);
        (targets_by(&degraded, &liveness).len(), groups_without_room(&degraded, &liveness))
    };
    assert_eq!([2000, 400, 100].map(outcome), [(10, 0), (3, 0), (0, 10)]);
}

#[test]
fn a_move_to_a_failed_disk_goes_back_even_to_a_full_one() {
    let stuck = view(&[Active; 4], &[(&[1, 2, 3], &[1, 2, 4])]);
    let full = filled(&stuck, &[0; 4]);
    let liveness = |node: NodeId| Some(NodeLiveness { disk_failed: node.0 == 4, ..full(node)? });
    assert_eq!(targets_by(&stuck, &liveness), [(0, vec![1, 2, 3])]);
}

#[test]
fn a_rebuild_on_a_full_node_waits_rather_than_lower_the_write_quorum() {
    let stuck = view(&[Active, Lost, Active, Active], &[(&[1, 2], &[1, 3])]);
    assert_eq!(targets_by(&stuck, &filled(&stuck, &[900, 0, 0, 0])), []);
    assert_eq!(targets_by(&stuck, &filled(&stuck, &[900, 0, 0, 900])), [(0, vec![1, 4])]);
    let halved = view(&[Active, Lost, Lost, Lost, Active], &[(&[1, 2, 3], &[1, 4, 5])]);
    assert_eq!(targets_by(&halved, &filled(&halved, &[900, 0, 0, 0, 0])), [(0, vec![1, 5])]);
    for (target, expected) in [([1, 4], vec![(0, vec![1, 5])]), ([1, 5], vec![])] {
        let last = view(&[Active, Lost, Lost, Lost, Active], &[(&[1, 2, 3], &target)]);
        assert_eq!(targets_by(&last, &filled(&last, &[900, 0, 0, 0, 0])), expected);
    }
}

#[test]
fn a_silent_node_is_not_lost_while_its_groups_have_no_room_elsewhere() {
    let four = view(&[Active; 4], &[(&[1, 2, 3][..], &[][..]); 10]);
    let silent = BTreeSet::from([NodeId(3)]);
    let outcome = |free_bytes| {
        let free = [900, 900, 900, free_bytes];
        let measured = filled(&four, &free);
        let liveness = |node: NodeId| {
            let silent_for = if silent.contains(&node) { HOUR } else { Duration::ZERO };
            Some(NodeLiveness { silent_for, ..measured(node)? })
        };
        (lost_node(&four, HOUR, &liveness, &BTreeSet::new()), awaiting_room(&four, &silent, &liveness))
    };
    assert_eq!(outcome(2000), (Some(NodeId(3)), vec![]));
    assert_eq!(outcome(400), (None, vec![NodeId(3)]));
}

/// How many moves begin if node 4 has so much free, the others have plenty, and its answer is changed like this.
fn moves_if(view: &ClusterView, free_bytes: u64, change: impl Fn(&mut StorageUsage)) -> usize {
    let free = [5000, 5000, 5000, free_bytes];
    let liveness = |node: NodeId| {
        let mut signs = filled(view, &free)(node)?;
        signs.usage.iter_mut().filter(|_| node.0 == 4).for_each(&change);
        Some(signs)
    };
    targets_by(view, &liveness).len()
}

/// Each of four nodes is in 30 groups.
fn balanced() -> ClusterView {
    let sets: [(&[u64], &[u64]); 4] =
        [(&[1, 2, 3], &[]), (&[1, 2, 4], &[]), (&[1, 3, 4], &[]), (&[2, 3, 4], &[])];
    view(&[Active; 4], &sets.repeat(10))
}

/// Node 4 has to rebuild ten groups.
fn degraded() -> ClusterView {
    view(&[Active, Active, Lost, Active], &[(&[1, 2, 3][..], &[][..]); 10])
}

#[test]
fn groups_that_await_their_sweep_or_compaction_count_as_shed() {
    let shed = |groups| moves_if(&balanced(), 0, |usage| usage.tenants.groups = groups);
    assert_eq!([30, 32, 33].map(shed), [3, 1, 0]);
    let swept = |bytes| moves_if(&balanced(), 0, |usage| usage.reclaiming_bytes = bytes);
    assert_eq!([10, 200, 290].map(swept), [3, 1, 0]);
}

#[test]
fn a_node_whose_blob_index_is_full_keeps_its_groups_and_gets_no_more() {
    let close = |usage: &mut StorageUsage| {
        usage.is_index_full = true;
        usage.disks = vec![DiskUsage { condition: DiskCondition::Full, ..DiskUsage::default() }];
    };
    let joining = view(&[Active; 4], &[(&[1, 2, 3], &[1, 2, 4])]);
    assert_eq!([balanced(), degraded(), joining].map(|view| moves_if(&view, 5000, close)), [0, 0, 1]);
}

#[test]
fn shared_free_space_counts_once() {
    let view = degraded();
    let rebuilt = |counted_sharers| {
        let liveness =
            |node| Some(NodeLiveness { counted_sharers, ..filled(&view, &[5000, 5000, 5000, 2000])(node)? });
        targets_by(&view, &liveness).len()
    };
    assert_eq!([0, 4].map(rebuilt), [10, 3]);
}

#[test]
fn shards_do_not_make_groups_seem_larger() {
    let view = degraded();
    let liveness = |node| {
        let mut signs = filled(&view, &[2000; 4])(node)?;
        signs.shards = Tally { count: 5, bytes: 5000 };
        signs.usage.as_mut()?.live_bytes += 5000;
        Some(signs)
    };
    assert_eq!(targets_by(&view, &liveness).len(), 10);
}
