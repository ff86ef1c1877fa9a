//! Keeps older releases out of the data directory once the cluster writes what they can't read, and calls without TLS out of
//! the cluster.

use crate::proposals::Proposals;
use esker_env::Disk;
use esker_rpc::transport::PlainCalls;
use esker_storage::{DataDir, Origin};
use esker_types::FormatLevel;
use std::sync::Arc;
use std::time::Duration;

/// How often the level is looked at.
const PAUSE: Duration = Duration::from_millis(100);
/// How long to wait after a marker could not be written: each failure is logged.
const FAILED_PAUSE: Duration = Duration::from_secs(30);

/// Writes a level into the directory's marker.
pub(crate) async fn mark(dir: &Arc<DataDir>, disk: &Arc<dyn Disk>, level: FormatLevel) {
    let (writing, disk) = (dir.clone(), disk.clone());
    match esker_env::spawn_blocking(move || writing.mark_level(&*disk, level)).await {
        // Nothing was upgraded.
        Ok(Ok(())) if dir.origin() == Origin::Created => {
            tracing::debug!(%level, "older releases can't use this new data directory");
        }
        Ok(Ok(())) => {
            tracing::info!(%level, "the upgrade is finished: older releases can't use this data directory any more");
        }
        Ok(Err(error)) => {
            tracing::warn!(%error, "can't write the format level into the data directory's marker");
        }
        // The process is ending.
        Err(_) => {}
    }
}

/// Marks the directory with each level that the cluster is raised to, until it is dropped. From the second on all nodes speak
/// TLS.
pub(crate) async fn follow(
    proposals: Proposals,
    dir: Arc<DataDir>,
    disk: Arc<dyn Disk>,
    plain_calls: PlainCalls,
) {
    loop {
        let level = proposals.level();
        if level > dir.level() {
            mark(&dir, &disk, level).await;
        }
        if level > FormatLevel::One {
            plain_calls.end();
        }
        let is_marked = dir.level() >= level;
        tokio::time::sleep(if is_marked { PAUSE } else { FAILED_PAUSE }).await;
    }
}
