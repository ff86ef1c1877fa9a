//! Puts a damaged store aside, so that an empty one can take its place.
//!
//! The damaged one stays beside the new one, `kv.damaged` beside `kv`, until its content is there again from elsewhere. So
//! whoever opens the new one can tell that it is not complete, also after a crash.

use std::path::{Path, PathBuf};

use crate::{KvError, files, recorded_damage, telemetry};

/// Where the store is once it was put aside.
pub fn aside(store: &Path) -> PathBuf {
    store.with_extension("damaged")
}

/// Where a store is while it is removed, so that nobody opens half of it.
pub fn discarded(store: &Path) -> PathBuf {
    store.with_extension("discarded")
}

/// Moves a store that can't be opened aside. If there is one from before, that one stays and this one is removed: it never had
/// all that the first one had, which may be nowhere else.
///
/// # Errors
/// [`KvError::Io`].
pub fn put_aside(store: &Path) -> Result<(), KvError> {
    let failed = |error| KvError::io("put a damaged store aside", error);
    if !is_aside(store)? {
        return files::rename(store, &aside(store)).map_err(failed);
    }
    let discarded = discarded(store);
    files::remove_tree(&discarded).map_err(failed)?;
    files::rename(store, &discarded).map_err(failed)?;
    files::remove_tree(&discarded).map_err(failed)
}

/// Whether a store was put aside, and is not replaced yet.
///
/// # Errors
/// [`KvError::Io`].
pub fn is_aside(store: &Path) -> Result<bool, KvError> {
    let found = files::length(&aside(store)).map_err(|e| KvError::io("look for a damaged store", e))?;
    Ok(found.is_some())
}

/// Removes the store that was put aside, if there is one: what was in it is there again.
///
/// # Errors
/// [`KvError::Io`].
pub fn remove_aside(store: &Path) -> Result<(), KvError> {
    let removed = files::remove_tree(&discarded(store)).and_then(|()| files::remove_tree(&aside(store)));
    removed.map_err(|e| KvError::io("remove a damaged store", e))?;
    telemetry::corrupt(store, recorded_damage(store)?.is_some());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Batch, Durability, EngineKind, Options, open};

    #[test]
    fn an_empty_store_takes_the_place_of_one_that_was_put_aside() {
        let dir = tempfile::tempdir().unwrap();
        let store = dir.path().join("kv");
        let rows = |write: bool| {
            let engine = open(EngineKind::Fjall, &store, &Options::default()).unwrap();
            let rows = engine.open_keyspace("rows").unwrap();
            let found = engine.get(&rows, b"key").unwrap().is_some();
            if write {
                let mut batch = Batch::new();
                batch.put(&rows, "key", "value");
                engine.commit(batch, Durability::Synced).unwrap();
            }
            found
        };
        for _ in 0..2 {
            assert!(!rows(true) && rows(false));
            put_aside(&store).unwrap();
            assert!(is_aside(&store).unwrap() && !rows(false));
        }
        remove_aside(&store).unwrap();
        assert!(!is_aside(&store).unwrap());
        remove_aside(&store).unwrap();
    }

    #[test]
    fn the_first_store_stays_aside_when_its_successor_is_damaged_too() {
        let dir = tempfile::tempdir().unwrap();
        let store = dir.path().join("kv");
        for name in ["first", "second"] {
            let engine = open(EngineKind::Fjall, &store, &Options::default()).unwrap();
            let rows = engine.open_keyspace("rows").unwrap();
            let mut batch = Batch::new();
            batch.put(&rows, "name", name);
            engine.commit(batch, Durability::Synced).unwrap();
            drop(engine);
            put_aside(&store).unwrap();
        }
        files::rename(&aside(&store), &store).unwrap();
        let engine = open(EngineKind::Fjall, &store, &Options::default()).unwrap();
        let rows = engine.open_keyspace("rows").unwrap();
        assert_eq!(engine.get(&rows, b"name").unwrap().as_deref(), Some(&b"first"[..]));
    }
}
