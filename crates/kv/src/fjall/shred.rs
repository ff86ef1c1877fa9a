//! Removes deleted values from all files, however few they are. The merging thread takes a step between two merges.
//!
//! A tombstone stays for as long as any table has an older row of its key. So once the journals are flushed, the tombstones lead
//! to every table that holds a deleted value, and no other table is rewritten.

use std::ops::Bound;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use fjall::AbstractTree as _;
use lsm_tree::compaction::PullDown;
use lsm_tree::merge::Merger;
use lsm_tree::table::filter::standard_bloom::Builder as Bloom;
use lsm_tree::{SeqNo, Slice, Table, TableId};

use super::abandon::{Attempt, RoomWatch};
use super::background::{Background, OPTIONAL_RUNS_MAX};
use super::error::fjall_error;
use super::layout::{Layout, size};
use super::reclaim::{Progress, replace};
use super::rewrite::Rewrite;
use super::table_files::{DIRECTORY, keyspaces, numbered};
use super::upkeep::now;
use super::{examine, retire};
use crate::{KeyRange, KvError, ShredState, files};

const DOING: &str = "remove deleted rows";
/// How long it may wait for the same thing.
const PATIENCE: Duration = Duration::from_secs(30);
/// Bounds the time for which a search holds up merges.
const ROWS_PER_STEP: usize = 20_000;
/// Bounds a rewrite, for which flushes wait.
const REWRITE_BYTES_MAX: u64 = 256 << 20;
const NO_ROOM: &str = "the index has no room to rewrite its files; free some space on its disk";
const MERGING: &str = "the index is still merging its files";
const BEING_READ: &str = "a backup or a transfer to another node still reads old files of the index";

/// One request.
pub(super) struct Shred {
    reporter: Weak<Mutex<ShredState>>,
    keyspaces: Vec<u64>,
    keys: KeyRange,
    /// Later deletions don't count, or a busy store would never finish.
    before: SeqNo,
    stage: Stage,
    progressed_at: Instant,
}

enum Stage {
    /// Until this journal is deleted.
    Journals(u64),
    /// Until no view is older than the request. Merges keep what views need.
    Views,
    /// The position in `keyspaces`, and the first key that may still have a deleted value there.
    Tables(usize, Bound<Bytes>),
    /// Until the replaced tables below these ids are deleted, by keyspace.
    Files(Vec<(u64, TableId)>),
}

/// What a step did.
enum Step {
    Next(Stage),
    Worked,
    Waits(&'static str),
    Done,
}

/// What a search among the tombstones found.
enum Found {
    /// This table has a deleted value of this key.
    Holder(Slice, Table),
    /// Nothing before this key.
    CleanUpTo(Slice),
    Nothing,
}

impl Shred {
    /// The caller holds the lock that orders commits.
    pub(super) fn new(
        db: &fjall::Database,
        newest_journal: u64,
        keyspaces: Vec<u64>,
        keys: KeyRange,
        reporter: Weak<Mutex<ShredState>>,
    ) -> Shred {
        let (before, stage) = (db.seqno(), Stage::Journals(newest_journal));
        Shred { reporter, keyspaces, keys, before, stage, progressed_at: now() }
    }

    /// Returns whether there is more to do. After an error, it is unknown what is on disk.
    pub(super) fn step(&mut self, store: &Background) -> Result<bool, KvError> {
        let Some(reporter) = self.reporter.upgrade() else { return Ok(false) };
        // In a corrupt store, the journals may have the only sound copy of a row.
        let step = match store.damage.get() {
            Some(_) => Err("the index is corrupt, and must be rebuilt first".to_owned()),
            None => self.work(store)?.map_err(|error| store.damage.check(error).to_string()),
        };
        let ended = match step {
            Ok(Step::Waits(_)) if now() < self.progressed_at + PATIENCE => return Ok(true),
            Ok(Step::Waits(why)) => ShredState::Blocked(why.to_owned()),
            Err(why) => ShredState::Blocked(why),
            Ok(Step::Done) => ShredState::Done,
            Ok(progress) => {
                if let Step::Next(stage) = progress {
                    self.stage = stage;
                }
                self.progressed_at = now();
                return Ok(true);
            }
        };
        *reporter.lock().unwrap_or_else(PoisonError::into_inner) = ended;
        Ok(false)
    }

