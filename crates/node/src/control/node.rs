//! This node's [`Control`].

use super::changes::{self, ALIVE, Intent, Presence, Verdict};
use super::forecast::ReplicaReply;
use super::report::Report;
use super::rivals::Rivals;
use super::status::{FORMAT, Status};
use super::{address, agreed, shards, stakes, upgrade};
use crate::address_book::AddressBook;
use crate::backup_service::BackupService;
use crate::directory::metadata_nodes;
use crate::disks::DiskSet;
use crate::forming::{Founding, Peers, Waiting};
use crate::identity_key::KeyKeeper;
use crate::key_leases::LeaseKeeper;
use crate::open_stores::{Render, World};
use crate::proposals::Proposals;
use crate::root::RootRow;
use crate::shredder::Shredder;
use async_trait::async_trait;
use esker_client::api::cluster::{AddedNode, kinds};
use esker_cluster::stripe::{Census, Dependents, current_report};
use esker_cluster::{ClusterView, ViewHandle};
use esker_env::{Clock, Random};
use esker_gateway::LiveTrace;
use esker_index::query::ErasureStatus;
use esker_rpc::transport::{NodeAddress, PlainCalls};
use esker_rpc::{
    AdminApi, AdminRequest, BackupReply, BackupRequest, Control, ControlError, DataLoss, DisksRequest,
    EMPTY_REPLY, Formation, Hello, IdentityKeyBytes, JoinStage, SettingsChange, ShredTicket,
};
use esker_types::{FormatLevel, GroupId, NodeId, NodeInfo, NodeState};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// How long nodes that know more may take to tell it.
const BETTER_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a node that answered lately may take to show that it still does.
const PRESENCE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long all nodes may take to mark their data directories with a new format level.
const MARK_TIMEOUT: Duration = Duration::from_secs(10);
/// Between two looks whether they have.
const MARK_PAUSE: Duration = Duration::from_millis(100);

/// What a member of a cluster can do that a new node can't.
pub(crate) struct Member {
    pub(crate) backups: Arc<BackupService>,
    pub(crate) proposals: Proposals,
    pub(crate) views: ViewHandle,
    pub(crate) report: Report,
    pub(crate) rivals: Arc<Rivals>,
    pub(crate) census: Census,
    pub(crate) identity_key: Arc<KeyKeeper>,
    pub(crate) root_keys: RootRow,
    pub(crate) plain_calls: PlainCalls,
    pub(crate) shredder: Shredder,
}

/// Does what other nodes and operators ask.
pub struct NodeControl {
    pub(super) founding: Arc<Founding>,
    pub(super) address_book: Arc<AddressBook>,
    pub(super) peers: Arc<dyn Peers>,
    member: OnceLock<Member>,
    /// Held while a question for the state is with another node: if that asks back, it is answered here.
    asking: Mutex<()>,
    waiting: Arc<Waiting>,
    pub(super) metrics: Render,
    pub(super) live_trace: Arc<LiveTrace>,
    pub(super) gateway_findings: Arc<esker_gateway::GatewayFindings>,
    pub(super) lease_keeper: Option<Arc<LeaseKeeper>>,
    pub(super) random: Arc<dyn Random>,
    command_log: Arc<esker_gateway::CommandLog>,
    clock: Arc<dyn Clock>,
    /// The disks of the process, if it has a node for each.
    pub(crate) disks: Option<DiskSet>,
}

impl NodeControl {
    pub(crate) fn new(
        founding: Arc<Founding>,
        address_book: Arc<AddressBook>,
        peers: Arc<dyn Peers>,
        waiting: Arc<Waiting>,
        world: &World,
    ) -> NodeControl {
        let (member, asking) = (OnceLock::new(), Mutex::default());
        let World {
            metric_history: metrics,
            live_trace,
            gateway_findings,
            key_leases: lease_keeper,
            random,
            command_log,
            clock,
            ..
        } = world.clone();
        NodeControl {
            founding,
            address_book,
            peers,
            member,
            asking,
            waiting,
            metrics,
            live_trace,
            gateway_findings,
            lease_keeper,
            random,
            command_log,
            clock,
            disks: None,
        }
    }

    /// The node is a member now.
    pub(crate) fn become_member(&self, member: Member) {
        // It happens once in a process.
        let _ = self.member.set(member);
    }

