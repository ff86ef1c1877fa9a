//! Stored data between its first byte and the command that commits it.

use super::stripes::UploadStripes;
use super::{MetadataClient, ProposeError};
use esker_index::command::{CommandBody, StoredData};
use esker_index::outcome::{Done, Refusal};
use esker_rpc::BlobStore;
use esker_types::{DataId, GroupId, NodeId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Stored data that is discarded when this is dropped, unless a command settled it.
pub struct Pending {
    metadata: Arc<MetadataClient>,
    pub(crate) data: DataId,
    /// Bytes up to which blobs may exist: never less than what was stored.
    pub(crate) length: u64,
    /// Nodes that should have some of the replicas, and don't as far as is known.
    pub(crate) late: BTreeSet<NodeId>,
    /// Shared with the tasks that store blobs, so that a stripe is never without an owner.
    pub(crate) stripes: Arc<UploadStripes>,
    settled: bool,
}

impl Pending {
    /// Data of which nothing is stored yet.
    pub(crate) fn new(metadata: Arc<MetadataClient>, storage: Arc<dyn BlobStore>, data: DataId) -> Pending {
        let stripes = Arc::new(UploadStripes::new(Arc::clone(&metadata), storage, data));
        Pending { metadata, data, length: 0, late: BTreeSet::new(), stripes, settled: false }
    }

    /// The data, the nodes that have yet to get some of it, and its unstaged stripes, for the command.
    pub(crate) fn data(&self) -> StoredData {
        let late = self.late.iter().copied().collect();
        StoredData { data: self.data, late, stripes: self.stripes.remaining() }
    }

    /// Commits the command that names the data. There is no second command: a refusal makes the data garbage, and a shard is
    /// proposed under one deadline only (erasure 12).
    pub(super) async fn commit(mut self, group: GroupId, body: CommandBody) -> Result<Done, ProposeError> {
        let deadline = self.stripes.last_deadline().await?;
        let outcome = self.metadata.settle(group, body, deadline).await;
        self.settled = match outcome {
            Err(ProposeError::NotApplied(_)) => false,
            // It may never have reached the log, and staged data would then stay for `--orphan-age`.
            Err(ProposeError::Refused(Refusal::Expired)) => !self.stripes.exist(),
            // The outcome settled the data; or it may yet, and giving it up is not ours to decide.
            Ok(_) | Err(ProposeError::Refused(_) | ProposeError::Unknown) => true,
        };
        if self.settled {
            self.stripes.settled();
        }
        outcome
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if !self.settled && self.length > 0 {
            self.metadata.discard(self.data.group(), vec![(self.data, self.length)]);
        }
    }
}
