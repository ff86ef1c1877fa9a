//! A simulated machine: what outlives its processes, and what can be seen of the one that runs.

use super::clock::{SimClock, SimTime};
use super::engine::SimEngine;
use super::net::PORT;
use super::server::{IndexDisks, Server};
use super::traffic::Traffic;
use crate::faults::Illness;
use esker_env::{Disk as _, DiskSpace, Permissions, Random, SeededRandom, SimDisk, write_atomically};
use esker_metadata::MetadataHandle;
use esker_node::identity_key;
use esker_node::settings::Beginning;
use esker_rpc::AdminApi;
use esker_storage::{Affiliation, DataDir};
use esker_types::{GroupId, NodeId};
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use tokio::runtime::Handle;

/// Where a machine keeps its data.
pub const DIR: &str = "/data";

/// Every node is given this identity key, so that gateways need not ask for it.
pub const IDENTITY_KEY: [u8; 32] = [0x69; 32];

/// A machine.
#[derive(Debug)]
pub struct Machine {
    /// What the network calls it.
    pub name: String,
    /// Its position among the cluster's machines.
    pub at: usize,
    /// Its clock.
    pub clock: Arc<SimClock>,
    /// What it has sent.
    pub traffic: Traffic,
    /// The process in which it is one of several disks; none if it has a process of its own.
    pub server: Option<Server>,
    /// Set if it is an index disk of that process.
    pub index_disk: Option<IndexDisks>,
    random: SeededRandom,
    beginning: Mutex<Beginning>,
    parts: Mutex<MachineState>,
}

#[derive(Debug)]
struct MachineState {
    disk: SimDisk,
    /// In bytes; none if it is larger than any run needs.
    size: Option<u64>,
    engine: SimEngine,
    node: NodeId,
    process: Option<MetadataHandle>,
    control: Option<(Handle, Weak<dyn AdminApi>)>,
    health: Health,
}

/// Whether a process may fail, and whether it has.
#[derive(Debug, PartialEq, Eq)]
enum Health {
    /// Its disk works.
    Well,
    /// Its disk does not.
    Ill,
    /// It ended by itself.
    Failed { why: String, ill: bool },
    /// It ended because the cluster has given its node up.
    Dismissed,
}

/// A process that ended by itself.
#[derive(Debug)]
pub enum Failure {
    /// Because of its disk: that is what it should do.
    OfDisk(String),
    /// Because the cluster has given its node up.
    Dismissed,
    /// For no reason that is known.
    Unexpected(String),
}

impl Machine {
    /// A machine with an empty disk, whose node has its id already.
    pub fn new(at: usize, time: SimTime, random: SeededRandom) -> Machine {
        let parts = MachineState::empty(&random);
        let name = format!("node-{}", at + 1);
        let (clock, traffic) = (Arc::new(SimClock::new(time)), Traffic::default());
        Machine {
            name,
            at,
            clock,
            traffic,
            server: None,
            index_disk: None,
            random,
            beginning: Mutex::new(Beginning::Alone),
            parts: Mutex::new(parts),
        }
    }

    fn lock(&self) -> MutexGuard<'_, MachineState> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Where others reach its process.
    pub fn process_address(&self) -> String {
        format!("{}:{PORT}", self.server.as_ref().map_or(&self.name, |server| &server.name))
    }

    /// Where others reach its node.
    pub fn address(&self) -> String {
        self.process_address() + &self.server.as_ref().map(|_| format!("/{}", self.name)).unwrap_or_default()
    }

    /// The positions of the machines in its process, including its own.
    pub fn siblings(&self) -> Range<usize> {
        self.server.as_ref().map_or(self.at..self.at + 1, |server| server.disks.clone())
    }

    /// Whether its disk says that a cluster has taken its node in.
    pub fn is_member(&self) -> bool {
        // The node may hold the lock of the disk itself.
        let dir = DataDir::open(&self.disk().after_kill(), Path::new(DIR), &self.random);
        dir.is_ok_and(|dir| matches!(dir.affiliation(), Affiliation::Member(_)))
    }

