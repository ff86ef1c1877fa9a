//! Corrupt files of the fjall engine: they are noticed and named, no read returns a wrong value, and the rest can be salvaged.
#![allow(clippy::disallowed_methods, reason = "the tests corrupt real files")]

use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use esker_kv::{Batch, Commits, Durability, Engine, EngineKind, KvError, Options, Salvage, recorded_damage};
use tempfile::TempDir;

type Rows = BTreeMap<Bytes, Bytes>;

const KEYS: u32 = 1500;
const VALUE_BYTES: usize = 300;

fn open(store: &Path) -> Result<Arc<dyn Engine>, KvError> {
    let options = Options { memtable_bytes: 64 << 10, ..Options::default() };
    esker_kv::open(EngineKind::Fjall, store, &options)
}

fn key(number: u32) -> Bytes {
    format!("key-{number:05}").into()
}

/// Sets or deletes every `step`th key, ten in a commit.
fn write(engine: &dyn Engine, rows: &mut Rows, step: usize, round: u8) {
    let space = engine.open_keyspace("rows").expect("a keyspace");
    for numbers in (0..KEYS).step_by(step).collect::<Vec<_>>().chunks(10) {
        let mut batch = Batch::new();
        for number in numbers {
            if round > 0 && number % 4 == 0 {
                rows.remove(&key(*number));
                batch.delete(&space, key(*number));
            } else {
                let value = Bytes::from([&key(*number)[..], &[round + 1; VALUE_BYTES]].concat());
                rows.insert(key(*number), value.clone());
                batch.put(&space, key(*number), value);
            }
        }
        engine.commit(batch, Durability::Buffered).expect("a commit");
    }
    engine.sync().expect("a sync");
}

/// A closed store with an old table, newer ones that overwrite and delete some of its rows, and a journal with newer rows still.
fn store() -> (TempDir, Rows) {
    let (dir, mut rows) = (tempfile::tempdir().expect("a directory"), Rows::new());
    let engine = open(dir.path()).expect("a store");
    write(&*engine, &mut rows, 1, 0);
    engine.compact(&engine.open_keyspace("rows").expect("a keyspace")).expect("a compaction");
    write(&*engine, &mut rows, 3, 1);
    drop(engine);
    // The journal has every commit so far. Its successor lacks them, as after 64 MB.
    fs::write(dir.path().join("1.jnl"), b"").expect("a journal");
    let engine = open(dir.path()).expect("a store");
    engine.compact(&engine.open_keyspace("other").expect("a keyspace")).expect("a compaction");
    // fjall deletes it once the recovered rows are flushed. Closing would cancel a flush that has not begun.
    let begun = Instant::now();
    while dir.path().join("0.jnl").exists() {
        assert!(begun.elapsed() < Duration::from_secs(120), "the first journal stays");
        std::thread::park_timeout(Duration::from_millis(1));
    }
    write(&*engine, &mut rows, 37, 2);
    drop(engine);
    assert_eq!(read(&*open(dir.path()).expect("a store")).expect("all rows"), rows);
    (dir, rows)
}

fn keyspace_id(store: &Path) -> u64 {
    let keyspaces = Salvage::open(store).expect("it is closed").keyspaces().expect("keyspaces");
    keyspaces.into_iter().find(|(_, name)| name.as_deref() == Some("rows")).expect("it is named").0
}

/// The tables of the keyspace `rows`, oldest first.
fn tables(store: &Path) -> Vec<PathBuf> {
    files(&store.join("keyspaces/2/tables"))
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a directory").map(|entry| entry.expect("an entry").path());
    let mut found: Vec<_> =
        entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    found.sort_by_key(|path| (path.as_os_str().len(), path.clone()));
    found
}

fn copy(store: &Path) -> TempDir {
    let copy = tempfile::tempdir().expect("a directory");
    assert!(
        Command::new("cp").arg("-a").arg(store.join(".")).arg(copy.path()).status().expect("cp").success()
    );
    copy
}

fn read(engine: &dyn Engine) -> Result<Rows, KvError> {
    let (space, mut rows) = (engine.open_keyspace("rows")?, Rows::new());
    for key in (0..KEYS).map(key) {
        rows.extend(engine.get(&space, &key)?.map(|value| (key, value)));
    }
    Ok(rows)
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// At this many thousandths of the file.
    Flip(usize),
    Zero(usize),
    Truncate(usize),
    Remove,
}

impl Fault {
    /// Whether it changed anything.
    fn strike(self, path: &Path) -> bool {
        let before = fs::read(path).expect("a file");
        let used = before.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        let mut bytes = before.clone();
        match self {
            _ if used == 0 => return false,
            Fault::Flip(at) => bytes[used * at / 1000] ^= 0x40,
            Fault::Zero(at) => {
                bytes[used * at / 1000 / 4096 * 4096..].iter_mut().take(4096).for_each(|b| *b = 0);
            }
            Fault::Truncate(at) => bytes.truncate(used * at / 1000),
            Fault::Remove => return fs::remove_file(path).is_ok(),
        }
        fs::write(path, &bytes).expect("a file");
        bytes != before
    }
}

/// Salvages the rows, and checks that each wrong or missing one is declared. Returns how many those are.
fn salvage(store: &Path, id: u64, expected: &Rows, case: &str) -> usize {
    let salvage = Salvage::open(store).expect("it is closed");
    let mut scan = salvage.rows(id, Commits::All).expect("rows");
    let found: BTreeMap<_, _> =
        scan.by_ref().map(|row| row.expect("a row")).map(|row| (row.key.clone(), row)).collect();
    let wrong = (0..KEYS).map(key).filter(|key| found.get(key).map(|row| &row.value) != expected.get(key));
    let wrong: Vec<Bytes> = wrong.collect();
    for key in wrong.iter().filter(|_| scan.lost_commits().is_none()) {
        assert!(scan.gaps().any(|gap| gap.may_hold(key)), "{case}: {key:?} is in no gap");
        assert!(found.get(key).is_none_or(|row| row.may_be_stale), "{case}: {key:?} passes for current");
    }
    wrong.len()
}

