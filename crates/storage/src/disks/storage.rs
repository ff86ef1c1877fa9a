//! [`Storage`] over all disks.

use super::NodeStore;
use super::choose::{Candidate, choose};
use super::claims::Place;
use super::merge::merge;
use super::unit::Unit;
use crate::get;
use async_trait::async_trait;
use esker_rpc::{
    BlobBody, BlobDigest, BlobPage, BlobReader, GroupFilter, Headroom, ListOrder, PutKind, Storage,
    StorageError, StorageUsage, Wholeness,
};
use esker_types::{BlobId, ByteRange, Fence};
use futures::StreamExt as _;

/// A blob that keeps moving while it is read is looked up at most this often.
const LOOKUPS_MAX: usize = 8;

impl NodeStore {
    /// The disk that takes a blob: the sound one that has it, or else one that has room. A blob that is damaged on a full
    /// disk is repaired on another.
    async fn place(&self, blob: BlobId) -> Result<Place, StorageError> {
        self.look(move |units| {
            let candidates: Vec<Candidate> =
                units.0.iter().enumerate().filter_map(|(at, unit)| unit.candidate(at)).collect();
            let has_room = |candidate: &Candidate| candidate.room_bytes > 0;
            let holder = units.sound_holder(blob)?;
            if let Some(disk) = holder
                && (!candidates.iter().any(has_room)
                    || candidates.iter().any(|candidate| candidate.disk == disk && has_room(candidate)))
            {
                return Ok(Place { disk, instead_of: None });
            }
            // The system disk says why nothing is taken.
            Ok(Place { disk: choose(blob, &candidates).unwrap_or(0), instead_of: holder })
        })
        .await
    }

    /// Reads from one disk. What can't be read on a disk that failed is like damage: others are not to wait for it.
    async fn read(&self, at: usize, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        let unit = self.unit(at);
        let store = unit.store().unwrap_or_else(|| self.system());
        let read = store.get(blob, range).await;
        if unit.retired().is_none() {
            return read;
        }
        let path = unit.path.clone();
        let lost = move |error| match error {
            StorageError::Failed(why) => {
                StorageError::Corrupt(format!("it is on the failed disk {path}: {why}"))
            }
            other => other,
        };
        let reader = read.map_err(&lost)?;
        Ok(reader.map(move |piece| piece.map_err(&lost)).boxed())
    }

    /// One attempt to read; none if the blob moved meanwhile.
    async fn try_get(&self, blob: BlobId, range: ByteRange) -> Option<Result<BlobReader, StorageError>> {
        let holders = {
            let _rows = self.rows().read().await;
            match self.look(move |units| units.holders(blob)).await {
                Ok(holders) => holders,
                Err(error) => return Some(Err(error)),
            }
        };
        let (mut failure, mut moved) = (None, false);
        for at in holders.readable {
            match self.read(at, blob, range).await {
                Err(StorageError::NotFound) => moved = true,
                Err(error @ (StorageError::Corrupt(_) | StorageError::Failed(_))) => failure = Some(error),
                result => return Some(result),
            }
        }
        match (moved, failure, holders.out) {
            (true, _, _) => None,
            (false, Some(error), _) => Some(Err(error)),
            (false, None, Some(out)) => Some(Err(on_lost_disk(self.unit(out)))),
            (false, None, None) => Some(Err(self.absent())),
        }
    }

    /// What is said of a blob of which nothing is known. That it is not there is said only by a node that would know.
    fn absent(&self) -> StorageError {
        match self.lists() {
            Wholeness::Whole => StorageError::NotFound,
            Wholeness::Lacking => StorageError::Unavailable(
                "a disk is out of use, and what was on it is not all known yet".to_owned(),
            ),
        }
    }

