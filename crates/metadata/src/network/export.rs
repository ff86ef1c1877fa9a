//! Rows for a backup that asks a node without a replica.

use std::io;
use std::time::Duration;

use esker_index::query::GetGroupSummary;
use esker_rpc::MetadataExt as _;
use esker_rpc::grpc::RemoteMetadata;
use esker_rpc::transport::Network;
use esker_types::{GroupId, NodeId};
use futures::stream::{self, StreamExt as _};
use tokio::sync::watch;

use crate::export::RowBatches;
use crate::network::{Link, Peers, take_snapshot};
use crate::proto::{ReadRowsRequest, snapshot_message::Part};
use crate::snapshot::{Summary, Totals, read_rows};

/// How long the node may take to begin its answer.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Like [`MetadataHandle::export`](crate::MetadataHandle::export), but from another node's replica.
pub async fn export_from(
    network: Network,
    group: GroupId,
    node: NodeId,
    address: String,
) -> io::Result<RowBatches> {
    // A replica catches up with its leader before it answers a query.
    let (_members, only) = watch::channel(vec![(node, address.clone())]);
    RemoteMetadata::new(network.clone(), only).ask(group, GetGroupSummary).await.map_err(io::Error::other)?;

    let mut client =
        Peers::new(Some(network)).client(group, node, &address, Link::Snapshot).map_err(io::Error::other)?;
    let reply = tokio::time::timeout(ANSWER_MAX, client.read_rows(ReadRowsRequest::default())).await?;
    Ok(batches_of(reply.map_err(io::Error::other)?.into_inner()))
}

/// The rows in the messages of a snapshot.
pub(super) fn batches_of(messages: take_snapshot::Messages) -> RowBatches {
    let batches =
        stream::try_unfold((messages, Summary::default()), |(mut messages, mut summary)| async move {
            loop {
                match take_snapshot::next(&mut messages).await.map_err(io::Error::other)? {
                    Part::Header(_) => {}
                    Part::Chunk(chunk) => {
                        let rows = read_rows(&chunk, &mut summary).map_err(io::Error::other)?;
                        return Ok(Some((rows, (messages, summary))));
                    }
                    Part::Footer(footer) => {
                        let is_whole =
                            summary.totals() == Totals { rows: footer.rows, state_hash: footer.state_hash };
                        return if is_whole {
                            Ok(None)
                        } else {
                            Err(io::Error::other("rows were lost on their way"))
                        };
                    }
                }
            }
        });
    batches.boxed()
}
