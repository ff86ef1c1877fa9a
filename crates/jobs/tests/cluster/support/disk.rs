//! A storage node in memory. What it holds survives its process.

use super::bytes_of;
use async_trait::async_trait;
use bytes::Bytes;
use esker_rpc::testing::{self, MemoryStorage};
use esker_rpc::{
    BlobBody, BlobDigest, BlobPage, BlobReader, DiskState, GroupFilter, Headroom, ListOrder, Loss, Losses,
    PutKind, STAT_MAX, Storage, StorageError, StorageUsage, StripeOutcome, StripeTask, StripeWorker as _,
    Wholeness, WorkerSlot,
};
use esker_types::{BlobId, ByteRange, Fence, PlacementEpoch, PlacementGroup};
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

const PIECE_BYTES: usize = 256 << 10;
/// So few that lists have many pages, and filtered ones empty pages.
const LOOKED_AT_FOR_A_PAGE: usize = 50;

static TURNS: AtomicU64 = AtomicU64::new(0);

#[derive(Default, Debug)]
struct Held {
    rotten: BTreeSet<BlobId>,
    /// Shards that a read found rotten. The node no longer claims them.
    suspects: BTreeSet<BlobId>,
    /// Blobs that are only on a disk that is out of use.
    stranded: BTreeSet<BlobId>,
    /// The times in the names of the blobs that were stored since somebody last asked.
    arrivals: Vec<u64>,
    /// When each blob was last stored, by a count that all disks share.
    turns: std::collections::BTreeMap<BlobId, u64>,
}

#[derive(Default, Debug)]
pub struct Disk {
    /// Filled by each process that runs on this disk.
    pub worker: WorkerSlot,
    memory: MemoryStorage,
    held: Mutex<Held>,
    cut_off: AtomicBool,
    full: AtomicBool,
    retired: AtomicBool,
    puts_held: watch::Sender<bool>,
    lists_held: watch::Sender<bool>,
    lists_waiting: AtomicU64,
    /// How often a part was lost.
    losses: AtomicU64,
    pending: watch::Sender<Option<Loss>>,
    /// Its size in bytes; 0 for no limit.
    pub capacity: AtomicU64,
    /// How often a blob was read, also for its digest.
    pub reads: AtomicU64,
    /// How many blobs its lists have shown.
    pub listed: AtomicU64,
    /// How many blobs were looked up by name.
    pub looked_up: AtomicU64,
}

impl Disk {
    /// Orders the blobs of all disks by when they were last stored.
    pub fn turn_of(&self, blob: BlobId) -> u64 {
        self.held.lock().unwrap().turns[&blob]
    }

    /// Whether others can reach it.
    pub fn set_cut_off(&self, cut_off: bool) {
        self.cut_off.store(cut_off, Ordering::SeqCst);
    }

