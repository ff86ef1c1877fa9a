//! The paths at which this machine has had disks, kept on each of them.
//!
//! The topology can't tell an unmounted disk from a new one: it forgets a node once that is removed.

use esker_env::{Disk, DiskResult, Permissions, read_file, write_atomically};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const FILE: &str = "known-disks";
const FILE_BYTES_MAX: u64 = 1 << 20;
const TITLE: &str = "esker known disks, format 1\n";

/// What a directory lists; nothing if the file is missing or corrupt, since the other disks have the same list.
pub(super) fn read(disk: &dyn Disk, dir: &Path) -> BTreeSet<PathBuf> {
    let bytes = read_file(disk, &dir.join(FILE), FILE_BYTES_MAX).ok().flatten().unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    text.strip_prefix(TITLE).unwrap_or_default().lines().map(PathBuf::from).collect()
}

/// Replaces the list, durably.
pub(super) fn write(disk: &dyn Disk, dir: &Path, known: &BTreeSet<PathBuf>) -> DiskResult<()> {
    let text = known.iter().fold(TITLE.to_owned(), |text, path| text + &path.to_string_lossy() + "\n");
    write_atomically(disk, &dir.join(FILE), text.as_bytes(), Permissions::Default)
}
