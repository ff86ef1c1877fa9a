//! Identities: decided on one version, committed only at that version, and followed by their log.

use crate::support::golden::{self, pinned, record_at};
use crate::support::identities::change_names;
use crate::support::rows::Group;
use bytes::Bytes;
use esker_index::command::{ChangeIdentities, CommandBody, PutBucketSetting, RaiseLevel};
use esker_index::outcome::{Done, Outcome, OutcomeRecord, Refusal};
use esker_index::query::{Answer, GetIdentityChanges, IdentityChanges, IdentityPage, ListIdentities};
use esker_index::records::{IdentitiesRecord, IdentityChangeRecord, IdentityRecord, SettingKind};
use esker_types::{BucketId, FormatLevel, GroupId};
use expect_test::expect_file;
use std::collections::BTreeMap;

type Changes = Vec<(String, Option<Bytes>)>;

fn group_at(level: FormatLevel) -> Group {
    let mut group = Group::new(GroupId::DIRECTORY);
    group.run(RaiseLevel { level }.into()).expect("the level rises");
    group
}

fn change(group: &mut Group, known: u64, changes: Changes) -> Outcome {
    group.run(ChangeIdentities { known, changes }.into())
}

fn set(name: &str, value: &'static str) -> (String, Option<Bytes>) {
    (name.to_owned(), Some(Bytes::from(value)))
}

fn changes(group: &Group, since: u64) -> Option<IdentityChanges> {
    group.answer(&GetIdentityChanges { since })
}

fn page(group: &Group, after: Option<String>) -> IdentityPage {
    group.answer(&ListIdentities { after })
}

#[test]
fn a_change_that_was_decided_on_an_older_version_does_nothing() {
    let mut group = group_at(FormatLevel::Three);
    assert_eq!(changes(&group, 0), Some(IdentityChanges::default()), "nobody ever changed anything");
    let first = vec![set("user/anna", "1"), set("user/bob", "1")];
    assert_eq!(change(&mut group, 0, first), Ok(Done::IdentitiesChanged { version: 1 }));
    let late = change(&mut group, 0, vec![set("user/anna", "2")]);
    assert_eq!(late, Err(Refusal::IdentitiesMoved { version: 1 }));
    let second = vec![set("user/anna", "3"), ("user/bob".into(), None)];
    assert_eq!(change(&mut group, 1, second.clone()), Ok(Done::IdentitiesChanged { version: 2 }));
    assert_eq!(changes(&group, 1), Some(IdentityChanges { version: 2, changes: second }));
    let entries = vec![("user/anna".to_owned(), Bytes::from("3"))];
    assert_eq!(page(&group, None), IdentityPage { version: 2, entries, more: false });
}

#[test]
fn changes_out_of_bounds_and_of_other_groups_and_levels_are_malformed() {
    let names = |count: usize| (0..count).map(|i| (format!("{i}"), None)).collect::<Changes>();
    let value = |bytes: usize| vec![("a".to_owned(), Some(Bytes::from(vec![0; bytes])))];
    let (most, longest) = (CommandBody::IDENTITY_CHANGES_MAX, CommandBody::IDENTITY_BYTES_MAX);
    let mut group = group_at(FormatLevel::Three);
    for wrong in [
        names(most + 1),
        value(longest + 1),
        vec![(String::new(), None)],
        vec![("a".repeat(CommandBody::IDENTITY_NAME_BYTES_MAX + 1), None)],
    ] {
        assert_eq!(change(&mut group, 0, wrong), Err(Refusal::Malformed));
    }
    assert!(change(&mut group, 0, names(most)).is_ok());
    assert!(change(&mut group, 1, value(longest)).is_ok());

    assert_eq!(change(&mut group_at(FormatLevel::Two), 0, names(1)), Err(Refusal::Malformed));
    let mut other = Group::new(GroupId(1));
    other.run(RaiseLevel { level: FormatLevel::Three }.into()).expect("the level rises");
    assert_eq!(change(&mut other, 0, names(1)), Err(Refusal::Malformed));
}

