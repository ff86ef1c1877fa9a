//! A deleted value leaves all files on request, however small it is.
#![allow(clippy::unwrap_used, reason = "a failing test panics")]
#![allow(clippy::disallowed_methods, reason = "the tests search real files")]

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use esker_kv::{Batch, Durability, Engine as _, FjallEngine, KeyRange, Keyspace, ShredState, Shredding};

use crate::reclaim::{PATIENCE, ROWS, assert_rows, delete, fill, key, open, tables};

const MARKER: &[u8] = b"QxJ7wKp2ZvN9mRt4YcB8hLd3";

fn holders(dir: &Path) -> Vec<PathBuf> {
    let has_marker = |bytes: Vec<u8>| bytes.windows(MARKER.len()).any(|window| window == MARKER);
    let paths = dir.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| match path.is_dir() {
            true => holders(&path),
            false => Vec::from_iter(std::fs::read(&path).is_ok_and(has_marker).then_some(path)),
        })
        .collect()
}

fn put_marker(engine: &FjallEngine, rows: &Keyspace, number: u32) {
    let mut batch = Batch::new();
    batch.put(rows, key(number), MARKER);
    engine.commit(batch, Durability::Synced).unwrap();
}

fn start(engine: &FjallEngine, rows: &Keyspace) -> Shredding {
    engine.shred(std::slice::from_ref(rows), KeyRange::all()).unwrap()
}

fn end(shredding: &Shredding) -> ShredState {
    let begun = Instant::now();
    while shredding.state() == ShredState::Running {
        assert!(begun.elapsed() < PATIENCE, "it does not end");
        std::thread::park_timeout(Duration::from_millis(50));
    }
    shredding.state()
}

#[test]
fn a_value_leaves_the_journal_and_its_table_and_most_tables_stay() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, rows) = open(dir.path());
    fill(&engine, &rows);
    put_marker(&engine, &rows, ROWS);
    // This flushes it.
    assert_eq!(end(&start(&engine, &rows)), ShredState::Done);
    assert!(holders(dir.path()).iter().any(|file| file.parent().unwrap().ends_with("tables")));
    put_marker(&engine, &rows, ROWS + 1);
    let before = tables(dir.path());
    delete(&engine, &rows, ROWS..ROWS + 2);
    assert_eq!(holders(dir.path()).len(), 2);

    assert_eq!(end(&start(&engine, &rows)), ShredState::Done);
    assert_eq!(holders(dir.path()), [] as [PathBuf; 0]);
    let kept = tables(dir.path()).into_iter().filter(|table| before.contains(table)).count();
    assert!(kept > 0 && kept + 1 >= before.len(), "{kept} of {} tables are left", before.len());
    drop(engine);
    let (engine, rows) = open(dir.path());
    assert_rows(&*engine.view().unwrap(), &rows, 0..ROWS);
}

#[test]
fn an_older_view_blocks_it_until_it_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, rows) = open(dir.path());
    put_marker(&engine, &rows, 1);
    let view = engine.view().unwrap();
    delete(&engine, &rows, 1..2);
    let blocked = end(&start(&engine, &rows));
    assert!(matches!(&blocked, ShredState::Blocked(why) if why.contains("still reads")), "{blocked:?}");
    assert_eq!(view.get(&rows, &key(1)).unwrap().as_deref(), Some(MARKER));

    drop(view);
    assert_eq!(end(&start(&engine, &rows)), ShredState::Done);
    assert_eq!(holders(dir.path()), [] as [PathBuf; 0]);
}

#[test]
fn a_dropped_keyspace_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, rows) = open(dir.path());
    let dropped = engine.open_keyspace("dropped").unwrap();
    put_marker(&engine, &dropped, 1);
    assert_eq!(end(&start(&engine, &dropped)), ShredState::Done);
    put_marker(&engine, &dropped, 2);
    assert_eq!(holders(dir.path()).len(), 2);
    engine.drop_keyspace("dropped").unwrap();

    assert_eq!(end(&start(&engine, &rows)), ShredState::Done);
    assert_eq!(holders(dir.path()), [] as [PathBuf; 0]);
}
