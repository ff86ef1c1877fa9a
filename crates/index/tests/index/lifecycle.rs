//! What lifecycle rules need of the index: their buckets, how far each was looked through, and commands that are void once the
//! rules are others.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{BUCKET, UPLOAD, create_upload, group_at, put, target};
use crate::support::rows::Group;
use bytes::Bytes;
use esker_index::command::{
    AbortUpload, CommandBody, Guard, NewData, OpenBucket, PurgeBucket, PutBucketSetting, PutLifecycleWalk,
    SealBucket,
};
use esker_index::outcome::{Done, Outcome, Refusal, Step};
use esker_index::query::{LifecycleBucket, ListLifecycleBuckets};
use esker_index::records::{LifecycleWalk, SettingKind};
use esker_types::{BucketId, BucketName, FormatLevel, Sequence, Timestamp, VersioningState};
use expect_test::expect_file;

fn set(group: &mut Group, bucket: BucketId, kind: SettingKind, value: &'static str) {
    let value = Some(Bytes::from(value));
    group.run(PutBucketSetting { bucket, kind, value, known: None }.into()).expect("it is set");
}

fn walk() -> LifecycleWalk {
    LifecycleWalk {
        settings: 1,
        began: Timestamp(2),
        sequence: Sequence(3),
        versions: 4,
        next_due: Some(Timestamp(5)),
        position: Some("a/ü".to_owned()),
    }
}

fn buckets(group: &Group, after: Option<BucketId>, limit: usize) -> Vec<LifecycleBucket> {
    group.answer(&ListLifecycleBuckets { after, limit })
}

#[test]
fn buckets_with_rules_are_found_among_others() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let others = [BucketId(2), BucketId(3), BucketId(u64::MAX)];
    for bucket in others {
        let name = BucketName::parse(&format!("bucket{}", bucket.0)).expect("a name");
        let open =
            OpenBucket { bucket, name, owner: "root".into(), lock: None, settings: vec![], origin: None };
        group.run(open.into()).expect("it opens");
    }
    set(&mut group, BUCKET, SettingKind(1), "policy");
    set(&mut group, BUCKET, SettingKind::LIFECYCLE, "first");
    set(&mut group, BUCKET, SettingKind(8), "encryption");
    set(&mut group, others[0], SettingKind(8), "encryption");
    set(&mut group, others[1], SettingKind(1), "policy");
    set(&mut group, others[2], SettingKind::LIFECYCLE, "last");
    group.run(put("key", NewData::Empty).into()).expect("it is put");
    group.run(PutLifecycleWalk { bucket: BUCKET, walk: walk() }.into()).expect("it is kept");

    let found = buckets(&group, None, 9);
    let rules: Vec<(BucketId, &[u8])> = found.iter().map(|found| (found.bucket, &*found.rules)).collect();
    assert_eq!(rules, [(BUCKET, b"first" as &[u8]), (others[2], b"last")]);
    assert_eq!((found[0].walk.clone(), found[1].walk.clone()), (Some(walk()), None));
    assert_eq!((found[0].versioning, found[0].versions, found[0].settings), (VersioningState::Enabled, 1, 4));
    assert_eq!(buckets(&group, None, 1), found[..1]);
    assert_eq!(buckets(&group, Some(BUCKET), 9), found[1..]);
    assert_eq!(buckets(&group, Some(others[2]), 9), []);
}

#[test]
fn a_walk_goes_with_its_bucket() {
    let walks = |group: &Group| group.rows.iter().filter(|(row, _)| row[0] == b'l').count();
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    group.run(PutLifecycleWalk { bucket: BUCKET, walk: walk() }.into()).expect("it is kept");
    assert_eq!(walks(&group), 1);
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    let late = group.run(PutLifecycleWalk { bucket: BUCKET, walk: walk() }.into());
    assert_eq!(late, Err(Refusal::NoSuchBucket));
    while group.run(PurgeBucket { bucket: BUCKET }.into()) == Ok(Done::Step(Step::More)) {}
    assert_eq!(walks(&group), 0);
}

#[test]
fn a_changed_configuration_voids_what_was_decided_by_the_old_one() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    let as_configured = |group: &mut Group, settings: u64, command: CommandBody| -> Outcome {
        group.run(command.with(Guard::AsConfigured { bucket: BUCKET, settings }))
    };
    let abort = || AbortUpload { target: target("a"), upload: UPLOAD }.into();
    group.run(create_upload("a").into()).expect("it begins");
    set(&mut group, BUCKET, SettingKind::LIFECYCLE, "rules");
    assert_eq!(as_configured(&mut group, 0, abort()), Err(Refusal::PreconditionFailed));
    assert_eq!(as_configured(&mut group, 1, abort()), Ok(Done::Nothing));
    assert_eq!(as_configured(&mut group, 1, abort()), Err(Refusal::NoSuchUpload));
    let other = SealBucket { bucket: BUCKET }.into();
    assert_eq!(as_configured(&mut group, 1, other), Err(Refusal::Malformed));
}

#[test]
fn walks_are_golden() {
    let abort = AbortUpload { target: target("a"), upload: UPLOAD }.into();
    let guarded = CommandBody::with(abort, Guard::AsConfigured { bucket: BUCKET, settings: 7 });
    let without = LifecycleWalk { next_due: None, position: None, ..walk() };
    let all = [
        ("walk", record_at(FormatLevel::Three, walk())),
        ("finished walk", record_at(FormatLevel::Three, without)),
        ("put walk", golden::command(PutLifecycleWalk { bucket: BUCKET, walk: walk() }.into())),
        ("as configured", golden::command(guarded)),
    ];
    pinned(&all, &expect_file!["../golden/level-3-lifecycle.txt"]);
}
