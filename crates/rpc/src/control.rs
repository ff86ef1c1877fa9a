//! What nodes ask one another to form a cluster and to change it, and what operators ask of any node.

use crate::storage::BlobInfo;
use async_trait::async_trait;
use bytes::Bytes;
use esker_types::{BlobId, ByteRange, ClusterId, ErasureMode, FormatLevel, GroupId, NodeId, NodeInfo};
use futures::stream::BoxStream;
use std::fmt;
use std::num::{NonZeroU8, NonZeroU64};
use std::time::Duration;

/// What `esker backup` and `esker accept-loss` ask of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupRequest {
    /// Takes a hold on garbage for this holder. The reply is the cluster's id.
    Hold(u64),
    /// Extends that hold. Refused if it has expired.
    Renew(u64),
    /// Ends that hold.
    Release(u64),
    /// All rows of the index as of one moment, after every write that was acknowledged so far.
    Rows,
    /// A blob as it is stored. It is empty if every replica lacks it or is damaged.
    Blob(BlobId, ByteRange),
    /// Which of these blobs no storage node has intact. The reply has a byte for each: 1 if it is lost, otherwise 0.
    /// Refused while a node or a disk can't be asked.
    Lost(LossStep, Vec<BlobInfo>),
}

/// How blobs are checked, and what happens to the lost ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossStep {
    /// Reads only the blobs that no node claims to have.
    Find,
    /// Reads all of them.
    Read,
    /// Reads all of them, and records the loss of those that are lost as accepted.
    Accept,
}

impl LossStep {
    /// Most blobs of one request, which names them in its URL.
    pub const BLOBS_MAX: usize = 100;
}

/// The bytes that answer a [`BackupRequest`].
pub type BackupReply = BoxStream<'static, Result<Bytes, ControlError>>;

/// How far a node has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinStage {
    /// Its data directory is new: it belongs to no cluster.
    Empty,
    /// It was told its cluster, whose first group has not formed as far as it knows.
    Adopted,
    /// It is a member of a cluster that was formed.
    Member,
}

/// What a node says of itself to whoever shows the cluster's secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The node.
    pub node: NodeId,
    /// Its cluster, if it belongs to one.
    pub cluster: Option<ClusterId>,
    /// How far it has come.
    pub stage: JoinStage,
    /// Where it says that others reach it.
    pub address: String,
    /// The peers that it was told to form a cluster with, sorted; empty if none.
    pub peers: Vec<String>,
    /// The format levels that it knows and uses.
    pub levels: Levels,
}

/// The format levels of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Levels {
    /// The newest that its release knows.
    pub newest: FormatLevel,
    /// The one that its data directory is marked with: releases that don't know it refuse the directory.
    pub marked: FormatLevel,
}

impl Levels {
    /// Those of the first release, which says nothing of levels.
    pub const FIRST: Levels = Levels { newest: FormatLevel::One, marked: FormatLevel::One };
}

/// A cluster to be formed: every node of it is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Formation {
    /// Its id, chosen by the node that forms it.
    pub cluster: ClusterId,
    /// Its first members and their addresses, in order of the ids.
    pub members: Vec<(NodeId, String)>,
}

/// What is to change of the [settings](esker_types::ClusterSettings) that all nodes agree about. What is not given stays
/// as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct SettingsChange {
    /// Replicas of each blob.
    pub replicas: Option<NonZeroU8>,
    /// Voters of each Raft group.
    pub voters: Option<NonZeroU8>,
}

/// What an operator asks about erasure coding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErasureRequest {
    /// The settings, the coded data and the work that is left.
    Status,
    /// What this mode would mean, or the current one. It changes nothing.
    Plan(Option<ErasureMode>),
    /// To change the settings.
    Change(ErasureChange),
    /// To code and recode all existing data now.
    Run,
}

/// A change of the erasure settings. What is not given stays as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ErasureChange {
    /// Whether blobs are coded, and with which code.
    pub mode: Option<ErasureMode>,
    /// Whether the code may have only one parity shard.
    pub accepts_single_parity: bool,
    /// The age at which replicas are coded.
    pub after: Option<Duration>,
    /// The rate limit of background coding on each node.
    pub bytes_per_second: Option<NonZeroU64>,
    /// Other settings of the same command. Nothing changes unless all are valid.
    pub others: SettingsChange,
}

/// The key that seals the secrets of access keys, on its way from one node to another.
#[derive(Clone, PartialEq, Eq)]
pub struct IdentityKeyBytes(pub [u8; 32]);

impl fmt::Debug for IdentityKeyBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IdentityKeyBytes(…)")
    }
}

