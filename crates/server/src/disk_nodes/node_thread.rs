//! The life of one disk's node, on a thread and a runtime of its own.
//!
//! Stopping the runtime ends all of the node's tasks, and only this thread waits for the disk while the node's files close.

use super::local_node::{LocalNode, Serving};
use super::machine::{Machine, Occasion};
use super::siblings::SiblingDial;
use super::watchdog::{Calls, Watchdog, Watched};
use crate::restart::IndexAtStart;
use esker_env::OsDisk;
use esker_kv::Engine;
use esker_node::blob_index;
use esker_node::node_network::Others;
use esker_node::open_stores::{Words, World};
use esker_node::root::{self, Agreement};
use esker_node::settings::{IdleDisks, Settings};
use esker_node::start_error::StartError;
use esker_node::started_node::StartedNode;
use esker_node::stop;
use esker_node::unjoined_node::{Attachment, DiskAttachment, UnjoinedNode};
use esker_storage::{Affiliation, IndexStart};
use esker_types::{ClusterId, NodeId, NodeRole};
use std::cell::RefCell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tracing::Span;
use tracing::span::EnteredSpan;

const PAUSE: Duration = Duration::from_millis(100);
pub(super) const PANICKED: &str = "its node panicked";

thread_local! {
    /// Names the disk in whatever a thread of its node logs.
    static DISK_SPAN: RefCell<Option<EnteredSpan>> = const { RefCell::new(None) };
}

/// What a node tells its supervisor.
pub(super) enum Event {
    /// The disk has just answered.
    Alive,
    Opened(NodeId),
    Started(NodeId, ClusterId),
    Ended(End),
}

/// How a node ended.
pub(super) enum End {
    /// With the process.
    Closed,
    /// Its next start rebuilds its index.
    Rebuild,
    Failed(StartError),
}

/// A node that is about to run.
pub(super) struct NodeThread {
    pub(super) machine: Arc<Machine>,
    pub(super) occasion: Occasion,
    pub(super) settings: Settings,
    pub(super) calls: Arc<Calls>,
    pub(super) cut_off: CancellationToken,
    pub(super) events: mpsc::Sender<Event>,
}

/// What is released only after the node's end was reported, since that may wait for the disk.
#[derive(Default)]
struct Held {
    started: Option<StartedNode>,
    local: Option<Arc<LocalNode>>,
    engine: Option<Weak<dyn Engine>>,
    /// Of a blob index on an index disk.
    external: Option<IndexAtStart>,
}

impl NodeThread {
    /// Starts the node. The thread ends once nothing of the node is left that could touch the disk.
    pub(super) fn spawn(self) -> io::Result<JoinHandle<()>> {
        let span =
            tracing::error_span!(parent: None, "disk", path = %self.settings.data_dirs.system.display());
        std::thread::Builder::new().name("esker-disk".to_owned()).spawn(move || {
            let _entered = span.enter();
            match runtime(span.clone()) {
                Ok(runtime) => self.run(runtime),
                Err(error) => {
                    drop(self.events.blocking_send(Event::Ended(End::Failed(StartError::Runtime(error)))));
                }
            }
        })
    }

    fn run(self, runtime: Runtime) {
        // A handle of its own, so that its count shows whether the log or the segments are still open.
        let world = World {
            disk: Arc::new(Watched { inner: OsDisk, calls: self.calls.clone() }),
            ..self.machine.world.clone()
        };
        let index = IndexAtStart::read(&self.settings);
        let (mut held, cut_off) = (Held::default(), self.cut_off.clone().drop_guard());
        let live = || runtime.block_on(self.cut_off.run_until_cancelled(self.live(&world, &mut held)));
        // The watchdog would go on reporting a sound disk, so a panic must end the node like any other failure.
        let result = catch_unwind(AssertUnwindSafe(live))
            .unwrap_or_else(|_| Some(Err(StartError::Disk(PANICKED.to_owned()))));
        drop(cut_off);
        runtime.shutdown_background();
        let index = held.external.take().filter(IndexAtStart::is_damaged).unwrap_or(index);
        let end = result.map(|result| match result {
            Ok(()) => End::Closed,
            Err(error) if index.is_restart_due(&error) => End::Rebuild,
            Err(error) => End::Failed(index.explain(error)),
        });
        if let Some(end) = end {
            // The supervisor may have given up on the disk already.
            let _ = self.events.blocking_send(Event::Ended(end));
        }
        held.release();
        wait_until(|| Arc::strong_count(&world.disk) == 1);
    }

