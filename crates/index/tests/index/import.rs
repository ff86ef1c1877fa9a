//! Imports: what a filling bucket takes from whom, and what it is once it has opened.

mod model;

use crate::support::import::{
    HOUR, NOW, SECOND, create, created, fill, filling, finish, foreign, listed, name, open, origin,
    origin_of, versioning, write,
};
use crate::support::requests::{
    BUCKET, UPLOAD, complete, copy, create_upload, data, delete, group_at, put, put_part, set_versioning,
    target, version,
};
use crate::support::rows::Group;
use crate::support::stripes::{put_coded, register, stage, stripe_of};
use bytes::Bytes;
use esker_index::backup::{Inventory, portable};
use esker_index::command::*;
use esker_index::keys::RowKind;
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{
    CountChanges, Detail, GetDirectoryEntry, GetHistory, GetJob, GetNextBatch, GetVersion, KeyFilter,
    ListLifecycleBuckets, ListPast, ListUsages, ListVersions, MomentAnswer, ResolveMoment,
};
use esker_index::records::{
    Encryption, JobId, JobSpec, JobState, LifecycleWalk, ObjectRecord, SettingKind, UndoGoal, UndoSpec,
};
use esker_index::rows::{MemoryRows, Rows as _};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::{
    BucketLock, CHUNK_BYTES, Checksum, ChecksumAlgorithm, DefaultRetention, ETag, ETagCondition, FormatLevel,
    LegalHold, MfaDelete, Moment, NodeRoles, Retention, RetentionMode, RetentionPeriod, Sequence, Timestamp,
    VersionId, VersionLock, VersioningState,
};

const SALT: Salt = Salt([2; 32]);
const LOCKED: VersionLock = VersionLock {
    retention: Some(Retention { mode: RetentionMode::Compliance, until: Timestamp(1_000 * HOUR) }),
    legal_hold: Some(LegalHold::On),
};

fn id() -> Option<VersionId> {
    Some(foreign("id"))
}

fn object(group: &Group, key: &str) -> ObjectRecord {
    version(group, key, None).found.and_then(|found| found.record.object().cloned()).expect("an object")
}

fn moment(group: &Group, second: u64) -> MomentAnswer {
    group.answer(&ResolveMoment { bucket: BUCKET, moment: Moment::Second(second) }).expect("it exists")
}

fn encryption(salt: Option<Salt>) -> Box<Encryption> {
    let envelope = Envelope {
        mode: EncryptionMode::Managed,
        key_name: "k".into(),
        context: String::new(),
        bucket_key: false,
        identity: DataIdentity([4; 16]),
        salt: SALT,
        sealed_key: [3; Envelope::SEALED_KEY_BYTES],
    };
    Box::new(Encryption { envelope, salt })
}

fn stored(number: u64) -> NewData {
    NewData::Stored(StoredData::complete(data(number)))
}

/// A filling bucket with Object Lock, and the locked version `id` of the key `a`.
fn locked() -> Group {
    let mut group = filling();
    let default =
        Some(DefaultRetention { mode: RetentionMode::Compliance, period: RetentionPeriod::Days(9) });
    fill(&mut group, PutBucketLock { bucket: BUCKET, lock: BucketLock { default } }).expect("it is set");
    let attachments = Attachments { lock: LOCKED, ..Attachments::default() };
    fill(&mut group, WriteVersion { attachments, ..write("a", foreign("id"), HOUR) }).expect("it is written");
    group
}

fn remove(expected: Expected) -> RemoveVersions {
    let versions = vec![VersionRemoval { sequence: Sequence(HOUR), expected }];
    RemoveVersions {
        bucket: BUCKET,
        keys: vec![KeyRemovals { key: target("a").key, retained: vec![], versions }],
    }
}

fn unlock() -> PutRetention {
    PutRetention { target: target("a"), version: id(), retention: None, governance: Governance::Bypassed }
}

fn rules() -> PutBucketSetting {
    PutBucketSetting {
        bucket: BUCKET,
        kind: SettingKind::LIFECYCLE,
        value: Some("rules".into()),
        known: None,
    }
}

