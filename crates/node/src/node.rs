//! A node: its roles, started from the bottom up and stopped from the top down.

use crate::admission::{end_upgrade, take_in};
use crate::background::{self, BackgroundWork};
use crate::backup_service::BackupService;
use crate::control::{FindingShare, Member, Report, Rivals, Sources, SpaceWatch, level, name_of};
use crate::damaged_index;
use crate::disks::backing::space_pools;
use crate::first_code;
use crate::forming::Settled;
use crate::identity_key::{InForce, KeyKeeper};
use crate::index_scrub::IndexScrub;
use crate::key_ring::{RingKeeper, RingWatch};
use crate::metadata_client::MetadataClient;
use crate::node_network::Others;
use crate::open_stores::{self, Opened, Words, World};
use crate::proposals::{Proposals, node_info};
use crate::register::Registrar;
use crate::replica_host::{self, ReplicaHost, Stores};
use crate::replica_keeper::ReplicaKeeper;
use crate::root::{Agreement, OwnKeys, RootRow, Settling};
use crate::settings::Settings;
use crate::shredder::{Files, Shredder};
use crate::start_error::StartError;
use crate::stop::{Dismissal, Ends};
use crate::unjoined_node::UnjoinedNode;
use esker_cluster::background::Background;
use esker_cluster::stripe::Census;
use esker_cluster::{DamageSink, HealthOptions, OwnStorage, ReplicatedStore, StorageNodes, StoreOptions};
use esker_env::{Clock, Load};
use esker_gateway::IdentityKeys;
use esker_kv::Engine;
use esker_rpc::{AdminApi, BlobStore, Control, Metadata, Storage};
use esker_storage::{Affiliation, DataDirError, NodeStore, Origin};
use esker_types::{NodeId, NodeRole};
use futures::future::LocalBoxFuture;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

/// Reports of damaged replicas that may wait.
pub const DAMAGE_ROOM: usize = 1024;

/// A running node, but for its gateway.
pub struct Node {
    /// Dropped first, since closing a blob index may hang on another disk.
    host: Arc<ReplicaHost>,
    unjoined_node: UnjoinedNode,
    /// That of the blob index, or else of the replica. None if the node is only a gateway.
    pub engine: Option<Arc<dyn Engine>>,
    scrub: Option<IndexScrub>,
    engine_watch: Option<AbortOnDropHandle<()>>,
    access: MetadataClient,
    load: Load,
    /// None without the storage role.
    pub storage: Option<Arc<NodeStore>>,
    blobs: Arc<ReplicatedStore>,
    /// Takes reports of replicas that need repair.
    pub damage: DamageSink,
    /// Other stores that claim addresses of this one.
    pub rivals: Arc<Rivals>,
    background: BackgroundWork,
    identity_key: InForce,
    root_keys: RootRow,
    gone: watch::Receiver<Option<Dismissal>>,
}

/// What a gateway needs of the nodes of its process.
pub struct Backend {
    /// The index.
    pub metadata: Arc<dyn Metadata>,
    /// Replicas and shards on all nodes.
    pub blobs: Arc<dyn BlobStore>,
    /// Opens the secrets of access keys.
    pub identity_keys: Arc<dyn IdentityKeys>,
    /// The cluster's time.
    pub clock: Arc<dyn Clock>,
    /// Answers operators.
    pub control: Arc<dyn AdminApi>,
    /// Makes jobs yield to clients.
    pub load: Load,
}

