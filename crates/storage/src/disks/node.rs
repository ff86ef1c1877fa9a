//! The store of a node: one above the stores of its disks.

use super::claims::Claims;
use super::tracker::Tracker;
use super::unit::{Unit, UnitState, Units};
use crate::put::blocking;
use crate::store::SegmentStore;
use esker_env::RateLimit;
use esker_rpc::{Storage as _, StorageError, Tenants};
use esker_types::BlobId;
use std::sync::{Arc, OnceLock};
use tokio::sync::{Mutex, RwLock, watch};
use tokio_util::sync::CancellationToken;

/// Blobs on all disks of a node. Its calls need a tokio runtime, like those of a [`SegmentStore`].
#[derive(Debug)]
pub struct NodeStore {
    units: Arc<Units>,
    claims: Claims,
    /// Held to look at several disks as one. Before a disk's row goes because another disk has the blob, it is held alone for a
    /// moment: who looks on must not miss a blob that is on its way.
    rows: RwLock<()>,
    /// Held from the look who has a blob until another disk's row of it is gone: two disks must not lose it to each other.
    settling: Arc<Mutex<()>>,
    tracker: Tracker,
    rescue: RateLimit,
    tenants: OnceLock<watch::Receiver<Tenants>>,
    pub(super) space_pools: OnceLock<Vec<u64>>,
}

impl NodeStore {
    pub(super) fn new(units: Vec<Unit>, tracker: Tracker, rescue: RateLimit) -> NodeStore {
        assert!(units.first().is_some_and(|unit| unit.store().is_some()), "the system disk is in use");
        let (rows, settling) = (RwLock::new(()), Arc::default());
        NodeStore {
            units: Arc::new(Units(units)),
            claims: Claims::default(),
            rows,
            settling,
            tracker,
            rescue,
            tenants: OnceLock::new(),
            space_pools: OnceLock::new(),
        }
    }

    /// Makes its usage include these figures. Only the first call counts.
    pub fn report_tenants(&self, tenants: watch::Receiver<Tenants>) {
        let _ = self.tenants.set(tenants);
    }

    /// Makes its usage say where its free space comes from. Only the first call counts.
    pub fn report_space_pools(&self, pools: Vec<u64>) {
        let _ = self.space_pools.set(pools);
    }

    /// See [`SegmentStore::set_short_of_room`].
    pub fn set_short_of_room(&self, is_short: bool) {
        self.units.0.iter().filter_map(Unit::store).for_each(|store| store.set_short_of_room(is_short));
    }

    pub(super) fn tenants(&self) -> Tenants {
        self.tenants.get().map(|tenants| *tenants.borrow()).unwrap_or_default()
    }

    pub(super) fn units(&self) -> &Arc<Units> {
        &self.units
    }

    pub(super) fn claims(&self) -> &Claims {
        &self.claims
    }

    pub(super) fn rows(&self) -> &RwLock<()> {
        &self.rows
    }

    pub(super) fn settling(&self) -> &Mutex<()> {
        &self.settling
    }

    /// Waits until whoever looks at the rows of several disks is done. Whoever comes later sees the rows that there are now, and
    /// need not wait while others go, which may take as long as a disk likes.
    pub(super) async fn pass_readers(&self) {
        drop(self.rows.write().await);
    }

    pub(super) fn tracker(&self) -> &Tracker {
        &self.tracker
    }

    pub(super) fn rescue_pace(&self) -> &RateLimit {
        &self.rescue
    }

    pub(super) fn unit(&self, at: usize) -> &Unit {
        &self.units.0[at]
    }

    /// The disks in use.
    pub(super) fn stores(&self) -> impl Iterator<Item = &SegmentStore> {
        self.units.0.iter().filter_map(Unit::store)
    }

    /// The store of the system disk.
    pub(super) fn system(&self) -> &SegmentStore {
        let system = self.units.0.first().and_then(Unit::store);
        system.unwrap_or_else(|| unreachable!("a node without its system disk does not start"))
    }

    /// The only store, if the node has and knows of one disk alone.
    pub(super) fn only(&self) -> Option<&SegmentStore> {
        if self.units.0.len() == 1 { Some(self.system()) } else { None }
    }

