//! The repair of buckets with snapshots, and of forks.

use super::import::{recover, repair_in, under};
use super::{Table, data_in_use, table};
use crate::support::import::{created, fill, filling};
use crate::support::requests::{BUCKET, data, delete, put};
use crate::support::rows::Group;
use crate::support::snapshots::{
    FORK, change, create_fork, listed, named, release_all, schedule, take, take_for,
};
use esker_index::command::{DiscardFork, NewData, PutObject, SnapshotChange, StartFork, StoredData};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::Refusal;
use esker_index::query::{KeyFilter, ListVersions};
use esker_index::repair::{Finding, LostCommits};
use esker_types::BucketId;

#[test]
fn kept_data_survives_the_loss_of_any_derived_row() {
    for kind in [RowKind::Bucket, RowKind::Pin, RowKind::KeptQueue, RowKind::Trace, RowKind::Removal] {
        let mut group = created(None, None);
        let stored = put("a", NewData::Stored(StoredData::complete(data(1))));
        for command in [stored.into(), take("s"), delete("a", None).into()] {
            group.run(command).expect("it is done");
        }
        let before = listed(&group);
        repair_in(&mut group, &Table::new(), &under(kind.tag()));
        release_all(&mut group);
        let after = listed(&group);
        assert_eq!(
            (after.snapshots, after.summary.kept),
            (before.snapshots, before.summary.kept),
            "{kind:?}"
        );
        assert!(data_in_use(&table(&group.rows)).contains_key(&data(1)), "{kind:?}");
    }
}

#[test]
fn a_snapshot_survives_the_loss_of_the_commit_that_opened_its_bucket() {
    let mut group = filling();
    let (refusals, _) = recover(&mut group, vec![], LostCommits::Latest, vec![take_for("s", None, Some(60))]);
    assert_eq!((refusals, listed(&group).snapshots.len()), (vec![None], 1));
}

#[test]
fn a_fork_that_may_have_been_complete_is_not_discarded() {
    let mut group = created(None, None);
    create_fork(&mut group);
    fill(&mut group, StartFork { bucket: FORK, source: BUCKET, at: None, keep_seconds: None })
        .expect("it starts");
    recover(&mut group, vec![], LostCommits::Latest, vec![]);
    group.now = group.now.plus_millis(3_600_000);
    assert_eq!(group.run(DiscardFork { bucket: FORK }.into()), Err(Refusal::PreconditionFailed));
    assert_eq!(listed(&group).summary.pins, 0);
}

/// A bucket whose only object has a header, and is kept for the snapshot `s`.
fn with_kept_object() -> Group {
    let mut group = created(None, None);
    let mut stored: PutObject = put("a", NewData::Stored(StoredData::complete(data(1))));
    stored.object.headers = vec![("content-type".into(), "text/plain".into())];
    for command in [stored.into(), take_for("s", Some(60), None), delete("a", None).into()] {
        group.run(command).expect("it is done");
    }
    group
}

#[test]
fn a_lost_snapshot_is_recovered_from_its_pin() {
    let mut group = with_kept_object();
    let before = listed(&group);
    repair_in(&mut group, &Table::new(), &under(RowKind::Snapshot.tag()));
    release_all(&mut group);
    let after = listed(&group);
    let (name, snapshot, _) = &after.snapshots[0];
    assert_eq!(
        (*name, snapshot.sequence, snapshot.expires),
        (named("s"), before.snapshots[0].1.sequence, None)
    );
    assert_eq!(after.summary.kept, before.summary.kept);
}

#[test]
fn a_kept_object_whose_snapshot_and_pin_are_lost_is_found_whole_under_its_name() {
    let mut group = with_kept_object();
    let both = RowKind::Snapshot.tag().to_vec()..keys::prefix_end(RowKind::Pin.tag());
    let findings = repair_in(&mut group, &Table::new(), &both);
    assert!(findings.iter().any(|it| matches!(it, Finding::LostAndFound { objects: 1, .. })), "{findings:?}");
    let list =
        ListVersions { bucket: BucketId(BUCKET.0 + 1), filter: KeyFilter::default(), after: None, limit: 9 };
    let found = group.answer(&list).expect("it exists").entries.remove(0);
    assert_eq!(
        (found.key.as_str(), found.record.object().map(|it| it.headers.len())),
        ("bucket/1/a", Some(1))
    );
    assert!(data_in_use(&table(&group.rows)).contains_key(&data(1)));
}

#[test]
fn a_schedule_is_paused_only_after_the_log_has_taken_its_snapshots() {
    let mut group = created(None, None);
    group.run(schedule("often", 2, false)).expect("it is set");
    let slot = listed(&group).schedules[0].1.open_slot(group.now).expect("a snapshot is due");
    let log = vec![
        put("a", NewData::Stored(StoredData::complete(data(1)))).into(),
        change(SnapshotChange::TakeScheduled { schedule: named("often"), slot, name: named("often-1") }),
        delete("a", None).into(),
    ];
    let (refusals, _) = recover(&mut group, vec![under(RowKind::Kept.tag())], LostCommits::None, log);
    let after = listed(&group);
    assert_eq!(
        (refusals, after.summary.kept.count, after.schedules[0].1.is_paused),
        (vec![None; 3], 1, true)
    );
}
