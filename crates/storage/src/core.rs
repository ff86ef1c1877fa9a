//! What the store, its committer and its maintenance share.

use crate::client_load::ClientLoad;
use crate::commit::WriteCount;
use crate::datadir::Identity;
use crate::fence::Fences;
use crate::files::FileCache;
use crate::format::record::{HEADER_BYTES, checksum_bytes};
use crate::index::{Index, Location, Usage};
use crate::log::{Log, segment_path};
use crate::maintain::{Allocations, Progress};
use crate::options::StorageOptions;
use crate::place::{Held, StoreParts};
use crate::suspects::Suspects;
use crate::telemetry;
use esker_env::{Clock, Disk, DiskFile, DiskResult, Lookups, Random, WrittenTo};
use esker_rpc::{DiskState, StorageError};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use tokio_util::sync::CancellationToken;

/// The file system's block size: holes are punched in whole blocks, so that neighbours are never touched.
const HOLE_ALIGN: u64 = 4096;
/// Smaller fragments aren't punched out: compaction gets their space back, without shredding the file.
pub(crate) const PUNCH_BYTES_MIN: u64 = 64 << 10;
/// The same below the reserve, where compaction may have no room. Such a fragment has at least two whole blocks.
const FULL_PUNCH_BYTES_MIN: u64 = 3 * HOLE_ALIGN;

/// Why nothing is written any more.
#[derive(Debug)]
enum Unwritable {
    /// The store is closed.
    Closed,
    /// The disk is retired, for this reason.
    Retired(String),
}

/// The parts of one store.
#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) identity: Identity,
    /// The directory of the segment files.
    pub(crate) dir: PathBuf,
    /// The data directory as people know it: the label of what is measured here.
    pub(crate) label: String,
    sync_seconds: OnceLock<metrics::Histogram>,
    /// Holds the locks of the data directories: whatever still writes through this core keeps others out.
    _held: Held,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) options: StorageOptions,
    pub(crate) index: Index,
    /// Where readers look blobs up.
    pub(crate) lookups: Lookups,
    pub(crate) log: Log,
    pub(crate) clients: ClientLoad,
    pub(crate) files: FileCache,
    pub(crate) fences: Fences,
    /// Segments without a readable header: nobody knows what they hold.
    pub(crate) damaged: Vec<u64>,
    pub(crate) suspects: Suspects,
    /// Cancelled when the store is being closed: puts in progress end then.
    pub(crate) closing: CancellationToken,
    /// The puts in progress.
    pub(crate) writes: WriteCount,
    unwritable: OnceLock<Unwritable>,
    /// Cancelled when the disk is retired.
    pub(crate) retired: CancellationToken,
    /// What maintenance counted last.
    dead_bytes: Mutex<Option<u64>>,
    /// Deleted bytes that compaction is about to free, or has yet to look at. Only the maintenance loop lowers it.
    pub(crate) reclaiming_bytes: AtomicU64,
    pub(crate) is_short_of_room: AtomicBool,
    pub(crate) allocations: Allocations,
    pub(crate) scrub_progress: Progress,
    /// The segments whose headers this round of scrubbing has checked.
    pub(crate) scrubbed_headers: Mutex<BTreeSet<u64>>,
}

impl Core {
    pub(crate) fn new(
        parts: StoreParts,
        options: StorageOptions,
        index: Index,
        log: Log,
        damaged: Vec<u64>,
    ) -> Core {
        let dir = parts.place.segments;
        let files = FileCache::new(parts.disk.clone(), dir.clone(), options.open_files_max);
        Core {
            disk: parts.disk,
            identity: parts.place.identity,
            dir,
            label: parts.place.label,
            sync_seconds: OnceLock::new(),
            _held: parts.place.held,
            random: parts.random,
            clock: parts.clock,
            options,
            index,
            lookups: Lookups::default(),
            log,
            clients: ClientLoad::new(),
            files,
            fences: Fences::new(parts.fences),
            damaged,
            suspects: Suspects::default(),
            closing: CancellationToken::new(),
            writes: WriteCount::default(),
            unwritable: OnceLock::new(),
            retired: CancellationToken::new(),
            dead_bytes: Mutex::default(),
            reclaiming_bytes: AtomicU64::new(0),
            is_short_of_room: AtomicBool::new(false),
            allocations: Allocations::default(),
            scrub_progress: Progress::default(),
            scrubbed_headers: Mutex::default(),
        }
    }

    /// Refuses work that writes, once the disk is retired.
    pub(crate) fn check_writable(&self) -> Result<(), StorageError> {
        match self.unwritable.get() {
            None => Ok(()),
            Some(Unwritable::Closed) => Err(StorageError::Failed("the store is closed".into())),
            Some(Unwritable::Retired(reason)) => Err(StorageError::Failed(reason.clone())),
        }
    }

