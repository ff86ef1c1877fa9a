//! The bytes of snapshots and forks: commands, rows and queries.

use super::{run_all, stored};
use crate::support::golden::{command, pinned, query};
use crate::support::import::{created, fill};
use crate::support::requests::{BUCKET, copy, delete, target};
use crate::support::snapshots::{FORK, change, create_fork, drop_named, named, schedule, take_for};
use esker_index::command::{
    CommandBody, CopyObject, DiscardFork, ReleaseKept, ShareVersions, SharedVersion, SnapshotChange,
    StartFork,
};
use esker_index::keys::{self, RowKind};
use esker_index::query::{
    CountExclusive, GetStoredVersion, ListKept, ListSnapshots, Query, ResolveMoment, SurveySnapshots,
};
use esker_types::{Moment, Sequence, Timestamp};
use expect_test::expect_file;

#[test]
fn the_bytes_of_snapshots_and_forks_are_pinned() {
    let (bucket, key, name) = (BUCKET, target("a").key, named("s"));
    let start = StartFork { bucket: FORK, source: bucket, at: None, keep_seconds: Some(3) };
    let mut group = created(None, None);
    run_all(&mut group, [stored("a", 1)]);
    let sequence = super::versions(&group, bucket)[0].sequence;
    run_all(
        &mut group,
        [take_for("s", Some(1), Some(2)), schedule("often", 4, true), delete("a", None).into()],
    );
    create_fork(&mut group);
    fill(&mut group, start.clone()).expect("it starts");

    let shared = vec![SharedVersion { key: key.clone(), sequence, has_tags: true }];
    let commands: [(_, CommandBody); 12] = [
        ("take", take_for("s", Some(1), Some(2))),
        ("lock", change(SnapshotChange::Lock { name, seconds: 3 })),
        ("drop", drop_named("s")),
        ("erase", change(SnapshotChange::Erase(key.clone()))),
        ("schedule", schedule("often", 4, true)),
        (
            "take scheduled",
            change(SnapshotChange::TakeScheduled { schedule: name, slot: Timestamp(5), name }),
        ),
        ("expire", change(SnapshotChange::Expire)),
        ("release", ReleaseKept { bucket }.into()),
        ("copy a kept version", CopyObject { source_sequence: Some(Sequence(6)), ..copy("a", "b") }.into()),
        ("start a fork", start.into()),
        ("share", ShareVersions { bucket: FORK, versions: shared, author: Some("b".into()) }.into()),
        ("discard a fork", DiscardFork { bucket: FORK }.into()),
    ];
    let queries: [(_, Query); 6] = [
        ("snapshots", ListSnapshots { bucket, key: Some(key.clone()) }.into()),
        ("exclusive", CountExclusive { bucket, at: sequence, after: None }.into()),
        ("kept", ListKept { bucket, after: None, limit: 1 }.into()),
        ("stored", GetStoredVersion { bucket, key, sequence }.into()),
        ("survey", SurveySnapshots { from: bucket, now: group.now }.into()),
        ("moment", ResolveMoment { bucket, moment: Moment::Snapshot(name) }.into()),
    ];

    let mut all: Vec<_> = commands.map(|(name, body)| (format!("command: {name}"), command(body))).into();
    for (name, asked) in queries {
        all.push((format!("query: {name}"), query(asked.clone())));
        all.push((format!("answer: {name}"), group.answer_bytes(asked)));
    }
    use RowKind::{Fork, Kept, KeptQueue, Pin, Schedule, Snapshot};
    let kinds = [Kept, KeptQueue, Snapshot, Pin, Schedule, Fork]
        .map(|kind| (format!("{kind:?}"), kind.tag().to_vec()));
    for (name, prefix) in kinds.into_iter().chain([("Bucket".into(), keys::bucket(bucket))]) {
        for (row, value) in group.rows.iter().filter(|(row, _)| row.starts_with(&prefix)) {
            all.extend([(format!("key: {name}"), row.to_vec()), (format!("row: {name}"), value.to_vec())]);
        }
    }
    let all: Vec<_> = all.iter().map(|(name, bytes)| (name.as_str(), bytes.clone())).collect();
    pinned(&all, &expect_file!["../../golden/level-5-snapshots.txt"]);
}
