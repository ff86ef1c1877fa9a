//! The largest commands that proposers make stay within the limit of rows, with every feature on and with room for more.

use crate::support::deliveries::{QUEUE, create_queue, many, notify, on_queue, on_target, send};
use crate::support::feed::{bucket_record, follow, status};
use crate::support::import::{created, fill, filling, finish, foreign, write};
use crate::support::mirrors::{Pair, advance};
use crate::support::requests::{
    BUCKET, complete, create_upload, data, delete, group_at, put, put_part, set_versioning, target, version,
};
use crate::support::rows::{Group, ROWS_MAX};
use crate::support::snapshots::{FORK, drop_named, release_all, take};
use crate::support::stripes::{cluster, moved, put_coded, register, stage, stripe_of};
use crate::support::thin::{EVERYTHING, Seen, all_stored, fork, plain, set_thinning, upload};
use bytes::Bytes;
use esker_index::command::{
    AdvanceMirror, Attachments, ChangeQueue, CommandBody, CompleteUpload, CreateUpload, Discard, DiscardFork,
    Expected, ExpireObjects, KeyRemovals, NewData, NewStripes, PurgeBucket, PutAccountQuota, PutBucketLock,
    PutBucketQuota, PutNotifications, PutObject, PutPart, QueueChange, ReleaseKept, RemoveVersions,
    RewriteVersions, SetStripes, StartUndo, StoredData, StripeChange, SweepQueues, TargetChange, TrimFeed,
    UndoBatch, UndoKeys, UndoneKey, VersionContent, VersionRemoval, WriteVersion,
};
use esker_index::keys::RowKind;
use esker_index::outcome::{Done, Step};
use esker_index::records::{
    DeliveryRecord, Encryption, ReaderRecord, StripeRecord, UndoEffect, UndoGoal, UndoSpec,
};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::{
    BlobId, BucketLock, CHUNK_BYTES, FormatLevel, NodeId, NodeRoles, Retention, RetentionMode, Sequence,
    UploadId, VersionId, VersionLock, VersioningState,
};
use uuid::Uuid;

/// An allowance per key, since no small bucket has the worst shape: its own leaf of the live-key index, the sibling of a split
/// or a join, and their parent.
const LIVE_ROWS: usize = 3;
/// Reserved per command: the rows of the job whose cursor it advances.
const JOB_ROWS: usize = 4;
/// Any command may expire 32 outcomes, and 16 completed uploads of two rows each.
const EXPIRED_ROWS: usize = 64;

const REMOVALS: usize = CommandBody::REMOVALS_PROPOSED_MAX;

/// Each key has a top-level prefix, and so a row of usage, of its own.
fn key(number: usize) -> String {
    format!("{number:03}/key")
}

fn current(group: &Group, key: &str) -> (Sequence, VersionId) {
    let found = version(group, key, None).found.expect("it is there");
    (found.sequence, found.record.id)
}

fn attachments(number: usize, lock: VersionLock) -> Attachments {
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
    Attachments {
        tags: vec![("a".into(), "b".into())],
        acl: Some(Bytes::from_static(b"acl")),
        lock,
        encryption: Some(Box::new(Encryption { envelope, salt: Some(salt) })),
        ..Attachments::default()
    }
}

fn complete_uploads(group: &mut Group) {
    for number in 1..=16 {
        let upload = UploadId(Uuid::from_u128(number.into()));
        group.run(CreateUpload { upload, ..create_upload("upload") }.into()).expect("it begins");
        group.run(PutPart { upload, ..put_part("upload", data(number)) }.into()).expect("it is stored");
        group.run(CompleteUpload { upload, ..complete("upload") }.into()).expect("it completes");
    }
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
    complete_uploads(&mut group);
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
        let attachments = attachments(number, lock);
        let stored = NewData::Stored(StoredData::complete(data(100 + number as u64)));
        group.run(PutObject { attachments, ..put(&key(number), stored) }.into()).expect("it is stored");
    }
    group
}

/// The versions that [`key`] names.
fn objects(group: &Group) -> Vec<Seen> {
    let mut all = all_stored(&group.rows);
    all.retain(|it| it.target.key.as_str().ends_with("/key") && it.data().is_some());
    all
}

