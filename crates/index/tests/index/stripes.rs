//! Stripe rows and staged data: random histories, and the races that the rules are there for.

use crate::support::requests::{UPLOAD, copy, data, delete, group_at, target, version};
use crate::support::rows::Group;
use crate::support::stripe_model::{History, KEYS};
use crate::support::stripes::{cluster, moved, put_coded, register, shard, stage, stripe_of};
use esker_index::backup::{Inventory, portable};
use esker_index::command::{
    AbortUpload, BanShards, Command, CommandBody, Condemn, Discard, DiscardStaged, EncryptVersion, Guard,
    NewData, NewStripes, PutReport, RaiseLevel, SetErasure, SetNodeState, SetStripes, StoredData,
    StripeChange,
};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::{Outcome, Refusal};
use esker_index::query::{GetErasure, GetErasureStatus, ListStaged, ListStripes};
use esker_index::records::{
    DataRecord, Encryption, LossRecord, Record as _, ReportSource, ShardRef, StripeRecord, Tally,
};
use esker_index::rows::{MemoryRows, Rows as _};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt, sealed_length};
use esker_types::{
    BlobId, CHUNK_BYTES, DataId, ETagCondition, ErasureMode, FormatLevel, GroupId, NodeId, NodeRole,
    NodeRoles, NodeState, RequestId, Timestamp, VersioningState,
};
use proptest::test_runner::TestRunner;
use std::collections::BTreeSet;
use std::ops::Range;
use uuid::Uuid;

fn blob(chunk: u32) -> BlobId {
    BlobId { data: data(1), chunk }
}

/// A stripe of 2+1 on nodes 0 to 2.
fn stripe(first_shard: u64) -> StripeRecord {
    stripe_of("2+1", first_shard)
}

fn shards(numbers: Range<u64>) -> BTreeSet<DataId> {
    numbers.map(shard).collect()
}

/// The stripes of these chunks, after all earlier ones were staged. Chunk n has the shards from 100 n on.
fn stripes(code: &str, chunks: Range<u32>) -> NewStripes {
    let of_chunk = |chunk| (chunk, stripe_of(code, u64::from(chunk) * 100));
    NewStripes { staged_before: chunks.start, stripes: chunks.map(of_chunk).collect() }
}

fn staging(chunks: Range<u32>) -> CommandBody {
    stage(data(1), u64::from(chunks.end) * CHUNK_BYTES, stripes("2+1", chunks)).into()
}

fn commit(chunks: Range<u32>) -> CommandBody {
    put_coded("a", data(1), u64::from(chunks.end) * CHUNK_BYTES, stripes("2+1", chunks)).into()
}

/// Four nodes and an object of two blobs, of which the first is `stripe(0)` and the second has replicas.
fn with_object() -> Group {
    let mut group = cluster(4);
    group.run(put_coded("a", data(1), 2 * CHUNK_BYTES, stripes("2+1", 0..1)).into()).expect("it is put");
    group
}

fn set_state(group: &mut Group, node: u64, state: NodeState) -> Outcome {
    group.run(SetNodeState { node: NodeId(node), state }.into())
}

/// Applies a copy of a command whose deadline has passed.
fn late_copy(group: &mut Group, body: CommandBody) {
    let (request, deadline) = (RequestId(Uuid::max()), group.now);
    group.now = group.now.plus_millis(1);
    let command = Command { request, deadline, proposed_at: group.now, body };
    assert_eq!(group.apply(&command), Err(Refusal::Expired));
}

/// Collects all garbage, after which only tombstones of orphans may be left.
fn assert_all_is_freed(group: &mut Group) {
    group.collect();
    let left = group.rows.iter().find(|(key, value)| match RowKind::of(key).expect("a kind") {
        RowKind::Data => DataRecord::decode((*value).clone()).expect("a record").is_held(),
        RowKind::Stripe | RowKind::NodeShards | RowKind::CodeStripes | RowKind::Staged => true,
        kind => kind == RowKind::Garbage,
    });
    assert_eq!((left, group.summary().garbage_bytes), (None, 0));
}