/// Commands that succeed in this order if they are the import's.
fn import_commands() -> Vec<CommandBody> {
    vec![
        versioning(VersioningState::Enabled).into(),
        PutBucketLock { bucket: BUCKET, lock: BucketLock::default() }.into(),
        rules().into(),
        PutBucketQuota { bucket: BUCKET, quota: Some(1) }.into(),
        PutHistory { bucket: BUCKET, days: Some(1), is_lifecycle_paused: None }.into(),
        PutTags { target: target("a"), version: id(), tags: vec![("a".into(), "b".into())] }.into(),
        unlock().into(),
        PutLegalHold { target: target("a"), version: id(), hold: LegalHold::Off }.into(),
        create_upload("a").into(),
        put_part("a", data(1)).into(),
        AbortUpload { target: target("a"), upload: UPLOAD }.into(),
        remove(Expected::Id(foreign("id"))).into(),
        write("a", foreign("id"), 1).into(),
        delete("a", id()).into(),
        FinishFilling { bucket: BUCKET }.into(),
    ]
}

/// The other commands that change a bucket.
fn client_commands() -> Vec<CommandBody> {
    let (bucket, zero) = (BUCKET, Sequence(0));
    let walk = LifecycleWalk {
        settings: 0,
        began: NOW,
        sequence: zero,
        versions: 0,
        next_due: None,
        position: None,
    };
    vec![
        put("a", stored(2)).into(),
        copy("a", "b").into(),
        delete("a", None).into(),
        complete("a").into(),
        PutAcl { target: target("a"), version: None, acl: None }.into(),
        remove(Expected::Newest).into(),
        ExpireObjects { bucket, objects: vec![(target("a").key, Sequence(HOUR))], entropy: 0 }.into(),
        PutLifecycleWalk { bucket, walk }.into(),
        UndoKeys { bucket, keys: vec![], author: None, entropy: 0 }.into(),
        start_undo(zero, zero).into(),
    ]
}

fn start_undo(goal: Sequence, base: Sequence) -> StartUndo {
    let goal = UndoGoal::Exact(goal);
    let spec = UndoSpec { prefix: String::new(), goal, base, planned: None, creator: Bytes::new() };
    StartUndo { bucket: BUCKET, spec }
}

fn is_refused(group: &mut Group, command: &CommandBody, refusal: Refusal) {
    assert_eq!(group.run(command.clone()), Err(refusal), "{command:?}");
    let is_own = |row: &&Vec<u8>| RowKind::of(row).is_ok_and(|kind| kind.bucket_of(row).is_some());
    assert_eq!(group.written.iter().find(is_own), None, "{command:?}");
}

// import 2, 35
#[test]
fn a_filling_bucket_takes_only_the_commands_of_its_import() {
    for command in import_commands().iter().chain(&client_commands()) {
        is_refused(&mut locked(), command, Refusal::BucketFilling);
    }
    for command in client_commands() {
        is_refused(&mut locked(), &command.with(Guard::Filler), Refusal::Malformed);
    }
    let mut group = locked();
    assert_eq!(moment(&group, 2 * HOUR / SECOND), MomentAnswer::NoPast);
    for command in import_commands() {
        let outcome = fill(&mut group, command.clone());
        let is_partial = matches!(&outcome, Ok(Done::Batch { outcomes }) if outcomes[0].is_err());
        assert!(outcome.is_ok() && !is_partial, "{command:?}: {outcome:?}");
    }
    assert_eq!(listed(&group), []);
}

// import 3, 35
#[test]
fn nothing_backdates_replaces_or_unlocks_a_version_of_an_open_bucket() {
    let mut imported = locked();
    finish(&mut imported);
    for group in [&mut imported, &mut created(None, None)] {
        let before = origin_of(group);
        group.run(open(Some(origin())).into()).expect("opening it again is fine");
        assert!(matches!(
            group.run(create(Some(origin())).into()),
            Err(Refusal::BucketAlreadyOwnedByYou { .. })
        ));
        assert_eq!(origin_of(group), before);
        for command in import_commands() {
            is_refused(group, &command.with(Guard::Filler), Refusal::BucketNotFilling);
        }
        is_refused(group, &write("a", foreign("id"), 1).into(), Refusal::BucketNotFilling);
        is_refused(group, &FinishFilling { bucket: BUCKET }.into(), Refusal::BucketNotFilling);
    }
    is_refused(&mut imported, &unlock().into(), Refusal::VersionLocked);
    is_refused(&mut imported, &delete("a", id()).into(), Refusal::VersionLocked);
    assert_eq!(object(&imported, "a").lock, LOCKED);
}

