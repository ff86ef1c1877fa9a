//! Starts, stops and deletes a node's replica of the index.

use crate::damaged_index::{self, IndexState};
use crate::forming::Settled;
use crate::metadata::{self, MetadataParts};
use crate::open_stores::{self, World};
use crate::replica::{self, Serving};
use crate::settings::Settings;
use crate::start_error::StartError;
use esker_kv::Engine;
use esker_metadata::{Departure, MetadataNode, Peer};
use esker_rpc::transport::{Incoming, IncomingSender, Network};
use esker_storage::{DataDir, DataDirError};
use esker_types::NodeId;
use esker_wal::Wal;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

const RELEASE_PAUSE: Duration = Duration::from_millis(50);

/// The files of a replica.
pub(crate) struct Stores {
    pub(crate) wal: Arc<Wal>,
    pub(crate) engine: Arc<dyn Engine>,
}

pub(crate) struct Running {
    /// Before the node, so that its end is not reported as a failure.
    watchers: AbortOnDropHandle<()>,
    /// None for the shared engine, which the node watches.
    _engine_watch: Option<AbortOnDropHandle<()>>,
    node: MetadataNode,
    serving: Arc<Serving>,
    stores: Stores,
}

/// Runs at most one replica at a time.
pub(crate) struct ReplicaHost {
    pub(crate) settings: Settings,
    pub(crate) world: World,
    pub(crate) dir: Arc<DataDir>,
    pub(crate) network: Network,
    pub(crate) settled: Settled,
    /// The data directory's engine, if the blob index keeps it open.
    pub(crate) shared_engine: Option<Arc<dyn Engine>>,
    /// Where Raft's connections go; none for a node without peers.
    pub(crate) connections: Option<watch::Sender<IncomingSender>>,
    /// Becomes `Some` when the replica or the blob index has failed.
    pub(crate) failure: watch::Sender<Option<String>>,
    pub(crate) running: Mutex<Option<Running>>,
}

/// Passes Raft's connections to the replica that runs, and closes them while none does.
pub(crate) fn relay(mut incoming: Incoming) -> watch::Sender<IncomingSender> {
    let (sender, target) = watch::channel(Incoming::queue().0);
    tokio::spawn(async move {
        while let Some(connection) = incoming.accept().await {
            let target = target.borrow().clone();
            let _ = target.send(connection).await;
        }
    });
    sender
}

impl ReplicaHost {
    fn running(&self) -> MutexGuard<'_, Option<Running>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The replica that runs, which may still be empty.
    pub(crate) fn replica(&self) -> Option<Arc<Serving>> {
        self.running().as_ref().map(|running| running.serving.clone())
    }

    /// `known_nodes` may have the rows, if the engine has not.
    pub(crate) async fn start(
        &self,
        stores: Stores,
        index: IndexState,
        known_nodes: BTreeMap<NodeId, Peer>,
    ) -> Result<(), StartError> {
        let ReplicaHost { settings, world, dir, settled, .. } = self;
        if settings.cluster.disk_node.is_some() {
            self.sync_presence()?;
        }
        let incoming = self.connections.as_ref().map(|connections| {
            let (sender, incoming) = Incoming::queue();
            connections.send_replace(sender);
            incoming
        });
        let (wal, engine, network) = (stores.wal.clone(), stores.engine.clone(), self.network.clone());
        let parts = MetadataParts { wal, engine, network, incoming, index, known_nodes };
        let node = metadata::start(settings, world, dir, settled, parts).await?;
        let handle = node.handle().clone();
        let begun = metadata::remember_begin(handle.clone(), dir.clone(), world.disk.clone());
        let (disk, path) = (world.disk.clone(), dir.path().to_owned());
        let failed = crate::diverged::report_failure(handle.clone(), disk, path, self.failure.clone());
        let watchers = AbortOnDropHandle::new(tokio::spawn(async {
            futures::future::join(begun, failed).await;
        }));
        let serving = Arc::new(Serving {
            own: world.hooks.own_metadata(&handle),
            served: world.hooks.served_metadata(Arc::new(handle.local())),
            clock: handle.group_clock(),
            handle,
        });
        let watch = self
            .shared_engine
            .is_none()
            .then(|| crate::engine_watch::start(&stores.engine, self.failure.clone()));
        *self.running() = Some(Running { watchers, _engine_watch: watch, node, serving, stores });
        Ok(())
    }

    /// Starts a replica on whole stores, while the node runs.
    pub(crate) async fn resume(&self, stores: Stores) -> Result<(), StartError> {
        self.sync_presence()?;
        self.start(stores, IndexState::Whole, BTreeMap::new()).await
    }

    fn sync_presence(&self) -> Result<(), DataDirError> {
        Ok(replica::mark_present(&*self.world.disk, self.dir.path())?)
    }

    /// Hands leadership over and stops the replica, if one runs.
    pub(crate) async fn stop(&self) -> Result<Option<Stores>, StartError> {
        let Some(Running { watchers, node, stores, .. }) = self.running().take() else { return Ok(None) };
        drop(watchers);
        node.shutdown().await?;
        Ok(Some(stores))
    }

    /// Makes the files of an empty replica that keeps the node's earlier promises. They count once it [resumes](Self::resume).
    pub(crate) async fn create(self: &Arc<Self>) -> Result<Stores, StartError> {
        let host = self.clone();
        let open = move || {
            let ReplicaHost { settings, world, dir, shared_engine, .. } = &*host;
            host.purge()?;
            let departure = replica::departure(&*world.disk, dir.path())?;
            let engine = match shared_engine {
                Some(engine) => engine.clone(),
                None => damaged_index::open_cache(settings, &dir.kv())?.0,
            };
            let wal = Arc::new(open_stores::open_serving_log(settings, world, dir)?.0);
            Ok::<_, StartError>((Stores { wal, engine }, departure))
        };
        let (stores, departure) = esker_env::spawn_blocking(open).await??;
        if let Some(departure) = departure {
            departure
                .restore_votes(&stores.wal)
                .await
                .map_err(|error| StartError::Failed(error.to_string()))?;
        }
        Ok(stores)
    }

    /// Deletes a stopped replica that has left all groups. If its departure can't be recorded, it resumes.
    pub(crate) async fn delete(
        self: &Arc<Self>,
        stores: Stores,
        departure: Departure,
    ) -> Result<(), StartError> {
        let departure =
            departure.with_votes(&stores.wal).map_err(|error| StartError::Failed(error.to_string()))?;
        let (disk, dir) = (self.world.disk.clone(), self.dir.clone());
        if let Err(error) =
            esker_env::spawn_blocking(move || replica::depart(&*disk, dir.path(), &departure)).await?
        {
            tracing::warn!(%error, "can't give up the replica of the index yet");
            return self.resume(stores).await;
        }
        // A backup may still be reading the rows.
        while self.shared_engine.is_none() && Arc::strong_count(&stores.engine) > 1 {
            tokio::time::sleep(RELEASE_PAUSE).await;
        }
        let host = self.clone();
        esker_env::spawn_blocking(move || {
            drop(stores);
            host.purge()
        })
        .await??;
        tracing::info!("gave up the replica of the index, which enough other disks hold");
        Ok(())
    }

    fn purge(&self) -> Result<(), StartError> {
        open_stores::purge_replica(&*self.world.disk, &self.dir, self.shared_engine.as_deref())
    }
}

impl Stores {
    /// Waits for the calls that were under way when the replica stopped, since they may still write.
    pub(crate) async fn released(&self) {
        while Arc::strong_count(&self.wal) > 1 {
            tokio::time::sleep(RELEASE_PAUSE).await;
        }
    }
}
