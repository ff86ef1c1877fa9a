//! A background thread that merges tables.
//!
//! fjall merges on the threads that flush memtables. With a single thread, a merge of several seconds delays flushes until
//! writers stall. With several, the first one is reserved for flushes: it puts every merge back into the queue and takes it out
//! again at once, so it spins while the others are busy. So fjall gets one thread and a [strategy](only_moves) under which it
//! never merges, and this thread merges instead.
//!
//! Between merges it also [frees the space of deleted rows](super::upkeep).

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fjall::AbstractTree as _;
use fjall::compaction::Leveled;

use super::abandon::{Attempt, RoomWatch};
use super::background::Background;
use super::error::fjall_error;
use super::layout::Layout;
use super::shred::Shred;
use super::upkeep::Upkeep;
use super::worker::Worker;
use crate::{KvError, wait};

/// The first level holds four tables of this size, each further one ten times as many. A flush adds a few megabytes and
/// rewrites the first level, so that level must stay small. Small disks have smaller tables.
pub(super) const TABLE_BYTES: u64 = 16 * 1024 * 1024;
/// Also the number of tables at which level zero is merged.
pub(super) const FIRST_LEVEL_TABLES: u8 = 4;

/// The strategy for fjall's own thread: it only moves tables to another level, which rewrites nothing.
pub(super) fn only_moves() -> Arc<Leveled> {
    Arc::new(Leveled::default().with_l0_threshold(u8::MAX))
}

fn strategy(table_bytes: u64) -> Arc<Leveled> {
    Arc::new(Leveled::default().with_table_target_size(table_bytes).with_l0_threshold(FIRST_LEVEL_TABLES))
}

/// The thread. It hears of every keyspace whose memtable is being flushed.
pub(super) struct Merging {
    worker: Worker<fjall::Keyspace>,
    compactions: Arc<Mutex<()>>,
    shreds: Arc<Mutex<Vec<Shred>>>,
}

impl Merging {
    /// Starts the thread. It ends when a merge meets a corrupt table. One that runs out of room is tried again; after any
    /// other failure, the store takes no more commits.
    pub(super) fn start(store: Background) -> Result<Merging, KvError> {
        let (commits, compactions) = (Arc::clone(&store.commits), Arc::clone(&store.compactions));
        let shreds = Arc::clone(&store.shreds);
        let work =
            move |growing: &_| run(&store, growing).or_else(|error| store.damage.end_compaction(error));
        Ok(Merging { worker: Worker::start("kv-merging", commits, work)?, compactions, shreds })
    }

    /// A memtable of this keyspace is being flushed.
    pub(super) fn grows(&self, space: &fjall::Keyspace) {
        self.worker.send(space.clone());
    }

    /// Hands a request over, which the next step of upkeep takes.
    pub(super) fn shred(&self, shred: Shred) {
        self.shreds.lock().unwrap_or_else(PoisonError::into_inner).push(shred);
    }

    /// Must be held by any other thread that replaces tables: a rewrite drops whatever lies within its range.
    pub(super) fn exclude_rewrites(&self) -> MutexGuard<'_, ()> {
        self.compactions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs until the sender is dropped.
fn run(store: &Background, growing: &Receiver<fjall::Keyspace>) -> Result<(), KvError> {
    let mut unsettled = BTreeMap::new();
    let mut upkeep = Upkeep::new();
    loop {
        match growing.recv_timeout(if unsettled.is_empty() { upkeep.due_in() } else { Duration::ZERO }) {
            Ok(space) => drop(unsettled.insert(space.id(), space)),
            Err(RecvTimeoutError::Disconnected) => return store.renew_needs(),
            Err(RecvTimeoutError::Timeout) => {
                if upkeep.due_in().is_zero() {
                    // If the room is back, upkeep need not work around them.
                    let starved = store.callers_spaces().filter(|space| store.budget.is_starved(space));
                    unsettled.extend(starved.map(|space| (space.id(), space)));
                }
                let mut has_merged = false;
                for (id, space) in std::mem::take(&mut unsettled) {
                    let is_growing = space.tree.sealed_memtable_count() > 0;
                    let merged = merge(store, &space)?;
                    if merged {
                        store.renew_needs()?;
                    }
                    has_merged |= merged;
                    if is_growing || merged {
                        unsettled.insert(id, space);
                    }
                }
                if upkeep.due_in().is_zero() {
                    upkeep.step(store)?;
                    store.renew_needs()?;
                    // It may have added tables, or made room for a merge that was put off.
                    unsettled.extend(store.spaces().into_iter().map(|space| (space.id(), space)));
                } else if !has_merged && !unsettled.is_empty() {
                    wait::before_looking_again();
                }
            }
        }
    }
}

/// Merges some tables of the keyspace if it has too many and the disk has room. Returns whether its tables changed.
fn merge(store: &Background, space: &fjall::Keyspace) -> Result<bool, KvError> {
    const DOING: &str = "merge tables";
    let before = space.tree.current_version().id();
    let input_bytes = Layout::of(&space.tree).next_merge_bytes(store.budget.table_bytes);
    // Indexes and filters come on top of the rows.
    let claim = store.room().claim(input_bytes + input_bytes / 8);
    store.budget.set_starved(space, claim.is_none());
    let Some(claim) = claim else { return Ok(false) };
    let collectable = store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
    let compact = || space.tree.compact(strategy(store.budget.table_bytes), collectable);
    match Attempt::begin(store, space) {
        Some(attempt) => {
            let is_done = attempt.end(DOING, RoomWatch::new(store, &claim).during(compact))?;
            store.budget.set_starved(space, !is_done);
        }
        None => compact().map_err(|error| fjall_error(DOING, error.into()))?,
    }
    Ok(space.tree.current_version().id() != before)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::Options;
    use crate::fjall::layout::size;
    use crate::fjall::recover::{create_options, open_database};

    #[test]
    fn no_merge_takes_more_space_than_predicted() {
        let dir = tempfile::tempdir().unwrap();
        let db = open_database(dir.path(), &Options::default()).unwrap();
        let space = db.keyspace("rows", create_options).unwrap();
        let value = Bytes::from(vec![7; 256 << 10]);
        let mut predictions = Vec::new();
        for flush in 0..24_u32 {
            for key in (0..32).map(|row| (32 * flush + row).wrapping_mul(0x9e37_79b9)) {
                // Past the journal, which would only take time.
                space.tree.insert(key.to_be_bytes(), value.clone(), db.supervisor.seqno.next());
            }
            space.tree.rotate_memtable();
            space.tree.flush(&space.tree.get_flush_lock(), 0).unwrap();
            loop {
                let (version, first_new) = (space.tree.current_version().id(), space.tree.next_table_id());
                let predicted = Layout::of(&space.tree).next_merge_bytes(TABLE_BYTES);
                space.tree.compact(strategy(TABLE_BYTES), db.seqno()).unwrap();
                let written = size(Layout::of(&space.tree).tables().filter(|table| table.id() >= first_new));
                assert!(written <= predicted + predicted / 100, "flush {flush}: {written} > {predicted}");
                predictions.push(predicted);
                if space.tree.current_version().id() == version {
                    break;
                }
            }
        }
        let largest = predictions.into_iter().max().unwrap();
        assert!(largest < space.tree.disk_space(), "the prediction is useless: {largest}");
    }
}
