//! Which nodes to ask for what only metadata nodes know: those of the topology, once it is known, and until then
//! whoever of the known addresses is a member, and the metadata nodes that those name.

use crate::address_book::AddressBook;
use crate::forming::{Answer, Peers, ask, exact_address};
use esker_cluster::{ClusterView, ViewHandle};
use esker_rpc::JoinStage;
use esker_rpc::grpc::RemoteMetadata;
use esker_types::{ClusterId, NodeId, NodeRole};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

const PAUSE: Duration = Duration::from_millis(500);
/// Longer than an election takes.
const STALE: Duration = Duration::from_secs(10);

/// Finds metadata nodes for a node that is none.
pub(crate) struct Directory {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) address_book: Arc<AddressBook>,
    pub(crate) views: ViewHandle,
    pub(crate) members: watch::Sender<Vec<(NodeId, String)>>,
    /// Learns where the further groups are.
    pub(crate) metadata: Arc<RemoteMetadata>,
}

impl Directory {
    /// Follows the topology until it is dropped.
    pub(crate) async fn follow(self) {
        let mut views = self.views.subscribe();
        loop {
            let view = views.borrow_and_update().clone();
            let found =
                view.inspect(|view| self.metadata.learn(view.raft_groups())).as_deref().map(metadata_nodes);
            let changed = match found {
                Some(mut nodes) => {
                    self.tell(nodes.clone());
                    // The index may have moved to other disks while this node was cut off.
                    if self.views.age().is_some_and(|age| age > STALE) {
                        let mut met = self.members_met().await;
                        met.retain(|member| !nodes.contains(member));
                        nodes.append(&mut met);
                        self.tell(nodes);
                    }
                    timeout(STALE, views.changed()).await.unwrap_or(Ok(()))
                }
                None => {
                    self.tell(self.members_met().await);
                    // Nobody may have been met, or only nodes that know no more.
                    timeout(PAUSE, views.changed()).await.unwrap_or(Ok(()))
                }
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Says who can be asked. What was known is better than nobody.
    fn tell(&self, nodes: Vec<(NodeId, String)>) {
        self.members.send_if_modified(|members| {
            let new = !nodes.is_empty() && *members != nodes;
            if new {
                *members = nodes;
            }
            new
        });
    }

    /// The only known members may have no replica themselves, such as the seed of `--join`, or a new disk's sibling.
    async fn members_met(&self) -> Vec<(NodeId, String)> {
        let addresses = self.address_book.all();
        let (mut members, mut named) = (Vec::new(), BTreeSet::new());
        for (address, answer) in ask(&*self.peers, addresses.iter()).await {
            if let Answer::Said(hello) = answer
                && hello.cluster == Some(self.cluster)
                && hello.stage == JoinStage::Member
                && hello.node != self.node
            {
                members.push((hello.node, exact_address(address, &hello)));
                named.extend(hello.metadata_nodes);
            }
        }
        named.retain(|(node, _)| *node != self.node && members.iter().all(|(met, _)| met != node));
        members.extend(named);
        members
    }
}

pub(crate) fn metadata_nodes(view: &ClusterView) -> Vec<(NodeId, String)> {
    let nodes = view.nodes().iter();
    let asked = nodes.filter(|(_, record)| {
        record.takes_part() && record.info.roles.has(NodeRole::Metadata) && !record.info.address.is_empty()
    });
    asked.map(|(node, record)| (*node, record.info.address.clone())).collect()
}
