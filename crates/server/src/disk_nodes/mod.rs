//! `--disk`: a node for each disk, in one process that outlives any of them. See `docs/internals/disks.md`.

mod index_disks;
mod local_node;
mod machine;
mod node_thread;
mod siblings;
mod supervisor;
mod switch;
mod watchdog;

use esker_cluster::{
    DamageSink, HealthOptions, ReplicatedStore, StorageNodes, StoreOptions, TopologyWatchOptions,
    TopologyWatcher,
};
use esker_env::OsDisk;
use esker_node::disks::known_disks::KnownDisks;
use esker_node::disks::plan::{self, Plan, Rules};
use esker_node::disks::survey::Survey;
use esker_node::disks::{DiskSet, DiskState, DiskStatus};
use esker_node::forming::Waiting;
use esker_node::node::{Backend, DAMAGE_ROOM};
use esker_node::node_network::{Credentials, Others};
use esker_node::open_stores::World;
use esker_node::probe::ConsoleProbe;
use esker_node::root::{self, Agreement, OwnKeys};
use esker_node::settings::{Beginning, Disks, IdleDisks, Settings, SharedDevice};
use esker_node::start_error::StartError;
use esker_node::started_node::KeyReport;
use esker_rpc::Proposer;
use esker_rpc::transport::{Listener, Switchboard};
use esker_storage::DataDir;
use esker_types::{ClusterId, ClusterSettings, NodeId};
use futures::future::join_all;
use index_disks::{Assignment, Holdings, Layout};
use machine::{Machine, Occasion};
use siblings::SiblingDial;
use std::sync::Arc;
use std::time::Duration;
use supervisor::Supervisor;
use switch::Switch;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How often the gateway's node is chosen again.
const CHOICE_PAUSE: Duration = Duration::from_millis(100);
/// How long the banner waits for the remaining disks of a new store, and of one that exists.
const FORMING_TIMEOUT: Duration = Duration::from_secs(40);
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a request waits for disks that may be spinning up: a little less than they have until they count as failed.
const SPIN_UP: Duration = Duration::from_secs(25);

/// What the process gives to the nodes of its disks.
pub(crate) struct ProcessParts {
    /// None if no other process can reach this one.
    pub(crate) listener: Option<Listener>,
    pub(crate) probe: Arc<ConsoleProbe>,
    pub(crate) waiting: Arc<Waiting>,
    /// Cancelled once the process is told to stop.
    pub(crate) leaving: CancellationToken,
}

/// The nodes of all disks.
pub(crate) struct DiskNodes {
    machine: Arc<Machine>,
    occasion: Occasion,
    supervisors: Vec<JoinHandle<Result<(), StartError>>>,
}