impl Node {
    /// Starts the roles of a node that belongs to a cluster.
    pub(crate) async fn start(
        mut unjoined_node: UnjoinedNode,
        settled: &Settled,
        settings: &Settings,
        world: &World,
        words: &Words,
    ) -> Result<Node, StartError> {
        let _starting = FindingShare::starting();
        let Local { host, engine, scrub, engine_watch, storage, has_others } =
            Local::open(&mut unjoined_node, settled, settings, world, words).await?;
        let is_data_disk = settings.cluster.disk_node.is_some() && storage.is_some();
        let has_role = Arc::new(AtomicBool::new(host.replica().is_some()));
        let mut access = match host.replica() {
            Some(own) if !is_data_disk => MetadataClient::here(&unjoined_node, own),
            own => MetadataClient::anywhere(&unjoined_node, settled, own),
        };
        if let Some(storage) = &storage {
            let machine = crate::proposals::host_of(&settings.cluster);
            let pools = space_pools(&*world.disk, &settings.data_dirs, &machine, &settings.space_sharing);
            storage.report_space_pools(pools);
        }
        let served = storage.clone().map(|storage| world.hooks.storage(storage));
        if let Some(storage) = &served {
            let (offered, dir) = (unjoined_node.storage.clone(), unjoined_node.dir.clone());
            crate::lost_fences::offer(storage.clone(), offered, world.disk.clone(), dir, &mut access)?;
        }
        let start = Start { unjoined_node: &unjoined_node, settled, settings, world };
        let registrar = Arc::new(start.registrar(&access, storage.as_ref(), has_role.clone())?);
        let gone = start.join(&mut access, &registrar, engine.as_deref().filter(|_| !has_others)).await?;
        let (keeper, root_keys) = start.keys(&mut access, &registrar);
        let DataPath { nodes, blobs, damage, background } = start.data_path(&access, served, storage.clone());
        if let Some(remote) = access.remote.clone().filter(|_| settings.cluster.roles.has(NodeRole::Metadata))
        {
            let (host, slot, registrar) = (host.clone(), access.replicas.clone(), registrar.clone());
            let background = background.background.clone();
            access.go_on(ReplicaKeeper { host, slot, remote, registrar, has_role, background }.run());
        }
        let claims = unjoined_node.network.identity().cluster.claims().clone();
        let mut node = Node {
            host,
            load: access.load(world),
            rivals: Arc::new(Rivals::new(claims, access.views.clone())),
            unjoined_node,
            engine,
            scrub,
            engine_watch,
            access,
            storage,
            blobs,
            damage,
            background,
            identity_key: keeper.in_force.clone(),
            root_keys,
            gone,
        };
        node.serve_control(nodes, keeper, registrar.proposals.clone());
        Ok(node)
    }

    /// Begins to answer operators and other nodes as a member.
    fn serve_control(&mut self, nodes: Arc<StorageNodes>, keeper: Arc<KeyKeeper>, proposals: Proposals) {
        let Node {
            host, unjoined_node, engine, access, blobs, rivals, background, root_keys, storage, ..
        } = self;
        let ReplicaHost { settings, world, settled, .. } = &**host;
        let liveness = background.background.liveness();
        let census = Census { proposer: access.proposer(world), nodes: nodes.clone(), liveness };
        let report = Report::new(Sources {
            cluster: settled.cluster,
            node: unjoined_node.dir.node(),
            views: access.views.clone(),
            metadata: access.metadata.clone(),
            replicas: access.replicas.clone(),
            engine: engine.clone(),
            background: background.background.clone(),
            census: census.clone(),
            clock: access.clock.clone(),
            address_book: unjoined_node.address_book.clone(),
            space: SpaceWatch::new(world, unjoined_node.dir.path(), settings.free_space()),
        });
        let (storage, background_of_node) =
            (storage.as_ref().map(Arc::downgrade), background.background.clone());
        let files = Files { host: Arc::downgrade(host), storage, background: background_of_node };
        unjoined_node.control.become_member(Member {
            shredder: Shredder::new(files, background.stop.clone()),
            backups: Arc::new(BackupService {
                cluster: settled.cluster,
                proposer: access.proposer(world),
                replicas: access.replicas.clone(),
                views: access.views.clone(),
                network: unjoined_node.network.clone(),
                blobs: blobs.clone(),
                loss_check: esker_cluster::LossCheck {
                    views: access.views.clone(),
                    nodes,
                    rows: blobs.stripe_rows().clone(),
                },
                suspects: crate::backup_suspects::Suspects::default(),
                directory_mount: crate::backup_service::mount(&settings.data_dirs.system),
                directory_created: crate::backup_service::creation_time(&settings.data_dirs.system),
            }),
            proposals,
            views: access.views.clone(),
            report,
            rivals: rivals.clone(),
            census,
            identity_key: keeper,
            root_keys: root_keys.clone(),
            plain_calls: unjoined_node.plain_calls.clone(),
        });
        access.go_on(unjoined_node.control.clone().watch_disks());
        access.go_on(unjoined_node.control.clone().watch_space());
        access.go_on(unjoined_node.control.clone().watch_findings());
        access.go_on(unjoined_node.control.clone().call_roll(unjoined_node.dial.clone()));
    }

    pub(crate) fn id(&self) -> NodeId {
        self.unjoined_node.dir.node()
    }

