//! A gateway of sorts: stores blobs, commits them, and remembers what was acknowledged.

use super::index::{Index, Seat};
use super::world::Wires;
use super::{TokioClock, bytes_of};
use esker_cluster::{ErasureMemory, ReplicatedStore};
use esker_env::{Clock, OsRandom, Random, SeededRandom};
use esker_index::command::{
    ActivateBucket, ChangeThinning, DeleteObject, NewBase, NewData, NewForm, PutObject, PutVersioning,
    RewriteVersions, StoredData, ThinningChange,
};
use esker_index::outcome::{Done, Written};
use esker_index::query::{GetPastVersion, GetUsage, UsageReport};
use esker_index::records::Attachments;
use esker_index::records::ThinSetting;
use esker_rpc::testing::sample;
use esker_rpc::{BlobInfo, BlobStore, PutHint, StorageError};
use esker_types::{
    BlobId, BucketId, BucketName, ByteRange, DataId, FormatLevel, GroupId, NodeId, ObjectKey,
    VersioningState, blobs_of,
};
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const BUCKET: BucketId = BucketId(1);
const AUTHOR: &str = "the client";
const PIECE_BYTES: usize = 256 << 10;

pub struct Client {
    index: Arc<Index>,
    store: ReplicatedStore,
    clock: Arc<TokioClock>,
    random: SeededRandom,
    acknowledged: Mutex<BTreeMap<DataId, Version>>,
    removed: Mutex<Vec<Version>>,
}

/// A version that was acknowledged.
struct Version {
    key: ObjectKey,
    written: Written,
    /// None if the format level kept neither authors nor pasts yet.
    author: Option<String>,
}

impl Client {
    pub fn new(index: &Arc<Index>, wires: &Arc<Wires>, clock: &Arc<TokioClock>, seed: u64) -> Arc<Client> {
        make_bucket(index);
        let seat = Arc::new(Seat { index: Arc::clone(index), node: None });
        let store = wires.store(seat, clock.clone(), Arc::new(OsRandom));
        // It writes replicas, whatever the cluster's code.
        let store = store.with_erasure_memory(ErasureMemory::new(0));
        Arc::new(Client {
            index: Arc::clone(index),
            store,
            clock: Arc::clone(clock),
            random: SeededRandom::new(seed),
            acknowledged: Mutex::default(),
            removed: Mutex::default(),
        })
    }

    /// Stores and commits an object. Returns its data and the nodes that were late, once it is acknowledged.
    pub async fn upload(&self, length: u64) -> Result<(DataId, Vec<NodeId>), StorageError> {
        self.upload_slowly(length, PIECE_BYTES, Duration::ZERO).await
    }

    /// The same in pieces of so many bytes, each of which takes so long to come.
    pub async fn upload_slowly(
        &self,
        length: u64,
        piece_bytes: usize,
        pause: Duration,
    ) -> Result<(DataId, Vec<NodeId>), StorageError> {
        let data = DataId::new(self.clock.now().millis(), GroupId::DIRECTORY, self.random.u64());
        let mut late = BTreeSet::new();
        for (blob, length) in blobs_of(data, length) {
            let bytes = bytes_of(blob, length);
            let pieces: Vec<_> = bytes.chunks(piece_bytes).map(|piece| Ok(bytes.slice_ref(piece))).collect();
            let body = futures::stream::iter(pieces).then(move |piece| async move {
                // sleep: the client's pace
                tokio::time::sleep(pause).await;
                piece
            });
            late.extend(self.store.put(blob, PutHint::default(), body.boxed()).await?.late);
        }
        let late: Vec<NodeId> = late.into_iter().collect();
        let stored = NewData::Stored(StoredData { late: late.clone(), ..StoredData::complete(data) });
        let version = self.commit(&data.to_string(), length, stored);
        self.acknowledged.lock().unwrap().insert(data, version);
        Ok((data, late))
    }

    fn commit(&self, key: &str, size: u64, data: NewData) -> Version {
        let target = sample::target(BUCKET, key);
        let key = target.key.clone();
        let author = (self.index.level(GroupId::DIRECTORY) >= FormatLevel::Three).then(|| AUTHOR.to_owned());
        let put =
            PutObject { attachments: Attachments::by(author.clone()), ..sample::put(target, size, data) };
        match self.index.apply(GroupId::DIRECTORY, put.into()) {
            Ok(Done::Written(written)) => Version { key, written, author },
            other => panic!("not written: {other:?}"),
        }
    }

    fn remove(&self, version: Version) {
        let target = sample::target(BUCKET, version.key.as_str());
        let delete = DeleteObject { version: version.written.shown_id.clone(), ..sample::delete(target) };
        self.index.apply(GroupId::DIRECTORY, delete.into()).unwrap();
        self.removed.lock().unwrap().push(version);
    }

