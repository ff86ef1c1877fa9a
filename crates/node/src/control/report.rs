//! Collects what this node knows of the cluster.

use super::buckets;
use super::changes::groups_with;
use super::checks;
use super::disks;
use super::erasure;
use super::forecast::{self, SpaceWatch, ask_index_spaces};
use super::gateways::GatewayStates;
use super::problems::{busy_groups, problems};
use super::redundancy::{redundancy, unknown_stripes, warnings};
use super::status::{
    Data, DataDir, Disk, FORMAT, Follower, Group, Node, Scrub, ServerDisk, Settings, Status, Work,
};
use super::{capacity, index_disks, key_service, sharing};
use crate::address_book::AddressBook;
use crate::forming::Peers;
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_cluster::background::{
    Background, BackgroundStatus, NodeLiveness, under_replicated_groups, unwritable_groups,
};
use esker_cluster::planning::groups_without_room;
use esker_cluster::stripe::Census;
use esker_cluster::{ClusterView, ViewHandle};
use esker_env::Clock;
use esker_index::query::{GetGroupSummary, GroupSummary, ListRepairs};
use esker_index::records::GroupEntry;
use esker_kv::Engine;
use esker_metadata::GroupStatus;
use esker_rpc::{
    DiskCondition, DiskState, DiskUsage, Metadata, MetadataExt as _, Scrubbed, StorageUsage, Wholeness,
};
use esker_types::{ClusterId, GroupId, NodeId, NodeRole, NodeState, Timestamp};
use futures::future::{BoxFuture, join_all};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long a group may take to tell what it counts.
pub(super) const SUMMARY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a further group's leader may take to describe its followers.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the current topology may take, before the last known one is reported.
const VIEW_TIMEOUT: Duration = Duration::from_secs(1);
/// A follower that has not answered for this long has missed several heartbeats.
const FOLLOWER_SILENCE: Duration = Duration::from_secs(2);

/// Where a node finds what it tells.
pub(crate) struct Sources {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    pub(crate) views: ViewHandle,
    pub(crate) metadata: Arc<dyn Metadata>,
    /// This node's own replicas; none without the metadata role.
    pub(crate) replicas: crate::replica::ReplicaSlot,
    /// None if no role needs one.
    pub(crate) engine: Option<Arc<dyn Engine>>,

    pub(crate) background: Arc<Background>,
    pub(crate) census: Census,
    /// The cluster's time, as near as it is known.
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) address_book: Arc<AddressBook>,
    pub(crate) space: SpaceWatch,
}

/// Tells the state of the cluster.
pub(crate) struct Report {
    sources: Sources,
    /// The findings of the last status.
    latest: watch::Sender<Vec<Finding>>,
}

impl Report {
    pub(crate) fn new(sources: Sources) -> Report {
        Report { sources, latest: watch::Sender::default() }
    }

    pub(super) fn latest_findings(&self) -> watch::Receiver<Vec<Finding>> {
        self.latest.subscribe()
    }

    pub(super) fn space(&self) -> &SpaceWatch {
        &self.sources.space
    }

    pub(super) fn metadata(&self) -> &dyn Metadata {
        &*self.sources.metadata
    }

    /// For how long a node has not answered, if this node knows.
    pub(crate) fn silent_for(&self, node: NodeId) -> Option<Duration> {
        if node == self.sources.node {
            return Some(Duration::ZERO);
        }
        self.sources.background.liveness().of(node).map(|signs| signs.silent_for)
    }

    /// The followers that have stopped answering, in the groups that this node leads.
    pub(super) fn silent_followers(&self, view: &ClusterView) -> BTreeSet<NodeId> {
        let Some(replicas) = self.sources.replicas.get() else { return BTreeSet::new() };
        let led = view.raft_groups().open().into_iter().filter(|group| replicas.leads(*group));
        let members = led.filter_map(|group| replicas.status(group).ok()).flat_map(|status| status.members);
        members.filter(|member| member.silence >= Some(FOLLOWER_SILENCE)).map(|member| member.node).collect()
    }

    /// The nodes of a view, with what this node has heard of them.
    pub(super) fn nodes(&self, view: &ClusterView) -> Vec<Node> {
        nodes(view, &self.sources.background.status(), self.sources.node, &[], self.now())
    }

    /// The cluster's time.
    pub(super) fn now(&self) -> Timestamp {
        self.sources.clock.now()
    }

    /// Whether a storage node answers and lacks nothing that it should have, as far as this node knows.
    pub(crate) fn has_all(&self, node: NodeId) -> bool {
        self.sources
            .background
            .liveness()
            .of(node)
            .is_some_and(|signs| signs.silent_for.is_zero() && !signs.lacks_data())
    }

