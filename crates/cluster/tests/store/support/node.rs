//! The storage nodes of a test.

use esker_cluster::{Dial, HealthOptions, OwnStorage, StorageNodes};
use esker_rpc::testing::{Fault, FaultyStorage, MemoryStorage};
use esker_rpc::{NoLosses, Storage, StorageError, WorkerSlot};
use esker_types::NodeId;
use std::sync::Arc;

pub fn unavailable() -> StorageError {
    StorageError::Unavailable("injected".to_owned())
}

pub fn corrupt() -> StorageError {
    StorageError::Corrupt("injected".to_owned())
}

/// What every call to a node that is down meets.
pub fn outage() -> Fault {
    Fault::Refuse(unavailable())
}

/// Nodes 1 to n.
#[derive(Clone)]
pub struct Network {
    pub nodes: Vec<Arc<FaultyStorage>>,
    pub sibling: Option<NodeId>,
    pub in_process: Option<&'static str>,
}

impl Network {
    pub fn new(count: u64) -> Network {
        let memory = |_| Arc::new(MemoryStorage::with_piece_bytes(super::world::PIECE));
        let nodes = (0..count).map(memory).map(FaultyStorage::new).map(Arc::new).collect();
        Network { nodes, sibling: None, in_process: None }
    }

    /// The nodes as a process has them. It runs node 1 if it has a worker.
    pub fn clients(&self, worker: Option<WorkerSlot>) -> Arc<StorageNodes> {
        let (node, losses) = (NodeId(1), Arc::new(NoLosses::default()));
        let own = worker.map(|worker| OwnStorage { node, storage: self.nodes[0].clone(), losses, worker });
        Arc::new(StorageNodes::new(own, Arc::new(self.clone()), HealthOptions::default()))
    }
}

impl Dial for Network {
    fn storage(&self, _: NodeId, address: &str) -> Arc<dyn Storage> {
        self.nodes[address.trim_start_matches("node-").parse::<usize>().unwrap() - 1].clone()
    }

    fn is_sibling(&self, node: NodeId) -> bool {
        self.sibling == Some(node)
    }

    fn is_in_process(&self, address: &str) -> bool {
        self.in_process == Some(address)
    }
}