    pub(super) fn member(&self) -> Result<&Member, ControlError> {
        let missing = || ControlError::Unavailable("this node is not a member of a cluster yet".to_owned());
        self.member.get().ok_or_else(missing)
    }

    /// The topology as it is now. On return, what this node knows of the others is as recent as on a voter (scale 20).
    pub(super) async fn view(&self) -> Result<Arc<ClusterView>, ControlError> {
        let Member { views, census, .. } = self.member()?;
        let view = views.refresh().await.map_err(|error| ControlError::Unavailable(error.to_string()))?;
        census.liveness.ping_skipped(&view, &census.nodes).await;
        Ok(view)
    }

    /// Whether a node is there. One that answered lately is asked: it may have crashed since.
    async fn presence(&self, view: &ClusterView, node: NodeId) -> Result<Presence, ControlError> {
        let Some(silent) = self.member()?.report.silent_for(node) else { return Ok(Presence::Unknown) };
        if silent >= ALIVE {
            return Ok(Presence::Silent(silent));
        }
        if node == self.founding.hello().node {
            return Ok(Presence::There);
        }
        let control = view.node(node).and_then(|record| self.peers.control(&record.info.address).ok());
        let Some(control) = control else { return Ok(Presence::Silent(silent)) };
        let answer = timeout(PRESENCE_TIMEOUT, control.hello()).await;
        let is_there = matches!(answer, Ok(Ok(hello)) if hello.node == node);
        Ok(if is_there { Presence::There } else { Presence::Silent(silent) })
    }

    /// The counters of shards as they are now.
    async fn erasure_status(&self) -> Result<ErasureStatus, ControlError> {
        self.member()?.census.status().await.map_err(|error| ControlError::Unavailable(error.to_string()))
    }

    /// The stripes that would be unreadable without a node. Fails while a group without a majority may need the node.
    pub(super) async fn dependents(
        &self,
        view: &ClusterView,
        node: NodeId,
    ) -> Result<Dependents, ControlError> {
        let found = self.member()?.census.dependents(view, node).await;
        found.map_err(|error| ControlError::Unavailable(error.to_string()))
    }

    async fn settle(&self, node: NodeId, verdict: Verdict) -> Result<(), ControlError> {
        match verdict {
            Verdict::Done => Ok(()),
            Verdict::Propose(state) => self.member()?.proposals.set_state(node, state).await,
        }
    }

    /// What every node that takes part says of itself.
    async fn ask_all(&self, view: &ClusterView) -> Vec<upgrade::Told> {
        upgrade::ask_all(view, &self.founding.hello(), &*self.peers).await
    }

    /// Makes sure that every node that takes part knows a format level.
    async fn check_all_know(&self, newest: FormatLevel) -> Result<(), ControlError> {
        let mut view = self.view().await?;
        loop {
            let hindrances = upgrade::hindrances(&self.ask_all(&view).await, newest);
            if !hindrances.is_empty() {
                return Err(ControlError::Refused(hindrances.join("; ")));
            }
            let asked = std::mem::replace(&mut view, self.view().await?);
            // Whoever joined meanwhile was not asked.
            if asked.nodes().len() == view.nodes().len() {
                return Ok(());
            }
        }
    }

    /// Waits until no data directory can be opened by a release that does not know a format level.
    async fn await_marked(&self, level: FormatLevel) -> Result<(), ControlError> {
        let deadline = tokio::time::Instant::now() + MARK_TIMEOUT;
        loop {
            let unmarked = upgrade::unmarked(&self.ask_all(&*self.view().await?).await, level);
            if unmarked.is_empty() {
                return Ok(());
            }
            if tokio::time::Instant::now() > deadline {
                let names: Vec<String> = unmarked.iter().map(NodeId::to_string).collect();
                return Err(ControlError::Refused(format!(
                    "the upgrade is finished, but these nodes have not marked their data directories yet, so that an older \
                     release could still open them: {}. See their logs",
                    names.join(", ")
                )));
            }
            tokio::time::sleep(MARK_PAUSE).await;
        }
    }

    /// The state as a node tells it that knows more, if one answers.
    async fn better_status(&self, member: &Member) -> Option<String> {
        let view = member.views.latest()?;
        let informed = member.report.better_informed(&view);
        if informed.is_empty() {
            return None;
        }
        let _asking = self.asking.try_lock().ok()?;
        let ask = async {
            for node in informed {
                let Some(record) = view.present(node) else { continue };
                let Ok(control) = self.peers.control(&record.info.address) else { continue };
                if let Ok(told) = control.status().await {
                    return Some(told);
                }
            }
            None
        };
        timeout(BETTER_TIMEOUT, ask).await.ok().flatten()
    }
}