    /// How its flags tell an empty node to find its cluster.
    pub fn beginning(&self) -> Beginning {
        self.beginning.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes those flags, from the next start on.
    pub fn set_beginning(&self, beginning: Beginning) {
        *self.beginning.lock().unwrap_or_else(PoisonError::into_inner) = beginning;
    }

    /// The node on its disk.
    pub fn node(&self) -> NodeId {
        self.lock().node
    }

    /// Its disk, as the process that runs now has it.
    pub fn disk(&self) -> SimDisk {
        self.lock().disk.clone()
    }

    /// Its rows, as the process that runs now has them.
    pub fn engine(&self) -> SimEngine {
        self.lock().engine.clone()
    }

    /// Random numbers of its own.
    pub fn random(&self) -> SeededRandom {
        self.random.fork()
    }

    /// The metadata node that runs, if it does. A disk may have given up its replica.
    pub fn process(&self) -> Option<MetadataHandle> {
        self.lock().process.clone().filter(|process| process.status(GroupId::DIRECTORY).is_ok())
    }

    /// A process runs.
    pub fn runs(&self, process: MetadataHandle) {
        self.lock().process = Some(process);
    }

    /// Its node has started, on the current runtime.
    pub fn serves(&self, control: &Arc<dyn AdminApi>) {
        self.lock().control = Some((Handle::current(), Arc::downgrade(control)));
    }

    /// What its node offers a gateway in the same process, and the runtime that such calls belong on.
    pub fn control(&self) -> Option<(Handle, Arc<dyn AdminApi>)> {
        self.lock().control.clone().and_then(|(runtime, control)| Some((runtime, control.upgrade()?)))
    }

    /// Its disk stops to work as it should.
    pub fn falls_ill(&self, illness: &Illness) {
        let mut parts = self.lock();
        illness.strike(&parts.disk);
        parts.health = Health::Ill;
    }

    /// The process has ended by itself.
    pub fn failed(&self, why: String) {
        let mut parts = self.lock();
        let ill = parts.health != Health::Well;
        parts.health = Health::Failed { why, ill };
    }

    /// The process has learned that its node was given up, and ended.
    pub fn dismissed(&self) {
        self.lock().health = Health::Dismissed;
    }

    /// How its process failed, if it did and this was not asked before.
    pub fn take_failure(&self) -> Option<Failure> {
        let mut parts = self.lock();
        match std::mem::replace(&mut parts.health, Health::Well) {
            Health::Failed { why, ill: true } => Some(Failure::OfDisk(why)),
            Health::Failed { why, ill: false } => Some(Failure::Unexpected(why)),
            Health::Dismissed => Some(Failure::Dismissed),
            health => {
                parts.health = health;
                None
            }
        }
    }

    /// The power fails: what was not synced is lost or not, and nothing that the process still does counts.
    pub fn lose_power(&self) {
        let mut parts = self.lock();
        parts.stop();
        parts.disk = parts.disk.power_cut(&self.random);
        parts.limit_disk();
        parts.engine = parts.engine.power_cut(&self.random);
    }

    /// Another machine, with what a power cut would leave of this one.
    pub fn after_power_cut(&self, random: &SeededRandom) -> Machine {
        let mut copy = Machine::new(self.at, SimTime::default(), random.fork());
        (copy.clock, copy.index_disk) = (self.clock.clone(), self.index_disk);
        {
            let mut parts = copy.lock();
            (parts.disk, parts.engine, parts.node) = (self.disk(), self.engine(), self.node());
        }
        copy.lose_power();
        copy
    }

    /// Gives it a blank disk, on which `restore` makes a node.
    ///
    /// # Errors
    /// Those of `restore`, or it made none.
    pub fn refill(&self, restore: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
        self.lock().disk = SimDisk::seeded(self.random.u64());
        restore()?;
        let dir =
            DataDir::open(&self.disk(), Path::new(DIR), &self.random).map_err(|error| error.to_string())?;
        self.lock().node = dir.node();
        Ok(())
    }

    /// The process is killed: all that it has written stays, and what was not synced may still be lost.
    pub fn kill(&self) {
        let mut parts = self.lock();
        parts.stop();
        parts.disk = parts.disk.after_kill();
        parts.limit_disk();
    }

    /// The disks are replaced by empty ones; a new node will come.
    pub fn wipe(&self) {
        let size = self.size();
        *self.lock() = MachineState::empty(&self.random);
        self.resize(size);
    }

    /// The size of its disk in bytes, if that is limited.
    pub fn size(&self) -> Option<u64> {
        self.lock().size
    }

    /// Changes that size, also for the disks that replace this one.
    pub fn resize(&self, size: Option<u64>) {
        let mut parts = self.lock();
        parts.size = size;
        parts.limit_disk();
    }

    /// What its files take.
    pub fn used_bytes(&self) -> u64 {
        self.lock().used_bytes()
    }
}

/// The size of a disk, and what is free.
pub fn space(disk: &SimDisk) -> DiskSpace {
    disk.space(Path::new(DIR)).expect("no fault strikes this")
}

impl MachineState {
    fn used_bytes(&self) -> u64 {
        let space = space(&self.disk);
        space.total_bytes - space.available_bytes
    }

    /// Ends a fault that filled the disk.
    fn limit_disk(&self) {
        self.disk.lift_limit();
        if let Some(size) = self.size {
            self.disk.limit_free_space(size.saturating_sub(self.used_bytes()));
        }
    }

    fn stop(&mut self) {
        (self.process, self.control) = (None, None);
        self.health = Health::Well;
    }

    fn empty(random: &dyn Random) -> MachineState {
        let disk = SimDisk::seeded(random.u64());
        let dir = DataDir::open(&disk, Path::new(DIR), random);
        let node = dir.expect("an empty disk takes a directory").node();
        write_atomically(&disk, &identity_key::path(Path::new(DIR)), &IDENTITY_KEY, Permissions::OwnerOnly)
            .expect("an empty disk takes a file");
        MachineState {
            disk,
            engine: SimEngine::default(),
            node,
            size: None,
            process: None,
            control: None,
            health: Health::Well,
        }
    }
}
