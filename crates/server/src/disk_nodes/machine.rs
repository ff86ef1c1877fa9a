//! What the nodes of a process share.

use super::local_node::{LocalNode, LocalNodes};
use esker_cluster::ClusterView;
use esker_node::disks::known_disks::KnownDisks;
use esker_node::disks::survey::Survey;
use esker_node::disks::{DiskSet, DiskState, DiskStatus};
use esker_node::forming::Waiting;
use esker_node::node_network::Credentials;
use esker_node::open_stores::World;
use esker_node::settings::{Beginning, DataDirs, DiskNode, RootKeys, Settings, SharedDevice, WithoutData};
use esker_rpc::transport::Switchboard;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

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
        self.states.send_modify(|states| states[disk].state = state);
    }

    /// Forgets the nodes that the cluster has removed. Those that run may have yet to register.
    pub(super) fn forget_removed(&self, view: &ClusterView) {
        let states = self.states.borrow().clone();
        let runs = |node| states.iter().any(|disk| disk.node == Some(node) && disk.state.is_active());
        self.known
            .send_modify(|known| known.nodes.retain(|node, _| runs(*node) || view.node(*node).is_some()));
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
    pub(super) fn node_settings(&self, disk: usize, occasion: Occasion) -> Settings {
        let DiskStatus { path, address, .. } = self.status(disk);
        let local: Vec<String> = self.states.borrow().iter().map(|disk| disk.address.clone()).collect();
        let siblings: Vec<String> = local.iter().filter(|other| **other != address).cloned().collect();
        let mut settings = self.settings.clone();
        let (seeds, disks) = (settings.cluster.seeds(), local.len());
        settings.cluster.beginning = match (occasion, &self.settings.cluster.beginning) {
            (Occasion::FirstStart, Beginning::Alone | Beginning::Peers(_)) => {
                let peers: BTreeSet<String> = local.into_iter().chain(seeds.clone()).collect();
                Beginning::Peers(peers.into_iter().collect())
            }
            (Occasion::FirstStart, given) => given.clone(),
            // Not the seeds, which may have become another cluster since.
            (Occasion::BesideMember | Occasion::Rebuild, _) => Beginning::Join(siblings.clone()),
        };
        let (others, is_restarted) = ([siblings, seeds].concat(), occasion == Occasion::Rebuild);
        settings.cluster.disk_node = Some(DiskNode { address, others, disks, is_restarted });
        settings.data_dirs =
            DataDirs { system: path, others: self.settings.data_dirs.others_of_disk(disk).to_vec() };
        // The plan has judged all disks together.
        settings.without_data = WithoutData::Create;
        settings
    }
}
