//! One run: a seed, from nothing to a verdict.

use crate::coverage::LoggedEvents;
use crate::determinism;
use crate::faults::last_jump::{self, RETURN_LIMIT};
use crate::faults::{DiskPace, Trouble, below, forming};
use crate::invariants::{EqualStates, Invariants};
use crate::liveness::{self, End};
use crate::mutants::Mutant;
use crate::rescue::{Rescue, judge, restore, salvage};
use crate::scenarios::erasing;
use crate::world::coding::Hardship;
use crate::world::gateway::reach;
use crate::world::operator::Operator;
use crate::world::plan::Scale;
use crate::world::{self, COPIES, Cluster};
use esker_env::{OneThread, Random as _, SeededRandom};
use esker_node::settings::Beginning;
use esker_rpc::{AdminRequest, DataLoss};
use esker_types::FormatLevel;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::num::NonZeroU16;
use std::rc::Rc;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// A cluster is formed within this time.
const FORM_LIMIT: Duration = Duration::from_secs(60);
/// Clients go on for so long after the last fault, and have so long to end.
const CALM: Duration = Duration::from_secs(3);
const END_LIMIT: Duration = Duration::from_secs(90);
/// Each pass of erasing waits for garbage to become a minute old, and for orphans. A fork whose job never started keeps its name
/// for two minutes, and after a clock jump the store's time may run at half speed.
const SLOW_JOB_LIMIT: Duration = Duration::from_secs(240);
/// A silent node's shards are rebuilt, and the node is given up, within this time.
const LOST_LIMIT: Duration = Duration::from_secs(150);
/// So often an operator looks for nodes that were given up.
const REPLACE_INTERVAL: Duration = Duration::from_millis(500);
/// The look at the end takes no longer.
const AUDIT_LIMIT: Duration = Duration::from_secs(800);
/// Replicas agree within this time when nobody writes.
const AGREE_LIMIT: Duration = Duration::from_secs(10);

/// The longest job of a disk during a restore. Without any delay, nothing could interrupt it.
const RESTORE_DELAY: Duration = Duration::from_millis(3);

/// What panicked, in whichever task.
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// What a run came to.
#[derive(Debug)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// What is wrong, if anything is.
    pub verdict: Result<(), String>,
    /// Equal for equal runs.
    pub hash: u64,
    /// How much time passed in it.
    pub elapsed: Duration,
    /// How often operations ended how.
    pub counts: BTreeMap<&'static str, u64>,
    /// How large it was.
    pub scale: Scale,
    /// What happened.
    pub events: Vec<String>,
}

/// Runs a seed, with a mistake in the product if one is wanted. `groups` overrides the seed's number of groups.
pub fn run(seed: u64, mutant: Option<Mutant>, groups: Option<NonZeroU16>) -> Report {
    determinism::seed(seed);
    mutant.into_iter().flat_map(Mutant::switches).for_each(|switch| switch.plant());
    std::panic::set_hook(Box::new(|panic| {
        PANICS.lock().unwrap_or_else(PoisonError::into_inner).push(panic.to_string());
    }));
    let random = SeededRandom::new(seed);
    let scale = Scale::draw(seed, mutant, groups, &random.fork());
    let pace = DiskPace::new(scale.disk_delay_max);
    let (delays, of_disks) = (random.fork(), pace.clone());
    let _one = OneThread::begin(move || of_disks.next(&delays));
    let mut run = Run::new(Cluster::start(seed, scale.clone(), mutant, &random.fork()), seed);
    // This fails if `--log` has taken the product's events.
    let _ = tracing::subscriber::set_global_default(LoggedEvents(run.cluster.oracle.clone()));
    let verdict =
        run.all(&random, pace.clone()).and_then(|()| run.restore(&pace)).and_then(|()| run.jump_clocks());
    let cluster = &run.cluster;
    cluster.note(format_args!("verdict: {verdict:?}"));
    Report {
        seed,
        verdict,
        hash: cluster.trace.hash(),
        elapsed: cluster.elapsed(),
        counts: cluster.oracle.counts(),
        scale,
        events: cluster.trace.last(usize::MAX),
    }
}

struct Run {
    cluster: Cluster,
    invariants: Invariants,
    /// When lost nodes are replaced next. Until all has healed they keep running, if they can.
    replace_due: Option<Duration>,
    /// For saving and restoring, which thus change nothing else of a seed.
    rescue_random: SeededRandom,
    /// The same for crashes while nodes shred.
    erasing_random: SeededRandom,
}

impl Run {
    fn new(cluster: Cluster, seed: u64) -> Run {
        Run {
            cluster,
            invariants: Invariants::default(),
            replace_due: None,
            rescue_random: SeededRandom::new(!seed),
            erasing_random: SeededRandom::new(seed.rotate_left(32)),
        }
    }

