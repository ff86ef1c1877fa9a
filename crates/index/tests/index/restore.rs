//! What a restore suspends, and how that ends.

use crate::support::deliveries::{
    HOOK, QUEUE, create_queue, deliveries, notify, on_queue, on_target, queue, replicate, send,
};
use crate::support::feed::{follow, status};
use crate::support::golden::{answer_at, pinned, query, record_at};
use crate::support::mirrors;
use crate::support::requests::{BUCKET, group_at, put};
use crate::support::rows::Group;
use esker_index::command::{
    MirrorChange, NewData, PutBucketSetting, PutHistory, QueueChange, TargetChange, TrimFeed,
};
use esker_index::query::{Answer, GetRestored, ListLifecycleBuckets, ListPausedByRestore};
use esker_index::records::{ReaderState, RestoredRecord, SettingKind};
use esker_index::restore::{Suspended, suspend};
use esker_types::{BucketName, FormatLevel, Sequence, Timestamp, VersioningState};
use expect_test::expect_file;

fn restore(group: &mut Group) -> Suspended {
    let mut suspended = Suspended::default();
    suspend(&mut group.rows, &mut suspended).expect("the rows are readable");
    assert_eq!(esker_index::invariants::check(&group.rows), Ok(()));
    suspended
}

#[test]
fn lifecycle_rules_wait_for_a_decision_and_an_owners_pause_is_not_the_restores() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    assert_eq!(restore(&mut group), Suspended::default());
    let (kind, value) = (SettingKind::LIFECYCLE, Some("rules".into()));
    group.run(PutBucketSetting { bucket: BUCKET, kind, value, known: None }.into()).expect("they are set");
    // The buckets that expire versions, and those that wait.
    let after = |group: &mut Group, is_lifecycle_paused| {
        group
            .run(PutHistory { bucket: BUCKET, days: Some(1), is_lifecycle_paused }.into())
            .expect("it is set");
        let running = group.answer(&ListLifecycleBuckets { after: None, limit: 9 });
        (running.len(), group.answer(&ListPausedByRestore { limit: 9 }).len())
    };
    for _ in 0..2 {
        assert_eq!(restore(&mut group).lifecycle.len(), 1);
        assert_eq!(after(&mut group, None), (0, 1));
    }
    assert_eq!(after(&mut group, Some(false)), (1, 0));
    assert_eq!(after(&mut group, Some(true)), (0, 0));
    assert!(restore(&mut group).lifecycle.is_empty());
    assert_eq!(after(&mut group, None), (0, 0));
}

#[test]
fn a_restored_mirrors_own_rules_stay_paused_when_it_is_promoted() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    let (kind, value) = (SettingKind::LIFECYCLE, Some("rules".into()));
    group.run(PutBucketSetting { bucket: BUCKET, kind, value, known: None }.into()).expect("they are set");
    let (source, successor) = (mirrors::source("back"), mirrors::READER.to_owned());
    mirrors::attach(&mut group, &successor);
    let demote = MirrorChange::Demote { source, successor, ancestors: Vec::new(), keep_seconds: 0 };
    group.run(mirrors::steer(demote)).expect("it is demoted");
    restore(&mut group);
    group.run(mirrors::forced()).expect("it is promoted");
    assert_eq!(group.answer(&ListLifecycleBuckets { after: None, limit: 9 }), []);
}

#[test]
fn named_readers_expire_and_only_a_replications_backlog_becomes_a_scan() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    follow(&mut group, "named");
    mirrors::attach(&mut group, mirrors::READER);
    group.run(notify(&[HOOK], "rules").into()).expect("they are set");
    group.run(replicate(&["copy"]).into()).expect("they are set");
    group.run(put("key", NewData::Empty).into()).expect("it is put");
    restore(&mut group);
    let feed = status(&group);
    let expired = feed.readers.iter().filter(|reader| reader.record.state == ReaderState::Expired);
    assert_eq!(expired.map(|reader| &reader.name).collect::<Vec<_>>(), ["named"]);
    let backlogs =
        deliveries(&group).into_iter().map(|it| (it.unread, it.replication.map(|it| it.exact_from)));
    assert_eq!(backlogs.collect::<Vec<_>>(), [(1, None), (0, Some(feed.end.sequence))]);
}

/// Lets eight days pass without a jump of the clock. Returns how many changes and messages are left then.
fn events_after_eight_days(group: &mut Group) -> (u64, u64) {
    for _ in 0..16 {
        group.now = group.now.plus_millis(12 * 3600 * 1000);
        group.run(TrimFeed { bucket: BUCKET, keep_seconds: 3600 }.into()).expect("it is trimmed");
        group.run(on_queue(QueueChange::Trim)).expect("it is trimmed");
    }
    let feed = status(group);
    (feed.end.sequence.0 - feed.start.sequence.0, queue(group).expect("it exists").messages)
}

#[test]
fn restored_events_expire_only_once_the_store_is_in_use_again() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    for body in
        [create_queue(QUEUE), send(2), notify(&[HOOK], "rules").into(), put("old", NewData::Empty).into()]
    {
        group.run(body).expect("it is applied");
    }
    let earlier = restore(&mut group).queues[QUEUE];
    let configure = |retention_seconds| {
        on_target(
            QUEUE,
            TargetChange::ConfigureQueue {
                visibility_seconds: Some(1),
                retention_seconds,
                wait_seconds: None,
            },
        )
    };
    group.run(configure(None)).expect("other attributes can be set");
    assert_eq!(events_after_eight_days(&mut group), (1, 2));
    group.run(configure(Some(earlier))).expect("it is set");
    group.run(put("new", NewData::Empty).into()).expect("it is put");
    assert_eq!(events_after_eight_days(&mut group), (0, 0));
}

#[test]
fn the_formats_are_golden() {
    let record = RestoredRecord { sequence: Sequence(2), as_of: Timestamp(3), pauses_lifecycle: true };
    let paused = vec![(BUCKET, BucketName::parse("photos").expect("a name"))];
    let all = [
        ("restored", record_at(FormatLevel::Six, record)),
        ("query: restored", query(GetRestored { bucket: BUCKET })),
        ("query: paused", query(ListPausedByRestore { limit: 4 })),
        ("answer: restored", answer_at(FormatLevel::Six, Answer::GetRestored(Some(record)))),
        ("answer: paused", answer_at(FormatLevel::Six, Answer::ListPausedByRestore(paused))),
    ];
    pinned(&all, &expect_file!["../golden/level-6-restore.txt"]);
}
