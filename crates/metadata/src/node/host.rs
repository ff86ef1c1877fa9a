//! Starts, founds and deletes this node's replicas of the further groups, as group 0 lists them (scale 2).
//!
//! A replica is deleted only while it is stopped, and after group 0 has confirmed that the node is no holder. A node becomes a
//! holder before any leader adds it, and a stopped replica acknowledges nothing, so no group counts on what is deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use esker_index::command::{ChangeGroup, GroupChange};
use esker_index::records::{GroupEntry, GroupPhase};
use esker_rpc::grpc::RemoteMetadata;
use esker_types::{GroupId, NodeId, NodeRole};
use esker_wal::Record;
use futures::future::try_join_all;
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, sleep};
use tokio_util::sync::CancellationToken;

use crate::clocks::Samples;
use crate::network::Registry;
use crate::node::group::SharedParts;
use crate::node::start::{follow, start_group};
use crate::node::{Formation, Group, Listing, Settings, StartError};
use crate::rows::{GroupRows, has_other_rows, keyspace_prefix, read_pointer};

/// A change that failed is retried after so many rounds.
const RETRY_ROUNDS: u32 = 5;

/// Looks after the replicas of further groups.
pub(super) struct Host {
    pub(super) groups: Registry,
    pub(super) failure: watch::Sender<Option<String>>,
    /// The way to the groups that are not here, and the addresses that it needs.
    pub(super) others: Option<Arc<RemoteMetadata>>,
    pub(super) members: watch::Sender<Vec<(NodeId, String)>>,
}

/// What a replica may have promised before it starts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Promises {
    /// What its log says, if it has one.
    Logged,
    /// Anything: its log is lost.
    Unknown,
}

impl Host {
    /// Starts the replicas that this node had, and then follows group 0 until `stop`.
    pub(super) async fn start(
        self,
        directory: &Arc<Group>,
        stop: CancellationToken,
    ) -> Result<(), StartError> {
        let listed = directory.listing(0).await.map_err(|error| StartError::group(directory.id(), error))?;
        let listing = listed.unwrap_or_default();
        self.learn(directory, &listing);
        if directory.settings().log_is_lost {
            let further = listing.groups.further.iter();
            try_join_all(further.map(|(id, entry)| self.replace_log(directory, &listing, *id, entry)))
                .await?;
        } else {
            let logged =
                directory.parts.wal.groups().into_iter().map(GroupId).filter(|id| *id != directory.id());
            try_join_all(logged.map(|id| self.open(directory, &listing, id, Promises::Logged))).await?;
        }
        tokio::spawn(stop.run_until_cancelled_owned(self.run(Arc::downgrade(directory), listing)));
        Ok(())
    }

    async fn run(self, directory: Weak<Group>, listing: Listing) {
        let Some(interval) = directory.upgrade().map(|it| it.settings().membership_interval) else { return };
        let mut rounds = tokio::time::interval(interval);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut listing, mut changes) = (Arc::new(listing), FuturesUnordered::new());
        // The groups whose replica may differ from the listing, and those that are being changed.
        let (mut due, mut busy): (BTreeSet<GroupId>, _) = (ids(&listing).collect(), BTreeSet::new());
        loop {
            tokio::select! {
                biased;
                Some((id, failed)) = changes.next() => {
                    busy.remove(&id);
                    due.extend(failed);
                    continue;
                }
                _ = rounds.tick() => {}
            }
            let Some(directory) = directory.upgrade() else { return };
            if let Ok(Some(newer)) = directory.listing(listing.topology.version).await {
                self.learn(&directory, &newer);
                due.extend(ids(&newer).filter(|id| newer.groups.get(*id) != listing.groups.get(*id)));
                listing = Arc::new(newer);
            }
            for id in &due - &busy {
                due.remove(&id);
                busy.insert(id);
                let (host, directory, listing) = (&self, Arc::clone(&directory), Arc::clone(&listing));
                changes.push(async move {
                    let Err(error) = host.follow_entry(&directory, &listing, id).await else {
                        return (id, None);
                    };
                    tracing::warn!(%error, "can't start or delete a replica; trying again");
                    drop(directory);
                    sleep(interval * RETRY_ROUNDS).await;
                    (id, Some(id))
                });
            }
        }
    }

    fn learn(&self, directory: &Group, listing: &Listing) {
        let Some(others) = self.others.as_ref().filter(|_| !listing.groups.further.is_empty()) else {
            return;
        };
        let nodes = listing.topology.nodes.iter().filter(|(node, record)| {
            *node != directory.node() && record.takes_part() && record.info.roles.has(NodeRole::Metadata)
        });
        self.members.send_replace(nodes.map(|(node, record)| (*node, record.info.address.clone())).collect());
        others.learn(&listing.groups);
    }

    /// Makes this node's replica of a group what the listing says. That may be old.
    async fn follow_entry(
        &self,
        directory: &Arc<Group>,
        listing: &Listing,
        id: GroupId,
    ) -> Result<(), StartError> {
        let Some(entry) = listing.groups.get(id) else { return Ok(()) };
        if !entry.holders.contains(&directory.node()) {
            return self.retire(directory, id).await;
        }
        let replica = match self.groups.get(id) {
            Some(replica) => replica,
            None => self.open(directory, listing, id, Promises::Logged).await?,
        };
        if is_founder(entry, directory.node()) {
            found(directory, &replica).await?;
        }
        Ok(())
    }

    async fn open(
        &self,
        directory: &Arc<Group>,
        listing: &Listing,
        id: GroupId,
        promises: Promises,
    ) -> Result<Arc<Group>, StartError> {
        let holders = listing.groups.get(id).map_or(&[][..], |entry| &entry.holders);
        let base = directory.settings();
        let mut known_nodes = base.known_nodes.clone();
        known_nodes.extend(listing.peers(holders));
        let settings = Settings {
            known_nodes,
            formation: Formation::Wait,
            log_is_lost: promises == Promises::Unknown,
            // Only a replica that has a log can have lost its end.
            engine_is_new: base.engine_is_new && directory.parts.wal.groups().contains(&id.0),
            ..base.clone()
        };
        // Deadlines are given by the time of group 0, so that is this group's clock.
        let (clock, samples) = (Arc::clone(directory.time()), Arc::new(Samples::default()));
        let parts = SharedParts { settings: Arc::new(settings), clock, samples, ..directory.parts.clone() };
        let replica = start_group(id, Arc::clone(directory.rows().engine()), parts).await?;
        follow(&replica, directory, self.failure.clone());
        self.groups.insert(Arc::clone(&replica));
        Ok(replica)
    }

    /// Keeps the promises of a lost log. Group 0 has just done so, and its rows name every group that may count on this node.
    async fn replace_log(
        &self,
        directory: &Arc<Group>,
        listing: &Listing,
        id: GroupId,
        entry: &GroupEntry,
    ) -> Result<(), StartError> {
        let mut entry = entry.clone();
        while entry.holders.contains(&directory.node()) {
            if entry.is_open() {
                return self.open(directory, listing, id, Promises::Unknown).await.map(drop);
            }
            // It has no buckets, and this node may have been its only member.
            let abandon = ChangeGroup { group: id, epoch: entry.epoch, change: GroupChange::Abandon };
            let _ = directory.propose_own(abandon.into()).await;
            match directory.current_listing().await {
                Ok(now) => entry = now.groups.get(id).cloned().unwrap_or_default(),
                Err(_) => sleep(directory.settings().election_timeout_max).await,
            }
        }
        if has_state(directory, id).await? { delete(directory, id).await } else { Ok(()) }
    }

    /// Deletes this node's replica, unless the node is a holder again.
    async fn retire(&self, directory: &Arc<Group>, id: GroupId) -> Result<(), StartError> {
        if self.groups.get(id).is_none() && !has_state(directory, id).await? {
            return Ok(());
        }
        let check = async || {
            let now = directory.current_listing().await.map_err(|error| StartError::group(id, error))?;
            match now.groups.get(id) {
                Some(entry) if !entry.holders.contains(&directory.node()) => Ok(()),
                _ => Err(StartError::group(id, "this node is a holder again")),
            }
        };
        // Only the second check is needed. The first spares a voter from stopping because this node's rows are old.
        check().await?;
        if let Some(replica) = self.groups.remove(id) {
            let _ = replica.raft().shutdown().await;
            let rows = Arc::downgrade(replica.rows());
            drop(replica);
            // Calls under way, such as the reception of a snapshot, may still write.
            while rows.strong_count() > 0 {
                sleep(directory.settings().membership_interval).await;
            }
            // No earlier, since a round of the keeper that still holds the replica would set them again.
            super::telemetry::clear(directory, id);
        }
        check().await?;
        delete(directory, id).await
    }
}

