//! A storage node without a disk.

use crate::listing::{GroupFilter, ListOrder};
use crate::shards::{BlobDigest, Headroom, PutKind};
use crate::storage::{
    BlobBody, BlobInfo, BlobPage, BlobReader, STAT_MAX, Storage, StorageError, StorageUsage, Wholeness,
};
use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use esker_types::{BlobId, ByteRange, Fence, PlacementEpoch, PlacementGroup};
use futures::{StreamExt as _, stream};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

const PIECE_BYTES: usize = 256 << 10;

/// Keeps blobs in memory.
#[derive(Debug, Default)]
pub struct MemoryStorage {
    state: Mutex<State>,
    piece_bytes: Option<usize>,
}

#[derive(Debug, Default)]
struct State {
    blobs: BTreeMap<BlobId, Bytes>,
    deletions: Vec<BlobId>,
    fences: BTreeMap<PlacementGroup, PlacementEpoch>,
}

impl State {
    fn check(&self, blob: BlobId, kind: PutKind) -> Result<(), StorageError> {
        let Some(fence) = kind.fence() else { return Ok(()) };
        match fence.group.and_heirs(blob).filter_map(|group| self.fences.get(&group)).max() {
            Some(known) if *known > fence.epoch => Err(StorageError::Stale(*known)),
            _ => Ok(()),
        }
    }
}

impl MemoryStorage {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// One whose reads come in pieces of this length.
    pub fn with_piece_bytes(piece_bytes: usize) -> MemoryStorage {
        MemoryStorage { piece_bytes: Some(piece_bytes), ..MemoryStorage::default() }
    }

    /// Stores or replaces a blob, without any check.
    pub fn insert(&self, blob: BlobId, bytes: Bytes) {
        self.state().blobs.insert(blob, bytes);
    }

    /// Loses a blob.
    pub fn remove(&self, blob: BlobId) {
        self.state().blobs.remove(&blob);
    }

    /// A blob's bytes.
    pub fn stored(&self, blob: BlobId) -> Option<Bytes> {
        self.state().blobs.get(&blob).cloned()
    }

    /// All blobs with their lengths, in order.
    pub fn blobs(&self) -> Vec<(BlobId, usize)> {
        self.state().blobs.iter().map(|(blob, bytes)| (*blob, bytes.len())).collect()
    }

    /// The blobs that it was told to delete, with repetitions.
    pub fn deletions(&self) -> Vec<BlobId> {
        self.state().deletions.clone()
    }

    /// The latest epoch of a placement group that it acknowledged.
    pub fn fenced(&self, group: PlacementGroup) -> Option<PlacementEpoch> {
        self.state().fences.get(&group).copied()
    }

    /// The first half of a put: takes its bytes.
    pub async fn receive(&self, blob: BlobId, kind: PutKind, body: BlobBody) -> Result<Bytes, StorageError> {
        kind.check(blob)?;
        self.state().check(blob, kind)?;
        collect(body, kind.bytes_max()).await
    }

    /// The second half: stores them, unless a fence came meanwhile.
    pub fn commit(&self, blob: BlobId, kind: PutKind, bytes: Bytes) -> Result<u64, StorageError> {
        let mut state = self.state();
        state.check(blob, kind)?;
        let length = bytes.len() as u64;
        if state.blobs.get(&blob).is_some_and(|known| known.len() as u64 != length) {
            return Err(StorageError::Exists);
        }
        state.blobs.entry(blob).or_insert(bytes);
        Ok(length)
    }
}

async fn collect(mut body: BlobBody, bytes_max: u64) -> Result<Bytes, StorageError> {
    let mut bytes = BytesMut::new();
    while let Some(piece) = body.next().await {
        bytes.extend_from_slice(&piece.map_err(|_| StorageError::Aborted)?);
        if bytes.len() as u64 > bytes_max {
            return Err(StorageError::TooLong);
        }
    }
    Ok(bytes.freeze())
}

#[async_trait]
impl Storage for MemoryStorage {
    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        let kind = PutKind::Replica(fence);
        self.commit(blob, kind, self.receive(blob, kind, body).await?)
    }

    async fn put_shard(&self, shard: BlobId, room: Headroom, body: BlobBody) -> Result<u64, StorageError> {
        let kind = PutKind::Shard(room);
        self.commit(shard, kind, self.receive(shard, kind, body).await?)
    }

    async fn digest(&self, blob: BlobId) -> Result<BlobDigest, StorageError> {
        let bytes = self.stored(blob).ok_or(StorageError::NotFound)?;
        Ok(BlobDigest::of(&[&bytes]))
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        let bytes = self.stored(blob).ok_or(StorageError::NotFound)?;
        let offset = |at| usize::try_from(at).map_err(|_| StorageError::OutOfRange);
        let (first, last) = (offset(range.first)?, offset(range.last)?);
        if first > last || last >= bytes.len() {
            return Err(StorageError::OutOfRange);
        }
        let (mut left, piece_bytes) = (bytes.slice(first..=last), self.piece_bytes.unwrap_or(PIECE_BYTES));
        let pieces = std::iter::from_fn(move || {
            let piece = left.split_to(left.len().min(piece_bytes));
            (!piece.is_empty()).then_some(Ok(piece))
        });
        Ok(stream::iter(pieces).boxed())
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        let mut state = self.state();
        state.deletions.extend(blobs);
        for blob in blobs {
            state.blobs.remove(blob);
        }
        Ok(())
    }

    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError> {
        assert!(blobs.len() <= STAT_MAX, "too many blobs");
        let state = self.state();
        Ok(blobs.iter().map(|blob| state.blobs.get(blob).map(|bytes| bytes.len() as u64)).collect())
    }

    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        let state = self.state();
        let position = |blob: BlobId| ListOrder::of(filter).position(blob);
        let is_wanted = |blob: BlobId| {
            filter.is_none_or(|filter| filter.holds(blob))
                && after.is_none_or(|after| position(blob) > position(after))
        };
        let mut all: Vec<_> = state.blobs.iter().filter(|(blob, _)| is_wanted(**blob)).collect();
        all.sort_by_cached_key(|(blob, _)| position(**blob));
        let mut all = all.into_iter();
        let info = |(blob, bytes): (&BlobId, &Bytes)| BlobInfo { blob: *blob, length: bytes.len() as u64 };
        let blobs: Vec<_> = all.by_ref().take(limit).map(info).collect();
        let next = blobs.last().filter(|_| all.next().is_some()).map(|info| info.blob);
        Ok(BlobPage { blobs, next, wholeness: Wholeness::Whole })
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        assert!(fences.len() <= STAT_MAX, "too many fences");
        let mut state = self.state();
        for fence in fences {
            let known = state.fences.entry(fence.group).or_insert(fence.epoch);
            *known = fence.epoch.max(*known);
        }
        Ok(())
    }

    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        let state = self.state();
        let live_bytes = state.blobs.values().map(|bytes| bytes.len() as u64).sum();
        let (blobs, capacity_bytes) = (state.blobs.len() as u64, 1 << 40);
        let free_bytes = capacity_bytes - live_bytes;
        Ok(StorageUsage { capacity_bytes, free_bytes, blobs, live_bytes, ..StorageUsage::default() })
    }
}