    /// The inner error is that of a read, which has changed nothing.
    fn work(&self, store: &Background) -> Result<Result<Step, KvError>, KvError> {
        match &self.stage {
            Stage::Journals(last) => retire_journals(store, *last),
            Stage::Views if store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc() >= self.before => {
                Ok(Ok(Step::Next(Stage::Tables(0, self.keys.start.clone()))))
            }
            Stage::Views => store.tick().map(|()| Ok(Step::Waits(BEING_READ))),
            Stage::Tables(at, _) if *at == self.keyspaces.len() => {
                let next_ids = store.callers_spaces().filter(|space| self.keyspaces.contains(&space.id()));
                let next_ids = next_ids.map(|space| (space.id(), space.tree.next_table_id()));
                Ok(Ok(Step::Next(Stage::Files(next_ids.collect()))))
            }
            Stage::Tables(at, from) => self.clean_tables(store, *at, from),
            Stage::Files(next_ids) => {
                store.delete_replaced_tables()?;
                Ok(await_files(store, next_ids))
            }
        }
    }

    fn clean_tables(
        &self,
        store: &Background,
        at: usize,
        from: &Bound<Bytes>,
    ) -> Result<Result<Step, KvError>, KvError> {
        let next = Step::Next(Stage::Tables(at + 1, self.keys.start.clone()));
        let Some(space) = store.callers_spaces().find(|space| space.id() == self.keyspaces[at]) else {
            return Ok(Ok(next));
        };
        let layout = Layout::of(&space.tree);
        let is_first = |key: &Slice| matches!(from, Bound::Included(first) if first[..] == key[..]);
        let failed = |error: lsm_tree::Error| fjall_error(DOING, error.into());
        Ok(match self.search(&layout, from) {
            Ok(Found::Nothing) => Ok(next),
            Ok(Found::Holder(key, table)) if is_first(&key) => {
                clean(store, &space, &layout, &table)?.map_err(failed)
            }
            Ok(Found::Holder(key, _) | Found::CleanUpTo(key)) => {
                Ok(Step::Next(Stage::Tables(at, Bound::Included(Bytes::copy_from_slice(&key)))))
            }
            Err(error) => Err(failed(error)),
        })
    }

