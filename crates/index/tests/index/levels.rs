//! Format levels: what a group writes at level 1 is what released nodes write, and nothing new happens before the level is
//! raised.

use crate::support::agreement::everything_agrees;
use crate::support::commands::command;
use crate::support::engines::Host;
use crate::support::golden::{self, pinned, record_at};
use crate::support::model::Model;
use crate::support::requests::{self, BUCKET, target};
use crate::support::rows::Group;
use bytes::{Buf as _, Bytes};
use esker_index::command::{
    Command, CommandBody, CompletePart, CompleteUpload, Condemn, CopyCondition, CopyObject, NewData,
    PutBucketSetting, PutPart, RaiseLevel,
};
use esker_index::outcome::{Done, OutcomeRecord, Refusal, SourceCondition};
use esker_index::query::{Detail, GetVersion, ListUploadParts};
use esker_index::records::{
    BucketPhase, BucketRecord, BucketUsage, GroupRecord, PartPage, PartRecord, SettingKind, SettingRecord,
};
use esker_types::{
    BucketName, Checksum, ChecksumAlgorithm, DataId, ETag, ETagCondition, FormatLevel, GroupId,
    ObjectChecksum, RequestId, Sequence, Timestamp, VersionId, VersioningState, WriteCondition,
};
use expect_test::{ExpectFile, expect_file};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use std::fmt::Write as _;
use std::sync::Arc;
use uuid::Uuid;

/// Reads a log of random commands as a release encodes them, each behind its length (u32).
fn released(log: &'static [u8]) -> Vec<Command> {
    let (mut log, mut commands) = (Bytes::from_static(log), Vec::new());
    while log.has_remaining() {
        let length = log.get_u32() as usize;
        commands.push(Command::decode(log.split_to(length)).expect("a command"));
    }
    commands
}

/// So many commands that the model may meet next, the same in every run. The released logs came from here, when their level
/// was the newest.
fn random_log(model: &Model, count: usize) -> Vec<Command> {
    let (mut model, mut runner) = (model.clone(), TestRunner::deterministic());
    let mut log: Vec<Command> = Vec::new();
    for _ in 0..count {
        let next = command(&model, log.last().cloned()).new_tree(&mut runner).expect("a command").current();
        model.apply(&next);
        log.push(next);
    }
    log
}

fn run(host: &Host, model: &mut Model, command: &Command) {
    model.apply(command);
    assert_eq!(Some(host.apply(command)), model.expected, "{command:?}");
}

/// Level 1, by the code of `87d550c`.
#[test]
fn rows_of_level_1_are_those_of_released_nodes_until_the_level_is_raised() {
    let log = include_bytes!("../golden/level-1.log");
    gives_the_released_rows(log, &expect_file!["../golden/level-1-hashes.txt"]);
}

/// Level 2, by the code of `8d76959`. The log begins with the command that raises the level.
#[test]
fn rows_of_level_2_are_those_of_released_nodes_until_the_level_is_raised() {
    let log = include_bytes!("../golden/level-2.log");
    gives_the_released_rows(log, &expect_file!["../golden/level-2-hashes.txt"]);
}

/// Level 3, by the code of `0c978fe`.
#[test]
fn rows_of_level_3_are_those_of_released_nodes_until_the_level_is_raised() {
    let log = include_bytes!("../golden/level-3.log");
    gives_the_released_rows(log, &expect_file!["../golden/level-3-hashes.txt"]);
}

/// Level 4, by the code of `7e00831`.
#[test]
fn rows_of_level_4_are_those_of_released_nodes_until_the_level_is_raised() {
    let log = include_bytes!("../golden/level-4.log");
    gives_the_released_rows(log, &expect_file!["../golden/level-4-hashes.txt"]);
}

/// Level 5, by the state machine of `6f23743`.
#[test]
fn rows_of_level_5_are_those_of_released_nodes_until_the_level_is_raised() {
    let log = include_bytes!("../golden/level-5.log");
    gives_the_released_rows(log, &expect_file!["../golden/level-5-hashes.txt"]);
}

