//! The machines of the counted simulation, and running things on them.

use super::Shape;
use super::node::{self, Access, Setup, VOTERS};
use crate::invariants::MachineRows;
use crate::world::clock::SimTime;
use crate::world::machine::Machine;
use esker_env::SeededRandom;
use esker_index::command::CommandBody;
use esker_index::query::{GetTopology, PlacementState, QuerySpec, Topology};
use esker_node::settings::Beginning;
use esker_types::{GroupId, NodeId};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use turmoil::Sim;

/// Also the latency of the network. Each step costs the simulator time in the cube of the number of nodes.
const TICK: Duration = Duration::from_millis(20);
/// Between two checks of an awaited condition.
const POLL: Duration = Duration::from_millis(500);
/// A topology that has not changed for this long is at rest: the planner runs every second.
const REST: Duration = Duration::from_secs(4);
pub(super) const SETTLE_LIMIT: Duration = Duration::from_secs(600);
const ERRAND_LIMIT: Duration = Duration::from_secs(120);

pub(super) struct LargeCluster {
    pub(super) shape: Shape,
    sim: Sim<'static>,
    nodes: Vec<Rc<Setup>>,
    time: SimTime,
    random: SeededRandom,
}

impl LargeCluster {
    /// Starts the machines, and waits until blobs are placed and every metadata node has its replica.
    pub(super) fn form(shape: Shape, random: SeededRandom) -> Result<LargeCluster, String> {
        let sim = turmoil::Builder::new()
            .rng_seed(1)
            .tick_duration(TICK)
            .min_message_latency(TICK)
            .max_message_latency(TICK)
            .tcp_capacity(4096)
            .simulation_duration(Duration::from_secs(24 * 3600))
            .build();
        let mut cluster = LargeCluster { shape, sim, nodes: Vec::new(), time: SimTime::default(), random };
        let machines: Vec<Arc<Machine>> = (0..shape.nodes).map(|at| cluster.new_machine(at)).collect();
        let founders: Vec<String> = machines[..VOTERS].iter().map(|machine| machine.address()).collect();
        for machine in machines {
            cluster.switch_on(machine, founders.clone());
        }
        cluster.until(SETTLE_LIMIT, "all nodes have joined", |cluster| {
            let has_rows = |machine: &Machine| MachineRows::of(machine, GroupId::DIRECTORY).is_some();
            cluster.all_serve() && cluster.machines().take(shape.metadata_nodes).all(has_rows)
        })?;
        cluster.settle()?;
        Ok(cluster)
    }

    fn new_machine(&self, at: usize) -> Arc<Machine> {
        Arc::new(Machine::new(at, self.time.clone(), self.random.fork()))
    }

    fn switch_on(&mut self, machine: Arc<Machine>, founders: Vec<String>) {
        machine.set_beginning(if machine.at < VOTERS {
            Beginning::Peers(founders)
        } else {
            Beginning::Join(founders)
        });
        let setup = Rc::new(Setup { shape: self.shape, machine, errands: RefCell::default() });
        self.nodes.push(setup.clone());
        self.sim.host(setup.machine.name.clone(), move || node::run(setup.clone()));
    }

    /// Adds a node without the metadata role, and waits until it serves.
    pub(super) fn add_node(&mut self, disk_bytes: Option<u64>) -> Result<NodeId, String> {
        let machine = self.new_machine(self.len());
        machine.resize(disk_bytes);
        let (node, founders) = (machine.node(), self.machines().take(VOTERS).map(Machine::address).collect());
        self.switch_on(machine, founders);
        self.until(SETTLE_LIMIT, "the new node has joined", |cluster| cluster.serves(cluster.len() - 1))?;
        Ok(node)
    }

