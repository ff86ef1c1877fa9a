//! The nodes of a placement group, and the stored hash that blobs are placed by.

#![allow(clippy::unwrap_used, reason = "a test's helpers are tests")]

use esker_durability::{Placement, PlacementError, ReplicaSet, groups_wanted};
use esker_types::{BlobId, DataId, GroupId, NodeId, PlacementGroup};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::num::NonZeroU16;

fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn moving(replicas: &[u64], target: &[u64]) -> Placement {
    Placement::new(nodes(replicas), nodes(target)).unwrap()
}

#[test]
fn a_set_has_nodes_each_once() {
    assert_eq!(ReplicaSet::new(vec![]), Err(PlacementError::NoNode));
    assert_eq!(ReplicaSet::new(nodes(&[1, 2, 1])), Err(PlacementError::Twice(NodeId(1))));
    assert_eq!(Placement::new(vec![], nodes(&[1])), Err(PlacementError::NoNode));
    assert_eq!(Placement::new(nodes(&[1]), nodes(&[2, 2])), Err(PlacementError::Twice(NodeId(2))));
}

#[test]
fn a_write_quorum_is_the_smallest_majority() {
    let sets = [1, 2, 3, 4, 5].map(|n| ReplicaSet::new((0..n).map(NodeId).collect()).unwrap());
    assert_eq!(sets.map(|set| set.write_quorum()), [1, 2, 2, 3, 3]);
}

#[test]
fn a_put_writes_to_both_sets() {
    let steady = moving(&[1, 2, 3], &[]);
    assert_eq!(steady.target(), None);
    assert_eq!(steady.members().collect::<Vec<_>>(), nodes(&[1, 2, 3]));
    let joint = moving(&[1, 2, 3], &[4, 3, 2]);
    assert_eq!(joint.members().collect::<Vec<_>>(), nodes(&[1, 2, 3, 4]));
}

#[test]
fn the_placement_group_of_a_blob_is_golden() {
    let data = DataId::new(1_700_000_000_123, GroupId(5), 42);
    let blobs = || (0..8).map(|chunk| BlobId { data, chunk });
    let tops: Vec<_> = blobs().map(|blob| PlacementGroup::hash_of(blob).unwrap() >> 56).collect();
    assert_eq!(tops, [157, 40, 241, 19, 233, 224, 56, 159]);
    let among = |groups| blobs().map(move |blob| PlacementGroup::of(blob, count(groups)).unwrap().0);
    assert!(among(128).eq([78, 20, 120, 9, 116, 112, 28, 79]));
    assert!(among(256).eq([206, 20, 248, 137, 244, 112, 28, 207]));
    assert!(among(207).eq([206, 20, 120, 137, 116, 112, 28, 79]));
}

fn count(groups: u16) -> NonZeroU16 {
    NonZeroU16::new(groups).unwrap()
}

proptest! {
    // scale 16
    #[test]
    fn a_split_moves_blobs_only_from_a_parent_to_its_new_half(
        entropy: u64,
        first in PlacementGroup::BASE..PlacementGroup::COUNT_MAX,
    ) {
        let blob = BlobId { data: DataId::new(1, GroupId(0), entropy), chunk: 0 };
        let known = PlacementGroup::of(blob, count(first)).unwrap();
        let mut visited = vec![known];
        for groups in first + 1..=PlacementGroup::COUNT_MAX {
            let (before, now) = (visited[visited.len() - 1], PlacementGroup::of(blob, count(groups)).unwrap());
            if now != before {
                prop_assert_eq!((now.0, now.parent()), (groups - 1, Some(before)));
                visited.push(now);
            }
        }
        let mut heirs: Vec<_> = known.and_heirs(blob).collect();
        heirs.dedup();
        prop_assert_eq!(heirs, visited);
    }

    // scale 17
    #[test]
    fn the_groups_divide_the_hashes_as_they_do_the_blobs(
        entropy: u64,
        groups in prop_oneof![1..=300_u16, 1..=PlacementGroup::COUNT_MAX],
    ) {
        let hashes = |group: PlacementGroup| group.hashes(count(groups)).unwrap();
        let blob = BlobId { data: DataId::new(1, GroupId(0), entropy), chunk: 0 };
        let group = PlacementGroup::of(blob, count(groups)).unwrap();
        prop_assert!(hashes(group).contains(&PlacementGroup::hash_of(blob).unwrap()));
        let mut all: Vec<_> = (0..groups).map(PlacementGroup).map(hashes).collect();
        all.sort_by_key(|range| *range.start());
        prop_assert_eq!((*all[0].start(), *all[all.len() - 1].end()), (0, u64::MAX));
        prop_assert!(all.windows(2).all(|pair| pair[0].end() + 1 == *pair[1].start()));
    }
}

#[test]
fn the_number_of_groups_doubles_with_the_nodes() {
    let wanted = [0, 1, 7, 8, 15, 16, 128, 250, 4096].map(|nodes| groups_wanted(nodes, 17));
    assert_eq!(wanted, [128, 128, 128, 256, 256, 512, 4096, 8192, 8192]);
}

#[test]
fn blobs_spread_evenly_over_groups() {
    let count = NonZeroU16::new(100).unwrap();
    let mut counts = BTreeMap::<u16, u32>::new();
    for n in 0..50_000u64 {
        // Ids of one second and one group: only the low bits differ much.
        let blob = BlobId { data: DataId::new(1_700_000_000_000 + n % 1000, GroupId(0), n), chunk: 0 };
        *counts.entry(PlacementGroup::of(blob, count).unwrap().0).or_default() += 1;
    }
    assert_eq!(counts.len(), 100);
    assert!(counts.values().all(|count| (380..=620).contains(count)), "{counts:?}");
}
