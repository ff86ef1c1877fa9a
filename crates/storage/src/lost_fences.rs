//! Notices that the file of fences is corrupt or missing, and remembers that until they are derived again.
//!
//! A server always has the file, even if it is empty, so that a missing one is noticed. Earlier releases wrote it with the
//! first fence only; their directories count as having lost it, once.

use crate::datadir::{DataDir, Origin};
use crate::fence::FenceFile;
use crate::format::fences::{FenceTable, encode_fences};
use crate::recover::OpenError;
use esker_env::{Disk, DiskResult, Permissions, write_atomically};
use std::path::PathBuf;

fn flag(dir: &DataDir) -> PathBuf {
    dir.path().join("fences.lost")
}

/// Replaces a corrupt or missing file by an empty one, before the store is opened. The fences then [are lost](are_lost),
/// unless the node is new.
pub fn check(disk: &dyn Disk, dir: &DataDir) -> Result<(), OpenError> {
    let path = FenceFile::path(dir);
    let file = path.display();
    let is_missing = disk.metadata(&path)?.is_none();
    match FenceFile::load(disk, path.clone()) {
        Ok(_) if !is_missing => return Ok(()),
        Ok(_) if dir.origin() == Origin::Created => {}
        Ok(_) => tracing::info!(%file, "there is no file of fences; deriving them from the topology"),
        Err(OpenError::Fences { reason, .. }) => {
            tracing::error!(%file, %reason, "the fences are corrupt; deriving them from the topology. Check the disk");
        }
        Err(error) => return Err(error),
    }
    if dir.origin() == Origin::Found {
        // First: the empty file is valid, and would pass for the truth after a crash.
        write_atomically(disk, &flag(dir), b"", Permissions::Default)?;
    }
    Ok(write_atomically(disk, &path, &encode_fences(&FenceTable::new()), Permissions::Default)?)
}

/// Whether the node may have acknowledged fences that it does not enforce. It must take no puts from other nodes then.
pub fn are_lost(disk: &dyn Disk, dir: &DataDir) -> DiskResult<bool> {
    Ok(disk.metadata(&flag(dir))?.is_some())
}

/// The fences that a stopped node has acknowledged; none if they are lost.
pub fn read(disk: &dyn Disk, dir: &DataDir) -> Result<Option<FenceTable>, OpenError> {
    let file = FenceFile::load(disk, FenceFile::path(dir))?;
    Ok((!are_lost(disk, dir)?).then(|| file.table()))
}

/// Records that the file again has every fence that the node can have acknowledged.
pub fn mark_derived(disk: &dyn Disk, dir: &DataDir) -> DiskResult<()> {
    disk.remove_file(&flag(dir))?;
    disk.sync_dir(dir.path())
}
