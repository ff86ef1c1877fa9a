//! What backups need of the index: holds on garbage, the data that is in use, and who uses it.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{UPLOAD, copy, create_upload, data, delete, group_at, put, put_part};
use crate::support::rows::Group;
use esker_index::backup::{Inventory, LossFinder, LostItem, portable};
use esker_index::command::{Discard, HoldGarbage, NewData, ReleaseGarbage, RenewGarbageHold, StoredData};
use esker_index::outcome::Refusal;
use esker_index::query::ListGarbage;
use esker_index::records::GarbageHold;
use esker_index::rows::{MemoryRows, Rows as _};
use esker_types::{FormatLevel, NodeId, Timestamp, VersionId, VersioningState};
use expect_test::expect_file;

fn group() -> Group {
    group_at(FormatLevel::Four, VersioningState::Unversioned)
}

fn discard(group: &mut Group, number: u64) {
    group.run(Discard { data: vec![(data(number), 7)] }.into()).expect("it is given up");
}

fn hold(group: &mut Group, holder: u64) {
    group.run(HoldGarbage { holder }.into()).expect("it is held");
}

/// How many entries the collector is given after a while.
fn collectable_after(group: &mut Group, minutes: u64) -> usize {
    group.now = group.now.plus_millis(minutes * 60_000);
    group.answer(&ListGarbage { before: group.now, limit: 10 }).len()
}

#[test]
fn a_hold_hides_later_garbage_until_it_is_released_or_not_renewed_for_ten_minutes() {
    let mut group = group();
    discard(&mut group, 0);
    hold(&mut group, 1);
    discard(&mut group, 1);
    hold(&mut group, 2);
    discard(&mut group, 2);
    assert_eq!(collectable_after(&mut group, 1), 1);
    group.run(ReleaseGarbage { holder: 1 }.into()).expect("it is released");
    assert_eq!(collectable_after(&mut group, 8), 2);
    group.run(RenewGarbageHold { holder: 2 }.into()).expect("it is renewed");
    assert_eq!(collectable_after(&mut group, 9), 2);
    assert_eq!(collectable_after(&mut group, 1), 3);
    for holder in [1, 2] {
        assert_eq!(group.run(RenewGarbageHold { holder }.into()), Err(Refusal::PreconditionFailed));
    }
}

#[test]
fn holds_need_level_4_and_are_bounded() {
    let mut older = group_at(FormatLevel::Three, VersioningState::Unversioned);
    assert_eq!(older.run(HoldGarbage { holder: 1 }.into()), Err(Refusal::Malformed));
    let mut group = group();
    (0..).take(HoldGarbage::HOLDS_MAX).for_each(|holder| hold(&mut group, holder));
    assert_eq!(group.run(HoldGarbage { holder: 999 }.into()), Err(Refusal::Malformed));
    group.now = group.now.plus_millis(HoldGarbage::LIFETIME_MILLIS);
    hold(&mut group, 999);
    assert_eq!(group.rows.iter().filter(|(row, _)| row[0] == b'h').count(), 1);
}

#[test]
fn portable_rows_are_a_valid_index_that_names_the_data_in_use_and_its_users() {
    let mut group = group();
    for (key, number) in [("kept", 1), ("lost", 2), ("deleted", 3)] {
        let stored = StoredData { late: vec![NodeId(7)], ..StoredData::complete(data(number)) };
        group.run(put(key, NewData::Stored(stored)).into()).expect("it is put");
    }
    group.run(copy("lost", "copy").into()).expect("it is copied");
    group.run(delete("deleted", None).into()).expect("it is deleted");
    group.run(create_upload("upload").into()).expect("it begins");
    group.run(put_part("upload", data(4)).into()).expect("it is put");

    let (mut inventory, mut finder) = (Inventory::default(), LossFinder::new([data(2), data(4)].into()));
    let (mut rows, mut used, mut lost) = (MemoryRows::default(), Vec::new(), Vec::new());
    for (key, value) in group.rows.iter() {
        let Some(value) = portable(key, value.clone()).expect("a row") else { continue };
        used.extend(inventory.add(key, &value).expect("a row"));
        lost.extend(finder.add(key, &value).expect("a row").map(|loss| (loss.key, loss.item)));
        rows.put(key.to_vec(), value.to_vec());
    }
    assert_eq!(esker_index::invariants::check(&rows), Ok(()));
    assert_eq!(used, [1, 2, 4].map(|number| (data(number), 5)));
    let null = LostItem::Version(VersionId::Null);
    let expected = [("upload", LostItem::Upload(UPLOAD)), ("copy", null.clone()), ("lost", null)];
    assert_eq!(lost, expected.map(|(key, item)| (key.to_owned(), item)));
}

#[test]
fn holds_are_golden() {
    let all = [
        ("hold", record_at(FormatLevel::Four, GarbageHold { first_entry: 1, until: Timestamp(2) })),
        ("hold garbage", golden::command(HoldGarbage { holder: 3 }.into())),
        ("release garbage", golden::command(ReleaseGarbage { holder: 3 }.into())),
        ("renew garbage hold", golden::command(RenewGarbageHold { holder: 3 }.into())),
    ];
    pinned(&all, &expect_file!["../golden/level-4-holds.txt"]);
}
