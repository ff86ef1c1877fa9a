//! The repair of an index that has stripes.

use super::{InMemory, Table, data_in_use, decode, repair_with_blobs, rules, table};
use crate::support::requests::{data, delete};
use crate::support::rows::Group;
use crate::support::stripe_model::{History, LENGTH};
use crate::support::stripes::{cluster, moved, put_coded, shard, stripe_of};
use esker_index::command::{Command, CommandBody, NewStripes, SetNodeState};
use esker_index::invariants;
use esker_index::keys::{self, RowKind};
use esker_index::outcome::Refusal;
use esker_index::query::FindUnheld;
use esker_index::records::DataRecord;
use esker_index::repair::{Damage, Finding, LostCommits, Repair, ReplayRows};
use esker_index::rows::Overlay;
use esker_types::{
    BlobId, CHUNK_BYTES, DataId, FormatLevel, GroupId, NodeId, NodeState, RequestId, blobs_of,
};
use proptest::test_runner::TestRunner;
use std::ops::Range;
use uuid::Uuid;

/// What the disks have: all held shards, and the blobs of held data that have no stripe.
fn blobs(rows: &Table) -> Vec<(BlobId, u64)> {
    let held = rows.iter().filter(|(key, value)| key[0] == b'D' && decode::<DataRecord>(value).is_held());
    let ids = held.map(|(key, _)| DataId::from_bytes(key[1..].try_into().expect("an id")));
    let all = ids.flat_map(|data| blobs_of(data, if data.is_shard() { 1 } else { LENGTH }));
    all.filter(|(blob, _)| !rows.contains_key(&keys::stripe(*blob))).collect()
}

/// The group after a repair of its rows, of which those in `range` are as they were `earlier`.
fn repaired(
    group: &Group,
    earlier: &Table,
    range: &Range<Vec<u8>>,
    blobs: &[(BlobId, u64)],
) -> (Group, Vec<Finding>) {
    let (rows, findings) = repair_with_blobs(&table(&group.rows), earlier, range, blobs);
    let mut repaired = Group::new(group.id);
    (repaired.rows, repaired.now) = (rows, group.now.plus_millis(1));
    (repaired, findings)
}

fn all_of(kind: RowKind) -> Range<Vec<u8>> {
    kind.tag().to_vec()..keys::prefix_end(kind.tag())
}

fn put_one_stripe() -> CommandBody {
    let stripes = NewStripes { staged_before: 0, stripes: vec![(0, stripe_of("2+1", 0))] };
    put_coded("a", data(1), CHUNK_BYTES, stripes).into()
}

#[test]
fn a_repair_frees_no_shard_in_use_and_announces_those_that_lost_their_row() {
    let (mut runner, mut announced) = (TestRunner::deterministic(), 0);
    for _ in 0..15 {
        let (mut history, mut states) = (History::new(&mut runner), vec![Table::new()]);
        for _ in 0..80 {
            history.step();
            states.push(table(&history.group.rows));
        }
        let now = states.last().expect("a state");
        let (used, blobs) = (data_in_use(now), blobs(now));
        let rows: Vec<&Vec<u8>> = now.keys().filter(|key| key[0] != b'R').collect();
        for _ in 0..40 {
            let (first, longest) = (history.below(rows.len()), [4, rows.len()][history.below(2)]);
            let end = rows.get(first + 1 + history.below(longest)).map_or(vec![0xfd], |end| (*end).clone());
            let range = rows[first].clone()..end;
            let earlier = &states[history.below(2) * history.below(states.len())];
            let (mut group, findings) = repaired(&history.group, earlier, &range, &blobs);
            let case = format!("{}..{}", range.start.escape_ascii(), range.end.escape_ascii());
            let is_announced = findings.iter().any(|finding| matches!(finding, Finding::Shards { .. }));
            announced += usize::from(is_announced);

            let (stripes, garbage) = (group.stripes(), group.garbage());
            for row in history.group.stripes().into_iter().filter(|(blob, _)| used.contains_key(&blob.data)) {
                let is_damaged = range.contains(&keys::stripe(row.0));
                assert!(stripes.contains(&row) || (is_damaged && is_announced), "{case}: {row:?} is gone");
                let data: Vec<DataId> =
                    row.1.shards.iter().map(|shard| shard.data).chain([row.0.data]).collect();
                assert!(data.iter().all(|id| !garbage.contains(id)), "{case}: {row:?} is garbage");
                assert_eq!(group.answer(&FindUnheld { data }), [], "{case}");
            }
            // A stale stripe may name a node that was removed since, and nameless shards break an invariant, too.
            let checked = invariants::check(&group.rows);
            if !is_announced && !checked.as_ref().is_err_and(|broken| broken.contains("the removed node")) {
                assert_eq!(checked, Ok(()), "{case}");
                group.collect();
            }
        }
    }
    assert!(announced > 0);
}

