//! What a node does in the background: it looks after its own data, and where it leads, after the whole cluster.

use crate::forming::Settled;
use crate::metadata_client::MetadataClient;
use crate::open_stores::World;
use esker_env::Load;

use crate::settings::Settings;
use esker_cluster::background::{Background, BackgroundComponents, BackgroundSettings, Liveness};
use esker_cluster::{Damage, DamageSink, ReplicatedStore, StorageNodes};
use esker_durability::room::Mark;
use esker_gateway::Gateway;
use esker_jobs::{
    FeedTiming, HttpSources, JobComponents, JobSettings, Jobs, NetworkSinks, UserJobComponents,
};
use esker_rpc::transport::NodeAddress;
use esker_storage::NodeStore;
use esker_types::{BlobId, GroupId, NodeId, NodeRole};
use std::collections::BTreeSet;
use std::num::{NonZeroU64, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Well below the interval of compaction.
const ROOM_INTERVAL: Duration = Duration::from_secs(5);

/// What the background work needs.
pub(crate) struct BackgroundParts<'a> {
    pub(crate) node: NodeId,
    /// How many nodes it formed its cluster with, itself included; 0 if it joined.
    pub(crate) peers: usize,
    pub(crate) access: &'a MetadataClient,
    pub(crate) nodes: Arc<StorageNodes>,
    /// None without the storage role.
    pub(crate) storage: Option<Arc<NodeStore>>,
    pub(crate) blobs: Arc<ReplicatedStore>,
    pub(crate) sink: DamageSink,
    pub(crate) damage: mpsc::Receiver<Damage>,
}

/// The background work of a node while it runs.
pub(crate) struct BackgroundWork {
    pub(crate) background: Arc<Background>,
    jobs: Jobs,
    /// Compaction and scrubbing of this node's disks.
    maintenance: TaskTracker,
    pub(crate) stop: CancellationToken,
}

impl BackgroundWork {
    pub(crate) fn start(
        parts: BackgroundParts<'_>,
        settings: &Settings,
        settled: &Settled,
        world: &World,
    ) -> BackgroundWork {
        let BackgroundParts { node, peers, access, nodes, storage, blobs, sink, damage } = parts;
        let (stop, maintenance) = (CancellationToken::new(), TaskTracker::new());
        if let Some(storage) = storage.clone() {
            let token = stop.clone();
            maintenance.spawn(async move {
                let report = |blobs: &[BlobId]| {
                    tracing::error!(?blobs, "found damaged blobs");
                    blobs.iter().for_each(|blob| sink.report(Damage { node, blob: *blob }));
                };
                storage.run_maintenance(&token, report).await;
            });
        }
        maintenance.close();
        let (proposer, views) = (access.proposer(world), access.views.clone());
        let replicas = access.replicas.clone();
        let components = BackgroundComponents {
            proposer: world.hooks.background_proposer(proposer.clone(), blobs.clone()),
            views: views.clone(),
            nodes: nodes.clone(),
            damage,
            load: access.load(world),
            is_voter: Box::new(move || {
                replicas.get().is_some_and(|replicas| replicas.votes(GroupId::DIRECTORY))
            }),
        };
        let mut chosen = background_settings(settings);
        world.hooks.tune_background(&mut chosen);
        let background = Background::start(components, chosen, &stop);
        if let Some(storage) = storage {
            storage.report_tenants(background.liveness().tenants.subscribe());
            maintenance.spawn(stop.clone().run_until_cancelled_owned(watch_room(
                node,
                background.liveness(),
                storage,
            )));
        }
        let components = JobComponents {
            proposer: world.hooks.job_proposer(proposer),
            load: access.load(world),
            blobs,
            views,
            nodes,
            liveness: background.liveness(),
            members: Arc::new(access.members()),
        };
        let mut chosen = job_settings(settings, settled, peers);
        world.hooks.tune_jobs(&mut chosen);
        let jobs = Jobs::start(&components, chosen, &stop);
        BackgroundWork { background: Arc::new(background), jobs, maintenance, stop }
    }

