//! What goes wrong: chosen by the seed, one fault after the other, several at a time, each of which ends.

mod ambush;
mod disks;
pub mod forming;
pub mod key_locks;
mod kinds;
pub mod last_jump;
mod reopening;
mod rot;
mod slow_bodies;
mod small_disks;
mod stalls;

pub use ambush::Ambush;
pub use disks::Illness;
pub(crate) use kinds::below;
pub use kinds::{Fault, Harm, draw};
pub use reopening::Reopening;
pub use slow_bodies::SlowBodies;
pub use stalls::Stalls;

use crate::world::clock::DAY_MILLIS;
use crate::world::coding::{Absence, Coding, Hardship};
use crate::world::{COPIES, Cluster, End};
use esker_env::{Random as _, SeededRandom};
use esker_index::command::Command;
use esker_rpc::AdminRequest;
use small_disks::SmallDisks;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::PoisonError;
use std::time::Duration;

/// The event that a disk was made full.
pub const DISK_FULL: &str = "disk full";
/// A drain takes so many times as long as another fault, since data has to move.
const DRAIN_TIMES: u32 = 3;
/// After how many percent of the trouble a machine falls silent: late enough to have shards, early enough to be overdue.
const SILENCE_PERCENT: u32 = 55;
/// The end of the silent machine's fault.
const UNTIL_HEALED: Duration = Duration::MAX;

/// How slow the disks are at the moment. Clones are the same.
#[derive(Clone, Debug)]
pub struct DiskPace(Rc<Cell<Duration>>);

impl DiskPace {
    /// Jobs take up to so long.
    pub fn new(max: Duration) -> DiskPace {
        DiskPace(Rc::new(Cell::new(max)))
    }

    /// How long the next job takes.
    pub fn next(&self, random: &SeededRandom) -> Duration {
        let max = u64::try_from(self.0.get().as_micros()).unwrap_or(0);
        Duration::from_micros(random.below(max + 1))
    }

    /// From now on jobs take up to so long.
    pub fn set(&self, max: Duration) {
        self.0.set(max);
    }
}

/// The faults of a simulation.
pub struct Trouble {
    random: SeededRandom,
    pace: DiskPace,
    next: Duration,
    current: Vec<(Duration, Fault)>,
    /// A second disk that is lost may be the last one that has something.
    wiped: Wiped,
    began: Duration,
    small_disks: SmallDisks,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wiped {
    NotYet,
    Once,
}

impl Trouble {
    /// No fault yet.
    pub fn new(random: SeededRandom, pace: DiskPace, begin: Duration) -> Trouble {
        Trouble {
            random,
            pace,
            next: begin,
            current: Vec::new(),
            wiped: Wiped::NotYet,
            began: begin,
            small_disks: SmallDisks::default(),
        }
    }

    /// Ends what is over, and begins what is due.
    pub fn step(&mut self, cluster: &mut Cluster) {
        self.small_disks.step(cluster, &self.random);
        let now = cluster.elapsed();
        let (over, current) = std::mem::take(&mut self.current).into_iter().partition(|(end, _)| *end <= now);
        self.current = current;
        let over: Vec<(Duration, Fault)> = over;
        for (_, fault) in over {
            self.end(cluster, &fault);
        }
        for at in 0..cluster.gateways.len() {
            let kill_at = &cluster.gateways[at].kill_at;
            let due = kill_at.lock().unwrap_or_else(PoisonError::into_inner).take_if(|(due, _)| *due <= now);
            if let Some((_, event)) = due {
                cluster.note(format_args!("--- gateway {at} is killed in a job"));
                cluster.oracle.saw(event);
                cluster.bounce_gateway(at);
            }
        }
        if now < self.next {
            return;
        }
        // A rewrite needs all its nodes, so it would hardly ever get far enough for a fault to meet it.
        let spacing = if cluster.scale.features.thinning.is_some() { 2 } else { 1 };
        self.next = now + spacing * Duration::from_millis(100 + self.random.below(1_900));
        if cluster.scale.features.hardship() == Some(Hardship::Rot) {
            rot::strike(cluster, &self.random);
        }
        let is_silence = self.is_silence_due(cluster);
        let fault = match self.is_wipe_due(cluster) {
            _ if is_silence => {
                Fault::Crash(kinds::below(&self.random, cluster.scale.machines), End::PowerLoss)
            }
            true => Fault::Crash(kinds::below(&self.random, cluster.machines.len()), End::Wipe),
            false => draw(&self.random, cluster),
        };
        if self.allows(cluster, &fault) {
            let times = if matches!(fault, Fault::Drain(_)) { DRAIN_TIMES } else { 1 };
            let length = Duration::from_millis(300 + self.random.below(6_000)) * times;
            let lasts = if is_silence { "long".to_owned() } else { format!("{:.1} s", length.as_secs_f64()) };
            cluster.note(format_args!("--- {fault:?} for {lasts}"));
            self.begin(cluster, &fault);
            self.current.push((if is_silence { UNTIL_HEALED } else { now + length }, fault));
        }
    }