    /// Why the disk is retired, if it is.
    pub(crate) fn retired_because(&self) -> Option<&str> {
        match self.unwritable.get() {
            Some(Unwritable::Retired(reason)) => Some(reason),
            None | Some(Unwritable::Closed) => None,
        }
    }

    /// Whether the disk is retired. A store that is closed says nothing against its disk.
    pub(crate) fn disk_state(&self) -> DiskState {
        match self.unwritable.get() {
            None | Some(Unwritable::Closed) => DiskState::Sound,
            Some(Unwritable::Retired(_)) => DiskState::Retired,
        }
    }

    /// Accepts no more writes, because the store is being closed.
    pub(crate) fn refuse_writes(&self) {
        // If the disk is retired, that is the better reason.
        let _ = self.unwritable.set(Unwritable::Closed);
    }

    /// Accepts no more writes, ever. After a failed fdatasync nobody knows what is on the disk, and another one
    /// that succeeds would prove nothing.
    pub(crate) fn retire(&self, reason: &str) -> StorageError {
        let reason = format!("the disk is retired: {reason}");
        if self.unwritable.set(Unwritable::Retired(reason.clone())).is_ok() {
            tracing::error!(dir = %self.dir.display(), %reason, "no more data is written here");
            metrics::gauge!(telemetry::RETIRED, "disk" => self.label.clone()).set(1.0);
            self.retired.cancel();
        }
        StorageError::Failed(reason)
    }

    /// `fdatasync`, timed. A failure retires the disk.
    pub(crate) fn sync_file(&self, file: &dyn DiskFile) -> Result<(), StorageError> {
        self.timed(|| file.sync_data().map(|()| WrittenTo::Device))
            .map_err(|error| self.retire(&error.to_string()))
    }

    /// Measures a call if it waited for the device. Writes to the cache would make a slow disk look fast.
    pub(crate) fn timed(&self, call: impl FnOnce() -> DiskResult<WrittenTo>) -> DiskResult<()> {
        let start = self.clock.monotonic();
        if call()? == WrittenTo::Cache {
            return Ok(());
        }
        let taken = self.clock.monotonic().saturating_sub(start);
        self.sync_seconds
            .get_or_init(|| metrics::histogram!(telemetry::FSYNC_SECONDS, "disk" => self.label.clone()))
            .record(taken.as_secs_f64());
        Ok(())
    }

    /// Gives the data of fragments that are gone for good back to the file system. Failures are only logged:
    /// compaction gets the space back in the end.
    pub(crate) fn punch(&self, fragments: &[(Location, u64)]) {
        let is_full = LazyCell::new(|| {
            self.disk
                .space(&self.dir)
                .is_ok_and(|space| space.available_bytes < self.options.free_space.bytes(space))
        });
        let is_worthwhile =
            |bytes: u64| bytes >= PUNCH_BYTES_MIN || (bytes >= FULL_PUNCH_BYTES_MIN && *is_full);
        let left = fragments.iter().map(|(_, bytes)| *bytes).filter(|bytes| !is_worthwhile(*bytes));
        self.reclaiming_bytes.fetch_add(left.sum(), Ordering::Relaxed);
        for (place, data_bytes) in fragments.iter().filter(|(_, bytes)| is_worthwhile(*bytes)) {
            if let Err(error) = self.punch_one(*place, *data_bytes)
                && !error.is_not_found()
            {
                tracing::warn!(%error, "space is not handed back until compaction");
                return;
            }
        }
    }

    fn punch_one(&self, place: Location, data_bytes: u64) -> DiskResult<()> {
        let data = place.offset + HEADER_BYTES as u64 + checksum_bytes(data_bytes);
        let start = data.next_multiple_of(HOLE_ALIGN);
        let end = (data + data_bytes) / HOLE_ALIGN * HOLE_ALIGN;
        if end > start {
            self.files.get(place.segment)?.punch_hole(start, end - start)?;
            metrics::counter!(telemetry::PUNCHED_BYTES).increment(end - start);
        }
        Ok(())
    }

    /// Counts the segments that were started since the last call, so that the bytes of their records are too.
    pub(crate) fn adopt_new_segments(&self) {
        let made = self.log.take_made();
        if !made.is_empty() {
            let mut usages = self.index.usages();
            for (number, salt) in made {
                usages.entry(number).or_insert_with(|| Usage::open(salt));
            }
        }
    }

    /// The dead bytes that maintenance counted last, if it ever did.
    pub(crate) fn dead_bytes(&self) -> Option<u64> {
        *self.dead_bytes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Remembers how many bytes are dead.
    pub(crate) fn set_dead_bytes(&self, bytes: u64) {
        *self.dead_bytes.lock().unwrap_or_else(PoisonError::into_inner) = Some(bytes);
    }

    /// The path of a segment's file.
    pub(crate) fn segment_path(&self, number: u64) -> PathBuf {
        segment_path(&self.dir, number)
    }
}
