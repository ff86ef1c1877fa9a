//! What the nodes of a process share.

use super::index_disks::Assignment;
use super::local_node::{LocalNode, LocalNodes};
use esker_cluster::ClusterView;
use esker_node::disks::known_disks::KnownDisks;
use esker_node::disks::survey::Survey;
use esker_node::disks::{DiskSet, DiskState, DiskStatus};
use esker_node::forming::Waiting;
use esker_node::node_network::Credentials;
use esker_node::open_stores::World;
use esker_node::settings::{
    Beginning, DataDirs, DiskNode, IndexDisk, RootKeys, Settings, SharedDevice, WithoutData,
};
use esker_rpc::transport::Switchboard;
use esker_types::{NodeId, NodeRole, NodeState};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How long data disks wait for an index disk that is open, but has not started.
const INDEX_DISK_START: Duration = Duration::from_secs(10);
/// How long a data disk that has restarted takes to be used again.
const SETTLING: Duration = Duration::from_secs(5);

/// The process, as its disks' nodes and their supervisors see it.
pub(super) struct Machine {
    pub(super) settings: Settings,
    pub(super) shared_device: SharedDevice,
    pub(super) world: World,
    pub(super) credentials: Credentials,
    pub(super) switchboard: Switchboard,
    pub(super) nodes: Arc<LocalNodes>,
    pub(super) disks: DiskSet,
    pub(super) states: watch::Sender<Vec<DiskStatus>>,
    /// What was last found on each disk.
    pub(super) surveys: watch::Sender<Vec<Survey>>,
    pub(super) known: watch::Sender<KnownDisks>,
    pub(super) assignment: watch::Sender<Assignment>,
    /// Held by the data disk that is the next to leave a removed index disk.
    pub(super) departure: tokio::sync::Mutex<()>,
    pub(super) waiting: Arc<Waiting>,
    /// The root keys of a store that has none, the same on whichever disk notices first.
    pub(super) new_keys: RootKeys,
    /// The root keys that a disk had in its file, and found in force. Another disk's may have replaced them since.
    pub(super) kept_keys: watch::Sender<Vec<RootKeys>>,
    /// Cancelled once the process is told to stop.
    pub(super) leaving: CancellationToken,
    /// Cancelled once the nodes are to close.
    pub(super) closing: CancellationToken,
}

/// Why a node is started, which decides how it gets its cluster if it has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// No disk is a member yet: all form a cluster, or join one, as the settings say.
    FirstStart,
    /// A sibling is a member.
    BesideMember,
    /// It found its index corrupt.
    Rebuild,
}

impl Machine {
    pub(super) fn status(&self, disk: usize) -> DiskStatus {
        self.states.borrow()[disk].clone()
    }

    pub(super) fn set_state(&self, disk: usize, state: DiskState) {
        if !state.is_active() {
            self.assignment.send_modify(|assignment| {
                let node = assignment.open.remove(&disk);
                assignment.removed.extend(node.filter(|_| state == DiskState::Removed));
            });
        }
        self.states.send_modify(|states| states[disk].state = state);
    }

    /// Notes which nodes have a replica, and sends connections that name no disk to the gateway's node.
    pub(super) fn note_replicas(&self, chosen: Option<NodeId>) {
        let replica = |disk: &DiskStatus| self.nodes.get(disk.node?)?.serving.get()?.probe.replicas.get();
        self.states.send_modify(|states| {
            for disk in states {
                disk.has_replica = replica(disk).is_some();
                if chosen.is_some() && disk.node == chosen {
                    self.switchboard.prefer(&disk.path.to_string_lossy());
                }
            }
        });
    }

    /// Chooses the index disk of a data disk, once each is open or has failed. A new store's data disks wait until it has formed,
    /// since other servers must reach a founder at this one's address.
    pub(super) async fn choose_index_disk(&self, disk: usize, occasion: Occasion) -> Option<IndexDisk> {
        if self.status(disk).is_index_disk {
            return None;
        }
        let is_pending = |(at, other): (usize, &DiskStatus)| {
            let is_open = occasion != Occasion::FirstStart && self.assignment.borrow().open.contains_key(&at);
            other.is_index_disk && other.state == DiskState::Starting && !is_open
        };
        // The machine has a sender.
        let _ = self.states.subscribe().wait_for(|all| !all.iter().enumerate().any(is_pending)).await;
        // An index disk may yet fail to open its log, and moving there would cost two rebuilds. A new one needs the data disks to join.
        let is_old: Vec<bool> =
            self.surveys.borrow().iter().map(|survey| survey.cluster().is_some()).collect();
        let is_unproven = |(other, is_old): (&DiskStatus, &bool)| {
            *is_old && other.is_index_disk && other.state == DiskState::Starting
        };
        let _ = timeout(
            INDEX_DISK_START,
            self.states.subscribe().wait_for(|all| !all.iter().zip(&is_old).any(is_unproven)),
        )
        .await;
        let mut chosen = None;
        self.assignment.send_modify(|assignment| chosen = assignment.choose(disk));
        let chosen = chosen.map(|(at, node)| IndexDisk { path: self.status(at).path, node });
        self.states.send_modify(|states| states[disk].blob_index = chosen.as_ref().map(|it| it.path.clone()));
        chosen
    }