/// Log and hashes were made by the released code. They are never made again.
fn gives_the_released_rows(log: &'static [u8], expected: &ExpectFile) {
    let host = Host::new(Arc::new(esker_kv::MemoryEngine::default()));
    let (mut model, mut hashes) = (Model::default(), String::new());
    for (number, command) in (1..).zip(released(log)) {
        run(&host, &mut model, &command);
        if number % 50 == 0 {
            writeln!(hashes, "{number} {:016x}", host.hash()).expect("text grows");
        }
    }
    expected.assert_eq(&hashes);
    everything_agrees(&host, &model);

    let raise = |model: &mut Model, level: FormatLevel| {
        let request = RequestId(Uuid::from_u128(3 << 100 | u128::from(level.number())));
        let (proposed_at, deadline) = (model.time, model.time.plus_millis(30_000));
        run(&host, model, &Command { request, deadline, proposed_at, body: RaiseLevel { level }.into() });
    };
    raise(&mut model, FormatLevel::NEWEST);
    for command in random_log(&model, 200) {
        run(&host, &mut model, &command);
        everything_agrees(&host, &model);
    }
    raise(&mut model, FormatLevel::One);
    assert_eq!(host.level(), FormatLevel::NEWEST, "a level never falls");
}

/// A group of this level whose bucket `BUCKET` has an object `a`, and whose versioning is suspended.
fn group_at(level: FormatLevel) -> Group {
    let mut group = requests::group_at(level, VersioningState::Suspended);
    group.run(requests::put_sized("a", 0, NewData::Empty).into()).expect("it is done");
    group
}

fn copy(source_condition: CopyCondition) -> CommandBody {
    CopyObject {
        target: target("b"),
        source: target("a"),
        version: None,
        source_condition,
        headers: None,
        condition: WriteCondition::NONE,
        entropy: 0,
        attachments: Default::default(),
        tagging: Default::default(),
        source_sequence: None,
    }
    .into()
}

#[test]
fn a_copy_into_a_suspended_bucket_shows_its_null_version_from_level_2_on() {
    for (level, shown) in [(FormatLevel::One, None), (FormatLevel::Two, Some(VersionId::Null))] {
        let Ok(Done::Written(written)) = group_at(level).run(copy(CopyCondition::default())) else {
            panic!("no copy")
        };
        assert_eq!(written.shown_id, shown);
    }
}

#[test]
fn a_failed_condition_on_a_copys_source_has_its_name_from_level_2_on() {
    let none = CopyCondition::default();
    let other = || Some(ETagCondition::Tags(vec![ETag::of_body([2; 16])]));
    let (before, after) = (Some(0), Some(u64::MAX));
    let conditions = [
        (CopyCondition { if_match: other(), ..none.clone() }, SourceCondition::IfMatch),
        (CopyCondition { if_unmodified_since: before, ..none.clone() }, SourceCondition::IfUnmodifiedSince),
        (
            CopyCondition { if_none_match: Some(ETagCondition::Any), ..none.clone() },
            SourceCondition::IfNoneMatch,
        ),
        (CopyCondition { if_modified_since: after, ..none.clone() }, SourceCondition::IfModifiedSince),
        // A tag condition that holds makes the date moot.
        (
            CopyCondition {
                if_match: Some(ETagCondition::Any),
                if_unmodified_since: before,
                if_modified_since: after,
                ..none
            },
            SourceCondition::IfModifiedSince,
        ),
    ];
    for (condition, name) in conditions {
        for (level, told) in [(FormatLevel::One, None), (FormatLevel::Two, Some(name))] {
            let refused = group_at(level).run(copy(condition.clone()));
            assert_eq!(refused, Err(Refusal::SourcePreconditionFailed { condition: told }), "{condition:?}");
        }
    }
}

fn checksum(algorithm: ChecksumAlgorithm) -> Checksum {
    Checksum::new(algorithm, vec![7; algorithm.digest_bytes()]).expect("its length")
}

fn part(checksums: Vec<Checksum>, stored: u64) -> CommandBody {
    let part = requests::put_part("b", requests::data(stored));
    PutPart { etag: ETag::of_body([3; 16]), checksums, ..part }.into()
}

