//! A filling bucket, and the commands of its import.

use super::requests::{BUCKET, put, target};
use super::rows::Group;
use bytes::Bytes;
use esker_index::command::{
    ActivateBucket, Attachments, CommandBody, CreateBucket, FinishFilling, Guard, NewData, OpenBucket,
    Origin, PutVersioning, RaiseLevel, VersionContent, WriteVersion,
};
use esker_index::outcome::Outcome;
use esker_index::query::{GetOrigin, KeyFilter, ListVersions, VersionEntry};
use esker_index::records::OriginRecord;
use esker_types::{BucketName, FormatLevel, GroupId, Sequence, Timestamp, VersionId, VersioningState};

pub(crate) const SECOND: u64 = 1_000_000;
pub(crate) const HOUR: u64 = 3_600 * SECOND;
/// The time of the import.
pub(crate) const NOW: Timestamp = Timestamp(100 * HOUR + 500_000);

pub(crate) fn name() -> BucketName {
    BucketName::parse("bucket").expect("a name")
}

pub(crate) fn origin() -> Origin {
    Origin { source: "http://source/bucket".into(), created: Timestamp(HOUR) }
}

pub(crate) fn create(origin: Option<Origin>) -> CreateBucket {
    let (owner, group) = ("root".into(), GroupId::DIRECTORY);
    CreateBucket { name: name(), owner, group, lock: None, settings: vec![], origin }
}

pub(crate) fn open(origin: Option<Origin>) -> OpenBucket {
    OpenBucket { bucket: BUCKET, name: name(), owner: "root".into(), lock: None, settings: vec![], origin }
}

/// A group with a bucket whose two first commands name these origins.
pub(crate) fn created(at_creation: Option<Origin>, at_opening: Option<Origin>) -> Group {
    let mut group = Group::new(GroupId::DIRECTORY);
    group.now = NOW;
    group.run(RaiseLevel { level: FormatLevel::NEWEST }.into()).expect("the level rises");
    group.run(create(at_creation).into()).expect("the name is free");
    group.run(open(at_opening).into()).expect("it opens");
    group.run(ActivateBucket { name: name(), bucket: BUCKET }.into()).expect("it is shown");
    group
}

pub(crate) fn versioning(state: VersioningState) -> PutVersioning {
    PutVersioning { bucket: BUCKET, state, mfa_delete: None }
}

/// A group with an empty filling bucket that keeps versions.
pub(crate) fn filling() -> Group {
    let mut group = created(Some(origin()), Some(origin()));
    fill(&mut group, versioning(VersioningState::Enabled)).expect("it is set");
    group
}

pub(crate) fn fill(group: &mut Group, command: impl Into<CommandBody>) -> Outcome {
    group.run(command.into().with(Guard::Filler))
}

/// Returns the boundary.
pub(crate) fn finish(group: &mut Group) -> Sequence {
    fill(group, FinishFilling { bucket: BUCKET }).expect("it finishes");
    origin_of(group).and_then(|origin| origin.boundary).expect("it has a boundary")
}

pub(crate) fn origin_of(group: &Group) -> Option<OriginRecord> {
    group.answer(&GetOrigin { bucket: BUCKET }).expect("it exists")
}

pub(crate) fn foreign(text: &str) -> VersionId {
    VersionId::parse_any(text).expect("an id")
}

/// An object of five bytes.
pub(crate) fn write(key: &str, id: VersionId, date: u64) -> WriteVersion {
    let content = VersionContent::Object(put(key, NewData::Inline(Bytes::from_static(b"bytes"))).object);
    WriteVersion {
        target: target(key),
        id,
        date: Timestamp(date),
        content,
        attachments: Attachments::default(),
    }
}

pub(crate) fn listed(group: &Group) -> Vec<VersionEntry> {
    let query = ListVersions { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit: 1_000 };
    group.answer(&query).expect("it exists").entries
}