    /// Looks something up on a blocking thread.
    pub(super) async fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Units) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, StorageError> {
        let units = Arc::clone(&self.units);
        blocking(move || look(&units)).await?
    }

    /// Takes the rows of a blob away from all disks that are not sound, if one that is has it. `moved` names two sound disks
    /// if the first is to lose the blob to the second.
    pub(super) async fn settle(
        &self,
        blob: BlobId,
        moved: Option<(usize, usize)>,
    ) -> Result<(), StorageError> {
        if let Some((old, new)) = moved {
            let alone = Arc::clone(&self.settling).lock_owned().await;
            let there = self.look(move |units| units.0[new].claims(blob)).await?;
            if there && self.unit(old).sound().is_some() {
                self.pass_readers().await;
                let units = Arc::clone(&self.units);
                // A put that is given up does not let go of the lock while its deletion goes on.
                let deletion = tokio::spawn(async move {
                    let _alone = alone;
                    match units.0[old].sound() {
                        Some(store) => store.delete(&[blob]).await,
                        None => Ok(()),
                    }
                });
                deletion.await??;
            }
        }
        if self.units.0.iter().all(|unit| unit.sound().is_some()) {
            return Ok(());
        }
        let held = self.look(move |units| units.holders_not_sound(blob)).await?;
        if held.is_empty() {
            return Ok(());
        }
        let _alone = self.settling.lock().await;
        // The disk that has it may have failed since: then no row is one too many.
        if self.look(move |units| units.claimed(blob)).await?.is_some() {
            self.pass_readers().await;
            for at in held {
                self.units.disown(at, &[blob]).await?;
            }
        }
        Ok(())
    }

    /// Why no disk takes blobs, if none does.
    pub fn health(&self) -> Result<(), StorageError> {
        if self.units.any_sound() { Ok(()) } else { self.system().health() }
    }

    /// What an operator should know of the disks although the node serves: one text for each that takes no data.
    pub fn remarks(&self) -> Vec<String> {
        let remark = |unit: &Unit| match &unit.state {
            UnitState::Out(out) => Some(format!("{} is out of use: {}", unit.path, out.why)),
            UnitState::In(store) => match store.core().retired_because() {
                Some(because) => Some(format!("{} takes no data: {because}", unit.path)),
                None => unit.is_full().then(|| format!("{} is full, and takes no new data", unit.path)),
            },
        };
        self.units.0.iter().filter_map(remark).collect()
    }

    /// The size of the disks in use, together. Blocks on a system call for each.
    ///
    /// # Errors
    /// A disk does not tell.
    pub fn capacity_bytes(&self) -> Result<u64, StorageError> {
        self.units.capacity_bytes()
    }

    /// The stores of the disks, the system disk's first; none for a disk that is out of use.
    pub fn disks(&self) -> Vec<Option<&SegmentStore>> {
        self.units.0.iter().map(Unit::store).collect()
    }

    /// Does [`SegmentStore::shred`] on every disk.
    ///
    /// # Errors
    /// Names a disk that could not be cleaned, and why; all others are.
    pub async fn shred(&self) -> Result<(), String> {
        let shredded = self.units.0.iter().map(|unit| async move {
            match &unit.state {
                UnitState::In(store) => {
                    store.shred().await.map_err(|error| format!("{}: {error}", unit.path))
                }
                UnitState::Out(out) => Err(format!("{} is out of use: {}", unit.path, out.why)),
            }
        });
        futures::future::join_all(shredded).await.into_iter().collect()
    }

    /// Closes the store of each disk, as [`SegmentStore::close`] does.
    ///
    /// # Errors
    /// A disk that was not retired before can't be closed; all others are.
    pub async fn close(&self) -> Result<(), StorageError> {
        if let Some(only) = self.only() {
            return only.close().await;
        }
        let closed = self.stores().map(|store| async {
            let retired = store.core().retired.is_cancelled();
            store.close().await.or_else(|error| if retired { Ok(()) } else { Err(error) })
        });
        futures::future::join_all(closed).await.into_iter().collect()
    }

    /// Compacts and scrubs each disk, and moves what retired disks have, until `shutdown`. `on_corrupt` gets the blobs that
    /// scrubbing or a read found damaged, as in [`SegmentStore::run_maintenance`].
    pub async fn run_maintenance(
        &self,
        shutdown: &CancellationToken,
        on_corrupt: impl Fn(&[BlobId]) + Send + Sync,
    ) {
        let (several, on_corrupt) = (self.units.0.len() > 1, &on_corrupt);
        let stores = self.stores().map(|store| async move {
            tokio::select! {
                () = store.run_maintenance(shutdown, on_corrupt) => {}
                // All that it has is copied away or fetched: what is damaged there needs no other repair.
                () = store.core().retired.cancelled(), if several => {}
            }
        });
        let all = futures::future::join_all(stores);
        let rescue = async {
            if several {
                let _ = shutdown.run_until_cancelled(self.run_rescue()).await;
            }
        };
        futures::future::join(all, rescue).await;
    }
}
