//! Many versions removed or expired by one command, each as long as it is what the proposer saw (lock-lifecycle 21-25).

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{BUCKET, data, delete, group_at, put, target, version};
use crate::support::rows::Group;
use esker_index::command::{
    Attachments, CommandBody, Expected, ExpireObjects, KeyRemovals, NewData, PutBucketLock, PutObject,
    RemoveVersions, StoredData, VersionRemoval,
};
use esker_index::outcome::{Done, Marker, Outcome, OutcomeRecord, Refusal};
use esker_index::query::{KeyFilter, ListVersions};
use esker_types::{BucketLock, FormatLevel, LegalHold, Sequence, VersionId, VersionLock, VersioningState};
use expect_test::expect_file;

/// All versions of the bucket, newest first.
fn places(group: &Group) -> Vec<(Sequence, VersionId)> {
    let query = ListVersions { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit: 1000 };
    let page = group.answer(&query).expect("it exists");
    page.entries.iter().map(|entry| (entry.sequence, entry.record.id.clone())).collect()
}

fn sequences(group: &Group) -> Vec<Sequence> {
    places(group).into_iter().map(|(sequence, _)| sequence).collect()
}

/// Adds a version of `a`, or a marker, and gives its place.
fn add(group: &mut Group, command: impl Into<CommandBody>) -> Sequence {
    group.run(command.into()).expect("it is added");
    sequences(group)[0]
}

fn object(group: &mut Group) -> Sequence {
    add(group, put("a", NewData::Empty))
}

fn of_a(retained: &[Sequence], versions: &[(Sequence, Expected)]) -> RemoveVersions {
    let removal = |(sequence, expected): &(Sequence, Expected)| VersionRemoval {
        sequence: *sequence,
        expected: expected.clone(),
    };
    let versions = versions.iter().map(removal).collect();
    let key = KeyRemovals { key: target("a").key, retained: retained.to_vec(), versions };
    RemoveVersions { bucket: BUCKET, keys: vec![key] }
}

fn batch(outcomes: &[Result<Marker, Refusal>]) -> Outcome {
    Ok(Done::Batch { outcomes: outcomes.to_vec() })
}

const REMOVED: Result<Marker, Refusal> = Ok(Marker::None);
const GONE: Result<Marker, Refusal> = Err(Refusal::NoSuchVersion);
const CHANGED: Result<Marker, Refusal> = Err(Refusal::PreconditionFailed);

fn since(successor: Sequence) -> Expected {
    Expected::Noncurrent { successor }
}

#[test]
fn a_version_whose_successor_is_gone_is_not_noncurrent_since_then() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let [first, second, third, last] = [(); 4].map(|()| object(&mut group));
    let id = places(&group)[2].1.clone();
    let other = VersionId::Null;
    assert_eq!(group.run(of_a(&[], &[(second, Expected::Id(other))]).into()), batch(&[CHANGED]));
    assert_eq!(group.run(of_a(&[], &[(second, Expected::Id(id))]).into()), batch(&[REMOVED]));
    let due = [(first, since(second)), (second, since(third)), (third, since(last))];
    assert_eq!(group.run(of_a(&[], &due).into()), batch(&[CHANGED, GONE, REMOVED]));
    assert_eq!(sequences(&group), [last, first]);
    let itself = [(first, since(first)), (last, since(first))];
    assert_eq!(group.run(of_a(&[], &itself).into()), batch(&[CHANGED, CHANGED]));
}

#[test]
fn versions_go_only_while_the_newer_ones_are_retained_and_noncurrent() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let [first, second, third] = [(); 3].map(|()| object(&mut group));
    let remove = |retained: &[Sequence]| of_a(retained, &[(first, since(second))]).into();
    assert_eq!(group.run(remove(&[second, third])), batch(&[CHANGED]), "the third is current");
    let marker = add(&mut group, delete("a", None));
    let last = object(&mut group);
    assert_eq!(group.run(remove(&[second, marker])), batch(&[CHANGED]), "a marker is no object");
    group.run(of_a(&[], &[(third, since(marker))]).into()).expect("it answers");
    assert_eq!(group.run(remove(&[second, third])), batch(&[CHANGED]), "the third is gone");
    assert_eq!(group.run(remove(&[second])), batch(&[REMOVED]));
    assert_eq!(sequences(&group), [last, marker, second]);
}

