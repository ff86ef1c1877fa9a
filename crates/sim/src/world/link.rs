//! A process among others: its connections.

use super::machine::cluster;
use super::net::SimConnect;
use super::traffic::Traffic;
use crate::mutants::{Careless, Mutant};
use crate::watch::{ParityReads, Watch};
use esker_cluster::Dial;
use esker_env::Clock;
use esker_jobs::RaftMembers;
use esker_metadata::MetadataHandle;
use esker_rpc::Storage;
use esker_rpc::grpc::RemoteStorage;
use esker_rpc::transport::{ClusterCell, ClusterSecret, Identity, Network, SecretError};
use esker_types::{GroupId, NodeId};
use std::sync::Arc;
use tokio::runtime::Handle;

/// The connections of a process, on the current runtime.
pub fn network(node: NodeId, clock: Arc<dyn Clock>, traffic: Traffic) -> Result<Network, SecretError> {
    let secret = ClusterSecret::new("the secret of all simulations")?;
    let identity = Identity { secret, node, cluster: ClusterCell::of(cluster()), clock };
    Ok(Network::new(identity, Arc::new(SimConnect(traffic)), Handle::current()))
}

/// Other nodes, over the network.
pub struct Others {
    /// The process's connections.
    pub network: Network,
    /// A mistake that it makes.
    pub mutant: Option<Mutant>,
    /// Who counts its degraded reads, if it is a gateway.
    pub watch: Option<Arc<Watch>>,
}

impl Dial for Others {
    fn storage(&self, node: NodeId, address: &str) -> Arc<dyn Storage> {
        let storage = RemoteStorage::new(&self.network, node, address);
        let mut storage: Arc<dyn Storage> = Arc::new(storage.expect("machines have good addresses"));
        if let Some(watch) = self.watch.clone() {
            storage = Arc::new(ParityReads { storage, watch });
        }
        match self.mutant {
            Some(mutant) => Arc::new(Careless { storage, mutant }),
            None => storage,
        }
    }
}

/// The members of group 0, as a process's own replica knows them.
pub struct KnownMembers(pub MetadataHandle);

impl RaftMembers for KnownMembers {
    fn contains(&self, node: NodeId) -> bool {
        let status = self.0.status(GroupId::DIRECTORY);
        status.map_or(true, |status| status.voters.contains(&node) || status.learners.contains(&node))
    }
}