/// Makes each object a delta with a base of its own, which no version uses.
fn make_deltas(group: &mut Group) {
    let versioning = bucket_record(&group.rows, BUCKET).versioning;
    set_versioning(group, VersioningState::Enabled);
    set_thinning(group, BUCKET, EVERYTHING);
    let versions = objects(group);
    for (number, version) in versions.iter().enumerate() {
        let attachments = attachments(number, VersionLock::default());
        let base = PutObject { attachments, ..plain(version.target.key.as_str(), 2_000 + number as u64) };
        group.run_unchecked(base.into()).expect("it is stored");
    }
    for (number, pair) in (3_000..).zip(objects(group).chunks(2)) {
        for command in [pair[1].delta(&pair[0], number).into(), pair[0].remove()] {
            group.run_unchecked(command).expect("it is done");
        }
    }
    set_versioning(group, versioning);
}

/// As [`fits`], and also if all are deltas: each then gives up its base, and that one's count of deltas (thin 11).
fn removal_fits(group: Group, command: &CommandBody, rows: usize) {
    let mut thin = group.clone();
    make_deltas(&mut thin);
    follow(&mut thin, "r");
    fits_once(thin, command.clone(), REMOVALS, rows + 2);
    fits(group, command, REMOVALS, rows);
}

/// Runs a command of so many changes with an open feed, once everything has expired. Each change must write `rows` rows, or
/// the bucket is not the worst case. With a snapshot, a kept row and its queue entry replace the garbage and the envelope count.
fn fits(mut group: Group, command: &CommandBody, changes: usize, rows: usize) {
    follow(&mut group, "r");
    let mut pinned = group.clone();
    pinned.run(take("s")).expect("it is taken");
    [group, pinned].into_iter().for_each(|group| fits_once(group, command.clone(), changes, rows));
}

fn fits_once(mut group: Group, command: CommandBody, changes: usize, rows: usize) {
    group.now = group.now.plus_millis(365 * 24 * 3_600_000);
    let done = group.run(command).expect("it is applied");
    assert!(!matches!(&done, Done::Batch { outcomes } if outcomes.iter().any(Result::is_err)), "{done:?}");
    let written = group.written.iter().filter(|row| !row.starts_with(RowKind::Live.tag())).count();
    assert_eq!((written - EXPIRED_ROWS) / changes, rows, "{written} rows");
    let worst = written + changes * LIVE_ROWS + JOB_ROWS;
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
    // Version, tags, ACL, garbage, envelope count, usage and change; three rows of the past, and six of two forgotten removals.
    removal_fits(group, &command, 16);
}

// import 15
#[test]
fn the_largest_removal_of_imported_versions_fits() {
    let mut group = filling();
    for number in 0..2 * REMOVALS {
        fill(&mut group, write("old", foreign(&number.to_string()), 1 + number as u64))
            .expect("it is written");
    }
    for number in 0..REMOVALS {
        let stored = NewData::Stored(StoredData::complete(data(100 + number as u64)));
        let content = VersionContent::Object(put("a", stored).object);
        let attachments = attachments(number, VersionLock::default());
        let command = WriteVersion { content, attachments, ..write(&key(number), foreign("id"), 1) };
        fill(&mut group, command).expect("it is written");
    }
    finish(&mut group);
    for _ in 0..2 * REMOVALS {
        group.run(delete("old", Some(current(&group, "old").1)).into()).expect("it is removed");
    }
    complete_uploads(&mut group);
    let command = remove_all(&group, Expected::Id);
    // The rows of three ids come on top: its own, and those of the two removals that it forgets.
    removal_fits(group, &command, 19);
}

#[test]
fn the_largest_removal_by_lifecycle_rules_fits() {
    let group = bucket(REMOVALS, VersioningState::Suspended);
    let command = remove_all(&group, |_| Expected::Newest);
    // The null row comes on top.
    removal_fits(group, &command, 17);
}

#[test]
fn the_largest_expiration_by_lifecycle_rules_fits() {
    let group = bucket(REMOVALS, VersioningState::Suspended);
    let objects = (0..REMOVALS).map(key).map(|key| (target(&key).key, current(&group, &key).0)).collect();
    // Each marker replaces a null version, whose removal needs one trace less.
    removal_fits(group, &ExpireObjects { bucket: BUCKET, objects, entropy: 0 }.into(), 17);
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
    // Version, tags, reference count, envelope count, usage and change. An undo removes nothing.
    fits(group, &batch.into(), count, 6);
}