/// A backup's rows are a valid index with the same data in use, and name no shard (erasure 27).
fn assert_backup_has_whole_blobs(group: &Group) {
    let (mut rows, mut all, mut kept) = (MemoryRows::default(), Inventory::default(), Inventory::default());
    for (key, value) in group.rows.iter() {
        let used = all.add(key, value).expect("a row");
        let Some(value) = portable(key, value.clone()).expect("a row") else {
            assert_eq!(used, []);
            continue;
        };
        assert_eq!(kept.add(key, &value).expect("a row"), used);
        if key.starts_with(RowKind::Data.tag()) {
            assert!(!DataId::from_bytes(key[1..].try_into().expect("an id")).is_shard());
        }
        assert_ne!(key[0], RowKind::Stripe.tag()[0]);
        rows.put(key.to_vec(), value.to_vec());
    }
    // They also show that no garbage entry lists a shard, and that no data is staged.
    assert_eq!(esker_index::invariants::check(&rows), Ok(()));
}

#[test]
fn random_histories_agree_with_the_rules_and_leave_nothing_behind() {
    let (mut runner, mut refusals) = (TestRunner::deterministic(), BTreeSet::new());
    for _ in 0..25 {
        let mut history = History::new(&mut runner);
        for _ in 0..8 {
            (0..20).for_each(|_| history.step());
            assert_backup_has_whole_blobs(&history.group);
        }
        refusals.append(&mut history.refusals);
        let group = &mut history.group;
        for key in KEYS {
            group.run(delete(key, None).into()).expect("it is deleted");
        }
        group.run(AbortUpload { target: target("part"), upload: UPLOAD }.into()).expect("it is aborted");
        let before = Timestamp(u64::MAX);
        let data = group.answer(&ListStaged { before, after: None, limit: 1000 });
        group.run(DiscardStaged { data, before }.into()).expect("it is discarded");
        assert_all_is_freed(group);
    }
    let expected =
        ["DataNotHeld", "DataSettled", "HasStripes", "NodeGone", "NodeInUse", "StripesMoved", "UnfitNode"];
    assert_eq!(Vec::from_iter(refusals), expected);
}

// erasure 13
#[test]
fn a_slow_repair_does_not_commit_over_a_newer_stripe() {
    let mut group = with_object();
    let (seen, fast, slow) = (stripe(0), moved(&stripe(0), 0, 3, 10), moved(&stripe(0), 1, 3, 11));
    assert_eq!(group.set_stripe(blob(0), Some(&seen), &fast), Ok(()));
    assert_eq!(group.set_stripe(blob(0), Some(&seen), &slow), Err(Refusal::StripesMoved));
    assert_eq!(group.set_stripe(blob(0), None, &stripe(12)), Err(Refusal::StripesMoved));
    assert_eq!(group.stripes(), [(blob(0), fast)]);
    assert_eq!(group.garbage(), &shards(0..1) | &shards(11..15));
}

// erasure 13
#[test]
fn a_second_attempt_after_a_lost_reply_discards_no_committed_shard() {
    let mut group = with_object();
    assert_eq!(group.set_stripe(blob(1), None, &stripe(10)), Ok(()));
    assert_eq!(group.set_stripe(blob(1), None, &stripe(10)), Err(Refusal::StripesMoved));
    let changes = vec![StripeChange { blob: blob(1), seen: None, new: stripe(10) }];
    late_copy(&mut group, SetStripes { changes }.into());
    group.run(Discard { data: vec![(shard(10), 1)] }.into()).expect("it is skipped");
    assert_eq!((group.stripes().len(), group.garbage()), (2, BTreeSet::new()));
}

// erasure 13, 35
#[test]
fn a_shard_that_was_condemned_or_given_up_is_never_committed() {
    let settle: [CommandBody; 2] =
        [Condemn { data: vec![shard(2)] }.into(), Discard { data: vec![(shard(2), 1)] }.into()];
    for command in settle {
        let mut group = cluster(3);
        group.run(command).expect("it is settled");
        assert_eq!(group.run(commit(0..2)), Err(Refusal::DataSettled));
        assert!(group.garbage().is_superset(&(&shards(0..2) | &shards(100..103))));
        // The refused upload's data is garbage, which a worker may still code.
        assert_eq!(group.set_stripe(blob(0), None, &moved(&stripe(10), 0, 0, 2)), Err(Refusal::DataSettled));
        assert_eq!(group.stripes(), []);
        assert_all_is_freed(&mut group);
    }
}