    pub(super) fn len(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn machines(&self) -> impl Iterator<Item = &Machine> {
        self.nodes.iter().map(|setup| &*setup.machine)
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.sim.elapsed()
    }

    #[allow(
        clippy::print_stderr,
        reason = "a large cluster takes minutes, and standard output has the tables"
    )]
    pub(super) fn show_progress(&self, what: &str) {
        eprintln!("{} nodes, {} simulated seconds: {what}", self.shape.nodes, self.elapsed().as_secs());
    }

    /// Kills a node's process, and returns its id.
    pub(super) fn kill(&mut self, at: usize) -> NodeId {
        let setup = &self.nodes[at];
        setup.machine.kill();
        self.sim.crash(setup.machine.name.as_str());
        setup.errands.replace(None);
        setup.machine.node()
    }

    pub(super) fn restart(&mut self, at: usize) {
        self.sim.bounce(self.nodes[at].machine.name.as_str());
    }

    fn serves(&self, at: usize) -> bool {
        self.nodes[at].errands.borrow().is_some()
    }

    pub(super) fn all_serve(&self) -> bool {
        (0..self.len()).all(|at| self.serves(at))
    }

    pub(super) fn pass(&mut self, time: Duration) -> Result<(), String> {
        let end = self.elapsed() + time;
        while self.elapsed() < end {
            self.sim.step().map_err(|error| error.to_string())?;
            self.time.reach(self.sim.elapsed());
        }
        Ok(())
    }

    /// Waits for a condition, and returns whether it held within the limit.
    pub(super) fn within(
        &mut self,
        limit: Duration,
        mut holds: impl FnMut(&Self) -> bool,
    ) -> Result<bool, String> {
        let end = self.elapsed() + limit;
        while !holds(self) {
            if self.elapsed() >= end {
                return Ok(false);
            }
            self.pass(POLL)?;
        }
        Ok(true)
    }

    pub(super) fn until(
        &mut self,
        limit: Duration,
        what: &str,
        holds: impl FnMut(&Self) -> bool,
    ) -> Result<(), String> {
        let held = self.within(limit, holds)?;
        held.then_some(()).ok_or_else(|| format!("not true after {} s: {what}", limit.as_secs()))
    }

    /// Waits until blobs are placed and the topology is at rest. Returns how long it kept changing.
    pub(super) fn settle(&mut self) -> Result<Duration, String> {
        let began = self.elapsed();
        let (mut version, mut changed_at) = (0, began);
        self.until(SETTLE_LIMIT, "the topology is at rest", |cluster| {
            let Topology { version: now, placements, .. } = cluster.topology();
            if now != version || placements.is_empty() || placements.iter().any(PlacementState::moves) {
                (version, changed_at) = (now, cluster.elapsed());
            }
            cluster.elapsed() >= changed_at + REST
        })?;
        Ok(changed_at - began)
    }

    /// Reads the first machine's rows directly, which costs the cluster nothing.
    pub(super) fn ask<Q: QuerySpec>(&self, query: &Q) -> Option<Q::Answer> {
        MachineRows::of(&self.nodes[0].machine, GroupId::DIRECTORY)?.ask(query).ok()
    }

    pub(super) fn topology(&self) -> Topology {
        self.ask(&GetTopology { newer_than: 0 }).flatten().unwrap_or_default()
    }

    /// Has the first node commit a command in group 0.
    pub(super) fn propose(&mut self, command: CommandBody) -> Result<(), String> {
        self.on_first(async move |access: Access| {
            let outcome = access.proposer.propose(GroupId::DIRECTORY, command.clone()).await;
            outcome.map_err(|error| error.to_string())?.map(drop).map_err(|refusal| refusal.to_string())
        })?
    }

    /// Runs a task on the first node.
    pub(super) fn on_first<T: 'static>(
        &mut self,
        task: impl AsyncFn(Access) -> T + 'static,
    ) -> Result<T, String> {
        let results =
            self.on_all(async move |at, access| Ok(if at == 0 { Some(task(access).await) } else { None }))?;
        results.into_iter().flatten().next().ok_or_else(|| "the first node has stopped".to_owned())
    }

    /// Runs a task on all running nodes at once, and returns their results. It gets its node's position.
    pub(super) fn on_all<T: 'static>(
        &mut self,
        task: impl AsyncFn(usize, Access) -> Result<T, String> + 'static,
    ) -> Result<Vec<T>, String> {
        let (task, results) = (Rc::new(task), Rc::new(RefCell::new(Vec::new())));
        let mut started = 0;
        for (at, setup) in self.nodes.iter().enumerate() {
            let Some(errands) = &*setup.errands.borrow() else { continue };
            let (task, results) = (task.clone(), results.clone());
            let sent = errands.send(Box::new(move |access| {
                Box::pin(async move {
                    let result = task(at, access).await;
                    results.borrow_mut().push(result.map_err(|error| format!("node {}: {error}", at + 1)));
                })
            }));
            sent.map_err(|_| format!("node {} has stopped", at + 1))?;
            started += 1;
        }
        self.until(ERRAND_LIMIT, "all nodes have finished their tasks", |_| {
            results.borrow().len() == started
        })?;
        results.take().into_iter().collect()
    }
}
