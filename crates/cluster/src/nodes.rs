//! Clients of the cluster's storage nodes. This process's own node is called directly; the others are reached at their
//! addresses in the topology.

use crate::deadline::within;
use crate::health::{Health, HealthOptions};
use crate::view::ClusterView;
use async_trait::async_trait;
use esker_rpc::{
    Losses, Storage, StorageError, StorageUsage, StripeOutcome, StripeTask, StripeWorker, WorkerSlot,
};
use esker_types::NodeId;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A hanging disk shows only when it is written to, as does a full one in a process that sends no pings. That costs every
/// upload under way a delay, so it is tried rarely.
const AVOIDED: HealthOptions =
    HealthOptions { pause_first: Duration::from_secs(4), pause_max: Duration::from_secs(60) };

/// Makes clients of other nodes. A client connects when it is first used, and reconnects by itself.
pub trait Dial: Send + Sync + 'static {
    /// A client of the node at this address. Returns at once.
    fn storage(&self, node: NodeId, address: &str) -> Arc<dyn Storage>;

    /// Whether the node is on another disk of this process.
    fn is_sibling(&self, _node: NodeId) -> bool {
        false
    }

    /// Whether the client of this address calls its node directly. Unlike [`is_sibling`](Self::is_sibling), this holds
    /// whatever state that node is in.
    fn is_in_process(&self, _address: &str) -> bool {
        false
    }
}

/// The storage node of this process.
#[derive(Clone)]
pub struct OwnStorage {
    /// Its id.
    pub node: NodeId,
    /// Its store.
    pub storage: Arc<dyn Storage>,
    /// Data that the store lost with a disk.
    pub losses: Arc<dyn Losses>,
    /// The slot through which the node's services reach its stripe worker.
    pub worker: WorkerSlot,
}

/// All storage nodes.
pub struct StorageNodes {
    own: Option<OwnStorage>,
    dial: Arc<dyn Dial>,
    health: Health,
    /// The nodes whose last answer to a ping said that they have no room.
    full: Mutex<BTreeSet<NodeId>>,
    avoided: Health,
    dialled: Mutex<Dialled>,
}

#[derive(Default)]
struct Dialled {
    /// The view by which clients of departed nodes were last dropped.
    version: u64,
    clients: HashMap<NodeId, Client>,
}

struct Client {
    address: String,
    storage: Arc<dyn Storage>,
}

impl StorageNodes {
    /// All storage nodes, as seen from a process that may have one of its own.
    pub fn new(own: Option<OwnStorage>, dial: Arc<dyn Dial>, health: HealthOptions) -> StorageNodes {
        StorageNodes {
            own,
            dial,
            health: Health::new(health),
            full: Mutex::default(),
            avoided: Health::new(AVOIDED),
            dialled: Mutex::default(),
        }
    }

    /// This process's storage node.
    pub fn own(&self) -> Option<&OwnStorage> {
        self.own.as_ref()
    }

    /// Whether the node is in this process.
    pub fn is_own(&self, node: NodeId) -> bool {
        self.own.as_ref().is_some_and(|own| own.node == node)
    }

    /// Whether the node is this process's own, or on another of its disks and running.
    pub(crate) fn is_near(&self, node: NodeId) -> bool {
        self.is_own(node) || self.dial.is_sibling(node)
    }

    /// Whether the node gets the very bytes that it is sent, and can therefore keep their memory alive.
    pub(crate) fn shares_memory(&self, view: &ClusterView, node: NodeId) -> bool {
        self.is_own(node)
            || view.node(node).is_some_and(|record| self.dial.is_in_process(&record.info.address))
    }

    /// Whether the node has left, failed its last request, or is a disk of this process that is not running.
    pub(crate) fn seems_down(&self, view: &ClusterView, node: NodeId) -> bool {
        view.present(node).is_none()
            || self.health.is_failing(node)
            || self.shares_memory(view, node) && !self.is_near(node)
    }