    /// Writes a version that needs no storage node, and removes it for good.
    pub fn write_and_remove(&self) {
        self.remove(self.commit("removed/key", 4, NewData::Inline(bytes::Bytes::from_static(b"gone"))));
    }

    /// Makes an upload the base of a delta, whose own data no node has.
    pub fn make_base(&self, base: DataId) {
        self.index.raise_level(FormatLevel::Six);
        let setting = ThinSetting { history: true, ..ThinSetting::default() };
        let change = ThinningChange::Set { revision: 0, setting, progress: String::new() };
        self.index.apply(GroupId::DIRECTORY, ChangeThinning { bucket: BUCKET, change }.into()).unwrap();
        let [whole, thin] =
            [(); 2].map(|()| DataId::new(base.millis(), GroupId::DIRECTORY, self.random.u64()));
        let version = self.commit(&base.to_string(), 100, NewData::Stored(StoredData::complete(whole)));
        let sequence = self.acknowledged.lock().unwrap()[&base].written.sequence;
        let rewrite = RewriteVersions {
            target: sample::target(BUCKET, version.key.as_str()),
            sequences: vec![version.written.sequence],
            seen: whole.manifest(),
            form: NewForm::Delta(NewBase { sequence, seen: base.manifest(), key: None }),
            data: StoredData::complete(thin),
            length: 10,
            salt: None,
        };
        self.index.apply(GroupId::DIRECTORY, rewrite.into()).unwrap();
    }

    /// Uploads so many small objects, one after the other; all must succeed.
    pub async fn upload_many(&self, count: u64) -> Vec<DataId> {
        let mut all = Vec::new();
        for number in 0..count {
            all.push(self.upload(100 + number % 400).await.unwrap().0);
        }
        all
    }

    /// Deletes an object, and leaves its data to the collector.
    pub fn delete(&self, data: DataId) {
        let version = self.acknowledged.lock().unwrap().remove(&data).unwrap();
        self.remove(version);
    }

    /// Deletes an object and, at once, its data, as the collection of garbage would later.
    pub async fn forget(&self, data: DataId) {
        let version = self.acknowledged.lock().unwrap().remove(&data).unwrap();
        let length = version.written.size;
        self.remove(version);
        let blobs: Vec<BlobId> = blobs_of(data, length).map(|(blob, _)| blob).collect();
        assert_eq!(self.store.delete(&blobs).await, Ok(Vec::new()));
    }

    /// Every blob that was acknowledged, with its length.
    pub fn blobs(&self) -> Vec<(BlobId, u64)> {
        let all = self.acknowledged.lock().unwrap();
        all.iter().flat_map(|(data, version)| blobs_of(*data, version.written.size)).collect()
    }

    pub fn usage(&self) -> UsageReport {
        self.index.ask(&GetUsage { bucket: BUCKET, limit: 0 }).expect("it exists")
    }

    /// Compares the rows of newer format levels with what was acknowledged: usage, the past, and authors.
    pub fn check_rows(&self) {
        let (kept, removed) = (self.acknowledged.lock().unwrap(), self.removed.lock().unwrap());
        let (total, bytes) = (self.usage().total, kept.values().map(|version| version.written.size).sum());
        assert_eq!((total.current.count, total.bytes()), (kept.len() as u64, bytes));
        let all = kept.values().map(|version| (version, false)).chain(removed.iter().map(|it| (it, true)));
        for (Version { key, written, author }, is_removed) in all.filter(|(it, _)| it.author.is_some()) {
            let query =
                GetPastVersion { bucket: BUCKET, key: key.clone(), version: None, at: written.sequence };
            let then = self.index.ask(&query).unwrap().expect("the past is known").found.unwrap();
            assert_eq!((then.entry.sequence, then.removed.is_some()), (written.sequence, is_removed));
            assert!(is_removed || then.entry.record.author == *author, "{then:?}");
        }
    }

    /// Reads all that was acknowledged.
    pub async fn read_all(&self) {
        for (blob, length) in self.blobs() {
            let range = ByteRange { first: 0, last: length - 1 };
            let reader = self.store.get(BlobInfo { blob, length }, range).await.unwrap();
            let pieces: Vec<bytes::Bytes> = reader.try_collect().await.unwrap();
            assert_eq!(pieces.concat(), bytes_of(blob, length), "{blob:?}");
        }
    }
}

fn make_bucket(index: &Index) {
    let name = BucketName::parse("bucket").unwrap();
    for body in [
        sample::create_bucket("bucket").into(),
        sample::open_bucket(BUCKET, "bucket").into(),
        ActivateBucket { name, bucket: BUCKET }.into(),
        PutVersioning { bucket: BUCKET, state: VersioningState::Enabled, mfa_delete: None }.into(),
    ] {
        index.apply(GroupId::DIRECTORY, body).unwrap();
    }
}
