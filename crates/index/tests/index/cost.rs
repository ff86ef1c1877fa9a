//! A page of a list costs what it holds, counted in keys that the engine stepped over, tombstones included: the
//! engine here keeps every tombstone, as a log-structured one does until it compacts.

use crate::support::commands::opening;
use crate::support::engines::Host;
use crate::support::feed::tag;
use crate::support::requests::{self, BUCKET, target};
use crate::support::rows::Group;
use crate::support::snapshots::take;
use bytes::Bytes;
use esker_index::command::{
    Command, CommandBody, DeleteObject, Discard, DropStripes, Expected, KeyRemovals, LeaseFeed, NewData,
    PutObject, PutVersioning, RaiseLevel, ReclaimStep, ReclaimSteps, ReleaseKept, RemoveVersions, SetErasure,
    TrimFeed, VersionRemoval,
};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::{Done, Marker, Outcome};
use esker_index::query::{KeyFilter, ListCurrent, ListVersions, TypedQuery};
use esker_index::rows::{MemoryRows, Overlay, ReadRows, RowsError, Visit};
use esker_kv::{MemoryEngine, Tombstones};
use esker_types::{
    Code, ErasureMode, FormatLevel, GroupId, RequestId, Timestamp, VersionId, VersioningState,
};
use std::cell::Cell;
use std::sync::Arc;

struct Bucket {
    host: Host,
    engine: Arc<MemoryEngine>,
    commands: u64,
}

impl Bucket {
    fn new() -> Bucket {
        let engine = Arc::new(MemoryEngine::new(Tombstones::Kept));
        let mut bucket = Bucket { host: Host::new(engine.clone()), engine, commands: 0 };
        opening()
            .into_iter()
            .for_each(|command| bucket.run(command.body).map(|_| ()).expect("the opening succeeds"));
        bucket
    }

    fn run(&mut self, body: CommandBody) -> Outcome {
        self.commands += 1;
        let proposed_at = Timestamp::from_millis(1_000 + self.commands / 4);
        let request = RequestId(uuid::Uuid::from_u128(u128::from(self.commands)));
        self.host.apply(&Command { request, deadline: proposed_at.plus_millis(30_000), proposed_at, body })
    }

    fn put(&mut self, key: &str) -> VersionId {
        let body = PutObject { entropy: 5, ..requests::put_sized(key, 0, NewData::Empty) }.into();
        match self.run(body) {
            Ok(Done::Written(written)) => written.shown_id.unwrap_or(VersionId::Null),
            other => panic!("{other:?}"),
        }
    }

    fn delete(&mut self, key: &str, version: Option<VersionId>) {
        let body = DeleteObject { entropy: 5, ..requests::delete(key, version) }.into();
        assert!(matches!(self.run(body), Ok(Done::Deleted { .. })));
    }

    fn enable_versioning(&mut self) {
        let body = PutVersioning { bucket: BUCKET, state: VersioningState::Enabled, mfa_delete: None }.into();
        self.run(body).expect("versioning is enabled");
    }

    /// What the engine stepped over to answer.
    fn cost<Q: TypedQuery>(&self, query: &Q) -> (Q::Answer, u64) {
        let before = self.engine.steps();
        (self.host.answer(query), self.engine.steps() - before)
    }
}

fn versions_page(limit: usize) -> ListVersions {
    ListVersions { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit }
}

fn current_page(limit: usize) -> ListCurrent {
    ListCurrent { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit }
}

const FEW: usize = 1_000;

/// Costs are counted in steps, so 20,000 show what 200,000 would.
fn many() -> usize {
    if std::env::var_os("ESKER_LONG").is_some() { 200_000 } else { 20_000 }
}

#[test]
fn a_page_of_one_keys_versions_costs_the_same_with_many_versions() {
    let cost = |versions: usize| {
        let mut bucket = Bucket::new();
        bucket.enable_versioning();
        (0..versions).for_each(|_| {
            bucket.put("key");
        });
        let (answer, cost) = bucket.cost(&versions_page(500));
        let page = answer.expect("it exists");
        assert_eq!(page.entries.len(), 500);
        cost
    };
    assert_eq!(cost(many()), cost(FEW));
}

/// Ten live keys behind a prefix of deleted ones, in each way of deleting that a bucket knows.
fn cost_behind_deleted_keys(deleted: usize, versioned: bool) -> u64 {
    let mut bucket = Bucket::new();
    if versioned {
        bucket.enable_versioning();
    }
    (0..deleted).for_each(|i| {
        bucket.put(&format!("deleted/{i:08}"));
    });
    (0..10).for_each(|i| {
        bucket.put(&format!("live/{i}"));
    });
    (0..deleted).for_each(|i| bucket.delete(&format!("deleted/{i:08}"), None));
    let (answer, cost) = bucket.cost(&current_page(1000));
    let page = answer.expect("it exists");
    assert_eq!(page.entries.len(), 10);
    cost
}

