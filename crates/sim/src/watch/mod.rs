//! Stands before every storage node and looks whether it keeps its promises.
//!
//! What clients see heals: a put that slipped past a fence is handed over later, a blob that one node deleted is fetched
//! from another. So the promises themselves are looked at, where they are given.

mod deletions;
mod fences;
mod known;
mod nodes;
mod rewrites;
mod stripes;

pub use rewrites::stranded;
pub use stripes::Witness;

use crate::oracle::Oracle;
use crate::world::coding::Hardship;
use crate::world::machine::Machine;
use async_trait::async_trait;
use deletions::Suspicion;
use esker_rpc::testing::Delegate;
use esker_rpc::{BlobBody, Headroom, Storage, StorageError};
use esker_types::{BlobId, ClusterId, Fence, NodeId, PlacementEpoch, PlacementGroup};
use fences::Flight;
use known::KnownGroups;
use rewrites::Rewrites;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use stripes::Stripes;

/// What all storage nodes have promised, and what they do. It outlives their processes.
#[derive(Debug)]
pub struct Watch {
    oracle: Oracle,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The first cluster that any node has settled in.
    store: Option<ClusterId>,
    machines: Vec<Arc<Machine>>,
    /// The epochs that nodes have acknowledged.
    promised: BTreeMap<(NodeId, PlacementGroup), PlacementEpoch>,
    next: u64,
    /// Puts under way.
    flights: BTreeMap<u64, Flight>,
    /// Deletions that look wrong.
    suspicions: Vec<Suspicion>,
    known: KnownGroups,
    stripes: Stripes,
    rewrites: Rewrites,
    /// Whether the limits for hosts or zones apply to every new stripe.
    has_limits: bool,
    /// The host or zone of each node that has ever started.
    domains: BTreeMap<NodeId, usize>,
}

impl Watch {
    /// Nothing was promised yet. What is wrong is told the oracle.
    pub fn new(oracle: Oracle, hardship: Option<Hardship>) -> Watch {
        let has_limits = matches!(hardship, Some(Hardship::Crowding(_)));
        Watch { oracle, state: Mutex::new(State { has_limits, ..State::default() }) }
    }

    /// A machine has come, whose rows say what may be deleted.
    pub fn add(&self, machine: Arc<Machine>) {
        self.lock().machines.push(machine);
    }

    /// All machines.
    pub fn machines(&self) -> Vec<Arc<Machine>> {
        self.lock().machines.clone()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A storage node that is watched.
pub struct Watched {
    /// What it does.
    pub storage: Arc<dyn Storage>,
    /// Which one it is.
    pub node: NodeId,
    /// Who looks.
    pub watch: Arc<Watch>,
}

#[async_trait]
impl Delegate for Watched {
    fn inner(&self) -> Result<&dyn Storage, StorageError> {
        Ok(&*self.storage)
    }

    async fn put(&self, blob: BlobId, fence: Fence, body: BlobBody) -> Result<u64, StorageError> {
        let flight = self.take_off(blob, fence).await;
        let result = self.storage.put(blob, fence, body).await;
        flight.land(&result);
        if result.is_ok() {
            self.watch.lock().rewrites.note_stored(self.node, blob, fence);
        }
        if result == Err(StorageError::Full)
            && self.watch.machines().iter().any(|it| it.node() == self.node && it.size().is_some())
        {
            self.watch.oracle.saw("small disk filled");
        }
        result
    }

    async fn put_shard(
        &self,
        shard: BlobId,
        headroom: Headroom,
        body: BlobBody,
    ) -> Result<u64, StorageError> {
        let length = self.storage.put_shard(shard, headroom, body).await?;
        self.watch.lock().stripes.note_stored(self.node, shard.data);
        Ok(length)
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<(), StorageError> {
        self.watch.looks_at_deletion(self.node, blobs);
        self.storage.delete(blobs).await
    }

    async fn fence(&self, fences: &[Fence]) -> Result<(), StorageError> {
        self.storage.fence(fences).await?;
        self.promise(fences).await;
        Ok(())
    }
}