/// What an operator asks about the keys of root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RootKeysRequest {
    /// Which there are.
    Show,
    /// To end the pair with this id.
    Retire(String),
    /// To make a new pair that takes the place of all others, which go on working for a while.
    Reset,
}

/// What is asked about the disks of a process that was started with `--disk`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DisksRequest {
    /// Their states.
    List,
    /// To use the new or repaired disk with this address. Any member passes it on to the disk's process.
    Replace(String),
}

/// What an operator says of data that may be nowhere else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataLoss {
    /// It must not be lost.
    Refused,
    /// It is gone anyway.
    Accepted,
}

/// Why a node did not do what was asked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ControlError {
    /// It can't be done as things are; the text says why and what to do.
    #[error("{0}")]
    Refused(String),
    /// There is no such node.
    #[error("there is no node {0}")]
    NoSuchNode(NodeId),
    /// Nobody could be reached who can do it. It may be done all the same.
    #[error("{0}")]
    Unavailable(String),
    /// The secret or the cluster is another one.
    #[error("access denied: {0}")]
    Denied(String),
}

/// A node, as other nodes and operators command it. All of it may be repeated.
#[async_trait]
pub trait Control: Send + Sync + 'static {
    /// Who the node is.
    async fn hello(&self) -> Result<Hello, ControlError>;

    /// Makes an empty node a member of a cluster that is being formed.
    async fn form(&self, formation: Formation) -> Result<(), ControlError>;

    /// Asks the cluster, through this member, to take a node in, whose release knows format levels up to `newest`. Returns
    /// once it is registered.
    async fn join(&self, node: NodeId, info: NodeInfo, newest: FormatLevel) -> Result<(), ControlError>;

    /// Asks an empty node, which waits for it, to join the cluster of which `seed` is a member.
    async fn invite(&self, seed: String) -> Result<(), ControlError>;

    /// The state of the cluster as this node knows it: JSON, documented with `esker admin status --json`.
    async fn status(&self) -> Result<String, ControlError>;

    /// Begins to move a node's data and votes away.
    async fn drain(&self, node: NodeId) -> Result<(), ControlError>;

    /// Takes a drain back: the node stays, and gets its share of the data again.
    async fn undrain(&self, node: NodeId) -> Result<(), ControlError>;

    /// Removes a node that holds nothing any more.
    async fn remove(&self, node: NodeId) -> Result<(), ControlError>;

    /// Declares a node lost for good, so that others take its place: `new`, if it is given, must be a member.
    async fn replace(&self, old: NodeId, new: Option<NodeId>, loss: DataLoss) -> Result<(), ControlError>;

    /// Changes what all nodes agree about.
    async fn change_settings(&self, change: SettingsChange) -> Result<(), ControlError>;

    /// The last day of a node's metrics, as JSON for the web console.
    async fn metric_history(&self, _: NodeId) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// The state of this node's replica of a Raft group: JSON, like one of the groups in [`status`](Self::status). Asks nobody.
    async fn replica_status(&self, _: GroupId) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// The format levels that the cluster's nodes know: JSON, documented with `esker admin upgrade status --json`.
    async fn upgrade(&self) -> Result<String, ControlError>;

    /// Raises the cluster's format level to the newest that this node knows, if every other node knows it, too. From then on
    /// no older release can take part.
    async fn finish_upgrade(&self) -> Result<(), ControlError>;

    /// Answers a backup. Only this process's gateway asks.
    async fn backup(&self, _: BackupRequest) -> Result<BackupReply, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// The key that seals the secrets of access keys, for a node of the same cluster.
    async fn identity_key(&self) -> Result<IdentityKeyBytes, ControlError> {
        Err(ControlError::Unavailable("this node does not have the identity key".to_owned()))
    }

    /// Makes a new identity key, if no node has the cluster's any more. What was sealed with that is of no use from then on.
    async fn replace_identity_key(&self) -> Result<(), ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// Shows or changes the keys of root: JSON, documented with `esker admin root-key --json`. A new pair is told with its secret
    /// key, this once.
    async fn root_keys(&self, _: RootKeysRequest) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// Lists or replaces disks. The reply is JSON: the disks of one process, as in `esker admin disk list --json`.
    async fn disks(&self, _: DisksRequest) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// Shows or changes erasure coding. The reply is JSON, as `esker admin erasure` prints it. Only this process's gateway asks.
    async fn erasure(&self, _: ErasureRequest) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// Has the empty node at an address, which waits for it, join this node's cluster. Returns its id.
    async fn add(&self, _address: String) -> Result<NodeId, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }
}
