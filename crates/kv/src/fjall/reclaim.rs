//! Frees the space of deleted rows in one keyspace, a table at a time.
//!
//! Merges are triggered by the size of new tables. Tombstones are tiny, so they would never reach the large rows that they
//! delete. Here the [survey](super::survey) finds tables with many deleted rows, and each is [rewritten](super::rewrite).

use std::collections::BTreeMap;

use fjall::{AbstractTree as _, AnyTree};
use lsm_tree::{Table, TableId};

use super::abandon::{Attempt, RoomWatch, is_lack_of_room};
use super::background::Background;
use super::error::fjall_error;
use super::fold::Fold;
use super::layout::{Layout, first_key, size};
use super::merging::{FIRST_LEVEL_TABLES, only_moves};
use super::rewrite::Rewrite;
use super::room::{Claim, RUNS_MAX, Room};
use super::survey::{DeadBytes, Survey, Tombstones};
use crate::KvError;

const DOING: &str = "free the space of deleted rows";
/// Less is not worth the syncs.
const DEAD_BYTES_MIN: u64 = 64 << 10;
/// Bounds on one rewrite, for which flushes wait. A major compaction makes tables of 64 MB.
const REWRITE_BYTES_MAX: u64 = 96 << 20;
const REWRITE_TABLES_MAX: usize = 64;
/// Copies wait in level zero while there is no room to merge it. It must stay small enough to be merged later, and far from
/// stalling commits.
const LEVEL_ZERO_BYTES_MAX: u64 = 128 << 20;
const LEVEL_ZERO_TABLES_MAX: usize = 200;
const LEVEL_ZERO_RUNS_MAX: usize = 12;

/// A table is rewritten when one in so many of its bytes is dead.
#[derive(Clone, Copy)]
pub(super) struct DeadShare(u64);

impl DeadShare {
    /// Freeing a byte takes about three of writing at most.
    pub(super) const USUAL: DeadShare = DeadShare(4);
    /// For a disk near its reserve, where scattered deletions must free space, too.
    const SMALL: DeadShare = DeadShare(16);

    /// The small share applies only while there is room to merge the copies. They would otherwise fill level zero, and keep out
    /// the rewrites that free more.
    fn of(store: &Background, layout: &Layout) -> DeadShare {
        let (room, level_bytes) = (store.room(), store.budget.table_bytes * u64::from(FIRST_LEVEL_TABLES));
        let merge_bytes = size(layout.level_zero()).max(level_bytes) + level_bytes;
        let can_merge = room.spare_bytes() >= merge_bytes + merge_bytes / 4;
        if room.is_tight() && can_merge { DeadShare::SMALL } else { DeadShare::USUAL }
    }

    pub(super) fn is_worthwhile(self, dead_bytes: u64, bytes: u64) -> bool {
        dead_bytes >= DEAD_BYTES_MIN.max(bytes / self.0)
    }

    /// What the exact count must find. It is more lenient, so that a table near the limit isn't read again and again.
    fn exact_min(self, bytes: u64) -> u64 {
        bytes / (2 * self.0)
    }
}

/// What a step did.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// There is nothing to do for now.
    None,
    /// It read a table.
    Read,
    /// It freed so many bytes.
    Freed(u64),
}

/// Why a table was read and left alone.
enum Deferral {
    /// Too few of its rows are dead. It is read again when the estimate has changed from this one, or a smaller share will do.
    TooAlive { estimate: u64, share: DeadShare },
    /// It is read again when the estimate has changed, or when its live rows fit on the disk.
    NoRoom { estimate: u64, live_bytes: u64 },
    /// It is not read again: the next merge or restart decides.
    Unreadable,
}

/// The state of one keyspace.
#[derive(Default)]
pub(super) struct Reclaimer {
    survey: Survey,
    deferred: BTreeMap<TableId, Deferral>,
    pub(super) fold: Fold,
    /// The latest estimate for the whole keyspace.
    pub(super) dead_bytes: u64,
}

impl Reclaimer {
    /// Takes the newest deletions into account.
    pub(super) fn read_memtable(&mut self, store: &Background, space: &fjall::Keyspace) {
        let visible = store.db.visible_seqno();
        let (layout, memtable) = (Layout::of(&space.tree), space.tree.active_memtable());
        self.survey.follow(&layout, &memtable);
        if let Err(error) = self.survey.read_memtable(&layout, &memtable, visible) {
            report(store, space, error);
        }
    }

