//! The rows of a group in their keyspaces: what is noticed when some are lost, and what earlier versions wrote.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use esker_index::rows::ReadRows;
use esker_kv::{Batch, Durability, Engine, MemoryEngine, Tombstones};
use openraft::vote::RaftLeaderId;

use crate::rows::{GroupRows, MARK, Marks, Pointer, RowsFailure};
use crate::tests::support::GROUP;
use crate::types::{LeaderId, LogId, SnapshotMeta};

pub(super) fn meta(index: u64) -> SnapshotMeta {
    let last = LogId::new(LeaderId::new(1, 1).to_committed(), index);
    SnapshotMeta { last_log_id: Some(last), ..SnapshotMeta::default() }
}

pub(super) fn rows_with(engine: &Arc<dyn Engine>, names: &[&str], index: u64) -> Arc<GroupRows> {
    let rows = GroupRows::open(Arc::clone(engine), GROUP).unwrap();
    let changes = names.iter().map(|name| (name.as_bytes().to_vec(), Some(Bytes::from(vec![7; 1000]))));
    rows.commit(&Vec::from_iter(changes), meta(index).last_log_id, Arc::default()).unwrap();
    Arc::new(rows)
}

pub(super) fn memory() -> Arc<dyn Engine> {
    Arc::new(MemoryEngine::new(Tombstones::Dropped))
}

pub(super) fn names(rows: &GroupRows) -> Vec<Bytes> {
    rows.view().into_rows().map(|pair| pair.unwrap().0).collect()
}

#[test]
fn rows_that_are_older_than_the_row_about_them_are_refused() {
    for lost in [Some(Bytes::from_static(b"another entry")), None] {
        let engine = memory();
        drop(rows_with(&engine, &["a"], 3));
        assert!(GroupRows::open(Arc::clone(&engine), GROUP).is_ok());
        let keyspace = engine.open_keyspace("sm-0-0").unwrap();
        let mut batch = Batch::new();
        match lost {
            Some(mark) => batch.put(&keyspace, MARK, mark),
            None => batch.delete(&keyspace, MARK),
        }
        engine.commit(batch, Durability::Synced).unwrap();
        let opened = GroupRows::open(engine, GROUP);
        assert!(matches!(opened, Err(RowsFailure::Torn { pointer: Some(3) })), "{opened:?}");
    }
}

#[test]
fn a_lost_keyspace_of_inline_manifests_is_noticed_by_the_newest_one() {
    let engine = memory();
    let rows = rows_with(&engine, &["M\0first", "M\0newest", "M\x01other"], 3);
    let change = |key: &str| Vec::from([(key.as_bytes().to_vec(), None)]);
    // What is deleted first can't be missed.
    rows.commit(&change("M\0first"), meta(4).last_log_id, Arc::default()).unwrap();
    drop(rows);
    assert!(GroupRows::open(Arc::clone(&engine), GROUP).is_ok());
    engine.drop_keyspace("sm-0-0-inline").unwrap();
    let opened = GroupRows::open(Arc::clone(&engine), GROUP);
    assert!(matches!(opened, Err(RowsFailure::Torn { pointer: Some(4) })), "{opened:?}");

    let engine = memory();
    let rows = rows_with(&engine, &["M\0first", "M\0newest"], 3);
    rows.commit(&change("M\0newest"), meta(4).last_log_id, Arc::default()).unwrap();
    drop(rows);
    assert_eq!(names(&GroupRows::open(engine, GROUP).unwrap()), ["M\0first"]);
}

#[test]
fn rows_of_both_keyspaces_are_read_in_one_order() {
    let keys = ["L", "M", "M\0", "M\0b", "M\0\u{7f}", "M\x01", "M\x01b", "N"];
    let rows = rows_with(&memory(), &keys, 3);
    assert_eq!(names(&rows), keys);
    let view = rows.view();
    for (from, start) in keys.iter().enumerate() {
        for (to, end) in keys.iter().enumerate() {
            let mut found = Vec::new();
            let mut visit = |key: &[u8], _: &Bytes| {
                found.push(String::from_utf8(key.to_vec()).unwrap());
                ControlFlow::Continue(())
            };
            view.scan(start.as_bytes(), end.as_bytes(), &mut visit).unwrap();
            assert_eq!(found, keys.get(from..to).unwrap_or_default(), "from {start:?} to {end:?}");
        }
        assert!(view.get(start.as_bytes()).unwrap().is_some());
    }
}

/// The pointer row of the second form: generation 0, no entry, no membership, and a mark.
const SECOND_FORM: &[u8] = &[2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];

