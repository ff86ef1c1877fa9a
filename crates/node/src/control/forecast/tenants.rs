//! Measures what else needs a data disk's space, so that its answers to pings tell the planners.

use super::SpaceWatch;
use crate::control::node::{Member, NodeControl};
use crate::replica;
use esker_env::{Disk, DiskResult, EntryKind, OpenMode, spawn_blocking};
use esker_storage::DataDir;
use std::path::Path;
use std::time::Duration;

/// That of pings. While a replica grows, what it has gained since counts twice.
const INTERVAL: Duration = Duration::from_secs(2);

impl NodeControl {
    /// Runs until it is dropped, if this node is a data disk.
    pub(super) async fn watch_tenants(&self, member: &Member) {
        if self.disks.is_none() || member.census.nodes.own().is_none() {
            return;
        }
        loop {
            if let Some(bytes) = member.report.space().index_bytes().await {
                member.census.liveness.tenants.send_modify(|tenants| tenants.index_bytes = bytes);
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

impl SpaceWatch {
    /// The log and rows of this node's replica. None if they can't be measured.
    pub(super) async fn index_bytes(&self) -> Option<u64> {
        let (disk, dir) = (self.disk.clone(), self.dir.clone());
        spawn_blocking(move || index_bytes(&*disk, &dir)).await.ok()?.ok()
    }
}

/// This includes a blob index that shares the replica's engine. Without a replica it only looks for a mark, which the system
/// answers from its cache, so the disk can spin down.
fn index_bytes(disk: &dyn Disk, dir: &Path) -> DiskResult<u64> {
    if replica::is_absent(disk, dir)? {
        return Ok(0);
    }
    Ok(allocated_bytes(disk, &DataDir::wal_in(dir))? + allocated_bytes(disk, &DataDir::kv_in(dir))?)
}

fn allocated_bytes(disk: &dyn Disk, dir: &Path) -> DiskResult<u64> {
    let sizes = disk.list(dir)?.into_iter().map(|entry| match entry.kind {
        EntryKind::File => disk.open(&dir.join(entry.name), OpenMode::Read)?.allocated_bytes(),
        EntryKind::Directory => allocated_bytes(disk, &dir.join(entry.name)),
        EntryKind::Other => Ok(0),
    });
    // Merges delete files all the time.
    sizes.filter(|size| !size.as_ref().is_err_and(esker_env::DiskError::is_not_found)).sum()
}
