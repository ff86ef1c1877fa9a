//! Where a data disk keeps its index of blobs: on an index disk, or beside its segments.
//!
//! That index is a cache of the segments, so it moves by being rebuilt. The data disk's file `blob-index` names the index disk's
//! node, and any copy elsewhere is stale.

use crate::replica;
use crate::settings::{IndexDisk, Settings};
use crate::start_error::StartError;
use esker_env::{Disk, DiskResult, OsDisk, Permissions, read_file, write_atomically};
use esker_kv::Engine;
use esker_storage::{DataDir, DataDirError};
use esker_types::NodeId;
use std::path::{Path, PathBuf};

pub(crate) const RECORD: &str = "blob-index";
const RECORD_BYTES_MAX: u64 = 4096;
/// On an index disk, with a folder for each data disk's node.
pub(crate) const FOLDER: &str = "blob-indexes";

/// Whether a keyspace belongs to the blob index. All others are the replica's.
pub fn has_keyspace(name: &str) -> bool {
    name.starts_with("storage.")
}

/// The node of the index disk that a data disk last used.
pub fn recorded(disk: &dyn Disk, dir: &Path) -> DiskResult<Option<NodeId>> {
    let bytes = read_file(disk, &dir.join(RECORD), RECORD_BYTES_MAX)?;
    Ok(bytes.and_then(|bytes| parse(&String::from_utf8_lossy(&bytes))))
}

fn parse(text: &str) -> Option<NodeId> {
    u64::from_str_radix(text.trim_end(), 16).ok().map(NodeId)
}

fn index_disk(settings: &Settings) -> Option<&IndexDisk> {
    settings.cluster.disk_node.as_ref()?.index_disk.as_ref()
}

fn folder(index_disk: &IndexDisk, node: NodeId) -> PathBuf {
    index_disk.path.join(FOLDER).join(node.to_string())
}

/// The engine's directory, if the settings put it on an index disk.
pub fn external(settings: &Settings, node: NodeId) -> Option<PathBuf> {
    index_disk(settings).map(|index_disk| DataDir::kv_in(&folder(index_disk, node)))
}

/// Prepares the [external] directory, and empties it unless the node used it last.
///
/// Only the record goes through `disk`, whose calls count for the data disk's health. Like its engine, the directory bypasses it.
pub(crate) fn move_out(settings: &Settings, disk: &dyn Disk, dir: &DataDir) -> DiskResult<()> {
    let Some(index_disk) = index_disk(settings) else { return Ok(()) };
    let folder = folder(index_disk, dir.node());
    if recorded(disk, dir.path())? != Some(index_disk.node) {
        tracing::info!(to = %index_disk.path.display(), "keeping the blob index on an index disk");
        OsDisk.remove_dir_all(&folder)?;
        let line = format!("{}\n", index_disk.node);
        write_atomically(disk, &dir.path().join(RECORD), line.as_bytes(), Permissions::Default)?;
    }
    esker_metric::label_directory(&folder, dir.path());
    OsDisk.create_dir_all(&DataDir::kv_in(&folder))
}

/// Whether the rows of blobs in the data directory's own engine are stale.
pub(crate) fn has_moved_out(disk: &dyn Disk, dir: &DataDir) -> DiskResult<bool> {
    Ok(disk.metadata(&dir.path().join(RECORD))?.is_some())
}

/// Makes the data directory's own engine the one that counts.
pub(crate) fn move_back(disk: &dyn Disk, dir: &DataDir, own: &dyn Engine) -> Result<(), StartError> {
    if has_moved_out(disk, dir).map_err(DataDirError::Disk)? {
        replica::drop_keyspaces(own, has_keyspace)?;
        let removed = disk.remove_file(&dir.path().join(RECORD)).and_then(|()| disk.sync_dir(dir.path()));
        removed.map_err(DataDirError::Disk)?;
    }
    Ok(())
}

/// Deletes the stale blob indexes on an index disk.
pub fn sweep(disk: &dyn Disk, index_disk: &Path, is_stale: impl Fn(NodeId) -> bool) -> DiskResult<()> {
    let folder = index_disk.join(FOLDER);
    disk.create_dir_all(&folder)?;
    for entry in disk.list(&folder)? {
        if entry.name.to_str().and_then(parse).is_some_and(&is_stale) {
            disk.remove_dir_all(&folder.join(entry.name))?;
        }
    }
    Ok(())
}
