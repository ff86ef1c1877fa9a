//! A cluster in memory whose stripes and rows are set up by the test.

use super::node::Network;
use super::world::{FakeTopology, content, record};
use async_trait::async_trait;
use bytes::Bytes;
use esker_cluster::stripe::{coder_of, record_of};
use esker_cluster::{
    Damage, DamageSink, LossCheck, ReadOptions, ReplicatedStore, StoreOptions, TopologyWatchOptions,
    TopologyWatcher,
};
use esker_erasure::{Layout, encode};
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, GetStripes, GetTopology, Query};
use esker_index::records::{ErasureRecord, ShardRef, StripeRecord};
use esker_rpc::testing::{Call, FaultyStorage, sample};
use esker_rpc::{
    BlobInfo, BlobReader, BlobStore as _, Metadata, MetadataError, MetadataExt as _, Proposal, StorageError,
    StripeOutcome, StripeTask, StripeWorker, WorkerSlot,
};
use esker_types::{BlobId, ByteRange, Code, DataId, FormatLevel, GroupId, NodeId, NodeState};
use futures::TryStreamExt as _;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

/// An index with a topology and stripe rows.
#[derive(Default)]
pub struct StripeIndex {
    pub topology: FakeTopology,
    pub rows: Mutex<BTreeMap<BlobId, StripeRecord>>,
    /// Each replaces its blob's row right after the next query for rows.
    pub next_rows: Mutex<BTreeMap<BlobId, StripeRecord>>,
    /// Queries for rows are never answered.
    pub hangs: AtomicBool,
    /// How long each query for rows takes.
    pub delay: Mutex<Duration>,
    pub ever_on: AtomicBool,
    lookups: AtomicUsize,
}

#[async_trait]
impl Metadata for StripeIndex {
    async fn propose(&self, _: GroupId, _: Proposal) -> Result<Outcome, MetadataError> {
        unreachable!("readers propose nothing")
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        match query {
            Query::GetStripes(GetStripes { blobs }) => {
                self.lookups.fetch_add(1, Ordering::Relaxed);
                if self.hangs.load(Ordering::Relaxed) {
                    std::future::pending::<()>().await;
                }
                let delay = *self.delay.lock().unwrap();
                if !delay.is_zero() {
                    // sleep: the delay
                    tokio::time::sleep(delay).await;
                }
                let mut rows = self.rows.lock().unwrap();
                let answer = blobs.iter().map(|blob| rows.get(blob).cloned()).collect();
                rows.append(&mut self.next_rows.lock().unwrap());
                Ok(Answer::GetStripes(answer))
            }
            Query::GetErasure(_) => {
                let topology = self.topology.ask(group, GetTopology { newer_than: 0 }).await?.unwrap();
                let record = ErasureRecord {
                    ever_on: self.ever_on.load(Ordering::Relaxed),
                    ..ErasureRecord::default()
                };
                Ok(Answer::GetErasure((record, topology.version)))
            }
            query => self.topology.query(group, query).await,
        }
    }

    fn leads(&self, _: GroupId) -> bool {
        false
    }

    fn level(&self, _: GroupId) -> FormatLevel {
        FormatLevel::Five
    }
}

/// A worker that only records its tasks.
struct RecordingWorker(watch::Sender<Vec<StripeTask>>);

#[async_trait]
impl StripeWorker for RecordingWorker {
    async fn change(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        let outcomes = vec![StripeOutcome::Done; tasks.len()];
        self.0.send_modify(|all| all.extend(tasks));
        Ok(outcomes)
    }
}

/// Node 1 is the process's own. Nodes 1 to 6 are for shards, and 7 and 8 for replicas. Node 9, another disk of
/// this process, has not joined yet.
pub struct CodedWorld {
    pub index: Arc<StripeIndex>,
    pub store: ReplicatedStore,
    pub loss_check: LossCheck,
    /// The tasks that the own node's worker got.
    pub tasks: watch::Receiver<Vec<StripeTask>>,
    nodes: Vec<Arc<FaultyStorage>>,
    damage: mpsc::Receiver<Damage>,
    shard_ids: AtomicU64,
    _running: (DropGuard, Arc<dyn StripeWorker>),
}

impl CodedWorld {
    pub async fn new() -> CodedWorld {
        CodedWorld::reading_with(ReadOptions::default()).await
    }

    pub async fn reading_with(read: ReadOptions) -> CodedWorld {
        CodedWorld::start(StripeIndex { ever_on: true.into(), ..StripeIndex::default() }, read).await
    }

    /// Its view says that coding was never on, even after blobs are coded.
    pub async fn unaware() -> CodedWorld {
        CodedWorld::start(StripeIndex::default(), ReadOptions::default()).await
    }