#[test]
fn a_lost_manifest_is_derived_from_the_lengths_of_stripes_and_replicas() {
    let mut group = cluster(3);
    let stripes = NewStripes { staged_before: 0, stripes: vec![(1, stripe_of("2+1", 0))] };
    group.run(put_coded("a", data(1), LENGTH, stripes).into()).expect("it is put");
    // The coded blob still has its replica, too.
    let blobs: Vec<_> = blobs_of(data(1), LENGTH).collect();
    let (repaired, findings) = repaired(&group, &Table::new(), &all_of(RowKind::Manifest), &blobs);
    let row = keys::manifest(data(1).manifest());
    assert_eq!((findings, &table(&repaired.rows)[&row]), (Vec::new(), &table(&group.rows)[&row]));
}

#[test]
fn shards_become_orphans_if_their_garbage_entry_is_lost_but_never_if_their_stripe_is() {
    let (mut group, none) = (cluster(4), Table::new());
    group.run(put_one_stripe()).expect("it is put");
    let (blob, seen) = (BlobId { data: data(1), chunk: 0 }, stripe_of("2+1", 0));
    group.set_stripe(blob, Some(&seen), &moved(&seen, 0, 3, 3)).expect("it moves");
    let (blobs, all) = (blobs(&table(&group.rows)), FindUnheld { data: (0..4).map(shard).collect() });

    let (mut sound, findings) = repaired(&group, &none, &all_of(RowKind::Garbage), &blobs);
    assert_eq!((findings, sound.answer(&all)), (Vec::new(), vec![shard(0)]));
    sound.run(delete("a", None).into()).expect("it is deleted");
    sound.collect();
    assert_eq!(sound.answer(&all), all.data);

    // Neither the rows of the shards nor their stripe is left. A second repair must not undo the first.
    let (mut broken, findings) = repaired(&group, &none, &all_of(RowKind::Stripe), &blobs);
    assert_eq!(findings, [Finding::Shards { shards: 3 }]);
    broken.rows.apply((1..4).map(|number| (keys::data(shard(number)), None)).collect());
    let (broken, _) = repaired(&broken, &none, &all_of(RowKind::Stripe), &blobs);
    let (broken, _) = repaired(&broken, &none, &all_of(RowKind::Staged), &blobs);
    assert_eq!(broken.answer(&all), []);
}

#[test]
fn the_rest_of_the_log_commits_its_stripes_although_the_topology_was_dropped() {
    let group = cluster(3);
    let mut rows = InMemory(group.rows.clone());
    let damage = Damage {
        ranges: vec![all_of(RowKind::Placement)],
        may_hold: &|_| false,
        commits: LostCommits::Latest,
    };
    Repair::new(&mut rows, &damage, &rules(FormatLevel::Five), &mut drop)
        .reconcile()
        .expect("it is reconciled");
    let replay = |body| {
        let command =
            Command { request: RequestId(Uuid::max()), deadline: group.now, proposed_at: group.now, body };
        esker_index::apply(&mut Overlay::new(&ReplayRows::new(&rows, &command)), GroupId(0), &command)
    };
    assert!(replay(put_one_stripe()).expect("the rows take it").is_ok());
    let drain = SetNodeState { node: NodeId(0), state: NodeState::Draining };
    assert_eq!(replay(drain.into()).expect("the rows take it"), Err(Refusal::NoSuchNode));
}

#[test]
fn a_trailer_brings_back_coded_data_that_has_lost_its_stripe_and_its_manifest() {
    let mut group = cluster(3);
    let stripes = NewStripes { staged_before: 0, stripes: vec![(1, stripe_of("2+1", 0))] };
    group.run(put_coded("a", data(1), LENGTH, stripes).into()).expect("it is put");
    let (manifest, blobs) = (keys::manifest(data(1).manifest()), Vec::from_iter(blobs_of(data(1), LENGTH)));
    // A version knows its length. Without it, the last blob tells.
    for (also_lost, (blob, length)) in [(None, blobs[0]), (Some(RowKind::Version), blobs[blobs.len() - 1])] {
        let ranges: Vec<_> =
            [RowKind::Stripe, RowKind::Manifest].into_iter().chain(also_lost).map(all_of).collect();
        let may_hold = |row: &[u8]| ranges.iter().any(|range| range.contains(&row.to_vec()));
        let mut rows = InMemory(group.rows.clone());
        rows.0.apply(
            table(&group.rows).into_keys().filter(|row| may_hold(row)).map(|row| (row, None)).collect(),
        );
        let damage = Damage { ranges: ranges.clone(), may_hold: &may_hold, commits: LostCommits::None };
        let (rules, mut report) = (rules(FormatLevel::Five), drop);
        let mut repair = Repair::new(&mut rows, &damage, &rules, &mut report);
        repair.reconcile().expect("it is reconciled");
        assert!(repair.needs_trailer(BlobId { data: shard(0), chunk: 0 }).expect("the rows are readable"));
        repair.note_trailer(blob, length).expect("the rows are readable");
        repair.finish().expect("it finishes");
        assert_eq!(table(&rows.0).get(&manifest), Some(&table(&group.rows)[&manifest]), "{also_lost:?}");
    }
}

#[test]
fn lost_settings_are_announced() {
    let (_, findings) = repaired(&cluster(3), &Table::new(), &all_of(RowKind::Erasure), &[]);
    assert_eq!(findings, [Finding::ErasureSettings]);
}