// erasure 13
#[test]
fn a_change_that_would_not_be_a_stripe_of_the_same_bytes_is_refused() {
    let mut group = with_object();
    let (seen, valid) = (stripe(0), moved(&stripe(0), 0, 3, 10));
    let with_shard = |data| {
        let mut new = valid.clone();
        new.shards[0] = ShardRef { node: NodeId(3), data };
        new
    };
    let mut swapped = valid.clone();
    swapped.shards.swap(1, 2);
    let wrong = [
        ("no change", seen.clone()),
        ("another digest", StripeRecord { digest: [8; 16], ..valid.clone() }),
        ("another length", StripeRecord { length: 1, ..valid.clone() }),
        ("kept shards in another code", StripeRecord { code: stripe_of("1+2", 0).code, ..valid.clone() }),
        ("kept shards with other numbers", swapped),
        ("a kept shard on another node", moved(&seen, 0, 3, 0)),
        ("two shards on a node", moved(&seen, 0, 1, 11)),
        ("one id twice", moved(&valid, 1, 0, 10)),
        ("a missing shard", StripeRecord { shards: valid.shards[..2].to_vec(), ..valid.clone() }),
        ("an upload's id", with_shard(data(9))),
        ("another group's shard", with_shard(DataId::shard(1, GroupId(1), 1))),
    ];
    for (case, new) in wrong {
        assert_eq!(group.set_stripe(blob(0), Some(&seen), &new), Err(Refusal::Malformed), "{case}");
    }
    let short = StripeRecord { length: CHUNK_BYTES - 1, ..stripe(20) };
    assert_eq!(group.set_stripe(blob(1), None, &short), Err(Refusal::Malformed));
    assert_eq!(group.set_stripe(blob(2), None, &stripe(20)), Err(Refusal::Malformed), "beyond the end");
    assert_eq!(group.stripes(), [(blob(0), seen)]);
    assert_eq!(group.garbage(), &shards(10..12) | &shards(20..23));
}

// erasure 9
#[test]
fn a_command_with_too_many_shards_is_refused_whole() {
    let mut group = cluster(3);
    assert_eq!(group.run(staging(0..43)), Err(Refusal::Malformed));
    let change = |(chunk, new)| StripeChange { blob: blob(chunk), seen: None, new };
    let changes = stripes("2+1", 43..86).stripes.into_iter().map(change).collect();
    assert_eq!(group.run(SetStripes { changes }.into()), Err(Refusal::Malformed));
    assert_eq!((group.stripes().len(), group.garbage().len()), (0, 2 * 129));
}

// erasure 13, 16
#[test]
fn data_that_is_deleted_while_it_is_coded_is_not_reclaimed_before_its_stripes() {
    let mut group = with_object();
    group.run(copy("a", "b").into()).expect("it is copied");
    group.run(delete("a", None).into()).expect("it is deleted");
    assert_eq!(group.due(9), [], "the copy shares the stripes");
    group.run(delete("b", None).into()).expect("it is deleted");
    let work = group.due(1);
    assert_eq!(group.reclaim(&work), Err(Refusal::HasStripes));
    assert_eq!(BTreeSet::from_iter(group.drop_stripes(&work)), shards(0..3));
    assert_eq!(group.set_stripe(blob(1), None, &stripe(10)), Ok(()));
    assert_eq!(group.reclaim(&work), Err(Refusal::HasStripes));
    assert_eq!(BTreeSet::from_iter(group.drop_stripes(&work)), shards(10..13));
    assert_eq!(group.reclaim(&work), Ok(()));
    assert_eq!(group.set_stripe(blob(1), None, &stripe(20)), Err(Refusal::DataNotHeld));
    assert_eq!(group.drop_stripes(&work), [], "a late copy finds nothing");
    assert_all_is_freed(&mut group);
}

