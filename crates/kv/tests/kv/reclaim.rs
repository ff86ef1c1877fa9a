//! Deleted rows free their space without further writes.
#![allow(clippy::unwrap_used, reason = "a failing test panics")]
#![allow(clippy::disallowed_methods, reason = "the tests watch and damage real files")]

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bytes::Bytes;
use esker_kv::{
    Batch, Direction, Durability, Engine as _, FjallEngine, KeyRange, Keyspace, KvError, Options,
};

pub(crate) const ROWS: u32 = 1600;
const VALUE_BYTES: u64 = 15 << 10;
const ALL_BYTES: u64 = ROWS as u64 * VALUE_BYTES;
pub(crate) const PATIENCE: Duration = Duration::from_secs(180);

pub(crate) fn open(dir: &Path) -> (FjallEngine, Keyspace) {
    let engine = FjallEngine::open(dir, &Options { memtable_bytes: 4 << 20, ..Options::default() }).unwrap();
    let rows = engine.open_keyspace("rows").unwrap();
    (engine, rows)
}

pub(crate) fn key(n: u32) -> Bytes {
    Bytes::copy_from_slice(&n.to_be_bytes())
}

fn value(n: u32) -> Bytes {
    n.to_be_bytes().repeat(usize::try_from(VALUE_BYTES / 4).unwrap()).into()
}

pub(crate) fn fill(engine: &FjallEngine, rows: &Keyspace) {
    for n in 0..ROWS {
        let mut batch = Batch::new();
        batch.put(rows, key(n), value(n));
        engine.commit(batch, Durability::Buffered).unwrap();
    }
}

pub(crate) fn delete(engine: &FjallEngine, rows: &Keyspace, numbers: impl Iterator<Item = u32>) {
    let mut batch = Batch::new();
    numbers.for_each(|n| batch.delete(rows, key(n)));
    engine.commit(batch, Durability::Synced).unwrap();
}

fn await_disk_bytes(engine: &FjallEngine, bytes_max: u64) {
    let begun = Instant::now();
    while engine.disk_bytes().unwrap() > bytes_max {
        assert!(begun.elapsed() < PATIENCE, "{} bytes are left", engine.disk_bytes().unwrap());
        std::thread::park_timeout(Duration::from_millis(50));
    }
}

pub(crate) fn assert_rows(view: &dyn esker_kv::View, rows: &Keyspace, numbers: impl Iterator<Item = u32>) {
    let found = view.range(rows, KeyRange::all(), Direction::Forward).unwrap().map(Result::unwrap);
    assert!(found.eq(numbers.map(|n| (key(n), value(n)))), "other rows than expected");
}

pub(crate) fn tables(dir: &Path) -> Vec<PathBuf> {
    let spaces = dir.join("keyspaces").read_dir().unwrap().map(|space| space.unwrap().path().join("tables"));
    let mut tables: Vec<_> =
        spaces.flat_map(|dir| dir.read_dir().unwrap()).map(|file| file.unwrap().path()).collect();
    tables.retain(|table| table.metadata().is_ok_and(|table| table.len() > 1 << 20));
    tables.sort();
    tables
}

#[test]
fn tables_and_journals_shrink_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, rows) = open(dir.path());
    fill(&engine, &rows);
    delete(&engine, &rows, 0..ROWS);
    drop(engine);
    let (engine, _) = open(dir.path());
    await_disk_bytes(&engine, ALL_BYTES / 20);
    drop(engine);
    let (engine, rows) = open(dir.path());
    assert_rows(&*engine.view().unwrap(), &rows, 0..0);
}

#[test]
fn scattered_rows_are_freed_and_an_older_view_keeps_them() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, rows) = open(dir.path());
    fill(&engine, &rows);
    let (before, old_tables) = (engine.view().unwrap(), tables(dir.path()));
    delete(&engine, &rows, (1..ROWS).step_by(2));
    let begun = Instant::now();
    while tables(dir.path()).len() < old_tables.len() + 3 {
        assert!(begun.elapsed() < PATIENCE, "nothing is rewritten");
        std::thread::park_timeout(Duration::from_millis(50));
    }
    assert_rows(&*before, &rows, 0..ROWS);
    drop(before);
    // The view kept some deleted rows in the table of the tombstones, where they are too few for a rewrite.
    await_disk_bytes(&engine, ALL_BYTES * 13 / 20);
    drop(engine);
    let (engine, rows) = open(dir.path());
    assert_rows(&*engine.view().unwrap(), &rows, (0..ROWS).step_by(2));
}

#[test]
fn a_corrupt_table_is_kept_and_the_others_are_freed() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, rows) = open(dir.path());
    fill(&engine, &rows);
    drop(engine);
    let corrupt = tables(dir.path()).remove(0);
    let mut bytes = std::fs::read(&corrupt).unwrap();
    // In the first row.
    bytes[1000] ^= 1;
    std::fs::write(&corrupt, &bytes).unwrap();
    let (engine, rows) = open(dir.path());
    delete(&engine, &rows, 1..ROWS);
    let begun = Instant::now();
    while tables(dir.path()) != std::slice::from_ref(&corrupt) || engine.damage().is_none() {
        assert!(begun.elapsed() < PATIENCE, "{:?}", tables(dir.path()));
        std::thread::park_timeout(Duration::from_millis(50));
    }
    assert!(!engine.damage().unwrap().stops_compaction);
    assert!(matches!(engine.get(&rows, &key(0)), Err(KvError::Corruption { .. })));
    assert_eq!(engine.get(&rows, &key(1)).unwrap(), None);
    delete(&engine, &rows, ROWS..=ROWS);
}
