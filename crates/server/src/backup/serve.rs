//! A node's side of a backup. It keeps no state, so each request may go to another node.

use super::read_whole;
use crate::directory::metadata_nodes;
use esker_backup::wire;
use esker_cluster::ViewHandle;
use esker_index::command::{CommandBody, HoldGarbage, ReleaseGarbage, RenewGarbageHold};
use esker_index::outcome::Refusal;
use esker_metadata::{MetadataHandle, RowBatches};
use esker_rpc::transport::Network;
use esker_rpc::{BackupReply, BackupRequest, BlobStore, ControlError, Proposer};
use esker_types::{ClusterId, GroupId};
use futures::stream::{self, StreamExt as _};
use hyper::body::Bytes;
use std::sync::Arc;

/// Answers `esker backup`.
pub(crate) struct BackupService {
    pub(crate) cluster: ClusterId,
    pub(crate) proposer: Proposer,
    /// None without the metadata role.
    pub(crate) replicas: Option<MetadataHandle>,
    pub(crate) views: ViewHandle,
    pub(crate) network: Network,
    pub(crate) blobs: Arc<dyn BlobStore>,
}

impl BackupService {
    pub(crate) async fn answer(&self, request: BackupRequest) -> Result<BackupReply, ControlError> {
        let reply = match request {
            BackupRequest::Hold(holder) => self.propose(HoldGarbage { holder }.into()).await?,
            BackupRequest::Renew(holder) => self.propose(RenewGarbageHold { holder }.into()).await?,
            BackupRequest::Release(holder) => self.propose(ReleaseGarbage { holder }.into()).await?,
            BackupRequest::Rows => return self.rows().await.map(frames),
            BackupRequest::Blob(blob, range) => {
                let bytes = read_whole(self.blobs.get(blob, range).await).await.map_err(unavailable)?;
                wire::encode_blob(blob, &bytes.unwrap_or_default())
            }
        };
        Ok(stream::iter([Ok(reply)]).boxed())
    }

    async fn propose(&self, command: CommandBody) -> Result<Bytes, ControlError> {
        match self.proposer.propose(GroupId::DIRECTORY, command).await.map_err(unavailable)? {
            Ok(_) => Ok(Bytes::copy_from_slice(self.cluster.as_bytes())),
            Err(Refusal::Malformed) => Err(ControlError::Refused(
                "too many backups are running, or were interrupted in the last ten minutes".to_owned(),
            )),
            Err(Refusal::PreconditionFailed) => Err(ControlError::Refused(
                "the backup paused for ten minutes, so data that it needs may be gone. Run it again"
                    .to_owned(),
            )),
            Err(refusal) => Err(unavailable(refusal)),
        }
    }

    async fn rows(&self) -> Result<RowBatches, ControlError> {
        if let Some(replicas) = &self.replicas {
            return replicas.export(GroupId::DIRECTORY).await.map_err(unavailable);
        }
        let view = self.views.refresh().await.map_err(unavailable)?;
        let mut failure = unavailable("no metadata node is known");
        for (node, address) in metadata_nodes(&view) {
            match esker_metadata::export_from(self.network.clone(), GroupId::DIRECTORY, node, address).await {
                Ok(rows) => return Ok(rows),
                Err(error) => failure = unavailable(error),
            }
        }
        Err(failure)
    }
}

fn frames(rows: RowBatches) -> BackupReply {
    let batches = rows.chain(stream::iter([Ok(Vec::new())])).enumerate();
    batches
        .map(|(number, rows)| rows.map(|rows| wire::encode_frame(number, &rows)).map_err(unavailable))
        .boxed()
}

fn unavailable(error: impl std::fmt::Display) -> ControlError {
    ControlError::Unavailable(error.to_string())
}
