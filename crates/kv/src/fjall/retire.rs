//! Deletes the journals of an idle store. They hold a second copy of every recent row, deleted or not.
//!
//! A full journal goes once all memtables are flushed. But fjall starts the next journal only at a flush that finds more than
//! 64 MB in the current one, and has no call for it. So the current journal is filled up with padding.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use fjall::PersistMode;

use super::background::Background;
use super::error::{fjall_error, io_error};
use super::journal;
use super::recover::newest_journal;
use super::upkeep::IDLE_COMMITS_MAX;
use crate::{KvError, files};

const DOING: &str = "retire a journal";
/// From `worker_pool.rs` of fjall 3.1.14.
pub(super) const FULL_BYTES: u64 = 64_000_000;
/// Padding is worthwhile when the journal has this much, and this much was freed since the last time.
const WORTHWHILE_BYTES: u64 = 4 << 20;
/// Bounds the writes for padding to about 1 MB/s.
const PADDING_INTERVAL: Duration = Duration::from_secs(60);
/// For the last piece, and the commits meanwhile.
const MARGIN_BYTES: u64 = 4 << 20;
/// Commits wait for one piece at most.
const PIECE_BYTES: usize = 1 << 20;
const ROW: &str = "padding";

/// When to pad next.
pub(super) struct JournalRetirement {
    freed_bytes: u64,
    tried_at: Option<Instant>,
}

impl JournalRetirement {
    pub(super) fn new() -> JournalRetirement {
        // The last process may have freed tables and not lived to retire the journal.
        JournalRetirement { freed_bytes: WORTHWHILE_BYTES, tried_at: None }
    }

    /// Deleted rows were removed from tables. The journal may hold them, too.
    pub(super) fn freed(&mut self, bytes: u64) {
        self.freed_bytes += bytes;
    }

    /// Takes the next step, if the disk has room for it.
    pub(super) fn step(&mut self, store: &Background, now: Instant) -> Result<(), KvError> {
        let room = store.room();
        if store.db.journal_count() > 1 {
            return if room.fits_memtables() { store.free_journals() } else { Ok(()) };
        }
        if room.spare_bytes() < MARGIN_BYTES
            || (self.freed_bytes < WORTHWHILE_BYTES && !room.is_low())
            || self.tried_at.is_some_and(|at| now < at + PADDING_INTERVAL)
        {
            return Ok(());
        }
        match measure(&store.path, WORTHWHILE_BYTES) {
            // Nothing was changed, and the cause may pass, such as a lack of file descriptors.
            Err(error) => {
                tracing::warn!(%error, "can't read the index's journal to retire it; retrying later");
            }
            Ok(None) => self.freed_bytes = 0,
            Ok(Some((file, used_bytes))) => {
                // Also without room, so that the journal isn't read again and again.
                self.tried_at = Some(now);
                if pad(store, &file, used_bytes, IDLE_COMMITS_MAX)? {
                    self.freed_bytes = 0;
                    store.tick()?;
                }
            }
        }
        Ok(())
    }
}

/// Fills the current journal up, however busy the store is. Returns whether that worked.
pub(super) fn fill(store: &Background) -> Result<bool, KvError> {
    match measure(&store.path, 0) {
        Ok(Some((file, used_bytes))) => pad(store, &file, used_bytes, u64::MAX),
        Ok(None) | Err(_) => Ok(false),
    }
}

/// The current journal and the length of its records, if it takes at least so much space.
fn measure(store: &Path, bytes_min: u64) -> io::Result<Option<(File, u64)>> {
    let Some(path) = newest_journal(store)? else { return Ok(None) };
    // The file is sparse, so this is cheap and nearly exact, except where the file system compresses.
    if files::allocated_bytes(&path)? < bytes_min {
        return Ok(None);
    }
    let Some(file) = files::open(&path)? else { return Ok(None) };
    let used_bytes = journal::read(&file, &mut None, |_| {})?.whole_bytes;
    Ok(Some((file, used_bytes)))
}

/// Fills the journal up. Returns false if it gave way to more than so many commits, or lacks room.
fn pad(store: &Background, file: &File, used_bytes: u64, commits_max: u64) -> Result<bool, KvError> {
    let Some(_claim) = store.room().claim(FULL_BYTES.saturating_sub(used_bytes) + MARGIN_BYTES) else {
        return Ok(false);
    };
    let commits = store.commits.applied();
    let piece = Bytes::from(vec![0; PIECE_BYTES]);
    for _ in (used_bytes..=FULL_BYTES).step_by(PIECE_BYTES) {
        if store.commits.applied() - commits > commits_max || store.room().spare_bytes() < MARGIN_BYTES / 2 {
            return Ok(false);
        }
        let order = store.order(DOING)?;
        let mut batch = store.db.batch().durability(Some(PersistMode::Buffer));
        // Both have one sequence number, so the second replaces the first and only the journal gets the bytes.
        batch.insert(&store.home, ROW, piece.clone());
        batch.insert(&store.home, ROW, "");
        batch.commit().map_err(|e| fjall_error(DOING, e))?;
        drop(order);
        // Otherwise the next synced commit would wait for all of it.
        file.sync_data().map_err(|e| io_error(DOING, e))?;
    }
    Ok(true)
}