    /// The node's connection to the metadata layer.
    pub fn access(&self) -> &MetadataClient {
        &self.access
    }

    /// What the gateway works with if this is the only node of its process.
    pub fn backend(&self) -> Backend {
        Backend {
            metadata: self.access.metadata.clone(),
            blobs: self.blobs.clone(),
            identity_keys: Arc::new(self.identity_key()),
            clock: self.access.clock.clone(),
            control: self.control(),
            load: self.load.clone(),
        }
    }

    /// What the node does in the background, and what it hears of other nodes by that.
    pub(crate) fn background(&self) -> Arc<Background> {
        self.background.background.clone()
    }

    /// What opens the secrets of users' access keys, once the node has it.
    pub(crate) fn identity_key(&self) -> InForce {
        self.identity_key.clone()
    }

    /// The cluster's root keys.
    pub fn root_keys(&self) -> &RootRow {
        &self.root_keys
    }

    /// Brings this node's own root keys and the cluster's together. What comes of it is told once it is known.
    pub(crate) fn agree_on_root_keys(
        &mut self,
        own: Option<OwnKeys>,
        settled: &Settled,
        world: &World,
    ) -> watch::Receiver<Option<Agreement>> {
        let (agreed, agreement) = watch::channel(None);
        let dir = &self.unjoined_node.dir;
        let settling = Settling {
            row: self.root_keys.clone(),
            own,
            is_old: dir.origin() == Origin::Found,
            founds: settled.begins.is_some(),
            data_dir: dir.path().to_owned(),
            disk: world.disk.clone(),
        };
        self.access.go_on(settling.run(agreed));
        agreement
    }

    /// Keeps comparing the gateway's key ring with what the cluster needs.
    pub(crate) fn watch_key_ring(&mut self, settings: &Settings, world: &World) -> RingWatch {
        let (state, watch) = watch::channel(None);
        if settings.cluster.roles.has(NodeRole::Gateway) {
            let proposals = Proposals(self.access.proposer(world));
            let keeper =
                RingKeeper::new(settings, world, self.unjoined_node.dir.node(), &self.access, proposals);
            self.access.go_on(keeper.run(state));
        }
        watch
    }

    /// What operators ask of the node.
    pub fn control(&self) -> Arc<dyn Control> {
        self.unjoined_node.control.clone()
    }

    /// Whether the cluster knew the node before this start.
    pub fn origin(&self) -> Origin {
        self.unjoined_node.dir.origin()
    }

    /// What can end the node from within.
    pub fn ends(&self) -> Ends {
        Ends::Node { failure: self.host.failure.subscribe(), gone: self.gone.clone() }
    }

    /// Waits until the node should restart to rebuild its index.
    pub fn rebuild_due(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(engine) = &self.engine else { return std::future::pending().await };
            let UnjoinedNode { dir, network, address_book, .. } = &self.unjoined_node;
            let replica = || self.host.replica().map(|replica| replica.handle.clone());
            damaged_index::rebuild_due(
                &**engine,
                dir.node(),
                replica,
                &Others(network.clone()),
                address_book,
            )
            .await;
        })
    }

    /// Stops everything that is done in the background. The node still answers other nodes.
    pub async fn stop_background(&self) {
        self.background.stop().await;
    }

    /// Hands leadership over, leaves the network, and closes what is on disk.
    pub fn close(self) -> LocalBoxFuture<'static, Result<(), StartError>> {
        Box::pin(async move {
            let Node { unjoined_node, engine, scrub, engine_watch, host, access, storage, .. } = self;
            drop((scrub, engine_watch));
            access.stop().await?;
            let stores = host.stop().await?;
            // Closing the log waits for its disk.
            esker_env::spawn_blocking(move || drop(stores)).await?;
            if let Some(services) = unjoined_node.services {
                services.stop.cancel();
                services.serving.await?;
            }
            if let Some(storage) = storage {
                storage.close().await?;
            }
            if let Some(engine) = engine {
                esker_env::spawn_blocking(move || engine.sync()).await??;
            }
            tracing::info!("stopped");
            Ok(())
        })
    }
}

/// What a node runs on its own disks, before it talks to its cluster.
struct Local {
    host: Arc<ReplicaHost>,
    engine: Option<Arc<dyn Engine>>,
    scrub: Option<IndexScrub>,
    engine_watch: Option<AbortOnDropHandle<()>>,
    storage: Option<Arc<NodeStore>>,
    /// Whether the node knows of other nodes.
    has_others: bool,
}

