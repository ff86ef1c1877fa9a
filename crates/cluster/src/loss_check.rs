//! Decides whether blobs are lost for good, before an operator accepts that.
//!
//! Unlike a read, this asks every storage node, because a replica may be left where it no longer belongs. And it gives no
//! verdict while any node or disk can't be asked. A coded blob is lost only if it also has fewer than k intact shards.

use crate::nodes::StorageNodes;
use crate::stripe::{ROW_CHANGES_MAX, StripeRows, claimed_stripes, has_enough_shards};
use crate::topology_watch::{ViewError, ViewHandle};
use esker_index::records::StripeRecord;
use esker_rpc::{
    BlobInfo, DiskCondition, DiskUsage, LossStep, MetadataError, Storage, StorageError, Wholeness,
};
use esker_types::{BlobId, ByteRange, NodeId};
use futures::TryStreamExt as _;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// For each answer of a node, a whole blob included.
const DEADLINE: Duration = Duration::from_secs(30);

/// Why it is not known whether blobs are lost.
#[derive(Debug, thiserror::Error)]
pub enum Undecided {
    /// The current topology could not be read.
    #[error(transparent)]
    View(#[from] ViewError),
    /// The stripe rows could not be read.
    #[error(transparent)]
    Rows(#[from] MetadataError),
    /// Stripes changed during every check.
    #[error("the data's shards are being moved or repaired. Try again later")]
    Changing,
    /// A node did not answer, or failed.
    #[error(
        "node {0} may have the data, but can't be checked: {1}. Bring it back, or declare it lost with `esker admin node replace`"
    )]
    Node(NodeId, StorageError),
    /// A disk is out of use or has failed.
    #[error(
        "the disk {1} of node {0} may have the data, but is not in use. Bring it back, or replace it with --replace-data-dir"
    )]
    Disk(NodeId, String),
    /// A node is still recovering from the loss of a disk.
    #[error("node {0} is still recovering the data of a failed disk. Try again when it has finished")]
    Recovering(NodeId),
}

/// Finds lost blobs.
pub struct LossCheck {
    /// The topology.
    pub views: ViewHandle,
    /// All storage nodes.
    pub nodes: Arc<StorageNodes>,
    /// Which blobs are coded.
    pub rows: StripeRows,
}

impl LossCheck {
    /// Those of these blobs that have neither an intact replica nor k intact shards. Takes at most [`LossStep::BLOBS_MAX`].
    pub async fn lost(&self, step: LossStep, mut blobs: Vec<BlobInfo>) -> Result<Vec<BlobId>, Undecided> {
        let view = self.views.refresh().await?;
        for node in view.storage_nodes() {
            let failed = |error| Undecided::Node(node, error);
            let storage = self.nodes.get(&view, node).map_err(failed)?;
            let usage = in_time(storage.usage()).await.map_err(failed)?;
            if let Some(disk) = failed_disk(&usage.disks) {
                return Err(Undecided::Disk(node, disk.path.clone()));
            }
            if usage.wholeness == Wholeness::Lacking {
                return Err(Undecided::Recovering(node));
            }
            blobs = not_on(&*storage, step, blobs).await.map_err(failed)?;
        }
        self.without_stripe(step, ids(&blobs)).await
    }

    /// Those of the blobs that shards don't give either. Rows are read after the replicas were missed, and again after the
    /// shards were, because a blob may be coded or its shards moved at any time.
    async fn without_stripe(&self, step: LossStep, mut blobs: Vec<BlobId>) -> Result<Vec<BlobId>, Undecided> {
        let mut missed = Vec::new();
        for _ in 0..=ROW_CHANGES_MAX {
            let rows = self.rows.coded(&blobs).await?;
            let coded = blobs.iter().zip(rows).filter_map(|(blob, row)| Some((*blob, row?)));
            let unchecked: Vec<_> = coded.filter(|stripe| !missed.contains(stripe)).collect();
            if unchecked.is_empty() {
                return Ok(blobs);
            }
            let readable = self.readable(step, &unchecked).await?;
            blobs.retain(|blob| !readable.contains(blob));
            missed.extend(unchecked);
        }
        Err(Undecided::Changing)
    }

    async fn readable(
        &self,
        step: LossStep,
        stripes: &[(BlobId, StripeRecord)],
    ) -> Result<BTreeSet<BlobId>, Undecided> {
        let view = self.views.refresh().await?;
        let mut readable = match step {
            LossStep::Find => claimed_stripes(&self.nodes, &view, stripes).await,
            LossStep::Read | LossStep::Accept => BTreeSet::new(),
        };
        let failed = |(node, error)| Undecided::Node(node, error);
        for (blob, record) in stripes {
            if !readable.contains(blob)
                && has_enough_shards(&self.nodes, &view, *blob, record).await.map_err(failed)?
            {
                readable.insert(*blob);
            }
        }
        Ok(readable)
    }
}

/// A disk that is not in use and may come back. One that was replaced stays listed, beside its successor at the same path.
fn failed_disk(disks: &[DiskUsage]) -> Option<&DiskUsage> {
    let is_in_use = |disk: &DiskUsage| matches!(disk.condition, DiskCondition::Sound | DiskCondition::Full);
    disks.iter().find(|disk| !disks.iter().any(|other| other.path == disk.path && is_in_use(other)))
}

/// Those of the blobs that this node lacks or has corrupt.
async fn not_on(
    storage: &dyn Storage,
    step: LossStep,
    blobs: Vec<BlobInfo>,
) -> Result<Vec<BlobInfo>, StorageError> {
    let claimed = match step {
        LossStep::Find => in_time(storage.stat(&ids(&blobs))).await?,
        LossStep::Read | LossStep::Accept => Vec::new(),
    };
    let mut left = Vec::new();
    for (at, info) in blobs.into_iter().enumerate() {
        if claimed.get(at) == Some(&Some(info.length)) {
            continue;
        }
        match in_time(read(storage, info)).await {
            Ok(()) => {}
            Err(StorageError::NotFound | StorageError::Corrupt(_) | StorageError::OutOfRange) => {
                left.push(info);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(left)
}

async fn read(storage: &dyn Storage, info: BlobInfo) -> Result<(), StorageError> {
    let range = ByteRange::whole(info.length).ok_or(StorageError::OutOfRange)?;
    let mut reader = storage.get(info.blob, range).await?;
    while reader.try_next().await?.is_some() {}
    Ok(())
}

fn ids(blobs: &[BlobInfo]) -> Vec<BlobId> {
    blobs.iter().map(|info| info.blob).collect()
}

async fn in_time<T>(call: impl Future<Output = Result<T, StorageError>>) -> Result<T, StorageError> {
    let late = |_| StorageError::Unavailable(format!("no answer within {DEADLINE:?}"));
    timeout(DEADLINE, call).await.map_err(late)?
}