// import 2, 11
#[test]
fn the_directory_decides_whether_a_bucket_opens_as_filling() {
    assert_eq!(origin_of(&created(None, Some(origin()))), None);
    let mut group = created(Some(origin()), None);
    assert!(origin_of(&group).is_some_and(|found| found.is_filling() && found.origin == origin()));
    let entry = group.answer(&GetDirectoryEntry { name: name() }).expect("it exists");
    assert_eq!((entry.created, entry.origin), (origin().created, Some(origin())));
    let long = Origin { source: "x".repeat(Origin::SOURCE_BYTES_MAX + 1), ..origin() };
    assert_eq!(group.run(create(Some(long)).into()), Err(Refusal::Malformed));
}

// import 2, 8, 35
#[test]
fn no_lock_code_quota_or_default_binds_an_import() {
    let mut group = locked();
    let mfa = PutVersioning { mfa_delete: Some(MfaDelete::Enabled), ..versioning(VersioningState::Enabled) };
    fill(&mut group, CommandBody::from(mfa).with(Guard::MfaVerified)).expect("it is set");
    fill(&mut group, PutBucketQuota { bucket: BUCKET, quota: Some(1) }).expect("it is set");
    group.run(PutAccountQuota { owner: "root".into(), quota: Some(1) }.into()).expect("it is set");
    fill(&mut group, write("a", foreign("id"), 1)).expect("it replaces the locked one");
    assert_eq!((listed(&group).len(), object(&group, "a").lock), (1, VersionLock::default()));
    finish(&mut group);
    assert_eq!(group.run(put("b", stored(1)).into()), Err(Refusal::QuotaExceeded));
    assert_eq!(group.run(delete("a", id()).into()), Err(Refusal::NeedsMfaCode));
}

// import 34
#[test]
fn a_refused_version_changes_nothing_and_its_data_is_garbage() {
    let mut group = filling();
    fill(&mut group, write("a", foreign("other"), 5)).expect("it is written");
    let refusals =
        [(0, Refusal::DateOutOfRange), (NOW.0 + 1, Refusal::DateOutOfRange), (5, Refusal::DateTaken)];
    for (date, refusal) in refusals {
        let content = VersionContent::Object(put("a", stored(date)).object);
        let command = CommandBody::from(WriteVersion { content, ..write("a", foreign("id"), date) });
        is_refused(&mut group, &command.with(Guard::Filler), refusal);
        assert!(group.garbage().contains(&data(date)));
    }
    let attachments = Attachments { tags: vec![("a".into(), "b".into())], ..Attachments::default() };
    for content in [VersionContent::DeleteMarker, VersionContent::Object(put("a", NewData::Empty).object)] {
        let command =
            WriteVersion { content, attachments: attachments.clone(), ..write("a", foreign("id"), 6) };
        assert_eq!(fill(&mut group, command), Err(Refusal::Malformed));
    }
    fill(&mut group, write("a", foreign("id"), NOW.0)).expect("now is not too late");
    assert_eq!(finish(&mut group), Sequence(NOW.0 + 1));

    let mut unversioned = created(Some(origin()), None);
    assert_eq!(fill(&mut unversioned, write("a", foreign("id"), 1)), Err(Refusal::InvalidBucketState));
    fill(&mut unversioned, write("a", VersionId::Null, 1)).expect("it is written");
    finish(&mut unversioned);
    assert_eq!(moment(&unversioned, 1), MomentAnswer::NoPast);
}