/// Two accounts, with so many targets that a bucket can have no more deliveries.
const MOST_TARGETS: [(usize, usize); 2] =
    [(1, PutNotifications::TARGETS_MAX), (2, DeliveryRecord::PER_BUCKET_MAX - PutNotifications::TARGETS_MAX)];

/// As many as a bucket can have, each with a backlog. The first account's are ending.
fn add_all_deliveries(group: &mut Group) {
    for (account, count) in MOST_TARGETS {
        group.run(notify(&many(account, count), "one").into()).expect("they are set");
        group.run(put("a", NewData::Empty).into()).expect("it is stored");
    }
}

// changes 7
#[test]
fn the_largest_change_of_notification_rules_fits() {
    let mut group = group_at(FormatLevel::NEWEST, VersioningState::Enabled);
    for (account, count) in MOST_TARGETS {
        let rules = notify(&many(account, count), &account.to_string());
        group.run(rules.into()).expect("they are set");
    }
    // Each delivery ends or begins, with its rules and its reader. The setting and the bucket change.
    wrote(&group, 3 * DeliveryRecord::PER_BUCKET_MAX + 2);
}

// changes 13
#[test]
fn the_largest_commands_of_a_queue_fit_and_the_next_ones_continue() {
    for is_deleted in [false, true] {
        let mut group = group_at(FormatLevel::NEWEST, VersioningState::Enabled);
        group.run(create_queue(QUEUE)).expect("it is created");
        for _ in 0..2 {
            group.run(send(ChangeQueue::SEND_MAX)).expect("they are sent");
            wrote(&group, 2 * ChangeQueue::SEND_MAX + 1);
        }
        group.now = group.now.plus_millis(365 * 24 * 3_600_000);
        let mut step = on_queue(QueueChange::Trim);
        if is_deleted {
            group.run(on_target(QUEUE, TargetChange::DeleteQueue)).expect("it is deleted");
            step = SweepQueues.into();
        }
        assert_eq!(group.run(step.clone()), Ok(Done::Step(Step::More)));
        wrote(&group, 2 * ChangeQueue::TRIM_MAX + 1);
        group.run(step.clone()).expect("it continues");
        assert_eq!(group.run(step), Ok(Done::Step(Step::Finished)));
        assert!(!group.rows.iter().any(|(row, _)| row.starts_with(RowKind::Message.tag())));
    }
}

// changes 2
#[test]
fn the_largest_trim_of_a_feed_fits_and_the_next_one_continues() {
    let mut group = group_at(FormatLevel::NEWEST, VersioningState::Enabled);
    (0..ReaderRecord::PER_BUCKET_MAX).for_each(|number| follow(&mut group, &number.to_string()));
    add_all_deliveries(&mut group);
    for _ in 0..TrimFeed::CHANGES_MAX {
        group.run_unchecked(put("a", NewData::Empty).into()).expect("it is stored");
    }
    group.now = group.now.plus_millis(365 * 24 * 3_600_000);
    let trim = CommandBody::from(TrimFeed { bucket: BUCKET, keep_seconds: 0 });
    assert_eq!(group.run(trim.clone()), Ok(Done::Step(Step::More)));
    // Every reader expires, and the feed's start moves.
    wrote(&group, TrimFeed::CHANGES_MAX + ReaderRecord::PER_BUCKET_MAX + DeliveryRecord::PER_BUCKET_MAX + 1);
    assert!(status(&group).is_open);
    assert_eq!(group.run(trim), Ok(Done::Step(Step::Finished)));
    assert!(!status(&group).is_open);
}

const NODES: u64 = CommandBody::NODES_MAX as u64;

/// A stripe that shares as few nodes as possible with those of other chunks.
fn spread(code: &str, chunk: u32) -> (u32, StripeRecord) {
    let mut stripe = stripe_of(code, u64::from(chunk) * 100);
    let first = u64::from(chunk) * stripe.shards.len() as u64;
    stripe.shards.iter_mut().for_each(|shard| shard.node = NodeId((first + shard.node.0) % NODES));
    (chunk, stripe)
}

