//! Opening fjall: its settings, and what its recovery does not handle by itself.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fjall::KeyspaceCreateOptions;

use super::abandon::watches;
use super::error::fjall_error;
use super::examine::{numbers, path_of};
use super::merging::only_moves;
use crate::{KvError, Options, files};

/// fjall panics below ten.
const OPEN_FILES_MAX: usize = 256;
/// It flushes memtables; [another thread](super::merging) merges tables.
const WORKER_THREADS: usize = 1;

/// Opens fjall's database, creating it when it does not exist.
pub(super) fn open_database(path: &Path, options: &Options) -> Result<fjall::Database, KvError> {
    const DOING: &str = "recover a fjall store";
    clear_unfinished_creation(path).map_err(|e| KvError::io(DOING, e))?;
    let had_journal = newest_journal(path).map_err(|e| KvError::io(DOING, e))?.is_some();
    let builder = fjall::Database::builder(path)
        .cache_size(options.cache_bytes)
        .worker_threads(WORKER_THREADS)
        .max_cached_files(Some(OPEN_FILES_MAX))
        .with_compaction_filter_factories(Arc::new(|_| Some(watches())))
        // Never reached: our policy keeps the journals short.
        .max_journaling_size(u64::MAX);
    // fjall's recovery panics on some kinds of damage. Nothing of a store that failed to open is kept.
    let opened = match catch_unwind(AssertUnwindSafe(|| builder.open())) {
        Ok(opened) => opened.map_err(|e| fjall_error(DOING, e))?,
        Err(_panic) => return Err(KvError::corruption(DOING, "fjall met an impossible record")),
    };
    // A new journal has no commits, and reading its 64 MiB of zeros would be half of a first start's work.
    if had_journal {
        prove_journal(path).map_err(|e| KvError::io(DOING, e))?;
    }
    Ok(opened)
}

/// Makes the newest journal durable, as older ones are. New commits must not outlive those that recovery found in it.
fn prove_journal(path: &Path) -> io::Result<()> {
    newest_journal(path)?.map_or(Ok(()), |newest| files::write_again(&newest))
}

/// The journal that commits go to. fjall syncs a journal before it starts the next one.
pub(super) fn newest_journal(path: &Path) -> io::Result<Option<PathBuf>> {
    Ok(numbers(path)?.last().map(|newest| path_of(path, *newest)))
}

/// How this adapter makes keyspaces.
pub(super) fn create_options() -> KeyspaceCreateOptions {
    // Memtables are sealed by `seal_full_memtables` only; fjall stores this limit with the keyspace for ever.
    KeyspaceCreateOptions::default().max_memtable_size(u64::MAX).compaction_strategy(only_moves())
}

/// Removes what a crash during the very first open leaves behind: fjall refuses to create a journal that exists.
///
/// fjall writes its `version` file last, so without it no commit can have been acknowledged.
fn clear_unfinished_creation(path: &Path) -> io::Result<()> {
    let version = path.join("version");
    if files::length(&version)?.is_some_and(|bytes| bytes > 0) {
        return Ok(());
    }
    if files::entries(&path.join("keyspaces"))?.is_empty() {
        files::remove(&path.join("0.jnl"))?;
        files::remove(&version)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(path: &Path) -> Result<fjall::Database, KvError> {
        open_database(path, &Options::default())
    }

    #[test]
    fn a_first_open_that_crashed_is_started_over() {
        for crash_before in ["version", "the end of version"] {
            let dir = tempfile::tempdir().unwrap();
            drop(open(dir.path()).unwrap());
            files::remove(&dir.path().join("version")).unwrap();
            files::remove_tree(&dir.path().join("keyspaces")).unwrap();
            if crash_before != "version" {
                drop(files::try_lock(&dir.path().join("version")).unwrap());
            }
            open(dir.path()).unwrap_or_else(|error| panic!("crash before {crash_before}: {error}"));
        }
    }

    #[test]
    fn the_journal_is_written_again_because_a_sync_of_it_may_have_failed() {
        let dir = tempfile::tempdir().unwrap();
        let db = open(dir.path()).unwrap();
        db.keyspace("a", create_options).unwrap().insert("key", "value").unwrap();
        drop(db);
        drop(open(dir.path()).unwrap());
        let journal = dir.path().join("0.jnl");
        files::age_for_test(&journal).unwrap();
        let db = open(dir.path()).unwrap();
        assert!(files::is_written_for_test(&journal).unwrap());
        assert!(db.keyspace("a", create_options).unwrap().contains_key("key").unwrap());
    }

    #[test]
    fn a_lost_version_file_does_not_empty_a_used_store() {
        let dir = tempfile::tempdir().unwrap();
        let db = open(dir.path()).unwrap();
        db.keyspace("a", create_options).unwrap().insert("key", "value").unwrap();
        drop(db);
        let journal = files::length(&dir.path().join("0.jnl")).unwrap();
        files::remove(&dir.path().join("version")).unwrap();
        assert!(open(dir.path()).is_err());
        assert_eq!(files::length(&dir.path().join("0.jnl")).unwrap(), journal);
    }
}
