//! What the other roles hold of a metadata node.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use esker_env::{Clock, Lookups};
use esker_index::command::Command;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_index::rows::ReadRows as _;
use esker_rpc::grpc::RemoteMetadata;
use esker_rpc::metadata::{Metadata, MetadataError, Proposal, founding_level};
use esker_types::{FormatLevel, GroupId, NodeId, Timestamp};
use tokio::sync::watch;
use tokio::task::JoinError;

use crate::export::{self, RowBatches};
use crate::network::{Peers, Registry};
use crate::node::{Group, GroupStatus, Role, shred, telemetry};
use crate::rows::{RowsFailure, RowsView};

/// How long a query may wait for a row: half of the time after which a gateway asks another node.
const ROW_WAIT: Duration = Duration::from_millis(750);

/// Proposes to and queries the groups of a node, from any runtime. Cheap to clone.
#[derive(Clone, Debug)]
pub struct MetadataHandle {
    groups: Registry,
    peers: Peers,
    clock: Arc<dyn Clock>,
    failure: watch::Receiver<Option<String>>,
    /// Of a few rows each.
    lookups: Arc<Lookups>,
    /// For the groups in which this node has no vote; none for a node without peers.
    others: Option<Arc<RemoteMetadata>>,
}

impl MetadataHandle {
    pub(super) fn new(
        groups: Registry,
        peers: Peers,
        clock: Arc<dyn Clock>,
        failure: watch::Receiver<Option<String>>,
        others: Option<Arc<RemoteMetadata>>,
    ) -> MetadataHandle {
        MetadataHandle { groups, peers, clock, failure, lookups: Arc::default(), others }
    }

    /// The handle that serves other nodes. It passes nothing on, so that no call can go in circles.
    #[must_use]
    pub fn local(&self) -> MetadataHandle {
        MetadataHandle { others: None, ..self.clone() }
    }

    /// The other nodes, if a call for this group has to go to them. A replica of a further group serves only while it votes:
    /// otherwise it is being filled, or is about to be deleted.
    fn others_for(&self, group: GroupId) -> Result<Option<&RemoteMetadata>, MetadataError> {
        if group == GroupId::DIRECTORY || self.votes(group) {
            return Ok(None);
        }
        let missing = || MetadataError::Unavailable(format!("this node has no vote in group {}", group.0));
        self.others.as_deref().map(Some).ok_or_else(missing)
    }

    pub(crate) fn group(&self, group: GroupId) -> Result<Arc<Group>, MetadataError> {
        let missing = || MetadataError::Failed(format!("this node has no replica of group {}", group.0));
        self.groups.get(group).ok_or_else(missing)
    }