#[test]
fn inline_manifests_of_a_version_with_one_keyspace_move_to_theirs() {
    let engine = memory();
    let large = Bytes::from(vec![7; 400_000]);
    let put = |name: &str, rows: &[&str]| {
        let (pointers, keyspace) =
            (engine.open_keyspace("meta").unwrap(), engine.open_keyspace(name).unwrap());
        let mut batch = Batch::new();
        rows.iter().for_each(|key| batch.put(&keyspace, key.as_bytes().to_vec(), large.clone()));
        batch.put(&keyspace, MARK, Bytes::new());
        batch.put(&pointers, Pointer::key(GROUP).to_vec(), SECOND_FORM);
        engine.commit(batch, Durability::Synced).unwrap();
    };
    let keys = ["L", "M\0a", "M\0b", "M\0c", "M\0d", "N"];
    put("sm-0-0", &keys);
    // What a start left that no commit followed counts for nothing.
    put("sm-0-0-inline", &["M\0gone"]);
    for _ in 0..2 {
        let rows = GroupRows::open(Arc::clone(&engine), GROUP).unwrap();
        assert_eq!(names(&rows), keys);
        assert_eq!(rows.pointer().marks, Marks::Main);
    }
    let rows = GroupRows::open(Arc::clone(&engine), GROUP).unwrap();
    rows.commit(&Vec::from([(b"M\0a".to_vec(), None)]), meta(4).last_log_id, Arc::default()).unwrap();
    drop(rows);
    let rows = GroupRows::open(engine, GROUP).unwrap();
    assert_eq!(names(&rows), ["L", "M\0b", "M\0c", "M\0d", "N"]);
    assert_eq!(rows.pointer().marks, Marks::Both { inline: None });
}

#[test]
fn rows_of_a_version_without_marks_are_opened_and_get_one() {
    let engine = memory();
    drop(rows_with(&engine, &["a"], 3));
    let (pointers, keyspace) =
        (engine.open_keyspace("meta").unwrap(), engine.open_keyspace("sm-0-0").unwrap());
    // The pointer row of the first form: generation 0, no entry, no membership.
    let mut batch = Batch::new();
    batch.put(&pointers, Pointer::key(GROUP).to_vec(), [&[1][..], &[0; 18][..]].concat());
    batch.delete(&keyspace, MARK);
    engine.commit(batch, Durability::Synced).unwrap();
    let rows = GroupRows::open(Arc::clone(&engine), GROUP).unwrap();
    assert_eq!(rows.pointer().marks, Marks::None);
    rows.commit(&[], meta(4).last_log_id, Arc::default()).unwrap();
    drop(rows);
    assert_eq!(GroupRows::open(engine, GROUP).unwrap().pointer().marks, Marks::Both { inline: None });
}

#[test]
fn the_cache_ignores_failed_commits_and_ends_with_its_generation() {
    let rows = rows_with(&memory(), &["Bname"], 3);
    let read = || rows.view().get(b"Bname").unwrap();
    let (old, value) = (rows.view(), read());
    let change = |key: &str, value: &'static str| (key.as_bytes().to_vec(), Some(Bytes::from(value)));
    // The engine refuses an empty key.
    assert!(
        rows.commit(&[change("", ""), change("Bname", "failed")], meta(4).last_log_id, Arc::default())
            .is_err()
    );
    rows.commit(&[], meta(4).last_log_id, Arc::default()).unwrap();
    assert_eq!(read(), value);
    rows.commit(&[change("Bname", "new")], meta(5).last_log_id, Arc::default()).unwrap();
    rows.renew().unwrap();
    assert_eq!(read().unwrap(), "new");

    let (generation, spaces) = rows.fresh_spaces().unwrap();
    rows.switch(generation, spaces, meta(9), Default::default()).unwrap();
    assert_eq!(old.get(b"Bname").unwrap(), value);
    assert_eq!(read(), None);
}

#[test]
fn outcomes_are_found_after_a_restart_and_in_received_rows() {
    let (engine, stored) = (memory(), ["R00000001-a", "R00000002-b"]);
    drop(rows_with(&engine, &stored, 3));
    let rows = GroupRows::open(Arc::clone(&engine), GROUP).unwrap();
    let has = |key: &str| rows.view().get(key.as_bytes()).unwrap().is_some();
    assert_eq!(stored.map(has), [true; 2]);

    let ((generation, spaces), mut batch) = (rows.fresh_spaces().unwrap(), Batch::new());
    batch.put(&spaces.main, "R00000003-c", "received");
    engine.commit(batch, Durability::Buffered).unwrap();
    rows.switch(generation, spaces, meta(9), Default::default()).unwrap();
    assert!(has("R00000003-c"));
}