    /// Stops all of it, and waits.
    pub(crate) async fn stop(&self) {
        self.stop.cancel();
        self.maintenance.wait().await;
        self.jobs.stopped().await;
        self.background.stopped().await;
    }
}

/// Tells compaction when the planners find this node short of room, until it is dropped.
async fn watch_room(node: NodeId, liveness: Arc<Liveness>, storage: Arc<NodeStore>) {
    loop {
        let room = liveness.of(node).and_then(|own| own.room());
        storage.set_short_of_room(room.is_some_and(|room| !room.can_take(0, Mark::Spare)));
        tokio::time::sleep(ROOM_INTERVAL).await;
    }
}

/// Runs the jobs that act for users beside a gateway, until `stop` is cancelled.
pub fn start_user_jobs(
    gateway: &Gateway,
    control: Option<Arc<dyn esker_rpc::AdminApi>>,
    load: Load,
    stop: &CancellationToken,
) {
    let (objects, local) = (gateway.objects(), Some(Arc::new(gateway.local_client()) as _));
    let (removal_log, sources) = (gateway.removal_log(), Arc::new(HttpSources));
    let sinks = Arc::new(NetworkSinks(Arc::clone(&objects.clock)));
    let calendar = crate::clock::calendar();
    let components =
        UserJobComponents { objects, local, removal_log, sources, sinks, control, load, calendar };
    let jobs = Jobs::new(stop);
    gateway.serve_jobs(Arc::new(jobs.start_for_users(components)));
    // A gateway that stops waits for these tasks, among which are the removals that jobs have under way.
    gateway.objects().tasks.spawn(async move { jobs.stopped().await });
}

fn background_settings(settings: &Settings) -> BackgroundSettings {
    BackgroundSettings {
        owns_gauges: settings.cluster.disk_node.is_none(),
        move_bytes_per_second: NonZeroU64::new(settings.cluster.move_bytes_per_second)
            .unwrap_or(NonZeroU64::MIN),
        scrub_bytes_per_second: NonZeroU64::new(settings.maintenance_bytes_per_second)
            .unwrap_or(NonZeroU64::MIN),
        orphan_age: settings.orphan_age,
        ..BackgroundSettings::default()
    }
}

fn job_settings(settings: &Settings, settled: &Settled, peers: usize) -> JobSettings {
    let cluster = &settings.cluster;
    // Any founder may lead first. After a restart, a disk's node knows at least its siblings and the other processes.
    let founders = match &settled.begins {
        Some(members) => members.len(),
        None => peers.max(cluster.disk_node.as_ref().map_or(0, |node| node.others.len() + 1)),
    };
    let expected = match (cluster.roles.has(NodeRole::Storage), &cluster.disk_node) {
        // Only index disks are founders. The other servers probably have as many data disks as this one.
        (false, Some(node)) => {
            let servers: BTreeSet<_> = node
                .others
                .iter()
                .chain([&node.address])
                .map(|it| NodeAddress::parse(it).process())
                .collect();
            NonZeroUsize::new(
                servers.len() * settings.disks.as_ref().map_or(1, |disks| disks.data_disks().len()),
            )
        }
        // The nodes that form the cluster keep no data, and storage nodes join later.
        (false, None) if founders > 0 => Some(NonZeroUsize::from(cluster.new_cluster.replicas)),
        _ => NonZeroUsize::new(founders),
    };
    let (feeds, defaults) = (FeedTiming::default(), JobSettings::default());
    JobSettings {
        upkeep_interval: settings.upkeep_interval,
        new_buckets: settings.new_buckets,
        calendar: crate::clock::calendar(),
        garbage_grace: settings.garbage_grace,
        orphan_age: settings.orphan_age,
        nodes_expected: expected.unwrap_or(NonZeroUsize::MIN),
        lost_after: cluster.lost_after,
        feeds: Some(FeedTiming { interval: feeds.interval.min(settings.upkeep_interval), ..feeds }),
        snapshot_interval: defaults.snapshot_interval.map(|interval| interval.min(settings.upkeep_interval)),
        ..defaults
    }
}