    pub fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::SeqCst);
    }

    /// Whether its disk takes nothing any more. Fences it still acknowledges.
    pub fn set_retired(&self, retired: bool) {
        self.retired.store(retired, Ordering::SeqCst);
    }

    /// Lets puts wait with all their bytes there, before they are stored or refused; or lets them go on.
    pub fn hold_puts(&self, hold: bool) {
        self.puts_held.send_replace(hold);
    }

    /// How many puts wait.
    pub fn puts_waiting(&self) -> usize {
        self.puts_held.receiver_count()
    }

    /// Lets lists wait that are made already, or lets them go on.
    pub fn hold_lists(&self, hold: bool) {
        self.lists_held.send_replace(hold);
    }

    /// How many lists wait.
    pub fn lists_waiting(&self) -> u64 {
        self.lists_waiting.load(Ordering::SeqCst)
    }

    pub fn blobs(&self) -> Vec<BlobId> {
        self.memory.blobs().into_iter().map(|(blob, _)| blob).collect()
    }

    /// Whether it has exactly these bytes, and would give them.
    pub fn has_whole(&self, blob: BlobId, length: u64) -> bool {
        self.intact(blob).is_some_and(|bytes| bytes == bytes_of(blob, length))
    }

    pub fn has(&self, blob: BlobId) -> bool {
        self.memory.stored(blob).is_some()
    }

    /// The latest state of a placement group that it acknowledged.
    pub fn fenced(&self, group: PlacementGroup) -> Option<PlacementEpoch> {
        self.memory.fenced(group)
    }

    /// Lets a blob decay.
    pub fn rot(&self, blob: BlobId) {
        self.held.lock().unwrap().rotten.insert(blob);
    }

    /// Changes a byte of a blob in a way that the node's own checksums don't notice.
    pub fn falsify(&self, blob: BlobId, at: usize) {
        let mut bytes = self.memory.stored(blob).unwrap().to_vec();
        bytes[at] ^= 1;
        self.memory.insert(blob, bytes.into());
    }

    /// The bytes that it would give.
    pub fn intact(&self, blob: BlobId) -> Option<Bytes> {
        self.memory.stored(blob).filter(|_| !self.held.lock().unwrap().rotten.contains(&blob))
    }

    pub fn live_bytes(&self) -> u64 {
        self.memory.blobs().iter().map(|(_, length)| *length as u64).sum()
    }

    /// Loses a blob.
    pub fn lose(&self, blob: BlobId) {
        self.memory.remove(blob);
    }

    /// Loses a part of what it holds, as a node does that starts without one of its disks.
    pub fn lose_part(&self, lost: impl Fn(BlobId) -> bool) {
        self.blobs().into_iter().filter(|blob| lost(*blob)).for_each(|blob| self.lose(blob));
        let loss = Loss(self.losses.fetch_add(1, Ordering::SeqCst) + 1);
        self.pending.send_replace(Some(loss));
    }

    /// Loses a disk that still lists these blobs.
    pub fn strand(&self, blobs: &[BlobId]) {
        self.held.lock().unwrap().stranded.extend(blobs);
        self.lose_part(|blob| blobs.contains(&blob));
    }

    pub fn stranded_blobs(&self) -> Vec<BlobId> {
        self.held.lock().unwrap().stranded.iter().copied().collect()
    }

    /// Makes it stop claiming a blob, as a store does that has found it corrupt.
    pub fn suspect(&self, blob: BlobId) {
        self.held.lock().unwrap().suspects.insert(blob);
    }

    /// Whether it has told that it lacks nothing any more.
    pub fn is_whole(&self) -> bool {
        self.pending.borrow().is_none()
    }

    fn wholeness(&self) -> Wholeness {
        if self.is_whole() { Wholeness::Whole } else { Wholeness::Lacking }
    }

    /// Puts a blob there as a gateway would that never committed it.
    pub fn plant(&self, blob: BlobId, length: u64) {
        self.memory.insert(blob, bytes_of(blob, length));
    }

    fn check_writable(&self) -> Result<(), StorageError> {
        match self.retired.load(Ordering::SeqCst) {
            true => Err(StorageError::Failed("the disk is retired".to_owned())),
            false => Ok(()),
        }
    }

    async fn store(&self, blob: BlobId, kind: PutKind, body: BlobBody) -> Result<u64, StorageError> {
        let body: BlobBody = Box::pin(body.and_then(|piece| async move {
            assert!(!piece.is_empty() && piece.len() <= PIECE_BYTES);
            tokio::task::yield_now().await;
            Ok(piece)
        }));
        let bytes = self.memory.receive(blob, kind, body).await?;
        let _ = self.puts_held.subscribe().wait_for(|held| !held).await;
        let capacity = self.capacity.load(Ordering::SeqCst);
        if self.full.load(Ordering::SeqCst)
            || (capacity > 0 && self.live_bytes() + bytes.len() as u64 > capacity)
        {
            return Err(StorageError::Full);
        }
        self.check_writable()?;
        let length = self.memory.commit(blob, kind, bytes)?;
        let mut held = self.held.lock().unwrap();
        held.arrivals.push(blob.data.millis());
        held.turns.insert(blob, TURNS.fetch_add(1, Ordering::SeqCst));
        held.rotten.remove(&blob);
        Ok(length)
    }
}

