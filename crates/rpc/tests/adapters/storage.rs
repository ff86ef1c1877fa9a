//! The contract of storage, in memory and over the network.

use esker_rpc::grpc::{RemoteStorage, with_storage};
use esker_rpc::testing::{
    self, Call, Fault, FaultyStorage, MemoryStorage, TestNode, identity, network, storage_contract,
};
use esker_rpc::transport::{Priority, Routes};
use esker_rpc::{Headroom, Storage, StorageError};
use esker_types::{ByteRange, NodeId};
use futures::{StreamExt as _, stream};
use std::sync::Arc;

pub(crate) const SERVER: NodeId = NodeId(2);

/// A storage node and a way to it.
pub(crate) struct Remote {
    pub(crate) node: TestNode,
    pub(crate) client: RemoteStorage,
}

impl Remote {
    pub(crate) async fn start(storage: Arc<dyn Storage>) -> Remote {
        let node = TestNode::start(identity(SERVER.0, 7), with_storage(Routes::default(), storage)).await;
        let network = network(identity(1, 7));
        let client = RemoteStorage::new(&network, SERVER, &node.address.to_string()).unwrap();
        Remote { node, client }
    }
}

impl testing::Delegate for Remote {
    fn inner(&self) -> Result<&dyn Storage, StorageError> {
        Ok(&self.client)
    }
}

#[tokio::test]
async fn the_store_in_memory_keeps_the_contract() {
    storage_contract::run(async || MemoryStorage::default()).await;
}

#[tokio::test]
async fn a_store_behind_the_network_keeps_the_contract() {
    storage_contract::run(async || Remote::start(Arc::new(MemoryStorage::default())).await).await;
}

/// Fails each call with the name of its priority.
struct NamesPriority;

impl testing::Delegate for NamesPriority {
    fn inner(&self) -> Result<&dyn Storage, StorageError> {
        Err(StorageError::Failed(format!("{:?}", Priority::current())))
    }
}

#[tokio::test]
async fn reads_and_puts_keep_their_priority_across_the_network() {
    let (remote, blob) = (Remote::start(Arc::new(NamesPriority)).await, storage_contract::blob(1));
    for priority in [Priority::Background, Priority::Exempt, Priority::Client] {
        let calls = async {
            [
                remote.put(blob, storage_contract::FENCE, stream::empty().boxed()).await.err(),
                remote.put_shard(blob, Headroom::Background, stream::empty().boxed()).await.err(),
                remote.get(blob, ByteRange { first: 0, last: 0 }).await.err(),
                remote.digest(blob).await.err(),
            ]
        };
        for error in priority.scope(calls).await {
            assert_eq!(error, Some(StorageError::Failed(format!("{priority:?}"))));
        }
    }
}

/// A node whose calls meet these faults.
pub(crate) fn faulty(faults: &[(Call, Fault)]) -> Arc<FaultyStorage> {
    let storage = FaultyStorage::new(Arc::default());
    faults.iter().for_each(|(call, fault)| storage.set(*call, fault.clone()));
    Arc::new(storage)
}
