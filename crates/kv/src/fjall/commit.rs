//! Applying commits, and making them durable.

use fjall::{AbstractTree as _, PersistMode};

use super::background::Background;
use super::chores::Chores;
use super::error::fjall_error;
use super::memtables::MemtablePolicy;
use super::pack::pack;
use super::synced::SyncedCommits;
use super::{FjallEngine, find};
use crate::batch::Op;
use crate::group::GroupSync;
use crate::{KvError, wait};

/// fjall stalls writers at four sealed memtables, holding our lock; we stop one earlier, outside it.
const SEALED_MEMTABLES_MAX: usize = 3;
/// fjall stalls writers at twenty level-zero runs, holding our lock; we stop earlier, outside it.
const LEVEL_ZERO_RUNS_MAX: usize = 18;

/// Returns once the commit with this number is durable, and recorded as such.
pub(super) fn sync_through(
    db: &fjall::Database,
    synced: &SyncedCommits,
    group: &GroupSync,
    number: u64,
) -> Result<(), KvError> {
    group.sync_through(number, || sync(db, synced))
}

fn sync(db: &fjall::Database, synced: &SyncedCommits) -> Result<(), KvError> {
    let commits = synced.so_far();
    db.persist(PersistMode::SyncData).map_err(|e| fjall_error("sync", e))?;
    synced.keep(&commits);
    Ok(())
}

impl Background {
    /// Records again which of several journals are needed, if flushes and merges have outdated that since the last sync.
    pub(super) fn renew_needs(&self) -> Result<(), KvError> {
        let is_outdated = self.db.journal_count() > 1
            && self.commits.check("sync").is_ok()
            && SyncedCommits::load(&self.path).is_ok_and(|stored| stored.needs != self.synced.so_far().needs);
        if is_outdated { sync(&self.db, &self.synced).inspect_err(|_| self.commits.fail()) } else { Ok(()) }
    }
}

impl FjallEngine {
    /// Applies the sorted batch and returns its number. Nothing is written unless every keyspace exists.
    pub(super) fn apply(&self, mut ops: Vec<Op>, bytes: usize) -> Result<u64, KvError> {
        const DOING: &str = "commit";
        let touched: Vec<u64> = ops.chunk_by(Op::shares_keyspace).map(|ops| ops[0].keyspace().id()).collect();
        self.wait_for_room(&touched)?;
        pack(&mut ops);
        let mut order = self.order_for_write(DOING)?;
        let spaces = self.spaces();
        let journal = order.newest_journal.number();
        let mut writes = fjall::OwnedWriteBatch::with_capacity(self.db.clone(), ops.len())
            .durability(Some(PersistMode::Buffer));
        let mut written = None;
        for op in ops {
            let space = find(&spaces, DOING, op.keyspace())?;
            match op {
                Op::Put { key, value, .. } => writes.insert(space, key, value),
                Op::Delete { key, .. } => writes.remove(space, key),
            }
            written = Some(space);
        }
        writes.commit().map_err(|e| fjall_error(DOING, e)).inspect_err(|_| self.group.fail())?;
        // Nobody else writes while we hold the lock, so the newest row there is of this commit.
        if let Some(sequence) = written.and_then(|space| space.tree.active_memtable().get_highest_seqno()) {
            self.synced.committed(journal, sequence);
        }
        touched.iter().filter_map(|id| spaces.get(id)).for_each(|space| self.synced.unflushed().note(space));
        let number = self.group.applied_one();
        order.unsynced_bytes += bytes as u64;
        if order.unsynced_bytes >= Chores::SYNC_EVERY_BYTES {
            order.unsynced_bytes = 0;
            self.chores.sync_journal();
        }
        order.unplanned_bytes += bytes as u64;
        if order.unplanned_bytes >= MemtablePolicy::PLAN_EVERY_BYTES {
            order.unplanned_bytes = 0;
            self.seal_full_memtables(&spaces, &mut order)?;
        }
        Ok(number)
    }

    pub(super) fn sync_through(&self, number: u64) -> Result<(), KvError> {
        sync_through(&self.db, &self.synced, &self.group, number)
    }

    /// Waits while fjall lags behind, so that the waiting does not happen under our lock and readers go on.
    fn wait_for_room(&self, touched: &[u64]) -> Result<(), KvError> {
        let spaces = self.spaces();
        for space in touched.iter().filter_map(|id| spaces.get(id)) {
            let is_piled_up = || space.tree.l0_run_count() >= LEVEL_ZERO_RUNS_MAX;
            let is_stuck =
                || is_piled_up() && self.damage.get().is_some_and(|damage| damage.stops_compaction);
            self.wait_until("commit", || {
                (space.tree.sealed_memtable_count() < SEALED_MEMTABLES_MAX
                    && (!is_piled_up() || self.budget.is_jammed(space)))
                    || is_stuck()
            })?;
            if is_stuck() {
                return Err(KvError::corruption("commit", "a corrupt table has stopped compaction"));
            }
        }
        Ok(())
    }

    pub(super) fn wait_until(
        &self,
        doing: &'static str,
        is_reached: impl Fn() -> bool,
    ) -> Result<(), KvError> {
        while !is_reached() {
            self.group.check(doing)?;
            // A crashed worker would let us wait for ever; it poisons the store, which this call reports.
            self.db.persist(PersistMode::Buffer).map_err(|e| fjall_error(doing, e))?;
            wait::before_looking_again();
        }
        Ok(())
    }
}
