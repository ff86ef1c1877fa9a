//! A node of the counted simulation: a gateway, storage and perhaps metadata, with the server's timers.

use super::Shape;
use super::polls::MutedPolls;
use crate::clients::content::INLINE_BYTES_MAX;
use crate::clients::{BUCKET, Session};
use crate::oracle::Oracle;
use crate::world::gateway::PAUSE;
use crate::world::link::{KnownMembers, Others, network};
use crate::world::machine::{DIR, Machine, cluster};
use crate::world::{net, node};
use esker_cluster::background::{Background, BackgroundComponents, BackgroundSettings};
use esker_cluster::{
    DamageSink, HealthOptions, OwnStorage, ReplicatedStore, StorageNodes, StoreOptions, TopologyWatchOptions,
    TopologyWatcher, ViewHandle,
};
use esker_env::Clock;
use esker_iam::IdentityKey;
use esker_index::command::{CommandBody, RaiseLevel, RegisterNode};
use esker_jobs::{JobComponents, JobSettings, Jobs, Pacer};
use esker_kv::Engine;
use esker_metadata::{Formation, MetadataNode, Peer, RaftPlane, Runtime};
use esker_objects::Objects;
use esker_objects::route::BucketRef;
use esker_rpc::grpc::{RemoteMetadata, with_metadata, with_storage};
use esker_rpc::transport::{Guard, Plane, Routes, serve};
use esker_rpc::{Metadata, NoLosses, Proposer, Storage, WorkerSlot};
use esker_storage::{ClusterChoice, DataDir};
use esker_types::{BucketName, FormatLevel, GroupId, NodeId, NodeInfo, NodeRole, NodeRoles};
use futures::future::LocalBoxFuture;
use std::cell::RefCell;
use std::num::NonZeroUsize;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

/// The first nodes begin the Raft group, and stay its voters.
pub(super) const VOTERS: usize = 3;
/// Just above what the index enforces, so that garbage is deleted and reclaimed in one round.
const GARBAGE_GRACE: Duration = Duration::from_secs(61);
const UPKEEP_INTERVAL: Duration = Duration::from_secs(10);

/// What an errand can use of its node.
#[derive(Clone)]
pub(super) struct Access {
    /// For the node's own buckets.
    pub(super) sessions: Vec<Session>,
    pub(super) proposer: Proposer,
    pub(super) storage: Arc<dyn Storage>,
    pub(super) views: ViewHandle,
    /// See [`MutedPolls`].
    pub(super) sends_polls: Arc<AtomicBool>,
}

/// Something to run on a node.
pub(super) type Errand = Box<dyn FnOnce(Access) -> LocalBoxFuture<'static, ()>>;

/// What a node's processes are told.
pub(super) struct Setup {
    pub(super) shape: Shape,
    pub(super) machine: Arc<Machine>,
    /// The nodes with the metadata role.
    pub(super) members: Vec<(NodeId, String)>,
    pub(super) nodes_expected: NonZeroUsize,
    /// Set by the process once it serves.
    pub(super) errands: RefCell<Option<mpsc::UnboundedSender<Errand>>>,
}

/// Runs a node until its machine stops.
pub(super) async fn run(setup: Rc<Setup>) -> turmoil::Result {
    let (machine, stop) = (&setup.machine, CancellationToken::new());
    let given = machine.given();
    let (raft, data) = net::listen(machine.traffic.clone()).await?;
    let choice = ClusterChoice::Exactly(cluster());
    let dir = Arc::new(DataDir::open_or_create(&*given.disk, Path::new(DIR), choice, &*given.random)?);
    let network = network(dir.node(), given.clock.clone(), machine.traffic.clone())?;
    let engine: Arc<dyn Engine> = Arc::new(given.engine.clone());
    let storage: Arc<dyn Storage> = Arc::new(node::segments(&given, &dir, &engine)?);
    let mut routes = with_storage(Routes::default(), storage.clone());

    let (_members, known) = watch::channel(setup.members.clone());
    let remote = Arc::new(RemoteMetadata::new(network.clone(), known));
    let (mut clock, mut metadata): (Arc<dyn Clock>, Arc<dyn Metadata>) = (remote.clock(), remote);
    let registrar = Proposer::new(metadata.clone(), clock.clone(), given.random.clone());
    let mut replica = None;
    if machine.at < setup.members.len() {
        let (wal, peers) = (node::log(&given, &dir)?, RaftPlane { network: network.clone(), incoming: raft });
        let components = esker_metadata::Components {
            wal: Arc::new(wal),
            engine,
            clock: given.clock.clone(),
            peers: Some(peers),
        };
        let handle = replica.insert(start_replica(&setup, components).await?).handle().clone();
        routes = with_metadata(routes, Arc::new(handle.local()), handle.group_clock());
        (clock, metadata) = (handle.group_clock(), Arc::new(handle));
    }
    tokio::spawn(serve(data, Plane::Data, routes, Guard::new(network.identity().clone()), stop.clone()));
    register(machine, replica.is_some().then_some(NodeRole::Metadata), &registrar).await;

    let proposer = Proposer::new(metadata.clone(), clock.clone(), given.random.clone());
    let (watcher, views) = TopologyWatcher::new(metadata.clone(), TopologyWatchOptions::default());
    tokio::spawn(watcher.run(stop.clone()));
    let (losses, worker) = (Arc::new(NoLosses::default()), WorkerSlot::default());
    let own = OwnStorage { node: dir.node(), storage: storage.clone(), losses, worker };
    let dial = Arc::new(Others { network, mutant: None, watch: None });
    let nodes = Arc::new(StorageNodes::new(Some(own), dial, HealthOptions::default()));
    let (sink, damage) = DamageSink::channel(1024);
    let options = StoreOptions::default();
    let blobs = Arc::new(ReplicatedStore::new(proposer.clone(), views.clone(), nodes.clone(), sink, options));
    let is_voter = machine.at < VOTERS;
    let sends_polls = Arc::new(AtomicBool::new(false));
    let muted = Arc::new(MutedPolls { metadata: metadata.clone(), sends_polls: sends_polls.clone() });
    let components = BackgroundComponents {
        proposer: Proposer::new(muted, clock.clone(), given.random.clone()),
        views: views.clone(),
        nodes: nodes.clone(),
        damage,
        client_requests: Arc::default(),
        is_voter: Box::new(move || is_voter),
    };
    let liveness = Background::start(components, BackgroundSettings::default(), &stop).liveness();
    if let Some(replica) = &replica {
        let (proposer, blobs, pacer) = (proposer.clone(), blobs.clone(), Pacer::default());
        let (members, views) = (Arc::new(KnownMembers(replica.handle().clone())), views.clone());
        let components = JobComponents { pacer, proposer, blobs, views, nodes, liveness, members };
        Jobs::start(&components, job_settings(&setup), &stop);
    }
    let identity_keys = Arc::new(Arc::new(IdentityKey::new([0x69; 32])));
    let components =
        esker_objects::Components { metadata, storage: blobs, identity_keys, clock, random: given.random };
    let sessions = sessions(&setup, components);
    serve_errands(&setup, Access { sessions, proposer, storage, views, sends_polls }).await;
    Ok(())
}