impl Local {
    async fn open(
        unjoined_node: &mut UnjoinedNode,
        settled: &Settled,
        settings: &Settings,
        world: &World,
        words: &Words,
    ) -> Result<Local, StartError> {
        let others = unjoined_node.address_book.all();
        let opened = {
            let (settings, world, dir) = (settings.clone(), world.clone(), unjoined_node.dir.clone());
            let (words, others) = (words.clone(), others.clone());
            let open = move || open_stores::roles(&settings, &words, &world, &dir, &others);
            esker_env::spawn_blocking(open).await??
        };
        let Opened { engine, external, index, wal, storage } = opened;
        let stores = wal.zip(engine.clone()).map(|(wal, engine)| Stores { wal: Arc::new(wal), engine });
        let shared_engine = engine.filter(|_| external.is_none());
        let engine = external.or_else(|| shared_engine.clone());
        let scrub =
            |engine| IndexScrub::start(engine, settings.maintenance_bytes_per_second, !others.is_empty());
        let scrub = engine
            .clone()
            .filter(|_| world.engine.is_none())
            .map(scrub)
            .transpose()
            .map_err(StartError::Runtime)?;
        let peers = Others(unjoined_node.network.clone());
        let known_nodes = damaged_index::helpers(index, &peers, &others, settled.cluster).await;
        let incoming = unjoined_node.services.as_mut().and_then(|services| services.raft.take());
        let host = Arc::new(ReplicaHost {
            settings: settings.clone(),
            world: world.clone(),
            dir: unjoined_node.dir.clone(),
            network: unjoined_node.network.clone(),
            settled: settled.clone(),
            shared_engine,
            connections: incoming.map(replica_host::relay),
            failure: watch::Sender::default(),
            running: Mutex::default(),
        });
        if let Some(stores) = stores {
            host.start(stores, index, known_nodes).await?;
        }
        damaged_index::forget(index, &unjoined_node.dir).await?;
        let engine_watch =
            engine.as_ref().map(|engine| crate::engine_watch::start(engine, host.failure.clone()));
        Ok(Local { host, engine, scrub, engine_watch, storage, has_others: !others.is_empty() })
    }
}

/// What reads, writes and repairs the blobs of all nodes.
struct DataPath {
    nodes: Arc<StorageNodes>,
    blobs: Arc<ReplicatedStore>,
    damage: DamageSink,
    background: BackgroundWork,
}

/// What the later steps of a start share.
#[derive(Clone, Copy)]
struct Start<'a> {
    unjoined_node: &'a UnjoinedNode,
    settled: &'a Settled,
    settings: &'a Settings,
    world: &'a World,
}