impl DiskNodes {
    /// Looks at the disks, and begins to start a node on each one that can have one.
    pub(crate) async fn start(
        settings: &Settings,
        disks: &Disks,
        world: &World,
        parts: ProcessParts,
    ) -> Result<DiskNodes, StartError> {
        let ProcessParts { listener, probe, waiting, leaving } = parts;
        let endpoint = settings.cluster.endpoint.as_ref();
        let others = |disk| settings.data_dirs.others_of_disk(disk);
        let surveys =
            join_all((0..).zip(&disks.paths).map(|(disk, path)| Survey::of(path, others(disk)))).await;
        let (shared_device, without_data) = (disks.shared_device, settings.without_data);
        let rules = Rules {
            shared_device,
            without_data,
            is_reachable: endpoint.is_some(),
            index_disks: disks.index_disks,
        };
        let Plan { has_member, states, mut known } = plan::plan(&surveys, rules).map_err(StartError::Disk)?;
        let (holdings, data_disks) =
            (join_all(surveys.iter().map(Holdings::of)).await, disks.data_disks().len());
        let is_reachable = endpoint.is_some();
        let layout = Layout {
            surveys: &surveys,
            states: &states,
            holdings: &holdings,
            data_disks,
            is_reachable,
            upgrade: settings.upgrade,
        };
        layout.check().map_err(StartError::Disk)?;
        let assignment = Assignment::new(&holdings[..data_disks], layout.removed_index_disks());
        // A new data disk waits for the index disks. Until it has a node, a restart must not take it for one that is unmounted.
        known.paths.retain(|path| {
            surveys.iter().any(|survey| {
                survey.known.paths.contains(path) || survey.path == *path && survey.node().is_some()
            })
        });
        if surveys.iter().all(|survey| survey.node().is_none()) {
            esker_node::store_record::check_empty_start(settings, &*world.disk)?;
            // A reachable server may be invited by a cluster that the code fits.
            if endpoint.is_none() {
                esker_node::first_code::check(&settings.cluster, data_disks).map_err(StartError::Erasure)?;
            }
            // Whoever expected data looks for disks that are not mounted.
            let _ = esker_cli::terminal::answer("New store: all disks are empty\n");
        }
        let credentials = Credentials::derive(endpoint, world).await?;
        let switchboard = Switchboard::new(endpoint.map(|endpoint| endpoint.address.as_str()));
        if let Some(listener) = listener {
            // It serves to the end of the process.
            credentials.secure(listener).start_for_disks(switchboard.clone(), CancellationToken::new());
        }
        let status = |(survey, state): (&Survey, DiskState)| DiskStatus {
            path: survey.path.clone(),
            address: settings.cluster.address() + &survey.path.to_string_lossy(),
            node: survey.node(),
            state,
            is_index_disk: !disks.data_disks().contains(&survey.path),
            blob_index: None,
            has_replica: false,
            backing: survey.backing.clone(),
            shared_device,
        };
        let states = watch::Sender::new(surveys.iter().zip(states).map(status).collect::<Vec<_>>());
        let (senders, requests): (Vec<_>, Vec<_>) = surveys.iter().map(|_| mpsc::channel(1)).unzip();
        let machine = Arc::new(Machine {
            settings: settings.clone(),
            shared_device,
            world: world.clone(),
            credentials,
            switchboard,
            nodes: Arc::default(),
            disks: DiskSet::new(states.subscribe(), senders),
            states,
            surveys: watch::Sender::new(surveys),
            known: watch::Sender::new(known),
            assignment: watch::Sender::new(assignment),
            departure: tokio::sync::Mutex::default(),
            waiting,
            new_keys: root::random_keys(&*world.random),
            kept_keys: watch::Sender::default(),
            leaving,
            closing: CancellationToken::new(),
        });
        machine.disks.warn_of_shared_devices();
        let occasion = if has_member { Occasion::BesideMember } else { Occasion::FirstStart };
        let supervise = |(disk, requests)| {
            let DiskStatus { path, state, .. } = machine.status(disk);
            if !state.is_active() {
                tracing::error!("the disk {} {state}", path.display());
            }
            let supervisor =
                Supervisor { machine: machine.clone(), disk, requests, thread: None, calls: Arc::default() };
            tokio::spawn(supervisor.run(state.is_active().then_some(occasion)))
        };
        let supervisors = requests.into_iter().enumerate().map(supervise).collect();
        tokio::spawn(keep_choosing(machine.clone(), probe));
        Ok(DiskNodes { machine, occasion, supervisors })
    }

    pub(crate) fn disks(&self) -> &DiskSet {
        &self.machine.disks
    }

    /// Waits for the first node. Returns the cluster, what the gateway works with, and the root keys of this process.
    pub(crate) async fn backend(&self) -> Result<(ClusterId, Backend, Option<OwnKeys>), StartError> {
        let Machine { nodes, world, credentials, switchboard, disks, .. } = &*self.machine;
        let first = tokio::select! {
            first = nodes.await_chosen() => first,
            why = disks.exhausted() => return Err(StartError::NoDiskLeft(why)),
        };
        let cluster = first.serving().cluster;
        let switch = Arc::new(Switch::new(nodes.clone(), world.clock.clone()));
        // The gateway has a store of its own, so that an upload goes on whichever node stops.
        let (watcher, views) = TopologyWatcher::new(switch.clone(), TopologyWatchOptions::default());
        tokio::spawn(watcher.run(CancellationToken::new()));
        let network = credentials.network(NodeId(0), credentials.connect(), world);
        let _ = network.identity().cluster.set(cluster);
        let (others, cut_off) = (Others(network), CancellationToken::new());
        let dial = SiblingDial { nodes: nodes.clone(), switchboard: switchboard.clone(), others, cut_off };
        let storage = Arc::new(StorageNodes::new(None, Arc::new(dial), HealthOptions::default()));
        let ((sink, mut reports), repairers) = (DamageSink::channel(DAMAGE_ROOM), nodes.clone());
        tokio::spawn(async move {
            while let Some(damage) = reports.recv().await {
                repairers.await_chosen().await.serving().damage.report(damage);
            }
        });
        let proposer = Proposer::new(switch.clone(), switch.clone(), world.random.clone());
        let blobs =
            ReplicatedStore::new(proposer, views, storage, sink, store_options(&self.machine.settings));
        let backend = Backend {
            metadata: switch.clone(),
            blobs: Arc::new(blobs.with_erasure_memory(world.erasure_memory.clone())),
            identity_keys: switch.clone(),
            clock: switch.clone(),
            load: switch.load(world),
            control: switch,
        };
        Ok((cluster, backend, first.serving().keys.own.clone()))
    }

