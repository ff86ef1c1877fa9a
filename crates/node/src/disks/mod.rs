//! The disks of a process that was started with `--disk`, as its nodes and their operators see them.
//!
//! The nodes themselves are run by the server's `disk_nodes`.

pub mod backing;
pub mod known_disks;
pub mod mount_point;
pub mod plan;
pub mod survey;

use crate::settings::SharedDevice;
use backing::Backing;
use esker_client::api::cluster::status::{ServerDisk, ServerDiskState};
use esker_types::NodeId;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};

/// One `--disk`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskStatus {
    /// As `--disk` names it.
    pub path: PathBuf,
    /// The address of its node.
    pub address: String,
    /// The node that this process last found there.
    pub node: Option<NodeId>,
    /// Whether its node runs.
    pub state: DiskState,
    /// Whether it is an `--index-disk`.
    pub is_index_disk: bool,
    /// The index disk that has its blob index.
    pub blob_index: Option<PathBuf>,
    /// Whether its node has a replica of the index that serves.
    pub has_replica: bool,
    /// What it was stored on when it was last admitted.
    pub backing: Backing,
    /// The server's `--allow-shared-device`.
    pub shared_device: SharedDevice,
}

/// What a disk's node is doing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskState {
    /// Its node is opening its files, or waiting for the cluster.
    Starting,
    /// Its node serves.
    Running,
    /// It has stopped, or could not start, for this reason.
    Failed(String),
    /// The directory is empty where a disk used to be. It waits for the operator, since it may just not be mounted.
    Empty,
    /// The cluster gave its node up.
    Removed,
}

impl DiskState {
    /// Whether a node runs there, or is about to.
    pub fn is_active(&self) -> bool {
        matches!(self, DiskState::Starting | DiskState::Running)
    }
}

impl fmt::Display for DiskState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskState::Starting => f.write_str("is starting"),
            DiskState::Running => f.write_str("is in use"),
            DiskState::Failed(why) => write!(f, "has failed: {why}"),
            DiskState::Empty => f.write_str(
                "is empty, and may be the place of a disk that is missing: mount the disk, or a new one, and run `esker admin disk replace`",
            ),
            DiskState::Removed => {
                f.write_str("was given up by the cluster: empty it, and run `esker admin disk replace`")
            }
        }
    }
}

/// Why no node was started on a disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum DiskError {
    #[error("{} is not a --disk of this server", .0.display())]
    Unknown(PathBuf),
    #[error("{} is in use", .0.display())]
    InUse(PathBuf),
    #[error("{} can't be used: {why}", path.display())]
    Unusable { path: PathBuf, why: String },
    #[error("the server is stopping")]
    Stopping,
}

/// A request to start a disk's node, and where its answer goes.
pub struct StartRequest {
    /// Only check the directory, and start nothing.
    pub is_dry_run: bool,
    /// Takes the supervisor's decision.
    pub answer: oneshot::Sender<Result<(), DiskError>>,
}

/// All disks of the process. Cheap to clone.
#[derive(Clone)]
pub struct DiskSet {
    states: watch::Receiver<Vec<DiskStatus>>,
    /// In the order of the states.
    requests: Arc<[mpsc::Sender<StartRequest>]>,
}

impl DiskSet {
    /// Takes a state and a supervisor's queue for each disk, in the same order.
    pub fn new(
        states: watch::Receiver<Vec<DiskStatus>>,
        requests: Vec<mpsc::Sender<StartRequest>>,
    ) -> DiskSet {
        DiskSet { states, requests: requests.into() }
    }

    /// Every `--disk` of the process, in the order given.
    pub fn states(&self) -> watch::Receiver<Vec<DiskStatus>> {
        self.states.clone()
    }

    /// The same as operators see them.
    pub fn describe(&self) -> Vec<ServerDisk> {
        self.states.borrow().iter().map(describe).collect()
    }

    /// The devices that several disks in use depend on.
    pub fn shared_devices(&self) -> Vec<String> {
        let states = self.states.borrow();
        let in_use: Vec<&Backing> =
            states.iter().filter(|disk| disk.state.is_active()).map(|disk| &disk.backing).collect();
        backing::shared_devices(&in_use).into_iter().map(str::to_owned).collect()
    }

    /// Logs those devices, if there are any.
    pub fn warn_of_shared_devices(&self) {
        let devices = self.shared_devices().join(", ");
        if !devices.is_empty() {
            tracing::warn!(
                "some disks share a device ({devices}), and would fail together: give each disk a device of its own"
            );
        }
    }

    /// Starts a node on a disk whose node is not running: the same node if the directory has one, and otherwise a new node
    /// that replaces the old one at this address. Returns once the disk is [`Starting`](DiskState::Starting).
    pub async fn start(&self, path: &Path) -> Result<(), DiskError> {
        self.request(path, false).await
    }

    /// Whether [`start`](Self::start) would accept what is in the directory now.
    pub async fn check(&self, path: &Path) -> Result<(), DiskError> {
        self.request(path, true).await
    }

    async fn request(&self, path: &Path, is_dry_run: bool) -> Result<(), DiskError> {
        let index = self.states.borrow().iter().position(|disk| disk.path == path);
        let index = index.ok_or_else(|| DiskError::Unknown(path.to_owned()))?;
        let (sender, answer) = oneshot::channel();
        let request = StartRequest { is_dry_run, answer: sender };
        self.requests[index].send(request).await.map_err(|_| DiskError::Stopping)?;
        answer.await.unwrap_or(Err(DiskError::Stopping))
    }

    /// Waits until no disk has a node any more, and says what became of each.
    pub async fn exhausted(&self) -> String {
        let mut states = self.states();
        // An error means that nothing changes any more.
        let _ = states.wait_for(|disks| !disks.iter().any(|disk| disk.state.is_active())).await;
        let describe = |disk: &DiskStatus| format!("{} {}", disk.path.display(), disk.state);
        states.borrow().iter().map(describe).collect::<Vec<_>>().join("; ")
    }
}

fn describe(disk: &DiskStatus) -> ServerDisk {
    let (state, reason) = match &disk.state {
        DiskState::Starting => (ServerDiskState::Starting, ""),
        DiskState::Running => (ServerDiskState::Running, ""),
        DiskState::Failed(why) => (ServerDiskState::Failed, why.as_str()),
        DiskState::Empty => (ServerDiskState::Empty, ""),
        DiskState::Removed => (ServerDiskState::Removed, ""),
    };
    // A disk that is out of use may be a bare mount point, or its device's name may have passed to another.
    let backing = if disk.state.is_active() { disk.backing.clone() } else { Backing::default() };
    ServerDisk {
        address: disk.address.clone(),
        path: disk.path.display().to_string(),
        node: disk.node.map(|node| node.to_string()),
        state,
        reason: reason.to_owned(),
        is_index_disk: disk.is_index_disk,
        blob_index: disk.blob_index.as_ref().map(|path| path.display().to_string()),
        devices: backing.devices.into_iter().collect(),
        space_pool: backing.space_pool,
        shared_device_allowed: disk.shared_device == SharedDevice::Allowed,
    }
}