    /// Whether nothing is wrong at the moment.
    pub fn is_calm(&self) -> bool {
        self.current.is_empty()
    }

    /// Ends everything. In place of a machine that is off for good, another one joins. But one that may have the last
    /// replica of a blob is never given up, so its operator has to bring it back.
    pub fn heal(&mut self, cluster: &mut Cluster) {
        let is_permanent = cluster.scale.features.hardship() == Some(Hardship::Silence(Absence::Permanent));
        for (end, fault) in std::mem::take(&mut self.current) {
            match fault {
                Fault::Crash(at, _) if end == UNTIL_HEALED && is_permanent => {
                    cluster.join();
                    if cluster.shares_replicas_with_lost_node(at) {
                        cluster.oracle.saw("silent node needed after another was given up");
                        self.end(cluster, &fault);
                    }
                }
                _ => self.end(cluster, &fault),
            }
        }
        self.small_disks.add_room(cluster);
        cluster.note("--- healed");
    }

    /// Whether all data and the majority would survive the loss of any machine's disk.
    pub fn can_spare_a_disk(&self, cluster: &Cluster) -> bool {
        self.wiped == Wiped::NotYet
            && cluster.scale.features.coding.as_ref().is_none_or(Coding::may_wipe)
            && cluster.has_copies(COPIES)
    }

    /// Chance alone wipes a disk mostly at the start, when there are no shards to repair yet.
    fn is_wipe_due(&self, cluster: &Cluster) -> bool {
        let coding = cluster.scale.features.coding.as_ref().filter(|coding| coding.may_wipe());
        let percent = coding.and_then(|coding| coding.wipe_percent);
        let at = percent.map(|percent| self.began + cluster.scale.trouble * percent / 100);
        self.wiped == Wiped::NotYet && at.is_some_and(|at| at <= cluster.elapsed())
    }

    fn is_silence_due(&self, cluster: &Cluster) -> bool {
        matches!(cluster.scale.features.hardship(), Some(Hardship::Silence(_)))
            && self.began + cluster.scale.trouble * SILENCE_PERCENT / 100 <= cluster.elapsed()
            && self.current.iter().all(|(end, _)| *end != UNTIL_HEALED)
    }

    fn allows(&mut self, cluster: &Cluster, fault: &Fault) -> bool {
        let same = |other: &Fault| match (fault, other) {
            (Fault::Crash(at, _) | Fault::Disk(at, _), Fault::Crash(other, _) | Fault::Disk(other, _)) => {
                cluster.machines[*at].siblings().contains(other)
            }
            (Fault::Clock(at, _), Fault::Clock(other, _)) => cluster.machines[*at].siblings().contains(other),
            (Fault::Clock(..) | Fault::Jump(_), Fault::Clock(..) | Fault::Jump(_)) => true,
            (fault, other) => std::mem::discriminant(fault) == std::mem::discriminant(other),
        };
        if self.current.iter().any(|(_, other)| same(other)) {
            return false;
        }
        let data_machines = cluster.machines.iter().filter(|it| it.index_disk.is_none()).count();
        match fault {
            Fault::Drain(_) if data_machines <= 3 => return false,
            Fault::Join if data_machines >= cluster.scale.machines_max => return false,
            Fault::Crash(_, End::Wipe)
                if !cluster.scale.features.coding.as_ref().is_none_or(Coding::may_wipe) =>
            {
                return false;
            }
            _ => {}
        }
        if let Fault::Crash(_, End::Wipe) = fault {
            let calm = self.current.is_empty() && self.can_spare_a_disk(cluster);
            let allowed = calm || self.is_wipe_due(cluster);
            if allowed {
                self.wiped = Wiped::Once;
            }
            return allowed;
        }
        true
    }

