//! Remembers outside the data directories that this server has a store, so that an unmounted disk does not become a new one.
//!
//! The record only forbids founding. An empty node may still join its cluster, and a restore may fill its directories.

use crate::settings::{NewStore, Settings};
use crate::start_error::StartError;
use esker_env::{Disk, DiskResult, Permissions, read_file, write_atomically};
use esker_types::ClusterId;
use std::path::Path;

const FILE: &str = "store";
const FILE_BYTES_MAX: u64 = 4096;

/// Why this server must not found a store, if so.
pub(crate) fn veto(settings: &Settings, disk: &dyn Disk) -> Option<String> {
    let (cause, way_out) = if settings.new_store == NewStore::Forbidden {
        let way_out = "unset it (with the Helm chart, delete the ConfigMap NAME-store)";
        ("forbid_new_store is set".to_owned(), way_out)
    } else {
        let file = settings.state_dir.as_ref()?.join(FILE);
        match disk.metadata(&file) {
            Ok(None) => return None,
            Ok(Some(_)) => {
                (format!("{} says that this server has a store", file.display()), "delete that file")
            }
            Err(error) => (format!("state_dir can't be read ({error})"), "make it readable"),
        }
    };
    Some(format!(
        "there is no data here, but {cause}. Mount the disk, or restore a backup. For a new, empty store, {way_out}, and restart"
    ))
}

/// Refuses a server without data that may not found a store and has no cluster to wait for, before it writes to a bare mount point.
pub fn check_empty_start(settings: &Settings, disk: &dyn Disk) -> Result<(), StartError> {
    match veto(settings, disk) {
        Some(why) if settings.cluster.endpoint.is_none() => Err(StartError::Disk(why)),
        _ => Ok(()),
    }
}

/// Records the store durably. A failure is only logged: a full system disk must not stop a store whose own disks are sound.
pub fn keep(settings: &Settings, disk: &dyn Disk, cluster: ClusterId) {
    if let Some(dir) = &settings.state_dir
        && let Err(error) = write(disk, dir, cluster)
    {
        tracing::error!(%error, "state_dir is not writable, so an unmounted disk could become a new, empty store");
    }
}

fn write(disk: &dyn Disk, dir: &Path, cluster: ClusterId) -> DiskResult<()> {
    let (file, text) = (dir.join(FILE), format!("esker store, format 1\ncluster {cluster}\n"));
    match read_file(disk, &file, FILE_BYTES_MAX)? {
        Some(found) if found == text.as_bytes() => return Ok(()),
        Some(_) => {
            tracing::warn!(%cluster, "this server last ran a different store; unless you restored it, check its mounts");
        }
        None => disk.create_dir_all(dir)?,
    }
    write_atomically(disk, &file, text.as_bytes(), Permissions::Default)
}
