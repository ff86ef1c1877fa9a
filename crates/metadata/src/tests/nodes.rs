//! Several nodes in one process, connected by real gRPC over the loopback.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use esker_env::{Random, SimDisk};
use esker_index::command::{RegisterNode, SetNodeState};
use esker_rpc::testing::sample;
use esker_types::{NodeId, NodeState};
use futures::future::join_all;

use crate::tests::cuts::Cuts;
use crate::tests::forgetful::ForgetfulEngine;
use crate::tests::machine::Machine;
use crate::tests::support::{CLUSTER, Client, GROUP, PATIENCE, Place, WrongClock, plane, with_peers};
use crate::{Components, Formation, MetadataNode, Peer, Settings, StartError};

pub(super) fn position(node: NodeId) -> usize {
    usize::try_from(node.0).unwrap() - 1
}

pub(super) fn node_id(at: usize) -> NodeId {
    NodeId(at as u64 + 1)
}

/// An address that no other node of this process has, with a port that is chosen when the node listens. A node that comes
/// back needs the same port: nobody's outgoing connection, which are all of 127.0.0.1, may have got it meanwhile.
fn own_address() -> SocketAddr {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let host = TAKEN.fetch_add(1, Ordering::Relaxed) + 2;
    let own =
        if cfg!(target_os = "linux") { Ipv4Addr::from_bits(0x7f00_0000 | host) } else { Ipv4Addr::LOCALHOST };
    SocketAddr::from((own, 0))
}

/// The start of a node, under way.
pub(super) type Starting = tokio::task::JoinHandle<Result<(MetadataNode, Place), StartError>>;

/// Nodes 1 and up, each with a machine, a clock and an address of its own.
pub(super) struct Cluster {
    machines: Vec<Machine>,
    pub(super) clocks: Vec<Arc<WrongClock>>,
    pub(super) addresses: Vec<SocketAddr>,
    pub(super) cuts: Cuts,
    nodes: Vec<Option<(MetadataNode, Place)>>,
    machine: fn() -> Machine,
    pub(super) adjust: fn(&mut Settings),
}

impl Cluster {
    /// Three empty nodes on real disks that form a group.
    pub(super) async fn form(adjust: fn(&mut Settings)) -> Cluster {
        Cluster::form_on(Machine::real, adjust).await
    }

    /// Three empty nodes that form a group.
    pub(super) async fn form_on(machine: fn() -> Machine, adjust: fn(&mut Settings)) -> Cluster {
        let mut cluster = Cluster::empty(machine, adjust);
        for _ in 0..3 {
            cluster.add(Formation::Wait).await;
        }
        let voters: BTreeMap<NodeId, Peer> = (0..3u64)
            .zip(&cluster.addresses)
            .map(|(at, address)| (NodeId(at + 1), Peer { address: address.to_string() }))
            .collect();
        cluster.client(0).0.initialize(GROUP, voters).await.unwrap();
        cluster.leader().await;
        cluster
    }

    /// One node that forms a group alone, and is registered.
    pub(super) async fn alone(adjust: fn(&mut Settings)) -> Cluster {
        Cluster::alone_on(Machine::real, adjust).await
    }

    pub(super) async fn alone_on(machine: fn() -> Machine, adjust: fn(&mut Settings)) -> Cluster {
        let mut cluster = Cluster::empty(machine, adjust);
        cluster.add(Formation::Alone).await;
        cluster.register(0).await;
        cluster
    }

    fn empty(machine: fn() -> Machine, adjust: fn(&mut Settings)) -> Cluster {
        Cluster {
            machines: Vec::new(),
            clocks: Vec::new(),
            addresses: Vec::new(),
            cuts: Cuts::default(),
            nodes: Vec::new(),
            machine,
            adjust,
        }
    }

    /// Starts one more node, which is empty.
    pub(super) async fn add(&mut self, formation: Formation) -> usize {
        self.add_at(own_address(), formation).await
    }

    async fn add_at(&mut self, address: SocketAddr, formation: Formation) -> usize {
        let at = self.nodes.len();
        self.machines.push((self.machine)());
        self.clocks.push(WrongClock::new());
        self.addresses.push(address);
        self.nodes.push(None);
        self.start_as(at, formation).await;
        at
    }

