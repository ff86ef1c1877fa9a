//! What follows from the table of row kinds: the removal of a bucket, and errors for rows that are not in it.

use crate::support::deliveries::{HOOK, notify, on_delivery};
use crate::support::feed::follow;
use crate::support::import::{fill, filling, finish, foreign, write};
use crate::support::mirrors;
use crate::support::requests::{
    BUCKET, complete, create_upload, data, delete, put, put_part, set_versioning, target,
};
use crate::support::rows::Group;
use crate::support::snapshots::{drop_named, release_all, schedule, take};
use crate::support::thin::{EVERYTHING, set_thinning};
use bytes::Bytes;
use esker_index::backup::{Inventory, LossFinder, portable};
use esker_index::command::{
    Attachments, CommandBody, CreateUpload, DeliveryChange, MirrorChange, MirrorStep, NewData, PurgeBucket,
    PutBucketSetting, PutHistory, PutLifecycleWalk, PutObject, PutPart, SampleUsage, SealBucket, StartUndo,
    UndoBatch, UndoKeys, UndoneKey,
};
use esker_index::invariants;
use esker_index::keys::{self, Owner, RowKind};
use esker_index::outcome::{Done, Step};
use esker_index::records::{
    LifecycleWalk, Record as _, SettingKind, UndoEffect, UndoGoal, UndoSpec, VersionRecord,
};
use esker_index::rows::Rows as _;
use esker_types::{BucketId, Sequence, Timestamp, UploadId, VersionId, VersioningState};
use uuid::Uuid;

/// A bucket with a row of every kind that buckets own.
fn full_bucket() -> Group {
    let mut group = filling();
    fill(&mut group, write("imported", foreign("id"), 1)).expect("it is written");
    finish(&mut group);
    follow(&mut group, "r");
    group.run(notify(&[HOOK], "rules").into()).expect("they are set");
    set_versioning(&mut group, VersioningState::Suspended);
    let (tags, acl) = (vec![("a".into(), "b".into())], Some(Bytes::from_static(b"acl")));
    let attachments = Attachments { tags, acl, ..Attachments::default() };
    group.run(PutObject { attachments, ..put("null", NewData::Empty) }.into()).expect("it is stored");
    group.run(put("removed", NewData::Empty).into()).expect("it is stored");
    set_versioning(&mut group, VersioningState::Enabled);

    let (bucket, upload, zero) = (BUCKET, UploadId(Uuid::from_u128(2)), Sequence(0));
    let walk = LifecycleWalk {
        settings: 0,
        began: Timestamp(0),
        sequence: zero,
        versions: 0,
        next_due: None,
        position: None,
    };
    let spec = UndoSpec {
        prefix: String::new(),
        goal: UndoGoal::Exact(zero),
        base: zero,
        planned: None,
        creator: Bytes::new(),
    };
    let keys = vec![UndoneKey { key: target("gone").key, expected: None, restored: None }];
    let undo = UndoKeys { bucket, keys, author: None, entropy: 0 };
    let commands: [CommandBody; 14] = [
        take("s"),
        schedule("often", 1, false),
        delete("removed", Some(VersionId::Null)).into(),
        create_upload("completed").into(),
        put_part("completed", data(1)).into(),
        complete("completed").into(),
        CreateUpload { upload, ..create_upload("open") }.into(),
        PutPart { upload, ..put_part("open", data(2)) }.into(),
        SampleUsage { bucket, day: Timestamp(0) }.into(),
        PutBucketSetting { bucket, kind: SettingKind(1), value: Some(Bytes::new()), known: None }.into(),
        PutHistory { bucket, days: Some(1), is_lifecycle_paused: None }.into(),
        PutLifecycleWalk { bucket, walk }.into(),
        StartUndo { bucket, spec }.into(),
        UndoBatch { job: 1, revision: 1, undo, effects: vec![UndoEffect::Gone], next: Some("gone".into()) }
            .into(),
    ];
    for command in commands {
        group.now = group.now.plus_millis(1_000);
        assert!(group.run(command.clone()).is_ok(), "{command:?}");
    }
    set_thinning(&mut group, bucket, EVERYTHING);
    // It becomes a mirror, and is promoted again.
    let (source, successor) = (mirrors::source("back"), mirrors::READER.to_owned());
    mirrors::attach(&mut group, &successor);
    let demote = MirrorChange::Demote { source, successor, ancestors: Vec::new(), keep_seconds: 0 };
    group.run(mirrors::steer(demote)).expect("it is demoted");
    mirrors::claim(&mut group);
    for command in [mirrors::advance(MirrorStep::Settings(1, Vec::new())), mirrors::forced()] {
        group.run(command).expect("it is done");
    }
    esker_index::restore::suspend(&mut group.rows, &mut Default::default()).expect("it is restored");
    group
}

fn rows_of(group: &Group, kind: RowKind) -> Vec<(Vec<u8>, Bytes)> {
    let own = group.rows.iter().filter(|(row, _)| row.starts_with(&kind.of_bucket(BUCKET)));
    own.map(|(row, value)| (row.to_vec(), value.clone())).collect()
}

fn owned_by_buckets() -> impl Iterator<Item = RowKind> {
    RowKind::ALL.iter().copied().filter(|kind| matches!(kind.owner(), Owner::Bucket(_)))
}

#[test]
fn removing_a_bucket_leaves_no_row_that_it_owns() {
    let mut group = full_bucket();
    // A bucket is an import or a fork; `snapshots::forks` removes a fork.
    for kind in owned_by_buckets().filter(|kind| *kind != RowKind::Fork) {
        assert_ne!(rows_of(&group, kind), [], "`full_bucket` must write a row of kind {kind:?}");
    }
    group.run(drop_named("s")).expect("it is dropped");
    release_all(&mut group);
    for (row, value) in rows_of(&group, RowKind::Version) {
        let key = String::from_utf8(keys::split_version(&row).expect("a version").0).expect("a key");
        let id = VersionRecord::decode(value).expect("a version").id;
        group.run(delete(&key, Some(id)).into()).expect("it is removed");
    }
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    group.run(on_delivery(DeliveryChange::SkipAll).into()).expect("its events are given up");
    while group.run(PurgeBucket { bucket: BUCKET }.into()) == Ok(Done::Step(Step::More)) {}
    for kind in owned_by_buckets() {
        assert_eq!(rows_of(&group, kind), [], "{kind:?}");
    }
}

#[test]
fn a_row_without_its_bucket_breaks_an_invariant() {
    let mut rows = full_bucket().rows;
    rows.put(keys::history(BucketId(9)), Vec::new());
    assert!(invariants::check(&rows).is_err_and(|broken| broken.starts_with("rows of no bucket")));
}

#[test]
fn a_row_of_an_unknown_kind_is_an_error() {
    let (key, value) = (b"~", Bytes::new());
    assert!(portable(key, value.clone()).is_err());
    assert!(Inventory::default().add(key, &value).is_err());
    assert!(LossFinder::default().add(key, &value).is_err());
    let mut rows = full_bucket().rows;
    rows.put(key.to_vec(), Vec::new());
    assert!(invariants::check(&rows).is_err_and(|broken| broken.contains("unknown kind of row")));
}
