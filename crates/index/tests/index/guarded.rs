//! Writes of who may add versions but never remove one (access 63), and of who was allowed by what versions were.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{
    BUCKET, complete, copy, create_upload, data, delete, group_at, put, put_part, set_versioning, target,
    version,
};
use crate::support::rows::Group;
use esker_index::command::{CommandBody, Guard, NewData, PutTags, SealBucket, SeenVersion, StoredData};
use esker_index::outcome::{Done, Outcome, OutcomeRecord, Refusal};
use esker_index::query::FindUnheld;
use esker_index::records::VersionState;
use esker_types::{FormatLevel, Sequence, VersionId, VersioningState};
use expect_test::expect_file;

fn stored(number: u64) -> NewData {
    NewData::Stored(StoredData::complete(data(number)))
}

/// A bucket that never kept versions, with an object `a`, and an upload to `a`.
fn group() -> Group {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    for command in [put("a", stored(1)).into(), create_upload("a").into(), put_part("a", data(2)).into()] {
        group.run(command).expect("it is done");
    }
    group
}

fn keep(group: &mut Group, command: impl Into<CommandBody>) -> Outcome {
    group.run(command.into().with(Guard::KeepVersions))
}

#[test]
fn nothing_goes_by_a_plain_delete_by_its_id_or_by_being_replaced() {
    let mut group = group();
    let null = Some(VersionId::Null);
    for state in [VersioningState::Unversioned, VersioningState::Suspended] {
        if state == VersioningState::Suspended {
            set_versioning(&mut group, state);
        }
        let ways: [CommandBody; 5] = [
            put("a", stored(9)).into(),
            copy("a", "a").into(),
            complete("a").into(),
            delete("a", null.clone()).into(),
            delete("a", None).into(),
        ];
        for command in ways {
            let refused = keep(&mut group, command.clone());
            assert_eq!(refused, Err(Refusal::RemovesVersion), "{state:?}: {command:?}");
        }
    }
    assert_eq!(group.answer(&FindUnheld { data: vec![data(9)] }), vec![]);
    assert_eq!(group.summary().garbage_entries, 1, "what the refused write brought");

    set_versioning(&mut group, VersioningState::Enabled);
    let adding: [CommandBody; 4] =
        [put("a", stored(10)).into(), copy("a", "a").into(), complete("a").into(), delete("a", None).into()];
    for command in adding {
        assert!(keep(&mut group, command.clone()).is_ok(), "{command:?}");
    }
    assert_eq!(keep(&mut group, delete("a", null.clone())), Err(Refusal::RemovesVersion));
}

#[test]
fn what_removes_nothing_is_done_in_every_bucket() {
    let mut group = group();
    assert!(keep(&mut group, put("new", stored(9))).is_ok());
    for version in [None, Some(VersionId::Null)] {
        assert!(matches!(keep(&mut group, delete("none", version)), Ok(Done::Deleted { .. })));
    }
    set_versioning(&mut group, VersioningState::Suspended);
    assert!(keep(&mut group, delete("none", None)).is_ok(), "it adds a marker");
    let again = keep(&mut group, delete("none", None));
    assert_eq!(again, Err(Refusal::RemovesVersion), "the marker is a version, too");
}

#[test]
fn only_writes_of_objects_and_uploads_can_be_asked_for_so() {
    let mut group = group();
    assert_eq!(keep(&mut group, SealBucket { bucket: BUCKET }), Err(Refusal::Malformed));
    let once = CommandBody::from(put("a", stored(9))).with(Guard::KeepVersions);
    assert_eq!(keep(&mut group, once), Err(Refusal::RemovesVersion), "twice is as good as once");
}

#[test]
fn what_was_allowed_by_a_version_s_tags_is_refused_once_they_have_changed() {
    let mut group = group();
    let found = version(&group, "a", None).found.expect("it is there");
    let seen =
        SeenVersion { target: target("a"), version: None, state: Some(found.record.state(found.sequence)) };
    let if_same = |group: &mut Group, seen: &SeenVersion| {
        let tag = PutTags { target: target("a"), version: None, tags: vec![("a".into(), "1".into())] };
        group.run(CommandBody::from(tag).with(Guard::IfUnchanged(vec![seen.clone()])))
    };
    assert!(if_same(&mut group, &seen).is_ok());
    assert_eq!(if_same(&mut group, &seen), Err(Refusal::VersionMoved), "it has got tags");
    let missing = SeenVersion { target: target("b"), version: None, state: None };
    assert!(if_same(&mut group, &missing).is_ok());
    group.run(put("b", stored(9)).into()).expect("it is stored");
    assert_eq!(if_same(&mut group, &missing), Err(Refusal::VersionMoved), "now it is there");
}

#[test]
fn writes_that_keep_versions_are_golden() {
    let keep = CommandBody::from(delete("a", None)).with(Guard::KeepVersions);
    let state = Some(VersionState { sequence: Sequence(1), changes: 2 });
    let seen = SeenVersion { target: target("a"), version: Some(VersionId::Null), state };
    let unchanged = CommandBody::from(delete("a", None)).with(Guard::IfUnchanged(vec![seen]));
    let refusal = OutcomeRecord(Err(Refusal::RemovesVersion));
    let all = [
        ("keep versions", golden::command(keep)),
        ("removes version", record_at(FormatLevel::Three, refusal)),
        ("if a version is unchanged", golden::command(unchanged)),
        ("version moved", record_at(FormatLevel::Three, OutcomeRecord(Err(Refusal::VersionMoved)))),
    ];
    pinned(&all, &expect_file!["../golden/level-3-guarded.txt"]);
}
