//! Keeps a node stopped once its history has turned out to contradict its cluster's. A supervisor would otherwise restart it until
//! the leader sends a snapshot, which overwrites the only copy of acknowledged writes.

use crate::metadata_client::MetadataClient;
use crate::start_error::StartError;
use esker_env::{Disk, Permissions, write_atomically};
use esker_storage::{DataDir, DataDirError};
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) const MARK: &str = "diverged";

/// Refuses a marked directory.
pub(crate) fn check(disk: &dyn Disk, dir: &DataDir) -> Result<(), StartError> {
    let mark = dir.path().join(MARK);
    match disk.metadata(&mark).map_err(DataDirError::Disk)? {
        Some(_) => Err(StartError::Diverged(mark)),
        None => Ok(()),
    }
}

/// The failure of the node's replicas, if it has any. A divergence is reported only after the directory is marked.
pub(crate) fn watch_failure(
    access: &mut MetadataClient,
    disk: Arc<dyn Disk>,
    dir: &DataDir,
) -> Option<watch::Receiver<Option<String>>> {
    let (replicas, mark) = (access.replicas.clone()?, dir.path().join(MARK));
    let (report, reported) = watch::channel(None);
    access.go_on(async move {
        let mut failure = replicas.failure();
        let why = failure.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        if replicas.has_diverged() {
            let write = move || write_atomically(&*disk, &mark, b"", Permissions::Default);
            if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
                tracing::error!(%error, "can't mark the directory: disable automatic restarts of this node");
            }
        }
        report.send_replace(why);
    });
    Some(reported)
}