async fn start_replica(
    setup: &Setup,
    components: esker_metadata::Components,
) -> turmoil::Result<MetadataNode> {
    let mut settings = esker_metadata::Settings::new(cluster().0, setup.machine.node());
    (settings.formation, settings.runtime) = (Formation::Wait, Runtime::Current);
    settings.address = setup.machine.address();
    let replica = MetadataNode::start(components, settings).await?;
    // The first machine is never restarted.
    if setup.machine.at == 0 {
        let voters = setup.members.iter().take(VOTERS);
        let voters = voters.map(|(node, address)| (*node, Peer { address: address.clone() }));
        replica.handle().initialize(GroupId::DIRECTORY, voters.collect()).await?;
    }
    Ok(replica)
}

async fn register(machine: &Machine, further_role: Option<NodeRole>, proposer: &Proposer) {
    let roles = [NodeRole::Gateway, NodeRole::Storage].into_iter().chain(further_role);
    let roles = NodeRoles::new(roles).expect("there are roles");
    let (zone, host) = (String::new(), machine.name.clone());
    let info = NodeInfo { address: machine.address(), roles, zone, host, weight: 100 };
    let commands: [CommandBody; 2] = [
        RaiseLevel { level: FormatLevel::NEWEST }.into(),
        RegisterNode { node: machine.node(), info }.into(),
    ];
    for command in commands {
        while !matches!(proposer.propose(GroupId::DIRECTORY, command.clone()).await, Ok(Ok(_))) {
            tokio::time::sleep(PAUSE).await;
        }
    }
}

fn job_settings(setup: &Setup) -> JobSettings {
    let defaults = JobSettings::default();
    JobSettings {
        upkeep_interval: UPKEEP_INTERVAL,
        garbage_grace: GARBAGE_GRACE,
        nodes_expected: setup.nodes_expected,
        // While groups are founded, every replica reads all placement groups several times a second.
        groups_per_node: if setup.shape.groups.is_some() { 1 } else { defaults.groups_per_node },
        ..defaults
    }
}

fn sessions(setup: &Setup, components: esker_objects::Components) -> Vec<Session> {
    let defaults = esker_objects::Settings::default();
    let settings =
        esker_objects::Settings { cluster: cluster(), inline_bytes_max: INLINE_BYTES_MAX, ..defaults };
    let objects = Arc::new(Objects::new(components, settings));
    tokio::spawn(objects.identities.clone().follow(CancellationToken::new()));
    let bucket = BucketName::parse(&format!("{BUCKET}-{}", setup.machine.at)).expect("a good name");
    let bucket = BucketRef::by_name(&bucket);
    let first = Session { objects, bucket, oracle: Oracle::default(), has_coding: false, has_mirror: false };
    let further = (1..setup.shape.buckets())
        .map(|number| first.in_bucket(&format!("{}-{number}", first.bucket.as_str())));
    further.chain([first.clone()]).collect()
}

async fn serve_errands(setup: &Setup, access: Access) {
    let (sender, mut errands) = mpsc::unbounded_channel();
    setup.errands.replace(Some(sender));
    while let Some(errand) = errands.recv().await {
        errand(access.clone()).await;
    }
}
