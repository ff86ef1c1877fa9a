//! What a node does in the background for its own data: it acknowledges moves of placement groups, copies what it is to
//! have, deletes what it no longer keeps, repairs what is late or damaged, compares itself with its peers, and
//! codes blobs.
//!
//! Every task reads what is left to do from the topology, from rows or from disk. So each may stop at any point and run
//! twice, and none knows of the others, with one exception (`moves`). Work that one node does for the whole cluster is
//! in the crate `jobs`.

mod audit;
mod bases;
mod coding;
mod counters;
mod damage_repair;
mod deletions;
mod fences;
mod fetch;
mod liveness;
mod misplaced;
mod moves;
mod orphans;
mod passes;
mod placement_tasks;
mod pull;
mod repair;
mod report;
mod settings;
mod shard_repair;
mod status;
mod strays;
mod surplus;
mod targets;
mod task_context;
mod unreadable;
mod worker;
mod yielding;

pub use deletions::settle_deletions;
pub use liveness::{Liveness, NodeLiveness, under_replicated_groups, unwritable_groups};
pub use settings::BackgroundSettings;
pub use status::BackgroundStatus;
pub use strays::{Stray, StraySearch, false_dates_from, is_overdue};
pub use unreadable::report_unreadable;

use crate::damage::Damage;
use crate::nodes::StorageNodes;
use crate::planning::pending_moves;
use crate::stripe::StripeRows;
use crate::telemetry::{self, Snapshot};
use crate::topology_watch::ViewHandle;
use counters::Counters;
use esker_env::{Load, RateLimit};
use esker_rpc::transport::Priority;
use esker_rpc::{Proposer, StripeWorker};
use esker_types::{NodeId, PlacementGroup};
use passes::Bookmark;
use report::Report;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use task_context::TaskContext;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use worker::{RunningChanges, WorkerService};
use yielding::Yielding;

/// What the background work needs.
pub struct BackgroundComponents {
    /// The metadata layer.
    pub proposer: Proposer,
    /// The topology.
    pub views: ViewHandle,
    /// All storage nodes. If one of them is in this process, its data is looked after.
    pub nodes: Arc<StorageNodes>,
    /// Replicas that were found damaged or missing.
    pub damage: mpsc::Receiver<Damage>,
    /// Coding yields to it.
    pub load: Load,
    /// Whether this node votes in group 0 now, and so may have to decide about the others at any moment.
    pub is_voter: Box<dyn Fn() -> bool + Send + Sync>,
}

impl fmt::Debug for BackgroundComponents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BackgroundComponents").finish_non_exhaustive()
    }
}

/// The background work of a process while it runs.
pub struct Background {
    own: Option<NodeId>,
    /// Gone once the tasks have stopped, and without the storage role.
    context: std::sync::Weak<TaskContext>,
    views: ViewHandle,
    liveness: Arc<Liveness>,
    counters: Arc<Counters>,
    owns_gauges: watch::Sender<bool>,
    tasks: TaskTracker,
}

impl fmt::Debug for Background {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Background").field("own", &self.own).finish_non_exhaustive()
    }
}

impl Background {
    /// Starts all tasks on the current runtime. They run until `stop` is cancelled.
    pub fn start(
        components: BackgroundComponents,
        settings: BackgroundSettings,
        stop: &CancellationToken,
    ) -> Background {
        let BackgroundComponents { proposer, views, nodes, damage, load, is_voter } = components;
        let mut background = Background {
            context: std::sync::Weak::new(),
            own: nodes.own().map(|own| own.node),
            views: views.clone(),
            liveness: Arc::default(),
            counters: Arc::default(),
            owns_gauges: watch::Sender::new(settings.owns_gauges),
            tasks: TaskTracker::new(),
        };
        let interval = settings.ping_interval;
        if let Some(own) = nodes.own().cloned() {
            let context = Arc::new(TaskContext {
                node: own.node,
                local: own.storage,
                losses: own.losses,
                nodes: Arc::clone(&nodes),
                views: views.clone(),
                liveness: background.liveness(),
                rows: StripeRows::new(proposer.clone()),
                proposer,
                rate_limit: RateLimit::new(settings.move_bytes_per_second.get()),
                coding_limit: RateLimit::new(settings.move_bytes_per_second.get()),
                yielding: Yielding::new(load),
                stripe_memory: Semaphore::new(worker::MEMORY_BYTES),
                running_changes: RunningChanges::default(),
                coding_bookmark: Bookmark::default(),
                surplus_bookmark: Bookmark::default(),
                report: Report::default(),
                counters: Arc::clone(&background.counters),
                settings,
            });
            background.context = Arc::downgrade(&context);
            background.spawn_own(stop, &context, damage);
            let worker: Arc<dyn StripeWorker> = Arc::new(WorkerService { context, stop: stop.clone() });
            own.worker.fill(&worker);
            // The slot does not keep the worker alive.
            background.spawn(stop, async move {
                let _worker = worker;
                std::future::pending::<()>().await;
            });
        }
        let (observed, liveness) = (views.clone(), background.liveness());
        let owns = background.owns_gauges.subscribe();
        background.spawn(stop, async move { update_gauges(&observed, &liveness, owns, interval).await });
        let liveness = background.liveness();
        background.spawn(stop, async move { liveness.run(&views, &nodes, interval, &is_voter).await });
        background.tasks.close();
        background
    }

