//! What runs on a machine: a node with all roles but the gateway's, wired as the server wires it.

use super::coding::{Domain, Hardship, domain_of};
use super::link::{KnownMembers, Others, network};
use super::machine::{DIR, Machine, ProcessParts, cluster};
use super::net;
use super::plan::Plan;
use crate::faults::Stalls;
use crate::mutants::{
    Careless, DeleteRefusedShards, Mutant, SkipReaders, StaleReads, SweepHeld, UncommittedStripes,
};
use crate::scenarios::expiry::DAY_SECONDS;
use crate::scenarios::feed;
use crate::watch::{Watched, Witness};
use esker_cluster::background::{Background, BackgroundComponents, BackgroundSettings};
use esker_cluster::{
    Damage, DamageSink, HealthOptions, OwnStorage, ReplicatedStore, StorageNodes, StoreOptions,
    TopologyWatchOptions, TopologyWatcher,
};
use esker_index::command::{CommandBody, RegisterNode};
use esker_jobs::{JobComponents, JobSettings, Jobs, Pacer, WalkTiming};
use esker_kv::Engine;
use esker_metadata::{
    Components, Formation, MetadataHandle, MetadataNode, Peer, RaftPlane, Runtime, Settings,
};
use esker_rpc::grpc::{with_metadata, with_storage};
use esker_rpc::transport::{Guard, Network, Plane, Routes, serve};
use esker_rpc::{Metadata, Proposal, Proposer, Storage, WorkerSlot};
use esker_s3::lifecycle::Calendar;
use esker_storage::{ClusterChoice, DataDir, IndexStart, SegmentStore, StorageOptions};
use esker_types::{BlobId, GroupId, NodeId, NodeInfo, NodeRoles, PlacementGroup};
use esker_wal::{Wal, WalOptions};
use std::num::{NonZeroU16, NonZeroU32, NonZeroUsize};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const GROUP: GroupId = GroupId::DIRECTORY;
/// Segments just large enough for the longest entry.
const WAL_SEGMENT_BYTES: u64 = 8 << 20;
const SEGMENT_BYTES: u64 = 1 << 20;
/// How long a registration may take to be applied.
const LIFETIME: Duration = Duration::from_secs(5);
/// Between two attempts to register.
const PAUSE: Duration = Duration::from_millis(300);
/// So often the rows are synced, in entries.
const ENTRIES_PER_SNAPSHOT: u64 = 100;
/// Longer than clients are patient, so that their uploads mostly succeed.
pub const ORPHAN_AGE: Duration = Duration::from_secs(20);
/// Shorter than many faults, so that nodes also become overdue and return.
const LOST_AFTER: Duration = Duration::from_secs(4);
/// Where shards rot, this stands for the week between two rounds of scrubbing, and for the day between two walks.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(10);
/// What of a disk is left to those who free space.
const DISK_RESERVE_BYTES: u64 = 1 << 20;

/// Runs a node until its machine stops. If the node ends by itself, its machine knows why.
pub async fn run(machine: Arc<Machine>, plan: Arc<Plan>) -> turmoil::Result {
    let why = match live(&machine, plan).await {
        Ok(why) => why,
        Err(error) => error.to_string(),
    };
    machine.failed(why);
    std::future::pending().await
}

