//! The files of a stopped node's index, for tests that corrupt them.

use crate::wait::eventually;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

fn numbered(folder: &Path, suffix: &str) -> Vec<(u64, PathBuf)> {
    let paths = fs::read_dir(folder).expect("a directory").map(|entry| entry.expect("an entry").path());
    let number = |path: &Path| path.file_name()?.to_str()?.strip_suffix(suffix)?.parse().ok();
    let mut found: Vec<_> = paths.filter_map(|path| Some((number(&path)?, path))).collect();
    found.sort();
    found
}

/// Begins a new journal, as the engine does every 64 MB. The next start moves all rows into tables and deletes the journals
/// before it, for which the returned function waits.
pub fn rotate_journal(data_dir: &Path) -> impl FnOnce() + use<> {
    let (number, newest) = numbered(&data_dir.join("kv"), ".jnl").pop().expect("a journal");
    fs::write(newest.with_file_name(format!("{}.jnl", number + 1)), b"").expect("a new journal");
    move || {
        let is_gone = || if newest.exists() { Err("it is still there".to_owned()) } else { Ok(()) };
        eventually("the old journal is deleted", PATIENCE, is_gone).unwrap_or_else(|why| panic!("{why}"));
    }
}

/// Flips a bit wherever these bytes are in the newest table that has them. Returns the table.
pub fn corrupt_table(data_dir: &Path, bytes: &[u8]) -> PathBuf {
    let keyspaces = numbered(&data_dir.join("kv/keyspaces"), "").into_iter();
    let tables = keyspaces.flat_map(|(_, keyspace)| numbered(&keyspace.join("tables"), ""));
    let found = tables.rev().find(|(_, table)| flip(table, bytes));
    found.unwrap_or_else(|| panic!("no table has {}", bytes.escape_ascii())).1
}

/// The journal that commits are written to.
pub fn newest_journal(data_dir: &Path) -> PathBuf {
    numbered(&data_dir.join("kv"), ".jnl").pop().expect("a journal").1
}

/// Flips a bit wherever these bytes are in the newest journal. Returns the journal.
pub fn corrupt_journal(data_dir: &Path, bytes: &[u8]) -> PathBuf {
    let newest = newest_journal(data_dir);
    assert!(flip(&newest, bytes), "the journal lacks {}", bytes.escape_ascii());
    newest
}

fn flip(path: &Path, wanted: &[u8]) -> bool {
    let mut bytes = fs::read(path).expect("a file");
    let used = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let windows = bytes[..used].windows(wanted.len()).enumerate();
    let places: Vec<usize> = windows.filter(|(_, window)| *window == wanted).map(|(at, _)| at).collect();
    places.iter().for_each(|at| bytes[*at] ^= 1);
    !places.is_empty() && fs::write(path, bytes).is_ok()
}