    /// Stores a replica or a shard on one of the disks.
    pub(super) async fn store(
        &self,
        blob: BlobId,
        kind: PutKind,
        body: BlobBody,
    ) -> Result<u64, StorageError> {
        // Checked before a disk is involved, which would count the refusal as its own failure.
        kind.check(blob)?;
        if let Some(only) = self.only() {
            let result = only.store(blob, kind, body).await;
            self.unit(0).note(&result);
            return result;
        }
        let turn = self.claims().enter(blob);
        let place = match turn.choice.get() {
            Some(place) => *place,
            None => {
                let place = self.place(blob).await?;
                *turn.choice.get_or_init(|| place)
            }
        };
        let unit = self.unit(place.disk);
        let store = unit.store().unwrap_or_else(|| self.system());
        let result = store.store(blob, kind, body).await;
        unit.note(&result);
        let length = result?;
        if let Err(error) = self.settle(blob, place.instead_of.map(|old| (old, place.disk))).await {
            // The rescue takes the rows away that are left on failed disks; on a full one the blob is there twice.
            tracing::warn!(%error, ?blob, "a blob that is stored again keeps its row on another disk");
        }
        Ok(length)
    }
}

fn on_lost_disk(unit: &Unit) -> StorageError {
    StorageError::Corrupt(format!("it is on the disk {}, which is out of use", unit.path))
}

#[async_trait]
impl Storage for NodeStore {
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
        let length = {
            let _rows = self.rows().read().await;
            self.look(move |units| units.recorded_length(blob)).await?
        };
        get::digest(self, blob, length.ok_or_else(|| self.absent())?).await
    }

    async fn get(&self, blob: BlobId, range: ByteRange) -> Result<BlobReader, StorageError> {
        if self.only().is_some() {
            let read = self.read(0, blob, range).await;
            return read.map_err(|error| if error == StorageError::NotFound { self.absent() } else { error });
        }
        for _ in 0..LOOKUPS_MAX {
            if let Some(result) = self.try_get(blob, range).await {
                return result;
            }
        }
        Err(self.absent())
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        if let Some(only) = self.only() {
            return only.delete(blobs).await;
        }
        self.health()?;
        // Not alone: whoever misses a blob that is being deleted misses nothing.
        let deletions = self.units().0.iter().enumerate().map(|(at, unit)| async move {
            match unit.sound() {
                Some(store) => store.delete(blobs).await.inspect_err(|error| unit.note_failure(error)),
                // What it has of them is no more than dead bytes; if it comes back as it was before, it is an orphan.
                None => self.units().disown(at, blobs).await,
            }
        });
        futures::future::join_all(deletions).await.into_iter().collect()
    }

    async fn stat(&self, blobs: &[BlobId]) -> Result<Vec<Option<u64>>, StorageError> {
        let blobs = blobs.to_vec();
        self.look(move |units| blobs.into_iter().map(|blob| units.stat(blob)).collect()).await
    }

    async fn list(
        &self,
        filter: Option<&GroupFilter>,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, StorageError> {
        let (order, filter) = (ListOrder::of(filter), filter.cloned());
        // Before the rows are read: a list that is made while the node becomes whole may be older than that.
        let wholeness = self.lists();
        let _rows = self.rows().read().await;
        let look = move |unit: &Unit| Ok(unit.index().list(filter.as_ref(), after, limit)?);
        let pages = self.look(move |units| {
            let used = units.0.iter().filter(|unit| unit.store().is_some());
            used.map(look).collect::<Result<Vec<BlobPage>, StorageError>>()
        });
        Ok(BlobPage { wholeness, ..merge(pages.await?, order, limit) })
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        self.system().persist_fences(fences).await?;
        let enforced = self.stores().map(|store| store.enforce_fences(fences));
        futures::future::join_all(enforced).await.into_iter().collect()
    }

    async fn usage(&self) -> Result<StorageUsage, StorageError> {
        // First, so that a sweep is never reported without the space that it has freed.
        let tenants = self.tenants();
        let usage = self.look(super::usage::usage).await?;
        let space_pools = self.space_pools.get().cloned().unwrap_or_default();
        Ok(StorageUsage { wholeness: self.tracker().wholeness(), tenants, space_pools, ..usage })
    }

    fn claims_all_listed(&self) -> bool {
        let mut listed = self.units().0.iter().filter(|unit| unit.store().is_some());
        listed.all(|unit| unit.sound().is_some_and(Storage::claims_all_listed))
    }

    fn take_oldest_arrival(&self) -> Option<u64> {
        self.stores().filter_map(Storage::take_oldest_arrival).min()
    }
}
