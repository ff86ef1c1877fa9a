//! Commands and queries about change feeds: plain ones for examples, and random ones.

use super::commands::dated;
use super::model::Model;
use super::requests::{BUCKET, target};
use super::rows::Group;
use esker_index::command::{
    ChangeReader, Command, CommandBody, Guard, LeaseFeed, PutTags, ReaderChange, TrimFeed,
};
use esker_index::keys::{self, RowKind};
use esker_index::query::{ChangePage, FeedStatus, GetFeed, PositionError, ReadChanges};
use esker_index::records::{BucketRecord, ChangeRecord, Position, Record as _};
use esker_index::rows::{MemoryRows, ReadRows as _};
use esker_types::{BucketId, RequestId};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use uuid::Uuid;

/// A change that Alice asks for.
pub(crate) fn reader(name: &str, change: ReaderChange) -> ChangeReader {
    ChangeReader {
        bucket: BUCKET,
        name: name.into(),
        caller: "alice".into(),
        may_change_others: false,
        change,
    }
}

pub(crate) fn add_reader(name: &str) -> ChangeReader {
    reader(name, ReaderChange::Add { lag_seconds_max: None })
}

/// Opens the feed with a reader.
pub(crate) fn follow(group: &mut Group, name: &str) {
    group.run(add_reader(name).into()).expect("it is added");
}

/// A change that takes a sequence only where there is or was a feed.
pub(crate) fn tag(key: &str) -> PutTags {
    PutTags { target: target(key), version: None, tags: vec![("k".into(), "v".into())] }
}

pub(crate) fn status(group: &Group) -> FeedStatus {
    group.answer(&GetFeed { bucket: BUCKET }).flatten().expect("it has a feed")
}

pub(crate) fn page_after(after: Position) -> ReadChanges {
    ReadChanges { bucket: BUCKET, after, prefix: String::new(), max: 1_000, waits: false }
}

pub(crate) fn read(group: &Group, after: Position) -> Result<ChangePage, PositionError> {
    group.answer(&page_after(after)).expect("it exists")
}

pub(crate) fn bucket_record(rows: &MemoryRows, id: BucketId) -> BucketRecord {
    BucketRecord::decode(rows.get(&keys::bucket(id)).expect("a row").expect("it exists")).expect("a bucket")
}

/// The model knows neither feeds nor undo. With the real sequences, it still derives ids of versions that exist.
pub(crate) fn align(model: &mut Model, rows: &MemoryRows) {
    for (id, bucket) in &mut model.buckets {
        bucket.sequence = bucket_record(rows, *id).sequence.0;
    }
}

/// The model's next command, so many milliseconds after its last.
pub(crate) fn later(model: &Model, millis: u32, body: CommandBody) -> Command {
    let request = RequestId(Uuid::from_u128(3 << 100 | u128::from(model.steps)));
    dated(request, model.time.millis() + u64::from(millis), body)
}

pub(crate) fn below(runner: &mut TestRunner, end: u32) -> u32 {
    (0..end).new_tree(runner).expect("a number").current()
}

/// A command about a feed. Time passes with it, so that lags, leases and changes grow old within a history.
pub(crate) fn random(model: &Model, rows: &MemoryRows, runner: &mut TestRunner) -> Command {
    let (bucket, seconds) = (BucketId(u64::from(1 + below(runner, 2))), below(runner, 8));
    let name = below(runner, 2).to_string();
    let change = |change| CommandBody::from(ChangeReader { bucket, ..reader(&name, change) });
    let trim = CommandBody::from(TrimFeed { bucket, keep_seconds: seconds / 2 });
    let body = match below(runner, 16) {
        0..=2 => change(ReaderChange::Add { lag_seconds_max: Some(1 + seconds) }),
        3..=5 => {
            let prefix = RowKind::Change.of_bucket(bucket);
            let kept: Vec<_> = rows.iter().filter(|(row, _)| row.starts_with(&prefix)).collect();
            let recent = kept.into_iter().rev().nth(seconds as usize).map(|(row, value)| Position {
                sequence: keys::split_change(row).expect("a sequence"),
                mark: ChangeRecord::decode(value.clone()).expect("a change").mark,
            });
            change(recent.map_or(ReaderChange::Skip, ReaderChange::Advance))
        }
        6 => change(ReaderChange::Skip),
        7 => change(ReaderChange::Remove),
        8 | 9 => LeaseFeed { bucket, seconds }.into(),
        10 => trim.with(Guard::WithoutTraces),
        _ => trim,
    };
    later(model, below(runner, 600), body)
}