    /// Starts the tasks that look after this node's own data.
    fn spawn_own(
        &self,
        stop: &CancellationToken,
        context: &Arc<TaskContext>,
        damage: mpsc::Receiver<Damage>,
    ) {
        let [
            deletions,
            fences,
            moves,
            repair,
            damage_repair,
            audit,
            bases,
            orphans,
            unreadable,
            coding,
            surplus,
            report,
        ] = std::array::from_fn(|_| context.clone());
        self.spawn(stop, async move { deletions::run(&deletions).await });
        self.spawn(stop, async move { fences::run(&fences).await });
        self.spawn(stop, async move { moves::run(&moves).await });
        self.spawn(stop, async move { repair::run(&repair).await });
        self.spawn(stop, async move { damage_repair::run(&damage_repair, damage).await });
        self.spawn(stop, async move { audit::run(&audit).await });
        self.spawn(stop, async move { bases::scrub(&bases).await });
        self.spawn(stop, async move { orphans::run(&orphans).await });
        self.spawn(stop, async move { unreadable::run(&unreadable).await });
        self.spawn(stop, async move { coding::run(&coding).await });
        self.spawn(stop, async move { surplus::run(&surplus).await });
        self.spawn(stop, async move { report::run(&report).await });
    }

    fn spawn(&self, stop: &CancellationToken, task: impl Future<Output = ()> + Send + 'static) {
        let stop = stop.clone();
        self.tasks.spawn(async move {
            let _ = stop.run_until_cancelled(Priority::Background.scope(task)).await;
        });
    }

    /// Says whether the gauges of the cluster show this node's view of it. A process has one set of them, which the nodes of
    /// its disks would otherwise overwrite in turn.
    pub fn set_owns_gauges(&self, owns: bool) {
        self.owns_gauges.send_replace(owns);
    }

    /// Waits for the worker's running changes, and for this node's uncommitted data: uploads that began before a time, and shards from
    /// before the search. Returns a stray if some of it is overdue. Carries out deferred deletions, and deletes the orphans that it meets.
    ///
    /// # Errors
    /// The index or the store failed, or the node has no store or is stopping.
    pub async fn find_stray(
        &self,
        before: esker_types::Timestamp,
        resume: Option<StraySearch>,
    ) -> Result<Option<Stray>, crate::Interrupted> {
        let stopped = || esker_rpc::StorageError::Unavailable("it is stopping".to_owned());
        self.context.upgrade().ok_or_else(stopped)?.find_stray(before, resume).await
    }

    /// Waits until all tasks have stopped.
    pub async fn stopped(&self) {
        self.tasks.wait().await;
    }

    /// Which storage nodes answer this process.
    pub fn liveness(&self) -> Arc<Liveness> {
        Arc::clone(&self.liveness)
    }

    /// What is going on, and what was done since the process started.
    pub fn status(&self) -> BackgroundStatus {
        let view = self.views.latest();
        let counters = &self.counters;
        let liveness = |node| self.liveness.of(node);
        BackgroundStatus {
            groups_waiting: view.as_ref().map_or(0, |view| pending_moves(view, &liveness)),
            pulled_blobs: counters.pulled_blobs.get(),
            pulled_bytes: counters.pulled_bytes.get(),
            unreadable_blobs: counters.unreadable.get(),
            repairs_done: counters.repairs_done.get(),
            repairs_pending: counters.repairs_pending.get(),
            damage_repaired: counters.damage_repaired.get(),
            damage_pending: counters.damage_pending.get(),
            orphans_deleted: counters.orphans_deleted.get(),
            strays_deleted: counters.strays_deleted.get(),
            audits: counters.audits.get(),
            nodes: self.liveness.all(),
        }
    }
}

/// Updates the gauges that show the cluster, until it is dropped. A task of its own, because the others wait for nodes.
async fn update_gauges(
    views: &ViewHandle,
    liveness: &Liveness,
    mut owns: watch::Receiver<bool>,
    interval: Duration,
) {
    let (started, mut waiting) = (Instant::now(), 0);
    for round in 0_usize.. {
        let was_owner = *owns.borrow();
        if owns.wait_for(|owns| *owns).await.is_err() {
            return;
        }
        let view = views.latest();
        // It takes a whole plan, so the more placement groups there are, the less often it is renewed.
        let rounds =
            view.as_ref().map_or(0, |view| view.placements().len()) / usize::from(PlacementGroup::BASE);
        if !was_owner || round.is_multiple_of(rounds.max(1)) {
            waiting = view.as_ref().map_or(0, |view| pending_moves(view, &|node| liveness.of(node)));
        }
        // A metadata layer that never answered has been silent since this process started.
        let metadata_silent_for = views.age().unwrap_or_else(|| started.elapsed());
        let nodes = &liveness.all();
        telemetry::update(&Snapshot { view: view.as_deref(), nodes, waiting, metadata_silent_for });
        tokio::time::sleep(interval).await;
    }
}