    /// Starts one more node that waits for a leader to add it, and registers it.
    pub(super) async fn join(&mut self) -> usize {
        let at = self.add(Formation::Wait).await;
        self.register(at).await;
        at
    }

    /// Starts an empty node at an address that another one had.
    pub(super) async fn join_at(&mut self, address: SocketAddr) -> usize {
        let at = self.add_at(address, Formation::Wait).await;
        self.register(at).await;
        at
    }

    pub(super) async fn register(&self, at: usize) {
        let info = sample::node_info(&self.addresses[at].to_string(), &format!("host-{at}"));
        let through = self.client(self.running().into_iter().find(|other| *other != at).unwrap_or(at));
        through.done(RegisterNode { node: node_id(at), info }.into()).await;
    }

    pub(super) async fn set_state(&self, at: usize, state: NodeState) {
        let through = self.client(self.running().into_iter().find(|other| *other != at).unwrap_or(at));
        through.done(SetNodeState { node: node_id(at), state }.into()).await;
    }

    /// Waits until the members of the group are as wanted, by the positions of its voters and learners, as each of
    /// these sees it.
    pub(super) async fn wait_members(&self, voters: &[usize], learners: &[usize]) {
        let ids = |at: &[usize]| at.iter().copied().map(node_id).collect::<Vec<_>>();
        let (voters_wanted, learners_wanted) = (ids(voters), ids(learners));
        for at in voters.iter().chain(learners).copied().filter(|at| self.nodes[*at].is_some()) {
            let client = self.client(at);
            let reached = client.0.wait_for(GROUP, |status| {
                status.voters == voters_wanted
                    && status.learners == learners_wanted
                    && status.leader.is_some()
            });
            let reached = tokio::time::timeout(PATIENCE, reached).await;
            assert!(reached.is_ok(), "node at {at}: {:?}", client.0.status(GROUP));
        }
    }

    fn node(&self, at: usize) -> &MetadataNode {
        &self.nodes[at].as_ref().expect("the node runs").0
    }

    pub(super) fn client(&self, at: usize) -> Client {
        Client::of(self.node(at))
    }

    pub(super) fn disk(&self, at: usize) -> &SimDisk {
        match &self.machines[at] {
            Machine::Simulated(disk, _) => disk,
            Machine::Real(_) => panic!("the disk is a real one"),
        }
    }

    pub(super) fn engine(&self, at: usize) -> &ForgetfulEngine {
        match &self.machines[at] {
            Machine::Simulated(_, engine) => engine,
            Machine::Real(_) => panic!("the engine is a real one"),
        }
    }

    pub(super) async fn start(&mut self, at: usize) {
        self.start_as(at, Formation::Wait).await;
    }

    async fn start_as(&mut self, at: usize, formation: Formation) {
        self.nodes[at] = Some(self.launch(at, formation).await.unwrap());
    }

    /// Why a node that was killed doesn't start.
    pub(super) async fn refusal(&mut self, at: usize) -> StartError {
        self.launch(at, Formation::Wait).await.err().expect("it doesn't start")
    }

    async fn launch(&mut self, at: usize, formation: Formation) -> Result<(MetadataNode, Place), StartError> {
        let (components, settings, place) = self.prepare(at, formation).await;
        Ok((MetadataNode::start(components, settings).await?, place))
    }

    async fn prepare(&mut self, at: usize, formation: Formation) -> (Components, Settings, Place) {
        let id = node_id(at);
        let (place, peers) = plane(CLUSTER, id.0, self.addresses[at], self.cuts.of(id)).await;
        self.addresses[at] = place.address;
        self.cuts.locate(id, place.address);
        let peer = |address: &SocketAddr| Peer { address: address.to_string() };
        let known_nodes = (0..).map(node_id).zip(self.addresses.iter().map(peer)).collect();
        let mut settings = Settings { formation, known_nodes, ..with_peers(id.0, place.address) };
        (self.adjust)(&mut settings);
        let components = Components {
            peers: Some(peers),
            clock: self.clocks[at].clone(),
            ..self.machines[at].components()
        };
        (components, settings, place)
    }

