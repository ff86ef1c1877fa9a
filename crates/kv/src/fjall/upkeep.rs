//! Decides when the merging thread frees space: at full speed while the store is idle, and with a fifth of its time under load.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use fjall::{AbstractTree as _, PersistMode};

use super::background::Background;
use super::error::fjall_error;
use super::reclaim::{Progress, Reclaimer};
use super::retire::JournalRetirement;
use super::shred::Shred;
use crate::{KvError, telemetry};

/// How often to check for deletions.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// The store is idle with at most so many commits between two checks.
pub(super) const IDLE_COMMITS_MAX: u64 = 30;
/// Under load, each step is followed by a pause so many times as long.
const PAUSE_FACTOR: u32 = 4;
/// Under load, keyspaces with smaller rows on average are left to merges, which their tombstones are large enough to trigger.
const LARGE_ROW_BYTES: u64 = 512;
/// Under load, tombstones are flushed early only if that frees so many bytes.
const BUSY_FLUSH_BYTES: u64 = 32 << 20;
/// Between two steps of shredding, which mostly wait for a flush.
const SHRED_PAUSE: Duration = Duration::from_millis(50);
/// The operator is told when an idle store has lacked the space of its dead rows for so many checks.
const STUCK_CHECKS: u64 = 5;

/// The schedule, and the state of each keyspace.
pub(super) struct Upkeep {
    next_step: Instant,
    next_check: Instant,
    /// The number of commits at the last check.
    commits: Option<u64>,
    is_idle: bool,
    /// The idle checks since space was last freed or plentiful.
    stuck_checks: u64,
    reclaimers: BTreeMap<u64, Reclaimer>,
    journals: JournalRetirement,
    shreds: Vec<Shred>,
}

#[expect(clippy::disallowed_methods, reason = "the engine's threads and files are real, in simulations too")]
pub(super) fn now() -> Instant {
    Instant::now()
}

impl Upkeep {
    pub(super) fn new() -> Upkeep {
        Upkeep {
            next_step: now(),
            next_check: now(),
            commits: None,
            is_idle: false,
            stuck_checks: 0,
            reclaimers: BTreeMap::new(),
            journals: JournalRetirement::new(),
            shreds: Vec::new(),
        }
    }

    /// The time until the next step.
    pub(super) fn due_in(&self) -> Duration {
        self.next_step.saturating_duration_since(now())
    }

    /// Does a bounded piece of work, so that merges don't wait long.
    pub(super) fn step(&mut self, store: &Background) -> Result<(), KvError> {
        let begun = now();
        if store.commits.check("free space").is_err() {
            self.next_step = begun + CHECK_INTERVAL;
            return Ok(());
        }
        let is_check = begun >= self.next_check;
        if is_check {
            self.next_check = begun + CHECK_INTERVAL;
            // Otherwise only the next commit would notice that fjall's own thread has failed.
            store.db.persist(PersistMode::Buffer).map_err(|e| fjall_error("flush", e))?;
            let commits = store.commits.applied();
            self.is_idle =
                self.commits.replace(commits).is_some_and(|before| commits - before <= IDLE_COMMITS_MAX);
            store.delete_replaced_tables()?;
            telemetry::waiting_journals(&store.path, store.db.journal_count().saturating_sub(1));
        }
        let spaces: Vec<_> = store.callers_spaces().collect();
        self.reclaimers.retain(|id, _| spaces.iter().any(|space| space.id() == *id));
        let (mut has_worked, mut freed_bytes) = (false, 0);
        // Deletions must give space back before they have used up the reserve.
        let room = store.room();
        let is_tight = room.is_tight();
        for space in &spaces {
            let is_starved = store.budget.is_starved(space);
            let is_eager = self.is_idle || is_tight || is_starved;
            if !is_eager && !has_large_rows(space) {
                continue;
            }
            let reclaimer = self.reclaimers.entry(space.id()).or_default();
            if is_check {
                if is_starved || (self.is_idle && is_tight) {
                    freed_bytes += reclaimer.fold.step(store, space)?;
                }
                reclaimer.read_memtable(store, space);
                let awaiting_flush = reclaimer.awaiting_flush(store, space);
                if awaiting_flush >= BUSY_FLUSH_BYTES || (is_eager && awaiting_flush > 0) {
                    store.flush(space.id(), awaiting_flush)?;
                }
            }
            let progress = reclaimer.step(store, space)?;
            if let Progress::Freed(bytes) = progress {
                freed_bytes += bytes;
            }
            has_worked |= progress != Progress::None;
        }
        self.journals.freed(freed_bytes);
        telemetry::reclaimed(freed_bytes);
        let dead_bytes: u64 = self.reclaimers.values().map(|reclaimer| reclaimer.dead_bytes).sum();
        telemetry::dead_bytes(&store.path, dead_bytes);
        if freed_bytes > 0 || !room.misses(dead_bytes) {
            self.stuck_checks = 0;
        } else if is_check && self.is_idle && !has_worked {
            self.count_stuck(store, dead_bytes);
        }
        // In a corrupt store, the journals may have the only sound copy of a row.
        if is_check && self.is_idle && !has_worked && store.damage.get().is_none() {
            self.journals.step(store, begun)?;
        }
        let pause = if self.is_idle { Duration::ZERO } else { (now() - begun) * PAUSE_FACTOR };
        self.next_step = if has_worked { now() + pause } else { self.next_check.max(now() + pause) };
        self.shred(store)
    }

    /// Takes a step for each request. Somebody waits for them, so they get up to half of the time under load.
    fn shred(&mut self, store: &Background) -> Result<(), KvError> {
        let begun = now();
        self.shreds.append(&mut store.shreds.lock().unwrap_or_else(PoisonError::into_inner));
        for mut shred in std::mem::take(&mut self.shreds) {
            if shred.step(store)? {
                self.shreds.push(shred);
            }
        }
        if !self.shreds.is_empty() {
            let pause = if self.is_idle { SHRED_PAUSE } else { SHRED_PAUSE.max(now() - begun) };
            self.next_step = now() + pause;
        }
        Ok(())
    }

    fn count_stuck(&mut self, store: &Background, dead_bytes: u64) {
        self.stuck_checks += 1;
        if self.stuck_checks == STUCK_CHECKS {
            tracing::warn!(
                path = %store.path.display(),
                dead_bytes,
                "the index can't free its deleted rows, because they are scattered and there is no room to copy the others; \
                 add space to this disk, or delete whole buckets or prefixes"
            );
        }
    }
}

fn has_large_rows(space: &fjall::Keyspace) -> bool {
    let version = space.tree.current_version();
    let rows = version.iter_tables().map(|table| table.metadata.item_count - table.tombstone_count());
    space.tree.disk_space() >= LARGE_ROW_BYTES * rows.sum::<u64>()
}
