//! Object Lock. Tests name the rules of lock-lifecycle.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{
    BUCKET, complete, copy, create_upload, data, delete, group_at, put, put_part, set_versioning, target,
    version,
};
use crate::support::rows::Group;
use esker_index::command::{
    Attachments, CommandBody, CreateBucket, CreateUpload, DeleteObject, Governance, NewData, OpenBucket,
    PutBucketLock, PutLegalHold, PutObject, PutRetention, PutVersioning, SealBucket,
};
use esker_index::outcome::{Done, Outcome, OutcomeRecord, Refusal};
use esker_index::query::{GetBucket, GetDirectoryEntry};
use esker_index::records::{DirectoryEntry, DirectoryState};
use esker_types::{
    BucketId, BucketLock, BucketName, DefaultRetention, FormatLevel, GroupId, LegalHold, Retention,
    RetentionMode, RetentionPeriod, Timestamp, VersionId, VersionLock, VersioningState,
};
use expect_test::expect_file;

const NO_LOCK: VersionLock = VersionLock { retention: None, legal_hold: None };

fn put_lock(default: Option<DefaultRetention>) -> CommandBody {
    PutBucketLock { bucket: BUCKET, lock: BucketLock { default } }.into()
}

/// A bucket with Object Lock and no default.
fn locking() -> Group {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    group.run(put_lock(None)).expect("it has lock now");
    group
}

/// Adds a version of `a` and gives its id.
fn add(group: &mut Group, lock: VersionLock) -> VersionId {
    let attachments = Attachments { lock, ..Attachments::default() };
    match group.run(PutObject { attachments, ..put("a", NewData::Empty) }.into()) {
        Ok(Done::Written(written)) => written.shown_id.expect("the bucket keeps versions"),
        other => panic!("{other:?}"),
    }
}

fn lock_of(group: &Group, key: &str, id: Option<VersionId>) -> VersionLock {
    let found = version(group, key, id).found.expect("it is there");
    found.record.object().expect("an object").lock
}

fn remove(group: &mut Group, id: VersionId, governance: Governance) -> Outcome {
    group.run(DeleteObject { governance, ..delete("a", Some(id)) }.into())
}

fn retain(mode: RetentionMode, until: Timestamp) -> Option<Retention> {
    Some(Retention { mode, until })
}

/// lock-lifecycle 1, 2, 3, 15
#[test]
fn a_bucket_that_keeps_versions_gets_lock_for_good() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    assert_eq!(group.run(put_lock(None)), Err(Refusal::InvalidBucketState));
    set_versioning(&mut group, VersioningState::Suspended);
    assert_eq!(group.run(put_lock(None)), Err(Refusal::InvalidBucketState));
    set_versioning(&mut group, VersioningState::Enabled);
    for period in [RetentionPeriod::Days(0), RetentionPeriod::Days(36_501), RetentionPeriod::Years(101)] {
        let default = DefaultRetention { mode: RetentionMode::Governance, period };
        assert_eq!(group.run(put_lock(Some(default))), Err(Refusal::Malformed), "{period:?}");
    }
    group.run(put_lock(None)).expect("it has lock now");
    let summary = group.answer(&GetBucket { bucket: BUCKET }).expect("it exists");
    assert_eq!(summary.lock, Some(BucketLock { default: None }));
    let suspend = PutVersioning { bucket: BUCKET, state: VersioningState::Suspended, mfa_delete: None };
    assert_eq!(group.run(suspend.into()), Err(Refusal::InvalidBucketState));
    set_versioning(&mut group, VersioningState::Enabled);

    add(&mut group, VersionLock { legal_hold: Some(LegalHold::On), ..NO_LOCK });
    assert_eq!(group.run(SealBucket { bucket: BUCKET }.into()), Err(Refusal::BucketNotEmpty));
}

/// lock-lifecycle 1: whoever finishes a creation knows from the directory that the bucket was asked for with lock.
#[test]
fn a_bucket_has_lock_and_versioning_from_its_first_moment() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    let (name, owner) = (BucketName::parse("locked").expect("a name"), "root".to_owned());
    let lock = Some(BucketLock { default: None });
    let create = CreateBucket {
        name: name.clone(),
        owner: owner.clone(),
        group: GroupId::DIRECTORY,
        lock,
        settings: vec![],
        origin: None,
    };
    group.run(create.into()).expect("the name is free");
    let entry = group.answer(&GetDirectoryEntry { name: name.clone() }).expect("it exists");
    assert_eq!(entry.lock, lock);
    let bucket = BucketId(2);
    group
        .run(OpenBucket { bucket, name, owner, lock: entry.lock, settings: vec![], origin: None }.into())
        .expect("it opens");
    let summary = group.answer(&GetBucket { bucket }).expect("it exists");
    assert_eq!((summary.lock, summary.versioning), (lock, VersioningState::Enabled));
}