#[test]
fn a_page_of_current_objects_does_not_step_over_many_delete_markers() {
    assert_eq!(cost_behind_deleted_keys(many(), true), cost_behind_deleted_keys(FEW, true));
}

#[test]
fn a_page_of_current_objects_does_not_step_over_many_removed_keys() {
    assert_eq!(cost_behind_deleted_keys(many(), false), cost_behind_deleted_keys(FEW, false));
}

#[test]
fn a_page_of_versions_costs_what_it_holds_of_many_deleted_keys() {
    let cost = |keys: usize| {
        let mut bucket = Bucket::new();
        bucket.enable_versioning();
        (0..keys).for_each(|i| {
            bucket.put(&format!("{i:08}"));
            bucket.delete(&format!("{i:08}"), None);
        });
        let (answer, cost) = bucket.cost(&versions_page(1000));
        let page = answer.expect("it exists");
        assert_eq!(page.entries.len(), 1000);
        cost
    };
    assert_eq!(cost(many()), cost(FEW));
}

/// Oldest first, the newest version is in sight until the last one goes.
#[test]
fn to_empty_a_key_costs_as_many_steps_as_it_has_versions() {
    let mut bucket = Bucket::new();
    bucket.run(RaiseLevel { level: FormatLevel::Three }.into()).expect("the level rises");
    bucket.enable_versioning();
    let ids: Vec<VersionId> = (0..many()).map(|_| bucket.put("key")).collect();
    let before = bucket.engine.steps();
    for some in ids.chunks(CommandBody::REMOVALS_MAX) {
        let removal = |id: &VersionId| match id {
            VersionId::Id(uuid) => {
                VersionRemoval { sequence: uuid.sequence(), expected: Expected::Id(id.clone()) }
            }
            _ => panic!("versioning is enabled"),
        };
        let versions = some.iter().map(removal).collect();
        let keys = vec![KeyRemovals { key: target("key").key, retained: vec![], versions }];
        let outcome = bucket.run(RemoveVersions { bucket: BUCKET, keys }.into());
        assert_eq!(outcome, Ok(Done::Batch { outcomes: vec![Ok(Marker::None); some.len()] }));
    }
    let steps = bucket.engine.steps() - before;
    assert!(steps < 3 * many() as u64, "{steps} steps to remove {} versions", many());
}

#[test]
fn common_prefixes_are_jumped_over() {
    let mut bucket = Bucket::new();
    for group in 0..20 {
        (0..1000).for_each(|i| {
            bucket.put(&format!("{group:02}/{i:04}"));
        });
    }
    let filter = KeyFilter { prefix: String::new(), delimiter: Some("/".into()) };
    let query = ListVersions { bucket: BUCKET, filter, after: None, limit: 1000 };
    let (answer, cost) = bucket.cost(&query);
    let page = answer.expect("it exists");
    assert_eq!(page.common_prefixes.len(), 20);
    assert!(cost < 50, "20 prefixes cost {cost} steps");
}

#[test]
fn the_queue_of_outcomes_is_not_stepped_over_from_its_start() {
    let mut bucket = Bucket::new();
    (0..60_000).for_each(|i| {
        bucket.put(&format!("{}", i % 10));
    });
    // By now outcomes expire with every command; the rows that went before leave tombstones.
    let before = bucket.engine.steps();
    let commands = many() as u64;
    (0..commands).for_each(|i| {
        bucket.put(&format!("{}", i % 10));
    });
    let per_command = (bucket.engine.steps() - before) / commands;
    assert!(per_command < 40, "{per_command} steps per command");
}

/// An engine of sorted tables would merge them otherwise, and write all of the bytes once more.
#[test]
fn the_bytes_of_small_objects_are_written_in_the_order_of_their_rows_even_at_one_time() {
    let mut group = Group::new(GroupId(0));
    opening()
        .into_iter()
        .for_each(|command| group.run(command.body).map(|_| ()).expect("the opening succeeds"));
    let mut newest = None;
    for request in (1..=20).rev() {
        let data = NewData::Inline(bytes::Bytes::from_static(b"abc"));
        let body = PutObject { entropy: 5, ..requests::put_sized(&request.to_string(), 3, data) }.into();
        let request = RequestId(uuid::Uuid::from_u128(request << 32));
        let (deadline, proposed_at) = (group.now.plus_millis(30_000), group.now);
        group.apply(&Command { request, deadline, proposed_at, body }).expect("the object is stored");
        let rows = group.rows.iter().map(|(key, _)| key.to_vec());
        let last = rows.filter(|key| keys::INLINE_MANIFESTS.contains(&key.as_slice())).max();
        assert!(last > newest, "{last:?} is not after {newest:?}");
        newest = last;
    }
}

/// Counts how often rows are read one by one, and looked for by a scan.
struct Reads<'a> {
    rows: &'a MemoryRows,
    gets: Cell<usize>,
    scans: Cell<usize>,
}

/// No command that is counted here needs a row of a feed, whether or not its bucket has one.
fn assert_outside_feeds(key: &[u8]) {
    let kinds = [RowKind::Feed, RowKind::Change, RowKind::Reader];
    assert!(!kinds.iter().any(|kind| key.starts_with(kind.tag())), "{} is read", key.escape_ascii());
}

