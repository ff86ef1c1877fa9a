//! The repair of a corrupt index, after random histories: a range of rows is lost or falls back to older values.

mod configured;
mod feed;
mod groups;
mod import;
mod mirrors;
mod snapshots;
mod stripes;
mod targets;
mod thin;

use crate::support::commands::{command, opening};
use crate::support::deliveries;
use crate::support::feed::{align, random};
use crate::support::model::Model;
use bytes::Bytes;
use esker_index::backup::Inventory;
use esker_index::command::Command;
use esker_index::records::{
    BucketPhase, BucketRecord, DataRecord, DirectoryEntry, DirectoryState, Record, SettingKind,
    SettingRecord, VersionRecord,
};
use esker_index::repair::{Damage, Finding, LostCommits, Repair, RepairRows, Rules, Subject, stale_note};
use esker_index::rows::{MemoryRows, Overlay, ReadRows, Rows, RowsError, Visit};
use esker_index::{invariants, keys};
use esker_types::{BlobId, BucketId, DataId, FormatLevel, GroupId, LegalHold};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const POLICY: SettingKind = SettingKind(1);
const CLOSED: &[u8] = b"closed";

type Table = BTreeMap<Vec<u8>, Bytes>;

#[derive(Default)]
struct InMemory(MemoryRows);

impl ReadRows for InMemory {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.0.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.0.scan(start, end, visit)
    }
}

impl Rows for InMemory {
    fn put_shared(&mut self, key: Vec<u8>, value: Bytes) {
        self.0.put_shared(key, value);
    }

    fn delete(&mut self, key: Vec<u8>) {
        self.0.delete(key);
    }
}

impl RepairRows for InMemory {
    fn flush(&mut self) -> Result<(), RowsError> {
        Ok(())
    }
}

fn table(rows: &MemoryRows) -> Table {
    rows.iter().map(|(key, value)| (key.to_vec(), value.clone())).collect()
}

fn apply(rows: &mut MemoryRows, command: &Command) {
    let mut overlay = Overlay::new(&*rows);
    let _outcome = esker_index::apply(&mut overlay, GroupId(0), command).expect("the rows take commands");
    let changes = overlay.into_changes();
    rows.apply(changes);
}

/// The rows after each of 200 random commands, and 30 commands that follow.
fn history(runner: &mut TestRunner) -> (Vec<Table>, Vec<Command>) {
    let (mut model, mut rows, mut states) = (Model::default(), MemoryRows::default(), vec![Table::new()]);
    for command in opening() {
        model.apply(&command);
        apply(&mut rows, &command);
        states.push(table(&rows));
    }
    let mut later = Vec::new();
    for step in 0..230_u32 {
        let next = if step.is_multiple_of(10) && model.cluster.level >= FormatLevel::Five {
            random(&model, &rows, runner)
        } else if step % 5 == 3 && model.cluster.level >= FormatLevel::Five {
            deliveries::random(&model, &rows, runner)
        } else {
            command(&model, None).new_tree(runner).expect("a command").current()
        };
        model.apply(&next);
        if step < 200 {
            apply(&mut rows, &next);
            align(&mut model, &rows);
            states.push(table(&rows));
        } else {
            later.push(next);
        }
    }
    (states, later)
}

/// The data that versions and parts use, with its lengths.
fn data_in_use(rows: &Table) -> BTreeMap<DataId, u64> {
    let mut inventory = Inventory::default();
    rows.iter().flat_map(|(key, value)| inventory.add(key, value).expect("a row")).collect()
}

fn rules(level: FormatLevel) -> Rules {
    Rules {
        root: "root".to_owned(),
        policy: POLICY,
        closed_policy: |_| Bytes::from_static(CLOSED),
        access_settings: vec![POLICY],
        other_settings: vec![SettingKind::LIFECYCLE],
        grants_access: |_| true,
        names: BTreeMap::new(),
        directory: BTreeMap::new(),
        level,
        group: esker_types::GroupId::DIRECTORY,
        last_bucket: BucketId(0),
    }
}