    async fn live(&self, world: &World, held: &mut Held) -> Result<(), StartError> {
        let closing = &self.machine.closing;
        let Some(started) = closing.run_until_cancelled(self.start(world, held)).await else {
            return Ok(());
        };
        started?;
        if let Some(started) = &held.started {
            let node = &started.node;
            let mut ends = node.ends();
            tokio::select! {
                error = stop::failure(&mut ends) => return Err(error),
                () = node.rebuild_due() => return Err(StartError::Rebuild),
                _ = futures::future::join(self.share_root_keys(started, world), std::future::pending::<()>()) => {}
                () = closing.cancelled() => node.stop_background().await,
            }
        }
        match held.started.take() {
            Some(started) => started.node.close().await,
            None => Ok(()),
        }
    }

    async fn start(&self, world: &World, held: &mut Held) -> Result<(), StartError> {
        let NodeThread { machine, occasion, settings, cut_off, events, .. } = self;
        let attachment = Attachment::Disk(DiskAttachment {
            credentials: machine.credentials.clone(),
            switchboard: machine.switchboard.clone(),
            cut_off: cut_off.clone(),
            disks: machine.disks.clone(),
        });
        let mut unjoined_node =
            UnjoinedNode::open(settings, world, attachment, machine.waiting.clone()).await?;
        let id = unjoined_node.dir.node();
        held.external = blob_index::external(settings, id).map(|store| IndexAtStart::of(settings, store));
        // After a rebuild, data disks are still using their folders.
        if !settings.cluster.roles.has(NodeRole::Storage) && *occasion != Occasion::Rebuild {
            let swept =
                blob_index::sweep(&*world.disk, unjoined_node.dir.path(), |node| machine.has_left(node, id));
            swept.map_err(|error| StartError::Disk(error.to_string()))?;
        }
        let _ = events.send(Event::Opened(id)).await;
        self.start_watchdog(world).map_err(StartError::Runtime)?;
        unjoined_node.dial = Arc::new(SiblingDial {
            nodes: machine.nodes.clone(),
            switchboard: machine.switchboard.clone(),
            others: Others(unjoined_node.network.clone()),
            cut_off: cut_off.clone(),
        });
        let local = held.local.insert(Arc::new(LocalNode {
            id,
            runtime: Handle::current(),
            cut_off: cut_off.clone(),
            storage: unjoined_node.storage.clone(),
            silent: false.into(),
            stalled: false.into(),
            serving: OnceLock::new(),
        }));
        machine.nodes.add(local.clone());

        let (given, dir) = (settings.root_keys.as_ref(), &settings.data_dirs.system);
        let is_new = unjoined_node.dir.affiliation() == Affiliation::Empty;
        if *occasion != Occasion::FirstStart && (is_new || machine.has_missed_root_keys(dir)) {
            root::note_as_given(given, &*world.disk, dir, &*world.random).map_err(root::RootError::from)?;
        }
        if *occasion != Occasion::Rebuild {
            unjoined_node.check_join(&machine.settings.cluster.beginning).await?;
        }
        let settled = unjoined_node.settle(settings, world).await?;
        let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
        let started = StartedNode::start(unjoined_node, &settled, settings, world, &words, &machine.new_keys);
        let started = held.started.insert(started.await?);
        held.engine = started.node.engine.as_ref().map(Arc::downgrade);
        local.serving.get_or_init(|| Serving {
            cluster: settled.cluster,
            probe: started.probe(&machine.leaving),
            control: started.node.control(),
            clock: started.node.access().clock.clone(),
            damage: started.node.damage.clone(),
            keys: started.keys.clone(),
        });
        let _ = events.send(Event::Started(id, settled.cluster)).await;
        Ok(())
    }