    /// The node to read from first: this one, or one of these replicas that is in the same process.
    pub(crate) fn nearest(&self, replicas: &[NodeId]) -> Option<NodeId> {
        let sibling = || {
            replicas.iter().copied().find(|node| self.dial.is_sibling(*node) && self.health.is_healthy(*node))
        };
        let own = self.own.as_ref().map(|own| own.node);
        own.filter(|own| replicas.contains(own)).or_else(sibling).or(own)
    }

    /// A node's storage. Fails at once if the node does not take part in this view or has no address.
    pub fn get(&self, view: &ClusterView, node: NodeId) -> Result<Arc<dyn Storage>, StorageError> {
        let Some(record) = view.present(node) else {
            return Err(StorageError::Unavailable(format!("node {node} is not part of the cluster")));
        };
        if let Some(own) = self.own.as_ref().filter(|own| own.node == node) {
            return Ok(Arc::clone(&own.storage));
        }
        let address = &record.info.address;
        if address.is_empty() {
            return Err(StorageError::Unavailable(format!("node {node} has no address")));
        }
        let mut dialled = self.dialled();
        dialled.drop_departed(view);
        if let Some(client) = dialled.clients.get(&node).filter(|client| client.address == *address) {
            return Ok(Arc::clone(&client.storage));
        }
        let storage = self.dial.storage(node, address);
        let client = Client { address: address.clone(), storage: Arc::clone(&storage) };
        dialled.clients.insert(node, client);
        // Failures at the old address say nothing about the new one.
        self.health.forget(node);
        Ok(storage)
    }

    /// A node's stripe worker. Its calls end within [`StripeTask::CALL_DEADLINE`]. Fails as [`get`](Self::get) does.
    pub fn worker(&self, view: &ClusterView, node: NodeId) -> Result<Arc<dyn StripeWorker>, StorageError> {
        let storage = self.get(view, node)?;
        Ok(Arc::new(match self.own.as_ref().filter(|own| own.node == node) {
            Some(own) => WorkerClient::Own(own.worker.clone()),
            None => WorkerClient::Other(storage),
        }))
    }

    /// Which nodes have failed recently.
    pub fn health(&self) -> &Health {
        &self.health
    }

    /// Notes the outcome of a regular ping.
    pub fn note_ping(&self, node: NodeId, answer: &Result<StorageUsage, StorageError>) {
        self.health.note(node, answer);
        if answer.as_ref().is_ok_and(StorageUsage::is_full) {
            self.full().insert(node);
        } else {
            self.full().remove(&node);
        }
    }

    /// Whether the node said at its last [ping](Self::note_ping) that it has no room.
    pub(crate) fn is_full(&self, node: NodeId) -> bool {
        self.full().contains(&node)
    }

    fn full(&self) -> MutexGuard<'_, BTreeSet<NodeId>> {
        self.full.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Which nodes were too slow for a shard or refused one. Their general health does not show it, since they answer pings.
    pub(crate) fn avoided(&self) -> &Health {
        &self.avoided
    }

    fn dialled(&self) -> MutexGuard<'_, Dialled> {
        self.dialled.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Dialled {
    /// Closes the connections to nodes that no longer take part.
    fn drop_departed(&mut self, view: &ClusterView) {
        if view.version() > self.version {
            self.version = view.version();
            self.clients.retain(|node, _| view.present(*node).is_some());
        }
    }
}

/// Applies the same limits to a worker's calls, whether or not they cross the network.
enum WorkerClient {
    Own(WorkerSlot),
    Other(Arc<dyn Storage>),
}

#[async_trait]
impl StripeWorker for WorkerClient {
    async fn change(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        assert!(tasks.len() <= StripeTask::PER_CALL_MAX, "too many tasks for one call");
        let call = match self {
            WorkerClient::Own(slot) => slot.change(tasks),
            WorkerClient::Other(storage) => storage.change_stripes(tasks),
        };
        within(StripeTask::CALL_DEADLINE, call).await
    }
}