#[test]
fn a_full_disk_keeps_nobody_from_taking_access_away() {
    let deactivate = ChangeIdentities { known: 0, changes: vec![set("key/anna", "inactive")] };
    let remove_policy =
        PutBucketSetting { bucket: BucketId(1), kind: SettingKind(1), value: None, known: None };
    for command in [CommandBody::from(deactivate), remove_policy.into()] {
        assert!(!command.adds_data(), "{command:?}");
    }
}

/// Two mebibytes and more, so that neither the changes nor the list fit into one answer.
#[test]
fn long_answers_come_in_steps_that_lead_to_the_newest_version() {
    let mut group = group_at(FormatLevel::Three);
    let value = Bytes::from(vec![7; CommandBody::IDENTITY_BYTES_MAX]);
    for known in 0..10 {
        let changed = [2 * known, 2 * known + 1].map(|i| (format!("{i:02}"), Some(value.clone())));
        change(&mut group, known, changed.into()).expect("it is changed");
    }
    change(&mut group, 10, vec![("01".into(), None)]).expect("it is changed");

    let (mut names, mut version, mut steps) = (BTreeMap::new(), 0, 0);
    loop {
        let answer = changes(&group, version).expect("the log has it");
        change_names(&mut names, &answer.changes);
        if answer.version == version {
            break;
        }
        (version, steps) = (answer.version, steps + 1);
    }
    assert_eq!((version, steps), (11, 3));

    let (mut listed, mut after) = (BTreeMap::new(), None);
    loop {
        let page = page(&group, after);
        after = page.entries.last().map(|(name, _)| name.clone());
        listed.extend(page.entries);
        if !page.more {
            break;
        }
    }
    assert_eq!((listed.len(), &listed), (19, &names));
}

#[test]
fn who_is_too_far_behind_has_to_read_everything() {
    let mut group = group_at(FormatLevel::Three);
    let all = |version: u64| -> Changes {
        let value = Bytes::from(version.to_string());
        (0..CommandBody::IDENTITY_CHANGES_MAX).map(|i| (format!("{i}"), Some(value.clone()))).collect()
    };
    change(&mut group, 0, vec![set("first", "1")]).expect("it is changed");
    for known in 1..=50 {
        change(&mut group, known, all(known)).expect("it is changed");
    }
    assert_eq!(changes(&group, 0), None, "10,001 changes ago");
    let answer = changes(&group, 1).expect("the log has it");
    assert!(answer.changes.is_empty(), "each of these was changed again later");
    change(&mut group, 51, vec![set("last", "1")]).expect("it is changed");
    assert_eq!(changes(&group, 1), None, "a version goes as a whole");
    assert_eq!(changes(&group, 50).map(|answer| answer.changes.len()), Some(201));
}

#[test]
fn identities_are_golden() {
    let changed = vec![set("user/anna", "a"), ("user/bob".into(), None)];
    let sent = |answer| golden::answer_at(FormatLevel::Three, answer);
    let entries = vec![("user/anna".to_owned(), Bytes::from("a"))];
    let outcome = |outcome| record_at(FormatLevel::Three, OutcomeRecord(outcome));
    let change = IdentityChanges { version: 2, changes: changed.clone() };
    let all = [
        ("identities record", {
            record_at(FormatLevel::Three, IdentitiesRecord { version: 3, logged_after: 1, logged: 2 })
        }),
        ("identity", {
            record_at(FormatLevel::Three, IdentityRecord { changed: 3, value: Bytes::from("a") })
        }),
        ("change of an identity", {
            record_at(FormatLevel::Three, IdentityChangeRecord { name: "user/anna".into() })
        }),
        ("change identities", golden::command(ChangeIdentities { known: 2, changes: changed }.into())),
        ("identities changed", outcome(Ok(Done::IdentitiesChanged { version: 3 }))),
        ("identities moved", outcome(Err(Refusal::IdentitiesMoved { version: 3 }))),
        ("query of changes", golden::query(GetIdentityChanges { since: 3 })),
        ("query of identities", golden::query(ListIdentities { after: Some("user/a".into()) })),
        ("answer of changes", sent(Answer::GetIdentityChanges(Some(change)))),
        ("answer of identities", {
            sent(Answer::ListIdentities(IdentityPage { version: 3, entries, more: true }))
        }),
    ];
    pinned(&all, &expect_file!["../golden/level-3-identities.txt"]);
}