#[async_trait]
impl Storage for Disk {
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        self.store(blob, PutKind::Replica(fence), body).await
    }

    async fn put_shard(&self, shard: BlobId, room: Headroom, body: BlobBody) -> Result<u64, StorageError> {
        self.store(shard, PutKind::Shard(room), body).await
    }

    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        let last = self.memory.stored(blob).map_or(0, |bytes| bytes.len().saturating_sub(1) as u64);
        BlobDigest::read(self.get(blob, ByteRange { first: 0, last }).await?).await
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        tokio::task::yield_now().await;
        self.reads.fetch_add(1, Ordering::SeqCst);
        if !self.is_whole() && !self.has(blob) {
            return Err(StorageError::Unavailable("a disk is out".to_owned()));
        }
        let mut pieces: Vec<_> = self.memory.get(blob, range).await?.collect().await;
        let mut held = self.held.lock().unwrap();
        if held.rotten.contains(&blob) {
            held.suspects.extend(blob.data.is_shard().then_some(blob));
            pieces.pop();
            pieces.push(Err(StorageError::Corrupt("rotten".to_owned())));
        }
        Ok(futures::stream::iter(pieces).boxed())
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        self.check_writable()?;
        let mut held = self.held.lock().unwrap();
        for blob in blobs {
            self.memory.remove(*blob);
            held.rotten.remove(blob);
            held.stranded.remove(blob);
        }
        Ok(())
    }

    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError> {
        assert!(blobs.len() <= STAT_MAX);
        self.looked_up.fetch_add(blobs.len() as u64, Ordering::SeqCst);
        tokio::task::yield_now().await;
        let held = self.held.lock().unwrap();
        let claimed = |blob: &BlobId| self.memory.stored(*blob).filter(|_| !held.suspects.contains(blob));
        Ok(blobs.iter().map(|blob| claimed(blob).map(|bytes| bytes.len() as u64)).collect())
    }

    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        tokio::task::yield_now().await;
        let by_hash = filter.filter(|filter| filter.order == ListOrder::Hash);
        let mut page = self.memory.list(by_hash, after, limit.min(LOOKED_AT_FOR_A_PAGE)).await?;
        page.blobs.retain(|info| filter.is_none_or(|filter| filter.holds(info.blob)));
        page.wholeness = self.wholeness();
        self.listed.fetch_add(page.blobs.len() as u64, Ordering::SeqCst);
        self.lists_waiting.fetch_add(1, Ordering::SeqCst);
        let _ = self.lists_held.subscribe().wait_for(|held| !held).await;
        self.lists_waiting.fetch_sub(1, Ordering::SeqCst);
        Ok(page)
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        self.memory.fence(fences).await
    }

    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        let (usage, capacity_bytes) = (self.memory.usage().await?, self.capacity.load(Ordering::SeqCst));
        let free_bytes = capacity_bytes.saturating_sub(usage.live_bytes);
        let disk = if self.check_writable().is_ok() { DiskState::Sound } else { DiskState::Retired };
        Ok(StorageUsage { capacity_bytes, free_bytes, disk, wholeness: self.wholeness(), ..usage })
    }

    async fn change_stripes(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        self.worker.change(tasks).await
    }

    fn claims_all_listed(&self) -> bool {
        self.held.lock().unwrap().suspects.is_empty()
    }

    fn take_oldest_arrival(&self) -> Option<u64> {
        self.held.lock().unwrap().arrivals.drain(..).min()
    }
}

#[async_trait]
impl Losses for Disk {
    fn pending(&self) -> watch::Receiver<Option<Loss>> {
        self.pending.subscribe()
    }

    async fn stranded(&self, groups: GroupFilter, limit: usize) -> Result<Vec<BlobId>, StorageError> {
        Ok(self.stranded_blobs().into_iter().filter(|blob| groups.holds(*blob)).take(limit).collect())
    }

    async fn made_up(&self, loss: Loss) -> Result<(), StorageError> {
        self.pending.send_if_modified(|pending| pending.take_if(|pending| *pending == loss).is_some());
        Ok(())
    }
}

/// A disk as other nodes reach it.
pub struct Remote {
    pub disk: Arc<Disk>,
    /// The disk of the node that asks, since that node may be cut off.
    pub from: Option<Arc<Disk>>,
}

#[async_trait]
impl testing::Delegate for Remote {
    fn inner(&self) -> Result<&dyn Storage, StorageError> {
        let cut_off = |disk: &Arc<Disk>| disk.cut_off.load(Ordering::SeqCst);
        if cut_off(&self.disk) || self.from.as_ref().is_some_and(cut_off) {
            Err(StorageError::Unavailable("cut off".to_owned()))
        } else {
            Ok(&*self.disk)
        }
    }

    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        let length = self.inner()?.put(blob, fence, body).await?;
        // The answer is cut off, too.
        self.inner().map(|_| length)
    }
}
