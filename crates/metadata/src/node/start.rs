//! Starts and stops a metadata node.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use esker_kv::{Engine, KvError};
use esker_rpc::grpc::RemoteMetadata;
use esker_rpc::transport::{Guard, Network, Plane, serve};
use esker_types::GroupId;
use futures::future::{BoxFuture, join_all};
use openraft::ConfigError;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::clocks::{GroupTime, Samples};
use crate::log::{LogStore, Retention};
use crate::machine::StateMachine;
use crate::membership;
use crate::network::{NetworkFactory, Peers, RaftService, Registry, stand_when_whole};
use crate::node::admission::Admission;
use crate::node::group::SharedParts;
use crate::node::host::Host;
use crate::node::runtime::OwnRuntime;
use crate::node::{
    Components, Formation, Group, HistoryError, MetadataHandle, RaftPlane, Remedy, Settings, config, failure,
    purge, rebuild,
};
use crate::types::{ENTRY_BYTES_MAX, Peer, Raft, TypeConfig};

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings contradict themselves.
    #[error("invalid Raft settings: {0}")]
    Settings(#[from] Box<ConfigError>),
    /// The log can't hold the longest command.
    #[error(
        "the log takes entries of {bytes_max} bytes, and commands need {needed}: its segments are too small"
    )]
    SmallLog {
        /// What the log takes.
        bytes_max: u64,
        /// What it must take.
        needed: u64,
    },
    /// The runtime's threads can't be started.
    #[error("can't start the Raft runtime: {0}")]
    Runtime(io::Error),
    /// The log or the rows of a group are gone, or are of another time.
    #[error("group {group} can't start: {source}. {remedy}")]
    History {
        /// The group's number.
        group: u16,
        /// What is wrong.
        source: HistoryError,
        /// What to do.
        remedy: Remedy,
    },
    /// The rows, or the log, of a group can't be read.
    #[error("group {group}: {what}")]
    Group {
        /// The group's number.
        group: u16,
        /// Why.
        what: String,
    },
}

impl StartError {
    pub(super) fn group(group: GroupId, error: impl std::fmt::Display) -> StartError {
        StartError::Group { group: group.0, what: error.to_string() }
    }
}

/// A running node. Dropping it stops it at once, as a crash would; [`shutdown`](Self::shutdown) is the polite way.
#[derive(Debug)]
pub struct MetadataNode {
    runtime: OwnRuntime,
    groups: Registry,
    handle: MetadataHandle,
    stop: CancellationToken,
    engine: Arc<dyn Engine>,
}

impl MetadataNode {
    /// Opens the groups and starts to take part in them.
    ///
    /// Boxed, so that Raft is compiled once, here, and not again with every crate that starts a node.
    ///
    /// # Errors
    /// See [`StartError`]. Nothing keeps running then.
    pub fn start(
        components: Components,
        settings: Settings,
    ) -> BoxFuture<'static, Result<MetadataNode, StartError>> {
        Box::pin(Self::open(components, settings))
    }

    async fn open(components: Components, settings: Settings) -> Result<MetadataNode, StartError> {
        let (bytes_max, needed) = (components.wal.payload_bytes_max(), ENTRY_BYTES_MAX);
        if bytes_max < needed {
            return Err(StartError::SmallLog { bytes_max, needed });
        }
        let runtime = OwnRuntime::of(settings.runtime).map_err(StartError::Runtime)?;
        let on = runtime.handle();
        let engine = Arc::clone(&components.engine);
        match start_groups(&on, components, settings).await {
            Ok(Started { groups, handle, stop }) => {
                Ok(MetadataNode { runtime, groups, handle, stop, engine })
            }
            Err(error) => {
                runtime.end().await;
                Err(error)
            }
        }
    }

    /// What the other roles use.
    pub fn handle(&self) -> &MetadataHandle {
        &self.handle
    }

    /// Hands leadership over, stops taking part, syncs the rows, and ends the runtime. Proposals under way end without an outcome.
    ///
    /// # Errors
    /// The rows could not be synced; the log still has what they miss.
    pub async fn shutdown(mut self) -> Result<(), KvError> {
        join_all(self.groups.all().iter().map(|group| group.hand_over())).await;
        self.stop.cancel();
        for group in self.groups.all() {
            // The error would say that it has stopped.
            let _ = group.raft().shutdown().await;
        }
        let groups = self.groups.clone();
        // The last handle to the log may go with them, and wait for its disk.
        let _ = esker_env::spawn_blocking(move || groups.clear()).await;
        std::mem::take(&mut self.runtime).end().await;
        let engine = Arc::clone(&self.engine);
        // The last handles to the log and the engine go with this value.
        let synced = esker_env::spawn_blocking(move || engine.sync()).await;
        synced.unwrap_or_else(|_| Err(KvError::Closed { doing: "sync".into() }))
    }
}

#[cfg(test)]
impl MetadataNode {
    /// Stops at once, as a crash would, but returns only when nothing of the node runs any more.
    pub(crate) async fn kill(mut self) {
        self.stop.cancel();
        self.groups.clear();
        std::mem::take(&mut self.runtime).end().await;
    }
}

impl Drop for MetadataNode {
    fn drop(&mut self) {
        self.stop.cancel();
        self.groups.clear();
    }
}

struct Started {
    groups: Registry,
    handle: MetadataHandle,
    stop: CancellationToken,
}