// erasure 16
#[test]
fn deleting_a_version_whose_manifest_is_lost_frees_its_shards() {
    let mut group = with_object();
    let manifest = data(1).manifest();
    group.rows.delete(keys::manifest(manifest));
    group.rows.put(keys::lost_manifest(manifest), LossRecord::ManifestLost.encode(FormatLevel::Five));
    group.run(delete("a", None).into()).expect("it is deleted");
    assert_eq!(group.garbage(), [data(1)].into());
    assert_all_is_freed(&mut group);
}

// erasure 35
#[test]
fn a_guard_that_fails_makes_garbage_of_staged_data_and_new_shards() {
    let mut group = cluster(3);
    group.run(put_coded("a", data(2), 1, NewStripes::default()).into()).expect("it is put");
    group.run(staging(0..1)).expect("it is staged");
    group.run(commit(1..2).with(Guard::KeepVersions)).expect_err("it would replace a version");
    assert_eq!(group.garbage(), &shards(100..103) | &[data(1)].into());
}

// erasure 35
#[test]
fn encrypting_a_version_commits_stripes_of_the_sealed_length() {
    let (mut group, size, salt) = (cluster(3), 300_000, Salt([2; 32]));
    group.run(put_coded("a", data(2), size, NewStripes::default()).into()).expect("it is put");
    let envelope = Envelope {
        mode: EncryptionMode::Managed,
        key_name: "key".into(),
        context: String::new(),
        bucket_key: false,
        identity: DataIdentity([4; 16]),
        salt,
        sealed_key: [3; Envelope::SEALED_KEY_BYTES],
    };
    let sealed = StripeRecord { length: sealed_length(size), ..stripe(0) };
    let stripes = NewStripes { staged_before: 0, stripes: vec![(0, sealed.clone())] };
    let command = EncryptVersion {
        target: target("a"),
        sequence: version(&group, "a", None).found.expect("it is there").sequence,
        size,
        data: NewData::Stored(StoredData { stripes, ..StoredData::complete(data(1)) }),
        encryption: Box::new(Encryption { envelope, salt: Some(salt) }),
        plain: None,
    };
    group.run(command.into()).expect("it is encrypted");
    assert_eq!((group.stripes(), group.garbage()), (vec![(blob(0), sealed)], [data(2)].into()));
}

// erasure 36
#[test]
fn late_copies_of_staging_commands_change_nothing_during_the_upload_or_after_it() {
    let mut group = cluster(3);
    group.run(staging(0..2)).expect("they are staged");
    group.run(staging(2..4)).expect("they are staged");
    for chunks in [0..2, 2..4] {
        late_copy(&mut group, staging(chunks.clone()));
        assert_eq!(group.run(staging(chunks)), Err(Refusal::StripesMoved));
    }
    group.run(commit(4..5)).expect("it is put");
    late_copy(&mut group, staging(2..4));
    late_copy(&mut group, commit(4..5));
    assert_eq!(group.run(staging(0..2)), Err(Refusal::DataSettled));
    assert_eq!((group.stripes().len(), group.garbage()), (5, BTreeSet::new()));
}

// erasure 36, 37
#[test]
fn a_stalled_gateway_commits_nothing_after_its_staged_data_was_discarded() {
    for (is_reclaimed, refusal) in [(false, Refusal::DataSettled), (true, Refusal::StripesMoved)] {
        let mut group = cluster(3);
        group.run(staging(0..2)).expect("they are staged");
        let before = group.now.plus_millis(1);
        group.run(DiscardStaged { data: vec![data(1)], before }.into()).expect("it is discarded");
        if is_reclaimed {
            assert_all_is_freed(&mut group);
        }
        assert_eq!(group.run(staging(2..3)), Err(refusal));
        assert_eq!(group.run(commit(3..4)), Err(refusal));
        assert_all_is_freed(&mut group);
    }
}

