//! What the store's disk has room for. A commit or a flush that meets a full disk closes the store, so no work begins without room.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use fjall::AbstractTree as _;

use super::memtables::MemtablePolicy;
use super::merging::TABLE_BYTES;
use crate::{Options, Reserve, files, scale_to_disk};

/// Enough for the small files that any change of tables writes, in bytes.
const FLOOR_BYTES: u64 = 512 << 10;
/// The floor is there for merges up to this size, such as those of the adapter's own rows.
const TINY_BYTES: u64 = FLOOR_BYTES / 4;
/// Smaller memtables and tables would cost more in syncs than they save in space.
const SCALED_BYTES_MIN: u64 = 1 << 20;
/// While its merge waits for room, level zero gets more runs than this only from work that frees space.
const STARVED_RUNS_MAX: usize = 16;
/// Nothing adds a run to a level zero that has so many. Some flushes may be under way, and fjall halts commits at 30.
pub(super) const RUNS_MAX: usize = 26;

/// The bytes that running work is going to write, by device. Engines that know nothing of each other can share a disk, and
/// must not all count on the same free space.
static CLAIMED: Mutex<BTreeMap<u64, u64>> = Mutex::new(BTreeMap::new());

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The store's disk, and the sizes that suit it.
pub(super) struct Budget {
    path: PathBuf,
    device: u64,
    pub(super) memtables: MemtablePolicy,
    /// The size of merged tables, which bounds that of a merge.
    pub(super) table_bytes: u64,
    reserve: Mutex<Reserve>,
    /// The keyspaces whose next merge does not fit.
    starved: Mutex<BTreeSet<u64>>,
}

impl Budget {
    pub(super) fn new(path: &Path, options: &Options) -> Budget {
        let (device, disk_bytes) = files::file_system(path).unwrap_or((0, u64::MAX));
        let scaled = |bytes: u64| scale_to_disk(bytes, disk_bytes).max(SCALED_BYTES_MIN).min(bytes);
        Budget {
            path: path.to_owned(),
            device,
            memtables: MemtablePolicy {
                one: scaled(options.memtable_bytes),
                all: scaled(options.write_buffer_bytes),
            },
            table_bytes: scaled(TABLE_BYTES),
            reserve: Mutex::new(Reserve::of_disk(disk_bytes, 0)),
            starved: Mutex::default(),
        }
    }

    pub(super) fn set_reserve(&self, reserve: Reserve) {
        *lock(&self.reserve) = reserve;
    }

    pub(super) fn room<'a>(&self, spaces: impl IntoIterator<Item = &'a fjall::Keyspace>) -> Room {
        let unflushed = |space: &fjall::Keyspace| {
            space.tree.active_memtable().size()
                + space.tree.sealed_memtable_count() as u64 * self.memtables.one
        };
        Room {
            device: self.device,
            memtable_bytes: spaces.into_iter().map(unflushed).sum(),
            // A disk that can't tell is assumed to have space, as the log assumes.
            free_bytes: files::free_bytes(&self.path).unwrap_or(u64::MAX),
            reserve: *lock(&self.reserve),
        }
    }

    /// Records whether the keyspace's latest merge lacked room.
    pub(super) fn set_starved(&self, space: &fjall::Keyspace, is_starved: bool) {
        let mut starved = lock(&self.starved);
        if is_starved {
            starved.insert(space.id());
        } else {
            starved.remove(&space.id());
        }
    }

    pub(super) fn is_starved(&self, space: &fjall::Keyspace) -> bool {
        lock(&self.starved).contains(&space.id())
    }

    /// Whether level zero is as high as it may get, and there is no room to merge it. Commits then stay in the memtable: to wait
    /// for the merge would hold up the deletions that make room for it. The little free space bounds the memtable.
    pub(super) fn is_jammed(&self, space: &fjall::Keyspace) -> bool {
        space.tree.l0_run_count() >= STARVED_RUNS_MAX && self.is_starved(space)
    }
}

/// The free space of the store's disk at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    device: u64,
    free_bytes: u64,
    memtable_bytes: u64,
    reserve: Reserve,
}

impl Room {
    /// Whether tables can be dropped.
    pub(super) fn has_floor(self) -> bool {
        self.free_bytes >= FLOOR_BYTES
    }

    /// Whether the memtables fit at all. That is enough for a flush that frees space.
    pub(super) fn fits_memtables(self) -> bool {
        self.free_bytes > self.memtable_bytes + FLOOR_BYTES
    }

    /// What is left once the memtables are flushed, which may happen at any time, besides the room for deletions.
    pub(super) fn spare_bytes(self) -> u64 {
        self.free_bytes.saturating_sub(self.memtable_bytes + self.reserve.upkeep_floor().max(FLOOR_BYTES))
    }

    /// The free space at which running work is [abandoned](super::abandon), so that flushes and commits still fit.
    pub(super) fn vital_bytes(self) -> u64 {
        self.memtable_bytes + self.reserve.command_floor().max(FLOOR_BYTES)
    }

    /// Whether the disk has less than half of its reserve, so that deletions may be waiting for space.
    pub(super) fn is_low(self) -> bool {
        self.free_bytes < self.reserve.0 / 2
    }

    /// Whether the disk is low, and so many bytes would make a difference.
    pub(super) fn misses(self, bytes: u64) -> bool {
        self.is_low() && bytes >= (self.free_bytes / 4).max(FLOOR_BYTES)
    }

    /// Whether the disk is near enough to its reserve that freeing space comes before speed.
    pub(super) fn is_tight(self) -> bool {
        self.free_bytes / 2 < self.reserve.0
    }

    /// Sets spare bytes aside, unless other work on the disk needs them.
    pub(super) fn claim(self, bytes: u64) -> Option<Claim> {
        let mut all = lock(&CLAIMED);
        let claimed = all.entry(self.device).or_default();
        let unclaimed = self.spare_bytes().saturating_sub(*claimed).max(TINY_BYTES);
        (self.has_floor() && bytes <= unclaimed).then(|| {
            *claimed += bytes;
            Claim { device: self.device, bytes }
        })
    }
}

/// Space that no other engine of this process counts on until this is dropped.
pub(super) struct Claim {
    device: u64,
    bytes: u64,
}

impl Claim {
    /// Whether it is granted even without spare bytes.
    pub(super) fn is_tiny(&self) -> bool {
        self.bytes <= TINY_BYTES
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        *lock(&CLAIMED).entry(self.device).or_default() -= self.bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn engines_on_one_disk_do_not_count_on_the_same_space() {
        let room = Room {
            device: u64::MAX,
            free_bytes: 20 << 20,
            memtable_bytes: 6 << 20,
            reserve: Reserve(32 << 20),
        };
        assert!(room.claim(11 << 20).is_none(), "memtables and deletions need the rest");
        let first = room.claim(6 << 20).unwrap();
        assert!(room.claim(6 << 20).is_none());
        assert!(Room { device: u64::MAX - 1, ..room }.claim(6 << 20).is_some());
        drop(first);
        assert!(room.claim(10 << 20).is_some());
    }
}
