//! Gives up a merge or a rewrite whose room something else has taken, and keeps the store open.
//!
//! Waiting for `ENOSPC` would be too late: the journal would meet it at the same moment, and that closes the store. So the
//! work watches the free space as it writes. The only hook within lsm-tree's merges is a compaction filter.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use fjall::AbstractTree as _;
use lsm_tree::TableId;
use lsm_tree::compaction::filter::Context;
use lsm_tree::compaction::{CompactionFilter, Factory, ItemAccessor, Verdict};

use super::background::Background;
use super::error::fjall_error;
use super::layout::Layout;
use super::reclaim::owns_merges;
use super::room::Claim;
use super::table_files::{manifest_number, numbered};
use super::upkeep::now;
use crate::{KvError, files};

const CHECK_EVERY_BYTES: usize = 256 << 10;
/// A filter is not shown tombstones. Only the time between two rows tells that many were written.
const CHECK_INTERVAL: Duration = Duration::from_millis(1);

thread_local! {
    /// Only merges that this thread runs through [`RoomWatch::during`] are watched. An error on fjall's thread is fatal.
    static WATCH: RefCell<Option<RoomWatch>> = const { RefCell::new(None) };
}

/// Fails the work that it watches once the disk is down to a floor. The default never does.
#[derive(Default)]
pub(super) struct RoomWatch {
    path: PathBuf,
    floor_bytes: u64,
    unchecked_bytes: usize,
    checked_at: Option<Instant>,
}

impl RoomWatch {
    pub(super) fn new(store: &Background, claim: &Claim) -> RoomWatch {
        let floor_bytes = if claim.is_tiny() { 0 } else { store.room().vital_bytes() };
        RoomWatch { path: store.path.clone(), floor_bytes, ..RoomWatch::default() }
    }

    /// Call this before each row is written.
    pub(super) fn admit(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        self.unchecked_bytes += key.len() + value.len();
        let is_stale = || self.checked_at.is_none_or(|at| now() - at >= CHECK_INTERVAL);
        if self.floor_bytes > 0 && (self.unchecked_bytes >= CHECK_EVERY_BYTES || is_stale()) {
            self.unchecked_bytes = 0;
            if files::free_bytes(&self.path).is_ok_and(|free| free < self.floor_bytes) {
                return Err(ErrorKind::StorageFull.into());
            }
            self.checked_at = Some(now());
        }
        Ok(())
    }

    /// Watches one of lsm-tree's merges.
    pub(super) fn during<T>(self, merge: impl FnOnce() -> T) -> T {
        WATCH.set(Some(self));
        let merged = merge();
        WATCH.set(None);
        merged
    }
}

impl CompactionFilter for RoomWatch {
    fn filter_item(&mut self, row: ItemAccessor<'_>, _: &Context) -> lsm_tree::Result<Verdict> {
        self.admit(row.key(), &row.value()?)?;
        Ok(Verdict::Keep)
    }
}

struct Watches;

impl Factory for Watches {
    fn name(&self) -> &'static str {
        "room"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(WATCH.take().unwrap_or_default())
    }
}

/// The hook for each keyspace. Nothing of it is stored.
pub(super) fn watches() -> Arc<dyn Factory> {
    Arc::new(Watches)
}

pub(super) fn is_lack_of_room(error: &lsm_tree::Error) -> bool {
    matches!(error, lsm_tree::Error::Io(e) if matches!(e.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded))
}

/// A change of a keyspace's tables. No other thread replaces tables while this exists.
pub(super) struct Attempt<'a> {
    store: &'a Background,
    space: &'a fjall::Keyspace,
    first_new: TableId,
    _compactions: MutexGuard<'a, ()>,
}

impl<'a> Attempt<'a> {
    /// None if fjall's own thread may merge, since its output could not be told from leftovers.
    pub(super) fn begin(store: &'a Background, space: &'a fjall::Keyspace) -> Option<Attempt<'a>> {
        let compactions = store.exclude_compactions();
        let first_new = space.tree.next_table_id();
        let attempt = Attempt { store, space, first_new, _compactions: compactions };
        owns_merges(space, &Layout::of(&space.tree)).then_some(attempt)
    }

    /// Returns whether the change was made. If it lacked room, its files are deleted. The caller must not hold the flush lock.
    pub(super) fn end(self, doing: &'static str, outcome: lsm_tree::Result<()>) -> Result<bool, KvError> {
        let Err(error) = outcome else { return Ok(true) };
        let tree = &self.space.tree;
        // The output of a running flush is in no manifest either.
        let _flushes = tree.get_flush_lock();
        // If only the last sync failed, the disk has a manifest that lists the new tables.
        let is_unlisted = manifest_number(&self.store.path, self.space.id())
            .is_some_and(|stored| stored <= tree.current_version().id());
        let layout = Layout::of(tree);
        if !(is_lack_of_room(&error) && is_unlisted && owns_merges(self.space, &layout)) {
            return Err(fjall_error(doing, error.into()));
        }
        for (id, path) in numbered(&tree.tree_config().path.join("tables"))?.range(self.first_new..) {
            if layout.tables().all(|table| table.id() != *id) {
                // Cached descriptors would keep the space.
                files::cut(path, 0).and(files::remove(path)).map_err(|e| KvError::io(doing, e))?;
            }
        }
        tracing::warn!(
            path = %self.store.path.display(),
            "the index ran out of room to {doing}, and will try again; free some space on this disk"
        );
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use lsm_tree::compaction::PullDown;

    use super::*;
    use crate::Options;
    use crate::fjall::recover::{create_options, open_database};

    #[test]
    fn a_merge_of_many_tombstones_and_few_rows_is_watched() {
        let dir = tempfile::tempdir().unwrap();
        let db = open_database(dir.path(), &Options::default()).unwrap();
        let space = db.keyspace("rows", create_options).unwrap();
        for key in 0..200_000_u32 {
            match key % 1000 {
                0 => space.tree.insert(key.to_be_bytes(), "", db.supervisor.seqno.next()),
                _ => space.tree.remove(key.to_be_bytes(), db.supervisor.seqno.next()),
            };
        }
        space.tree.rotate_memtable();
        space.tree.flush(&space.tree.get_flush_lock(), 0).unwrap();
        let path = dir.path().to_owned();
        let watch = RoomWatch { path, floor_bytes: u64::MAX, unchecked_bytes: 0, checked_at: Some(now()) };
        let merged = watch.during(|| space.tree.compact(Arc::new(PullDown(0, 0)), 0));
        assert!(is_lack_of_room(&merged.unwrap_err()));
        let tables = numbered(&space.tree.tree_config().path.join("tables")).unwrap();
        let written = tables.last_key_value().unwrap().1.metadata().unwrap().len();
        assert!(written < space.tree.disk_space() / 2, "{written}");
    }
}
