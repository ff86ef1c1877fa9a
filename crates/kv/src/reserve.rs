//! The free space that keeps the index of a full disk working, and how far each other writer may go into it.
//!
//! The log and the segments allocate ahead, and can do without. An engine can't: a write that finds no space closes it.

const MIB: u64 = 1 << 20;
/// A journal grows to this size before any of it is freed, however small the disk is.
const JOURNAL_BYTES: u64 = 64 * MIB;
/// Memtables on their way to tables, the largest usual merge, and the live half of a segment that is compacted.
const WORK_BYTES: u64 = (64 + 256 + 128) * MIB;
/// The memtables of an engine that has an eighth of the write buffers.
const FURTHER_WORK_BYTES: u64 = 8 * MIB;
/// On smaller disks, whatever is allocated at once shrinks in proportion.
const LARGE_DISK_BYTES: u64 = 4096 * MIB;

/// What a size that suits large disks becomes on a disk of `disk_bytes`.
pub fn scale_to_disk(bytes: u64, disk_bytes: u64) -> u64 {
    bytes.saturating_mul(disk_bytes.min(LARGE_DISK_BYTES) / MIB) / (LARGE_DISK_BYTES / MIB)
}

/// The free bytes below which a disk takes no new data. Each floor is the free space that a kind of writer leaves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reserve(pub u64);

impl Reserve {
    /// The default for a disk that has its own engine and so many further ones.
    pub fn of_disk(disk_bytes: u64, further_engines: u64) -> Reserve {
        let own = JOURNAL_BYTES + scale_to_disk(WORK_BYTES, disk_bytes);
        Reserve((own + further_engines * (JOURNAL_BYTES + FURTHER_WORK_BYTES)).min(disk_bytes / 3))
    }

    /// For shards of background work, which needs room before it frees any (erasure 22).
    pub fn coding_floor(self) -> u64 {
        self.0 / 2
    }

    /// For rows that a leader with more room adds to the followers that it depends on.
    pub fn follower_floor(self) -> u64 {
        self.0 / 8 * 3
    }

    /// For delete markers, which free nothing. Below it, they have an [allowance](Self::marker_allowance).
    pub fn marker_floor(self) -> u64 {
        self.0 / 8 * 2
    }

    /// The bytes that all delete markers below their floor may take together. They end above the floor of deletions,
    /// but below that of upkeep, since earlier releases filled small disks beyond that.
    pub fn marker_allowance(self, free_bytes: u64) -> u64 {
        free_bytes.saturating_sub(self.command_floor() + self.command_floor() / 2) / 8
    }

    /// For flushes, merges, received snapshots and the compaction of segments.
    pub fn upkeep_floor(self) -> u64 {
        2 * self.command_floor()
    }

    /// For deletions, which write rows before they free anything. The commands that collect their garbage may go further.
    pub fn deletion_floor(self) -> u64 {
        self.command_floor() + self.command_floor() / 4
    }

    /// For any command. The rest is for those that were accepted and are not applied yet.
    pub fn command_floor(self) -> u64 {
        (self.0 / 32).clamp((self.0 / 8).min(2 * MIB), 32 * MIB)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_default_follows_the_disk_and_its_engines() {
        let of = |mebibytes, further| Reserve::of_disk(mebibytes * MIB, further).0 / MIB;
        assert_eq!([240, 400, 1024, 4096, 20 << 20].map(|disk| of(disk, 0)), [80, 107, 176, 512, 512]);
        assert_eq!([1200, 1 << 20].map(|disk| of(disk, 12)), [400, 1376]);
    }

    proptest! {
        #[test]
        fn what_frees_space_is_the_last_to_be_refused(bytes: u64, shift in 0..64_u32) {
            let it = Reserve(bytes >> shift);
            prop_assert!([it.command_floor(), it.deletion_floor(), it.upkeep_floor(), it.marker_floor(), it.follower_floor(), it.coding_floor()].is_sorted());
            prop_assert_eq!(it.marker_allowance(it.deletion_floor()), 0);
        }

        #[test]
        fn a_disk_that_an_earlier_release_filled_takes_deletions(disk_bytes in 150 * MIB..20_000 * MIB) {
            let left = (disk_bytes / 50).min(256 * MIB);
            prop_assert!(Reserve::of_disk(disk_bytes, 0).command_floor() + MIB <= left);
            prop_assert!(Reserve::of_disk(disk_bytes, 0).deletion_floor() + MIB / 2 <= left);
            prop_assert!(disk_bytes < 200 * MIB || Reserve::of_disk(disk_bytes, 0).marker_allowance(left) >= MIB / 10);
        }
    }
}
