//! Authors and tags of versions.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{
    complete, copy, create_upload, data, delete, group_at, put, put_part, target, version,
};
use bytes::Bytes;
use esker_index::command::{
    Attachments, CopyObject, CreateUpload, DeleteObject, NewData, PutAcl, PutObject, PutTags,
    TaggingDirective,
};
use esker_index::outcome::{Done, OutcomeRecord, Refusal};
use esker_index::query::Answer;
use esker_index::records::{
    AclRecord, ObjectRecord, TagsRecord, UploadRecord, VersionAccess, VersionBody, VersionRecord,
};
use esker_types::{ETag, FormatLevel, Timestamp, VersionId, VersioningState};
use expect_test::expect_file;

type Tags = Vec<(String, String)>;

fn tags(keys: &[&str]) -> Tags {
    keys.iter().map(|key| ((*key).to_owned(), "1".to_owned())).collect()
}

fn attached(author: &str, keys: &[&str]) -> Attachments {
    Attachments { tags: tags(keys), ..Attachments::by(Some(author.into())) }
}

/// object-api 4, 5
#[test]
fn tags_are_replaced_without_a_new_version_and_markers_have_none() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let put = PutObject { attachments: attached("anna", &["a", "b"]), ..put("a", NewData::Empty) };
    group.run(put.into()).expect("it is stored");
    let before = version(&group, "a", None);
    assert_eq!(before.tags, tags(&["a", "b"]));

    let id = before.found.as_ref().map(|found| found.record.id.clone());
    let retag = |version, keys: &[&str]| PutTags { target: target("a"), version, tags: tags(keys) };
    for (named, keys) in [(None, vec!["c"]), (id.clone(), vec![]), (id.clone(), vec!["d"])] {
        let changed = group.run(retag(named, &keys).into());
        assert_eq!(changed, Ok(Done::VersionChanged { version: id.clone() }));
        assert_eq!(version(&group, "a", None).tags, tags(&keys));
    }
    let mut after = version(&group, "a", None).found.expect("it is there");
    assert_eq!(std::mem::take(&mut after.record.access.changes), 3);
    if let VersionBody::Object(object) = &mut after.record.body {
        assert_eq!(std::mem::replace(&mut object.tags, 2), 1);
    }
    assert_eq!(Some(after), before.found, "nothing else has changed");

    let too_many: Vec<String> = (0..=Attachments::TAGS_MAX).map(|key| key.to_string()).collect();
    let too_many: Vec<&str> = too_many.iter().map(String::as_str).collect();
    for wrong in [&["a", "a"][..], &[""], &too_many] {
        assert_eq!(group.run(retag(None, wrong).into()), Err(Refusal::Malformed), "{wrong:?}");
    }
    let Ok(Done::Deleted { version: marker, .. }) =
        group.run(DeleteObject { author: Some("bob".into()), ..delete("a", None) }.into())
    else {
        panic!("no marker")
    };
    assert_eq!(group.run(retag(None, &[]).into()), Err(Refusal::IsDeleteMarker));
    assert_eq!(group.run(retag(marker, &[]).into()), Err(Refusal::IsDeleteMarker));
    assert_eq!(group.run(retag(Some(VersionId::Null), &[]).into()), Err(Refusal::NoSuchVersion));
    let none = PutTags { target: target("b"), version: None, tags: vec![] };
    assert_eq!(group.run(none.into()), Err(Refusal::NoSuchKey));
    let marker = version(&group, "a", None).found.expect("the marker");
    assert_eq!(marker.record.author.as_deref(), Some("bob"));
}

/// object-api 6–8
#[test]
fn a_new_version_has_the_tags_that_its_own_request_brings() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    let first = PutObject { attachments: attached("anna", &["a"]), ..put("a", NewData::Empty) };
    group.run(first.into()).expect("it is stored");
    let replace = CopyObject {
        attachments: attached("bob", &["b"]),
        tagging: TaggingDirective::Replace,
        ..copy("a", "replaced")
    };
    for command in [
        copy("a", "copied"),
        CopyObject { attachments: attached("bob", &["ignored"]), ..copy("a", "a") },
        CopyObject { tagging: TaggingDirective::Replace, ..copy("a", "cleared") },
        replace,
    ] {
        group.run(command.into()).expect("it is copied");
    }
    let begin = CreateUpload { attachments: attached("eve", &["e", "f"]), ..create_upload("parts") };
    for command in [begin.into(), put_part("parts", data(1)).into(), complete("parts").into()] {
        group.run(command).expect("it is done");
    }
    for (key, author, keys) in [
        ("copied", None, &["a"][..]),
        ("a", Some("bob"), &["a"]),
        ("cleared", None, &[]),
        ("replaced", Some("bob"), &["b"]),
        ("parts", Some("eve"), &["e", "f"]),
    ] {
        let found = version(&group, key, None);
        assert_eq!(found.tags, tags(keys), "{key}");
        assert_eq!(found.found.expect("it is there").record.author.as_deref(), author, "{key}");
    }
    group.run(put("a", NewData::Empty).into()).expect("it is stored");
    assert_eq!(version(&group, "a", None).tags, tags(&[]), "an overwrite inherits nothing");
}