/// lock-lifecycle 4, 13
#[test]
fn the_default_applies_to_versions_made_later_from_when_they_are_ordered() {
    let mut group = locking();
    let before = add(&mut group, NO_LOCK);
    let held = VersionLock { legal_hold: Some(LegalHold::On), ..NO_LOCK };
    let begin = CreateUpload {
        attachments: Attachments { lock: held, ..Attachments::default() },
        ..create_upload("parts")
    };
    group.run(begin.into()).expect("it begins");
    group.run(put_part("parts", data(1)).into()).expect("it is stored");

    let period = RetentionPeriod::Days(1);
    let default = DefaultRetention { mode: RetentionMode::Compliance, period };
    group.run(put_lock(Some(default))).expect("it has a default");
    group.now = group.now.plus_millis(60_000);
    group.run(complete("parts").into()).expect("it completes");
    group.run(copy("parts", "copy").into()).expect("it is copied");

    assert_eq!(lock_of(&group, "a", Some(before)), NO_LOCK);
    for (key, legal_hold) in [("parts", Some(LegalHold::On)), ("copy", None)] {
        let made = version(&group, key, None).found.expect("it is there").record.last_modified;
        let retention = Some(default.of_version(made));
        assert_eq!(lock_of(&group, key, None), VersionLock { retention, legal_hold }, "{key}");
    }
    let own = VersionLock { retention: retain(RetentionMode::Governance, Timestamp(1)), ..NO_LOCK };
    let asked = add(&mut group, own);
    assert_eq!(lock_of(&group, "a", Some(asked)), own, "a request's own retention goes first");
}

/// lock-lifecycle 9, 10, 14
#[test]
fn a_locked_version_goes_when_nothing_holds_it_any_more() {
    let mut group = locking();
    let until = group.now.plus_millis(1_000);
    let ids = [RetentionMode::Governance, RetentionMode::Compliance]
        .map(|mode| add(&mut group, VersionLock { retention: retain(mode, until), ..NO_LOCK }));
    let held = add(&mut group, VersionLock { legal_hold: Some(LegalHold::On), ..NO_LOCK });
    assert!(group.run(delete("a", None).into()).is_ok(), "a plain delete adds a marker");

    for id in [ids[0].clone(), ids[1].clone(), held.clone()] {
        assert_eq!(remove(&mut group, id, Governance::Respected), Err(Refusal::VersionLocked));
    }
    for id in [ids[1].clone(), held.clone()] {
        assert_eq!(remove(&mut group, id, Governance::Bypassed), Err(Refusal::VersionLocked));
    }
    assert!(remove(&mut group, ids[0].clone(), Governance::Bypassed).is_ok());
    group.now = until;
    assert!(remove(&mut group, ids[1].clone(), Governance::Respected).is_ok(), "its time is over");
    let free = PutLegalHold { target: target("a"), version: Some(held.clone()), hold: LegalHold::Off };
    assert_eq!(group.run(free.into()), Ok(Done::VersionChanged { version: Some(held.clone()) }));
    assert_eq!(lock_of(&group, "a", Some(held.clone())).legal_hold, Some(LegalHold::Off));
    assert!(remove(&mut group, held, Governance::Respected).is_ok());
}