    /// Whether a storage node last said that it is recovering data that it lost.
    pub(super) fn lacks_data(&self, node: NodeId) -> bool {
        self.sources.background.liveness().of(node).is_some_and(|signs| signs.lacks_data())
    }

    /// Tells the planners of placement and of votes which nodes' disks have failed. Overdue nodes give up their
    /// votes in the same way (erasure 21).
    pub(super) fn set_failed_disks(&self, failed: &BTreeSet<NodeId>) {
        let liveness = self.sources.background.liveness();
        liveness.set_failed_disks(failed);
        if let Some(replicas) = self.sources.replicas.get() {
            let overdue = liveness.all().into_iter().filter(|(_, signs)| signs.overdue).map(|(node, _)| node);
            replicas.set_failed_disks(&overdue.chain(failed.iter().copied()).collect());
        }
    }

    /// The nodes that vote in group 0, as far as this node knows.
    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        let Some(replicas) = self.sources.replicas.get() else { return BTreeSet::new() };
        replicas.status(GroupId::DIRECTORY).into_iter().flat_map(|status| status.voters).collect()
    }

    /// The nodes that know more of the cluster than this one, best first: the leader of the directory group, or for a
    /// node without replicas, those that have some. None if this node leads, or knows of no leader.
    pub(crate) fn better_informed(&self, view: &ClusterView) -> Vec<NodeId> {
        let own = self.sources.node;
        match self.sources.replicas.get() {
            // No other node knows of it.
            _ if self.corrupt_index().is_some() => Vec::new(),
            Some(replicas) => {
                let leader = replicas.status(GroupId::DIRECTORY).ok().and_then(|status| status.leader);
                leader.filter(|leader| *leader != own).into_iter().collect()
            }
            None => {
                let nodes = view.nodes().iter();
                let asked = nodes
                    .filter(|(_, record)| record.takes_part() && record.info.roles.has(NodeRole::Metadata));
                asked.map(|(node, _)| *node).collect()
            }
        }
    }

    /// Everything that this node knows, with the disks that servers `reported` and the problems with `rivals`.
    pub(crate) async fn collect(
        &self,
        reported: Vec<ServerDisk>,
        rivals: Vec<Finding>,
        gateways: BoxFuture<'_, GatewayStates>,
        peers: &dyn Peers,
    ) -> Status {
        let Sources { cluster, node, views, background, .. } = &self.sources;
        let mut view = views.latest();
        let work = background.status();
        let listed = view.as_deref().map(|view| view.raft_groups().clone()).unwrap_or_default();
        let open = listed.open();
        let groups: Vec<_> = open.iter().map(|id| self.group(*id, listed.get(*id), peers)).collect();
        let (mut groups, gateways) = futures::future::join(join_all(groups), gateways).await;
        if groups[0].quorum {
            buckets::name_stopped(&*self.sources.metadata, &mut groups).await;
            // The latest view may lack a change that another node has just acknowledged.
            let current = timeout(VIEW_TIMEOUT, views.refresh()).await.ok().and_then(Result::ok);
            view = current.filter(|current| *current.raft_groups() == listed).or(view);
        }
        let now = self.sources.clock.now();
        let nodes = view.as_deref().map(|view| nodes(view, &work, *node, &groups, now)).unwrap_or_default();
        let mut status = Status {
            format: FORMAT,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: Some(cluster.0.simple().to_string()),
            node: node.to_string(),
            settings: view.as_deref().map(|view| Settings {
                replicas: view.settings().replicas.get(),
                voters: view.settings().voters.get(),
            }),
            data: data(view.as_deref(), &work, &groups),
            nodes,
            disks: match &view {
                Some(view) => disks::complete(view, reported),
                None => reported,
            },
            groups,
            work: told(&work),
            index_is_corrupt: self.corrupt_index().is_some(),
            ..Status::default()
        };
        disks::mark_unreachable(&mut status);
        let Sources { metadata, clock, .. } = &self.sources;
        let checked = checks::run(&**metadata, &**clock, &mut status).await;
        if status.groups.iter().all(|group| group.quorum) {
            status.waiting_for_upgrade = super::upgrade::waiting(metadata.level(GroupId::DIRECTORY));
        }
        let mut of_layout = Vec::new();
        if let Some(view) = &view {
            ask_index_spaces(view, &mut status.nodes, (*node, self.space()), peers).await;
            of_layout = self.assess(view, &work, &checked, &mut status).await;
        }
        status.notes = sharing::notes(&status.disks);
        let unknown = view.as_deref().and_then(|view| unknown_stripes(view, &status));
        status.shards_unknown = unknown.is_some();
        let mut found = rivals;
        found.extend(self.corrupt_index());
        found.extend(problems(&status, &self.sources.address_book.all()));
        found.extend(unknown.into_iter().chain(checked.unknown_loss));
        found.extend(of_layout.into_iter().chain(checked.warnings));
        found.extend(key_service::assess(&mut status, gateways.key_leases));
        found.extend(gateways.findings);
        found.extend(busy_groups(&status));
        found.extend(disks::warnings(&status));
        found.extend(index_disks::warnings(&status));
        found.extend(sharing::warnings(&status.disks));
        found.extend(status.erasure.iter().flat_map(erasure::warnings));
        status.set_findings(found, checked.of_jobs);
        self.latest.send_replace(status.findings.clone().unwrap_or_default());
        status
    }

    /// Adds the state of the stripes, the margins, and how long the room will last. Returns the warnings about them.
    async fn assess(
        &self,
        view: &ClusterView,
        work: &BackgroundStatus,
        checked: &checks::Findings,
        status: &mut Status,
    ) -> Vec<Finding> {
        let (mut rows, liveness) = (None, |node| signs_of(work, node).cloned());
        if view.erasure().ever_on && status.groups.iter().all(|group| group.quorum) {
            rows = timeout(SUMMARY_TIMEOUT, self.sources.census.status()).await.ok().and_then(Result::ok);
            super::shards::complete(status, rows.as_ref());
            status.erasure =
                rows.as_ref().map(|rows| erasure::status(view, rows, &status.nodes, &liveness, self.now()));
        }
        let late = self.late_nodes(view, &status.groups).await;
        let corrupt = self.corrupt_index().is_some().then_some(self.sources.node);
        status.redundancy =
            redundancy(view, status, &late, corrupt).filter(|_| checked.unknown_loss.is_none());
        let mut found = warnings(view, &Vec::from_iter(self.voters()), &status.nodes);
        found.extend(index_disks::pending_move(view));
        let promised = |node| Some(liveness(node)?.with_all_sharers());
        let (rows, later) = (rows.unwrap_or_default(), |node| Some(promised(node)?.after_failures()));
        if status.redundancy.is_some()
            && let Some(store) = esker_cluster::room::store(view, &promised, &rows)
            && let Some(rebuilding) = esker_cluster::room::store(view, &later, &rows)
        {
            found.extend(capacity::assess(status, &store, &rebuilding));
            status.forecast = self.space().forecast(&store, status);
        }
        found.extend(forecast::warning(status).map(|text| kinds::STORE_FILLS_UP.finding(text)));
        if self.metadata().leads(GroupId::DIRECTORY) {
            self.space().publish(status);
        }
        found
    }

    /// The problem, if this node's index is corrupt.
    fn corrupt_index(&self) -> Option<Finding> {
        let Sources { node, engine, address_book, .. } = &self.sources;
        let damage = engine.as_ref()?.damage()?;
        let effect = if damage.stops_compaction { ", and uploads are refused" } else { "" };
        let advice = crate::damaged_index::advice(!address_book.all().is_empty());
        let text = format!("the index of node {node} is corrupt{effect}: {}. {advice}", damage.description);
        Some(kinds::INDEX_CORRUPT.finding(text))
    }

    /// The storage nodes that have late replicas. One that can't be checked counts as late.
    async fn late_nodes(&self, view: &ClusterView, groups: &[Group]) -> BTreeSet<NodeId> {
        let check = |group: GroupId, node: NodeId| async move {
            let asked = self.sources.metadata.ask(group, ListRepairs { node, after: None, limit: 1 });
            match timeout(SUMMARY_TIMEOUT, asked).await {
                Ok(Ok(rows)) if rows.is_empty() => None,
                _ => Some(node),
            }
        };
        let mut checks = Vec::new();
        for group in groups.iter().filter(|group| group.repairs.is_some_and(|repairs| repairs > 0)) {
            for node in view.storage_nodes() {
                checks.push(check(GroupId(group.group), node));
            }
        }
        join_all(checks).await.into_iter().flatten().collect()
    }

    /// This node's replica of a group, without what the group counts.
    pub(super) fn replica(&self, group: GroupId) -> Option<Group> {
        let replicas = self.sources.replicas.get()?;
        let status = replicas.status(group).ok()?;
        Some(Group { apply_busy: replicas.apply_busy(group), ..told_group(group, Some(&status), None) })
    }

    /// The leader's replica of a group. Only that knows the followers.
    async fn ask_leader(&self, group: GroupId, peers: &dyn Peers) -> Option<Group> {
        let (view, leader) = (self.sources.views.latest()?, self.sources.metadata.leader(group)?);
        let control = peers.control(&view.node(leader)?.info.address).ok()?;
        let json = timeout(LEADER_TIMEOUT, control.replica_status(group)).await.ok()?.ok()?;
        serde_json::from_str::<Group>(&json).ok().filter(|replica| !replica.followers.is_empty())
    }

    async fn group(&self, group: GroupId, entry: Option<&GroupEntry>, peers: &dyn Peers) -> Group {
        let asked = self.sources.metadata.ask(group, GetGroupSummary);
        let summary = timeout(SUMMARY_TIMEOUT, asked).await.ok().and_then(Result::ok);
        let replicas =
            self.sources.replicas.get().filter(|replicas| entry.is_none() || replicas.votes(group));
        let status = replicas.as_ref().and_then(|replicas| replicas.status(group).ok());
        let mut told = told_group(group, status.as_ref(), summary.as_ref());
        told.apply_busy = replicas.filter(|it| it.leads(group)).and_then(|it| it.apply_busy(group));
        if let Some(entry) = entry.filter(|_| status.is_none()) {
            let (voters, learners): (Vec<_>, Vec<_>) =
                entry.holders.iter().partition(|node| entry.voters.contains(node));
            [told.voters, told.learners] =
                [voters, learners].map(|nodes| nodes.into_iter().map(NodeId::to_string).collect());
            told.leader =
                self.sources.metadata.leader(group).filter(|_| told.quorum).map(|leader| leader.to_string());
        }
        let is_led_elsewhere = entry.is_some() && told.quorum && told.followers.is_empty();
        if is_led_elsewhere && let Some(led) = self.ask_leader(group, peers).await {
            let Group { leader, term, voters, learners, followers, apply_busy, .. } = led;
            return Group { leader, term, voters, learners, followers, apply_busy, ..told };
        }
        told
    }
}