    /// The bytes of tables that would be worth a rewrite once the memtable's tombstones are flushed.
    pub(super) fn awaiting_flush(&self, store: &Background, space: &fjall::Keyspace) -> u64 {
        let layout = Layout::of(&space.tree);
        let share = DeadShare::of(store, &layout);
        let flushed = self.survey.dead_bytes(&layout, Tombstones::Flushed);
        let all = self.survey.dead_bytes(&layout, Tombstones::All);
        let unflushed = |table: &Table| {
            let dead =
                all.get(&table.id()).copied().filter(|dead| share.is_worthwhile(*dead, size([table])))?;
            Some(dead.saturating_sub(flushed.get(&table.id()).copied().unwrap_or_default()))
        };
        layout.tables().filter_map(unflushed).sum()
    }

    /// Reads or rewrites one table. One that can't be read is reported and skipped: the store works without this.
    pub(super) fn step(&mut self, store: &Background, space: &fjall::Keyspace) -> Result<Progress, KvError> {
        let layout = Layout::of(&space.tree);
        self.survey.follow(&layout, &space.tree.active_memtable());
        let dead = self.survey.dead_bytes(&layout, Tombstones::Flushed);
        self.dead_bytes = self.survey.dead_bytes(&layout, Tombstones::All).values().sum();
        self.deferred.retain(|id, why| {
            dead.contains_key(id)
                || matches!(why, Deferral::Unreadable) && layout.tables().any(|table| table.id() == *id)
        });
        let (room, share) = (store.room(), DeadShare::of(store, &layout));
        // Commits don't wait for a starved merge, and rewrites make room for it.
        let runs_max = if store.budget.is_starved(space) { RUNS_MAX } else { LEVEL_ZERO_RUNS_MAX };
        let has_run = space.tree.l0_run_count() < runs_max;
        let fits = |live_bytes| (has_run || live_bytes == 0) && fits(&layout, room, live_bytes);
        let Some((id, rewrite, estimate)) =
            self.choose(&layout, &dead, share, fits).filter(|_| fits(0) && owns_merges(space, &layout))
        else {
            let has_read = self.survey.read_next_table(&layout).unwrap_or_else(|error| {
                report(store, space, error);
                true
            });
            return Ok(if has_read { Progress::Read } else { Progress::None });
        };
        let counted = rewrite.count_bytes(&layout);
        let claim = counted
            .as_ref()
            .ok()
            .filter(|(live, _)| fits(*live))
            .and_then(|(live, _)| room.claim(live + live / 8));
        let too_alive = Deferral::TooAlive { estimate, share };
        let deferral = match (counted, claim) {
            (Ok((live_bytes, bytes)), _) if bytes - live_bytes < share.exact_min(bytes) => too_alive,
            (Ok((live_bytes, _)), None) => Deferral::NoRoom { estimate, live_bytes },
            (Ok((live_bytes, _)), Some(claim)) => {
                match replace(store, space, &rewrite, live_bytes, &claim)? {
                    Ok(progress) => {
                        if matches!(progress, Progress::Freed(_)) {
                            self.survey.forget(&rewrite.tables);
                        }
                        return Ok(progress);
                    }
                    Err(error) => failed(store, space, error, too_alive),
                }
            }
            (Err(error), _) => failed(store, space, error, too_alive),
        };
        self.deferred.insert(id, deferral);
        Ok(Progress::Read)
    }