/// Repairs the rows `now`, of which those in `range` are as they were `earlier`.
fn repair(now: &Table, earlier: &Table, range: &Range<Vec<u8>>) -> (MemoryRows, Vec<Finding>) {
    let used = data_in_use(now);
    let held =
        now.iter().filter(|(key, value)| key[0] == b'D' && decode::<DataRecord>(value) == DataRecord::Held);
    let blobs = held.map(|(key, _)| {
        let data = DataId::from_bytes(key[1..].try_into().expect("an id"));
        (BlobId { data, chunk: 0 }, used.get(&data).map_or(1, |length| *length.max(&1)))
    });
    repair_with_blobs(now, earlier, range, &blobs.collect::<Vec<_>>())
}

fn repair_with_blobs(
    now: &Table,
    earlier: &Table,
    range: &Range<Vec<u8>>,
    blobs: &[(BlobId, u64)],
) -> (MemoryRows, Vec<Finding>) {
    let mut rows = InMemory::default();
    for (key, value) in now.iter().filter(|(key, _)| !range.contains(*key)) {
        rows.put(key.clone(), value.to_vec());
    }
    for (key, value) in earlier.iter().filter(|(key, _)| range.contains(*key)) {
        rows.put(key.clone(), value.to_vec());
        rows.put(stale_note(key), Vec::new());
    }
    let may_hold = |key: &[u8]| range.contains(&key.to_vec());
    let damage = Damage { ranges: vec![range.clone()], may_hold: &may_hold, commits: LostCommits::None };
    let level = now.get(&keys::group()).map(|row| decode::<esker_index::records::GroupRecord>(row).level);
    let rules = rules(level.unwrap_or(FormatLevel::One));
    let mut findings = Vec::new();
    let mut report = |finding| findings.push(finding);
    let mut repair = Repair::new(&mut rows, &damage, &rules, &mut report);
    repair.reconcile().expect("the rows are reconciled");
    for (blob, length) in blobs {
        repair.note_blob(*blob, *length).expect("a blob");
    }
    repair.finish().expect("the repair finishes");
    (rows.0, findings)
}

fn decode<T: Record>(value: &Bytes) -> T {
    T::decode(value.clone()).expect("a record")
}

fn bucket_of(key: &[u8]) -> BucketId {
    BucketId(u64::from_be_bytes(key[1..9].try_into().expect("an id")))
}

/// Versions outside the range stay; any other that is gone or differs is announced; no lock is lifted.
fn versions_are_kept_or_announced(
    now: &Table,
    repaired: &Table,
    range: &Range<Vec<u8>>,
    findings: &[Finding],
) {
    for (row, value) in now.iter().filter(|(row, _)| row[0] == b'V') {
        let (was, (key, _)): (VersionRecord, _) = (decode(value), keys::split_version(row).expect("a key"));
        let bucket = repaired.get(&keys::bucket(bucket_of(row))).map(|row| decode::<BucketRecord>(row).name);
        // The id of a bucket that left no trace can be given out again.
        let bucket = bucket.filter(|name| !name.as_str().starts_with("lost-and-found"));
        let Some(is) = repaired.get(row).map(decode::<VersionRecord>) else {
            assert!(range.contains(row), "{was:?} is gone");
            let covers = |finding: &Finding| match finding {
                Finding::Keys { bucket: of, from, to, .. } => {
                    Some(of) == bucket.as_ref()
                        && from.iter().all(|from| *from <= key)
                        && to.iter().all(|to| key <= *to)
                }
                Finding::Buckets { .. } => bucket.is_none(),
                _ => false,
            };
            // Random commands also fill buckets that no client could see.
            let is_visible = now.iter().filter(|(name, _)| name[0] == b'B').any(|(_, entry)| {
                let entry: DirectoryEntry = decode(entry);
                entry.id == bucket_of(row) && entry.state == DirectoryState::Active
            });
            assert!(
                !is_visible || findings.iter().any(covers),
                "{was:?} is gone unannounced: {range:?} {findings:?}"
            );
            continue;
        };
        let subject = Subject { bucket: bucket.expect("it has a bucket"), key, version: was.id.clone() };
        let is_announced =
            [Finding::StaleVersion, Finding::Tags, Finding::Acl].map(|kind| kind(subject.clone()));
        assert!(
            is == was || is_announced.iter().any(|finding| findings.contains(finding)),
            "{was:?} became {is:?}"
        );
        if let Some((was, is)) = was.object().zip(is.object()) {
            assert!(
                is.lock == was.lock || is.lock.legal_hold == Some(LegalHold::On),
                "{was:?} became {is:?}"
            );
        }
    }
}