    fn start_watchdog(&self, world: &World) -> io::Result<()> {
        let (disk, dir) = (world.disk.clone(), self.settings.data_dirs.system.clone());
        let (known, events, calls) =
            (self.machine.known.subscribe(), self.events.clone(), self.calls.clone());
        let idle = self.machine.settings.disks.as_ref().map_or(IdleDisks::Probed, |disks| disks.idle);
        let report = move |round: Result<(), String>| {
            let failed = |why| Event::Ended(End::Failed(StartError::Disk(why)));
            events.blocking_send(round.map_or_else(failed, |()| Event::Alive)).is_ok()
        };
        let thread = std::thread::Builder::new().name("disk-watchdog".to_owned());
        thread.spawn(move || Watchdog::new(disk, calls, idle, dir, known).run(report)).map(drop)
    }

    /// Keeps root keys that are in force in every disk's file, which may be the only place where their owner can read them.
    async fn share_root_keys(&self, started: &StartedNode, world: &World) -> Option<()> {
        if self.settings.root_keys.is_some() || self.settings.cluster.endpoint.is_some() {
            return None;
        }
        let StartedNode { node, keys } = started;
        let agreement = keys.agreement.clone()?.wait_for(Option::is_some).await.ok()?.clone()?;
        let mut in_file = keys.own.as_ref().map(|own| own.keys.clone());
        if agreement == Agreement::Own {
            self.machine.kept_keys.send_modify(|kept| kept.extend(in_file.clone()));
        }
        let mut offers = self.machine.kept_keys.subscribe();
        loop {
            // Before the row is read, since a sibling offers its keys after it has written them there.
            let offered = offers.borrow_and_update().clone();
            let Ok(lasting) = node.root_keys().lasting().await else {
                tokio::time::sleep(PAUSE).await;
                continue;
            };
            if !in_file.as_ref().is_some_and(|keys| lasting.contains(keys))
                && let Some(keys) = offered.into_iter().find(|keys| lasting.contains(keys))
            {
                let (world, dir, copy) =
                    (world.clone(), self.settings.data_dirs.system.clone(), keys.clone());
                let keep = move || root::keep_copy(&*world.disk, &dir, &copy, &*world.random);
                match tokio::task::spawn_blocking(keep).await.ok()? {
                    Ok(()) => in_file = Some(keys),
                    Err(error) => tracing::warn!(%error, "can't keep a copy of the root keys"),
                }
            }
            offers.changed().await.ok()?;
        }
    }
}

impl Held {
    /// Closes the node's files here, and not on the thread of a caller that happens to let go last.
    fn release(self) {
        let Held { started, local, engine, .. } = self;
        drop(started);
        if let Some(local) = local {
            let is_probed =
                || local.serving.get().is_some_and(|serving| Arc::strong_count(&serving.probe) > 1);
            wait_until(|| Arc::strong_count(&local) == 1 && !is_probed());
        }
        wait_until(|| engine.as_ref().is_none_or(|engine| engine.strong_count() == 0));
    }
}

fn wait_until(is_done: impl Fn() -> bool) {
    while !is_done() {
        std::thread::park_timeout(PAUSE);
    }
}

fn runtime(span: Span) -> io::Result<Runtime> {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    tokio::runtime::Builder::new_multi_thread()
        // Enough for the leader, which answers the whole gateway's queries.
        .worker_threads(processors.clamp(2, 4))
        .thread_name("esker-disk")
        .on_thread_start(move || DISK_SPAN.set(Some(span.clone().entered())))
        .on_thread_stop(|| DISK_SPAN.set(None))
        .enable_all()
        .build()
}