    /// The next table to rewrite, with the estimate for all tables within its range. They are taken in key order, so that their
    /// copies are neighbours and cheap to merge.
    fn choose(
        &self,
        layout: &Layout,
        dead: &DeadBytes,
        share: DeadShare,
        fits: impl Fn(u64) -> bool,
    ) -> Option<(TableId, Rewrite, u64)> {
        let dead_in = |table: &Table| dead.get(&table.id()).copied().unwrap_or_default();
        let mut tables: Vec<&Table> =
            layout.tables().filter(|table| share.is_worthwhile(dead_in(table), size([*table]))).collect();
        tables.sort_by_key(|table| first_key(table).to_vec());
        tables.into_iter().find_map(|table| {
            let rewrite = Rewrite::of(layout, table);
            let (estimate, bytes) = (rewrite.tables.iter().map(dead_in).sum::<u64>(), size(&rewrite.tables));
            let has_changed = |before: u64| estimate.abs_diff(before) > share.exact_min(bytes) / 2;
            let is_due = match self.deferred.get(&table.id()) {
                None => true,
                Some(Deferral::TooAlive { estimate, share: before }) => {
                    has_changed(*estimate) || share.0 > before.0
                }
                Some(Deferral::NoRoom { estimate, live_bytes }) => {
                    has_changed(*estimate) || fits(*live_bytes)
                }
                Some(Deferral::Unreadable) => false,
            };
            let is_bounded = bytes <= REWRITE_BYTES_MAX && rewrite.tables.len() <= REWRITE_TABLES_MAX;
            (is_due && is_bounded && share.is_worthwhile(estimate, bytes)).then_some((
                table.id(),
                rewrite,
                estimate,
            ))
        })
    }
}

/// Whether there is room for a rewrite that keeps so many bytes. Indexes and filters come on top of them.
fn fits(layout: &Layout, room: Room, live_bytes: u64) -> bool {
    if live_bytes == 0 {
        return room.has_floor();
    }
    live_bytes + live_bytes / 8 <= room.spare_bytes()
        && size(layout.level_zero()) + live_bytes <= LEVEL_ZERO_BYTES_MAX.max(room.spare_bytes())
        && layout.level_zero().count() < LEVEL_ZERO_TABLES_MAX
}

/// Whether fjall's own thread neither merges this keyspace nor is about to. Its output could fall within a dropped range.
pub(super) fn owns_merges(space: &fjall::Keyspace, layout: &Layout) -> bool {
    use lsm_tree::compaction::CompactionStrategy as _;
    space.config.compaction_strategy.get_config() == only_moves().get_config()
        && layout.is_safe_from_fjall()
        && matches!(&space.tree, AnyTree::Standard(tree) if !tree.is_compacting())
}

/// Replaces the tables, unless the tree has changed around them. The inner error has changed nothing; after the outer one, it
/// is unknown what is on disk.
pub(super) fn replace(
    store: &Background,
    space: &fjall::Keyspace,
    rewrite: &Rewrite,
    live_bytes: u64,
    claim: &Claim,
) -> Result<lsm_tree::Result<Progress>, KvError> {
    let tree = &space.tree;
    let Some(attempt) = Attempt::begin(store, space) else { return Ok(Ok(Progress::Read)) };
    let flushes = tree.get_flush_lock();
    let layout = Layout::of(tree);
    if !rewrite.is_current(&layout) || !owns_merges(space, &layout) {
        return Ok(Ok(Progress::Read));
    }
    let added = if live_bytes == 0 {
        Ok(())
    } else {
        store.write_out.grows(space);
        match rewrite.copy(tree, &layout, RoomWatch::new(store, claim)) {
            Err(error) if !is_lack_of_room(&error) => return Ok(Err(error)),
            copied => copied.and_then(|copy| Rewrite::add(tree, copy)),
        }
    };
    let replaced = added.and_then(|()| rewrite.drop_originals(tree));
    drop(flushes);
    if !attempt.end(DOING, replaced)? {
        return Ok(Ok(Progress::None));
    }
    let bytes = size(&rewrite.tables);
    tracing::debug!(keyspace = %space.name(), tables = rewrite.tables.len(), bytes, live_bytes, "rewrote tables");
    Ok(Ok(Progress::Freed(bytes.saturating_sub(live_bytes))))
}

fn failed(
    store: &Background,
    space: &fjall::Keyspace,
    error: lsm_tree::Error,
    otherwise: Deferral,
) -> Deferral {
    if report(store, space, error).is_damage() { Deferral::Unreadable } else { otherwise }
}

pub(super) fn report(store: &Background, space: &fjall::Keyspace, error: lsm_tree::Error) -> KvError {
    let error = store.damage.check(fjall_error(DOING, error.into()));
    tracing::warn!(%error, keyspace = %space.name(), "skipping a table of the index; its deleted rows keep their space");
    error
}
