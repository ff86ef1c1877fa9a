//! A process among others: its connections.

use super::net::SimConnect;
use super::traffic::Traffic;
use crate::mutants::{Careless, Mutant};
use esker_cluster::Dial;
use esker_env::Clock;
use esker_rpc::Storage;
use esker_rpc::grpc::RemoteStorage;
use esker_rpc::transport::{ClusterCell, ClusterSecret, Identity, Network};
use esker_types::{ClusterId, NodeId};
use std::sync::Arc;
use tokio::runtime::Handle;

/// The cluster's secret.
pub const SECRET: &str = "the secret of all simulations";

/// The same as a key.
pub fn secret() -> ClusterSecret {
    ClusterSecret::new(SECRET).expect("it is long enough")
}

/// The connections of a process that is not a node, on the current runtime.
pub fn network(cluster: ClusterId, node: NodeId, clock: Arc<dyn Clock>) -> Network {
    let identity = Identity { secret: secret(), node, cluster: ClusterCell::of(cluster), clock };
    Network::new(identity, Arc::new(SimConnect(Traffic::default())), Handle::current())
}

/// Other nodes, over the network.
pub struct Others {
    /// The process's connections.
    pub network: Network,
    /// A mistake that it makes.
    pub mutant: Option<Mutant>,
    /// Whether it takes half of the nodes for its own disks, and so reads from them early and derives runs from their parity.
    pub has_siblings: bool,
}

impl Dial for Others {
    fn storage(&self, node: NodeId, address: &str) -> Arc<dyn Storage> {
        let storage = RemoteStorage::new(&self.network, node, address);
        let storage: Arc<dyn Storage> = Arc::new(storage.expect("machines have good addresses"));
        match self.mutant {
            Some(mutant) => Arc::new(Careless { storage, mutant }),
            None => storage,
        }
    }

    fn is_sibling(&self, node: NodeId) -> bool {
        self.has_siblings && node.0.is_multiple_of(2)
    }
}