fn signs_of(work: &BackgroundStatus, node: NodeId) -> Option<&NodeLiveness> {
    work.nodes.iter().find(|(other, _)| *other == node).map(|(_, signs)| signs)
}

fn nodes(
    view: &ClusterView,
    work: &BackgroundStatus,
    own: NodeId,
    groups: &[Group],
    now: Timestamp,
) -> Vec<Node> {
    let told = view.nodes().iter().map(|(node, record)| {
        let signs = signs_of(work, *node);
        // Nodes without the storage role are not asked; the leader of a group hears of those that follow.
        let id = node.to_string();
        let followed = groups.iter().flat_map(|group| &group.followers).find(|follower| follower.node == id);
        let heard = followed.and_then(|follower| follower.silent_seconds);
        let silent = if *node == own {
            Some(0.0)
        } else {
            signs.map(|signs| signs.silent_for.as_secs_f64()).or(heard)
        };
        let info = &record.info;
        let mut shown = Node {
            id,
            address: info.address.clone(),
            state: state_name(record.state).to_owned(),
            roles: info.roles.iter().map(|role| role_name(role).to_owned()).collect(),
            zone: info.zone.clone(),
            host: info.host.clone(),
            weight: info.weight,
            silent_seconds: silent,
            reachable: None,
            placement_groups: groups_with(view, *node) as u64,
            shards: 0,
            index_space: None,
            disk: signs.and_then(|signs| Some(disk(signs.usage.clone()?, signs.other_sharers, now))),
        };
        let never_answered = match signs {
            Some(signs) => signs.usage.is_none(),
            None => followed.is_some_and(|follower| follower.lag_entries.is_none()),
        };
        shown.reachable = if !record.takes_part() || never_answered {
            Some(false)
        } else if signs.is_none() && info.roles.has(NodeRole::Storage) {
            None
        } else {
            silent.map(|_| !shown.is_silent())
        };
        shown
    });
    told.collect()
}