impl Start<'_> {
    fn registrar(
        self,
        access: &MetadataClient,
        storage: Option<&Arc<NodeStore>>,
        has_replica: Arc<AtomicBool>,
    ) -> Result<Registrar, StartError> {
        let Start { unjoined_node, settled, settings, world } = self;
        let space = world.disk.space(unjoined_node.dir.path()).map_err(DataDirError::Disk)?;
        let (cluster, storage) = (settings.cluster.clone(), storage.cloned());
        let info = move || {
            // A disk that fails makes the node's share of the data smaller.
            let disks = storage.as_ref().and_then(|storage| storage.capacity_bytes().ok());
            let mut info = node_info(&cluster, disks.unwrap_or(space.total_bytes));
            if !has_replica.load(Ordering::Relaxed) {
                info.roles = cluster.roles_without(NodeRole::Metadata);
            }
            info
        };
        Ok(Registrar {
            cluster: settled.cluster,
            node: unjoined_node.dir.node(),
            info: Box::new(info),
            proposals: Proposals(access.proposer(world)),
            views: access.views.clone(),
            peers: Arc::new(Others(unjoined_node.network.clone())),
            address_book: unjoined_node.address_book.clone(),
            replicas: access.replicas.clone(),
            waiting: unjoined_node.waiting.clone(),
        })
    }

    /// Waits until the cluster has the node, and returns what tells of its dismissal. `only_index` is that of a lone node.
    async fn join(
        self,
        access: &mut MetadataClient,
        registrar: &Arc<Registrar>,
        only_index: Option<&dyn Engine>,
    ) -> Result<watch::Receiver<Option<Dismissal>>, StartError> {
        let Start { unjoined_node, settled, settings, world } = self;
        let is_restart = matches!(unjoined_node.dir.affiliation(), Affiliation::Member(_));
        tokio::select! {
            taken = take_in(unjoined_node, settled, settings, world, registrar) => taken?,
            error = damaged_index::blocks_start(only_index) => return Err(error),
        }
        let (given, gone) = watch::channel(None);
        access.go_on(follow(registrar.clone(), given));

        if settled.begins.is_none() {
            end_upgrade(unjoined_node, settled, None, settings, world, registrar).await;
        }
        if let Some(given) = settings.cluster.new_cluster.erasure {
            let delay = if is_restart { Duration::ZERO } else { first_code::FORMING_TIME };
            access.go_on(first_code::warn_if_ignored(given, delay, access.views.clone()));
        }
        access.go_on(level::follow(
            registrar.proposals.clone(),
            unjoined_node.dir.clone(),
            world.disk.clone(),
            unjoined_node.plain_calls.clone(),
        ));
        Ok(gone)
    }

    /// Begins to follow the identity key, with which the root keys are read.
    fn keys(self, access: &mut MetadataClient, registrar: &Registrar) -> (Arc<KeyKeeper>, RootRow) {
        let Start { unjoined_node, settings, world, .. } = self;
        let identity_key = InForce::default();
        let keeper = Arc::new(KeyKeeper {
            in_force: identity_key.clone(),
            node: unjoined_node.dir.node(),
            dir: unjoined_node.dir.path().to_owned(),
            disk: world.disk.clone(),
            random: world.random.clone(),
            metadata: access.metadata.clone(),
            proposals: registrar.proposals.clone(),
            views: access.views.clone(),
            peers: registrar.peers.clone(),
            plain_calls: unjoined_node.plain_calls.clone(),
            has_peers: !settings.cluster.address().is_empty(),
        });
        access.go_on(keeper.clone().run());

        let node = unjoined_node.dir.node();
        let root_keys = RootRow {
            metadata: access.metadata.clone(),
            proposals: registrar.proposals.clone(),
            identity_key,
            clock: access.clock.clone(),
            random: world.random.clone(),
            node: name_of(node, &(registrar.info)().address),
            is_alone: settings.cluster.endpoint.is_none(),
        };
        (keeper, root_keys)
    }

    /// `served` is the node's `storage` as other nodes see it.
    fn data_path(
        self,
        access: &MetadataClient,
        served: Option<Arc<dyn Storage>>,
        storage: Option<Arc<NodeStore>>,
    ) -> DataPath {
        let Start { unjoined_node, settled, settings, world } = self;
        let node = unjoined_node.dir.node();
        let worker = unjoined_node.storage.worker.clone();
        let own =
            served.zip(storage.clone()).map(|(storage, losses)| OwnStorage { node, storage, losses, worker });
        let nodes = Arc::new(StorageNodes::new(own, unjoined_node.dial.clone(), HealthOptions::default()));
        let (sink, damage) = DamageSink::channel(DAMAGE_ROOM);
        let options = StoreOptions::default();
        let blobs = Arc::new(
            ReplicatedStore::new(
                access.proposer(world),
                access.views.clone(),
                nodes.clone(),
                sink.clone(),
                options,
            )
            .with_erasure_memory(world.erasure_memory.clone()),
        );
        let parts = background::BackgroundParts {
            node,
            peers: unjoined_node.founding.own().peers.len(),
            access,
            nodes: nodes.clone(),
            storage,
            blobs: blobs.clone(),
            sink: sink.clone(),
            damage,
        };
        let background = BackgroundWork::start(parts, settings, settled, world);
        DataPath { nodes, blobs, damage: sink, background }
    }
}

/// Tells the cluster what changed about the node, and the node when the cluster has given it up.
async fn follow(registrar: Arc<Registrar>, given: watch::Sender<Option<Dismissal>>) {
    let end = match registrar.register().await {
        Ok(()) => registrar.watch().await,
        Err(StartError::Gone(state)) => Dismissal::Up(state),
        Err(StartError::GivenUp(node)) => Dismissal::GivenUp(node),
        Err(error) => Dismissal::Refusal(error.to_string()),
    };
    given.send_replace(Some(end));
    // Whoever holds the other end has the last word.
    given.closed().await;
}
