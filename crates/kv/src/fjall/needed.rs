//! Tells an oldest journal that is lost from one that fjall has deleted.
//!
//! fjall deletes a journal once tables have all its commits, and keeps no record of that. The tables' sequence numbers can't
//! stand in for one, since merging drops deletions with their numbers. But a flush always writes a new manifest. So if a synced
//! commit was in a keyspace's memtable, and the keyspace still has the manifest of that moment, its journal must still exist.
//!
//! Such a [`Need`] never becomes false, however stale it is: any new manifest voids it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use fjall::{AbstractTree as _, AnyTree};
use lsm_tree::Memtable;

use super::examine::numbers;
use super::scrub::is_nameless;
use super::table_files::manifest_number;
use crate::KvError;

/// While the keyspace has this manifest, it needs this journal or an older one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Need {
    pub(super) journal: u64,
    pub(super) keyspace: u64,
    pub(super) manifest: u64,
}

/// The oldest journal that a closed store needs, given the oldest that it has.
pub(super) fn oldest_needed(store: &Path, needs: &[Need], mut oldest: u64) -> Result<u64, KvError> {
    for need in needs {
        // A dropped keyspace needs nothing, and its files may outlive a crash.
        if need.journal < oldest
            && manifest_number(store, need.keyspace) == Some(need.manifest)
            && !is_nameless(store, need.keyspace)?
        {
            oldest = need.journal;
        }
    }
    Ok(oldest)
}

/// The journal in which each keyspace's active memtable began.
pub(super) struct Unflushed {
    store: PathBuf,
    by_keyspace: BTreeMap<u64, MemtableStart>,
}

struct MemtableStart {
    tree: AnyTree,
    memtable: Weak<Memtable>,
    journal: u64,
}

impl MemtableStart {
    fn is_active(&self) -> bool {
        self.memtable.as_ptr() == Arc::as_ptr(&self.tree.active_memtable())
    }
}

impl Unflushed {
    pub(super) fn new(store: &Path) -> Unflushed {
        Unflushed { store: store.to_owned(), by_keyspace: BTreeMap::new() }
    }

    /// Call this after a write or a recovery. It lists the journals only once for each memtable.
    pub(super) fn note(&mut self, space: &fjall::Keyspace) {
        if self.by_keyspace.get(&space.id()).is_some_and(MemtableStart::is_active) {
            return;
        }
        let memtable = space.tree.active_memtable();
        // Recovery may replay commits that tables have already. A listing that fails is repeated after the next write.
        if memtable.get_highest_seqno() > space.tree.get_highest_persisted_seqno()
            && let Some(journal) = numbers(&self.store).unwrap_or_default().pop()
        {
            let start =
                MemtableStart { tree: space.tree.clone(), memtable: Arc::downgrade(&memtable), journal };
            self.by_keyspace.insert(space.id(), start);
        }
    }

    pub(super) fn forget(&mut self, keyspace: u64) {
        self.by_keyspace.remove(&keyspace);
    }

    /// What holds once the commits so far are synced, oldest journal first.
    pub(super) fn needs(&self) -> Vec<Need> {
        let need = |(keyspace, start): (&u64, &MemtableStart)| {
            // In this order: a memtable that is still active afterwards can't be in that manifest.
            let manifest = start.tree.current_version().id();
            start.is_active().then_some(Need { journal: start.journal, keyspace: *keyspace, manifest })
        };
        let mut needs: Vec<Need> = self.by_keyspace.iter().filter_map(need).collect();
        needs.sort_unstable();
        needs
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fjall::examine::path_of;
    use crate::{
        Batch, Commits, Durability, Engine as _, FjallEngine, JournalDamage, Options, Salvage, files,
    };

    fn open(store: &Path) -> Result<FjallEngine, KvError> {
        FjallEngine::open(store, &Options::default())
    }

    /// A closed store whose only commit is in no table, and the id of its keyspace.
    fn unflushed() -> (tempfile::TempDir, u64) {
        let dir = tempfile::tempdir().unwrap();
        let engine = open(dir.path()).unwrap();
        let (rows, mut batch) = (engine.open_keyspace("rows").unwrap(), Batch::new());
        // Merging leaves no trace of a deletion.
        batch.delete(&rows, "key");
        engine.commit(batch, Durability::Synced).unwrap();
        (dir, rows.id())
    }

    fn replace_first_journal(store: &Path) {
        files::open_or_create(&path_of(store, 1)).unwrap();
        files::remove(&path_of(store, 0)).unwrap();
    }

    #[test]
    fn a_deleted_journal_with_unflushed_commits_is_refused_and_reported_by_salvage() {
        for restarts in 0..2 {
            let (dir, keyspace) = unflushed();
            (0..restarts).for_each(|_| drop(open(dir.path()).unwrap()));
            replace_first_journal(dir.path());
            let (first, error) = (path_of(dir.path(), 0), open(dir.path()).unwrap_err());
            assert!(
                matches!(&error, KvError::LostCommits { journal, damage: JournalDamage::Missing } if *journal == first),
                "{error}"
            );
            let rows = Salvage::open(dir.path()).unwrap().rows(keyspace, Commits::All).unwrap();
            assert_eq!(rows.lost_commits(), Some(first.as_path()));
        }
    }

    #[test]
    fn a_stale_need_raises_no_alarm_once_the_keyspace_is_flushed_or_dropped() {
        let releases: [fn(&FjallEngine); 2] = [
            |engine| engine.compact(&engine.open_keyspace("rows").unwrap()).unwrap(),
            |engine| engine.drop_keyspace("rows").unwrap(),
        ];
        for release in releases {
            let (dir, _) = unflushed();
            let synced = dir.path().join("synced");
            let stale = files::read_start(&synced, 512).unwrap().unwrap();
            release(&open(dir.path()).unwrap());
            replace_first_journal(dir.path());
            files::write_start(&files::open_or_create(&synced).unwrap(), &stale).unwrap();
            open(dir.path()).unwrap();
        }
    }

    #[test]
    fn a_journal_is_missed_although_its_keyspace_was_merged_after_the_last_sync() {
        let dir = tempfile::tempdir().unwrap();
        let engine = open(dir.path()).unwrap();
        let [quiet, busy] = ["quiet", "busy"].map(|name| engine.open_keyspace(name).unwrap());
        let put = |space: &crate::Keyspace| {
            let mut batch = Batch::new();
            batch.put(space, "key", vec![7; 200_000]);
            engine.commit(batch, Durability::Synced).unwrap();
        };
        put(&quiet);
        engine.compact(&quiet).unwrap();
        put(&quiet);
        while numbers(dir.path()).unwrap().len() < 2 {
            put(&busy);
        }
        engine.compact(&busy).unwrap();
        engine.spaces()[&quiet.id()].tree.major_compact(u64::MAX, 0).unwrap();
        drop(engine);
        files::remove(&path_of(dir.path(), 0)).unwrap();
        assert!(matches!(open(dir.path()), Err(KvError::LostCommits { .. })));
    }
}