/// access 37
#[test]
fn an_access_control_list_belongs_to_one_version_and_is_never_inherited() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    let acl = |text: &'static str| Some(Bytes::from_static(text.as_bytes()));
    let attachments =
        Attachments { owner: Some("another".into()), acl: acl("public"), ..Attachments::default() };
    group.run(PutObject { attachments, ..put("a", NewData::Empty) }.into()).expect("it is stored");
    let seen = version(&group, "a", None);
    assert_eq!(seen.acl, acl("public"));
    assert_eq!(seen.found.expect("it is there").record.access.owner.as_deref(), Some("another"));
    group.run(copy("a", "b").into()).expect("it is copied");
    assert_eq!(version(&group, "b", None).acl, None);
    let change = |acl| PutAcl { target: target("a"), version: None, acl }.into();
    for text in [None, acl("other")] {
        group.run(change(text.clone())).expect("it is changed");
        assert_eq!(version(&group, "a", None).acl, text);
    }
    let too_long = Bytes::from(vec![0; Attachments::ACL_BYTES_MAX + 1]);
    assert_eq!(group.run(change(Some(too_long))), Err(Refusal::Malformed));
    group.run(put("a", NewData::Empty).into()).expect("it is replaced");
    let after = version(&group, "a", None);
    assert_eq!(
        (after.acl, after.found.map(|found| found.record.access)),
        (None, Some(VersionAccess::default()))
    );
}

#[test]
fn groups_of_earlier_levels_take_no_attachments() {
    let mut group = group_at(FormatLevel::Two, VersioningState::Enabled);
    let put = |attachments| PutObject { attachments, ..put("a", NewData::Empty) }.into();
    assert_eq!(group.run(put(attached("anna", &[]))), Err(Refusal::Malformed));
    assert!(group.run(put(Attachments::default())).is_ok());
    let delete = DeleteObject { author: Some("anna".into()), ..delete("a", None) };
    assert_eq!(group.run(delete.into()), Err(Refusal::Malformed));
}

#[test]
fn attachments_are_golden() {
    let attachments = || attached("anna", &["a"]);
    let at_3 = FormatLevel::Three;
    let object = ObjectRecord {
        size: 10,
        etag: ETag::of_body([1; 16]),
        checksum: None,
        parts: None,
        manifest: None,
        headers: vec![],
        tags: 1,
        lock: Default::default(),
        envelope: None,
        storage_class: Default::default(),
    };
    let version = |body| VersionRecord {
        id: VersionId::Null,
        last_modified: Timestamp(8),
        author: Some("anna".into()),
        access: VersionAccess::default(),
        body,
    };
    let upload = UploadRecord {
        initiated: Timestamp(4),
        headers: vec![],
        checksum: None,
        attachments: attachments(),
        condition_headers: None,
    };
    let put = PutObject { attachments: attachments(), ..put("a", NewData::Empty) };
    let copy = CopyObject { tagging: TaggingDirective::Replace, ..copy("a", "b") };
    let delete = DeleteObject { author: Some("anna".into()), ..delete("a", None) };
    let create = CreateUpload { attachments: attachments(), ..create_upload("a") };
    let put_tags = PutTags { target: target("a"), version: Some(VersionId::Null), tags: tags(&["a"]) };
    let acl = Some(Bytes::from_static(b"x"));
    let put_acl = PutAcl { target: target("a"), version: Some(VersionId::Null), acl };
    let access = VersionAccess { owner: Some("eve".into()), has_acl: true, changes: 3 };
    let owned = VersionRecord { access, ..version(VersionBody::DeleteMarker) };
    let changed = Done::VersionChanged { version: Some(VersionId::Null) };
    let mut group = group_at(at_3, VersioningState::Unversioned);
    group.run(put.clone().into()).expect("it is stored");
    let answer = Answer::GetVersion(Some(self::version(&group, "a", None)));
    let all = [
        ("object", record_at(at_3, version(VersionBody::Object(object)))),
        ("delete marker", record_at(at_3, version(VersionBody::DeleteMarker))),
        ("upload record", record_at(at_3, upload)),
        ("tags", record_at(at_3, TagsRecord { tags: tags(&["a"]) })),
        ("put", golden::command(put.into())),
        ("copy", golden::command(copy.into())),
        ("delete", golden::command(delete.into())),
        ("create upload", golden::command(create.into())),
        ("put tags", golden::command(put_tags.into())),
        ("put acl", golden::command(put_acl.into())),
        ("acl", record_at(at_3, AclRecord { acl: Bytes::from_static(b"x") })),
        ("version with an owner and a list", record_at(at_3, owned)),
        ("version changed", record_at(at_3, OutcomeRecord(Ok(changed)))),
        ("is delete marker", record_at(at_3, OutcomeRecord(Err(Refusal::IsDeleteMarker)))),
        ("answer with tags", answer.encode(at_3).to_vec()),
    ];
    pinned(&all, &expect_file!["../golden/level-3-attachments.txt"]);
}
