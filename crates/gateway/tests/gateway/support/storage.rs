//! The cluster's blobs in memory.

use async_trait::async_trait;
use bytes::Bytes;
use esker_rpc::testing::storage_contract::FENCE;
use esker_rpc::testing::{Call, Fault, FaultyStorage};
use esker_rpc::{
    BlobBody, BlobCheck, BlobInfo, BlobReader, BlobStore, PutHint, Storage as _, StorageError, StoredBlob,
    Unconfirmed,
};
use esker_types::{BlobId, ByteRange, NodeId};
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use tokio::sync::Barrier;

const PIECE_BYTES: usize = 256 << 10;

/// One node, which it dereferences to, stands for all replicas.
pub struct FakeStorage {
    node: FaultyStorage,
    /// Of the blob that was changed last.
    other_replica: Mutex<Option<Bytes>>,
    /// Reads of a blob fail after so many bytes.
    rotten: Mutex<BTreeMap<BlobId, usize>>,
    held_read: Mutex<Option<Arc<Barrier>>>,
    /// The nodes that the next puts find late.
    late: Mutex<VecDeque<Vec<NodeId>>>,
}

impl std::ops::Deref for FakeStorage {
    type Target = FaultyStorage;

    fn deref(&self) -> &FaultyStorage {
        &self.node
    }
}

impl FakeStorage {
    pub fn new() -> Arc<FakeStorage> {
        let (memory, other_replica, rotten, held_read, late) = Default::default();
        Arc::new(FakeStorage { node: FaultyStorage::new(memory), other_replica, rotten, held_read, late })
    }

    /// Takes no piece until it is released.
    pub fn gated() -> Arc<FakeStorage> {
        let storage = FakeStorage::new();
        storage.set(Call::Put, Fault::Stall(0));
        storage
    }

    pub fn open_gate(&self) {
        self.release();
    }

    /// Bytes taken from senders so far.
    pub fn taken(&self) -> u64 {
        self.seen(Call::Put).bytes as u64
    }

    /// The next reads fail, one after the other.
    pub fn fail_reads(&self, errors: impl IntoIterator<Item = StorageError>) {
        self.queue(Call::Get, errors.into_iter().map(Fault::Refuse).map(Some));
    }

    /// The next read waits at this barrier twice: to tell that it has begun, and to go on.
    pub fn hold_next_read(&self) -> Arc<Barrier> {
        Arc::clone(self.held_read.lock().unwrap().insert(Arc::new(Barrier::new(2))))
    }

    /// Whether and why puts fail.
    pub fn refuse(&self, error: Option<StorageError>) {
        error.map_or_else(|| self.heal(), |error| self.set(Call::Put, Fault::Refuse(error)));
    }

    /// The next puts, one after the other, find these nodes late.
    pub fn find_late(&self, nodes: impl IntoIterator<Item = Vec<u64>>) {
        let nodes = nodes.into_iter().map(|nodes| nodes.into_iter().map(NodeId).collect());
        self.late.lock().unwrap().extend(nodes);
    }

    /// Whether any blob has these bytes.
    pub fn holds(&self, text: &[u8]) -> bool {
        let mut blobs = self.blobs().into_iter().filter_map(|(blob, _)| self.stored(blob));
        blobs.any(|bytes| bytes.windows(text.len()).any(|window| window == text))
    }

    /// Changes a blob in a way that no checksum notices. Another replica keeps what it was.
    pub fn change(&self, blob: BlobId, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = self.other_replica.lock().unwrap().insert(self.stored(blob).unwrap()).to_vec();
        change(&mut bytes);
        self.insert(blob, bytes.into());
    }

    /// Lets reads of a blob fail after so many bytes.
    pub fn rot(&self, blob: BlobId, after: usize) {
        self.rotten.lock().unwrap().insert(blob, after);
    }

    /// Waits until a blob is being stored.
    pub async fn until_begun(&self) {
        self.until_seen(Call::Put, |seen| seen.begun > 0).await;
    }
}

#[async_trait]
impl BlobStore for FakeStorage {
    async fn put(&self, blob: BlobId, _: PutHint, body: BlobBody) -> Result<StoredBlob, StorageError> {
        assert!(self.stored(blob).is_none(), "blob names are never reused");
        let late = self.late.lock().unwrap().pop_front().unwrap_or_default();
        let body = body.inspect_ok(|piece| assert!(!piece.is_empty() && piece.len() <= PIECE_BYTES)).boxed();
        let length = self.node.put(blob, FENCE, body).await?;
        Ok(StoredBlob { length, late, stripe: None })
    }

    async fn get(&self, info: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError> {
        let BlobInfo { blob, length } = info;
        let held = self.held_read.lock().unwrap().take();
        if let Some(barrier) = held {
            barrier.wait().await;
            barrier.wait().await;
        }
        let rot = self.rotten.lock().unwrap().get(&blob).copied();
        if let Some(after) = rot {
            let error = StorageError::Corrupt("injected".to_owned());
            self.queue(
                Call::Get,
                [Some(if after == 0 { Fault::Refuse(error) } else { Fault::Fail(after, error) })],
            );
        }
        let reader = self.node.get(blob, range).await?;
        assert_eq!(length, self.stored(blob).unwrap().len() as u64, "readers give the stored length");
        Ok(reader)
    }

    async fn recover(&self, blob: BlobId, length: u64, check: BlobCheck) -> Result<Bytes, StorageError> {
        assert!(!check(self.stored(blob).unwrap()), "the replica that was read is wrong");
        let other = self.other_replica.lock().unwrap().clone();
        let right = other.filter(|bytes| bytes.len() as u64 == length && check(bytes.clone()));
        let right = right.ok_or(StorageError::Corrupt("no replica is right".to_owned()))?;
        self.insert(blob, right.clone());
        Ok(right)
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError> {
        self.node.delete(blobs).await.map(|()| Vec::new())
    }
}
