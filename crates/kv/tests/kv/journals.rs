//! What fjall keeps of its journals.
#![allow(clippy::unwrap_used, reason = "a failing test panics")]

use esker_kv::{Batch, Durability, Engine as _, FjallEngine, Keyspace, KvError, Options};
use std::time::Duration;

/// What fits into one journal before the next one begins.
const JOURNAL_BYTES: usize = 64_000_000;
const VALUE_BYTES: usize = 4_000_000;
/// More than a busy machine needs: at least 20 seconds.
const LOOKS_MAX: usize = 2000;

fn put(engine: &FjallEngine, space: &Keyspace, value_bytes: usize) {
    let mut batch = Batch::new();
    batch.put(space, "row", vec![7; value_bytes]);
    engine.commit(batch, Durability::Buffered).unwrap();
}

/// Many rows that are deleted at once, then large ones elsewhere: merging drops the deletions, and with them the sequence numbers
/// that fjall waits for before it deletes a journal.
#[test]
fn journals_go_though_their_last_rows_were_merged_away() {
    let dir = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(dir.path(), &Options::default()).unwrap();
    let [small, large] = ["small", "large"].map(|name| engine.open_keyspace(name).unwrap());
    let journals = || {
        let files = dir.path().read_dir().unwrap().map(|file| file.unwrap().path());
        files.filter(|path| path.extension().is_some_and(|extension| extension == "jnl")).count()
    };
    let (mut puts, mut deletions) = (Batch::new(), Batch::new());
    for n in 0..1000_u32 {
        puts.put(&small, n.to_be_bytes().to_vec(), "v");
        deletions.delete(&small, n.to_be_bytes().to_vec());
    }
    engine.commit(puts, Durability::Buffered).unwrap();
    engine.commit(deletions, Durability::Buffered).unwrap();
    // The first journal is full while the deletions are in memory alone.
    while journals() == 1 {
        put(&engine, &large, VALUE_BYTES);
    }
    engine.compact(&small).unwrap();
    (0..5 * JOURNAL_BYTES / VALUE_BYTES).for_each(|_| put(&engine, &large, VALUE_BYTES));
    // Tables are written out beside the writers, and it is looked for work as more is committed.
    for _ in 0..LOOKS_MAX {
        if journals() <= 4 {
            return;
        }
        put(&engine, &large, 100_000);
        std::thread::park_timeout(Duration::from_millis(10));
    }
    panic!("{} journals are left", journals());
}

#[test]
#[allow(clippy::disallowed_methods, reason = "damages the engine's files behind its back")]
fn a_full_journal_that_one_keyspace_still_needs_is_missed() {
    let dir = tempfile::tempdir().unwrap();
    let open = || FjallEngine::open(dir.path(), &Options::default());
    let [first, second, aside] = ["0.jnl", "1.jnl", "aside"].map(|name| dir.path().join(name));
    let engine = open().unwrap();
    let [quiet, busy] = ["quiet", "busy"].map(|name| engine.open_keyspace(name).unwrap());
    put(&engine, &quiet, 1);
    // Many commits, since an idle store would flush all keyspaces.
    while !second.exists() {
        put(&engine, &busy, 50_000);
    }
    drop(engine);
    std::fs::rename(&first, &aside).unwrap();
    assert!(matches!(open(), Err(KvError::LostCommits { journal, .. }) if journal == first));
    std::fs::rename(&aside, &first).unwrap();
    assert!(open().unwrap().get(&quiet, b"row").unwrap().is_some());
}
