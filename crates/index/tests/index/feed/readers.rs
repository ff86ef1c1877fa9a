//! Readers and leases: who may change them, what they keep, and when they end.

use super::{bucket, followed, lease, trim, wait, write};
use crate::support::feed::{add_reader, follow, read, reader, status};
use crate::support::requests::BUCKET;
use crate::support::rows::Group;
use esker_index::command::{Attachments, ChangeReader, CommandBody, Guard, ReaderChange, TrimFeed};
use esker_index::outcome::Refusal;
use esker_index::query::{GetFeed, PositionError};
use esker_index::records::ReaderState::{self, Active, Expired};
use esker_index::records::{Position, ReaderRecord};

fn change(group: &mut Group, name: &str, change: ReaderChange) -> Result<(), Refusal> {
    group.run(reader(name, change).into()).map(drop)
}

fn with_lag(seconds: u32) -> ReaderChange {
    ReaderChange::Add { lag_seconds_max: Some(seconds) }
}

fn readers(group: &Group) -> Vec<(Position, ReaderState)> {
    status(group).readers.iter().map(|reader| (reader.record.position, reader.record.state)).collect()
}

// changes 2
#[test]
fn adding_a_reader_again_changes_only_a_lag_that_is_given() {
    let mut group = followed();
    let lag = |group: &Group| status(group).readers[0].record.lag_seconds_max;
    let start = status(&group).start;
    assert_eq!(lag(&group), ReaderRecord::LAG_SECONDS_DEFAULT);
    let end = write(&mut group, "a");
    assert_eq!(change(&mut group, "r", with_lag(5)), Ok(()));
    follow(&mut group, "r");
    follow(&mut group, "s");
    assert_eq!((readers(&group), lag(&group)), (vec![(start, Active), (end, Active)], 5));
}

// changes 4
#[test]
fn only_its_owner_or_a_manager_changes_a_reader() {
    let mut group = followed();
    let end = write(&mut group, "a");
    for change in [with_lag(5), ReaderChange::Advance(end), ReaderChange::Skip, ReaderChange::Remove] {
        assert_eq!(status(&group).readers[0].record.owner, "alice");
        let by_bob = ChangeReader { caller: "bob".into(), ..reader("r", change) };
        assert_eq!(group.run(by_bob.clone().into()), Err(Refusal::ForeignReader));
        group.run(ChangeReader { may_change_others: true, ..by_bob }.into()).expect("a manager may");
    }
    for refused in [ReaderChange::Advance(end), ReaderChange::Skip, ReaderChange::Remove] {
        assert_eq!(change(&mut group, "r", refused), Err(Refusal::NoSuchReader));
    }
}

#[test]
fn names_lags_and_the_number_of_readers_are_bounded() {
    let mut group = bucket();
    let longest = "n".repeat(ReaderRecord::NAME_BYTES_MAX);
    for refused in [
        add_reader(""),
        add_reader("a/b"),
        add_reader("é"),
        add_reader(&format!("{longest}n")),
        reader("r", with_lag(0)),
        reader("r", with_lag(ReaderRecord::LAG_SECONDS_MAX + 1)),
        ChangeReader { caller: "c".repeat(Attachments::AUTHOR_BYTES_MAX + 1), ..add_reader("r") },
    ] {
        assert_eq!(group.run(refused.clone().into()), Err(Refusal::Malformed), "{refused:?}");
    }
    assert_eq!(group.answer(&GetFeed { bucket: BUCKET }), Some(None));

    assert_eq!(change(&mut group, &longest, with_lag(ReaderRecord::LAG_SECONDS_MAX)), Ok(()));
    (1..ReaderRecord::PER_BUCKET_MAX).for_each(|number| follow(&mut group, &format!("aZ._-{number}")));
    assert_eq!(group.run(add_reader("r").into()), Err(Refusal::TooManyReaders));
    follow(&mut group, &longest);
    assert_eq!(change(&mut group, &longest, ReaderChange::Remove), Ok(()));
    follow(&mut group, "r");
}

