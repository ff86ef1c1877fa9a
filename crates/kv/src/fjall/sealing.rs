//! Handing memtables over to be written out as tables.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use fjall::AbstractTree as _;

use super::background::Background;
use super::commit::sync_through;
use super::error::fjall_error;
use super::retire::FULL_BYTES;
use super::room::RUNS_MAX;
use super::writeout::WriteOut;
use super::{FjallEngine, Ordered, Spaces};
use crate::KvError;

/// A row of the adapter's own keyspace that is written only to have something to flush.
const TICK: &str = "tick";

/// For each keyspace, the highest sequence number that was handed over. It rises before the memtable is sealed, which
/// [scans](super::scan) rely on.
#[derive(Clone)]
pub(super) struct HandedOver(Arc<RwLock<BTreeMap<u64, u64>>>);

impl HandedOver {
    /// What a store that was just opened has in its tables, and in memtables on their way there.
    pub(super) fn recovered<'a>(spaces: impl Iterator<Item = &'a fjall::Keyspace>) -> HandedOver {
        let highest = spaces.filter_map(|space| Some((space.id(), space.tree.get_highest_seqno()?)));
        HandedOver(Arc::new(RwLock::new(highest.collect())))
    }

    pub(super) fn get(&self, keyspace: u64) -> Option<u64> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(&keyspace).copied()
    }

    fn insert(&self, keyspace: u64, highest: u64) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(keyspace, highest);
    }
}

impl FjallEngine {
    /// Seals the memtables that are to be written out now. Without room, their rows stay in memory and in the journal.
    pub(super) fn seal_full_memtables(&self, spaces: &Spaces, order: &mut Ordered) -> Result<(), KvError> {
        // Our own rows, too: a journal stays until all that it has is written out.
        let all: BTreeMap<u64, &fjall::Keyspace> = spaces
            .values()
            .chain([&self.home])
            .filter(|space| !self.budget.is_jammed(space) && space.tree.l0_run_count() < RUNS_MAX)
            .map(|space| (space.id(), space))
            .collect();
        let room = || self.budget.room(spaces.values());
        let sealed_journals = self.db.journal_count().saturating_sub(1);
        if order.pile.is_too_high(sealed_journals, || room().is_tight()) && room().fits_memtables() {
            return all.values().try_for_each(|space| self.free_journals(space, order));
        }
        let sizes: Vec<_> =
            all.iter().map(|(id, space)| (*id, space.tree.active_memtable().size())).collect();
        let full = self.budget.memtables.plan(&sizes);
        if full.is_empty() || room().spare_bytes() == 0 {
            return Ok(());
        }
        full.iter().filter_map(|id| all.get(id)).try_for_each(|space| self.seal(space, order))
    }

    /// Sees to it that no journal has to wait for this keyspace.
    fn free_journals(&self, space: &fjall::Keyspace, order: &mut Ordered) -> Result<(), KvError> {
        if holds_journals(space, order)? { self.seal(space, order) } else { Ok(()) }
    }

    /// Hands the memtable over to be written out, after the journal behind it is durable. Does nothing if it is empty.
    pub(super) fn seal(&self, space: &fjall::Keyspace, order: &mut Ordered) -> Result<(), KvError> {
        self.sync_through(self.group.applied())?;
        let memtable = space.tree.active_memtable();
        // An empty one stays in use, and one that was handed over twice would never be freed.
        if !memtable.is_empty() {
            self.chores.free(memtable);
        }
        hand_over(space, order, &self.write_out)?;
        self.merging.grows(space);
        Ok(())
    }

    /// Lets fjall notice that old views are closed. Sealing any memtable that is not empty does it.
    pub(super) fn advance_collection(&self, order: &mut Ordered) -> Result<(), KvError> {
        self.home.insert(TICK, "").map_err(|e| fjall_error("compact", e))?;
        self.seal(&self.home, order)
    }
}

impl Background {
    /// Flushes whatever keeps full journals from being deleted.
    pub(super) fn free_journals(&self) -> Result<(), KvError> {
        let mut order = self.order("free journals")?;
        for space in self.spaces().iter().filter(|space| self.may_add_run(space, FULL_BYTES)) {
            if space.tree.sealed_memtable_count() == 0 && holds_journals(space, &order)? {
                self.seal(space, &mut order)?;
            }
        }
        // fjall looks for journals to delete only around a flush.
        self.seal_tick(&mut order)
    }

    /// Flushes the memtable of the keyspace with this id to free so many bytes, if the disk and its level zero have room.
    pub(super) fn flush(&self, id: u64, freed_bytes: u64) -> Result<(), KvError> {
        let mut order = self.order("flush")?;
        let Some(space) = self.callers_spaces().find(|space| space.id() == id) else { return Ok(()) };
        let has_room = self.room().fits_memtables() && self.may_add_run(&space, freed_bytes);
        if has_room && space.tree.sealed_memtable_count() == 0 {
            self.seal(&space, &mut order)
        } else {
            Ok(())
        }
    }

