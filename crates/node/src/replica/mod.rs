//! A node's replica of the index, which a `--disk` gains and gives up while it runs. See `docs/internals/disks.md`.
//!
//! ```text
//! no-index    the node has no replica; any log or rows beside this file are leftovers
//! departure   what the node promised when it last gave a replica up
//! ```

pub(crate) mod share;
mod slot;

pub use slot::ReplicaSlot;
pub(crate) use slot::{Routed, Serving};

use crate::start_error::StartError;
use esker_env::{Disk, DiskResult, EntryKind, Permissions, read_file, write_atomically};
use esker_kv::{Engine, KvError};
use esker_metadata::Departure;
use esker_storage::DataDirError;
use std::path::Path;

pub(crate) const ABSENT: &str = "no-index";
pub(crate) const DEPARTURE: &str = "departure";
const DEPARTURE_BYTES_MAX: u64 = 2 << 20;

/// Whether a data directory does without a replica, although its settings allow one.
pub fn is_absent(disk: &dyn Disk, dir: &Path) -> DiskResult<bool> {
    Ok(disk.metadata(&dir.join(ABSENT))?.is_some())
}

pub(crate) fn mark_absent(disk: &dyn Disk, dir: &Path) -> DiskResult<()> {
    write_atomically(disk, &dir.join(ABSENT), b"", Permissions::Default)
}

/// Also syncs a removal that a killed process left unsynced: the mark must not return once the log has promised anything.
pub(crate) fn mark_present(disk: &dyn Disk, dir: &Path) -> DiskResult<()> {
    if is_absent(disk, dir)? {
        disk.remove_file(&dir.join(ABSENT))?;
    }
    disk.sync_dir(dir)
}

/// Gives the replica up, durably.
pub(crate) fn depart(disk: &dyn Disk, dir: &Path, departure: &Departure) -> DiskResult<()> {
    write_atomically(disk, &dir.join(DEPARTURE), &departure.to_bytes(), Permissions::Default)?;
    mark_absent(disk, dir)
}

pub(crate) fn departure(disk: &dyn Disk, dir: &Path) -> Result<Option<Departure>, StartError> {
    let path = dir.join(DEPARTURE);
    let corrupt = || StartError::Disk(format!("{} is corrupt: replace the disk", path.display()));
    let bytes = read_file(disk, &path, DEPARTURE_BYTES_MAX).map_err(DataDirError::Disk)?;
    bytes.map(|bytes| Departure::from_bytes(&bytes).ok_or_else(corrupt)).transpose()
}

/// Releases a disk from its promises, which mean nothing in the new history that a recovery begins.
pub fn forget_departure(disk: &dyn Disk, dir: &Path) -> DiskResult<()> {
    if disk.metadata(&dir.join(DEPARTURE))?.is_some() {
        disk.remove_file(&dir.join(DEPARTURE))?;
    }
    disk.sync_dir(dir)
}

/// Empties a directory, which may be a mount point.
pub(crate) fn empty_dir(disk: &dyn Disk, dir: &Path) -> DiskResult<()> {
    for entry in disk.list(dir)? {
        match entry.kind {
            EntryKind::File => disk.remove_file(&dir.join(entry.name))?,
            _ => disk.remove_dir_all(&dir.join(entry.name))?,
        }
    }
    disk.sync_dir(dir)
}

pub(crate) fn drop_keyspaces(engine: &dyn Engine, is_stale: impl Fn(&str) -> bool) -> Result<(), KvError> {
    let names = engine.keyspaces()?;
    names.iter().filter(|name| is_stale(name)).try_for_each(|name| engine.drop_keyspace(name))?;
    engine.sync()
}