pub(super) fn json(told: &impl serde::Serialize) -> Result<String, ControlError> {
    serde_json::to_string(told).map_err(|error| ControlError::Unavailable(error.to_string()))
}

#[async_trait]
impl Control for NodeControl {
    async fn hello(&self) -> Result<Hello, ControlError> {
        let Some(member) = self.member.get() else { return Ok(self.founding.hello()) };
        // An empty node would adopt the cluster that the answer names.
        if let Some(why) = member.rivals.refusal() {
            return Err(ControlError::Unavailable(why));
        }
        let metadata_nodes = member.views.latest().as_deref().map(metadata_nodes).unwrap_or_default();
        Ok(Hello { metadata_nodes, ..self.founding.hello() })
    }

    async fn form(&self, formation: Formation) -> Result<(), ControlError> {
        Ok(self.founding.form(formation).await?)
    }

    async fn join(&self, node: NodeId, info: NodeInfo, newest: FormatLevel) -> Result<(), ControlError> {
        let member = self.member()?;
        upgrade::join(member.proposals.level(), newest)?;
        let answer = address::check_free(&*self.peers, node, &info.address).await?;
        let has_all = |node| member.report.has_all(node);
        let view = self.view().await?;
        changes::join(&view, node, &info.address, answer, &has_all)?;
        for old in changes::displaced(&view, node, &info.address) {
            let remedy = format!(
                "Mount the old disk, or bring back the other nodes first. If they are gone for good, run: esker admin node \
                 replace {old} --accept-data-loss"
            );
            let dependents = self.dependents(&view, old).await?;
            stakes::check(&view, old, &has_all, dependents, &remedy).map_err(|why| {
                ControlError::Unavailable(format!("an empty node can't take over {}: {why}", info.address))
            })?;
        }
        member.proposals.register(node, info).await
    }

    async fn invite(&self, seed: String) -> Result<(), ControlError> {
        self.founding.may_be_invited()?;
        let control = self.peers.control(&seed).map_err(ControlError::Refused)?;
        let hello = control.hello().await;
        let hello = hello.map_err(|error| ControlError::Refused(format!("{seed}, whom to join: {error}")))?;
        let (JoinStage::Member, Some(cluster)) = (hello.stage, hello.cluster) else {
            return Err(ControlError::Refused(format!("{seed} is not a member of a cluster")));
        };
        // A node that restarts now must find its cluster again.
        let (book, address) = (Arc::clone(&self.address_book), seed);
        let learned = esker_env::spawn_blocking(move || book.learn([address])).await;
        let failed = |error: &dyn std::error::Error| ControlError::Unavailable(error.to_string());
        learned.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
        Ok(self.founding.adopt(cluster).await?)
    }

    async fn replica_status(&self, group: GroupId) -> Result<String, ControlError> {
        let missing = || ControlError::Refused(format!("this node has no replica of group {}", group.0));
        let Member { report, views, .. } = self.member()?;
        let space = match views.latest().filter(|_| group == GroupId::DIRECTORY) {
            Some(view) => report.space().index_space(&view, self.founding.hello().node).await,
            None => None,
        };
        json(&ReplicaReply { group: report.replica(group).ok_or_else(missing)?, space })
    }

    async fn trace(&self, poll: String) -> Result<String, ControlError> {
        self.trace_own(&poll)
    }

    async fn gateway_state(&self) -> Result<String, ControlError> {
        json(&self.own_gateway_state())
    }

    async fn shred(&self, node: NodeId, ticket: ShredTicket) -> Result<String, ControlError> {
        self.shred_own(node, ticket)
    }

    async fn identity_key(&self) -> Result<IdentityKeyBytes, ControlError> {
        let member = self.member()?;
        if !member.plain_calls.are_over() {
            return Err(ControlError::Unavailable("this node still takes calls without TLS".to_owned()));
        }
        member.identity_key.in_force.bytes()
    }

    fn audit(
        &self,
        source: Option<IpAddr>,
        request: &AdminRequest,
        outcome: Option<Result<(), &ControlError>>,
    ) {
        self.command_log.write(self.clock.now(), source, request, outcome);
    }
}

