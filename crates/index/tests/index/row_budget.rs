//! The largest commands that proposers make stay within the limit of rows, with every feature on and with room for more.

use crate::support::requests::{
    BUCKET, complete, create_upload, data, delete, group_at, put, put_part, set_versioning, target, version,
};
use crate::support::rows::{Group, ROWS_MAX};
use bytes::Bytes;
use esker_index::command::{
    Attachments, CommandBody, CompleteUpload, CreateUpload, Expected, ExpireObjects, KeyRemovals, NewData,
    PutAccountQuota, PutBucketLock, PutBucketQuota, PutObject, PutPart, RemoveVersions, StartUndo,
    StoredData, UndoBatch, UndoKeys, UndoneKey, VersionRemoval,
};
use esker_index::keys::RowKind;
use esker_index::outcome::Done;
use esker_index::records::{Encryption, UndoEffect, UndoGoal, UndoSpec};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::{
    BucketLock, FormatLevel, Retention, RetentionMode, Sequence, UploadId, VersionId, VersionLock,
    VersioningState,
};
use uuid::Uuid;

/// An allowance per key, since no small bucket has the worst shape: its own leaf of the live-key index, the sibling of a split
/// or a join, and their parent.
const LIVE_ROWS: usize = 3;
/// Reserved per change: its row in a change feed.
const FEED_ROWS: usize = 1;
/// Reserved per removal: the version that a snapshot keeps, and its entry in the queue for release.
const KEPT_ROWS: usize = 2;
/// Reserved per removal: the imported ids of the two older removals that it forgets.
const IMPORTED_ID_ROWS: usize = 2;
/// Reserved per command: the rows of the job whose cursor it advances.
const JOB_ROWS: usize = 4;
/// Any command may expire 32 outcomes, and 16 completed uploads of two rows each.
const EXPIRED_ROWS: usize = 64;

const REMOVALS: usize = CommandBody::REMOVALS_PROPOSED_MAX;
const REMOVAL_RESERVE: usize = FEED_ROWS + KEPT_ROWS + IMPORTED_ID_ROWS;

/// Each key has a top-level prefix, and so a row of usage, of its own.
fn key(number: usize) -> String {
    format!("{number:03}/key")
}

fn current(group: &Group, key: &str) -> (Sequence, VersionId) {
    let found = version(group, key, None).found.expect("it is there");
    (found.sequence, found.record.id)
}

/// A bucket with quotas, a backlog of all that expires, and objects that share no row: each has tags, an ACL, stored data and
/// its own key of the ring. They are locked if versioning is enabled, and otherwise null versions.
fn bucket(objects: usize, versioning: VersioningState) -> Group {
    let mut group = group_at(FormatLevel::NEWEST, VersioningState::Enabled);
    let quota = Some(1 << 40);
    group.run(PutBucketQuota { bucket: BUCKET, quota }.into()).expect("it is set");
    group.run(PutAccountQuota { owner: "root".into(), quota }.into()).expect("it is set");
    for _ in 0..2 * REMOVALS {
        group.run(put("old", NewData::Empty).into()).expect("it is stored");
        group.run(delete("old", Some(current(&group, "old").1)).into()).expect("it is removed");
    }
    for number in 1..=16 {
        let upload = UploadId(Uuid::from_u128(number.into()));
        group.run(CreateUpload { upload, ..create_upload("upload") }.into()).expect("it begins");
        group.run(PutPart { upload, ..put_part("upload", data(number)) }.into()).expect("it is stored");
        group.run(CompleteUpload { upload, ..complete("upload") }.into()).expect("it completes");
    }
    let mut lock = VersionLock::default();
    if versioning == VersioningState::Enabled {
        group
            .run(PutBucketLock { bucket: BUCKET, lock: BucketLock { default: None } }.into())
            .expect("it is set");
        lock.retention =
            Some(Retention { mode: RetentionMode::Compliance, until: group.now.plus_millis(1_000) });
    }
    set_versioning(&mut group, versioning);
    for number in 0..objects {
        let salt = Salt([2; 32]);
        let envelope = Envelope {
            mode: EncryptionMode::Managed,
            key_name: format!("key-{number}"),
            context: String::new(),
            bucket_key: false,
            identity: DataIdentity([4; 16]),
            salt,
            sealed_key: [3; Envelope::SEALED_KEY_BYTES],
        };
        let attachments = Attachments {
            tags: vec![("a".into(), "b".into())],
            acl: Some(Bytes::from_static(b"acl")),
            lock,
            encryption: Some(Box::new(Encryption { envelope, salt: Some(salt) })),
            ..Attachments::default()
        };
        let stored = NewData::Stored(StoredData::complete(data(100 + number as u64)));
        group.run(PutObject { attachments, ..put(&key(number), stored) }.into()).expect("it is stored");
    }
    group
}