/// Lives until something fails, and says what.
async fn live(machine: &Arc<Machine>, plan: Arc<Plan>) -> Result<String, Box<dyn std::error::Error>> {
    let given = machine.given();
    let (raft, data) = net::listen(machine.traffic.clone()).await?;
    let dir = DataDir::open_or_create(
        &*given.disk,
        Path::new(DIR),
        ClusterChoice::Exactly(cluster()),
        &*given.random,
    )?;
    let dir = Arc::new(dir);
    let network = network(dir.node(), given.clock.clone(), machine.traffic.clone())?;
    let engine: Arc<dyn Engine> = Arc::new(given.engine.clone());
    let store = Arc::new(segments(&given, &dir, &engine)?);
    let wal = log(&given, &dir)?;

    let mut settings = Settings::new(cluster().0, dir.node());
    settings.address = machine.address();
    settings.formation = Formation::Wait;
    settings.runtime = Runtime::Current;
    settings.entries_per_snapshot = ENTRIES_PER_SNAPSHOT;
    settings.entries_kept = plan.scale.entries_kept;
    settings.disk_reserve_bytes = DISK_RESERVE_BYTES;
    let peers = Some(RaftPlane { network: network.clone(), incoming: raft });
    let components = Components { wal: Arc::new(wal), engine, clock: given.clock.clone(), peers };
    let metadata = MetadataNode::start(components, settings).await?;
    let handle = metadata.handle().clone();
    begin(machine, &plan, &handle).await?;

    let stop = CancellationToken::new();
    let clock = handle.group_clock();
    let mut served: Arc<dyn Metadata> = Arc::new(handle.local());
    if plan.mutant == Some(Mutant::StaleReads) {
        served = Arc::new(StaleReads { metadata: served, machine: machine.clone() });
    }
    let routes = with_metadata(Routes::default(), served, clock.clone());
    let mut storage: Arc<dyn Storage> = store.clone();
    if let Some(mutant) = plan.mutant {
        storage = Arc::new(Careless { storage, mutant });
    }
    let worker = WorkerSlot::default();
    storage =
        Arc::new(Watched { storage, worker: worker.clone(), node: dir.node(), watch: plan.watch.clone() });
    let routes = with_storage(routes, storage.clone());
    let guard = Guard::new(network.identity().clone());
    tokio::spawn(serve(data, Plane::Data, routes, guard, stop.clone()));
    machine.runs(handle.clone());

    register(machine, &plan, &given, &network).await;
    dir.mark_member(&*given.disk)?;
    let own = OwnStorage {
        node: dir.node(),
        storage: storage.clone(),
        losses: Arc::new(esker_rpc::NoLosses::default()),
        worker,
    };
    let sink = upkeep(&plan, &given, own, handle.clone(), network, &stop);
    if plan.scale.features.hardship() == Some(Hardship::Rot) && plan.mutant != Some(Mutant::NeverScrub) {
        tokio::spawn(maintain(store, dir.node(), sink, stop.clone()));
    }
    let mut failure = handle.failure();
    let why = failure.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
    Ok(format!("a replica failed: {}", why.unwrap_or_default()))
}

async fn maintain(store: Arc<SegmentStore>, node: NodeId, sink: DamageSink, stop: CancellationToken) {
    let report = |blobs: &[BlobId]| blobs.iter().for_each(|blob| sink.report(Damage { node, blob: *blob }));
    store.run_maintenance(&stop, report).await;
}

pub(crate) fn log(given: &ProcessParts, dir: &DataDir) -> Result<Wal, esker_wal::WalError> {
    let mut identity = [0; 32];
    identity[..8].copy_from_slice(&dir.node().0.to_be_bytes());
    let options = WalOptions { segment_bytes: WAL_SEGMENT_BYTES, ..WalOptions::new(identity) };
    Ok(Wal::open(&given.disk, &given.random, &dir.wal(), &options)?.0)
}

pub(crate) fn segments(
    given: &ProcessParts,
    dir: &Arc<DataDir>,
    engine: &Arc<dyn Engine>,
) -> Result<SegmentStore, esker_storage::OpenError> {
    let components = esker_storage::Components {
        disk: given.disk.clone(),
        engine: engine.clone(),
        dir: dir.clone(),
        random: given.random.clone(),
        clock: given.clock.clone(),
    };
    let options = StorageOptions {
        segment_bytes: SEGMENT_BYTES,
        allocate_bytes: SEGMENT_BYTES / 4,
        delete_reserve_bytes: 64 << 10,
        maintenance_interval: Duration::from_secs(2),
        scrub_interval: INSPECTION_INTERVAL,
        ..StorageOptions::default()
    };
    Ok(SegmentStore::open(components, options, IndexStart::Recover)?.0)
}

/// The first machine begins the group, unless it did before.
async fn begin(
    machine: &Machine,
    plan: &Plan,
    handle: &MetadataHandle,
) -> Result<(), esker_rpc::MetadataError> {
    if plan.first != machine.name || machine.node() != plan.founder {
        return Ok(());
    }
    let status = handle.status(GROUP)?;
    if status.last_log_index.is_some() || !status.voters.is_empty() {
        return Ok(());
    }
    let voters = plan.founders.iter().map(|(node, address)| (*node, Peer { address: address.clone() }));
    handle.initialize(GROUP, voters.collect()).await
}