#[async_trait]
impl AdminApi for NodeControl {
    async fn operate(&self, request: AdminRequest) -> Result<String, ControlError> {
        let empty = |()| EMPTY_REPLY.to_owned();
        match request {
            AdminRequest::Status => self.collect_status().await,
            AdminRequest::MetricHistory(node) => self.metric_history(node).await,
            AdminRequest::Trace(poll) => self.trace_all(&poll).await,
            AdminRequest::KeyLeases => json(&self.all_key_leases().await?),
            AdminRequest::Shred(ticket) => self.shred_all(ticket).await,
            AdminRequest::Add(address) => json(&AddedNode { node: self.add(address).await?.to_string() }),
            AdminRequest::Drain(node) => self.drain(node).await.map(empty),
            AdminRequest::Undrain(node) => self.undrain(node).await.map(empty),
            AdminRequest::Remove(node) => self.remove(node).await.map(empty),
            AdminRequest::Replace(old, new, loss) => self.replace(old, new, loss).await.map(empty),
            AdminRequest::ChangeSettings(change) => self.change_settings(change).await.map(empty),
            AdminRequest::UpgradeStatus => self.upgrade().await,
            AdminRequest::FinishUpgrade => self.finish_upgrade().await.map(empty),
            AdminRequest::ReplaceIdentityKey => self.member()?.identity_key.replace().await.map(empty),
            AdminRequest::RootKeys(request) => json(&self.member()?.root_keys.answer(&request).await?),
            AdminRequest::Disks(DisksRequest::List) => json(&self.own_disks()),
            AdminRequest::Disks(DisksRequest::Replace(address)) => self.replace_disk(address).await,
            AdminRequest::Erasure(request) => {
                super::erasure::answer(self.member()?, &*self.view().await?, request).await
            }
        }
    }

    async fn backup(&self, request: BackupRequest) -> Result<BackupReply, ControlError> {
        self.member()?.backups.answer(request).await
    }
}

impl NodeControl {
    pub(super) async fn collect_status(&self) -> Result<String, ControlError> {
        let Some(member) = self.member.get() else {
            let hello = self.founding.hello();
            let waits = self.waiting.reason().map(|reason| format!(": it waits for {reason}"));
            let mut status = Status {
                format: FORMAT,
                version: env!("CARGO_PKG_VERSION").to_owned(),
                cluster: hello.cluster.map(|cluster| cluster.0.simple().to_string()),
                node: hello.node.to_string(),
                disks: self.own_disks(),
                ..Status::default()
            };
            let text = format!("this node is not a member of a cluster yet{}", waits.unwrap_or_default());
            status.set_findings(vec![kinds::NODE_STARTING.finding(text)], Vec::new());
            return json(&status);
        };
        // The leader may not know of them.
        if member.rivals.problems().is_empty()
            && let Some(told) = self.better_status(member).await
        {
            return Ok(told);
        }
        json(&self.own_status(member).await)
    }

    /// The state as this node sees it.
    pub(super) async fn own_status(&self, member: &Member) -> Status {
        let disks = match member.views.latest() {
            // A server none of whose disks answers is not waited for.
            Some(view) => {
                let may_answer = |node| member.report.silent_for(node).is_none_or(|silent| silent < ALIVE);
                self.reported_disks(&view, may_answer).await
            }
            None => self.own_disks(),
        };
        member
            .report
            .collect(disks, member.rivals.problems(), Box::pin(self.gateway_states()), &*self.peers)
            .await
    }

    async fn metric_history(&self, node: NodeId) -> Result<String, ControlError> {
        if node == self.founding.hello().node {
            return Ok((self.metrics)());
        }
        let member = self.member()?;
        if member.proposals.level() < FormatLevel::Four {
            return Err(ControlError::Refused("finish the upgrade to see other nodes' metrics".to_owned()));
        }
        let address = member.views.latest().and_then(|view| Some(view.node(node)?.info.address.clone()));
        let other = self
            .peers
            .control(&address.ok_or(ControlError::NoSuchNode(node))?)
            .map_err(ControlError::Refused)?;
        // A node that has taken over the address would pass the question on to itself.
        if other.hello().await?.node != node {
            return Err(ControlError::NoSuchNode(node));
        }
        other.operate(AdminRequest::MetricHistory(node)).await
    }