impl ReadRows for Reads<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        assert_outside_feeds(key);
        self.gets.set(self.gets.get() + 1);
        self.rows.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        assert_outside_feeds(start);
        self.scans.set(self.scans.get() + 1);
        self.rows.scan(start, end, visit)
    }
}

/// Rows that a small PUT reads, looks for and writes.
fn cost_of_put(group: &Group, key: &str) -> [usize; 3] {
    cost_of(group, requests::put(key, NewData::Inline("12345".into())).into())
}

/// The same for any command.
fn cost_of(group: &Group, body: CommandBody) -> [usize; 3] {
    let rows = Reads { rows: &group.rows, gets: Cell::new(0), scans: Cell::new(0) };
    let mut overlay = Overlay::new(&rows);
    let (proposed_at, deadline) = (group.now, group.now.plus_millis(30_000));
    let command = Command { request: RequestId(uuid::Uuid::from_u128(1 << 90)), deadline, proposed_at, body };
    esker_index::apply(&mut overlay, group.id, &command).expect("rows can be read").expect("it is stored");
    let written = overlay.len();
    [rows.gets.get(), rows.scans.get(), written]
}

/// Usage costs a small PUT one row: that of the prefix. Only an overwrite looks for the version that it follows.
#[test]
fn to_count_usage_a_put_reads_and_writes_one_more_row() {
    let costs = [FormatLevel::Two, FormatLevel::Three].map(|level| {
        let mut group = requests::group_at(level, VersioningState::Enabled);
        group.run(requests::put("a/1", NewData::Empty).into()).expect("it is stored");
        [cost_of_put(&group, "a/2"), cost_of_put(&group, "a/1")]
    });
    let [[new, overwrite], [new_counted, overwrite_counted]] = costs;
    let [gets, scans, written] = new;
    assert_eq!(new_counted, [gets + 1, scans, written + 1]);
    let [gets, scans, written] = overwrite;
    assert_eq!(overwrite_counted, [gets + 1, scans + 1, written + 1]);
}

// changes 2
#[test]
fn a_feed_costs_a_write_one_row_while_it_is_open_and_no_read() {
    let mut group = requests::group_at(FormatLevel::Five, VersioningState::Enabled);
    group.run(requests::put("a", NewData::Empty).into()).expect("it is stored");
    let costs = |group: &Group| [cost_of_put(group, "b"), cost_of(group, tag("a").into())];
    let more = |[gets, scans, written]: [usize; 3], rows: usize| [gets, scans, written + rows];
    let [put, tags] = costs(&group);
    // The version, its tags, the group and the outcome. The bucket's row is written only for a sequence.
    assert_eq!(tags[2], 4);
    group.run(LeaseFeed { bucket: BUCKET, seconds: 0 }.into()).expect("it opens");
    assert_eq!(costs(&group), [more(put, 1), more(tags, 2)]);
    group.run(TrimFeed { bucket: BUCKET, keep_seconds: 0 }.into()).expect("it closes");
    assert_eq!(costs(&group), [put, more(tags, 1)]);
}

#[test]
fn without_stripes_coding_costs_a_batch_of_garbage_one_scan() {
    let [off, on] = [ErasureMode::Off, ErasureMode::Code(Code::new(2, 1).expect("a code"))].map(|mode| {
        let mut group = requests::group_at(FormatLevel::Five, VersioningState::Unversioned);
        group.run(SetErasure { mode: Some(mode), ..SetErasure::default() }.into()).expect("it is set");
        let data = (0..50).map(|number| (requests::data(number), 1 << 20)).collect();
        group.run(Discard { data }.into()).expect("it is garbage");
        let steps = vec![ReclaimStep { entry: group.due(1)[0].entry, reclaimed: 0 }];
        let dropping = DropStripes { steps: steps.clone(), from: None };
        [cost_of(&group, dropping.into())[1], cost_of(&group, ReclaimSteps { steps }.into())[1]]
    });
    assert_eq!(on, off.map(|scans| scans + 1));
}

// snapshots 9
#[test]
fn a_step_of_releasing_passes_the_tombstones_of_a_key_only_once() {
    let (mut bucket, count) = (Bucket::new(), 10 * ReleaseKept::VERSIONS_MAX);
    bucket.run(RaiseLevel { level: FormatLevel::Five }.into()).expect("the level rises");
    bucket.enable_versioning();
    let ids: Vec<_> = (0..=count).map(|_| bucket.put("key")).collect();
    bucket.run(take("s")).expect("it is taken");
    ids.into_iter().rev().skip(1).for_each(|id| bucket.delete("key", Some(id)));
    for _ in 0..10 {
        let before = bucket.engine.steps();
        bucket.run(ReleaseKept { bucket: BUCKET }.into()).expect("it runs");
        let steps = bucket.engine.steps() - before;
        assert!(steps < 3 * count as u64, "{steps} steps");
    }
}