    fn search(&self, layout: &Layout, from: &Bound<Bytes>) -> lsm_tree::Result<Found> {
        let bound = |bound: &Bound<Bytes>| bound.as_ref().map(|key| Slice::from(&key[..]));
        let range = (bound(from), bound(&self.keys.end));
        let with_tombstones = layout.tables().filter(|table| table.tombstone_count() > 0);
        let rows = Merger::new(with_tombstones.map(|table| table.range(range.clone())).collect());
        for (count, row) in rows.enumerate() {
            let row = row?;
            let (key, deleted_at) = (&row.key.user_key, row.key.seqno);
            if count == ROWS_PER_STEP {
                return Ok(Found::CleanUpTo(key.clone()));
            }
            if !row.is_tombstone() || deleted_at >= self.before {
                continue;
            }
            for table in layout.covering(key) {
                if table.get(key, deleted_at, Bloom::get_hash(key))?.is_some_and(|row| !row.is_tombstone()) {
                    return Ok(Found::Holder(key.clone(), table.clone()));
                }
            }
        }
        Ok(Found::Nothing)
    }
}

fn retire_journals(store: &Background, last: u64) -> Result<Result<Step, KvError>, KvError> {
    let journals = match examine::numbers(&store.path) {
        Ok(journals) => journals,
        Err(error) => return Ok(Err(KvError::io(DOING, error))),
    };
    if journals.iter().all(|journal| *journal > last) {
        return Ok(Ok(Step::Next(Stage::Views)));
    }
    if journals.last() == Some(&last) && !retire::fill(store)? || !store.room().fits_memtables() {
        return Ok(Ok(Step::Waits(NO_ROOM)));
    }
    store.free_journals()?;
    Ok(Ok(Step::Waits("the index is too busy to flush its journals")))
}

/// Replaces a table with ones that lack its deleted values.
fn clean(
    store: &Background,
    space: &fjall::Keyspace,
    layout: &Layout,
    table: &Table,
) -> Result<lsm_tree::Result<Step>, KvError> {
    let rewrite = Rewrite::of(layout, table);
    if size(&rewrite.tables) > REWRITE_BYTES_MAX {
        return merge_down(store, space, &layout.levels_down_to(table)).map(Ok);
    }
    let live_bytes = match rewrite.count_bytes(layout) {
        Ok((live_bytes, _)) => live_bytes,
        Err(error) => return Ok(Err(error)),
    };
    let has_run = space.tree.l0_run_count() < OPTIONAL_RUNS_MAX;
    let Some(claim) = store.room().claim(live_bytes + live_bytes / 8).filter(|_| has_run) else {
        return Ok(Ok(Step::Waits(NO_ROOM)));
    };
    Ok(replace(store, space, &rewrite, live_bytes, &claim)?.map(|progress| match progress {
        Progress::Freed(_) => Step::Worked,
        Progress::None | Progress::Read => Step::Waits(NO_ROOM),
    }))
}

/// For a table whose range encloses much of the deeper levels, which a rewrite would have to copy, too. Merging these levels brings
/// its values and their tombstones together, and leaves the deeper ones alone.
fn merge_down(store: &Background, space: &fjall::Keyspace, levels: &[(u8, u64)]) -> Result<Step, KvError> {
    let (tree, bytes) = (&space.tree, levels.iter().map(|(_, bytes)| bytes).sum::<u64>());
    let Some(claim) = store.room().claim(bytes + bytes / 8) else { return Ok(Step::Waits(NO_ROOM)) };
    let Some(attempt) = Attempt::begin(store, space) else { return Ok(Step::Waits(NO_ROOM)) };
    let collectable = store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
    let merged = merges(levels).into_iter().try_for_each(|(from, to)| {
        // As in a fold, output in level zero would hide the rows of a newer flush.
        let _flushes = (to == 0).then(|| tree.get_flush_lock());
        store.write_out.grows(space);
        RoomWatch::new(store, &claim).during(|| tree.compact(Arc::new(PullDown(from, to)), collectable))
    });
    // It counts as no progress, so that a merge without effect is not repeated for ever.
    attempt.end(DOING, merged).map(|was_made| Step::Waits(if was_made { MERGING } else { NO_ROOM }))
}

/// The merges, each of one level into another, that put all these levels into the last.
pub(super) fn merges(levels: &[(u8, u64)]) -> Vec<(u8, u8)> {
    match levels {
        [(only, _)] => vec![(*only, *only)],
        _ => levels.windows(2).map(|pair| (pair[0].0, pair[1].0)).collect(),
    }
}

/// Replaced tables and dropped keyspaces are deleted when their last reader is done.
fn await_files(store: &Background, next_ids: &[(u64, TableId)]) -> Result<Step, KvError> {
    let (spaces, mut folders) = (store.spaces(), vec![store.path.clone(), store.path.join("keyspaces")]);
    for (id, folder) in keyspaces(&store.path)?.into_iter().filter(|(id, _)| *id != DIRECTORY) {
        let Some(space) = spaces.iter().find(|space| space.id() == id) else {
            return Ok(Step::Waits(BEING_READ));
        };
        let Some((_, next_id)) = next_ids.iter().find(|(other, _)| *other == id) else { continue };
        let (layout, folder) = (Layout::of(&space.tree), folder.join("tables"));
        let is_replaced = |id: &TableId| layout.tables().all(|table| table.id() != *id);
        if numbered(&folder)?.range(..*next_id).any(|(id, _)| is_replaced(id)) {
            return Ok(Step::Waits(BEING_READ));
        }
        folders.push(folder);
    }
    folders.iter().try_for_each(|folder| files::sync(folder)).map_err(|error| KvError::io(DOING, error))?;
    Ok(Step::Done)
}
