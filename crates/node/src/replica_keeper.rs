//! Makes a disk's node gain or give up its replica of the index, as its [share](crate::replica::share) requires.
//!
//! The node only registers or withdraws the metadata role. The leader then changes the members, as for any other node.

use crate::directory::metadata_nodes;
use crate::register::Registrar;
use crate::replica::share::Situation;
use crate::replica::{ReplicaSlot, Serving};
use crate::replica_host::ReplicaHost;
use crate::start_error::StartError;
use esker_cluster::ClusterView;
use esker_cluster::background::Background;
use esker_index::query::GetGroupSummary;
use esker_metadata::Departure;
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{FormatLevel, GroupId, NodeRole};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_millis(300);
/// After a replica could not be created: each failure is logged.
const FAILED_PAUSE: Duration = Duration::from_secs(30);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const CONFIRMERS: usize = 5;
/// The topology is read every second.
const VIEW_AGE_MAX: Duration = Duration::from_secs(3);

/// Looks after the replica of one node.
pub(crate) struct ReplicaKeeper {
    pub(crate) host: Arc<ReplicaHost>,
    pub(crate) slot: ReplicaSlot,
    /// The replicas of other nodes.
    pub(crate) remote: Arc<dyn Metadata>,
    pub(crate) registrar: Arc<Registrar>,
    /// Whether the registrar names the metadata role.
    pub(crate) has_role: Arc<AtomicBool>,
    pub(crate) background: Arc<Background>,
}

impl ReplicaKeeper {
    /// Runs until it is dropped, or the node fails.
    pub(crate) async fn run(self) {
        loop {
            if let Err(error) = self.round().await {
                self.host.failure.send_replace(Some(error.to_string()));
                return;
            }
            sleep(INTERVAL).await;
        }
    }

    async fn round(&self) -> Result<(), StartError> {
        let (views, node, replica) = (&self.registrar.views, self.registrar.node, self.host.replica());
        let Some(view) = views.latest().filter(|_| views.age().is_some_and(|age| age < VIEW_AGE_MAX)) else {
            // A replica that is far behind, or was removed before a restart, would keep the node from reading anything.
            if let Some(replica) = replica {
                if answers(&*replica.own, GroupId::DIRECTORY).await {
                    self.slot.set(Some(replica));
                } else if answers(&*self.remote, GroupId::DIRECTORY).await
                    && !replica.handle.votes(GroupId::DIRECTORY)
                {
                    self.slot.set(None);
                }
            }
            return Ok(());
        };
        let Some(record) = view.present(node) else { return Ok(()) };
        let is_registered = record.info.roles.has(NodeRole::Metadata);
        match (self.should_hold(&view, replica.as_deref()), replica) {
            (true, None) => self.gain().await?,
            (true, Some(replica)) => {
                self.has_role.store(true, Ordering::Relaxed);
                if is_registered
                    && self.slot.get().is_none()
                    && answers(&*replica.own, GroupId::DIRECTORY).await
                {
                    self.slot.set(Some(replica));
                }
            }
            (false, Some(replica)) => {
                // It keeps the engine open.
                drop(replica);
                if self.withdraw(&view).await && !is_registered {
                    self.give_up(&view).await?;
                }
            }
            (false, None) => {}
        }
        if self.has_role.load(Ordering::Relaxed) != is_registered {
            // The registrar's own task reports a refusal.
            let _ = timeout(3 * CALL_TIMEOUT, self.registrar.register()).await;
        }
        Ok(())
    }

    fn should_hold(&self, view: &ClusterView, replica: Option<&Serving>) -> bool {
        // Until the upgrade is finished, an earlier release may start on this disk, and expects a replica.
        let level = if replica.is_some() { self.host.dir.level() } else { self.registrar.proposals.level() };
        if level < FormatLevel::Six {
            return true;
        }
        let status = replica.and_then(|replica| replica.handle.status(GroupId::DIRECTORY).ok());
        let (voters, signs) =
            (status.map(|status| status.voters).unwrap_or_default(), self.background.liveness());
        let liveness = |node| signs.of(node).unwrap_or_default();
        Situation { view, voters: &voters, liveness: &liveness }.should_hold(self.registrar.node)
    }

    async fn gain(&self) -> Result<(), StartError> {
        match self.host.create().await {
            Ok(stores) => {
                tracing::info!("taking a replica of the index, which too few disks hold");
                self.host.resume(stores).await?;
                self.has_role.store(true, Ordering::Relaxed);
            }
            // Only the disk's failure lets a sibling step in.
            Err(error @ StartError::Disk(_)) => return Err(error),
            Err(error) => {
                tracing::warn!(%error, "can't create a replica of the index; retrying");
                sleep(FAILED_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Turns to the other nodes, once they have told the time and each group's level. Returns whether that is done.
    async fn withdraw(&self, view: &ClusterView) -> bool {
        if self.slot.get().is_some() {
            for group in view.raft_groups().open() {
                if !answers(&*self.remote, group).await {
                    return false;
                }
            }
        }
        self.slot.set(None);
        self.has_role.store(false, Ordering::Relaxed);
        true
    }

    /// Only the second confirmation counts: a stopped replica acknowledges nothing, so no group can come to rely on it.
    async fn give_up(&self, view: &ClusterView) -> Result<(), StartError> {
        if self.confirm(view).await.is_none() {
            return Ok(());
        }
        let Some(stores) = self.host.stop().await? else { return Ok(()) };
        stores.released().await;
        match self.confirm(view).await {
            Some(departure) => self.host.delete(stores, departure).await,
            None => self.host.resume(stores).await,
        }
    }

    async fn confirm(&self, view: &ClusterView) -> Option<Departure> {
        // Several at once, since some may be giving up their replicas, too.
        for members in metadata_nodes(view).chunks(CONFIRMERS) {
            let asked: Vec<_> = members
                .iter()
                .map(|member| Departure::confirm(self.host.network.clone(), member.clone()))
                .collect();
            if let Ok(Ok((departure, _))) = timeout(CALL_TIMEOUT, futures::future::select_ok(asked)).await {
                return departure;
            }
        }
        None
    }
}

/// Whether a linearizable read succeeds.
async fn answers(metadata: &dyn Metadata, group: GroupId) -> bool {
    matches!(timeout(CALL_TIMEOUT, metadata.ask(group, GetGroupSummary)).await, Ok(Ok(_)))
}