/// The last command wrote so many rows beside those that any command may write, and there is room for those, too.
fn wrote(group: &Group, rows: usize) {
    let common =
        [RowKind::Outcome, RowKind::Completed, RowKind::CompletedUntil, RowKind::Group, RowKind::Live];
    let own = group.written.iter().filter(|row| !common.contains(&RowKind::of(row).expect("a kind")));
    assert_eq!(own.count(), rows);
    assert!(rows + EXPIRED_ROWS + LIVE_ROWS + JOB_ROWS + 2 <= ROWS_MAX);
}

// erasure 9, 35
#[test]
fn the_largest_upload_with_stripes_and_the_largest_drop_fit() {
    let mut group = bucket(1, VersioningState::Suspended);
    follow(&mut group, "r");
    (0..NODES).for_each(|node| register(&mut group, node, NodeRoles::ALL));
    let stripes = NewStripes { staged_before: 0, stripes: (0..64).map(|n| spread("1+1", n)).collect() };
    let mut command = put_coded(&key(0), data(999), 65 * CHUNK_BYTES, stripes);
    let NewData::Stored(stored) = &mut command.object.data else { unreachable!("it has stripes") };
    stored.late = (0..NODES).map(NodeId).collect();
    group.run(command.into()).expect("it is put");
    // 64 stripes, 128 shards, 129 counters and 256 repair rows, beside those of the version, the one it replaces and the change.
    wrote(&group, 577 + 18);

    group.run(put(&key(0), NewData::Empty).into()).expect("it is replaced");
    let work = group.due(100);
    assert_eq!(group.drop_stripes(&work).len(), CommandBody::SHARDS_MAX);
    wrote(&group, 64 + 128 + 129 + 1);
}

// erasure 9, 13
#[test]
fn the_largest_change_of_stripes_fits() {
    let (mut group, data) = (cluster(NODES), data(1));
    for first in (0..64).step_by(8) {
        let stripes = (first..first + 8).map(|chunk| spread("12+4", chunk)).collect();
        let command = stage(data, 64 * CHUNK_BYTES, NewStripes { staged_before: first, stripes });
        group.run(command.into()).expect("they are staged");
    }
    let change = |(blob, seen): (BlobId, StripeRecord)| {
        let new = moved(&seen, 0, seen.shards[0].node.0, u64::from(blob.chunk) * 100 + 99);
        StripeChange { blob, seen: Some(seen), new }
    };
    let changes = group.stripes().into_iter().map(change).collect();
    assert_eq!(group.run(SetStripes { changes }.into()), Ok(Done::StripesSet { refused: Vec::new() }));
    // Stripes, shards, counters and a garbage entry.
    wrote(&group, 64 + 128 + 257 + 1);
}

// thin 2, 11
#[test]
fn the_largest_rewrite_fits() {
    let mut group = bucket(0, VersioningState::Enabled);
    follow(&mut group, "r");
    set_thinning(&mut group, BUCKET, EVERYTHING);
    (0..NODES).for_each(|node| register(&mut group, node, NodeRoles::ALL));
    let [old_base, base, version] = [101, 102, 103].map(|number| {
        let mut put = plain("a", number);
        put.object.size = 66 * CHUNK_BYTES;
        upload(&mut group, put)
    });
    for command in [version.delta(&old_base, 104).into(), old_base.remove()] {
        group.run(command).expect("it is done");
    }
    let (version, mut sequences) = (version.again(&group), vec![version.sequence]);
    while sequences.len() < RewriteVersions::VERSIONS_MAX {
        group.run_unchecked(version.copy_to(target("a"))).expect("it is copied");
        sequences.insert(0, current(&group, "a").0);
    }
    let mut command = RewriteVersions { sequences, length: 65 * CHUNK_BYTES, ..version.delta(&base, 105) };
    command.data.stripes.stripes = (0..64).map(|n| spread("1+1", n)).collect();
    group.run(command.into()).expect("they are rewritten");
    // Versions; stripes, shards, counters and two notes of the first stripe; the new data with its manifest and count; two rows
    // each for the old manifest and for both bases.
    wrote(&group, RewriteVersions::VERSIONS_MAX + (64 + 128 + 129 + 2) + 3 + 3 * 2);
}