    fn all(&mut self, random: &SeededRandom, pace: DiskPace) -> Result<(), String> {
        self.form(&random.fork())?;
        let hardship = self.cluster.scale.features.hardship();
        let mut trouble = Trouble::new(random.fork(), pace, self.cluster.elapsed());
        let end = self.cluster.elapsed() + self.cluster.scale.trouble;
        let mut upgrade = self.cluster.scale.upgrade_after().map(|after| self.cluster.elapsed() + after);
        let mut disaster = (self.cluster.scale.features.rescue == Some(Rescue::Salvage))
            .then(|| end - Duration::from_millis(100 + self.rescue_random.below(5_000)));
        while self.cluster.elapsed() < end {
            trouble.step(&mut self.cluster);
            if disaster.take_if(|at| *at <= self.cluster.elapsed()).is_some() {
                salvage::keep_survivors(&self.cluster, &trouble, &self.rescue_random)?;
            }
            if upgrade.take_if(|at| *at <= self.cluster.elapsed()).is_some() {
                self.cluster.oracle.saw(if trouble.is_calm() { "upgrade" } else { "upgrade during a fault" });
                self.cluster.raise_level(FormatLevel::NEWEST);
            }
            self.step()?;
        }
        trouble.heal(&mut self.cluster);
        let has_silence = matches!(hardship, Some(Hardship::Silence(_)));
        self.replace_due = has_silence.then(|| self.cluster.elapsed());
        self.pass(CALM)?;
        self.cluster.end_clients();
        self.until(RETURN_LIMIT, "no group is in the future", Cluster::is_in_the_present)?;
        if random.chance(2, 3) && trouble.can_spare_a_disk(&self.cluster) {
            self.replace_node(random)?;
        }
        let has_slow_job = self.cluster.scale.features.erasing || self.cluster.scale.features.snapshots;
        let limit = if has_slow_job { END_LIMIT + SLOW_JOB_LIMIT } else { END_LIMIT };
        self.until(limit, "all clients and jobs have ended", Cluster::is_done)
            .map_err(|error| format!("{error}; left are {}", self.cluster.unfinished()))?;
        self.until(LOST_LIMIT, "every machine has a node that takes part", Cluster::is_complete)?;
        erasing::check_disks(&self.cluster)?;
        self.audit()?;
        self.check_final_rows()?;
        esker_checker::check(&self.cluster.oracle.history()).map_err(|error| error.to_string())
    }

    fn check_final_rows(&mut self) -> Result<(), String> {
        let agreed = |cluster: &Cluster| EqualStates::default().all_equal(cluster).is_ok();
        self.until(AGREE_LIMIT, "all machines have applied the same entries", agreed).map_err(|error| {
            let why = EqualStates::default().all_equal(&self.cluster).err();
            why.map_or(error.clone(), |why| format!("{error}: {why}"))
        })?;
        self.invariants.end(&self.cluster)
    }

    fn jump_clocks(&mut self) -> Result<(), String> {
        if !self.cluster.scale.features.last_jump {
            return Ok(());
        }
        self.check_aside("time-server", last_jump::run(self.cluster.steady.clone()))
    }

    fn form(&mut self, random: &SeededRandom) -> Result<(), String> {
        if self.cluster.machines[0].beginning() == Beginning::Alone {
            // Nothing happens while it listens for an existing store.
            self.until(FORM_LIMIT, "the first node founds a store", |cluster| {
                cluster.plan.watch.store().is_some()
            })?;
        }
        for pause in forming::pauses(random) {
            self.pass(pause)?;
            forming::strike(&mut self.cluster, random);
        }
        self.until(FORM_LIMIT, "all nodes have joined", Cluster::is_complete)?;
        let copies = self.cluster.machines.len().min(COPIES);
        self.until(FORM_LIMIT, "replicas and votes are spread", |cluster| cluster.has_copies(copies))?;
        self.cluster.open();
        self.cluster.raise_level(self.cluster.scale.first_level);
        self.until(FORM_LIMIT, "all gateways are ready", Cluster::is_ready)
    }

    /// Follows "Replace a node" in `docs/operations.md`. The others are running, so the machine keeps its flags.
    fn replace_node(&mut self, random: &SeededRandom) -> Result<(), String> {
        let at = if random.chance(2, 3) { 0 } else { below(random, self.cluster.machines.len()) };
        let machine = self.cluster.machines[at].clone();
        let (old, flags) = (machine.node(), machine.beginning());
        self.cluster.note(format_args!("--- {} is replaced, with {flags:?}", machine.name));
        self.cluster.crash(at, world::End::Wipe);
        if random.chance(1, 4) {
            self.cluster.join();
            self.cluster.order(AdminRequest::Replace(old, None, DataLoss::Refused));
            self.until(LOST_LIMIT, "the old node is given up", |cluster| !cluster.takes_part(old))?;
            self.cluster.oracle.saw("node replaced at another address");
        }
        self.cluster.oracle.saw(if flags == Beginning::Alone {
            "first node replaced"
        } else {
            "node replaced"
        });
        machine.set_beginning(flags);
        self.cluster.restart(at);
        Ok(())
    }

