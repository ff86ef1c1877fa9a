//! A store that codes uploads, over nodes in memory.

use super::node::Network;
use super::world::{content, record};
use bytes::Bytes;
use esker_cluster::{
    ClusterView, DamageSink, ErasureMemory, ReplicatedStore, StorageNodes, StoreOptions, ViewHandle, stripe,
};
use esker_env::ManualClock;
use esker_index::query::ListGarbage;
use esker_index::records::{ErasureRecord, StripeRecord};
use esker_rpc::testing::{FaultyStorage, MemoryMetadata, sample};
use esker_rpc::{BlobBody, BlobStore as _, Proposer, PutHint, StoredBlob};
use esker_types::{BlobId, DataId, FormatLevel, GroupId, NodeId, NodeState, Timestamp};
use futures::{StreamExt as _, stream};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Nodes 1 to n, of which the first three keep all replicas. Node 2 is another disk of this process.
pub struct ArrivalWorld {
    nodes: Vec<Arc<FaultyStorage>>,
    proposer: Proposer,
    pub clients: Arc<StorageNodes>,
    pub memory: ErasureMemory,
    pub store: ReplicatedStore,
}

/// These bytes as a body, in pieces as large as an upload's.
pub fn upload(bytes: &Bytes) -> BlobBody {
    let pieces: Vec<_> = bytes.chunks(100_000).map(|piece| Ok(bytes.slice_ref(piece))).collect();
    // Unlike some streams, this one panics when it is asked again after its end.
    stream::unfold(pieces.into_iter(), |mut rest| async { Some((rest.next()?, rest)) }).boxed()
}

/// The hint of an upload's only blob.
pub fn expecting(length: usize) -> PutHint {
    PutHint { length: Some(length as u64), ..PutHint::default() }
}

impl ArrivalWorld {
    pub async fn new(count: u64, mode: &str) -> ArrivalWorld {
        ArrivalWorld::with(count, mode, ErasureMemory::default(), FormatLevel::Five).await
    }

    pub async fn with(count: u64, mode: &str, memory: ErasureMemory, level: FormatLevel) -> ArrivalWorld {
        let clock = Arc::new(ManualClock::new(Timestamp(1000)));
        let index = Arc::new(MemoryMetadata::new(clock.clone()));
        index.raise_level_to(level);
        let proposer = sample::proposer(index, clock);
        let records = (1..=count).map(|id| record(NodeId(id), NodeState::Active));
        let topology = sample::topology(records, [sample::placement(0, 1, &[1, 2, 3], &[])]);
        let mut erasure = ErasureRecord::default();
        erasure.settings.mode = mode.parse().unwrap();
        let views = ViewHandle::fixed(ClusterView::with_erasure(topology, erasure));
        let network = Network { in_process: Some("node-2"), ..Network::new(count) };
        let (clients, nodes, options) = (network.clients(None), network.nodes, StoreOptions::default());
        let store =
            ReplicatedStore::new(proposer.clone(), views, Arc::clone(&clients), DamageSink::none(), options);
        ArrivalWorld { nodes, proposer, clients, store: store.with_erasure_memory(memory.clone()), memory }
    }

    /// A node by its number.
    pub fn node(&self, number: u64) -> &FaultyStorage {
        &self.nodes[usize::try_from(number).unwrap() - 1]
    }

    /// Stores a blob of known length, and checks it.
    pub async fn put(&self, blob: BlobId, length: usize) -> StoredBlob {
        self.put_with(blob, expecting(length), length).await
    }

    /// Stores a blob, and checks it.
    pub async fn put_with(&self, blob: BlobId, hint: PutHint, length: usize) -> StoredBlob {
        let stored = self.store.put(blob, hint, upload(&content(blob, length))).await.unwrap();
        self.check(blob, length, &stored);
        stored
    }

    /// Checks that the nodes have the blob in the form that `stored` reports.
    pub fn check(&self, blob: BlobId, length: usize, stored: &StoredBlob) {
        assert_eq!(stored.length, length as u64);
        let bytes = content(blob, length);
        let replicas = self.nodes.iter().filter(|node| node.stored(blob).as_ref() == Some(&bytes)).count();
        match &stored.stripe {
            Some(stripe) => {
                assert_eq!((replicas, stored.late.len()), (0, 0));
                assert!(self.decode(blob, &stripe.record) == bytes, "the shards of {blob:?}");
            }
            None => assert_eq!(replicas + stored.late.len(), 3),
        }
    }

    /// Verifies all shards, and joins the blob from the last k.
    fn decode(&self, blob: BlobId, record: &StripeRecord) -> Vec<u8> {
        let stripe = stripe::stripe_of(blob, record).unwrap();
        let shards: Vec<Bytes> =
            record.shards.iter().map(|shard| self.node(shard.node.0).stored(shard.blob()).unwrap()).collect();
        let shards: Vec<(usize, &[u8])> = shards.iter().map(|shard| &shard[..]).enumerate().collect();
        shards.iter().for_each(|(number, shard)| stripe.verify(*number, shard).unwrap());
        let mut buffer = vec![0; stripe.layout.buffer_length()];
        esker_erasure::join(&stripe, &shards[record.code.parity()..], &mut buffer).unwrap();
        buffer.truncate(stripe.layout.length());
        buffer
    }

    /// The shards that any node has.
    pub fn shards(&self) -> BTreeSet<DataId> {
        let blobs = self.nodes.iter().flat_map(|node| node.blobs());
        blobs.map(|(blob, _)| blob.data).filter(DataId::is_shard).collect()
    }

    /// The ids that the index lists as garbage, once all other tasks are idle.
    pub async fn garbage(&self) -> BTreeSet<DataId> {
        // sleep: paused time passes only when no task can run
        tokio::time::sleep(std::time::Duration::from_millis(1)).await;
        let query = ListGarbage { before: Timestamp(1_000_000), limit: 100 };
        let entries = self.proposer.ask(GroupId::DIRECTORY, query).await.unwrap();
        entries.into_iter().flat_map(|entry| entry.data).map(|(id, _)| id).collect()
    }
}
