//! The way to other metadata nodes: clients over the connections of `esker_rpc::transport`.

use esker_rpc::grpc::pipeline::{Call, Method, Pipelines};
use prost::Message;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tonic::{Request, Response, Status};

use esker_rpc::transport::{AuthChannel, Network, Plane, Purpose};
use esker_types::{GroupId, NodeId};
use tonic::service::interceptor::InterceptedService;

use crate::network::MESSAGE_BYTES_MAX;
use crate::network::group_header::ForGroup;
use crate::proto::raft_client::RaftClient;

/// A client of one peer.
pub(crate) type Client = RaftClient<InterceptedService<AuthChannel, ForGroup>>;

/// What a connection carries. Each purpose has its own, so that a large message delays no small one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Link {
    /// Entries and votes.
    Replication,
    /// Heartbeats, which keep the leader's lease.
    Heartbeat,
    /// Snapshots.
    Snapshot,
    /// Commands of nodes that do not lead.
    Forward,
    /// Their questions for a read index, which must not wait behind commands that wait to be committed.
    ReadIndex,
}

impl Link {
    fn purpose(self) -> Purpose {
        Purpose(match self {
            Link::Replication => "replication",
            Link::Heartbeat => "heartbeat",
            Link::Snapshot => "snapshot",
            Link::Forward => "forward",
            Link::ReadIndex => "read index",
        })
    }
}

/// The replica that a call is for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Destination<'a> {
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
    /// Used if nothing newer is known.
    pub(crate) address: &'a str,
    pub(crate) link: Link,
}

/// Makes clients. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Peers {
    /// None for a node without peers.
    network: Option<Network>,
    pipelines: Option<Arc<Pipelines>>,
    /// Where nodes were last said to be. A membership is as old as the last change of it, and a node that moved can't
    /// be reached by it.
    addresses: Arc<RwLock<BTreeMap<NodeId, String>>>,
}

/// A peer can't be called.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NoWay {
    #[error("this node has no network")]
    NoNetwork,
    #[error(transparent)]
    Address(#[from] esker_rpc::transport::AddressError),
}

impl Peers {
    /// Connections whose tasks run where `network`'s do.
    pub(crate) fn new(network: Option<Network>) -> Peers {
        let pipelines = network.clone().map(|network| Arc::new(Pipelines::new(network, Plane::Raft)));
        Peers { network, pipelines, addresses: Arc::default() }
    }

    /// Notes where a node is.
    pub(crate) fn learn(&self, node: NodeId, address: &str) {
        let known = |book: &BTreeMap<NodeId, String>| book.get(&node).is_some_and(|known| known == address);
        if address.is_empty() || known(&self.addresses.read().unwrap_or_else(PoisonError::into_inner)) {
            return;
        }
        let mut book = self.addresses.write().unwrap_or_else(PoisonError::into_inner);
        book.insert(node, address.to_owned());
    }

    /// A client of a peer; the connection opens with its first call. `address` is used if nothing newer is known.
    ///
    /// # Errors
    /// The address is of no use, or there is no network.
    pub(crate) fn client(
        &self,
        group: GroupId,
        node: NodeId,
        address: &str,
        link: Link,
    ) -> Result<Client, NoWay> {
        let network = self.network.as_ref().ok_or(NoWay::NoNetwork)?;
        let channel = network.channel(node, &self.address(node, address), Plane::Raft, link.purpose())?;
        Ok(client(channel, group))
    }

    /// Makes one of the frequent calls, which share a stream. `unary` makes it by itself.
    ///
    /// # Errors
    /// The call's status.
    pub(crate) async fn call<Q: Message, R: Message + Default, F>(
        &self,
        Destination { group, node, address, link }: Destination<'_>,
        method: Method,
        timeout: Duration,
        request: Q,
        unary: impl FnOnce(Client, Request<Q>) -> F,
    ) -> Result<R, Status>
    where
        F: Future<Output = Result<Response<R>, Status>>,
    {
        let alone = || Status::failed_precondition(NoWay::NoNetwork.to_string());
        let (pipelines, address) = (self.pipelines.as_ref().ok_or_else(alone)?, self.address(node, address));
        let call = Call { to: node, address: &address, purpose: link.purpose(), method, group, timeout };
        pipelines.call(call, request, |channel, request| unary(client(channel, group), request)).await
    }

    fn address(&self, node: NodeId, listed: &str) -> String {
        let book = self.addresses.read().unwrap_or_else(PoisonError::into_inner);
        book.get(&node).map_or(listed, String::as_str).to_owned()
    }
}

fn client(channel: AuthChannel, group: GroupId) -> Client {
    RaftClient::with_interceptor(channel, ForGroup(group))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}
