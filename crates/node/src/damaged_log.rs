//! A node whose log is corrupt, cut short or incomplete gets a new one, if other nodes vote.
//!
//! 1. The log's files move to `wal/damaged`, and an empty log takes their place. While that folder exists, the log counts as
//!    lost, also after a crash.
//! 2. The metadata role waits for all other members, and takes its vote and its rows from them
//!    (`metadata/src/network/lost_log.rs` says why that is safe). The node keeps its id and its data.
//! 3. The folder is removed.
//!
//! If `wal` has no file at all, its disk may only not be mounted. That is left to the operator.

use crate::rejoin;
use crate::start_error::StartError;
use esker_env::{Disk, DiskResult};
use esker_kv::Engine;
use esker_metadata::{HistoryError, Remedy, StartError as MetadataError};
use esker_storage::{DataDir, DataDirError};
use esker_types::GroupId;
use esker_wal::Wal;
use std::path::{Path, PathBuf};

pub(crate) fn aside(dir: &DataDir) -> PathBuf {
    dir.wal().join("damaged")
}

/// Whether the log is an empty one in place of a lost one.
pub fn is_lost(disk: &dyn Disk, dir: &DataDir) -> Result<bool, DataDirError> {
    Ok(disk.metadata(&aside(dir))?.is_some())
}

/// Whether other nodes can replace the log.
pub(crate) fn is_replaceable(others: &[String], remedy: Remedy) -> bool {
    !others.is_empty() && remedy != Remedy::RestoreBackup
}

/// Refuses a replaceable log of which nothing is left, not even a spare file.
pub(crate) fn check_mounted(disk: &dyn Disk, dir: &DataDir) -> Result<(), StartError> {
    if has_files(disk, &dir.wal(), "spare")? || is_lost(disk, dir)? {
        return Ok(());
    }
    let what =
        format!("the log in {} is gone. If it is on a disk of its own, mount that", dir.wal().display());
    Err(StartError::IdentityLost { what, flag: rejoin::flag(Some(dir.node())) })
}

/// Opens a replaceable log with `open`, or an empty one in its place. Blocks.
pub(crate) fn open(
    disk: &dyn Disk,
    dir: &DataDir,
    engine: &dyn Engine,
    segment_bytes: u64,
    open: impl Fn() -> Result<Wal, StartError>,
) -> Result<Wal, StartError> {
    let in_log = |what: &dyn std::fmt::Display| format!("{}: {what}", dir.wal().display());
    let damage = if is_lost(disk, dir)? {
        in_log(&"an earlier start began to replace it")
    } else if let Some(file) = short_file(disk, dir, segment_bytes).map_err(DataDirError::Disk)? {
        format!("{} is truncated", file.display())
    } else {
        match open() {
            Ok(wal) if wal.state(GroupId::DIRECTORY.0).vote.is_none() && dir.is_formed(disk)? => {
                in_log(&"it has lost its vote")
            }
            Ok(wal) => match HistoryError::of_log(engine, &wal, dir.node()) {
                Some(behind) => in_log(&behind),
                None => return Ok(wal),
            },
            Err(StartError::LogDamaged { damage, .. }) => damage.to_string(),
            Err(error) => return Err(error),
        }
    };
    tracing::error!(
        %damage,
        "the log is corrupt; replacing it once all other metadata nodes answer. Check the disk. If one of them is gone for \
         good and the rest are a majority, start this node with {}",
        rejoin::flag(Some(dir.node()))
    );
    put_aside(disk, dir).map_err(DataDirError::Disk)?;
    open()
}

/// Adds the name of the log's last file to an error that says that the log has lost its end.
pub(crate) fn with_file(error: MetadataError, disk: &dyn Disk, dir: &DataDir) -> StartError {
    use HistoryError::{LogBehind, LogMissing};
    match (&error, files(disk, dir).unwrap_or_default().pop()) {
        (MetadataError::History { source: LogBehind { .. } | LogMissing { .. }, .. }, Some(file)) => {
            StartError::LogBehind { file, error }
        }
        _ => error.into(),
    }
}

/// Removes the lost log, if there is one: the new one keeps its promises.
pub(crate) fn forget(disk: &dyn Disk, dir: &DataDir) -> Result<(), DataDirError> {
    if is_lost(disk, dir)? {
        disk.remove_dir_all(&aside(dir))?;
        tracing::info!("the log is whole again");
    }
    Ok(())
}

fn files(disk: &dyn Disk, dir: &DataDir) -> DiskResult<Vec<PathBuf>> {
    let paths = disk.list(&dir.wal())?.into_iter().map(|entry| dir.wal().join(entry.name));
    Ok(paths.filter(|path| path.extension().is_some_and(|extension| extension == "wal")).collect())
}

/// A file has its full length before it gets its name. The log itself takes a shorter one for one of other options, and what
/// was cut off for a torn tail.
fn short_file(disk: &dyn Disk, dir: &DataDir, full_bytes: u64) -> DiskResult<Option<PathBuf>> {
    for path in files(disk, dir)? {
        if disk.metadata(&path)?.is_some_and(|file| file.len < full_bytes) {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Moves files and not the directory, which may be a mount point.
fn put_aside(disk: &dyn Disk, dir: &DataDir) -> DiskResult<()> {
    let aside = aside(dir);
    disk.create_dir_all(&aside)?;
    for path in files(disk, dir)? {
        let target = aside.join(path.file_name().unwrap_or_default());
        match disk.metadata(&target)? {
            // The file of an earlier attempt must not replace the original.
            Some(_) => disk.remove_file(&path)?,
            None => disk.rename(&path, &target)?,
        }
    }
    disk.sync_dir(&aside)?;
    disk.sync_dir(&dir.wal())
}

/// Whether there is a file with an extension, readable or not.
pub fn has_files(disk: &dyn Disk, dir: &Path, extension: &str) -> Result<bool, DataDirError> {
    let entries = disk.list(dir).map_err(DataDirError::Disk)?;
    Ok(entries.iter().any(|entry| Path::new(&entry.name).extension().is_some_and(|found| found == extension)))
}