/// lock-lifecycle 8: what may follow each mode without and with bypass.
#[test]
fn retention_can_be_prolonged_and_only_governance_can_be_bypassed() {
    use Governance::{Bypassed, Respected};
    use RetentionMode::{Compliance, Governance as Governed};
    let mut group = locking();
    let now = group.now;
    let (earlier, until, later) = (now.plus_millis(1_000), now.plus_millis(2_000), now.plus_millis(3_000));
    for (old, new, without, with) in [
        (Governed, retain(Governed, later), true, true),
        (Governed, retain(Governed, earlier), false, true),
        (Governed, None, false, true),
        (Governed, retain(Compliance, later), false, true),
        (Compliance, retain(Compliance, later), true, true),
        (Compliance, retain(Compliance, earlier), false, false),
        (Compliance, None, false, false),
        (Compliance, retain(Governed, later), false, false),
    ] {
        for (governance, is_free) in [(Respected, without), (Bypassed, with)] {
            let id = add(&mut group, VersionLock { retention: retain(old, until), ..NO_LOCK });
            let change =
                PutRetention { target: target("a"), version: Some(id.clone()), retention: new, governance };
            let expected = match is_free {
                true => Ok(Done::VersionChanged { version: Some(id.clone()) }),
                false => Err(Refusal::VersionLocked),
            };
            assert_eq!(group.run(change.into()), expected, "{old:?} to {new:?}, {governance:?}");
            let retention = if is_free { new } else { retain(old, until) };
            assert_eq!(lock_of(&group, "a", Some(id)).retention, retention);
        }
    }
}

/// lock-lifecycle 5, 9
#[test]
fn a_bucket_without_lock_takes_none() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let id = add(&mut group, NO_LOCK);
    let attachments = Attachments {
        lock: VersionLock { legal_hold: Some(LegalHold::Off), ..NO_LOCK },
        ..Default::default()
    };
    let (target, version, governance) = (target("a"), None, Governance::Respected);
    let commands: [CommandBody; 4] = [
        PutObject { attachments: attachments.clone(), ..put("a", NewData::Empty) }.into(),
        CreateUpload { attachments, ..create_upload("a") }.into(),
        PutLegalHold { target: target.clone(), version: None, hold: LegalHold::Off }.into(),
        PutRetention { target, version, retention: None, governance }.into(),
    ];
    for command in commands {
        assert_eq!(group.run(command.clone()), Err(Refusal::NoObjectLock), "{command:?}");
    }
    assert_eq!(remove(&mut group, id, Governance::Bypassed), Err(Refusal::NoObjectLock));
}

#[test]
fn locks_are_golden() {
    let retention = retain(RetentionMode::Compliance, Timestamp(9));
    let lock = VersionLock { retention, legal_hold: Some(LegalHold::On) };
    let attachments = Attachments { lock, ..Attachments::default() };
    let default = |mode, period| Some(DefaultRetention { mode, period });
    let (id, governance) = (Some(VersionId::Null), Governance::Bypassed);
    let mut group = locking();
    let years = default(RetentionMode::Compliance, RetentionPeriod::Years(7));
    group.run(put_lock(years)).expect("it has a default");
    let (name, lock) = (|| BucketName::parse("photos").expect("a name"), Some(BucketLock { default: years }));
    let owner = || "root".to_owned();
    let create = CreateBucket {
        name: name(),
        owner: owner(),
        group: GroupId(3),
        lock,
        settings: vec![],
        origin: None,
    };
    let open =
        OpenBucket { bucket: BUCKET, name: name(), owner: owner(), lock, settings: vec![], origin: None };
    let entry = DirectoryEntry {
        id: BUCKET,
        group: GroupId(3),
        owner: owner(),
        created: Timestamp(6),
        state: DirectoryState::Creating,
        lock,
        settings: vec![],
        origin: None,
    };
    let refusal = |refusal| record_at(FormatLevel::Three, OutcomeRecord(Err(refusal)));
    let all = [
        ("put with lock", golden::command(PutObject { attachments, ..put("a", NewData::Empty) }.into())),
        (
            "delete with bypass",
            golden::command(DeleteObject { governance, ..delete("a", id.clone()) }.into()),
        ),
        ("put bucket lock", {
            golden::command(put_lock(default(RetentionMode::Governance, RetentionPeriod::Days(30))))
        }),
        ("create bucket with lock", golden::command(create.into())),
        ("open bucket with lock", golden::command(open.into())),
        ("directory entry", record_at(FormatLevel::Three, entry)),
        ("put retention", {
            golden::command(
                PutRetention { target: target("a"), version: id.clone(), retention, governance }.into(),
            )
        }),
        ("put legal hold", {
            golden::command(PutLegalHold { target: target("a"), version: id, hold: LegalHold::On }.into())
        }),
        ("bucket", group.answer_bytes(GetBucket { bucket: BUCKET })),
        ("version locked", refusal(Refusal::VersionLocked)),
        ("no object lock", refusal(Refusal::NoObjectLock)),
        ("invalid bucket state", refusal(Refusal::InvalidBucketState)),
    ];
    pinned(&all, &expect_file!["../golden/level-3-locks.txt"]);
}
