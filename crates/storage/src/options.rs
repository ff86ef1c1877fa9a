//! What can be set, and what a store is built from.

use crate::datadir::DataDir;
use esker_env::{Clock, Disk, DiskSpace, Random};
use esker_kv::{Engine, Reserve, scale_to_disk};
use esker_types::CHUNK_BYTES;
use std::sync::Arc;
use std::time::Duration;

const MIB: u64 = 1 << 20;

/// Settings of one store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageOptions {
    /// A segment file is sealed when the next record would make it longer than this, in bytes. One record
    /// always fits, however small this is.
    pub segment_bytes: u64,
    /// How much a segment file grows at a time, in bytes. Admission of new data is decided at each step.
    pub allocate_bytes: u64,
    /// Bytes at the end of the open segment that only tombstones may use, so that a full disk can be emptied.
    pub delete_reserve_bytes: u64,
    /// New data is refused when the disk would have less than this left.
    pub free_space: FreeSpace,
    /// The memory for data on its way to the disk, for all puts together, in bytes. Each may take 256 KiB until its body
    /// ends, however slowly that comes; one that gets none waits before it reads its body. Puts that gather fragments into runs
    /// take up to 32 MiB for each disk on top of this.
    pub buffer_bytes: u64,
    /// How many reads of the disk run at once.
    pub reads_max: usize,
    /// How many writes of blobs run at once, each with a buffer of up to 2.5 MiB.
    /// A disk that hangs keeps no more threads than these and `reads_max` together.
    pub writes_max: usize,
    /// How many sealed segment files stay open. Direct IO gives each a second descriptor.
    pub open_files_max: usize,
    /// A put whose body takes longer than this is given up: it would keep its segment from being sealed.
    pub put_time_max: Duration,
    /// How much the background maintenance may read and write per second, in bytes.
    pub maintenance_bytes_per_second: u64,
    /// How much is read per second of a disk that failed, to have it elsewhere, in bytes.
    pub rescue_bytes_per_second: u64,
    /// How often maintenance looks for work.
    pub maintenance_interval: Duration,
    /// How long after a round of scrubbing the next one starts.
    pub scrub_interval: Duration,
}

/// The watermark below which new data is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FreeSpace {
    /// The [default](Reserve::of_disk) for the size of the disk.
    Proportional,
    /// The same for a disk that may also hold the blob indexes of so many others.
    Hosting(u64),
    /// This many bytes.
    Bytes(u64),
}

impl FreeSpace {
    /// The watermark on a disk with this space, in bytes.
    pub fn bytes(self, space: DiskSpace) -> u64 {
        match self {
            FreeSpace::Proportional => Reserve::of_disk(space.total_bytes, 0).0,
            FreeSpace::Hosting(indexes) => Reserve::of_disk(space.total_bytes, indexes).0,
            FreeSpace::Bytes(bytes) => bytes,
        }
    }
}

impl StorageOptions {
    /// The same with segments so small that the reserve of this disk has room to compact one.
    pub(crate) fn fitted_to(self, space: Option<DiskSpace>) -> StorageOptions {
        let disk_bytes = space.map_or(u64::MAX, |space| space.total_bytes);
        let scaled = |bytes: u64, least: u64| scale_to_disk(bytes, disk_bytes).max(least).min(bytes);
        StorageOptions {
            segment_bytes: scaled(self.segment_bytes, 16 * MIB),
            allocate_bytes: scaled(self.allocate_bytes, 4 * MIB),
            ..self
        }
    }

    /// Runs and ranges of at least this size bypass the page cache. Such a run is padded by at most 2 % at each end. The
    /// tiny segments of simulations scale it down.
    pub(crate) fn direct_bytes_min(&self) -> u64 {
        (self.segment_bytes / 16).clamp(48 << 10, 192 << 10)
    }

    /// The part of the free space that uploads can't count on.
    pub(crate) fn reserved_bytes(&self, space: DiskSpace) -> u64 {
        // A file grows by steps, and keeps a reserve for deletions behind them.
        let step = self.allocate_bytes.saturating_add(2 * self.delete_reserve_bytes);
        // A blob that is refused halfway gives its space back, and the disk must still count as full. Only tests have smaller segments.
        let blob = if self.segment_bytes > CHUNK_BYTES { CHUNK_BYTES } else { 0 };
        self.free_space.bytes(space).saturating_add(step).saturating_add(blob).min(space.available_bytes)
    }
}

impl Default for StorageOptions {
    fn default() -> StorageOptions {
        StorageOptions {
            segment_bytes: 256 * MIB,
            allocate_bytes: 16 * MIB,
            delete_reserve_bytes: MIB,
            free_space: FreeSpace::Proportional,
            buffer_bytes: 256 * MIB,
            reads_max: 64,
            writes_max: 4,
            open_files_max: 64,
            put_time_max: Duration::from_secs(600),
            maintenance_bytes_per_second: 16 * MIB,
            rescue_bytes_per_second: 100 * MIB,
            maintenance_interval: Duration::from_secs(30),
            scrub_interval: Duration::from_secs(7 * 24 * 3600),
        }
    }
}

/// What a store is built from.
#[derive(Debug, Clone)]
pub struct Components {
    /// The disk that holds the segments.
    pub disk: Arc<dyn Disk>,
    /// Where the index is kept, in keyspaces whose names start with `storage.`.
    pub engine: Arc<dyn Engine>,
    /// The data directory, on that disk. Its lock is held until nothing writes to the segments any more.
    pub dir: Arc<DataDir>,
    /// For salts and write ids.
    pub random: Arc<dyn Random>,
    /// For durations in metrics.
    pub clock: Arc<dyn Clock>,
}

/// What to do with the index on opening.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexStart {
    /// Bring it up to date from the segments that it doesn't cover. It is rebuilt if it doesn't fit them.
    Recover,
    /// Drop it and rebuild it from all segments.
    Rebuild,
}
