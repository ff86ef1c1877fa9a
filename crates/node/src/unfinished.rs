//! The marks that an interrupted `esker restore` or `esker recover` leaves in a data directory. No node starts on one.

use esker_env::{Disk, DiskResult};
use std::path::Path;

/// The file that exists while a restore is under way.
pub const RESTORING: &str = "restoring";
/// The folder in which a recovery builds its files. Until it is committed, a node may start beside it.
pub const RECOVERING: &str = "recovering";
/// The folder that exists from when a recovery is committed until it ends.
pub const RECOVERED: &str = "recovered";
/// How the name of that folder begins afterwards, when it keeps the earlier index and log.
pub const BEFORE_RECOVERY: &str = "before-recovery-";

/// Whether a restore into this directory has begun and not ended.
pub fn is_half_restored(disk: &dyn Disk, data_dir: &Path) -> DiskResult<bool> {
    Ok(disk.metadata(&data_dir.join(RESTORING))?.is_some())
}

/// Whether a recovery in this directory was committed and has not ended.
pub fn is_half_recovered(disk: &dyn Disk, data_dir: &Path) -> DiskResult<bool> {
    Ok(disk.metadata(&data_dir.join(RECOVERED))?.is_some())
}