pub(super) fn state_name(state: NodeState) -> &'static str {
    match state {
        NodeState::Active => "active",
        NodeState::Draining => "draining",
        NodeState::Lost => "lost",
        NodeState::Removed => "removed",
    }
}

fn role_name(role: NodeRole) -> &'static str {
    match role {
        NodeRole::Gateway => "gateway",
        NodeRole::Metadata => "metadata",
        NodeRole::Storage => "storage",
    }
}

fn disk(usage: StorageUsage, other_sharers: u64, now: Timestamp) -> Disk {
    let (full, index_full) = (usage.is_full(), usage.is_index_full);
    let StorageUsage { capacity_bytes, free_bytes, blobs, live_bytes, dead_bytes, .. } = usage;
    let StorageUsage { reserved_bytes, scrubbed, disk, wholeness, disks, .. } = usage;
    let Scrubbed { blobs: read, bytes, damaged, rounds, reached_millis } = scrubbed;
    let reached_age_seconds = reached_millis.map(|millis| now.millis().saturating_sub(millis) / 1000);
    let scrub = Scrub { blobs: read, bytes, damaged, rounds, reached_age_seconds };
    let retired = disk == DiskState::Retired;
    let lacking = wholeness == Wholeness::Lacking;
    let data_dirs = disks.into_iter().map(data_dir).collect();
    Disk {
        capacity_bytes,
        free_bytes,
        reserved_bytes,
        other_sharers,
        blobs,
        live_bytes,
        short_bytes: usage.short_bytes,
        dead_bytes,
        scrub,
        retired,
        full,
        index_full,
        lacking,
        data_dirs,
    }
}