// erasure 36
#[test]
fn a_version_is_refused_if_a_staged_stripe_is_missing_or_does_not_fit_its_length() {
    let short = put_coded("a", data(1), 2 * CHUNK_BYTES - 1, stripes("2+1", 2..2));
    for (command, refusal) in [(commit(3..4), Refusal::StripesMoved), (short.into(), Refusal::Malformed)] {
        let mut group = cluster(3);
        group.run(staging(0..2)).expect("they are staged");
        assert_eq!(group.run(command), Err(refusal));
        assert_all_is_freed(&mut group);
    }
}

// erasure 37
#[test]
fn a_condition_that_fails_after_600_staged_stripes_frees_them_all() {
    let mut group = cluster(3);
    for first in (0..600).step_by(40) {
        group.run(staging(first..first + 40)).expect("they are staged");
    }
    let page = group.answer(&ListStripes { after: Some(blob(597)), data: Some(data(1)), limit: 9 });
    assert_eq!(Vec::from_iter(page.into_iter().map(|(blob, _)| blob)), [blob(598), blob(599)]);
    let mut last = put_coded("a", data(1), 640 * CHUNK_BYTES, stripes("2+1", 600..640));
    last.condition.if_match = Some(ETagCondition::Any);
    assert_eq!(group.run(last.into()), Err(Refusal::NoSuchKey));
    assert_eq!(group.summary().garbage_bytes, 640 * CHUNK_BYTES);
    assert_all_is_freed(&mut group);
}

// erasure 38
#[test]
fn a_shard_is_counted_before_its_node_leaves_or_is_never_committed() {
    let mut group = cluster(4);
    set_state(&mut group, 2, NodeState::Draining).expect("it drains");
    group.run(staging(0..1)).expect("a draining node takes a late shard");
    assert_eq!(set_state(&mut group, 2, NodeState::Removed), Err(Refusal::NodeInUse));
    assert_eq!(group.set_stripe(blob(0), Some(&stripe(0)), &moved(&stripe(0), 2, 3, 10)), Ok(()));
    set_state(&mut group, 2, NodeState::Removed).expect("no stripe names it");
    assert_eq!(group.run(commit(1..2)), Err(Refusal::UnfitNode { node: NodeId(2) }));
    assert_all_is_freed(&mut group);
}

// scale 9
#[test]
fn group_0_heeds_a_ban_from_level_6_on() {
    for (level, expected) in
        [(FormatLevel::Five, None), (FormatLevel::Six, Some(Refusal::UnfitNode { node: NodeId(2) }))]
    {
        let mut group = cluster(4);
        group.run(RaiseLevel { level }.into()).expect("the level rises");
        group.run(BanShards { node: NodeId(2) }.into()).expect("it has no shards");
        assert_eq!(group.run(staging(0..1)).err(), expected);
    }
}

// erasure 38
#[test]
fn a_lost_node_keeps_its_shards_but_takes_no_new_one() {
    let mut group = with_object();
    register(&mut group, 4, NodeRoles::new([NodeRole::Metadata]).expect("roles"));
    set_state(&mut group, 0, NodeState::Lost).expect("it is lost");
    for node in [0, 4, 5] {
        let refused = group.set_stripe(blob(0), Some(&stripe(0)), &moved(&stripe(0), 0, node, 10 + node));
        assert_eq!(refused, Err(Refusal::UnfitNode { node: NodeId(node) }));
    }
    assert_eq!(group.set_stripe(blob(0), Some(&stripe(0)), &moved(&stripe(0), 1, 3, 20)), Ok(()));
    let status = group.answer(&GetErasureStatus);
    let half = Tally { count: 1, bytes: CHUNK_BYTES / 2 };
    assert_eq!(status.nodes, [0, 2, 3].map(|node| (NodeId(node), half)));
    assert_eq!(status.codes, [(stripe(0).code, Tally { count: 1, bytes: CHUNK_BYTES })]);
}

// erasure 38
#[test]
fn a_lost_node_can_be_removed_although_a_stripe_names_it() {
    let mut group = with_object();
    assert_eq!(set_state(&mut group, 0, NodeState::Removed), Err(Refusal::NodeInUse));
    set_state(&mut group, 0, NodeState::Lost).expect("it is lost");
    set_state(&mut group, 0, NodeState::Removed).expect("its shard is gone anyway");
    assert_eq!(group.set_stripe(blob(0), Some(&stripe(0)), &moved(&stripe(0), 0, 3, 20)), Ok(()));
    assert!(group.answer(&GetErasureStatus).nodes.iter().all(|(node, _)| *node != NodeId(0)));
}

