//! Puts a new index and log in the place of the old ones, so that a crash at any moment can be continued.
//!
//! They are built in `recovering/new`. Renaming `recovering` to `recovered` commits the recovery: no server starts from then on
//! until the old files have moved into that directory and the new ones out of it. It is kept as `before-recovery-TIME`.

use crate::BackupError;
use esker_env::{Disk, DiskResult, Permissions, write_atomically};
use esker_node::open_stores::World;
use esker_node::unfinished::{BEFORE_RECOVERY, RECOVERED};
use esker_s3::times::format_amz_date;
use std::path::{Path, PathBuf};

pub(super) const NEW: &str = "new";

/// Commits the recovery whose durable files are in `building`.
pub(super) fn begin(disk: &dyn Disk, building: &Path, report: &str) -> DiskResult<()> {
    disk.sync_dir(&building.join(NEW))?;
    write_atomically(disk, &building.join("report.txt"), report.as_bytes(), Permissions::Default)?;
    rename(disk, building, &building.with_file_name(RECOVERED))
}

/// Swaps the files of a committed recovery. Returns the directory that keeps the old ones.
pub(super) fn finish(world: &World, data_dir: &Path) -> Result<PathBuf, BackupError> {
    let (disk, folder) = (&*world.disk, data_dir.join(RECOVERED));
    let keep = |name: &str| match disk.metadata(&data_dir.join(name))? {
        Some(_) => rename(disk, &data_dir.join(name), &folder.join(name)),
        None => Ok(()),
    };
    keep("kv.damaged")?;
    for name in ["wal", "kv"] {
        let new = folder.join(NEW).join(name);
        if disk.metadata(&new)?.is_some() {
            keep(name)?;
            rename(disk, &new, &data_dir.join(name))?;
        }
    }
    disk.remove_dir_all(&folder.join(NEW))?;
    let mut kept =
        data_dir.join(format!("{BEFORE_RECOVERY}{}", format_amz_date(world.clock.now().seconds())));
    while disk.metadata(&kept)?.is_some() {
        kept.as_mut_os_string().push("+");
    }
    rename(disk, &folder, &kept)?;
    Ok(kept)
}

fn rename(disk: &dyn Disk, from: &Path, to: &Path) -> DiskResult<()> {
    disk.rename(from, to)?;
    [to, from].iter().filter_map(|path| path.parent()).try_for_each(|parent| disk.sync_dir(parent))
}
