//! Lost data: what its records change, what backups make of them, and when they go away.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{
    BUCKET, complete, copy, create_upload, data, delete, group_at, put, put_part, target,
};
use crate::support::rows::Group;
use esker_index::backup::{LossFinder, is_accepted_loss, portable};
use esker_index::command::{Command, Discard, NewData, Reclaim, RecordLoss, StoredData};
use esker_index::outcome::{Done, OutcomeRecord, Refusal, Step};
use esker_index::query::{Answer, Detail, GetLoss, GetVersion, ListUnreadable, QuerySpec as _};
use esker_index::records::{LossRecord, LossState, Record as _, UnreadableRecord};
use esker_index::rows::Rows as _;
use esker_index::{invariants, keys};
use esker_types::{BlobId, FormatLevel, ManifestId, VersioningState};
use expect_test::expect_file;
use std::ops::Range;

const LEVEL: FormatLevel = FormatLevel::Five;

fn record(state: LossState, numbers: Range<u64>) -> RecordLoss {
    RecordLoss { state, blobs: numbers.map(|number| BlobId { data: data(number), chunk: 3 }).collect() }
}

fn stored(number: u64) -> NewData {
    NewData::Stored(StoredData::complete(data(number)))
}

/// The keys that a backup without this data lists, and whether each loss is accepted.
fn listed(group: &Group, gone: Range<u64>) -> Vec<(String, bool)> {
    let (mut finder, mut losses) = (LossFinder::new(gone.map(data).collect()), Vec::new());
    for (key, value) in group.rows.iter() {
        losses.extend(finder.add(key, value).expect("a row").map(|loss| (loss.key, loss.is_accepted)));
        if finder.is_done() {
            break;
        }
    }
    losses
}

fn records(group: &Group) -> usize {
    group.rows.iter().filter(|(key, _)| keys::split_loss(key).is_some()).count()
}

#[test]
fn backups_keep_accepted_losses_and_tell_them_from_new_ones() {
    let mut group = group_at(LEVEL, VersioningState::Unversioned);
    group.run(create_upload("parts").into()).expect("it begins");
    group.run(put_part("parts", data(1)).into()).expect("it is put");
    group.run(put("accepted", stored(2)).into()).expect("it is put");
    group.run(put("new", stored(3)).into()).expect("it is put");
    group.run(record(LossState::Found, 1..4).into()).expect("it is recorded");
    group.run(record(LossState::Accepted, 1..3).into()).expect("it is recorded");

    let expected = [("parts", true), ("accepted", true), ("new", false)];
    assert_eq!(listed(&group, 1..4), expected.map(|(key, is_accepted)| (key.to_owned(), is_accepted)));
    assert_eq!(listed(&group, 0..0), [], "data that is readable again is no loss");
    let kept = group.rows.iter().filter(|(key, value)| {
        keys::split_loss(key).is_some() && portable(key, (*value).clone()).expect("a row").is_some()
    });
    assert_eq!(kept.map(|(key, value)| is_accepted_loss(key, value)).collect::<Vec<_>>(), [true, true]);

    group.run(complete("parts").into()).expect("it completes");
    assert_eq!(group.run(copy("parts", "copy").into()), Err(Refusal::SourceDataLost));
    group.run(copy("new", "copy").into()).expect("only an accepted loss refuses a copy");
}

#[test]
fn records_go_with_their_data_in_commands_of_bounded_size() {
    let mut group = group_at(LEVEL, VersioningState::Unversioned);
    group.run(Discard { data: (0..500).map(|n| (data(n), 7)).collect() }.into()).expect("it is given up");
    assert_eq!(group.run(record(LossState::Found, 0..251).into()), Err(Refusal::Malformed));
    group.run(record(LossState::Found, 0..250).into()).expect("it is recorded");
    group.run(record(LossState::Accepted, 250..500).into()).expect("it is recorded");
    group.now = group.now.plus_millis(Command::LIFETIME_MILLIS_MAX + 1);
    for (reclaimed, step) in [(0, Step::More), (250, Step::Finished)] {
        assert_eq!(group.run(Reclaim { entry: 0, reclaimed }.into()), Ok(Done::Step(step)));
    }
    group.run(record(LossState::Accepted, 0..9).into()).expect("deleted data is skipped");
    assert_eq!(records(&group), 0);
}

#[test]
fn versions_whose_manifest_is_lost_are_found_listed_and_deleted() {
    for body in [stored(1), NewData::Inline("bytes".into())] {
        let mut group = group_at(LEVEL, VersioningState::Unversioned);
        group.run(put("a", body).into()).expect("it is put");
        group.run(copy("a", "b").into()).expect("it is copied");
        let row = group.rows.iter().find(|(key, _)| key[0] == b'M').expect("a manifest").0.to_vec();
        let manifest = ManifestId::from_bytes(row[1..].try_into().expect("an id"));
        group.rows.delete(row);
        let query =
            GetVersion { bucket: BUCKET, key: target("a").key, version: None, detail: Detail::Manifest };
        assert!(invariants::check(&group.rows).is_err() && query.answer(&group.rows).is_err());

        group.rows.put(keys::lost_manifest(manifest), LossRecord::ManifestLost.encode(LEVEL));
        let answer = group.answer(&query).expect("it exists");
        assert!(answer.found.is_some() && answer.manifest.is_none());
        assert_eq!(listed(&group, 0..0), [("a".to_owned(), true), ("b".to_owned(), true)]);
        assert_eq!(group.run(copy("a", "c").into()), Err(Refusal::SourceDataLost));
        for (key, left) in [("a", 1), ("b", 0)] {
            group.run(delete(key, None).into()).expect("it is deleted");
            assert_eq!(records(&group), left);
        }
    }
}

#[test]
fn what_losses_add_is_golden() {
    let answer = |answer| golden::answer_at(LEVEL, answer);
    let all = [
        ("key: unreadable", keys::unreadable(data(1))),
        ("key: loss", keys::loss(data(1))),
        ("unreadable", record_at(LEVEL, UnreadableRecord { chunk: 3 })),
        ("accepted", record_at(LEVEL, LossRecord::Accepted)),
        ("manifest lost", record_at(LEVEL, LossRecord::ManifestLost)),
        ("refusal", record_at(LEVEL, OutcomeRecord(Err(Refusal::SourceDataLost)))),
        ("command: readable", golden::command(record(LossState::None, 1..2).into())),
        ("command: found", golden::command(record(LossState::Found, 1..2).into())),
        ("command: accepted", golden::command(record(LossState::Accepted, 1..3).into())),
        ("query: loss", golden::query(GetLoss { data: data(1) })),
        ("query: unreadable", golden::query(ListUnreadable { after: Some(data(1)), limit: 2 })),
        ("answer: loss", answer(Answer::GetLoss(LossState::Accepted))),
        ("answer: unreadable", answer(Answer::ListUnreadable(record(LossState::Found, 1..2).blobs))),
    ];
    pinned(&all, &expect_file!["../golden/level-5-losses.txt"]);
}
