//! Which file systems keep the space that a file reserves.
//!
//! Esker reserves space for its log and its segments (`fallocate`), so that no write of theirs meets a full disk. ext4, XFS and
//! others keep that promise. Copy-on-write file systems can't: they put every write into new blocks. ZFS only looks whether
//! there is space, btrfs and bcachefs keep it for the first write to each block. On an overlay or a network it depends on a file
//! system that can't be seen from here. On all of these a margin stays free instead.

/// A file system that does not keep what files reserve, and what is left free there for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Margin {
    /// The file system's usual name.
    pub file_system: &'static str,
    /// The space that counts as taken, in bytes.
    pub bytes: u64,
}

/// Two segments of the log (128 MiB), a step of each kind of file that grows by steps, and as much again for what a
/// copy-on-write file system writes beside them.
const MARGIN_BYTES: u64 = 256 << 20;

impl Margin {
    pub(crate) fn on(file_system: &'static str) -> Margin {
        Margin { file_system, bytes: MARGIN_BYTES }
    }
}
