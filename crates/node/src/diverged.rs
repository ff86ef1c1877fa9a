//! Keeps a node stopped once its history has turned out to contradict its cluster's. A supervisor would otherwise restart it until
//! the leader sends a snapshot, which overwrites the only copy of acknowledged writes.

use crate::start_error::StartError;
use esker_env::{Disk, Permissions, write_atomically};
use esker_metadata::MetadataHandle;
use esker_storage::{DataDir, DataDirError};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) const MARK: &str = "diverged";

/// Refuses a marked directory.
pub fn check(disk: &dyn Disk, dir: &DataDir) -> Result<(), StartError> {
    let mark = dir.path().join(MARK);
    match disk.metadata(&mark).map_err(DataDirError::Disk)? {
        Some(_) => Err(StartError::Diverged { mark, node: dir.node() }),
        None => Ok(()),
    }
}

/// Passes on the failure of the node's replicas. A divergence is reported only after the directory is marked.
pub(crate) async fn report_failure(
    replicas: MetadataHandle,
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    report: watch::Sender<Option<String>>,
) {
    let mut failure = replicas.failure();
    let why = failure.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
    if replicas.has_diverged() {
        let write = move || write_atomically(&*disk, &dir.join(MARK), b"", Permissions::Default);
        if let Ok(Err(error)) = esker_env::spawn_blocking(write).await {
            tracing::error!(%error, "can't mark the directory: disable automatic restarts of this node");
        }
    }
    report.send_replace(Some(why.unwrap_or_else(|| "the replica is gone".to_owned())));
}
