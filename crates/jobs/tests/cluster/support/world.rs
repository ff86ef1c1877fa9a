//! The nodes of the cluster, and what a test does to them.

use super::disk::Remote;
use super::index::Seat;
use super::{Client, Disk, Index, TokioClock};
use esker_cluster::background::{Background, BackgroundComponents, BackgroundSettings};
use esker_cluster::stripe::Census;
use esker_cluster::{
    Damage, DamageSink, Dial, HealthOptions, OwnStorage, ReplicatedStore, StorageNodes, StoreOptions,
    TopologyWatchOptions, TopologyWatcher,
};
use esker_env::{Clock, Load, OsRandom, Random};
use esker_index::command::{Reclaim, RegisterNode, SetNodeState};
use esker_index::outcome::{Done, Step};
use esker_index::query::{GarbageWork, ListGarbage, PlacementState};
use esker_jobs::{JobComponents, JobSettings, Jobs, RaftMembers, WalkTiming};
use esker_rpc::testing::sample;
use esker_rpc::{Metadata, Proposer, Storage};
use esker_types::{BlobId, FormatLevel, GroupId, NodeId, NodeInfo, NodeState, PlacementGroup, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::num::{NonZeroU16, NonZeroUsize};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// How long a cluster may take to become what it should be. Nobody waits for it: time passes when all are idle.
const PATIENCE: Duration = Duration::from_secs(3600);

/// The network: all disks by their nodes.
#[derive(Default)]
pub struct Wires {
    disks: Mutex<BTreeMap<NodeId, Arc<Disk>>>,
}

impl Wires {
    /// The blob store of a process that is no node.
    pub fn store(
        self: &Arc<Self>,
        index: Arc<dyn Metadata>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> ReplicatedStore {
        let (watcher, views) = TopologyWatcher::new(index.clone(), TopologyWatchOptions::default());
        tokio::spawn(watcher.run(CancellationToken::new()));
        let line = Arc::new(Line { from: None, wires: Arc::clone(self) });
        let nodes = Arc::new(StorageNodes::new(None, line, HealthOptions::default()));
        let proposer = Proposer::new(index, clock, random);
        ReplicatedStore::new(proposer, views, nodes, DamageSink::none(), StoreOptions::default())
    }

    pub fn disk(&self, node: NodeId) -> Arc<Disk> {
        Arc::clone(&self.disks.lock().unwrap()[&node])
    }
}

/// The network as one node reaches others by it; none: as a client does, who is never cut off.
pub struct Line {
    pub from: Option<NodeId>,
    pub wires: Arc<Wires>,
}

impl Dial for Line {
    fn storage(&self, node: NodeId, _address: &str) -> Arc<dyn Storage> {
        Arc::new(Remote { disk: self.wires.disk(node), from: self.from.map(|from| self.wires.disk(from)) })
    }
}

pub struct Process {
    stop: CancellationToken,
    pub background: Background,
    jobs: Jobs,
    pub damage: DamageSink,
    pub census: Census,
    watcher: JoinHandle<()>,
}

#[derive(Clone)]
pub struct Options {
    pub nodes: u64,
    pub groups: u16,
    pub lost_after: Option<Duration>,
    pub audit_interval: Duration,
    pub orphan_age: Duration,
    pub garbage_grace: Duration,
    pub level: FormatLevel,
    pub walk: WalkTiming,
}

impl Default for Options {
    fn default() -> Options {
        let long = Duration::from_secs(1_000_000);
        Options {
            nodes: 3,
            groups: 128,
            lost_after: None,
            audit_interval: long,
            orphan_age: long,
            // Most tests delete garbage themselves.
            garbage_grace: PATIENCE * 1000,
            level: FormatLevel::NEWEST,
            walk: WalkTiming::default(),
        }
    }
}

pub struct World {
    pub index: Arc<Index>,
    pub client: Arc<Client>,
    wires: Arc<Wires>,
    clock: Arc<TokioClock>,
    options: Options,
    unseated: Arc<Unseated>,
    processes: BTreeMap<NodeId, Process>,
}

/// The nodes that no Raft group counts among its members; at first there are none.
#[derive(Default)]
struct Unseated(Mutex<BTreeSet<NodeId>>);

impl RaftMembers for Unseated {
    fn contains(&self, node: NodeId) -> bool {
        !self.0.lock().unwrap().contains(&node)
    }
}

impl World {
    /// Nodes 1, 2, 3, …, and blobs have their places.
    pub async fn start(options: Options) -> World {
        let clock = Arc::new(TokioClock::new());
        let index = Index::new(Arc::clone(&clock) as Arc<dyn Clock>);
        index.raise_level(options.level);
        let wires = Arc::new(Wires::default());
        let client = Client::new(&index, &wires, &clock, 1);
        let nodes = options.nodes;
        let (unseated, processes) = (Arc::default(), BTreeMap::new());
        let mut world = World { index, client, wires, clock, options, unseated, processes };
        for node in 1..=nodes {
            world.add(NodeId(node));
        }
        world.until("blobs have places", |world| !world.index.topology().placements.is_empty()).await;
        world
    }

    /// Adds a node with an empty disk, and starts its process.
    pub fn add(&mut self, node: NodeId) {
        let old = self.wires.disks.lock().unwrap().insert(node, Arc::default());
        assert!(old.is_none(), "ids are never reused");
        let info = NodeInfo {
            weight: 100,
            ..sample::node_info(&format!("node-{node}:9100"), &format!("host-{node}"))
        };
        self.index.apply(GroupId::DIRECTORY, RegisterNode { node, info }.into()).unwrap();
        self.restart(node);
    }

    /// Starts a node's process, which knows nothing but what is on its disk.
    pub fn restart(&mut self, node: NodeId) {
        let disk = self.disk(node);
        disk.set_cut_off(false);
        let seat: Arc<dyn Metadata> = Arc::new(Seat { index: Arc::clone(&self.index), node: Some(node) });
        let (watcher, views) = TopologyWatcher::new(Arc::clone(&seat), TopologyWatchOptions::default());
        let stop = CancellationToken::new();
        let watcher = tokio::spawn(watcher.run(stop.clone()));
        let own = OwnStorage { node, storage: disk.clone(), worker: disk.worker.clone(), losses: disk };
        let dial = Arc::new(Line { from: Some(node), wires: Arc::clone(&self.wires) });
        let nodes = Arc::new(StorageNodes::new(Some(own), dial, HealthOptions::default()));
        let (damage, reports) = DamageSink::channel(1000);
        let proposer = Proposer::new(seat, Arc::clone(&self.clock) as Arc<dyn Clock>, Arc::new(OsRandom));
        let components = BackgroundComponents {
            proposer: proposer.clone(),
            views: views.clone(),
            nodes: Arc::clone(&nodes),
            damage: reports,
            load: Load::default(),
            is_voter: Box::new(move || node.0 <= 3),
        };
        let background = Background::start(components, self.background_settings(), &stop);
        let store = ReplicatedStore::new(
            proposer.clone(),
            views.clone(),
            Arc::clone(&nodes),
            DamageSink::none(),
            StoreOptions::default(),
        );
        let census =
            Census { proposer: proposer.clone(), nodes: Arc::clone(&nodes), liveness: background.liveness() };
        let components = JobComponents {
            load: Load::default(),
            proposer,
            blobs: Arc::new(store),
            views,
            nodes,
            liveness: background.liveness(),
            members: Arc::clone(&self.unseated) as Arc<dyn RaftMembers>,
        };
        let jobs = Jobs::start(&components, self.job_settings(), &stop);
        let old = self.processes.insert(node, Process { stop, background, jobs, damage, census, watcher });
        assert!(old.is_none(), "a node has one process");
        self.elect();
    }

    fn background_settings(&self) -> BackgroundSettings {
        BackgroundSettings {
            retry: Duration::from_millis(200),
            repair_interval: Duration::from_secs(1),
            repair_retry: Duration::from_secs(3),
            audit_interval: self.options.audit_interval,
            misplaced_interval: Duration::from_secs(60),
            orphan_age: self.options.orphan_age,
            ..BackgroundSettings::default()
        }
    }

    fn job_settings(&self) -> JobSettings {
        JobSettings {
            garbage_grace: self.options.garbage_grace,
            placement_groups: NonZeroU16::new(self.options.groups).unwrap(),
            nodes_expected: NonZeroUsize::new(usize::try_from(self.options.nodes).unwrap()).unwrap(),
            lost_after: self.options.lost_after,
            walk: self.options.walk,
            // A few small stripes stand for a large store.
            balance_floor_bytes: 0,
            ..JobSettings::default()
        }
    }

    /// Ends a node's process at once. Its disk stays, and nobody reaches it.
    pub async fn kill(&mut self, node: NodeId) {
        let process = self.processes.remove(&node).expect("the node runs");
        self.disk(node).set_cut_off(true);
        process.stop.cancel();
        process.jobs.stopped().await;
        process.background.stopped().await;
        process.watcher.await.unwrap();
        self.elect();
    }

    /// The first node that runs leads.
    fn elect(&self) {
        let leads = self.index.leader().is_some_and(|leader| self.processes.contains_key(&leader));
        if !leads {
            self.index.set_leader(self.processes.keys().next().copied());
        }
    }

    /// Cuts a node off from the others, or joins it again. It goes on running.
    pub fn cut_off(&self, node: NodeId, cut_off: bool) {
        self.disk(node).set_cut_off(cut_off);
    }

    pub fn set_state(&self, node: NodeId, state: NodeState) {
        self.index.apply(GroupId::DIRECTORY, SetNodeState { node, state }.into()).unwrap();
    }

    /// Lets the Raft groups leave a node out.
    pub fn unseat(&self, node: NodeId) {
        self.unseated.0.lock().unwrap().insert(node);
    }

    /// Starts a gateway that is not part of any node.
    pub fn gateway(&self) -> super::Gateway {
        super::Gateway::new(&self.index, &self.wires, &self.clock)
    }

    pub fn disk(&self, node: NodeId) -> Arc<Disk> {
        self.wires.disk(node)
    }

    pub fn process(&self, node: NodeId) -> &Process {
        &self.processes[&node]
    }

    pub fn running(&self) -> Vec<NodeId> {
        self.processes.keys().copied().collect()
    }

    pub fn report(&self, node: NodeId, blob: BlobId) {
        self.process(node).damage.report(Damage { node, blob });
    }

    /// Waits until something holds. Panics if it does not in an hour of the cluster's time.
    pub async fn until(&self, what: &str, holds: impl Fn(&World) -> bool) {
        let begin = self.clock.monotonic();
        let mut pause = Duration::from_millis(20);
        while !holds(self) {
            self.check_moves();
            if self.clock.monotonic() - begin >= PATIENCE {
                panic!("it never came to be that {what}: {}", self.describe());
            }
            // sleep: time passes at once when all are idle; there is no one event behind a condition on the whole
            tokio::time::sleep(pause).await;
            pause = (pause * 11 / 10).min(Duration::from_secs(2));
        }
    }

    /// Lets time pass.
    pub async fn pass(&self, time: Duration) {
        // sleep: the time itself is what is meant
        tokio::time::sleep(time).await;
    }

    /// Waits until no group moves, and none is about to.
    pub async fn moved(&self) {
        loop {
            self.until("no group moves", |world| world.moving() == 0).await;
            let version = self.index.topology().version;
            self.pass(Duration::from_secs(5)).await;
            if self.index.topology().version == version {
                return;
            }
        }
    }

    /// Waits until nothing is left to do, and checks that all is where it belongs, and nothing else anywhere.
    pub async fn settle(&self) {
        self.moved().await;
        self.until("nothing is to be repaired", |world| world.index.summary().repairs == 0).await;
        self.until("everything is where it belongs", |world| world.missing().is_empty()).await;
        self.until("nothing is where it does not belong", |world| world.strays() == 0).await;
        self.until("usage is counted", |world| world.client.usage().is_complete).await;
        self.index.check();
        self.client.check_rows();
        self.client.read_all().await;
    }

    /// Checks what must hold of every move at every time: nodes say only what they did, and nobody says to have copied
    /// all before nothing can be added behind its back.
    pub fn check_moves(&self) {
        let topology = self.index.topology();
        let lost = |node: NodeId| {
            topology.nodes.iter().find(|(id, _)| *id == node).is_none_or(|(_, record)| !record.takes_part())
        };
        for state in &topology.placements {
            for node in &state.fenced {
                let fenced = self.disk(*node).fenced(state.group);
                assert!(fenced >= Some(state.epoch), "{node} has acknowledged {fenced:?}: {state:?}");
            }
            // Those that were lost since count: their lists may have been taken before, and what they had acknowledged
            // held until then.
            let is_fenced = state.fenced.len() >= state.fences_needed(lost);
            assert!(state.copied.is_empty() || is_fenced, "copied too early: {state:?}");
        }
    }

    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    pub fn state_of(&self, node: NodeId) -> NodeState {
        let nodes = self.index.topology().nodes;
        nodes.into_iter().find(|(id, _)| *id == node).expect("the node is there").1.state
    }

    /// Reclaims all garbage, whose data must be deleted already.
    pub fn reclaim_garbage(&self) {
        let query = ListGarbage { before: self.now(), limit: 100 };
        let work = self.index.ask(&query);
        for GarbageWork { entry, reclaimed, .. } in work {
            let done = self.index.apply(GroupId::DIRECTORY, Reclaim { entry, reclaimed }.into());
            assert_eq!(done, Ok(Done::Step(Step::Finished)));
        }
    }

    pub fn moving(&self) -> usize {
        self.index.topology().placements.iter().filter(|state| state.moves()).count()
    }

    pub fn placement_of(&self, blob: BlobId) -> PlacementState {
        let mut topology = self.index.topology();
        let group = PlacementGroup::of(blob, group_count(&topology)).unwrap();
        topology.placements.swap_remove(usize::from(group.0))
    }

    /// Replicated blobs that were acknowledged and that a node lacks on which they belong, and which is not lost.
    pub fn missing(&self) -> Vec<(BlobId, NodeId)> {
        let topology = self.index.topology();
        let groups = group_count(&topology);
        let mut missing = Vec::new();
        for (blob, length) in self.client.blobs().into_iter().filter(|(blob, _)| self.stripe(*blob).is_none())
        {
            let state = &topology.placements[usize::from(PlacementGroup::of(blob, groups).unwrap().0)];
            let present = |node: &&NodeId| topology.nodes.iter().any(|(id, r)| id == *node && r.takes_part());
            let lacks = state.replicas.iter().filter(present);
            let lacks = lacks.filter(|node| !self.disk(**node).has_whole(blob, length));
            missing.extend(lacks.map(|node| (blob, *node)));
        }
        missing
    }

    /// Blobs on nodes that take part on which they don't belong.
    pub fn strays(&self) -> usize {
        let topology = self.index.topology();
        let groups = group_count(&topology);
        let is_stray = |node: NodeId, blob: BlobId| {
            PlacementGroup::of(blob, groups)
                .is_some_and(|group| !topology.placements[usize::from(group.0)].names(node))
        };
        let present = topology.nodes.iter().filter(|(_, record)| record.takes_part());
        present
            .map(|(node, _)| {
                self.disk(*node).blobs().into_iter().filter(|blob| is_stray(*node, *blob)).count()
            })
            .sum()
    }

    /// How many groups each node is in.
    pub fn shares(&self) -> BTreeMap<NodeId, usize> {
        let mut shares = BTreeMap::new();
        for state in self.index.topology().placements {
            for node in state.replicas {
                *shares.entry(node).or_default() += 1;
            }
        }
        shares
    }

    fn describe(&self) -> String {
        let topology = self.index.topology();
        let moves: Vec<_> = topology.placements.iter().filter(|state| state.moves()).take(3).collect();
        let nodes: Vec<_> = topology.nodes.iter().map(|(node, record)| (node, record.state)).collect();
        let statuses: Vec<_> =
            self.processes.iter().map(|(node, process)| (node, process.background.status())).collect();
        let missing = self.missing();
        format!(
            "{} groups move, such as {moves:?}; {} repairs; {} missing, such as {:?}; {} strays; nodes {nodes:?}; {statuses:#?}",
            self.moving(),
            self.index.summary().repairs,
            missing.len(),
            missing.first(),
            self.strays()
        )
    }
}

fn group_count(topology: &esker_index::query::Topology) -> NonZeroU16 {
    NonZeroU16::new(u16::try_from(topology.placements.len()).unwrap()).unwrap()
}