    pub(super) async fn kill(&mut self, at: usize) {
        let (node, _place) = self.nodes[at].take().expect("the node runs");
        node.kill().await;
    }

    /// What a node has now.
    pub(super) fn back_up(&self, at: usize) -> Machine {
        self.machines[at].copy()
    }

    /// Gives a node that was killed a backup.
    pub(super) fn restore(&mut self, at: usize, backup: Machine) {
        self.machines[at] = backup;
    }

    /// Takes the log away from a node that was killed, and starts it. The start waits for the other members.
    pub(super) async fn start_without_log(&mut self, at: usize) -> Starting {
        let Machine::Simulated(disk, _) = &mut self.machines[at] else { panic!("the disk is a real one") };
        *disk = SimDisk::new();
        let (components, settings, place) = self.prepare(at, Formation::Wait).await;
        let starting = MetadataNode::start(components, Settings { log_is_lost: true, ..settings });
        tokio::spawn(async move { Ok((starting.await?, place)) })
    }

    /// Waits until a node that was started without its log runs.
    pub(super) async fn await_start(&mut self, at: usize, starting: Starting) {
        let started = tokio::time::timeout(PATIENCE, starting).await.expect("it starts");
        self.nodes[at] = Some(started.unwrap().unwrap());
    }

    /// Starts a node that was killed at another address, which nobody is told.
    pub(super) async fn start_elsewhere(&mut self, at: usize) {
        self.addresses[at] = own_address();
        self.start(at).await;
    }

    /// Cuts the power of all nodes, and starts them again with what that left.
    pub(super) async fn power_cut(&mut self, random: &dyn Random) {
        let left = self.machines.iter().map(|machine| machine.power_cut(random)).collect();
        for at in self.running() {
            self.kill(at).await;
        }
        self.machines = left;
        for at in 0..self.machines.len() {
            self.start(at).await;
        }
    }

    pub(super) fn running(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|at| self.nodes[*at].is_some()).collect()
    }

    /// The position of the node that all running nodes follow.
    pub(super) async fn leader(&self) -> usize {
        self.leader_of(&self.running()).await
    }

    /// The position of the node among these that all of them follow.
    pub(super) async fn leader_of(&self, nodes: &[usize]) -> usize {
        let mut led_by = None;
        for &at in nodes {
            let client = self.client(at);
            let led = client.0.wait_for(GROUP, |status| {
                let leader = status.leader.map(position);
                leader.is_some_and(|leader| nodes.contains(&leader))
            });
            let Ok(status) = tokio::time::timeout(PATIENCE, led).await else {
                let all: Vec<_> =
                    self.running().into_iter().map(|at| (at, self.client(at).0.status(GROUP))).collect();
                panic!("none of {nodes:?} is elected: {all:?}");
            };
            led_by = status.unwrap().leader;
        }
        position(led_by.unwrap())
    }

    pub(super) async fn follower(&self) -> usize {
        let leader = self.leader().await;
        self.running().into_iter().find(|at| *at != leader).unwrap()
    }

    /// Waits until all running nodes have applied the same entries, and checks that they have the same rows.
    pub(super) async fn assert_equal_states(&self) {
        let clients: Vec<Client> = self.running().into_iter().map(|at| self.client(at)).collect();
        let settled = async {
            loop {
                let newest = clients.iter().map(Client::applied).max().unwrap();
                join_all(clients.iter().map(|client| client.wait_applied(newest))).await;
                let states = join_all(clients.iter().map(|client| client.0.state_hash(GROUP))).await;
                let states: Vec<_> = states.into_iter().map(Result::unwrap).collect();
                // An entry that nobody waits for, such as a membership, may be on its way.
                if states.windows(2).all(|pair| pair[0].0 == pair[1].0) {
                    return states;
                }
            }
        };
        let states = tokio::time::timeout(PATIENCE, settled).await.expect("the nodes settle");
        assert!(states.windows(2).all(|pair| pair[0] == pair[1]), "{states:?}");
    }

    pub(super) async fn shutdown(mut self) {
        for node in &mut self.nodes {
            if let Some((node, _place)) = node.take() {
                node.shutdown().await.unwrap();
            }
        }
    }
}