// import 8, 9, 34
#[test]
fn an_upload_becomes_a_version_with_its_small_parts_their_checksums_and_any_etag() {
    let mut group = filling();
    let attachments = Attachments { encryption: Some(encryption(None)), ..Attachments::default() };
    fill(&mut group, CreateUpload { attachments, ..create_upload("a") }).expect("it begins");
    let checksum = Checksum::new(ChecksumAlgorithm::Crc32, vec![9; 4]).expect("a checksum");
    let part = |number: u16| PutPart {
        number,
        checksums: vec![checksum.clone()],
        salt: Some(SALT),
        ..put_part("a", data(number.into()))
    };
    let etag = ETag::parse_any("0x8DC-v1").expect("a tag");
    let whole = |parts, size| {
        let object = UploadedObject {
            upload: UPLOAD,
            parts,
            size,
            etag: etag.clone(),
            checksum: None,
            headers: vec![],
        };
        WriteVersion { content: VersionContent::Upload(object), ..write("a", foreign("id"), HOUR) }
    };
    fill(&mut group, part(2)).expect("it is put");
    assert_eq!(fill(&mut group, whole(2, 10)), Err(Refusal::InvalidPart { number: 1 }));
    fill(&mut group, part(1)).expect("it is put");
    assert_eq!(fill(&mut group, whole(1, 5)), Err(Refusal::InvalidPart { number: 2 }));
    assert_eq!(fill(&mut group, whole(2, 11)), Err(Refusal::SizeMismatch { actual: 10 }));
    assert_eq!(fill(&mut group, FinishFilling { bucket: BUCKET }), Err(Refusal::UploadsInProgress));
    fill(&mut group, whole(2, 10)).expect("it is written");

    let found = object(&group, "a");
    assert_eq!(
        (found.etag.to_string(), found.parts, found.envelope.is_some()),
        ("0x8DC-v1".into(), Some(2), true)
    );
    let query = GetVersion { bucket: BUCKET, key: target("a").key, version: id(), detail: Detail::Manifest };
    let manifest = group.answer(&query).and_then(|answer| answer.manifest).expect("it has data");
    let checksums: Vec<_> = manifest.parts.into_iter().map(|part| part.checksum).collect();
    assert_eq!(checksums, vec![Some(checksum); 2]);

    fill(&mut group, create_upload("a")).expect("it begins with the same id");
    fill(&mut group, put_part("a", data(3))).expect("it is put");
    assert_eq!(fill(&mut group, whole(1, 5)), Err(Refusal::DataSettled));
    fill(&mut group, AbortUpload { target: target("a"), upload: UPLOAD }).expect("it is aborted");
    finish(&mut group);
    let on = |text| {
        let condition = Some(ETagCondition::Tags(vec![ETag::parse_any(text).expect("a tag")]));
        CommandBody::from(DeleteObject { condition, ..delete("a", id()) })
    };
    assert_eq!(group.run(on("0x8DC-v2")), Err(Refusal::PreconditionFailed));
    group.run(on("0x8DC-v1")).expect("it matches");
}

// import 34, erasure 35
#[test]
fn a_body_commits_its_staged_stripes() {
    let mut group = filling();
    (0..8).for_each(|node| register(&mut group, node, NodeRoles::ALL));
    let stripes =
        |n: u32| NewStripes { staged_before: n, stripes: vec![(n, stripe_of("1+1", u64::from(n) * 10))] };
    group.run(stage(data(1), 2 * CHUNK_BYTES, stripes(0)).into()).expect("it is staged");
    let content = VersionContent::Object(put_coded("a", data(1), 2 * CHUNK_BYTES, stripes(1)).object);
    fill(&mut group, WriteVersion { content, ..write("a", foreign("id"), 1) }).expect("it is written");
    assert_eq!((group.stripes().len(), group.garbage().len()), (2, 0));
}

#[test]
fn encrypting_never_brings_back_the_bytes_of_a_replaced_version() {
    let mut group = filling();
    fill(&mut group, write("a", VersionId::Null, HOUR)).expect("it is written");
    let read = object(&group, "a").manifest;
    fill(&mut group, write("a", VersionId::Null, HOUR)).expect("it is replaced");
    let encrypt = |number, plain| {
        let (sequence, data, encryption) = (Sequence(HOUR), stored(number), encryption(Some(SALT)));
        CommandBody::from(EncryptVersion { target: target("a"), sequence, size: 5, data, encryption, plain })
    };
    assert_eq!(group.run(encrypt(1, read)), Err(Refusal::VersionMoved));
    assert_eq!(group.run(encrypt(2, None)), Err(Refusal::VersionMoved));
    group.run(encrypt(3, object(&group, "a").manifest)).expect("it is upkeep");
}

// import 2
#[test]
fn upkeep_goes_on_and_a_filling_bucket_can_be_deleted_despite_its_locks() {
    let (mut group, bucket) = (locked(), BUCKET);
    group.run(SampleUsage { bucket, day: NOW }.into()).expect("it is upkeep");
    group.run(CountUsage { bucket }.into()).expect("it is upkeep");
    assert_eq!(group.answer(&ListUsages { after: None, limit: 9 }).len(), 1);
    assert_eq!(group.run(PurgeBucket { bucket }.into()), Err(Refusal::Malformed));
    assert_eq!(group.run(SealBucket { bucket }.into()), Err(Refusal::BucketNotEmpty));
    fill(&mut group, remove(Expected::Id(foreign("id")))).expect("it is removed");
    group.run(SealBucket { bucket }.into()).expect("it is empty");
    while group.run(PurgeBucket { bucket }.into()) == Ok(Done::Step(Step::More)) {}
    let is_own = |row: &[u8]| RowKind::of(row).is_ok_and(|kind| kind.bucket_of(row).is_some());
    assert!(!group.rows.iter().any(|(row, _)| is_own(row)));
}

