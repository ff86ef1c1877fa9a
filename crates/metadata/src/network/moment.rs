//! The rows of several groups as of one moment, for a backup (scale 11).
//!
//! Each leader pauses and gives a view. Once all views are open, each is asked for a read index. If that is its view's last entry,
//! the group did not change from before the last view was opened until after, so all views show that moment.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use esker_rpc::transport::Network;
use esker_types::{GroupId, NodeId};
use futures::future::{join_all, select_ok, try_join_all};
use futures::stream::{BoxStream, StreamExt as _, TryStreamExt as _, select_all};
use tokio::time::{sleep, timeout};

use crate::MetadataHandle;
use crate::export::{RowBatches, of_view};
use crate::network::export::batches_of;
use crate::network::fetch_rows::{ANSWER_MAX, ask_for_rows};
use crate::network::{Client, Link, Peers};
use crate::node::Group;
use crate::proto::{ReadIndexRequest, ReadRowsRequest, read_index_reply};

const ATTEMPTS: u32 = 5;
/// Between two attempts, so that clients are not delayed all the time.
const REST: Duration = Duration::from_secs(1);

/// Batches of rows, each with its group. The groups take turns, so that no sender is left idle; each one's rows are in key order.
pub type GroupBatches = BoxStream<'static, io::Result<(GroupId, Vec<(Bytes, Bytes)>)>>;

/// All rows of these groups, as of one moment during the call. Each group comes with the other nodes that may lead it.
///
/// # Errors
/// A group has no leader, or never stood still.
pub async fn export_moment(
    own: Option<&MetadataHandle>,
    network: Network,
    groups: &BTreeMap<GroupId, Vec<(NodeId, String)>>,
) -> io::Result<GroupBatches> {
    let (peers, mut attempts) = (Peers::new(Some(network)), 1);
    loop {
        let leaders =
            try_join_all(groups.iter().map(|(group, nodes)| Leader::find(own, &peers, *group, nodes)));
        match async { attempt(&leaders.await?).await }.await {
            Err(error) if attempts < ATTEMPTS => {
                tracing::debug!(%error, "no common moment of all groups yet");
            }
            ended => return ended,
        }
        attempts += 1;
        sleep(REST).await;
    }
}

async fn attempt(leaders: &[Leader]) -> io::Result<GroupBatches> {
    let views = join_all(leaders.iter().map(Leader::paused_rows)).await;
    let indexes = join_all(leaders.iter().map(|leader| leader.read_index(true))).await;
    let mut all = Vec::new();
    for ((&Leader { group, .. }, view), index) in leaders.iter().zip(views).zip(indexes) {
        let (last, rows) = view?;
        if index? != last {
            return Err(failure(group, "changed while the other groups were read"));
        }
        all.push(rows.map_ok(move |rows| (group, rows)));
    }
    Ok(select_all(all).boxed())
}

struct Leader {
    group: GroupId,
    replica: Replica,
}

enum Replica {
    Here(Arc<Group>),
    /// The rows have a connection of their own, which they may fill.
    Elsewhere {
        rows: Box<Client>,
        index: Box<Client>,
    },
}

impl Leader {
    async fn find(
        own: Option<&MetadataHandle>,
        peers: &Peers,
        group: GroupId,
        nodes: &[(NodeId, String)],
    ) -> io::Result<Leader> {
        let here = own.and_then(|own| own.group(group).ok()).map(Replica::Here);
        let elsewhere = nodes.iter().filter_map(|(node, address)| {
            let client = |link| peers.client(group, *node, address, link).ok().map(Box::new);
            Some(Replica::Elsewhere { rows: client(Link::Snapshot)?, index: client(Link::ReadIndex)? })
        });
        let confirm = |replica| {
            let leader = Leader { group, replica };
            Box::pin(async move { leader.read_index(false).await.map(|_| leader) })
        };
        let candidates: Vec<_> = here.into_iter().chain(elsewhere).map(confirm).collect();
        if candidates.is_empty() {
            return Err(failure(group, "has no member that is known"));
        }
        Ok(select_ok(candidates).await?.0)
    }

    async fn read_index(&self, resume: bool) -> io::Result<u64> {
        let asked = async {
            match &self.replica {
                Replica::Here(group) if resume => group.resume().await.ok(),
                Replica::Here(group) => group.read_index_here().await.ok(),
                Replica::Elsewhere { index, .. } => {
                    match Client::clone(index)
                        .read_index(ReadIndexRequest { resume })
                        .await
                        .ok()?
                        .into_inner()
                        .result?
                    {
                        read_index_reply::Result::Index(index) => Some(index),
                        _ => None,
                    }
                }
            }
        };
        let index = timeout(ANSWER_MAX, asked).await.ok().flatten();
        index.ok_or_else(|| failure(self.group, "has no leader that a majority follows"))
    }

    /// The rows, and the index of the last entry that they include.
    async fn paused_rows(&self) -> io::Result<(u64, RowBatches)> {
        let rows = match &self.replica {
            Replica::Here(group) => {
                let view = timeout(ANSWER_MAX, group.paused_view()).await.ok().and_then(Result::ok);
                view.and_then(|view| Some((view.pointer.applied?.index, of_view(view))))
            }
            Replica::Elsewhere { rows, .. } => {
                let offer =
                    ask_for_rows(Client::clone(rows), ReadRowsRequest { index: 0, pause: true }).await;
                offer.ok().map(|offer| (offer.last.index, batches_of(offer.messages)))
            }
        };
        rows.ok_or_else(|| failure(self.group, "could not be paused"))
    }
}

fn failure(group: GroupId, what: &str) -> io::Error {
    io::Error::other(format!("group {} {what}", group.0))
}