    fn begin(&self, cluster: &mut Cluster, fault: &Fault) {
        match fault {
            Fault::Crash(at, end) => {
                let struck = cluster.struck(*at, *end);
                if struck.len() > 1 {
                    cluster.oracle.saw("several disks crashed together");
                }
                struck.for_each(|at| cluster.crash(at, *end));
            }
            Fault::Gateway(at) => cluster.bounce_gateway(*at),
            Fault::Drain(at) => cluster.order(AdminRequest::Drain(cluster.machines[*at].node())),
            Fault::Join => {
                cluster.join();
                // The new machine has the same time server.
                if let Some((_, jump)) =
                    self.current.iter().find(|(_, fault)| matches!(fault, Fault::Jump(_)))
                {
                    self.begin(cluster, jump);
                }
            }
            Fault::Disk(at, illness) => {
                if illness.is_full() {
                    cluster.oracle.saw(DISK_FULL);
                }
                cluster.machines[*at].falls_ill(illness);
            }
            Fault::Links(harm, links) => {
                for (from, to) in links {
                    match harm {
                        Harm::Cut => cluster.network().partition(from.as_str(), to.as_str()),
                        Harm::OneWay => cluster.network().partition_oneway(from.as_str(), to.as_str()),
                        Harm::Hold => cluster.network().hold(from.as_str(), to.as_str()),
                    }
                }
            }
            Fault::SlowNetwork(max) => cluster.network().set_max_message_latency(*max),
            Fault::SlowDisks(max) => self.pace.set(*max),
            Fault::Clock(at, millis) => {
                cluster.time.excuse_lead(u64::try_from(*millis).unwrap_or(0));
                cluster.machines[*at].clock.shift_to(*millis);
            }
            Fault::Jump(days) => {
                cluster
                    .machines
                    .iter()
                    .for_each(|machine| machine.clock.shift_to((days * DAY_MILLIS).cast_signed()));
            }
        }
    }

    fn end(&self, cluster: &mut Cluster, fault: &Fault) {
        cluster.note(format_args!("--- over: {fault:?}"));
        let scale = cluster.scale.clone();
        match fault {
            Fault::Crash(at, end) => cluster.struck(*at, *end).for_each(|at| cluster.restart(at)),
            Fault::Gateway(_) | Fault::Join => {}
            Fault::Drain(at) => cluster.order(AdminRequest::Undrain(cluster.machines[*at].node())),
            Fault::Disk(at, illness) => {
                cluster.crash(*at, illness.end);
                cluster.restart(*at);
            }
            Fault::Links(harm, links) => {
                for (from, to) in links {
                    match harm {
                        Harm::Cut => cluster.network().repair(from.as_str(), to.as_str()),
                        Harm::OneWay => cluster.network().repair_oneway(from.as_str(), to.as_str()),
                        Harm::Hold => cluster.network().release(from.as_str(), to.as_str()),
                    }
                }
            }
            Fault::SlowNetwork(_) => cluster.network().set_max_message_latency(scale.latency_max),
            Fault::SlowDisks(_) => self.pace.set(scale.disk_delay_max),
            Fault::Clock(at, _) => cluster.machines[*at].clock.shift_to(0),
            Fault::Jump(_) => {
                if !cluster.is_in_the_present() {
                    cluster.oracle.saw("store followed a clock jump");
                    cluster.count_work_during_jump();
                }
                // A group returns to a time at which the deadlines of all earlier commands have passed.
                cluster.time.excuse_lead(Command::LIFETIME_MILLIS_MAX);
                cluster.machines.iter().for_each(|machine| machine.clock.shift_to(0));
            }
        }
    }
}
