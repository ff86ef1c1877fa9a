//! What stands in for fallocate(2) on macOS. It uses only portable calls, so that its tests run on Linux too.

use crate::disk::Allocation;
use rustix::io::Errno;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

/// Only checks that there is space, as ZFS does, and relies on the [margin](crate::Margin). Nobody may write beyond the end of
/// the file meanwhile.
///
/// `F_PREALLOCATE` can't reserve a given range, and APFS copies on write anyway. rustix's `fallocate` would also cut a longer file.
pub(crate) fn allocate(file: &File, offset: u64, len: u64, allocation: Allocation) -> io::Result<()> {
    let end = offset.checked_add(len).ok_or(Errno::FBIG)?;
    let new_bytes = end.saturating_sub(file.metadata()?.len()).min(len);
    if new_bytes == 0 {
        return Ok(());
    }
    let space = rustix::fs::fstatfs(file)?;
    if new_bytes > space.f_bavail.saturating_mul(super::block_bytes(&space)) {
        return Err(Errno::NOSPC.into());
    }
    match allocation {
        Allocation::KeepLength => Ok(()),
        Allocation::GrowLength => file.set_len(end),
    }
}

/// Makes any range read as zeros, with a `punch` that takes only whole blocks inside the file.
pub(super) fn punch_hole(
    file: &File,
    range: Range<u64>,
    block_bytes: u64,
    punch: impl FnOnce(Range<u64>) -> io::Result<()>,
) -> io::Result<()> {
    let end = range.end.min(file.metadata()?.len());
    let start = range.start.min(end);
    let blocks_start = start.next_multiple_of(block_bytes).min(end);
    let blocks_end = (end - end % block_bytes).max(blocks_start);
    if blocks_start < blocks_end {
        punch(blocks_start..blocks_end)?;
    }
    for edge in [start..blocks_start, blocks_end..end] {
        let len = usize::try_from(edge.end - edge.start).map_err(io::Error::other)?;
        file.write_all_at(&vec![0; len], edge.start)?;
    }
    Ok(())
}

/// The kernel's fallocate(2) is the reference.
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use crate::os::linux;
    use proptest::prelude::*;

    fn content_after(file_bytes: usize, change: impl FnOnce(&File) -> io::Result<()>) -> String {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(&vec![b'x'; file_bytes], 0).unwrap();
        change(&file).unwrap();
        io::read_to_string(file).unwrap()
    }

    proptest! {
        #[test]
        fn allocating_leaves_the_same_bytes_as_on_linux(
            file_bytes in 0..20_usize,
            (offset, len) in (0..20_u64, 0..10_u64),
            allocation in prop_oneof![Just(Allocation::KeepLength), Just(Allocation::GrowLength)],
        ) {
            prop_assert_eq!(
                content_after(file_bytes, |file| allocate(file, offset, len, allocation)),
                content_after(file_bytes, |file| linux::allocate(file, offset, len, allocation))
            );
        }

        #[test]
        fn punching_frees_all_whole_blocks_and_leaves_the_same_bytes_as_on_linux(
            file_bytes in 0..40_usize,
            (offset, len) in (0..30_u64, 0..20_u64),
        ) {
            let mut freed = Vec::new();
            let emulated = content_after(file_bytes, |file| {
                punch_hole(file, offset..offset + len, 4, |blocks| {
                    freed.extend(blocks.clone());
                    linux::punch_hole(file, blocks.start, blocks.end - blocks.start)
                })
            });
            prop_assert_eq!(emulated, content_after(file_bytes, |file| linux::punch_hole(file, offset, len)));
            let end = (offset + len).min(file_bytes as u64);
            let whole = (offset..end).filter(|at| at % 4 == 0 && at + 4 <= end);
            prop_assert_eq!(freed, whole.flat_map(|at| at..at + 4).collect::<Vec<_>>());
        }
    }

    #[test]
    fn allocating_more_than_is_free_reports_a_full_disk() {
        let file = tempfile::tempfile().unwrap();
        let error = allocate(&file, 0, 1 << 62, Allocation::GrowLength).unwrap_err();
        assert_eq!((error.kind(), file.metadata().unwrap().len()), (io::ErrorKind::StorageFull, 0));
    }
}
