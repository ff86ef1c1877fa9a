//! Plain commands for tests that tell a story: one bucket, short keys, and no conditions.

use super::rows::Group;
use esker_index::command::{
    CompletePart, CompleteUpload, CopyObject, CreateUpload, DeleteObject, NewData, NewObject, OpenBucket,
    PutObject, PutPart, PutVersioning, RaiseLevel, StoredData, Target,
};
use esker_index::query::{Detail, GetVersion, VersionAnswer};
use esker_types::{
    BucketId, BucketName, DataId, ETag, FormatLevel, GroupId, ObjectKey, UploadId, VersionId,
    VersioningState, WriteCondition,
};
use uuid::Uuid;

pub(crate) const BUCKET: BucketId = BucketId(1);
/// The only upload.
pub(crate) const UPLOAD: UploadId = UploadId(Uuid::from_u128(1));

/// A group of this level with an empty bucket.
pub(crate) fn group_at(level: FormatLevel, versioning: VersioningState) -> Group {
    let mut group = Group::new(GroupId::DIRECTORY);
    group.run(RaiseLevel { level }.into()).expect("the level rises");
    group.run(open_bucket().into()).expect("it opens");
    if versioning != VersioningState::Unversioned {
        set_versioning(&mut group, versioning);
    }
    group
}

pub(crate) fn open_bucket() -> OpenBucket {
    let name = BucketName::parse("bucket").expect("a name");
    OpenBucket { bucket: BUCKET, name, owner: "root".into(), lock: None, settings: vec![], origin: None }
}

pub(crate) fn set_versioning(group: &mut Group, state: VersioningState) {
    group.run(PutVersioning { bucket: BUCKET, state, mfa_delete: None }.into()).expect("it is done");
}

pub(crate) fn target(key: &str) -> Target {
    Target { bucket: BUCKET, key: ObjectKey::parse(key).expect("a key") }
}

pub(crate) fn data(number: u64) -> DataId {
    DataId::new(number, GroupId(0), number)
}

pub(crate) fn put(key: &str, data: NewData) -> PutObject {
    put_sized(key, 5, data)
}

pub(crate) fn put_sized(key: &str, size: u64, data: NewData) -> PutObject {
    let object = NewObject { size, etag: ETag::of_body([1; 16]), checksum: None, headers: vec![], data };
    PutObject {
        target: target(key),
        object,
        condition: WriteCondition::NONE,
        entropy: 0,
        attachments: Default::default(),
        parts: Vec::new(),
    }
}

pub(crate) fn copy(from: &str, to: &str) -> CopyObject {
    CopyObject {
        target: target(to),
        source: target(from),
        version: None,
        source_condition: Default::default(),
        headers: None,
        condition: WriteCondition::NONE,
        entropy: 0,
        attachments: Default::default(),
        tagging: Default::default(),
        source_sequence: None,
    }
}

pub(crate) fn delete(key: &str, version: Option<VersionId>) -> DeleteObject {
    DeleteObject {
        target: target(key),
        version,
        condition: None,
        entropy: 0,
        author: None,
        governance: Default::default(),
    }
}

pub(crate) fn create_upload(key: &str) -> CreateUpload {
    CreateUpload {
        target: target(key),
        upload: UPLOAD,
        headers: vec![],
        checksum: None,
        attachments: Default::default(),
        condition_headers: None,
    }
}

pub(crate) fn put_part(key: &str, stored: DataId) -> PutPart {
    PutPart {
        target: target(key),
        upload: UPLOAD,
        number: 1,
        size: 5,
        etag: ETag::of_body([1; 16]),
        checksums: vec![],
        data: Some(StoredData::complete(stored)),
        salt: None,
    }
}

pub(crate) fn complete(key: &str) -> CompleteUpload {
    CompleteUpload {
        target: target(key),
        upload: UPLOAD,
        parts: vec![CompletePart { number: 1, etag: ETag::of_body([1; 16]), checksum: None }],
        etag: ETag::of_parts([4; 16], 1),
        checksum: None,
        size: None,
        condition: WriteCondition::NONE,
        entropy: 0,
    }
}

/// A version with its tags.
pub(crate) fn version(group: &Group, key: &str, version: Option<VersionId>) -> VersionAnswer {
    let query = GetVersion { bucket: BUCKET, key: target(key).key, version, detail: Detail::Attachments };
    group.answer(&query).expect("it exists")
}