    /// Makes a new cluster of what was saved, if anything was, and runs it under the same invariants.
    fn restore(&self, pace: &DiskPace) -> Result<(), String> {
        let (original, random) = (&self.cluster, &self.rescue_random);
        let Some(rescue) = original.scale.features.rescue else { return Ok(()) };
        if rescue == Rescue::Salvage {
            // A real thread reads the rows, and time stands still until it ends. The repository does not depend on its speed.
            pace.set(Duration::ZERO);
            salvage::run(original)?;
            determinism::seed(random.u64());
        }
        pace.set(RESTORE_DELAY);
        let mut run = Run::new(original.successor(random), random.u64());
        restore::run(&original.plan.vault, &run.cluster, random)?;
        run.until(FORM_LIMIT, "all nodes run", Cluster::is_complete)
            .and_then(|()| run.check_aside("gateway", judge::run(run.cluster.steady.clone())))
            .and_then(|()| run.check_final_rows())
            .map_err(|wrong| format!("in the restored store, {wrong}"))?;
        if original.plan.vault.covers_anything() {
            original.oracle.saw(if rescue == Rescue::Backup {
                "backup restored"
            } else {
                "salvage restored"
            });
        }
        if run.cluster.oracle.counts().contains_key("delta restored") {
            original.oracle.saw("delta restored");
        }
        if run.cluster.oracle.counts().contains_key("version expired") {
            original.oracle.saw("restored version expired once resumed");
        }
        Ok(())
    }

    fn step(&mut self) -> Result<(), String> {
        self.cluster.step()?;
        erasing::interrupt(&mut self.cluster, &self.erasing_random);
        if self.replace_due.is_some_and(|due| due <= self.cluster.elapsed()) {
            self.replace_due = Some(self.cluster.elapsed() + REPLACE_INTERVAL);
            self.cluster.replace_lost();
        }
        if let Some(panic) = PANICS.lock().unwrap_or_else(PoisonError::into_inner).first() {
            return Err(format!("a panic: {panic}"));
        }
        self.invariants.step(&self.cluster)
    }

    fn pass(&mut self, time: Duration) -> Result<(), String> {
        let end = self.cluster.elapsed() + time;
        while self.cluster.elapsed() < end {
            self.step()?;
        }
        Ok(())
    }

    fn until(&mut self, limit: Duration, what: &str, holds: impl Fn(&Cluster) -> bool) -> Result<(), String> {
        let end = self.cluster.elapsed() + limit;
        while !holds(&self.cluster) {
            if self.cluster.elapsed() >= end {
                return Err(format!("it did not come to be within {} s that {what}", limit.as_secs()));
            }
            self.pass(Duration::from_millis(100))?;
        }
        Ok(())
    }

    /// Looks at the cluster from a machine of its own.
    fn audit(&mut self) -> Result<(), String> {
        let (gateway, oracle) = (self.cluster.steady.clone(), self.cluster.oracle.clone());
        let (scale, time) = (self.cluster.scale.clone(), self.cluster.time.clone());
        let (watch, source) = (self.cluster.plan.watch.clone(), self.cluster.plan.source.clone());
        self.check_aside("auditor", async move {
            let reach = reach(&gateway).map_err(liveness::text)?;
            let end = End {
                oracle: &oracle,
                operator: &Operator::new(gateway.clone()),
                scale: &scale,
                time: &time,
                watch: &watch,
                source: &source,
                feeds: &gateway.plan.feeds,
                deliveries: &gateway.plan.deliveries,
            };
            liveness::check(&reach, &end).await
        })
    }

    /// Runs a check on a machine of its own, and waits for its verdict.
    fn check_aside(
        &mut self,
        name: &str,
        check: impl Future<Output = Result<(), String>> + 'static,
    ) -> Result<(), String> {
        let verdict = Rc::new(RefCell::new(None));
        let (place, check) = (verdict.clone(), Box::pin(check));
        self.cluster.aside(name, async move {
            let result = check.await;
            *place.borrow_mut() = Some(result);
            std::future::pending().await
        });
        let end = self.cluster.elapsed() + AUDIT_LIMIT;
        while verdict.borrow().is_none() {
            if self.cluster.elapsed() >= end {
                return Err(format!("the look at the end took longer than {} s", AUDIT_LIMIT.as_secs()));
            }
            self.step()?;
        }
        let found = verdict.borrow_mut().take();
        found.unwrap_or(Ok(()))
    }
}
