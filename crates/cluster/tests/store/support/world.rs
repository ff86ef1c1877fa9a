//! A cluster of nodes in memory, and one process's store over it.

use super::node::Network;
use async_trait::async_trait;
use bytes::Bytes;
use esker_cluster::topology::{NodeRecord, PlacementState, Topology};
use esker_cluster::{
    Damage, DamageSink, ReplicatedStore, StoreOptions, TopologyWatchOptions, TopologyWatcher, ViewHandle,
};
use esker_env::{Random as _, SeededRandom};
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, GetTopology, Query};
use esker_rpc::testing::{FaultyStorage, sample};
use esker_rpc::{
    BlobBody, BlobInfo, BlobStore as _, Metadata, MetadataError, Proposal, Storage as _, StorageError,
    StoredBlob, WorkerSlot,
};
use esker_types::{
    BlobId, ByteRange, DataId, Fence, FormatLevel, GroupId, NodeId, NodeState, PlacementEpoch, PlacementGroup,
};
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

/// Bytes of the pieces that blobs are written and read in.
pub const PIECE: usize = 1000;

/// A blob id.
pub fn blob(number: u64) -> BlobId {
    BlobId { data: DataId::new(number, GroupId(0), number), chunk: 0 }
}

/// The bytes of a blob: no two pieces of any blobs are the same.
pub fn content(blob: BlobId, length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    SeededRandom::new(blob.data.millis()).fill(&mut bytes);
    bytes.into()
}

/// These bytes as a put's body.
pub fn body(bytes: &Bytes) -> BlobBody {
    let pieces: Vec<_> = bytes.chunks(PIECE).map(|piece| Ok(bytes.slice_ref(piece))).collect();
    // Unlike some streams, this one panics when it is asked again after its end.
    futures::stream::unfold(pieces.into_iter(), |mut rest| async { Some((rest.next()?, rest)) }).boxed()
}

/// A node with every role.
pub fn record(node: NodeId, state: NodeState) -> (NodeId, NodeRecord) {
    sample::node(node.0, state, &format!("node-{}", node.0), "")
}

/// The directory group, as far as the topology goes.
#[derive(Debug, Default)]
pub struct FakeTopology {
    topology: Mutex<Topology>,
    /// The next questions meet these; none is no fault.
    pub faults: Mutex<VecDeque<Option<MetadataError>>>,
    /// When questions came.
    pub questions: Mutex<Vec<Instant>>,
}

impl FakeTopology {
    pub fn change(&self, change: impl FnOnce(&mut Topology)) {
        let mut topology = self.topology.lock().unwrap();
        change(&mut topology);
        topology.version += 1;
    }
}

#[async_trait]
impl Metadata for FakeTopology {
    async fn propose(&self, _: GroupId, _: Proposal) -> Result<Outcome, MetadataError> {
        Err(MetadataError::Failed("nothing is proposed here".to_owned()))
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        assert_eq!(group, GroupId::DIRECTORY);
        if matches!(query, Query::GetGroups(_)) {
            return Ok(Answer::GetGroups(esker_index::query::Groups::default()));
        }
        self.questions.lock().unwrap().push(Instant::now());
        if let Some(error) = self.faults.lock().unwrap().pop_front().flatten() {
            return Err(error);
        }
        let Query::GetTopology(GetTopology { newer_than }) = query else { panic!("asked {query:?}") };
        let topology = self.topology.lock().unwrap().clone();
        Ok(Answer::GetTopology(Some(topology).filter(|topology| topology.version > newer_than)))
    }

    fn leads(&self, _: GroupId) -> bool {
        false
    }

    fn level(&self, _: GroupId) -> FormatLevel {
        FormatLevel::One
    }
}

/// Nodes 1 to n, of which 1 is the process's own, and a store.
pub struct World {
    pub nodes: Vec<Arc<FaultyStorage>>,
    pub topology: Arc<FakeTopology>,
    pub views: ViewHandle,
    pub store: ReplicatedStore,
    pub damage: mpsc::Receiver<Damage>,
    _watcher: DropGuard,
}

