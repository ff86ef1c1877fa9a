//! The bytes of imports: commands, rows, outcomes and queries.

use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::import::{HOUR, create, fill, filling, finish, foreign, open, origin, write};
use crate::support::requests::{BUCKET, UPLOAD, data, delete, put, target};
use crate::support::rows::Group;
use esker_index::command::{
    Attachments, CommandBody, FinishFilling, Guard, NewData, StartJob, StoredData, UploadedObject,
    VersionContent, WriteVersion,
};
use esker_index::keys::RowKind;
use esker_index::outcome::{OutcomeRecord, Refusal};
use esker_index::query::{
    Answer, CountChanges, Detail, GetOrigin, GetPastVersion, GetVersion, KeyFilter, ListVersions,
    LocateVersion, QuerySpec as _, VersionMarker,
};
use esker_index::records::{JobId, JobSpec, OriginRecord};
use esker_types::{ETag, FormatLevel, Sequence, StorageClass, VersionId};
use expect_test::expect_file;

const LEVEL: FormatLevel = FormatLevel::Five;

fn of(content: VersionContent) -> WriteVersion {
    WriteVersion { content, ..write("a", foreign("id"), HOUR) }
}

fn opaque() -> ETag {
    ETag::parse_any("0x8DC").expect("a tag")
}

fn start() -> StartJob {
    let (kind, parameters, owner) = ("k".into(), "p".into(), "o".into());
    let spec = JobSpec { kind, bucket: Some(BUCKET), parameters, owner, creator: "c".into() };
    StartJob { job: JobId(7), spec, secret: Some("s".into()) }
}

/// The key and the value of the only row of a kind.
fn row(group: &Group, kind: RowKind) -> Vec<u8> {
    let (key, value) = group.rows.iter().find(|(key, _)| key.starts_with(kind.tag())).expect("a row");
    [key, &value[..]].concat()
}

fn rows() -> Vec<(&'static str, Vec<u8>)> {
    let mut group = filling();
    let mut object = put("a", NewData::Stored(StoredData::complete(data(1)))).object;
    object.etag = opaque();
    fill(&mut group, of(VersionContent::Object(object))).expect("it is written");
    group.run(start().into()).expect("it starts");
    let mut all = vec![
        ("row: directory entry", row(&group, RowKind::Directory)),
        ("row: filling bucket", row(&group, RowKind::Bucket)),
        ("row: origin while filling", row(&group, RowKind::Origin)),
        ("row: version", row(&group, RowKind::Version)),
        ("row: id", row(&group, RowKind::ImportedId)),
        ("row: hour", row(&group, RowKind::ImportedHour)),
        ("row: job with a secret", row(&group, RowKind::Job)),
    ];
    finish(&mut group);
    all.extend([
        ("row: finished bucket", row(&group, RowKind::Bucket)),
        ("row: past", row(&group, RowKind::Past)),
    ]);
    all
}

#[test]
fn the_bytes_of_imports_are_golden() {
    let (bucket, key) = (BUCKET, target("a").key);
    let headers = vec![("h".into(), "v".into())];
    let upload =
        UploadedObject { upload: UPLOAD, parts: 2, size: 3, etag: opaque(), checksum: None, headers };
    let attachments =
        Attachments { storage_class: StorageClass::StandardIa, ..Attachments::by(Some("b".into())) };
    let finished = OriginRecord { origin: origin(), boundary: Some(Sequence(9)) };
    let refusal = |refusal| record_at(LEVEL, OutcomeRecord(Err(refusal)));
    let mut all = vec![
        ("create", command(create(Some(origin())).into())),
        ("open", command(open(Some(origin())).into())),
        ("write an object", command(WriteVersion { attachments, ..write("a", VersionId::Null, 1) }.into())),
        ("write a marker", command(of(VersionContent::DeleteMarker).into())),
        ("write an upload", command(of(VersionContent::Upload(upload)).into())),
        ("finish", command(CommandBody::from(FinishFilling { bucket }).with(Guard::Filler))),
        ("delete by a foreign id", command(delete("a", Some(foreign("id"))).into())),
        ("start a job with a secret", command(start().into())),
        ("refusal: filling", refusal(Refusal::BucketFilling)),
        ("refusal: not filling", refusal(Refusal::BucketNotFilling)),
        ("refusal: uploads", refusal(Refusal::UploadsInProgress)),
        ("refusal: date taken", refusal(Refusal::DateTaken)),
        ("refusal: date out of range", refusal(Refusal::DateOutOfRange)),
        ("query: origin", query(GetOrigin { bucket })),
        ("query: locate", query(LocateVersion { bucket, key, version: foreign("id") })),
        ("query: changes", query(CountChanges { bucket, seconds: vec![2, 3] })),
        ("answer: origin", answer_at(LEVEL, Answer::GetOrigin(Some(Some(finished))))),
        ("answer: locate", answer_at(LEVEL, Answer::LocateVersion(Some(Some(Sequence(4)))))),
        ("answer: changes", answer_at(LEVEL, Answer::CountChanges(Some(vec![5])))),
    ];
    all.extend(rows());
    pinned(&all, &expect_file!["../golden/level-5-import.txt"]);
}

#[test]
fn a_query_with_a_foreign_id_needs_level_5() {
    let levels = |id: VersionId| {
        let (bucket, key, version) = (BUCKET, target("a").key, Some(id));
        let after = Some(VersionMarker { key: "a".into(), version: version.clone() });
        [
            GetVersion { bucket, key: key.clone(), version: version.clone(), detail: Detail::Record }.level(),
            ListVersions { bucket, filter: KeyFilter::default(), after, limit: 1 }.level(),
            GetPastVersion { bucket, key, version, at: Sequence(1) }.level(),
        ]
    };
    assert_eq!(levels(VersionId::Null), [FormatLevel::One, FormatLevel::One, FormatLevel::Three]);
    assert_eq!(levels(foreign("id")), [LEVEL; 3]);
}
