//! The parts of the store that the merging thread shares with commits.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fjall::{AbstractTree as _, AnyTree};

use super::Ordered;
use super::room::{Budget, Room};
use super::synced::SyncedCommits;
use super::writeout::WriteOut;
use crate::KvError;
use crate::damage::DamageRecord;
use crate::group::GroupSync;

/// An optional flush adds no run to a level zero that has so many: commits stall at 18.
const LEVEL_ZERO_RUNS_MAX: usize = 8;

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

    pub(super) fn may_add_run(tree: &AnyTree) -> bool {
        tree.l0_run_count() < LEVEL_ZERO_RUNS_MAX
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
