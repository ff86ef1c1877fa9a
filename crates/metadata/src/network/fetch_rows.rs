//! Rows for a node that has lost its own, but not its log.
//!
//! Rows follow from the log, so any replica's are as good as those that are gone:
//!
//! 1. Node 3's engine has lost rows. Its log begins after entry 70: what came before can't be applied again.
//! 2. Before it takes part, node 3 asks the others for their rows. Node 2 has applied the log up to entry 90, and gives them.
//! 3. Node 3 installs them like a snapshot, and goes on from entry 91.
//!
//! Its votes and its log are whole all the time, so it need not give up its vote. Releases before this one don't answer.
//!
//! Nobody keeps the log for it meanwhile, since its leader takes it for dead. If the leader has purged entries that node 3
//! never acknowledged, a snapshot follows, and that one does pin the log (`log/retention.rs`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use esker_env::spawn_blocking;
use esker_types::NodeId;
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::time::Instant;
use tonic::Status;

use crate::codec::Encoded as _;
use crate::log::LogStore;
use crate::network::send_snapshot::message_part;
use crate::network::{Client, Link, Peers, take_snapshot};
use crate::proto::{ReadRowsRequest, SnapshotHeader, SnapshotMessage, snapshot_message::Part};
use crate::rows::{GroupRows, RowsView, TermBounds};
use crate::snapshot::ChunkReader;
use crate::types::{LogId, Peer, SnapshotMeta};

/// How long the others are asked. They may be starting, too.
const PATIENCE: Duration = Duration::from_secs(30);
/// Between two rounds.
const PAUSE: Duration = Duration::from_millis(250);
/// A node that doesn't begin to answer in this time is passed over.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(5);

/// A view's rows as messages.
pub(super) type Rows = BoxStream<'static, Result<SnapshotMessage, Status>>;

/// Gives the rows of a view that are the result of the log up to `index` or further.
pub(super) fn give(view: Arc<RowsView>, index: u64) -> Result<Rows, Status> {
    if view.pointer.applied.is_none_or(|applied| applied.index < index) {
        return Err(Status::out_of_range("this node has not applied that entry"));
    }
    let header = SnapshotHeader {
        vote: bytes::Bytes::new(),
        meta: view.pointer.meta().encode(),
        term_bounds: view.bounds.encode(),
    };
    let header = stream::iter([Ok(SnapshotMessage { part: Some(Part::Header(header)) })]);
    // A part is read when the one before has gone, so that nothing piles up here.
    let parts = stream::unfold(ChunkReader::new(view), |mut reader| async move {
        let read = spawn_blocking(move || {
            let part = reader.next();
            (reader, part)
        });
        // A job that ends early does so with its runtime.
        let (reader, part) = read.await.ok()?;
        let message = part?.map(|part| SnapshotMessage { part: Some(message_part(part)) });
        Some((message.map_err(|error| Status::internal(error.to_string())), reader))
    });
    Ok(header.chain(parts).boxed())
}

/// Replaces a group's rows by those of another replica that are the result of the log up to `index` or further.
///
/// # Errors
/// What the last one said, if nobody had them in time.
pub(crate) async fn fetch_rows(
    peers: &Peers,
    others: &BTreeMap<NodeId, Peer>,
    rows: &Arc<GroupRows>,
    index: u64,
    log: &mut LogStore,
) -> Result<(), Status> {
    let group = rows.group();
    let deadline = Instant::now() + PATIENCE;
    loop {
        let mut last = Status::unavailable("nothing is left that says who the others are");
        for (from, peer) in others {
            let fetched = match peers.client(group, *from, &peer.address, Link::Snapshot) {
                Ok(client) => fetch_from(client, rows, index, log).await,
                Err(error) => Err(Status::unavailable(error.to_string())),
            };
            match fetched {
                Ok(()) => {
                    tracing::info!(group = group.0, %from, "got the rows of another node");
                    return Ok(());
                }
                Err(error) => last = error,
            }
        }
        if others.is_empty() || Instant::now() > deadline {
            return Err(last);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Rows that another node has begun to send.
pub(super) struct Offer {
    pub(super) meta: SnapshotMeta,
    /// The last entry that was applied to them.
    pub(super) last: LogId,
    pub(super) bounds: TermBounds,
    pub(super) messages: take_snapshot::Messages,
}

/// Asks a node for rows that are the result of the log up to `index` or further.
pub(super) async fn offer(client: Client, index: u64) -> Result<Offer, Status> {
    ask_for_rows(client, ReadRowsRequest { index, pause: false }).await
}

pub(super) async fn ask_for_rows(mut client: Client, request: ReadRowsRequest) -> Result<Offer, Status> {
    let asked = tokio::time::timeout(ANSWER_MAX, client.read_rows(request)).await;
    let mut messages = asked.map_err(|_| Status::deadline_exceeded("no answer"))??.into_inner();
    let Part::Header(header) = take_snapshot::next(&mut messages).await? else {
        return Err(Status::data_loss("rows start with a header"));
    };
    let meta = SnapshotMeta::decode(header.meta).map_err(|error| Status::data_loss(error.to_string()))?;
    let Some(last) = meta.last_log_id.filter(|last| last.index >= request.index) else {
        return Err(Status::data_loss("the rows are older than they were to be"));
    };
    Ok(Offer { meta, last, bounds: take_snapshot::read_bounds(header.term_bounds)?, messages })
}

async fn fetch_from(
    client: Client,
    rows: &Arc<GroupRows>,
    index: u64,
    log: &mut LogStore,
) -> Result<(), Status> {
    let Offer { meta, last, bounds, messages } = offer(client, index).await?;
    let received = take_snapshot::receive(rows, bounds, messages).await?;
    // Others may have elected a leader while this node was away. First, so that a crash leaves no rows of a term that the log
    // doesn't know.
    log.accept_leader_of(last).await.map_err(|error| Status::internal(error.to_string()))?;
    take_snapshot::blocking(move || received.install(meta)).await
}