/// Makes the cluster know the node, through whoever answers.
async fn register(machine: &Machine, plan: &Plan, given: &ProcessParts, network: &Network) {
    let metadata = plan.remote(network);
    let shared = format!("domain-{}", domain_of(machine.at));
    let (zone, host) = match plan.scale.features.hardship() {
        Some(Hardship::Crowding(Domain::Zone)) => (shared, machine.name.clone()),
        Some(Hardship::Crowding(Domain::Host)) => (String::new(), shared),
        _ => (String::new(), machine.name.clone()),
    };
    let info = NodeInfo { address: machine.address(), roles: NodeRoles::ALL, zone, host, weight: 100 };
    let body = CommandBody::from(RegisterNode { node: machine.node(), info });
    loop {
        let proposal = Proposal::new(body.clone(), LIFETIME, &*metadata.clock(), &*given.random);
        match metadata.propose(GROUP, proposal).await {
            Ok(Ok(_)) => return,
            Ok(Err(refusal)) => tracing::info!(%refusal, "not registered"),
            Err(error) => tracing::debug!(%error, "not registered yet"),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Starts the background work, and returns where damage is reported to it.
fn upkeep(
    plan: &Plan,
    given: &ProcessParts,
    own: OwnStorage,
    handle: MetadataHandle,
    network: Network,
    stop: &CancellationToken,
) -> DamageSink {
    let (clock, members) = (handle.group_clock(), Arc::new(KnownMembers(handle.clone())));
    let replicas = handle.clone();
    let metadata = Arc::new(Witness { metadata: Arc::new(handle), watch: plan.watch.clone() });
    let metadata: Arc<dyn Metadata> = Arc::new(Stalls { metadata, random: given.random.clone() });
    let (keeper, views) = TopologyWatcher::new(metadata.clone(), TopologyWatchOptions::default());
    tokio::spawn(keeper.run(stop.clone()));
    let dial = Arc::new(Others { network, mutant: plan.mutant, watch: None });
    let nodes = Arc::new(StorageNodes::new(Some(own), dial, HealthOptions::default()));
    let (sink, damage) = DamageSink::channel(1024);
    let proposer = |metadata| Proposer::new(metadata, clock.clone(), given.random.clone());
    let options = StoreOptions::default();
    let blobs = Arc::new(ReplicatedStore::new(
        proposer(metadata.clone()),
        views.clone(),
        nodes.clone(),
        sink.clone(),
        options,
    ));
    let own_metadata: Arc<dyn Metadata> = match plan.mutant {
        Some(Mutant::SweepHeld) => Arc::new(SweepHeld(metadata.clone())),
        Some(Mutant::DeleteRefusedShards) => {
            Arc::new(DeleteRefusedShards { metadata: metadata.clone(), blobs: blobs.clone() })
        }
        Some(Mutant::UncommittedStripes) => Arc::new(UncommittedStripes::new(metadata.clone())),
        _ => metadata.clone(),
    };
    let components = BackgroundComponents {
        proposer: proposer(own_metadata),
        views: views.clone(),
        nodes: nodes.clone(),
        damage,
        client_requests: Arc::default(),
        is_voter: Box::new(move || replicas.votes(GROUP)),
    };
    let background = Background::start(components, background_settings(), stop);
    let (mut proposer, liveness) = (proposer(metadata), background.liveness());
    if plan.mutant == Some(Mutant::SkipReaders) {
        proposer = proposer.clone().wrap(|metadata| Arc::new(SkipReaders { metadata, proposer }));
    }
    Jobs::start(
        &JobComponents { pacer: Pacer::default(), proposer, blobs, views, nodes, liveness, members },
        job_settings(plan),
        stop,
    );
    sink
}

fn background_settings() -> BackgroundSettings {
    BackgroundSettings {
        repair_interval: Duration::from_secs(1),
        repair_retry: Duration::from_secs(3),
        misplaced_interval: Duration::from_secs(20),
        audit_interval: Duration::from_secs(600),
        orphan_age: ORPHAN_AGE,
        ..BackgroundSettings::default()
    }
}

fn job_settings(plan: &Plan) -> JobSettings {
    let calendar = match plan.mutant {
        Some(Mutant::ExpireEarly) => Calendar::with_days_of(NonZeroU32::MIN),
        Some(Mutant::ExpireNever) => Calendar::default(),
        _ => Calendar::with_days_of(DAY_SECONDS),
    };
    let (hardship, walk) = (plan.scale.features.hardship(), WalkTiming::default());
    // A start drops a rotten shard of an unsealed segment as torn, and only a walk misses it then.
    let interval = if hardship == Some(Hardship::Rot) { INSPECTION_INTERVAL } else { walk.interval };
    JobSettings {
        upkeep_interval: Duration::from_secs(1),
        garbage_grace: Duration::from_secs(1),
        orphan_age: ORPHAN_AGE,
        placement_groups: NonZeroU16::new(if plan.scale.features.splits { PlacementGroup::BASE } else { 16 })
            .expect("not zero"),
        // One round of splits, also with a machine less or more.
        groups_per_node: 2 * usize::from(PlacementGroup::BASE) / (plan.founders.len() + 1),
        nodes_expected: NonZeroUsize::new(plan.founders.len()).expect("there are machines"),
        lost_after: matches!(hardship, Some(Hardship::Silence(_))).then_some(LOST_AFTER),
        walk: WalkTiming { interval, retry_max: Duration::from_secs(8), ..walk },
        balance_floor_bytes: 0,
        calendar,
        // Even its idle queries would change the runs of the other seeds.
        feeds: plan.scale.features.feed.then_some(feed::TIMING),
        snapshot_interval: (plan.scale.features.snapshots || plan.scale.features.mirror)
            .then_some(Duration::from_secs(1)),
        ..JobSettings::default()
    }
}