async fn start_groups(
    runtime: &Handle,
    components: Components,
    settings: Settings,
) -> Result<Started, StartError> {
    let on = runtime.clone();
    let task = runtime.spawn(async move {
        let stop = CancellationToken::new();
        let groups = Registry::default();
        let Components { wal, engine, clock, peers } = components;
        let (members, known_members) = watch::channel(Vec::new());
        let others =
            peers.as_ref().map(|plane| Arc::new(RemoteMetadata::new(plane.network.clone(), known_members)));
        let network = peers.map(|plane| listen(plane, &on, groups.clone(), stop.clone()));
        let peers = Peers::new(network);
        let (failure, failed) = watch::channel(None);
        let handle =
            MetadataHandle::new(groups.clone(), peers.clone(), Arc::clone(&clock), failed, others.clone());
        let admission = Admission::new(&settings);
        let samples = Arc::new(Samples::default());
        let conditions = Arc::default();
        let parts =
            SharedParts { settings: Arc::new(settings), wal, clock, peers, samples, conditions, admission };
        let directory = start_group(GroupId::DIRECTORY, engine, parts).await?;
        follow(&directory, &directory, failure.clone());
        groups.insert(Arc::clone(&directory));
        let host = Host { groups: groups.clone(), failure, others, members };
        let started = host.start(&directory, stop.clone()).await;
        if started.is_err() {
            stop.cancel();
            groups.clear();
        }
        started?;
        Ok(Started { groups, handle, stop })
    });
    task.await.unwrap_or_else(|error| Err(StartError::Runtime(io::Error::other(error))))
}

/// Starts the tasks that look after a replica. They end with it.
pub(super) fn follow(group: &Arc<Group>, directory: &Arc<Group>, failure: watch::Sender<Option<String>>) {
    tokio::spawn(failure::follow(Arc::clone(group), failure));
    if group.settings().engine_is_new {
        tokio::spawn(stand_when_whole(Arc::downgrade(group)));
    }
    let interval = group.settings().membership_interval;
    tokio::spawn(membership::keep(Arc::downgrade(group), Arc::downgrade(directory), interval));
}

/// Opens a replica, and starts Raft on it.
pub(super) async fn start_group(
    id: GroupId,
    engine: Arc<dyn Engine>,
    parts: SharedParts,
) -> Result<Arc<Group>, StartError> {
    let broken = |error: &dyn std::fmt::Display| StartError::group(id, error);
    let own = parts.settings.node;
    let found = esker_env::spawn_blocking(move || rebuild::open_rows(engine, id, own)).await;
    let found = found.map_err(|error| broken(&error))??;
    let rows = Arc::clone(&found.rows);
    let settings = Arc::clone(&parts.settings);
    let (clock, samples) = (Arc::clone(&parts.clock), Arc::clone(&parts.samples));
    let time = Arc::new(GroupTime::new(own, clock, samples, Arc::clone(&rows)));
    let retention = Arc::new(Retention::new(settings.entries_kept, settings.catch_up_idle_max));
    let network = NetworkFactory {
        peers: parts.peers.clone(),
        group: id,
        node: settings.node,
        rows: Arc::clone(&rows),
        time: Arc::clone(&time),
        conditions: Arc::clone(&parts.conditions),
        followers: Arc::default(),
        learner_interval: settings.election_timeout_min.min(settings.heartbeat_interval * 4),
        retention: Arc::clone(&retention),
    };
    let followers = Arc::clone(&network.followers);
    let mut log = LogStore::new(Arc::clone(&parts.wal), id);
    let mut machine = StateMachine::new(Arc::clone(&rows));
    let busy = Arc::clone(&machine.busy);
    rebuild::settle(&found, &settings, &parts.peers, &mut log, &mut machine).await?;
    let raft = Raft::new(settings.node.0, config::config(&settings, id)?, network, log, machine).await;
    let raft = raft.map_err(|error| broken(&error))?;
    let formed = raft.is_initialized().await.map_err(|error| broken(&error))?;
    if formed {
        elect_if_alone(&raft, settings.node.0).await.map_err(|error| broken(&error))?;
    } else if settings.formation == Formation::Alone {
        let alone = BTreeMap::from([(settings.node.0, Peer { address: settings.address.clone() })]);
        raft.initialize(alone).await.map_err(|error| broken(&error))?;
    }
    let group = Group::new(id, raft, rows, time, followers, busy, parts);
    purge::start(&group, retention);
    Ok(group)
}

/// An only voter needs nobody's consent, so it need not wait for its election timer.
async fn elect_if_alone(raft: &Raft, node: u64) -> Result<(), openraft::errors::Fatal<TypeConfig>> {
    let voters: Vec<u64> = raft.voter_ids().collect();
    if voters == [node] {
        raft.trigger().elect(false).await?;
    }
    Ok(())
}

/// Serves other nodes until `stop`, and returns the way to them. Calls for groups that are not started yet are refused,
/// and come again.
fn listen(plane: RaftPlane, on: &Handle, groups: Registry, stop: CancellationToken) -> Network {
    let RaftPlane { network, incoming } = plane;
    let guard = Guard::new(network.identity().clone());
    let routes = RaftService::routes(groups);
    tokio::spawn(async move {
        if let Err(error) = serve(incoming, Plane::Raft, routes, guard, stop).await {
            tracing::error!(%error, "the metadata service stopped");
        }
    });
    network.on(on.clone())
}
