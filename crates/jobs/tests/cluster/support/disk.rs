//! A storage node in memory. What it holds survives its process.

use super::bytes_of;
use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use esker_rpc::{
    BlobBody, BlobInfo, BlobPage, BlobReader, BodyAborted, DiskState, GroupFilter, ListOrder, Loss, Losses,
    STAT_MAX, Storage, StorageError, StorageUsage, Wholeness,
};
use esker_rpc::{
    BlobDigest, Headroom, PutKind, StripeOutcome, StripeTask, StripeWorker as _, WorkerSlot, testing,
};
use esker_types::{BlobId, ByteRange, Fence, PlacementEpoch, PlacementGroup};
use futures::StreamExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

const PIECE_BYTES: usize = 256 << 10;
/// So few that lists have many pages, and filtered ones empty pages.
const LOOKED_AT_FOR_A_PAGE: usize = 50;

#[derive(Default, Debug)]
struct Held {
    blobs: BTreeMap<BlobId, Bytes>,
    rotten: BTreeSet<BlobId>,
    /// Shards that a read found rotten. The node no longer claims them.
    suspects: BTreeSet<BlobId>,
    /// Blobs that are only on a disk that is out of use.
    stranded: BTreeSet<BlobId>,
    fences: BTreeMap<PlacementGroup, PlacementEpoch>,
    /// The times in the names of the blobs that were stored since somebody last asked.
    arrivals: Vec<u64>,
}

#[derive(Default, Debug)]
pub struct Disk {
    /// Filled by each process that runs on this disk.
    pub worker: WorkerSlot,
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
    pub deleted: AtomicU64,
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

    /// Lets lists wait that are made already, or lets them go on.
    pub fn hold_lists(&self, hold: bool) {
        self.lists_held.send_replace(hold);
    }

    /// How many lists wait.
    pub fn lists_waiting(&self) -> u64 {
        self.lists_waiting.load(Ordering::SeqCst)
    }

    pub fn blobs(&self) -> Vec<BlobId> {
        self.held.lock().unwrap().blobs.keys().copied().collect()
    }

    /// Whether it has exactly these bytes, and would give them.
    pub fn has_whole(&self, blob: BlobId, length: u64) -> bool {
        let held = self.held.lock().unwrap();
        !held.rotten.contains(&blob) && held.blobs.get(&blob).is_some_and(|b| *b == bytes_of(blob, length))
    }

    pub fn has(&self, blob: BlobId) -> bool {
        self.held.lock().unwrap().blobs.contains_key(&blob)
    }

    /// The latest state of a placement group that it acknowledged.
    pub fn fenced(&self, group: PlacementGroup) -> Option<PlacementEpoch> {
        self.held.lock().unwrap().fences.get(&group).copied()
    }

    /// Lets a blob decay.
    pub fn rot(&self, blob: BlobId) {
        self.held.lock().unwrap().rotten.insert(blob);
    }

    /// Changes a byte of a blob in a way that the node's own checksums don't notice.
    pub fn falsify(&self, blob: BlobId, at: usize) {
        let mut held = self.held.lock().unwrap();
        let mut bytes = held.blobs[&blob].to_vec();
        bytes[at] ^= 1;
        held.blobs.insert(blob, bytes.into());
    }

    /// The bytes that it would give.
    pub fn intact(&self, blob: BlobId) -> Option<Bytes> {
        let held = self.held.lock().unwrap();
        held.blobs.get(&blob).filter(|_| !held.rotten.contains(&blob)).cloned()
    }

    pub fn live_bytes(&self) -> u64 {
        self.held.lock().unwrap().blobs.values().map(|bytes| bytes.len() as u64).sum()
    }

    /// Loses a blob.
    pub fn lose(&self, blob: BlobId) {
        self.held.lock().unwrap().blobs.remove(&blob);
    }

    /// Loses a part of what it holds, as a node does that starts without one of its disks.
    pub fn lose_part(&self, lost: impl Fn(BlobId) -> bool) {
        self.held.lock().unwrap().blobs.retain(|blob, _| !lost(*blob));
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
        self.held.lock().unwrap().blobs.insert(blob, bytes_of(blob, length));
    }

    fn check_writable(&self) -> Result<(), StorageError> {
        match self.retired.load(Ordering::SeqCst) {
            true => Err(StorageError::Failed("the disk is retired".to_owned())),
            false => Ok(()),
        }
    }

    fn check(&self, blob: BlobId, kind: PutKind) -> Result<(), StorageError> {
        let Some(fence) = kind.fence() else { return Ok(()) };
        let held = self.held.lock().unwrap();
        match fence.group.and_heirs(blob).filter_map(|group| held.fences.get(&group)).max() {
            Some(known) if *known > fence.epoch => Err(StorageError::Stale(*known)),
            _ => Ok(()),
        }
    }