    /// Has fjall delete the files of replaced tables that no view needs. By itself it does that at the next flush, which an idle
    /// store never has.
    pub(super) fn delete_replaced_tables(&self) -> Result<(), KvError> {
        let has_replaced = self.callers_spaces().any(|space| space.tree.version_free_list_len() > 0);
        if has_replaced && self.room().has_floor() { self.tick() } else { Ok(()) }
    }

    /// Causes the smallest possible flush.
    pub(super) fn tick(&self) -> Result<(), KvError> {
        self.seal_tick(&mut *self.order("flush")?)
    }

    fn seal_tick(&self, order: &mut Ordered) -> Result<(), KvError> {
        // With flushes piling up, the insert would wait for them, and commits with it.
        if self.home.tree.sealed_memtable_count() > 0 || self.budget.is_jammed(&self.home) {
            return Ok(());
        }
        self.home.insert(TICK, "").map_err(|e| fjall_error("flush", e))?;
        self.seal(&self.home, order)
    }

    fn seal(&self, space: &fjall::Keyspace, order: &mut Ordered) -> Result<(), KvError> {
        sync_through(&self.db, &self.synced, &self.commits, self.commits.applied())?;
        hand_over(space, order, &self.write_out)
    }
}

/// Queues the memtable for a flush. The journal behind it must be durable.
fn hand_over(space: &fjall::Keyspace, order: &mut Ordered, write_out: &WriteOut) -> Result<(), KvError> {
    if let Some(highest) = space.tree.active_memtable().get_highest_seqno() {
        order.handed_over.insert(space.id(), highest);
    }
    write_out.grows(space);
    space.rotate_memtable().map(drop).map_err(|e| fjall_error("seal a memtable", e))
}

/// Whether journals may wait for this keyspace. If so, its memtable is not empty on return, and sealing it releases them.
///
/// fjall deletes a journal when the keyspace's tables reach the highest sequence number that the keyspace has in it. But
/// merging drops deletions, and with them the highest numbers: then the tables never reach it, unless something else is
/// written. Where nothing is, the deletion of a key that is not there will do. It changes nothing for readers.
fn holds_journals(space: &fjall::Keyspace, order: &Ordered) -> Result<bool, KvError> {
    let tree = &space.tree;
    if !tree.active_memtable().is_empty() {
        return Ok(true);
    }
    // No table at all is less than any number.
    let is_merged_away = tree.sealed_memtable_count() == 0
        && tree.get_highest_persisted_seqno() < order.handed_over.get(space.id());
    if is_merged_away {
        delete_nothing(space).map_err(|e| fjall_error("free journals", e))?;
    }
    Ok(is_merged_away)
}

/// Deletes a key that is not there. The caller holds the lock that orders commits.
fn delete_nothing(space: &fjall::Keyspace) -> fjall::Result<()> {
    let mut key = 0_u64;
    while space.contains_key(key.to_be_bytes())? {
        key += 1;
    }
    space.remove(key.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Batch, Direction, Durability, Engine as _, KeyRange, Options};

    #[test]
    fn a_keyspace_whose_deletions_were_merged_away_lets_its_journals_go() {
        let dir = tempfile::tempdir().unwrap();
        let engine = FjallEngine::open(dir.path(), &Options::default()).unwrap();
        let rows = engine.open_keyspace("rows").unwrap();
        // The first key that a mark would take is the caller's.
        let kept = 0_u64.to_be_bytes().to_vec();
        for (key, is_kept) in [(kept.clone(), true), (b"deleted".to_vec(), false)] {
            let mut batch = Batch::new();
            if is_kept {
                batch.put(&rows, key, "value");
            } else {
                batch.delete(&rows, key);
            }
            engine.commit(batch, Durability::Buffered).unwrap();
        }
        engine.compact(&rows).unwrap();
        let spaces = engine.spaces();
        let space = &spaces[&rows.id()];
        let in_tables = || space.tree.get_highest_persisted_seqno();
        let mut order = engine.order();
        let in_journal = order.handed_over.get(rows.id());
        assert!(in_tables() < in_journal, "fjall no longer forgets what it has merged away");
        engine.free_journals(space, &mut order).unwrap();
        engine.wait_until("wait for a table", || space.tree.sealed_memtable_count() == 0).unwrap();
        assert!(in_tables() >= in_journal);
        // Once is enough.
        let tables = space.tree.next_table_id();
        engine.free_journals(space, &mut order).unwrap();
        assert!(space.tree.active_memtable().is_empty() && space.tree.next_table_id() == tables);
        drop(order);
        let view = engine.view().unwrap();
        let seen: Result<Vec<_>, _> =
            view.range(&rows, KeyRange::all(), Direction::Forward).unwrap().collect();
        assert_eq!(seen.unwrap(), [(kept.into(), "value".into())], "the mark shows");
    }
}