// changes 2
#[test]
fn a_trim_keeps_what_is_young_and_what_the_slowest_reader_has_not_passed() {
    let mut group = followed();
    follow(&mut group, "slow");
    let start = status(&group).start;
    let [first, second, third] = ["a", "b", "c"].map(|key| write(&mut group, key));
    assert_eq!(change(&mut group, "r", ReaderChange::Advance(third)), Ok(()));
    for (slow, keep_seconds, kept_after) in [(start, 0, start), (first, 0, first), (third, 1, second)] {
        assert_eq!(change(&mut group, "slow", ReaderChange::Advance(slow)), Ok(()));
        trim(&mut group, keep_seconds);
        assert_eq!(status(&group).start, kept_after);
    }
    // A late request names a position that is trimmed by now.
    assert_eq!(change(&mut group, "slow", ReaderChange::Advance(first)), Ok(()));
    assert_eq!(readers(&group), [(third, Active); 2]);
}

// changes 2
#[test]
fn a_reader_expires_when_its_first_unread_change_is_too_old_and_stays_until_it_is_skipped() {
    let mut group = bucket();
    assert_eq!(change(&mut group, "r", with_lag(10)), Ok(()));
    let start = status(&group).start;
    // With nothing to read, it does not lag.
    wait(&mut group, 100);
    trim(&mut group, 60);
    let end = write(&mut group, "a");
    assert_eq!(status(&group).readers[0].unread_since, Some(group.now));
    wait(&mut group, 9);
    assert!(!status(&group).needs_trim(group.now, 60));
    trim(&mut group, 60);
    assert_eq!(readers(&group), [(start, Active)]);

    wait(&mut group, 1);
    assert!(status(&group).needs_trim(group.now, 60));
    trim(&mut group, 60);
    follow(&mut group, "r");
    assert_eq!((readers(&group), status(&group).is_open), (vec![(start, Expired)], false));
    assert_eq!(change(&mut group, "r", ReaderChange::Advance(end)), Err(Refusal::ChangesExpired));

    assert_eq!(change(&mut group, "r", ReaderChange::Skip), Ok(()));
    assert_eq!(readers(&group), [(end, Active)]);
    write(&mut group, "b");
    assert_eq!(read(&group, end).map(|page| page.changes.len()), Ok(1));
}

// changes 2
#[test]
fn on_a_nearly_full_disk_a_reader_may_lag_only_as_long_as_changes_are_kept_anyway() {
    let mut group = followed();
    let start = status(&group).start;
    let first = write(&mut group, "a");
    follow(&mut group, "s");
    write(&mut group, "b");
    trim(&mut group, 1);
    assert_eq!(readers(&group), [(start, Active), (first, Active)]);
    let low = CommandBody::from(TrimFeed { bucket: BUCKET, keep_seconds: 1 }).with(Guard::WithoutTraces);
    group.run(low).expect("it is trimmed");
    assert_eq!((readers(&group), status(&group).start), (vec![(start, Expired), (first, Active)], first));
    assert_eq!(read(&group, start), Err(PositionError::Expired));
}

// changes 2
#[test]
fn a_feed_closes_once_it_has_neither_a_reader_nor_a_lease() {
    let mut group = followed();
    let end = write(&mut group, "a");
    lease(&mut group, 10);
    lease(&mut group, 1);
    assert_eq!(change(&mut group, "r", ReaderChange::Remove), Ok(()));
    for (seconds, is_open) in [(9, true), (1, false)] {
        wait(&mut group, seconds);
        assert_eq!(status(&group).needs_trim(group.now, 60), !is_open);
        trim(&mut group, 60);
        let feed = status(&group);
        assert_eq!((feed.is_open, feed.oldest.is_some()), (is_open, is_open));
    }
    assert_eq!(write(&mut group, "b"), end);
    assert!(!status(&group).needs_trim(group.now, 0));
}