// import 2, 35
#[test]
fn an_import_deletes_its_bucket_only_while_that_is_filling() {
    let mut opened = filling();
    finish(&mut opened);
    assert_eq!(fill(&mut opened, SealBucket { bucket: BUCKET }), Err(Refusal::BucketNotFilling));
    assert_eq!(fill(&mut filling(), SealBucket { bucket: BUCKET }), Ok(Done::Nothing));
}

// import 7
#[test]
fn a_job_finishes_its_import_and_lifecycle_rules_wait_until_they_are_resumed() {
    let (mut group, job) = (filling(), JobId(1));
    let spec = JobSpec {
        kind: "import".into(),
        bucket: Some(BUCKET),
        parameters: String::new(),
        owner: "root".into(),
        creator: Bytes::new(),
    };
    group.run(StartJob { job, spec, secret: None }.into()).expect("it starts");
    let step = |revision, end| Guard::Job(JobStep { job, revision, changed: 0, end });
    assert_eq!(fill(&mut group, CommandBody::from(rules()).with(step(9, None))), Err(Refusal::JobChanged));
    fill(&mut group, CommandBody::from(rules()).with(step(0, None))).expect("it is set");
    let due = |group: &Group| group.answer(&ListLifecycleBuckets { after: None, limit: 9 }).len();
    assert_eq!(due(&group), 0);
    let last = step(0, Some(StepEnd { next: None, failures: vec![] }));
    fill(&mut group, CommandBody::from(FinishFilling { bucket: BUCKET }).with(last)).expect("it finishes");
    assert_eq!((group.answer(&GetJob { job }).map(|job| job.state), due(&group)), (Some(JobState::Done), 0));
    group
        .run(PutHistory { bucket: BUCKET, days: None, is_lifecycle_paused: Some(false) }.into())
        .expect("it is set");
    assert_eq!(due(&group), 1);

    let mut without = filling();
    finish(&mut without);
    assert!(
        without
            .answer(&GetHistory { bucket: BUCKET })
            .is_some_and(|found| !found.settings.is_lifecycle_paused)
    );
}

// import 16
#[test]
fn an_undo_returns_to_a_moment_of_the_imported_history() {
    let mut group = filling();
    let marked = |key, id, date| {
        let mut command = write(key, foreign(id), date);
        let VersionContent::Object(object) = &mut command.content else { unreachable!("it is an object") };
        object.headers = vec![("x-amz-meta-id".into(), id.into())];
        command
    };
    let marker =
        WriteVersion { content: VersionContent::DeleteMarker, ..write("deleted", foreign("m"), 3 * HOUR) };
    let later = [marked("changed", "new", 3 * HOUR), marked("added", "new", 3 * HOUR), marker];
    for command in later.into_iter().chain(["changed", "deleted", "same"].map(|key| marked(key, "old", HOUR)))
    {
        fill(&mut group, command).expect("it is written");
    }
    // Neither begins the past anew.
    fill(&mut group, versioning(VersioningState::Suspended)).expect("it is set");
    let base = finish(&mut group);
    set_versioning(&mut group, VersioningState::Enabled);

    let MomentAnswer::Exact(goal) = moment(&group, 2 * HOUR / SECOND) else { panic!("it is not known") };
    group.run(start_undo(goal, base).into()).expect("it starts");
    let batch = group.answer(&GetNextBatch { bucket: BUCKET, job: 1 }).flatten().expect("it is running");
    let planned = batch.keys.expect("the past is known").into_iter().map(|key| {
        let restored = key.source.map(|source| source.sequence);
        (UndoneKey { key: key.key, expected: key.expected, restored }, key.effect)
    });
    let (keys, effects) = planned.unzip();
    let undo = UndoKeys { bucket: BUCKET, keys, author: None, entropy: 1 };
    group.run(UndoBatch { job: 1, revision: 1, undo, effects, next: None }.into()).expect("it is applied");
    assert!(version(&group, "added", None).found.is_some_and(|found| found.record.object().is_none()));
    for key in ["changed", "deleted", "same"] {
        assert_eq!(object(&group, key).headers[0].1, "old");
    }
    assert_eq!(listed(&group).len(), 6 + 3);
}

