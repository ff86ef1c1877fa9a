//! Remembers outside the data directories that this server has a store, so that an unmounted disk does not become a new one.
//!
//! The record only forbids founding. An empty node may still join its cluster, and a restore may fill its directories.

use crate::settings::{NewStore, Settings};
use crate::start_error::StartError;
use esker_env::{Disk, DiskResult, Permissions, read_file, write_atomically};
use esker_types::ClusterId;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const FILE: &str = "store";
const FILE_BYTES_MAX: u64 = 4096;
const RETRY_PAUSE: Duration = Duration::from_secs(5);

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

/// Records the store durably. A full system disk must not stop a store whose own disks are sound, so a failure is retried in the
/// background, and `unrecorded` describes it meanwhile.
pub async fn keep(
    settings: &Settings,
    disk: Arc<dyn Disk>,
    cluster: ClusterId,
    unrecorded: watch::Sender<Option<String>>,
) {
    let Some(dir) = settings.state_dir.clone() else { return };
    let record = move |attempt| {
        let (disk, dir) = (disk.clone(), dir.clone());
        esker_env::spawn_blocking(move || write(&*disk, &dir, cluster, attempt))
    };
    let Ok(Err(error)) = record(Attempt::First).await else { return };
    let remark =
        format!("state_dir is not writable, so an unmounted disk could become a new, empty store: {error}");
    tracing::error!("{remark}");
    unrecorded.send_replace(Some(remark));
    tokio::spawn(async move {
        while !matches!(record(Attempt::Retry).await, Ok(Ok(()))) {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        unrecorded.send_replace(None);
        tracing::info!("state_dir now records the store");
    });
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Attempt {
    First,
    Retry,
}

fn write(disk: &dyn Disk, dir: &Path, cluster: ClusterId, attempt: Attempt) -> DiskResult<()> {
    let (file, text) = (dir.join(FILE), format!("esker store, format 1\ncluster {cluster}\n"));
    let found = read_file(disk, &file, FILE_BYTES_MAX)?;
    if found.as_deref() == Some(text.as_bytes()) {
        // An earlier attempt may have ended just after its rename.
        return disk.sync_dir(dir);
    }
    if found.is_some() && attempt == Attempt::First {
        tracing::warn!(%cluster, "this server last ran a different store; unless you restored it, check its mounts");
    }
    disk.create_dir_all(dir)?;
    write_atomically(disk, &file, text.as_bytes(), Permissions::Default)
}