fn data_dir(disk: DiskUsage) -> DataDir {
    let DiskUsage { path, condition, why, capacity_bytes, free_bytes, blobs, live_bytes } = disk;
    let state = match condition {
        DiskCondition::Sound => "sound",
        DiskCondition::Full => "full",
        DiskCondition::Retired => "retired",
        DiskCondition::Out => "out",
    };
    DataDir { path, state: state.to_owned(), reason: why, capacity_bytes, free_bytes, blobs, live_bytes }
}

fn told_group(group: GroupId, status: Option<&GroupStatus>, summary: Option<&GroupSummary>) -> Group {
    let names = |nodes: &[NodeId]| nodes.iter().map(NodeId::to_string).collect();
    Group {
        group: group.0,
        quorum: summary.is_some(),
        leader: status.and_then(|status| status.leader).map(|leader| leader.to_string()),
        term: status.map_or(0, |status| status.term),
        voters: status.map(|status| names(&status.voters)).unwrap_or_default(),
        learners: status.map(|status| names(&status.learners)).unwrap_or_default(),
        followers: status.map(followers).unwrap_or_default(),
        last_log_index: status.and_then(|status| status.last_log_index),
        applied_index: status.and_then(|status| status.applied_index),
        snapshot_index: status.and_then(|status| status.snapshot_index),
        log_entries: status.map_or(0, GroupStatus::log_entries),
        apply_busy: None,
        repairs: summary.map(|summary| summary.repairs),
        garbage_entries: summary.map(|summary| summary.garbage_entries),
        garbage_bytes: summary.map(|summary| summary.garbage_bytes),
        stopped_buckets: Vec::new(),
    }
}

fn followers(status: &GroupStatus) -> Vec<Follower> {
    let told = status.members.iter().map(|member| Follower {
        node: member.node.to_string(),
        lag_entries: member.matched_index.map(|_| member.lag),
        silent_seconds: member.silence.map(|silence| silence.as_secs_f64()),
        lost_entries: member.lost_entries,
    });
    told.collect()
}

fn data(view: Option<&ClusterView>, work: &BackgroundStatus, groups: &[Group]) -> Data {
    let placements = view.map_or(&[][..], ClusterView::placements);
    let sum = |of: fn(&Group) -> Option<u64>| groups.iter().map(of).sum::<Option<u64>>();
    Data {
        placement_groups: placements.len() as u64,
        moving: placements.iter().filter(|state| state.moves()).count() as u64,
        to_move: work.groups_waiting as u64,
        without_room: view.map_or(0, |view| groups_without_room(view, &|node| signs_of(work, node).cloned()))
            as u64,
        under_replicated: view.map_or(0, |view| under_replicated_groups(view, &work.nodes)) as u64,
        unwritable: view.map_or(0, |view| unwritable_groups(view, &work.nodes)) as u64,
        unreadable: None,
        repairs: sum(|group| group.repairs),
        garbage_entries: sum(|group| group.garbage_entries),
        garbage_bytes: sum(|group| group.garbage_bytes),
    }
}

fn told(work: &BackgroundStatus) -> Work {
    Work {
        pulled_blobs: work.pulled_blobs,
        pulled_bytes: work.pulled_bytes,
        unreadable_blobs: work.unreadable_blobs,
        repairs_done: work.repairs_done,
        repairs_pending: work.repairs_pending,
        damage_repaired: work.damage_repaired,
        damage_pending: work.damage_pending,
        orphans_deleted: work.orphans_deleted,
        strays_deleted: work.strays_deleted,
        audits: work.audits,
    }
}