    async fn start(index: StripeIndex, read: ReadOptions) -> CodedWorld {
        let index = Arc::new(index);
        index.topology.change(|topology| {
            topology.nodes = (1..=8).map(|id| record(NodeId(id), NodeState::Active)).collect();
            topology.placements = vec![sample::placement(0, 1, &[7, 8], &[])];
        });
        let network = Network { sibling: Some(NodeId(9)), ..Network::new(10) };
        let (sender, tasks) = watch::channel(Vec::new());
        let worker: Arc<dyn StripeWorker> = Arc::new(RecordingWorker(sender));
        let slot = WorkerSlot::default();
        slot.fill(&worker);
        let nodes = network.clients(Some(slot));
        let (watcher, views) = TopologyWatcher::new(Arc::clone(&index) as _, TopologyWatchOptions::default());
        let stop = CancellationToken::new();
        tokio::spawn(watcher.run(stop.clone()));
        views.refresh().await.unwrap();
        let (sink, damage) = DamageSink::channel(100);
        let proposer = sample::proposer(index.clone(), sample::clock());
        let options = StoreOptions { read, ..StoreOptions::default() };
        let store = ReplicatedStore::new(proposer, views.clone(), Arc::clone(&nodes), sink, options);
        let loss_check = LossCheck { views, nodes, rows: store.stripe_rows().clone() };
        let (shard_ids, running) = (AtomicU64::new(0), (stop.drop_guard(), worker));
        CodedWorld {
            index,
            store,
            loss_check,
            tasks,
            nodes: network.nodes,
            damage,
            shard_ids,
            _running: running,
        }
    }

    pub fn node(&self, number: u64) -> &FaultyStorage {
        &self.nodes[usize::try_from(number).unwrap() - 1]
    }

    pub fn replicate(&self, BlobInfo { blob, length }: BlobInfo) {
        let bytes = content(blob, usize::try_from(length).unwrap());
        [7, 8].into_iter().for_each(|node| self.node(node).insert(blob, bytes.clone()));
    }

    /// Writes shards with new ids to the nodes from `first_node` on, without a row.
    pub fn write_shards(&self, info: BlobInfo, code: &str, first_node: u64) -> StripeRecord {
        let code: Code = code.parse().unwrap();
        let layout = Layout::new(coder_of(code), info.length).unwrap();
        let mut buffer = content(info.blob, layout.length()).to_vec();
        buffer.resize(layout.buffer_length(), 0);
        let encoded = encode(info.blob, layout, &mut buffer).unwrap();
        let shards =
            (first_node..).zip(encoded.trailers.iter().enumerate()).map(|(node, (number, trailer))| {
                let data = DataId::shard(1, GroupId(0), self.shard_ids.fetch_add(1, Ordering::Relaxed));
                let shard = ShardRef { node: NodeId(node), data };
                let bytes = Bytes::from([&buffer[layout.payload(number)], &trailer[..]].concat());
                self.node(node).insert(shard.blob(), bytes);
                shard
            });
        record_of(&encoded.stripe, code, shards.collect())
    }

    /// Codes or recodes a blob, with shard n on node n + 1, and deletes its previous shards.
    pub fn code(&self, info: BlobInfo, code: &str) -> StripeRecord {
        self.commit(info.blob, self.write_shards(info, code, 1))
    }

    /// Sets a row, and deletes the shards of the previous one.
    pub fn commit(&self, blob: BlobId, record: StripeRecord) -> StripeRecord {
        let old = self.index.rows.lock().unwrap().insert(blob, record.clone());
        old.iter().flat_map(|old| &old.shards).for_each(|shard| self.remove(shard));
        record
    }

    pub fn remove(&self, shard: &ShardRef) {
        self.node(shard.node.0).remove(shard.blob());
    }

    pub async fn open(&self, info: BlobInfo) -> BlobReader {
        self.store.get(info, ByteRange::whole(info.length).unwrap()).await.unwrap()
    }

    /// Reads a range, and panics at wrong bytes.
    pub async fn read(&self, info: BlobInfo, first: u64, last: u64) -> Result<(), StorageError> {
        let pieces: Vec<Bytes> = self.store.get(info, ByteRange { first, last }).await?.try_collect().await?;
        let [first, last, length] = [first, last, info.length].map(|at| usize::try_from(at).unwrap());
        assert!(
            pieces.concat() == content(info.blob, length)[first..=last],
            "wrong bytes in {first}..={last}"
        );
        Ok(())
    }

    pub async fn read_all(&self, info: BlobInfo) -> Result<(), StorageError> {
        self.read(info, 0, info.length - 1).await
    }

    /// How many reads each of the nodes 1 to 8 has got.
    pub fn gets(&self) -> [usize; 8] {
        std::array::from_fn(|at| self.nodes[at].seen(Call::Get).begun)
    }

    /// How many queries for rows there were.
    pub fn lookups(&self) -> usize {
        self.index.lookups.load(Ordering::Relaxed)
    }

    pub fn reports(&mut self) -> Vec<Damage> {
        std::iter::from_fn(|| self.damage.try_recv().ok()).collect()
    }
}