#[test]
fn a_write_in_between_wins_over_expiration() {
    for (state, left, marker) in [
        (VersioningState::Unversioned, 0, Marker::None),
        (VersioningState::Enabled, 3, Marker::Added),
        (VersioningState::Suspended, 1, Marker::Added),
    ] {
        let mut group = group_at(FormatLevel::Three, state);
        let (seen, newer) = (object(&mut group), object(&mut group));
        let expire = |current| {
            ExpireObjects { bucket: BUCKET, objects: vec![(target("a").key, current)], entropy: 7 }.into()
        };
        assert_eq!(group.run(expire(seen)), batch(&[CHANGED]));
        assert_eq!(group.run(expire(newer)), batch(&[Ok(marker)]));
        assert!(version(&group, "a", None).found.is_none_or(|found| found.record.object().is_none()));
        assert_eq!(places(&group).len(), left, "{state:?}");
        if let Some((marker, _)) = places(&group).first().cloned() {
            assert_eq!(group.run(expire(marker)), batch(&[CHANGED]), "it is a marker already");
            let expired = of_a(&[], &[(marker, Expected::Newest)]);
            assert_eq!(group.run(expired.into()), batch(&[Ok(Marker::Removed)]));
        }
    }
}

#[test]
fn locked_versions_stay_and_keep_no_others() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    group.run(PutBucketLock { bucket: BUCKET, lock: BucketLock { default: None } }.into()).expect("it locks");
    let lock = VersionLock { legal_hold: Some(LegalHold::On), retention: None };
    let attachments = Attachments { lock, ..Attachments::default() };
    let first = object(&mut group);
    let held = add(&mut group, PutObject { attachments, ..put("a", NewData::Empty) });
    let last = object(&mut group);
    let all = [(first, since(held)), (held, since(last)), (last, Expected::Newest)];
    assert_eq!(group.run(of_a(&[], &all).into()), batch(&[REMOVED, Err(Refusal::VersionLocked), REMOVED]));
    assert_eq!(sequences(&group), [held]);
}

/// As many versions as a command may name, each with all that one can have, so that `Group` sees how many rows that changes.
#[test]
fn a_command_removes_100_versions_and_no_more() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Suspended);
    let names: Vec<String> = (0..=CommandBody::REMOVALS_MAX).map(|number| format!("{number:03}")).collect();
    for (number, name) in (1..).zip(&names) {
        let tags = vec![("a".to_owned(), "b".to_owned())];
        let attachments = Attachments { tags, ..Attachments::default() };
        let stored = NewData::Stored(StoredData::complete(data(number)));
        group.run(PutObject { attachments, ..put(name, stored) }.into()).expect("it is stored");
    }
    let removal = |(name, sequence): (&String, Sequence)| KeyRemovals {
        key: target(name).key,
        retained: vec![],
        versions: vec![VersionRemoval { sequence, expected: Expected::Newest }],
    };
    let mut keys: Vec<KeyRemovals> = names.iter().zip(sequences(&group)).map(removal).collect();
    let remove = |keys| RemoveVersions { bucket: BUCKET, keys }.into();
    assert_eq!(group.run(remove(keys.clone())), Err(Refusal::Malformed));
    keys.pop();
    assert_eq!(group.run(remove(keys)), batch(&[REMOVED; CommandBody::REMOVALS_MAX]));
    assert_eq!(places(&group).len(), 1);
}

#[test]
fn a_command_whose_versions_do_not_rise_is_malformed() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let [first, second, third] = [(); 3].map(|()| object(&mut group));
    let (one, other) = ((first, since(second)), (second, since(third)));
    for command in
        [of_a(&[], &[other.clone(), one.clone()]), of_a(&[], &[one.clone(), one]), of_a(&[first], &[other])]
    {
        assert_eq!(group.run(command.clone().into()), Err(Refusal::Malformed), "{command:?}");
    }
    assert_eq!(sequences(&group), [third, second, first]);
}

#[test]
fn removals_are_golden() {
    let versions = [
        (Sequence(2), Expected::Id(VersionId::Null)),
        (Sequence(3), since(Sequence(4))),
        (Sequence(4), Expected::Newest),
    ];
    let expire = ExpireObjects { bucket: BUCKET, objects: vec![(target("a").key, Sequence(2))], entropy: 7 };
    let outcome = batch(&[GONE, REMOVED, Ok(Marker::Removed), CHANGED]);
    let all = [
        ("remove versions", golden::command(of_a(&[Sequence(5)], &versions).into())),
        ("expire objects", golden::command(expire.into())),
        ("batch", record_at(FormatLevel::Three, OutcomeRecord(outcome))),
    ];
    pinned(&all, &expect_file!["../golden/level-3-removals.txt"]);
}
