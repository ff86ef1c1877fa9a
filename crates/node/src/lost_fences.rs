//! Derives lost fences from the topology, and keeps other nodes from the storage role until then.
//!
//! A node acknowledges only committed epochs, so the current epoch of each placement group is at least any that it has
//! acknowledged. A higher fence is safe: a gateway that it refuses reads the topology and retries. This node's own gateway
//! need not wait, since it has read the topology after the start.

use crate::metadata_client::MetadataClient;
use crate::pending_services::LateStorage;
use crate::start_error::StartError;
use esker_cluster::{ViewError, ViewHandle};
use esker_env::Disk;
use esker_rpc::Storage;
use esker_storage::{DataDir, DataDirError, lost_fences};
use esker_types::Fence;
use std::sync::Arc;
use std::time::Duration;

/// After fences could not be written: each failure is logged.
const FAILED_PAUSE: Duration = Duration::from_secs(10);

/// Offers the storage role to other nodes: at once, or when its fences are derived.
pub(crate) fn offer(
    storage: Arc<dyn Storage>,
    offered: Arc<LateStorage>,
    disk: Arc<dyn Disk>,
    dir: Arc<DataDir>,
    access: &mut MetadataClient,
) -> Result<(), StartError> {
    if !lost_fences::are_lost(&*disk, &dir).map_err(DataDirError::Disk)? {
        offered.open(storage);
        return Ok(());
    }
    let views = access.views.clone();
    access.go_on(async move {
        if derive(&*storage, &views).await.is_err() {
            // The node is stopping; the next start derives them.
            return;
        }
        offered.open(storage);
        if let Ok(Err(error)) =
            esker_env::spawn_blocking(move || lost_fences::mark_derived(&*disk, &dir)).await
        {
            tracing::warn!(%error, "the fences will be derived again at the next start");
        }
    });
    Ok(())
}

async fn derive(storage: &dyn Storage, views: &ViewHandle) -> Result<(), ViewError> {
    loop {
        // A refresh waits by itself, and the watcher logs why it fails.
        let view = match views.refresh().await {
            Err(ViewError::TimedOut) => continue,
            view => view?,
        };
        let current = view.placements().iter().map(|state| Fence { group: state.group, epoch: state.epoch });
        match storage.fence(&current.collect::<Vec<_>>()).await {
            Ok(()) => return Ok(()),
            Err(error) => tracing::warn!(%error, "the derived fences can't be written; retrying"),
        }
        tokio::time::sleep(FAILED_PAUSE).await;
    }
}
