//! Snapshots, their locks and schedules (snapshots 1 to 11).

mod erase;
mod forks;
mod formats;
mod model;

use crate::support::requests::{BUCKET, data, delete, group_at, put, target};
use crate::support::rows::Group;
use crate::support::snapshots::{change, drop_named, listed, named, release_all, schedule, take, take_for};
use esker_index::backup::{Inventory, portable};
use esker_index::command::{CommandBody, NewData, ReleaseKept, SealBucket, SnapshotChange, StoredData};
use esker_index::outcome::Refusal;
use esker_index::query::{
    GetPastVersion, GetStoredVersion, KeyFilter, ListPast, ListVersions, Listed, MomentAnswer, ResolveMoment,
    VersionEntry,
};
use esker_index::records::{Amount, ManifestRecord};
use esker_index::rows::{MemoryRows, Rows as _};
use esker_types::{BucketId, FormatLevel, Moment, Sequence, VersionId, VersioningState};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq)]
struct Object {
    sequence: Sequence,
    id: VersionId,
    manifest: ManifestRecord,
}

type Objects = BTreeMap<String, Object>;

fn stored(key: &str, number: u64) -> CommandBody {
    put(key, NewData::Stored(StoredData::complete(data(number)))).into()
}

fn versions(group: &Group, bucket: BucketId) -> Vec<VersionEntry> {
    let query = ListVersions { bucket, filter: KeyFilter::default(), after: None, limit: 1_000 };
    group.answer(&query).expect("it exists").entries
}

fn object(entry: VersionEntry, manifest: Option<ManifestRecord>) -> (String, Object) {
    let manifest = manifest.expect("its data is there");
    (entry.key.to_string(), Object { sequence: entry.sequence, id: entry.record.id, manifest })
}

fn current(group: &Group, bucket: BucketId) -> Objects {
    let read = |entry: VersionEntry| {
        let query = GetStoredVersion { bucket, key: entry.key.clone(), sequence: entry.sequence };
        object(entry, group.answer(&query).expect("it is stored").manifest)
    };
    let all = versions(group, bucket).into_iter();
    all.filter(|entry| entry.latest && entry.record.object().is_some()).map(read).collect()
}

fn sequence_of(group: &Group, name: &str) -> Sequence {
    match group.answer(&ResolveMoment { bucket: BUCKET, moment: Moment::Snapshot(named(name)) }) {
        Some(MomentAnswer::Snapshot(at)) => at,
        other => panic!("{name}: {other:?}"),
    }
}

/// What a client gets who lists a snapshot and reads each object.
fn shown(group: &Group, name: &str) -> Objects {
    let (bucket, at, filter) = (BUCKET, sequence_of(group, name), KeyFilter::default());
    let query = ListPast { bucket, listed: Listed::Current, filter, after: None, limit: 1_000, at };
    let page = group.answer(&query).expect("it exists").expect("it is readable");
    let read = |entry: VersionEntry| {
        let query = GetPastVersion { bucket, key: entry.key.clone(), version: None, at };
        object(entry, group.answer(&query).expect("it exists").expect("it is readable").manifest)
    };
    page.entries.into_iter().map(|listed| read(listed.entry)).collect()
}

fn names(group: &Group) -> Vec<String> {
    listed(group).snapshots.iter().map(|(name, ..)| name.to_string()).collect()
}

fn run_all(group: &mut Group, commands: impl IntoIterator<Item = CommandBody>) {
    for command in commands {
        assert_eq!(group.run(command.clone()).err(), None, "{command:?}");
    }
}

fn unversioned() -> Group {
    group_at(FormatLevel::Five, VersioningState::Unversioned)
}

