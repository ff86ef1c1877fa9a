//! The parts of the store that the merging thread shares with commits.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fjall::AbstractTree as _;

use super::Ordered;
use super::layout::{Layout, size};
use super::room::{Budget, RUNS_MAX, Room};
use super::shred::Shred;
use super::synced::SyncedCommits;
use super::writeout::WriteOut;
use crate::KvError;
use crate::damage::DamageRecord;
use crate::group::GroupSync;

/// An optional flush adds no run to a level zero that has so many: commits stall at 18.
pub(super) const OPTIONAL_RUNS_MAX: usize = 8;

/// The merging thread's handle to the store.
pub(super) struct Background {
    pub(super) db: fjall::Database,
    pub(super) path: PathBuf,
    pub(super) budget: Arc<Budget>,
    pub(super) home: fjall::Keyspace,
    pub(super) order: Arc<Mutex<Ordered>>,
    pub(super) commits: Arc<GroupSync>,
    pub(super) synced: Arc<SyncedCommits>,
    pub(super) write_out: Arc<WriteOut>,
    pub(super) damage: Arc<DamageRecord>,
    /// Held during a major compaction and during a rewrite.
    pub(super) compactions: Arc<Mutex<()>>,
    /// The requests that upkeep has yet to take.
    pub(super) shreds: Arc<Mutex<Vec<Shred>>>,
}

impl Background {
    /// All keyspaces, including the adapter's own.
    pub(super) fn spaces(&self) -> Vec<fjall::Keyspace> {
        self.db
            .supervisor
            .keyspaces
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .values()
            .cloned()
            .collect()
    }

    /// The keyspaces of callers.
    pub(super) fn callers_spaces(&self) -> impl Iterator<Item = fjall::Keyspace> {
        self.spaces().into_iter().filter(|space| space.id() != self.home.id())
    }

    pub(super) fn room(&self) -> Room {
        self.budget.room(&self.spaces())
    }

    /// Whether level zero has a run to spare for a flush that frees so many bytes.
    ///
    /// While the merge lacks room, such flushes are the only way to get some. Each must free its share of what a
    /// [fold](super::fold) needs, so that the fold fits before the runs are used up.
    pub(super) fn may_add_run(&self, space: &fjall::Keyspace, freed_bytes: u64) -> bool {
        let runs = space.tree.l0_run_count();
        // The rewrites after a flush add a run, too.
        let flushes_left = RUNS_MAX.saturating_sub(runs) as u64 / 2;
        runs < OPTIONAL_RUNS_MAX
            || self.budget.is_starved(space)
                && 2 * freed_bytes * flushes_left > size(Layout::of(&space.tree).level_zero())
    }

    pub(super) fn exclude_compactions(&self) -> MutexGuard<'_, ()> {
        self.compactions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The lock that orders commits. It must not be taken with a flush lock held: its holder may wait for a flush.
    pub(super) fn order(&self, doing: &'static str) -> Result<MutexGuard<'_, Ordered>, KvError> {
        self.commits.check(doing)?;
        let mut order = self.order.lock().unwrap_or_else(PoisonError::into_inner);
        order.lease.renew(&self.db, &self.home)?;
        Ok(order)
    }
}