impl World {
    /// So many nodes, all of which are the replicas of the only placement group.
    pub async fn new(nodes: u64) -> World {
        let all: Vec<u64> = (1..=nodes).collect();
        World::placed(nodes, vec![sample::placement(0, 1, &all, &[])]).await
    }

    /// So many nodes, and these placements.
    pub async fn placed(nodes: u64, placements: Vec<PlacementState>) -> World {
        let world = World::start(nodes, placements, StoreOptions::default());
        world.views.refresh().await.expect("a view");
        world
    }

    pub fn start(nodes: u64, placements: Vec<PlacementState>, options: StoreOptions) -> World {
        let network = Network::new(nodes);
        let topology = Arc::new(FakeTopology::default());
        topology.change(|topology| {
            topology.nodes = (1..=nodes).map(|id| record(NodeId(id), NodeState::Active)).collect();
            topology.placements = placements;
        });
        let storage = network.clients(Some(WorkerSlot::default()));
        let (watcher, views) =
            TopologyWatcher::new(Arc::clone(&topology) as _, TopologyWatchOptions::default());
        let stop = CancellationToken::new();
        tokio::spawn(watcher.run(stop.clone()));
        let (sink, damage) = DamageSink::channel(100);
        let proposer = sample::proposer(topology.clone(), sample::clock());
        let store = ReplicatedStore::new(proposer, views.clone(), storage, sink, options);
        World { nodes: network.nodes, topology, views, store, damage, _watcher: stop.drop_guard() }
    }

    /// A node by its number.
    pub fn node(&self, number: u64) -> &FaultyStorage {
        &self.nodes[usize::try_from(number).unwrap() - 1]
    }

    /// Lets a node acknowledge an epoch of a placement group.
    pub async fn fence(&self, number: u64, group: u16, epoch: u64) {
        let fence = Fence { group: PlacementGroup(group), epoch: PlacementEpoch(epoch) };
        self.node(number).fence(&[fence]).await.unwrap();
    }

    /// Stores so many bytes.
    pub async fn put(&self, blob: BlobId, length: usize) -> Result<StoredBlob, StorageError> {
        self.store.put(blob, super::expecting(length), body(&content(blob, length))).await
    }

    /// Stores so many bytes on all nodes at once, without the store.
    pub fn everywhere(&self, blob: BlobId, length: usize) {
        self.nodes.iter().for_each(|node| node.insert(blob, content(blob, length)));
    }

    /// Reads a range to its end.
    pub async fn read(&self, blob: BlobId, first: usize, length: usize) -> Result<Vec<u8>, StorageError> {
        let range = ByteRange { first: first as u64, last: (first + length) as u64 - 1 };
        let stored = self.nodes.iter().find_map(|node| node.stored(blob));
        let length = stored.map_or(first + length, |bytes| bytes.len()) as u64;
        let pieces: Vec<Bytes> =
            self.store.get(BlobInfo { blob, length }, range).await?.try_collect().await?;
        Ok(pieces.concat())
    }

    /// Reads a whole blob and checks its bytes.
    pub async fn check(&self, blob: BlobId, length: usize) {
        let bytes = self.read(blob, 0, length).await;
        assert!(bytes.as_deref() == Ok(&content(blob, length)[..]), "the bytes of {blob:?}");
    }

    /// Which nodes have all of a blob, by their numbers.
    pub fn holders(&self, blob: BlobId, length: usize) -> Vec<u64> {
        let whole = content(blob, length);
        let nodes = (1..).zip(&self.nodes);
        nodes.filter(|(_, node)| node.stored(blob).as_ref() == Some(&whole)).map(|(id, _)| id).collect()
    }

    /// What was reported so far.
    pub fn reports(&mut self) -> Vec<Damage> {
        std::iter::from_fn(|| self.damage.try_recv().ok()).collect()
    }
}