// import 15
#[test]
fn the_row_of_an_id_goes_with_the_trace_of_its_version() {
    let mut group = filling();
    for key in ["a", "b", "c"] {
        fill(&mut group, write(key, foreign("id"), HOUR)).expect("it is written");
    }
    finish(&mut group);
    let rows = |group: &Group| {
        group.rows.iter().filter(|(row, _)| row.starts_with(RowKind::ImportedId.tag())).count()
    };
    group.run(delete("a", id()).into()).expect("it is removed");
    assert_eq!(rows(&group), 3);
    group.now = group.now.plus_millis(36 * 24 * 3_600_000);
    group.run(delete("b", id()).into()).expect("it is removed, and `a` forgotten");
    assert_eq!(rows(&group), 2);
    group.run(CommandBody::from(delete("c", id())).with(Guard::WithoutTraces)).expect("it is removed");
    assert_eq!(rows(&group), 0);
}

// import 15
#[test]
fn a_guard_finds_an_imported_version_and_notices_its_replacement() {
    let mut group = locked();
    let found = version(&group, "a", id()).found.expect("it is there");
    let seen =
        SeenVersion { target: target("a"), version: id(), state: Some(found.record.state(found.sequence)) };
    let command = CommandBody::from(write("a", foreign("id"), HOUR)).with(Guard::IfUnchanged(vec![seen]));
    fill(&mut group, command.clone()).expect("it is unchanged");
    assert_eq!(fill(&mut group, command), Err(Refusal::VersionMoved));
}

// import 15
#[test]
fn a_guard_notices_another_version_at_the_date_of_a_removed_one() {
    let mut group = filling();
    fill(&mut group, write("a", foreign("id"), HOUR)).expect("it is written");
    let state = version(&group, "a", None).found.map(|found| found.record.state(found.sequence));
    fill(&mut group, delete("a", id())).expect("it is removed");
    fill(&mut group, write("a", foreign("other"), HOUR)).expect("its date is free");
    finish(&mut group);
    let seen = SeenVersion { target: target("a"), version: None, state };
    let command = CommandBody::from(delete("a", None)).with(Guard::IfUnchanged(vec![seen]));
    assert_eq!(group.run(command), Err(Refusal::VersionMoved));
}

#[test]
fn a_restored_backup_is_still_filling() {
    let mut group = locked();
    let (mut rows, mut inventory) = (MemoryRows::default(), Inventory::default());
    for (key, value) in group.rows.iter() {
        let Some(value) = portable(key, value.clone()).expect("a row") else { continue };
        inventory.add(key, &value).expect("a row");
        rows.put(key.to_vec(), value.to_vec());
    }
    group.rows = rows;
    assert_eq!(inventory.buckets, [(name(), Sequence(HOUR))]);
    assert!(version(&group, "a", id()).found.is_some());
    assert_eq!(group.run(delete("a", None).into()), Err(Refusal::BucketFilling));
    finish(&mut group);
}

#[test]
fn nothing_of_an_import_is_applied_below_level_5() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    let seen = SeenVersion { target: target("a"), version: id(), state: None };
    let mut opaque = put("a", NewData::Empty);
    opaque.object.etag = ETag::parse_any("opaque").expect("a tag");
    let commands: [CommandBody; 11] = [
        create(Some(origin())).into(),
        open(Some(origin())).into(),
        delete("a", id()).into(),
        CopyObject { version: id(), ..copy("a", "b") }.into(),
        PutTags { target: target("a"), version: id(), tags: vec![] }.into(),
        PutAcl { target: target("a"), version: id(), acl: None }.into(),
        PutLegalHold { target: target("a"), version: id(), hold: LegalHold::On }.into(),
        CommandBody::from(unlock()).with(Guard::WithoutTraces),
        remove(Expected::Id(foreign("id"))).into(),
        CommandBody::from(delete("a", None)).with(Guard::IfUnchanged(vec![seen])),
        opaque.into(),
    ];
    for command in commands {
        assert_eq!(command.level(), FormatLevel::Five, "{command:?}");
        is_refused(&mut group, &command, Refusal::Malformed);
    }
}