// erasure 2
#[test]
fn auto_counts_as_on_from_the_fourth_storage_node() {
    let mut group = cluster(3);
    let auto = SetErasure { mode: Some(ErasureMode::Auto), ..SetErasure::default() };
    group.run(auto.into()).expect("it is set");
    set_state(&mut group, 0, NodeState::Lost).expect("it is given up");
    register(&mut group, 3, NodeRoles::ALL);
    assert!(!group.answer(&GetErasure).0.ever_on, "a replacement is no fourth node");
    register(&mut group, 4, NodeRoles::ALL);
    assert!(group.answer(&GetErasure).0.ever_on);
}

#[test]
fn settings_change_one_at_a_time_and_a_report_goes_with_its_node() {
    let mut group = cluster(4);
    let (default, version) = group.answer(&GetErasure);
    assert!(!default.ever_on);
    let mode = |mode| SetErasure { mode: Some(mode), ..SetErasure::default() };
    let paused = SetErasure { paused: Some(true), ..SetErasure::default() };
    for command in [mode(ErasureMode::Auto), paused.clone(), paused, mode(ErasureMode::Off)] {
        group.run(command.into()).expect("it is set");
    }
    let no_rate = SetErasure { bytes_per_second: Some(0), ..mode(ErasureMode::Auto) };
    assert_eq!(group.run(no_rate.into()), Err(Refusal::Malformed));
    let (record, raised) = group.answer(&GetErasure);
    assert_eq!(
        (record.ever_on, record.settings.paused, record.settings.mode),
        (true, true, ErasureMode::Off)
    );
    assert_eq!(raised, version + 3);

    let report = |node| PutReport { source: ReportSource::Node(NodeId(node)), figures: vec![(1, node)] };
    for node in [0, 1] {
        group.run(report(node).into()).expect("it is stored");
    }
    set_state(&mut group, 0, NodeState::Removed).expect("it is removed");
    assert_eq!(group.run(report(0).into()), Err(Refusal::NoSuchNode));
    let reports = group.answer(&GetErasureStatus).reports;
    assert_eq!(Vec::from_iter(reports.into_iter().map(|(_, report)| report.figures)), [[(1, 1)]]);
}

// erasure 30
#[test]
fn below_level_5_no_row_of_erasure_coding_is_written() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Unversioned);
    (0..3).for_each(|node| register(&mut group, node, NodeRoles::ALL));
    let on = SetErasure { mode: Some(ErasureMode::Auto), ..SetErasure::default() };
    for command in [staging(0..1), commit(0..1), on.into()] {
        assert_eq!((command.level(), group.run(command)), (FormatLevel::Five, Err(Refusal::Malformed)));
    }
    assert!(group.rows.iter().all(|(key, _)| key[0] != RowKind::Stripe.tag()[0]));
    assert_eq!(commit(0..0).level(), FormatLevel::One, "an upload without stripes keeps its level");
}

#[test]
fn a_tebibyte_of_full_blobs_takes_so_many_mebibytes_of_keys_and_values() {
    let size = |group: &Group| {
        let rows = group.rows.iter().filter(|(key, _)| !key.starts_with(RowKind::Outcome.tag()));
        rows.map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>()
    };
    for (code, mebibytes) in [("2+2", 38), ("4+2", 53), ("6+2", 69), ("9+3", 101), ("12+4", 132)] {
        let mut group = cluster(16);
        let sizes = [0..1, 1..9].map(|chunks| {
            group
                .run(stage(data(1), 9 * CHUNK_BYTES, stripes(code, chunks)).into())
                .expect("they are staged");
            size(&group)
        });
        assert_eq!((sizes[1] - sizes[0]) * (1 << 20) / (8 * CHUNK_BYTES), mebibytes, "{code}");
    }
}