    async fn drain(&self, node: NodeId) -> Result<(), ControlError> {
        let view = self.view().await?;
        let absent = self.absent_nodes(&view).await;
        let verdict = changes::drain(&view, node, &absent)?;
        if verdict != Verdict::Done {
            let (erasure, liveness) = (self.erasure_status().await?, &self.member()?.census.liveness);
            shards::drain(&view, &erasure, node, &absent)?;
            Intent::Drain(node).check_room(&view, &erasure, &|other| liveness.of(other))?;
            // Data disks have room set aside for one another's replicas, but not for an index disk's.
            if !view.storage_nodes().contains(&node) {
                let index_bytes = self.largest_index_bytes(self.member()?, &view, &absent).await;
                Intent::Drain(node).check_index_room(&view, index_bytes, &|other| liveness.of(other))?;
            }
        }
        self.settle(node, verdict).await
    }

    async fn undrain(&self, node: NodeId) -> Result<(), ControlError> {
        let view = self.view().await?;
        self.settle(node, changes::undrain(&view, node)?).await
    }

    async fn remove(&self, node: NodeId) -> Result<(), ControlError> {
        let view = self.view().await?;
        let voters = self.member()?.report.voters();
        let verdict = changes::remove(&view, node, &voters)?;
        let (erasure, liveness) = (self.erasure_status().await?, &self.member()?.census.liveness);
        let walk = current_report(&view, &erasure, &|other| liveness.of(other));
        if walk.is_some_and(|walk| shards::holds_only_losses(&view, &erasure, &walk, node)) {
            self.settle(node, Verdict::Propose(NodeState::Lost)).await?;
            return self.settle(node, verdict).await;
        }
        shards::remove(&erasure, node, verdict)?;
        // A lost node's shards are gone, whatever names them.
        if verdict != Verdict::Done && view.present(node).is_some() {
            self.member()?.proposals.ban_shards(view.raft_groups(), node).await?;
        }
        self.settle(node, verdict).await
    }

    async fn replace(&self, old: NodeId, new: Option<NodeId>, loss: DataLoss) -> Result<(), ControlError> {
        let view = self.view().await?;
        let presence = self.presence(&view, old).await?;
        let has_all = |node| self.member.get().is_some_and(|member| member.report.has_all(node));
        let verdict = changes::replace(&view, old, new, presence)?;
        if verdict != Verdict::Done && loss == DataLoss::Refused {
            let remedy = format!(
                "Try again when the other nodes answer and have their data. If they are gone for good, run: esker admin \
                 node replace {old} --accept-data-loss"
            );
            let dependents = self.dependents(&view, old).await?;
            stakes::check(&view, old, &has_all, dependents, &remedy).map_err(ControlError::Refused)?;
        }
        self.settle(old, verdict).await
    }

    async fn change_settings(&self, change: SettingsChange) -> Result<(), ControlError> {
        let view = self.view().await?;
        let Some(settings) = agreed::changed(view.settings(), change)? else { return Ok(()) };
        let member = self.member()?;
        if settings.replicas > view.settings().replicas {
            let (intent, erasure) =
                (Intent::Convert { replicas: change.replicas, mode: None }, self.erasure_status().await?);
            intent.check_room(&view, &erasure, &|node| member.census.liveness.of(node))?;
        }
        member.proposals.set_settings(settings).await
    }

    async fn upgrade(&self) -> Result<String, ControlError> {
        let told = self.ask_all(&*self.view().await?).await;
        let level = self.member()?.proposals.level();
        let mut upgrade = upgrade::progress(level, &told);
        upgrade::find_serving(&mut upgrade, self.founding.hello().node, &*self.peers).await;
        json(&upgrade)
    }

    async fn finish_upgrade(&self) -> Result<(), ControlError> {
        let newest = FormatLevel::NEWEST;
        self.check_all_know(newest).await?;
        self.member()?.proposals.raise_level(newest).await?;
        self.await_marked(newest).await
    }

    async fn add(&self, address: String) -> Result<NodeId, ControlError> {
        let own = self.founding.hello();
        if NodeAddress::parse(&own.address).process().is_none() {
            return Err(ControlError::Refused(
                "this node is on its own: start it with --cluster-address HOST:PORT and --cluster-secret-file FILE, so that \
                 others can join it"
                    .to_owned(),
            ));
        }
        let newcomer = self.peers.control(&address).map_err(ControlError::Refused)?;
        let hello = newcomer.hello().await?;
        if hello.cluster.is_none() || hello.cluster != own.cluster {
            newcomer.invite(own.address).await?;
        }
        Ok(hello.node)
    }
}