#[test]
fn a_locked_snapshot_outlasts_every_attempt_until_its_lock_ends() {
    let mut group = unversioned();
    run_all(&mut group, [stored("a", 1), take_for("s", Some(1), Some(60))]);
    let before = current(&group, BUCKET);
    group.now = group.now.plus_millis(2_000);
    run_all(&mut group, [delete("a", None).into(), change(SnapshotChange::Expire)]);
    let erase = change(SnapshotChange::Erase(target("a").key));
    for attempt in [drop_named("s"), erase, change(SnapshotChange::Lock { name: named("s"), seconds: 1 })] {
        assert_eq!(group.run(attempt), Err(Refusal::SnapshotLocked));
    }
    assert_eq!(group.run(take("s")), Err(Refusal::SnapshotExists));
    assert_eq!(group.run(SealBucket { bucket: BUCKET }.into()), Err(Refusal::BucketHasSnapshots));
    release_all(&mut group);
    assert_eq!(shown(&group, "s"), before);

    group.now = group.now.plus_millis(60_000);
    run_all(&mut group, [change(SnapshotChange::Expire)]);
    release_all(&mut group);
    assert_eq!((names(&group), listed(&group).summary.kept), (vec![], Amount::default()));
    run_all(&mut group, [SealBucket { bucket: BUCKET }.into()]);
}

#[test]
fn erasing_gives_up_the_data_of_one_key() {
    let mut group = unversioned();
    run_all(&mut group, [stored("a", 1), stored("b", 2), take("s")]);
    run_all(&mut group, ["a", "b"].map(|key| delete(key, None).into()));
    run_all(&mut group, [change(SnapshotChange::Erase(target("a").key))]);
    let at = sequence_of(&group, "s");
    let has_data = |key| {
        let found = group.answer(&GetPastVersion { bucket: BUCKET, key: target(key).key, version: None, at });
        found.expect("it exists").is_ok_and(|found| found.manifest.is_some())
    };
    assert_eq!((has_data("a"), has_data("b"), listed(&group).summary.kept.bytes), (false, true, 5));
}

#[test]
fn a_schedule_serves_each_slot_once_and_drops_only_its_own_surplus() {
    let mut group = unversioned();
    run_all(&mut group, [take("manual"), schedule("often", 2, false)]);
    for name in ["often-1", "often-2", "often-3"] {
        group.now = group.now.plus_millis(60_000);
        let slot = listed(&group).schedules[0].1.open_slot(group.now).expect("a snapshot is due");
        let take =
            change(SnapshotChange::TakeScheduled { schedule: named("often"), slot, name: named(name) });
        run_all(&mut group, [take.clone(), change(SnapshotChange::Expire)]);
        assert_eq!(group.run(take), Err(Refusal::PreconditionFailed));
    }
    assert_eq!(names(&group), ["manual", "often-2", "often-3"]);
    assert_eq!(group.run(schedule("often", 1, false)), Err(Refusal::ScheduleExists));
}

#[test]
fn a_large_release_takes_steps_that_fit_the_row_budget() {
    let (mut group, count) = (unversioned(), ReleaseKept::VERSIONS_MAX as u64 + 10);
    let puts = (1..=count).map(|number| stored(&number.to_string(), number));
    let deletes = (1..=count).map(|number| delete(&number.to_string(), None).into());
    for command in puts.chain([take("s")]).chain(deletes).chain([drop_named("s")]) {
        group.run_unchecked(command).expect("it is done");
    }
    run_all(&mut group, [ReleaseKept { bucket: BUCKET }.into()]);
    assert_eq!(listed(&group).summary.kept.count, 10);
    release_all(&mut group);
    assert_eq!(listed(&group).summary.kept, Amount::default());
}

#[test]
fn a_restored_backup_has_the_kept_data_and_lets_nothing_expire() {
    let mut group = unversioned();
    run_all(&mut group, [stored("a", 1), take_for("s", Some(1), Some(60)), schedule("often", 1, false)]);
    let before = current(&group, BUCKET);
    run_all(&mut group, [delete("a", None).into()]);
    let (mut inventory, mut rows, mut used) = (Inventory::default(), MemoryRows::default(), Vec::new());
    for (key, value) in group.rows.iter() {
        let Some(value) = portable(key, value.clone()).expect("a row") else { continue };
        used.extend(inventory.add(key, &value).expect("a row"));
        rows.put(key.to_vec(), value.to_vec());
    }
    assert_eq!(used, [(data(1), 5)]);
    group.rows = rows;
    assert_eq!(group.run(drop_named("s")), Err(Refusal::SnapshotLocked));
    group.now = group.now.plus_millis(1_000_000_000);
    run_all(&mut group, [change(SnapshotChange::Expire)]);
    assert_eq!(shown(&group, "s"), before);
    assert!(listed(&group).schedules[0].1.is_paused);
}