#[test]
fn no_fault_in_any_file_gives_a_wrong_value_or_an_undeclared_loss() {
    let (store, rows) = store();
    let id = keyspace_id(store.path());
    let faults = [
        Fault::Flip(10),
        Fault::Flip(500),
        Fault::Flip(990),
        Fault::Zero(400),
        Fault::Truncate(600),
        Fault::Remove,
    ];
    let (mut noticed, mut lossy) = (0, 0);
    for file in files(store.path()) {
        let name = file.strip_prefix(store.path()).expect("it is inside");
        for fault in faults {
            let (copy, case) = (copy(store.path()), format!("{fault:?} in {}", name.display()));
            if !fault.strike(&copy.path().join(name)) {
                continue;
            }
            let lost = salvage(copy.path(), id, &rows, &case);
            let is_table = name.starts_with("keyspaces/2/tables");
            assert!(lost == 0 || is_table || name.ends_with("1.jnl"), "{case}: {lost} rows");
            if is_table && matches!(fault, Fault::Flip(_) | Fault::Zero(_)) {
                assert!(lost <= 3 * 4096 / VALUE_BYTES * 2, "{case}: {lost} rows for one block");
            }
            lossy += usize::from(lost > 0);
            let described = match open(copy.path()) {
                Err(error) => Some(error).filter(KvError::is_damage).expect(&case).to_string(),
                Ok(engine) => {
                    let found = read(&*engine);
                    assert!(found.as_ref().map_or_else(KvError::is_damage, |found| *found == rows), "{case}");
                    engine.scrub(&mut |_| ControlFlow::Continue(())).expect("a scrub");
                    let Some(damage) = engine.damage() else {
                        assert!(found.is_ok() && !is_table, "{case}: unnoticed");
                        continue;
                    };
                    assert_eq!(
                        recorded_damage(copy.path()).expect("a record"),
                        Some(damage.description.clone())
                    );
                    damage.description
                }
            };
            assert!(described.contains(&*name.to_string_lossy()), "{case}: {described}");
            noticed += 1;
        }
    }
    assert!(noticed >= 50 && lossy >= 8, "{noticed} faults were noticed, {lossy} cost rows");
}

#[test]
fn a_corrupt_block_is_remembered_and_costs_only_its_rows() {
    let (store, rows) = store();
    Fault::Flip(500).strike(&tables(store.path())[0]);
    let engine = open(store.path()).expect("it opens");
    assert_eq!(engine.damage(), None);
    let space = engine.open_keyspace("rows").expect("a keyspace");
    let failed = rows.keys().filter(|key| engine.get(&space, key).is_err()).count();
    assert!((1..=20).contains(&failed), "{failed}");
    assert!(engine.compact(&space).is_err_and(|error| error.is_damage()));
    let mut batch = Batch::new();
    batch.put(&space, "new", "value");
    engine.commit(batch, Durability::Synced).expect("it still takes commits");
    drop(engine);
    assert!(open(store.path()).expect("it opens").damage().is_some());
}

#[test]
fn a_journal_with_every_commit_makes_up_for_any_table() {
    let (dir, mut rows) = (tempfile::tempdir().expect("a directory"), Rows::new());
    let engine = open(dir.path()).expect("a store");
    write(&*engine, &mut rows, 1, 0);
    engine.compact(&engine.open_keyspace("rows").expect("a keyspace")).expect("a compaction");
    drop(engine);
    Fault::Remove.strike(&tables(dir.path())[0]);
    assert_eq!(salvage(dir.path(), keyspace_id(dir.path()), &rows, "removed"), 0);
}

#[test]
fn a_commit_inside_a_stored_value_is_not_salvaged() {
    let put = |store: &Path, rows: &[(&'static str, Vec<u8>)]| {
        let engine = open(store).expect("a store");
        let space = engine.open_keyspace("rows").expect("a keyspace");
        for (key, value) in rows {
            let mut batch = Batch::new();
            batch.put(&space, *key, value.clone());
            engine.commit(batch, Durability::Synced).expect("a commit");
        }
    };
    let (other, store) =
        (tempfile::tempdir().expect("a directory"), tempfile::tempdir().expect("a directory"));
    put(other.path(), &[(); 4].map(|()| ("forged", b"value".to_vec())));
    let mut journal = fs::read(other.path().join("0.jnl")).expect("a journal");
    journal.truncate(journal.iter().rposition(|byte| *byte != 0).expect("commits") + 1);
    let stored = [b"mark", &journal[..]].concat();
    put(store.path(), &[("before", vec![1]), ("object", stored), ("after", vec![2])]);
    let path = store.path().join("0.jnl");
    let mut bytes = fs::read(&path).expect("a journal");
    let at = bytes.windows(4).position(|window| window == b"mark").expect("the object");
    bytes[at] ^= 1;
    fs::write(&path, bytes).expect("a journal");

    let id = keyspace_id(store.path());
    let salvage = Salvage::open(store.path()).expect("it is closed");
    let keys = |commits| {
        salvage.rows(id, commits).expect("rows").map(|row| row.expect("a row").key).collect::<Vec<_>>()
    };
    assert_eq!(keys(Commits::All), ["after", "before"]);
    assert_eq!(keys(Commits::BeforeLoss), ["before"]);
}