fn ids(listing: &Listing) -> impl Iterator<Item = GroupId> {
    listing.groups.further.iter().map(|(id, _)| *id)
}

fn is_founder(entry: &GroupEntry, node: NodeId) -> bool {
    entry.phase == GroupPhase::Founding && entry.wanted.first() == Some(&node)
}

/// Makes an empty replica the only voter. No other node is added before group 0 records the founding, and afterwards this
/// does nothing, so a group never begins twice.
async fn found(directory: &Arc<Group>, replica: &Group) -> Result<(), StartError> {
    let (id, own) = (replica.id(), replica.node());
    let failed = |error: &dyn std::fmt::Display| StartError::group(id, error);
    let now = directory.current_listing().await.map_err(|error| failed(&error))?;
    let is_due = now.groups.get(id).is_some_and(|entry| is_founder(entry, own));
    if is_due && !replica.raft().is_initialized().await.map_err(|error| failed(&error))? {
        tracing::info!(group = id.0, "founding a group");
        let voters: BTreeMap<u64, _> =
            now.peers(&[own]).into_iter().map(|(node, peer)| (node.0, peer)).collect();
        replica.raft().initialize(voters).await.map_err(|error| failed(&error))?;
    }
    Ok(())
}

async fn has_state(directory: &Group, id: GroupId) -> Result<bool, StartError> {
    let (engine, log) = (Arc::clone(directory.rows().engine()), directory.parts.wal.state(id.0));
    let has_rows = esker_env::spawn_blocking(move || {
        // An interrupted first snapshot or deletion leaves rows that no pointer names.
        let is_left =
            |name: &String| name.starts_with(&keyspace_prefix(id)) && has_other_rows(&*engine, name, &[]);
        read_pointer(&*engine, id).is_some_and(|it| it.applied.is_some())
            || engine.keyspaces().is_ok_and(|names| names.iter().any(is_left))
    });
    Ok(log.entries.is_some()
        || log.purged.is_some()
        || has_rows.await.map_err(|error| StartError::group(id, error))?)
}

/// The log goes first: rows without a log are a replica that has just received a snapshot. The vote stays.
async fn delete(directory: &Group, id: GroupId) -> Result<(), StartError> {
    let failed = |error: &dyn std::fmt::Display| StartError::group(id, error);
    let forgotten = directory.parts.wal.append_synced(vec![Record::Forget { group: id.0 }]).await;
    forgotten.map_err(|error| failed(&error))?;
    let engine = Arc::clone(directory.rows().engine());
    let cleared = esker_env::spawn_blocking(move || GroupRows::clear(engine, id)).await;
    cleared.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
    tracing::info!(group = id.0, "deleted this node's replica of a group that it has left");
    Ok(())
}