/// Runs a command of so many changes once everything has expired. Each change must write `rows` rows, or the bucket is not
/// the worst case.
fn fits(mut group: Group, command: CommandBody, changes: usize, rows: usize, reserve: usize) {
    group.now = group.now.plus_millis(365 * 24 * 3_600_000);
    let done = group.run(command).expect("it is applied");
    assert!(!matches!(&done, Done::Batch { outcomes } if outcomes.iter().any(Result::is_err)), "{done:?}");
    let written = group.written.iter().filter(|row| !row.starts_with(RowKind::Live.tag())).count();
    assert_eq!((written - EXPIRED_ROWS) / changes, rows, "{written} rows");
    let worst = written + changes * (LIVE_ROWS + reserve) + JOB_ROWS;
    assert!(worst <= ROWS_MAX, "{written} rows were written, and {worst} may be");
}

fn remove_all(group: &Group, expected: fn(VersionId) -> Expected) -> CommandBody {
    let removal = |key: String| {
        let (sequence, id) = current(group, &key);
        let versions = vec![VersionRemoval { sequence, expected: expected(id) }];
        KeyRemovals { key: target(&key).key, retained: Vec::new(), versions }
    };
    RemoveVersions { bucket: BUCKET, keys: (0..REMOVALS).map(key).map(removal).collect() }.into()
}

#[test]
fn the_largest_command_of_delete_objects_fits() {
    let group = bucket(REMOVALS, VersioningState::Enabled);
    let command = remove_all(&group, Expected::Id);
    // Version, tags, ACL, garbage, envelope count and usage; three rows of the past, and six of two forgotten removals.
    fits(group, command, REMOVALS, 15, REMOVAL_RESERVE);
}

#[test]
fn the_largest_removal_by_lifecycle_rules_fits() {
    let group = bucket(REMOVALS, VersioningState::Suspended);
    let command = remove_all(&group, |_| Expected::Newest);
    // The null row comes on top.
    fits(group, command, REMOVALS, 16, REMOVAL_RESERVE);
}

#[test]
fn the_largest_expiration_by_lifecycle_rules_fits() {
    let group = bucket(REMOVALS, VersioningState::Suspended);
    let objects = (0..REMOVALS).map(key).map(|key| (target(&key).key, current(&group, &key).0)).collect();
    // Each marker replaces a null version, whose removal needs one trace less.
    fits(group, ExpireObjects { bucket: BUCKET, objects, entropy: 0 }.into(), REMOVALS, 16, REMOVAL_RESERVE);
}

#[test]
fn the_largest_batch_of_an_undo_job_fits() {
    let count = CommandBody::UNDO_KEYS_MAX;
    let mut group = bucket(count, VersioningState::Enabled);
    let mut keys = Vec::new();
    for key in (0..count).map(key) {
        let restored = Some(current(&group, &key).0);
        group.run(delete(&key, None).into()).expect("it gets a marker");
        keys.push(UndoneKey { key: target(&key).key, expected: Some(current(&group, &key).0), restored });
    }
    let (goal, base) = (UndoGoal::Exact(Sequence(0)), Sequence(0));
    let spec = UndoSpec { prefix: String::new(), goal, base, planned: None, creator: Bytes::new() };
    group.run(StartUndo { bucket: BUCKET, spec }.into()).expect("it starts");
    let undo = UndoKeys { bucket: BUCKET, keys, author: None, entropy: 0 };
    let batch =
        UndoBatch { job: 1, revision: 1, undo, effects: vec![UndoEffect::Restored; count], next: None };
    // Version, tags, reference count, envelope count and usage. An undo removes nothing.
    fits(group, batch.into(), count, 5, FEED_ROWS);
}
