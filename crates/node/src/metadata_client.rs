//! A node's way to the metadata layer: its own replicas, or those of other nodes.

use crate::address_book::AddressBook;
use crate::directory::Directory;
use crate::forming::Settled;
use crate::node_network::Others;
use crate::open_stores::World;
use crate::pending_services::LateMetadata;
use crate::replica::{ReplicaSlot, Routed, Serving};
use crate::unjoined_node::UnjoinedNode;
use esker_cluster::{TopologyWatchOptions, TopologyWatcher, ViewHandle};
use esker_env::{Clock, Load};
use esker_jobs::RaftMembers;
use esker_rpc::grpc::RemoteMetadata;
use esker_rpc::transport::Network;
use esker_rpc::{Metadata, Proposer};
use esker_storage::DataDir;
use esker_types::{ClusterId, GroupId, NodeId};
use std::future::Future;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// The metadata layer, here or elsewhere, and the cluster's topology as it tells it.
pub struct MetadataClient {
    pub(crate) metadata: Arc<dyn Metadata>,
    /// This node's own replicas; none without the metadata role.
    pub(crate) replicas: ReplicaSlot,
    /// The replicas of other nodes, if this one may be without its own.
    pub(crate) remote: Option<Arc<dyn Metadata>>,
    /// The cluster's time, as near as it is known here.
    pub clock: Arc<dyn Clock>,
    /// The topology.
    pub views: ViewHandle,
    /// What goes on as long as the node does.
    tasks: Vec<JoinHandle<()>>,
    stop: CancellationToken,
}

/// What it takes to ask other nodes' replicas.
pub struct RemoteParts {
    cluster: ClusterId,
    pub(crate) dir: Arc<DataDir>,
    pub(crate) network: Network,
    address_book: Arc<AddressBook>,
}

impl RemoteParts {
    /// The parts of a node that knows its cluster.
    pub fn of(unjoined_node: &UnjoinedNode, settled: &Settled) -> RemoteParts {
        let UnjoinedNode { dir, network, address_book, .. } = unjoined_node;
        let (dir, network, address_book) = (dir.clone(), network.clone(), address_book.clone());
        RemoteParts { cluster: settled.cluster, dir, network, address_book }
    }
}

/// The members of group 0 as this node's replica knows them.
pub(crate) struct GroupMembers(ReplicaSlot);

impl RaftMembers for GroupMembers {
    fn contains(&self, node: NodeId) -> bool {
        let Some(replicas) = self.0.get() else { return true };
        let status = replicas.status(GroupId::DIRECTORY);
        status.map_or(true, |status| status.voters.contains(&node) || status.learners.contains(&node))
    }
}

impl MetadataClient {
    /// For a node that always has its replica.
    pub(crate) fn here(unjoined_node: &UnjoinedNode, own: Arc<Serving>) -> MetadataClient {
        // Nodes without replicas may ask this one from now on.
        unjoined_node.clock.open(own.clock.clone());
        unjoined_node.metadata.open(own.served.clone());
        let access = MetadataClient::over(own.own.clone(), own.clock.clone());
        access.replicas.set(Some(own));
        access
    }

    /// For a node that may gain or give up its replica.
    pub(crate) fn anywhere(
        unjoined_node: &UnjoinedNode,
        settled: &Settled,
        own: Option<Arc<Serving>>,
    ) -> MetadataClient {
        let slot = ReplicaSlot::default();
        slot.set(own);
        let access = MetadataClient::routed(&RemoteParts::of(unjoined_node, settled), slot.clone());
        let substitute: Arc<dyn Metadata> =
            Arc::new(LateMetadata::closed("this node has no replica of the index"));
        unjoined_node.clock.open(access.clock.clone());
        unjoined_node.metadata.open(Arc::new(Routed { slot, part: |it| it.served.clone(), substitute }));
        access
    }

    pub(crate) fn elsewhere(parts: &RemoteParts) -> MetadataClient {
        MetadataClient::routed(parts, ReplicaSlot::default())
    }

    fn routed(parts: &RemoteParts, slot: ReplicaSlot) -> MetadataClient {
        let (members, known) = watch::channel(Vec::new());
        let metadata = RemoteMetadata::new(parts.network.clone(), known);
        // The directory was marked after the groups had reached it. Until somebody answers, the gateway would believe that there
        // are no users yet, and take them for strangers.
        let metadata = Arc::new(metadata.at_level(parts.dir.level()));
        let (remote, clock): (Arc<dyn Metadata>, Arc<dyn Clock>) = (metadata.clone(), metadata.clock());
        let mut access = MetadataClient::over(
            Arc::new(Routed { slot: slot.clone(), part: |it| it.own.clone(), substitute: remote.clone() }),
            Arc::new(Routed { slot: slot.clone(), part: |it| it.clock.clone(), substitute: clock }),
        );
        (access.replicas, access.remote) = (slot, Some(remote));
        let directory = Directory {
            cluster: parts.cluster,
            node: parts.dir.node(),
            peers: Arc::new(Others(parts.network.clone())),
            address_book: parts.address_book.clone(),
            views: access.views.clone(),
            members,
            metadata,
        };
        access.go_on(directory.follow());
        access
    }

    fn over(metadata: Arc<dyn Metadata>, clock: Arc<dyn Clock>) -> MetadataClient {
        let stop = CancellationToken::new();
        let (keeper, views) = TopologyWatcher::new(metadata.clone(), TopologyWatchOptions::default());
        let tasks = vec![tokio::spawn(keeper.run(stop.clone()))];
        MetadataClient { metadata, replicas: ReplicaSlot::default(), remote: None, clock, views, tasks, stop }
    }

    /// What this node proposes and asks for itself.
    pub(crate) fn proposer(&self, world: &World) -> Proposer {
        Proposer::new(self.metadata.clone(), self.clock.clone(), world.random.clone())
    }

    /// Detects client load by the process's gateway and this node's logs.
    pub fn load(&self, world: &World) -> Load {
        let load = Load::of_requests(world.client_requests.clone());
        let (replicas, logs) = (self.replicas.clone(), self.replicas.clone());
        load.with_writes(move || replicas.get().map_or(0, |replicas| replicas.object_writes()))
            .with_logs(move |group| logs.get()?.status(group).ok()?.last_log_index)
    }

    /// The members of the Raft groups.
    pub(crate) fn members(&self) -> GroupMembers {
        GroupMembers(self.replicas.clone())
    }

    /// Runs a task until the node stops.
    pub(crate) fn go_on(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        self.tasks.push(tokio::spawn(async move {
            stop.run_until_cancelled(task).await;
        }));
    }

    /// Stops what goes on.
    pub(crate) async fn stop(self) -> Result<(), tokio::task::JoinError> {
        self.stop.cancel();
        for task in self.tasks {
            task.await?;
        }
        Ok(())
    }
}