    /// Becomes `Some` when a replica has failed for good. The process must then exit: what the disk holds is only
    /// known again after a restart.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.failure.clone()
    }

    /// Whether a replica has failed because its leader lacks entries that it has applied.
    pub fn has_diverged(&self) -> bool {
        self.groups.all().iter().any(|group| group.lost_entries().diverged.is_cancelled())
    }

    /// The state of this node's replica.
    ///
    /// # Errors
    /// `Failed` if there is none.
    pub fn status(&self, group: GroupId) -> Result<GroupStatus, MetadataError> {
        Ok(self.group(group)?.status())
    }

    /// The share of time that this node's replica has lately spent applying entries, from 0 to 1.
    pub fn apply_busy(&self, group: GroupId) -> Option<f64> {
        self.groups.get(group).map(|group| group.apply_busy())
    }

    /// How many commands about objects and uploads this node's replicas have applied, from any gateway.
    pub fn object_writes(&self) -> u64 {
        self.groups.all().iter().map(|group| group.rows().object_writes.load(Ordering::Relaxed)).sum()
    }

    /// The voters of group 0, and of each further group in which this node votes.
    pub fn voter_sets(&self) -> Vec<Vec<NodeId>> {
        let groups =
            self.groups.all().into_iter().filter(|it| it.id() == GroupId::DIRECTORY || self.votes(it.id()));
        groups.map(|group| group.status().voters).collect()
    }

    /// Whether this node's replica is a voter.
    pub fn votes(&self, group: GroupId) -> bool {
        let votes = |group: Arc<Group>| {
            group.observe().look(|metrics| metrics.membership_config.voter_ids().any(|id| id == metrics.id))
        };
        self.groups.get(group).is_some_and(votes)
    }

    /// The time of the group that has the directory, and so of the cluster: this node's clock, corrected by the
    /// leader's. Deadlines and ages are to be measured by it, since the leader judges them. Between two corrections it
    /// moves on with the monotonic clock; a correction may set it back by as much as it was wrong.
    pub fn group_clock(&self) -> Arc<dyn Clock> {
        match self.groups.get(GroupId::DIRECTORY) {
            Some(group) => Arc::clone(group.time()) as Arc<dyn Clock>,
            None => Arc::clone(&self.clock),
        }
    }

    /// Tells where another node is. The topology says so, too, but can't be read while too many nodes have moved.
    pub fn learn_address(&self, node: NodeId, address: &str) {
        self.peers.learn(node, address);
    }

    /// Replaces the nodes whose disks have failed. Where this node leads, their votes move to other members.
    pub fn set_failed_disks(&self, nodes: &BTreeSet<NodeId>) {
        for group in self.groups.all() {
            group.conditions().set_failed_disks(nodes.clone());
        }
    }

    /// Waits until the state of this node's replica is as wanted. Bounded by the caller.
    ///
    /// # Errors
    /// `Failed` if there is no replica, or it stops.
    pub async fn wait_for(
        &self,
        group: GroupId,
        mut wanted: impl FnMut(&GroupStatus) -> bool,
    ) -> Result<GroupStatus, MetadataError> {
        let group = self.group(group)?;
        let (mut observer, followers) = (group.observe(), Arc::clone(group.followers()));
        drop(group);
        let reached =
            observer.wait(|metrics| Some(GroupStatus::of(metrics, &followers)).filter(&mut wanted)).await;
        reached.map_err(|_| MetadataError::Failed("the replica stopped".to_owned()))
    }

    /// The index of the last applied entry and the hash of the rows that it led to. Equal indexes must have equal
    /// hashes on all nodes. Reads every row.
    ///
    /// # Errors
    /// `Failed` if the rows can't be read.
    pub async fn state_hash(&self, group: GroupId) -> Result<(Option<u64>, u64), MetadataError> {
        self.read(group, |view| {
            let hash = esker_index::state_hash(view)?;
            Ok((view.pointer.applied.map(|id| id.index), hash))
        })
        .await
    }

    /// All rows as of one moment, including every command that was acknowledged before the call.
    ///
    /// # Errors
    /// Those of a query.
    pub async fn export(&self, group: GroupId) -> Result<RowBatches, MetadataError> {
        let replica = self.group(group)?;
        replica.catch_up().await?;
        Ok(export::of_view(replica.rows().view()))
    }

    /// Syncs the applied rows and purges the log below them, as happens by itself now and then.
    ///
    /// # Errors
    /// `Failed` if the replica has stopped.
    pub async fn snapshot(&self, group: GroupId) -> Result<(), MetadataError> {
        let triggered = self.group(group)?.raft().trigger().snapshot().await;
        triggered.map_err(|error| MetadataError::Failed(error.to_string()))
    }

    /// Removes from this node's log every entry that was acknowledged before the call.
    ///
    /// # Errors
    /// The obstacle.
    pub async fn shred_log(&self) -> Result<(), String> {
        shred::log(&self.groups.all()).await
    }

    /// Removes from this node's index files every small object whose removal was acknowledged before the call.
    ///
    /// # Errors
    /// The obstacle.
    pub async fn shred_rows(&self) -> Result<(), String> {
        shred::rows(&self.groups.all()).await
    }

    /// Waits until this replica has the row, or for [`ROW_WAIT`]. That only saves its caller from polling: the answer that follows
    /// is linearizable either way.
    async fn await_row(&self, group: GroupId, row: Vec<u8>) -> Result<(), MetadataError> {
        let rows = Arc::clone(self.group(group)?.rows());
        // Before the lookup, so that no commit falls between them.
        let mut waiter = rows.waiters.register(row.clone());
        if !settled(self.lookups.run(move || Ok(rows.view().get(&row)?.is_some())).await)? {
            let _ = tokio::time::timeout(ROW_WAIT, waiter.written()).await;
        }
        Ok(())
    }

    /// Reads one view of the group's rows on a blocking thread of the caller's runtime, so that slow reads never hold
    /// up the threads that apply commands.
    async fn read<T: Send + 'static>(
        &self,
        group: GroupId,
        read: impl FnOnce(&RowsView) -> Result<T, RowsFailure> + Send + 'static,
    ) -> Result<T, MetadataError> {
        let rows = Arc::clone(self.group(group)?.rows());
        settled(esker_env::spawn_blocking(move || read(&rows.view())).await)
    }
}

fn settled<T>(done: Result<Result<T, RowsFailure>, JoinError>) -> Result<T, MetadataError> {
    let failed = |error: &dyn std::error::Error| MetadataError::Failed(error.to_string());
    done.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
}

#[async_trait]
impl Metadata for MetadataHandle {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        if let Some(others) = self.others_for(group)? {
            return others.propose(group, proposal).await;
        }
        let group = self.group(group)?;
        let Proposal { request, deadline, body } = proposal;
        // The leader sets the time.
        let command = Command { request, deadline, proposed_at: Timestamp(0), body };
        let encoded = command.encode();
        let _place = group.admit(encoded.len())?;
        let timer = telemetry::Timer::start(&group, telemetry::PROPOSAL_DURATION);
        timer.finish(group.propose(&command, encoded).await)
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        if let Some(others) = self.others_for(group)? {
            return others.query(group, query).await;
        }
        if let Some(row) = query.awaited_row() {
            Box::pin(self.await_row(group, row)).await?;
        }
        let replica = self.group(group)?;
        let timer = telemetry::Timer::start(&replica, telemetry::QUERY_DURATION);
        let answer = async {
            replica.catch_up().await?;
            if !query.is_lookup() {
                return self.read(group, move |view| Ok(esker_index::answer(view, &query)?)).await;
            }
            let rows = Arc::clone(replica.rows());
            settled(self.lookups.run(move || Ok(esker_index::answer(&*rows.view(), &query)?)).await)
        };
        timer.finish(answer.await)
    }

    fn leads(&self, group: GroupId) -> bool {
        self.status(group).is_ok_and(|status| status.role == Role::Leader)
    }

    fn leader(&self, group: GroupId) -> Option<NodeId> {
        match self.others_for(group).ok()? {
            Some(others) => others.leader(group),
            None => self.groups.get(group)?.observe().look(|metrics| metrics.current_leader.map(NodeId)),
        }
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        let own = self.groups.get(group).map(|group| group.rows().level());
        let others = self.others.as_ref().filter(|_| group != GroupId::DIRECTORY);
        own.max(others.map(|others| others.level(group))).unwrap_or_default().max(founding_level(group))
    }
}