    fn page(&self, filter: Option<&GroupFilter>, after: Option<BlobId>, limit: usize) -> BlobPage {
        let held = self.held.lock().unwrap();
        let position = |blob: BlobId| ListOrder::of(filter).position(blob);
        let is_later = |blob: BlobId| after.is_none_or(|after| position(blob) > position(after));
        let mut rest: Vec<_> = held.blobs.iter().filter(|(blob, _)| is_later(**blob)).collect();
        if let Some(filter) = filter.filter(|filter| filter.order == ListOrder::Hash) {
            rest.retain(|(blob, _)| filter.holds(**blob));
            rest.sort_by_cached_key(|(blob, _)| position(**blob));
        }
        let mut rest = rest.into_iter();
        let looked_at: Vec<_> = rest.by_ref().take(limit.min(LOOKED_AT_FOR_A_PAGE)).collect();
        let next = rest.next().and_then(|_| looked_at.last()).map(|(blob, _)| **blob);
        let wanted =
            looked_at.into_iter().filter(|(blob, _)| filter.is_none_or(|filter| filter.holds(**blob)));
        let blobs =
            wanted.map(|(blob, bytes)| BlobInfo { blob: *blob, length: bytes.len() as u64 }).collect();
        BlobPage { blobs, next, wholeness: self.wholeness() }
    }

    async fn store(&self, blob: BlobId, kind: PutKind, mut body: BlobBody) -> Result<u64, StorageError> {
        kind.check(blob)?;
        self.check(blob, kind)?;
        let mut bytes = BytesMut::new();
        while let Some(piece) = body.next().await {
            let Ok(piece) = piece.map_err(|BodyAborted| ()) else { return Err(StorageError::Aborted) };
            assert!(!piece.is_empty() && piece.len() <= PIECE_BYTES);
            bytes.extend_from_slice(&piece);
            tokio::task::yield_now().await;
        }
        let _ = self.puts_held.subscribe().wait_for(|held| !held).await;
        let capacity = self.capacity.load(Ordering::SeqCst);
        if self.full.load(Ordering::SeqCst)
            || (capacity > 0 && self.live_bytes() + bytes.len() as u64 > capacity)
        {
            return Err(StorageError::Full);
        }
        self.check_writable()?;
        self.check(blob, kind)?;
        let mut held = self.held.lock().unwrap();
        if held.blobs.get(&blob).is_some_and(|old| old.len() != bytes.len()) {
            return Err(StorageError::Exists);
        }
        let length = bytes.len() as u64;
        held.blobs.insert(blob, bytes.freeze());
        held.arrivals.push(blob.data.millis());
        held.rotten.remove(&blob);
        Ok(length)
    }
}

#[async_trait]
impl Storage for Disk {
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        self.store(blob, PutKind::Replica(fence), body).await
    }

    async fn put_shard(
        &self,
        shard: BlobId,
        headroom: Headroom,
        body: BlobBody,
    ) -> Result<u64, StorageError> {
        self.store(shard, PutKind::Shard(headroom), body).await
    }

    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        let length = self.held.lock().unwrap().blobs.get(&blob).map_or(1, |bytes| bytes.len() as u64);
        BlobDigest::read(self.get(blob, ByteRange { first: 0, last: length.saturating_sub(1) }).await?).await
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        tokio::task::yield_now().await;
        self.reads.fetch_add(1, Ordering::SeqCst);
        let mut held = self.held.lock().unwrap();
        let absent = || match self.wholeness() {
            Wholeness::Whole => StorageError::NotFound,
            Wholeness::Lacking => StorageError::Unavailable("a disk is out".to_owned()),
        };
        let bytes = held.blobs.get(&blob).cloned().ok_or_else(absent)?;
        let (first, last) = (usize::try_from(range.first).unwrap(), usize::try_from(range.last).unwrap());
        if last >= bytes.len() {
            return Err(StorageError::OutOfRange);
        }
        let bytes = bytes.slice(first..=last);
        let mut pieces: Vec<Result<Bytes, StorageError>> =
            bytes.chunks(PIECE_BYTES).map(|piece| Ok(bytes.slice_ref(piece))).collect();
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
            if held.blobs.remove(blob).is_some() {
                self.deleted.fetch_add(1, Ordering::SeqCst);
            }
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
        let claimed = |blob: &BlobId| held.blobs.get(blob).filter(|_| !held.suspects.contains(blob));
        Ok(blobs.iter().map(|blob| claimed(blob).map(|bytes| bytes.len() as u64)).collect())
    }

    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        tokio::task::yield_now().await;
        let page = self.page(filter, after, limit);
        self.listed.fetch_add(page.blobs.len() as u64, Ordering::SeqCst);
        self.lists_waiting.fetch_add(1, Ordering::SeqCst);
        let _ = self.lists_held.subscribe().wait_for(|held| !held).await;
        self.lists_waiting.fetch_sub(1, Ordering::SeqCst);
        Ok(page)
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        let mut held = self.held.lock().unwrap();
        for fence in fences {
            let known = held.fences.entry(fence.group).or_insert(fence.epoch);
            *known = fence.epoch.max(*known);
        }
        Ok(())
    }

    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        let (live_bytes, capacity_bytes) = (self.live_bytes(), self.capacity.load(Ordering::SeqCst));
        let (held, free_bytes) = (self.held.lock().unwrap(), capacity_bytes.saturating_sub(live_bytes));
        let disk = if self.check_writable().is_ok() { DiskState::Sound } else { DiskState::Retired };
        let (blobs, wholeness) = (held.blobs.len() as u64, self.wholeness());
        Ok(StorageUsage {
            capacity_bytes,
            free_bytes,
            blobs,
            live_bytes,
            disk,
            wholeness,
            ..StorageUsage::default()
        })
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