#[test]
fn a_part_has_several_checksums_from_level_2_on_and_the_object_keeps_that_of_its_algorithm() {
    let (crc32, crc64) = (checksum(ChecksumAlgorithm::Crc32), checksum(ChecksumAlgorithm::Crc64Nvme));
    let both = || vec![crc32.clone(), crc64.clone()];
    let upload = requests::UPLOAD;
    let create = || requests::create_upload("b").into();

    let mut group = group_at(FormatLevel::One);
    group.run(create()).expect("it begins");
    assert_eq!(group.run(part(both(), 1)), Err(Refusal::Malformed));
    let settled = group.run(Condemn { data: vec![DataId::new(1, GroupId(0), 1)] }.into());
    assert_eq!(settled, Ok(Done::Condemned { held: vec![0] }), "its data is garbage");

    let mut group = group_at(FormatLevel::Two);
    group.run(create()).expect("it begins");
    let twice = vec![crc32.clone(), crc32.clone()];
    assert_eq!(group.run(part(twice, 1)), Err(Refusal::Malformed), "of one algorithm");
    group.run(part(both(), 2)).expect("it is stored");
    let query = ListUploadParts { bucket: BUCKET, key: target("b").key, upload, after: 0, limit: 9 };
    let page = group.answer(&query).expect("it exists");
    assert_eq!(page.parts[0].checksums, both());

    let complete = CompleteUpload {
        parts: vec![CompletePart { number: 1, etag: ETag::of_body([3; 16]), checksum: Some(crc32) }],
        checksum: Some(ObjectChecksum { value: crc64.clone(), composite_of: None }),
        ..requests::complete("b")
    };
    group.run(complete.into()).expect("it completes");
    let query = GetVersion { bucket: BUCKET, key: target("b").key, version: None, detail: Detail::Manifest };
    let answer = group.answer(&query).expect("it exists");
    let manifest = answer.manifest.expect("it has data");
    assert_eq!(manifest.parts[0].checksum, Some(crc64));
}

#[test]
fn the_newer_checksums_have_their_numbers_and_wait_for_level_4() {
    for (name, number) in [("SHA512", 6), ("MD5", 7), ("XXHASH64", 8), ("XXHASH3", 9), ("XXHASH128", 10)] {
        let algorithm = ChecksumAlgorithm::parse(name).expect("it is known");
        assert_eq!(esker_index::codec::algorithm_number(algorithm), number);
        let put = |level| group_at(level).run(part(vec![checksum(algorithm)], 1));
        assert_eq!(put(FormatLevel::Three), Err(Refusal::Malformed));
        assert_eq!(put(FormatLevel::Four), Err(Refusal::NoSuchUpload));
    }
}

#[test]
fn what_level_2_adds_is_golden() {
    let (crc32, crc64) = (checksum(ChecksumAlgorithm::Crc32), checksum(ChecksumAlgorithm::Crc64Nvme));
    let page = PartRecord {
        number: 1,
        size: 5,
        etag: ETag::of_body([3; 16]),
        checksums: vec![crc32.clone(), crc64.clone()],
        data: None,
        last_modified: Timestamp(3),
        salt: None,
    };
    let conditions = [
        SourceCondition::IfMatch,
        SourceCondition::IfNoneMatch,
        SourceCondition::IfModifiedSince,
        SourceCondition::IfUnmodifiedSince,
    ];
    let group = GroupRecord { level: FormatLevel::Two, ..GroupRecord::default() };
    let bucket = BucketRecord {
        name: BucketName::parse("photos").expect("a name"),
        owner: "root".into(),
        phase: BucketPhase::Open,
        versioning: VersioningState::Enabled,
        sequence: Sequence(7),
        last_modified: Timestamp(8),
        versions: 9,
        live: Default::default(),
        settings: 10,
        lock: None,
        usage: BucketUsage::uncounted(),
        mfa_delete: None,
        boundary: None,
        feed: esker_index::records::FeedPhase::Never,
        snapshots: Default::default(),
        mirror: Default::default(),
    };
    let setting =
        PutBucketSetting { bucket: BUCKET, kind: SettingKind(1), value: Some(Bytes::from("a")), known: None };
    let mut all = vec![
        ("bucket record, version 2", record_at(FormatLevel::Two, bucket)),
        ("bucket setting", record_at(FormatLevel::Two, SettingRecord { value: Bytes::from("a") })),
        ("put bucket setting", golden::command(setting.into())),
        ("group record, version 4", record_at(FormatLevel::Two, group)),
        ("page of parts", record_at(FormatLevel::Two, PartPage { parts: vec![page] })),
        ("put part", golden::command(part(vec![crc32, crc64], 1))),
        ("raise level", golden::command(RaiseLevel { level: FormatLevel::Two }.into())),
    ];
    all.extend(conditions.map(|condition| {
        let refusal = Refusal::SourcePreconditionFailed { condition: Some(condition) };
        ("refusal", record_at(FormatLevel::Two, OutcomeRecord(Err(refusal))))
    }));
    pinned(&all, &expect_file!["../golden/level-2.txt"]);
}
