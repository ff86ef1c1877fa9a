//! Keeps this process's view of the cluster up to date.

use crate::topology::{self, Topology};
use crate::view::ClusterView;
use esker_rpc::{Metadata, MetadataError};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

/// How often to read the topology, and how long to wait for it.
#[derive(Clone, Copy, Debug)]
pub struct TopologyWatchOptions {
    /// How often the topology is read when nobody asks for a refresh.
    pub interval: Duration,
    /// How long one read may take.
    pub ask_deadline: Duration,
    /// How long callers wait for a view.
    pub wait: Duration,
}

impl Default for TopologyWatchOptions {
    /// Every second, with five seconds for a read and for a wait.
    fn default() -> TopologyWatchOptions {
        let five = Duration::from_secs(5);
        TopologyWatchOptions { interval: Duration::from_secs(1), ask_deadline: five, wait: five }
    }
}

/// How long to wait after a failed read while somebody waits for a refresh.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Why a caller got no view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ViewError {
    /// The topology could not be read in time.
    #[error("could not read the topology in time")]
    TimedOut,
    /// The watcher has stopped.
    #[error("the process is stopping")]
    Stopped,
}

/// The number of a refresh. It is done once a read has succeeded that began after it was requested.
type Ticket = u64;

/// Reads the topology from the directory group and shares it with the whole process.
pub struct TopologyWatcher {
    metadata: Arc<dyn Metadata>,
    options: TopologyWatchOptions,
    views: watch::Sender<Option<Arc<ClusterView>>>,
    requested: watch::Receiver<Ticket>,
    done: watch::Sender<Ticket>,
    /// When the last successful read ended.
    read_at: watch::Sender<Option<Instant>>,
}

/// The process's view of the cluster. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ViewHandle {
    views: watch::Receiver<Option<Arc<ClusterView>>>,
    requested: Arc<watch::Sender<Ticket>>,
    done: watch::Receiver<Ticket>,
    read_at: watch::Receiver<Option<Instant>>,
    wait: Duration,
}

impl TopologyWatcher {
    /// A watcher, to be [run](Self::run), and a handle to what it reads.
    pub fn new(metadata: Arc<dyn Metadata>, options: TopologyWatchOptions) -> (TopologyWatcher, ViewHandle) {
        let (views, views_seen) = watch::channel(None);
        let (request, requested) = watch::channel(0);
        let (done, done_seen) = watch::channel(0);
        let (read_at, read_at_seen) = watch::channel(None);
        let handle = ViewHandle {
            views: views_seen,
            requested: Arc::new(request),
            done: done_seen,
            read_at: read_at_seen,
            wait: options.wait,
        };
        (TopologyWatcher { metadata, options, views, requested, done, read_at }, handle)
    }

    /// Runs until `stop` is cancelled, or until nobody has a handle any more.
    pub async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.follow()).await;
    }

    async fn follow(&mut self) {
        let mut failing = false;
        loop {
            // The read that begins now serves every refresh requested so far.
            let ticket = *self.requested.borrow_and_update();
            match self.read().await {
                Ok(()) => {
                    failing = false;
                    self.read_at.send_replace(Some(Instant::now()));
                    self.done.send_if_modified(|done| std::mem::replace(done, ticket) != ticket);
                }
                // Logged once, not every second: a cluster without a leader has enough to log.
                Err(error) if !failing => {
                    failing = true;
                    tracing::warn!(%error, "can't read the topology; continuing with the last one known");
                }
                Err(_) => {}
            }
            let urgent = *self.done.borrow() != *self.requested.borrow();
            let pause = if urgent { RETRY_PAUSE.min(self.options.interval) } else { self.options.interval };
            let requested = async {
                if urgent {
                    std::future::pending::<()>().await;
                }
                self.requested.changed().await
            };
            // An error means that no handle is left.
            if let Ok(Err(_)) = timeout(pause, requested).await {
                return;
            }
        }
    }

    async fn read(&self) -> Result<(), MetadataError> {
        let latest = self.views.borrow().clone();
        let known = latest.as_ref().map(|view| view.version());
        let read = topology::read(&*self.metadata, latest.as_deref());
        let answer = timeout(self.options.ask_deadline, read)
            .await
            .unwrap_or_else(|_| Err(MetadataError::Unavailable("no answer in time".to_owned())))?;
        let view = match answer {
            // A view is never replaced by an older one.
            Some(view) => Some(view).filter(|view| Some(view.version()) > known),
            // The cluster has no node yet, which is a view too.
            None if known.is_none() => Some(ClusterView::new(Topology::default())),
            None => None,
        };
        if let Some(view) = view {
            let _ = self.views.send_replace(Some(Arc::new(view)));
        }
        Ok(())
    }
}

impl ViewHandle {
    /// A handle of a view that never changes, for tools and tests.
    pub fn fixed(view: ClusterView) -> ViewHandle {
        let (_, views) = watch::channel(Some(Arc::new(view)));
        let (requested, _) = watch::channel(0);
        let (_, done) = watch::channel(Ticket::MAX);
        let (_, read_at) = watch::channel(None);
        ViewHandle { views, requested: Arc::new(requested), done, read_at, wait: Duration::ZERO }
    }

    /// The newest view; none if the topology was not read yet.
    pub fn latest(&self) -> Option<Arc<ClusterView>> {
        self.views.borrow().clone()
    }

    /// How long ago the topology was last read, which takes a leader that a majority follows and that this process can
    /// reach; none if it was not read yet.
    pub fn age(&self) -> Option<Duration> {
        self.read_at.borrow().map(|read| read.elapsed())
    }

    /// Receives every new view.
    pub fn subscribe(&self) -> watch::Receiver<Option<Arc<ClusterView>>> {
        self.views.clone()
    }

    /// The newest view that has placement groups. Waits for the first one, for a bounded time.
    pub async fn placed(&self) -> Result<Arc<ClusterView>, ViewError> {
        let mut views = self.views.clone();
        let has_places =
            |view: &Option<Arc<ClusterView>>| view.as_ref().is_some_and(|view| view.group_count().is_some());
        if let Some(view) = self.latest().filter(|view| view.group_count().is_some()) {
            return Ok(view);
        }
        let found = timeout(self.wait, views.wait_for(has_places)).await.map_err(|_| ViewError::TimedOut)?;
        found.map_err(|_| ViewError::Stopped)?.clone().ok_or(ViewError::TimedOut)
    }

    /// The view as of a linearizable read that begins after this call, so it has every change committed before.
    /// Concurrent calls share a read. Waits for a bounded time.
    pub async fn refresh(&self) -> Result<Arc<ClusterView>, ViewError> {
        let deadline = Instant::now() + self.wait;
        let mut ticket = 0;
        self.requested.send_modify(|requested| {
            *requested += 1;
            ticket = *requested;
        });
        let mut done = self.done.clone();
        match timeout_at(deadline, done.wait_for(|done| *done >= ticket)).await {
            Ok(Ok(_)) => self.latest().ok_or(ViewError::TimedOut),
            Ok(Err(_)) => Err(ViewError::Stopped),
            Err(_) => Err(ViewError::TimedOut),
        }
    }
}