    /// Waits a while for the disks that are still starting, and tells what all nodes know of the keys.
    pub(crate) async fn report(&self) -> Option<KeyReport> {
        let Machine { nodes, states, .. } = &*self.machine;
        let all_ready = async {
            while states.borrow().iter().any(|disk| disk.state == DiskState::Starting)
                || nodes.started().iter().any(|node| node.serving().probe.check().is_err())
            {
                sleep(CHOICE_PAUSE).await;
            }
        };
        let limit = if self.occasion == Occasion::FirstStart { FORMING_TIMEOUT } else { STRAGGLER_TIMEOUT };
        let _ = timeout(limit, all_ready).await;
        let started = nodes.started();
        join_all(started.iter().map(|node| node.serving().keys.report())).await.into_iter().reduce(merged)
    }

    /// What the cluster agrees on, if all data has as many replicas as that and the disks allow.
    pub(crate) fn achieved(&self) -> Option<ClusterSettings> {
        let view = self.machine.nodes.chosen()?.serving().probe.views.latest()?;
        if self.machine.states.borrow().iter().any(|disk| disk.is_index_disk) {
            return None;
        }
        if self.machine.shared_device == SharedDevice::Refused && !self.disks().shared_devices().is_empty() {
            return None;
        }
        // Stripes may survive less than replicas: old ones may lack shards, and new ones have too little parity.
        let is_new = self.occasion == Occasion::FirstStart
            && self.machine.settings.cluster.beginning == Beginning::Alone;
        let spare = usize::from(view.settings().replicas.get() - 1) / 2;
        if view.erasure().ever_on && !(is_new && view.code().is_none_or(|code| code.parity() >= spare)) {
            return None;
        }
        let wanted = self.machine.states.borrow().len().min(view.settings().replicas.get().into());
        view.placements().iter().all(|state| state.replicas.len() >= wanted).then(|| view.settings())
    }

    /// Closes all nodes. The error is the first of theirs.
    pub(crate) async fn close(self) -> Result<(), StartError> {
        self.machine.closing.cancel();
        join_all(self.supervisors).await.into_iter().try_for_each(|closed| closed?)
    }
}

/// Finds the mistakes that show without opening a disk, whose server may be running. Returns remarks.
pub(crate) fn check_paths(settings: &Settings, disks: &Disks) -> Result<Vec<String>, StartError> {
    let mut remarks = Vec::new();
    for path in disks.paths.iter().filter(|path| !path.is_dir()) {
        let name = path.display().to_string();
        if path.exists() {
            return Err(StartError::Disk(format!("{name} is not a directory")));
        } else if name.contains(',') {
            return Err(StartError::Disk(format!(
                "{name} does not exist. In the file, write several disks as a list: ['a', 'b']"
            )));
        }
        remarks.push(format!("the disk {name} does not exist"));
    }
    let is_new = disks.paths.iter().all(|path| matches!(DataDir::has_data(&OsDisk, path), Ok(false)));
    if is_new && settings.cluster.endpoint.is_none() {
        esker_node::first_code::check(&settings.cluster, disks.data_disks().len())
            .map_err(StartError::Erasure)?;
    }
    Ok(remarks)
}

/// Refuses to run one disk of several as a store of its own, which could never elect a leader.
pub(crate) fn check_not_one_of_several(settings: &Settings, world: &World) -> Result<(), StartError> {
    let dir = &settings.data_dirs.system;
    if settings.cluster.endpoint.is_none() && KnownDisks::read(&*world.disk, dir).nodes.len() > 1 {
        return Err(StartError::Disk(format!(
            "{} is one of several disks of a store: give them all with --disk, instead of --data-dir",
            dir.display()
        )));
    }
    Ok(())
}

async fn keep_choosing(machine: Arc<Machine>, probe: Arc<ConsoleProbe>) {
    loop {
        let chosen = machine.nodes.choose();
        machine.note_replicas(chosen.as_ref().map(|node| node.id));
        let chosen = chosen.map(|node| node.serving().probe.clone());
        if let Some(view) = chosen.as_ref().and_then(|chosen| chosen.views.latest()) {
            machine.forget_removed(&view);
        }
        probe.show(chosen);
        sleep(CHOICE_PAUSE).await;
    }
}

/// One node makes the root keys or registers the key ring, and the others find that done.
fn merged(one: KeyReport, other: KeyReport) -> KeyReport {
    let (mut report, other) = if one.agreement == Some(Agreement::Own) { (one, other) } else { (other, one) };
    report.ring = match (report.ring, other.ring) {
        (Some(mut ring), Some(other)) => {
            ring.new_keys.extend(other.new_keys);
            (ring.active, ring.refusal) = (ring.active.or(other.active), ring.refusal.or(other.refusal));
            Some(ring)
        }
        (ring, other) => ring.or(other),
    };
    report
}

fn store_options(settings: &Settings) -> StoreOptions {
    let mut options = StoreOptions::default();
    if settings.disks.as_ref().is_some_and(|disks| disks.idle == IdleDisks::MaySpinDown) {
        (options.read.stall, options.write.stall, options.write.linger) = (SPIN_UP, SPIN_UP, SPIN_UP);
    }
    options
}