/// Each open bucket has the policy that it had, or is closed.
fn policies_fail_closed(now: &Table, repaired: &Table) {
    for (row, _) in repaired.iter().filter(|(row, value)| {
        row[0] == b'C' && now.contains_key(*row) && decode::<BucketRecord>(value).phase == BucketPhase::Open
    }) {
        let policy = |rows: &Table| {
            rows.get(&keys::bucket_setting(bucket_of(row), POLICY)).map(decode::<SettingRecord>)
        };
        assert!(
            policy(repaired) == policy(now) || policy(repaired).is_some_and(|policy| policy.value == CLOSED)
        );
    }
}

#[test]
fn a_repair_keeps_data_locks_and_policies_and_announces_what_it_cannot() {
    let mut runner = TestRunner::deterministic();
    let mut kinds = BTreeSet::new();
    for _ in 0..60 {
        let (states, later) = history(&mut runner);
        let now = states.last().expect("a state");
        let rows: Vec<&Vec<u8>> = now.keys().filter(|key| !matches!(key[0], b'R' | b'T')).collect();
        for _ in 0..25 {
            let mut below = |end: usize| (0..end).new_tree(&mut runner).expect("a number").current();
            let (first, longest) = (below(rows.len()), [4, rows.len()][below(2)]);
            let length = 1 + below(longest);
            let range =
                rows[first].clone()..rows.get(first + length).map_or(vec![0xfd], |end| (*end).clone());
            let earlier = &states[below(2) * below(states.len())];
            let (mut rows, findings) = repair(now, earlier, &range);
            let (repaired, case) =
                (table(&rows), format!("{}..{}", range.start.escape_ascii(), range.end.escape_ascii()));
            assert_eq!(invariants::check(&rows), Ok(()), "{case}");
            let kept = data_in_use(&repaired);
            for data in data_in_use(now).keys() {
                let is_of_lost_manifest = repaired.contains_key(&keys::lost_manifest(data.manifest()));
                assert!(kept.contains_key(data) || is_of_lost_manifest, "{case}: nothing uses {data}");
                assert_eq!(repaired.get(&keys::data(*data)).map(decode), Some(DataRecord::Held), "{case}");
            }
            versions_are_kept_or_announced(now, &repaired, &range, &findings);
            policies_fail_closed(now, &repaired);
            later.iter().for_each(|command| apply(&mut rows, command));
            let kind = |finding: &Finding| {
                format!("{finding:?}").chars().take_while(char::is_ascii_alphabetic).collect()
            };
            kinds.extend(findings.iter().map::<String, _>(kind));
        }
    }
    for kind in [
        "Key",
        "Data",
        "LegalHold",
        "Tags",
        "BucketName",
        "Closed",
        "Past",
        "Feed",
        "Notifications",
        "Targets",
        "StaleIdentity",
        "LostAndFound",
    ] {
        assert!(kinds.contains(kind), "no history had a finding {kind}: {kinds:?}");
    }
}

#[test]
fn a_repair_of_sound_rows_finds_nothing_and_keeps_what_clients_see() {
    let mut runner = TestRunner::deterministic();
    for _ in 0..20 {
        let now = history(&mut runner).0.pop().expect("a state");
        let (rows, findings) = repair(&now, &Table::new(), &(Vec::new()..Vec::new()));
        assert_eq!((findings, invariants::check(&rows)), (Vec::new(), Ok(())));
        let kept =
            |rows: Table| rows.into_iter().filter(|(key, _)| !b"ACFKL".contains(&key[0])).collect::<Table>();
        assert_eq!(kept(table(&rows)), kept(now));
    }
}

#[test]
fn a_repair_refuses_rows_of_an_unknown_kind() {
    let mut rows = InMemory::default();
    opening().iter().for_each(|command| apply(&mut rows.0, command));
    rows.put(b"~".to_vec(), Vec::new());
    let damage = Damage { ranges: Vec::new(), may_hold: &|_| false, commits: LostCommits::None };
    let repaired = Repair::new(&mut rows, &damage, &rules(FormatLevel::NEWEST), &mut drop).reconcile();
    assert!(repaired.is_err_and(|error| error.to_string().contains("unknown kind of row")));
}
