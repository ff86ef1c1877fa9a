//! The repair of change feeds: no reader steps over a gap.

use super::import::{recover, repair_in, under};
use super::{Table, table};
use crate::support::feed::{follow, read, status, tag};
use crate::support::import::{created, listed, name};
use crate::support::requests::{BUCKET, put, set_versioning};
use crate::support::rows::Group;
use esker_index::command::{LeaseFeed, NewData};
use esker_index::keys::RowKind;
use esker_index::query::PositionError;
use esker_index::records::ReaderState;
use esker_index::repair::{Finding, LostCommits};
use esker_types::{BucketId, Sequence, VersioningState};

/// A bucket at sequence 4 with three unread changes, and its rows before the last two.
fn followed() -> (Group, Table) {
    let mut group = created(None, None);
    set_versioning(&mut group, VersioningState::Enabled);
    follow(&mut group, "r");
    group.run(put("a", NewData::Empty).into()).expect("it is stored");
    let earlier = table(&group.rows);
    group.run(tag("a").into()).expect("it is tagged");
    group.run(put("b", NewData::Empty).into()).expect("it is stored");
    (group, earlier)
}

// changes 3
#[test]
fn a_damaged_feed_or_a_changed_bucket_closes_the_feed_and_expires_its_readers() {
    use RowKind::{Bucket, Change, Feed, Reader, Tags, Version};
    for kind in [Change, Reader, Feed, Bucket, Version, Tags] {
        for is_stale in [false, true] {
            let (mut group, earlier) = followed();
            let (end, earlier) = (status(&group).end, if is_stale { earlier } else { Table::new() });
            let findings = repair_in(&mut group, &earlier, &under(kind.tag()));
            assert!(findings.contains(&Finding::Feed(name())), "{kind:?}: {findings:?}");
            let feed = status(&group);
            let states: Vec<_> = feed.readers.iter().map(|reader| reader.record.state).collect();
            let is_lost = kind == Reader && !is_stale;
            assert_eq!((feed.is_open, states), (false, vec![ReaderState::Expired; usize::from(!is_lost)]));
            assert_eq!(read(&group, end), Err(PositionError::Expired), "{kind:?}");
            // Even a client that had read everything learns of the repair.
            follow(&mut group, "s");
            assert_eq!(read(&group, end), Err(PositionError::Diverged), "{kind:?}");
        }
    }
}

#[test]
fn a_feed_outlasts_damage_that_leaves_its_bucket_as_it_was() {
    let derived = [RowKind::Live, RowKind::Usage, RowKind::Past].map(|kind| kind.of_bucket(BUCKET));
    for prefix in derived.into_iter().chain([RowKind::Change.of_bucket(BucketId(2))]) {
        let (mut group, _) = followed();
        let feed = status(&group);
        let changes = read(&group, feed.start);
        let findings = repair_in(&mut group, &Table::new(), &under(&prefix));
        assert!(!findings.contains(&Finding::Feed(name())), "{findings:?}");
        assert_eq!((read(&group, feed.start), status(&group)), (changes, feed));
    }
}

// changes 1
#[test]
fn the_rest_of_the_log_gives_the_same_version_ids_after_the_feed_was_closed() {
    let [intact, damaged] = [Vec::new(), vec![under(RowKind::Change.tag())]].map(|ranges| {
        let (mut group, _) = followed();
        // The lease reopens the feed, but only until the log ends.
        let lease = LeaseFeed { bucket: BUCKET, seconds: 60 };
        let log = vec![tag("b").into(), lease.into(), put("c", NewData::Empty).into()];
        assert_eq!(recover(&mut group, ranges, LostCommits::None, log).0, [None, None, None]);
        group
    });
    assert!(status(&intact).is_open && !status(&damaged).is_open);
    assert_eq!(listed(&damaged), listed(&intact));
    assert_eq!(listed(&damaged).last().map(|entry| entry.sequence), Some(Sequence(6)));
}

// changes 2
#[test]
fn readers_expire_if_changes_that_they_may_have_seen_are_missing_from_the_log() {
    let (mut group, _) = followed();
    let (_, findings) = recover(&mut group, Vec::new(), LostCommits::Latest, Vec::new());
    assert!(findings.contains(&Finding::Feed(name())), "{findings:?}");
    assert_eq!(status(&group).readers[0].record.state, ReaderState::Expired);
}
