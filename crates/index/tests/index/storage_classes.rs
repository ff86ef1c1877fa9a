//! Storage classes, and the values that an upload began with.

use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::requests::{
    BUCKET, UPLOAD, complete, copy, create_upload, data, group_at, put, put_part, target, version,
};
use bytes::Bytes;
use esker_index::command::{Attachments, CommandBody, CopyObject, CreateUpload, NewData, PutObject};
use esker_index::outcome::{Done, OutcomeRecord, Refusal};
use esker_index::query::{Answer, CompletedUpload, GetCompletedUpload, ListUploadParts, Query};
use esker_index::records::{CompletedRecord, Encryption, Record, UploadRecord, VersionBody, VersionRecord};
use esker_index::rows::Rows as _;
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::{FormatLevel, StorageClass, Timestamp, VersioningState};
use expect_test::expect_file;

const FIVE: FormatLevel = FormatLevel::Five;

fn labelled(storage_class: StorageClass) -> Attachments {
    Attachments { storage_class, ..Attachments::default() }
}

fn encrypted() -> Attachments {
    let envelope = Envelope {
        mode: EncryptionMode::Managed,
        key_name: "k".into(),
        context: String::new(),
        bucket_key: false,
        identity: DataIdentity(Default::default()),
        salt: Salt(Default::default()),
        sealed_key: [3; Envelope::SEALED_KEY_BYTES],
    };
    let encryption = Some(Box::new(Encryption { envelope, salt: Some(Salt(Default::default())) }));
    Attachments { encryption, ..labelled(StorageClass::GlacierIr) }
}

fn stored(attachments: Attachments) -> VersionRecord {
    let mut group = group_at(FIVE, VersioningState::Unversioned);
    group.run(PutObject { attachments, ..put("a", NewData::Empty) }.into()).expect("it is stored");
    version(&group, "a", None).found.expect("it exists").record
}

fn completed_of(key: &str) -> GetCompletedUpload {
    GetCompletedUpload { bucket: BUCKET, key: target(key).key, upload: UPLOAD }
}

#[test]
fn a_completed_upload_tells_no_values_from_unknown_ones_and_keeps_them_to_its_key() {
    for condition_headers in [Some(vec![]), None] {
        let is_known = condition_headers.is_some();
        let mut group = group_at(FIVE, VersioningState::Unversioned);
        group.run(CreateUpload { condition_headers, ..create_upload("a") }.into()).expect("it begins");
        group.run(put_part("a", data(1)).into()).expect("it is stored");
        assert_eq!(group.answer(&completed_of("a")), None);
        group.run(complete("a").into()).expect("it completes");
        assert_eq!(group.answer(&completed_of("a")).expect("it is remembered").values.is_some(), is_known);
        assert_eq!(group.answer(&completed_of("b")).is_none(), is_known);
    }
}

#[test]
fn looking_up_an_upload_reads_none_of_its_parts() {
    let mut group = group_at(FIVE, VersioningState::Unversioned);
    group.run(create_upload("a").into()).expect("it begins");
    group.run(put_part("a", data(1)).into()).expect("it is stored");
    let list =
        |limit| ListUploadParts { bucket: BUCKET, key: target("a").key, upload: UPLOAD, after: 0, limit };
    // A corrupt row fails every query that reads it.
    group.rows.put(esker_index::keys::part_page(BUCKET, UPLOAD, 0), vec![0xff]);
    assert!(esker_index::answer(&group.rows, &Query::from(list(1))).is_err());
    let page = group.answer(&list(0)).expect("it exists");
    assert_eq!((page.parts, page.next), (vec![], None));
}

#[test]
fn classes_and_condition_headers_need_level_5() {
    let attachments = || labelled(StorageClass::StandardIa);
    let commands: [CommandBody; 4] = [
        PutObject { attachments: attachments(), ..put("a", NewData::Empty) }.into(),
        CopyObject { attachments: attachments(), ..copy("a", "a") }.into(),
        CreateUpload { attachments: attachments(), ..create_upload("a") }.into(),
        CreateUpload { condition_headers: Some(vec![]), ..create_upload("a") }.into(),
    ];
    let [mut four, mut five] =
        [FormatLevel::Four, FIVE].map(|level| group_at(level, VersioningState::Enabled));
    for command in commands {
        assert_eq!(four.run(command.clone()), Err(Refusal::Malformed));
        five.run(command).expect("level 5 takes it");
    }
}

#[test]
fn a_standard_version_has_one_encoding_which_is_that_of_level_4() {
    let mut record = stored(Attachments::default());
    assert_eq!(record.encode(FIVE), record.encode(FormatLevel::Four));
    let VersionBody::Object(object) = &mut record.body else { panic!("an object") };
    object.storage_class = StorageClass::StandardIa;
    for number in [0, 6] {
        let mut bytes = record.encode(FIVE);
        *bytes.last_mut().expect("the class") = number;
        assert!(VersionRecord::decode(Bytes::from(bytes)).is_err(), "{number}");
    }
}

#[test]
fn classes_and_condition_headers_are_golden() {
    let attachments = || labelled(StorageClass::StandardIa);
    let headers = || Some(vec![("x-amz-acl".to_owned(), "private".to_owned())]);
    let upload = |attachments, condition_headers| UploadRecord {
        initiated: Timestamp(4),
        headers: vec![],
        checksum: None,
        attachments,
        condition_headers,
    };
    let begun = Some(upload(attachments(), headers()));
    let completed = CompletedRecord {
        fingerprint: 5,
        outcome: OutcomeRecord(Ok(Done::Nothing)),
        upload: begun.clone().map(|values| (target("a").key, values)),
    };
    let create =
        CreateUpload { attachments: attachments(), condition_headers: headers(), ..create_upload("a") };
    let mut all = vec![
        ("put", command(PutObject { attachments: attachments(), ..put("a", NewData::Empty) }.into())),
        ("encrypted put", command(PutObject { attachments: encrypted(), ..put("a", NewData::Empty) }.into())),
        ("copy", command(CopyObject { attachments: attachments(), ..copy("a", "b") }.into())),
        ("create upload", command(create.into())),
        ("encrypted version", record_at(FIVE, stored(encrypted()))),
        ("plain upload", record_at(FIVE, upload(Attachments::default(), Some(vec![])))),
        ("encrypted upload", record_at(FIVE, upload(encrypted(), headers()))),
        ("completed upload", record_at(FIVE, completed)),
        ("query: completed upload", query(completed_of("a"))),
        (
            "answer: completed upload",
            answer_at(FIVE, Answer::GetCompletedUpload(Some(CompletedUpload { values: begun }))),
        ),
    ];
    all.extend(StorageClass::ALL.map(|class| (class.name(), record_at(FIVE, stored(labelled(class))))));
    pinned(&all, &expect_file!["../golden/level-5-storage-classes.txt"]);
}