// thin 11
#[test]
fn the_largest_release_of_kept_deltas_fits() {
    let mut group = bucket(ReleaseKept::VERSIONS_MAX, VersioningState::Suspended);
    make_deltas(&mut group);
    let removals: Vec<_> = objects(&group).iter().map(Seen::remove).collect();
    for command in [vec![take("s")], removals, vec![drop_named("s")]].concat() {
        group.run_unchecked(command).expect("it is done");
    }
    group.run(ReleaseKept { bucket: BUCKET }.into()).expect("they are released");
    // The kept row, its queue entry, the envelope count, two garbage entries and the count of deltas; the bucket and its account.
    wrote(&group, 6 * ReleaseKept::VERSIONS_MAX + 2);
}

// thin 11
#[test]
fn the_largest_step_of_purging_a_fork_of_deltas_fits() {
    const PURGED: usize = 100;
    let mut group = created(None, None);
    set_versioning(&mut group, VersioningState::Suspended);
    for number in 0..=PURGED {
        let attachments = attachments(number, VersionLock::default());
        let put = PutObject { attachments, ..plain(&key(number), 100 + number as u64) };
        group.run_unchecked(put.into()).expect("it is stored");
    }
    make_deltas(&mut group);
    let removals: Vec<_> = objects(&group).iter().map(Seen::remove).collect();
    fork(&mut group, FORK);
    for command in removals {
        group.run_unchecked(command).expect("it is removed");
    }
    release_all(&mut group);
    group.now = group.now.plus_millis(2_000);
    group.run(DiscardFork { bucket: FORK }.into()).expect("it has expired");
    group.run(PurgeBucket { bucket: FORK }.into()).expect("it takes a step");
    // Version, tags, id, envelope count, two garbage entries and the count of deltas; the bucket and its fork.
    let rows = 7 * PURGED + 2;
    wrote(&group, rows);
    assert!(rows + PURGED + EXPIRED_ROWS + JOB_ROWS <= ROWS_MAX, "each may also have been given an ACL");
}

// erasure 37
#[test]
fn the_largest_discard_of_staged_data_fits() {
    let mut group = cluster(2);
    for number in 0..=CommandBody::STAGED_MAX as u64 {
        let stripes = NewStripes { staged_before: 0, stripes: vec![(0, stripe_of("1+1", number * 2))] };
        group.run(stage(data(number), CHUNK_BYTES, stripes).into()).expect("it is staged");
    }
    group
        .run(Discard { data: (0..500).map(|number| (data(number), 1)).collect() }.into())
        .expect("it is given up");
    // One stays staged, for the collector.
    wrote(&group, 499 + CommandBody::STAGED_MAX + 1);
}

// changes 17
#[test]
fn the_largest_steps_of_a_mirror_fit() {
    const VERSIONS: usize = AdvanceMirror::VERSIONS_MAX;
    let fits = |pair: &mut Pair, count: usize, base_rows: usize| {
        let step = advance(pair.next_step(count));
        pair.mirror.run(step).expect("it is applied");
        let written = pair.mirror.written.iter().filter(|row| !row.starts_with(RowKind::Live.tag())).count();
        // Each change may also forget two removals, of four rows each.
        let worst = written + count * (LIVE_ROWS + 8 + base_rows) + EXPIRED_ROWS;
        assert!(written > 8 * count && worst <= ROWS_MAX, "{written} rows were written, and {worst} may be");
    };
    let mut pair = Pair::new(bucket(VERSIONS, VersioningState::Suspended), 60);
    fits(&mut pair, VERSIONS, 0);
    pair.catch_up();
    follow(&mut pair.mirror, "r");
    for number in 0..VERSIONS {
        let stored = NewData::Stored(StoredData::complete(data(500 + number as u64)));
        pair.wait(1_000);
        pair.write([PutObject {
            attachments: attachments(number, VersionLock::default()),
            ..put(&key(number), stored)
        }
        .into()]);
    }
    // The version that a change replaces may be a delta, which gives up its base (thin 11).
    fits(&mut pair, AdvanceMirror::CHANGES_PROPOSED_MAX, 2);
}