    /// Waits until an index disk is out of use.
    pub(super) async fn await_loss(&self, index_disk: Option<&IndexDisk>) {
        let Some(IndexDisk { node, .. }) = index_disk else { return std::future::pending().await };
        // The machine has a sender.
        let _ = self.assignment.subscribe().wait_for(|it| it.open.values().all(|open| open != node)).await;
    }

    /// Waits until a data disk has to leave its index disk. A removed one still works, so its data disks re-index one at a time.
    pub(super) async fn await_departure(&self, disk: usize, index_disk: Option<&IndexDisk>) {
        self.await_loss(index_disk).await;
        let is_removed = index_disk.is_some_and(|it| self.assignment.borrow().removed.contains(&it.node));
        if is_removed && self.status(disk).state == DiskState::Running {
            let _turn = self.departure.lock().await;
            let is_away = |other: &DiskStatus| !other.is_index_disk && other.state == DiskState::Starting;
            // The machine has a sender.
            let _ = self.states.subscribe().wait_for(|all| !all.iter().any(is_away)).await;
            sleep(SETTLING).await;
            self.set_state(disk, DiskState::Starting);
        }
    }

    /// Whether a node has left, or keeps its blob index elsewhere than on this index disk.
    pub(super) fn has_left(&self, node: NodeId, index_disk: NodeId) -> bool {
        let position = self.states.borrow().iter().position(|disk| disk.node == Some(node));
        match position {
            Some(disk) => self.assignment.borrow().used.get(disk) != Some(&Some(index_disk)),
            None => !self.known.borrow().nodes.contains_key(&node),
        }
    }

    /// Forgets the nodes that the cluster has removed, and the index disks that it has lost. Those that run may have yet to register.
    pub(super) fn forget_removed(&self, view: &ClusterView) {
        let states = self.states.borrow().clone();
        let runs = |node| states.iter().any(|disk| disk.node == Some(node) && disk.state.is_active());
        let is_expected = |node| {
            view.node(node).is_some_and(|record| {
                record.takes_part()
                    || record.state == NodeState::Lost && record.info.roles.has(NodeRole::Storage)
            })
        };
        self.known.send_modify(|known| known.nodes.retain(|node, _| runs(*node) || is_expected(*node)));
    }

    /// Whether another disk has already dealt with the root keys in the settings, at this start or an earlier one. This one
    /// would take them for a change, and revive them if they were retired since.
    pub(super) fn has_missed_root_keys(&self, path: &Path) -> bool {
        let Some(keys) = &self.settings.root_keys else { return false };
        let surveys = self.surveys.borrow();
        let has_record = |survey: &Survey| survey.last_start.gave(keys);
        if surveys.iter().any(|survey| survey.path == path && has_record(survey)) {
            return false;
        }
        let has_agreed = |node: &Arc<LocalNode>| {
            node.serving().keys.agreement.as_ref().is_some_and(|agreement| agreement.borrow().is_some())
        };
        surveys.iter().any(has_record) || self.nodes.started().iter().any(has_agreed)
    }

    /// The settings of the node on a disk.
    pub(super) fn node_settings(
        &self,
        disk: usize,
        occasion: Occasion,
        index_disk: Option<IndexDisk>,
    ) -> Settings {
        let DiskStatus { path, address, is_index_disk, .. } = self.status(disk);
        let local: Vec<String> = self.states.borrow().iter().map(|disk| disk.address.clone()).collect();
        let siblings: Vec<String> = local.iter().filter(|other| **other != address).cloned().collect();
        let mut settings = self.settings.clone();
        let (seeds, disks) = (settings.cluster.seeds(), local.len());
        let (data_disks, index_disks) =
            local.split_at(settings.disks.as_ref().map_or(disks, |it| it.data_disks().len()));
        if is_index_disk {
            settings.cluster.become_index_disk(index_disks.len());
        }
        settings.cluster.beginning = match occasion {
            Occasion::FirstStart => settings.cluster.beginning_of_disk(&address, data_disks, index_disks),
            // Not the seeds, which may have become another cluster since.
            Occasion::BesideMember | Occasion::Rebuild => Beginning::Join(siblings.clone()),
        };
        let (others, is_restarted) = ([siblings, seeds].concat(), occasion == Occasion::Rebuild);
        settings.cluster.disk_node = Some(DiskNode { address, others, disks, is_restarted, index_disk });
        settings.data_dirs =
            DataDirs { system: path, others: self.settings.data_dirs.others_of_disk(disk).to_vec() };
        // The plan has judged all disks together, but one that has vanished since must not get a new node on its mount point.
        let has_node = self.surveys.borrow()[disk].node().is_some();
        settings.without_data = if has_node { WithoutData::Refuse } else { WithoutData::Create };
        settings
    }
}
