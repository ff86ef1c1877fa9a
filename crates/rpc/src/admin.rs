//! What operators ask of any node.

use crate::storage::BlobInfo;
use async_trait::async_trait;
use bytes::Bytes;
use esker_types::{BlobId, ByteRange, ErasureMode, GroupId, NodeId, Timestamp};
use futures::stream::BoxStream;
use std::num::{NonZeroU8, NonZeroU64};
use std::time::Duration;

/// A node, as operators command it. Every request may be repeated.
#[async_trait]
pub trait AdminApi: Send + Sync + 'static {
    /// Returns JSON as text, so that a reply from a newer release is passed on with the members that this one does not know.
    async fn operate(&self, request: AdminRequest) -> Result<String, ControlError>;

    /// Short for [`AdminRequest::Status`], which nodes also ask of one another.
    async fn status(&self) -> Result<String, ControlError> {
        self.operate(AdminRequest::Status).await
    }

    /// Answers a backup. Only this process's gateway asks.
    async fn backup(&self, _: BackupRequest) -> Result<BackupReply, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }
}

/// An operator's request that a node answers, rather than its gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminRequest {
    /// The state of the cluster as this node knows it.
    Status,
    /// The last day of a node's metrics.
    MetricHistory(NodeId),
    /// A poll of the live trace at all gateways, as JSON.
    Trace(String),
    /// The wrapped keys of all gateways. Only this process's gateway asks.
    KeyLeases,
    /// Has every node remove deleted data from its files, and says which are not done. Only this process's jobs ask.
    Shred(ShredTicket),
    /// Has the empty node at an address, which waits for it, join this node's cluster.
    Add(String),
    /// Begins to move a node's data and votes away.
    Drain(NodeId),
    /// Takes a drain back: the node stays, and gets its share of the data again.
    Undrain(NodeId),
    /// Removes a node that holds nothing any more.
    Remove(NodeId),
    /// Declares a node lost for good, so that others take its place. The second one, if it is given, must be a member.
    Replace(NodeId, Option<NodeId>, DataLoss),
    /// Changes what all nodes agree about.
    ChangeSettings(SettingsChange),
    /// The format levels that the cluster's nodes know.
    UpgradeStatus,
    /// Raises the cluster's format level to the newest that this node knows, if every other node knows it, too.
    FinishUpgrade,
    /// Makes a new identity key, if no node has the cluster's any more.
    ReplaceIdentityKey,
    /// Shows or changes the keys of root.
    RootKeys(RootKeysRequest),
    /// Lists or replaces disks. The reply has the disks of one process.
    Disks(DisksRequest),
    /// Shows or changes erasure coding.
    Erasure(ErasureRequest),
}

/// Identifies the job for which nodes remove deleted data from their files. A node covers what was deleted before it first saw this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShredTicket {
    /// The job's number.
    pub job: u32,
    /// Uploads with a later date don't concern this pass.
    pub began: Timestamp,
    /// The earlier passes wait for uploads and workers to end, so that the last finds all their data deleted.
    pub is_last: bool,
}

/// The reply to an [`AdminRequest`] that has no result.
pub const EMPTY_REPLY: &str = "{}";

/// What `esker backup` and `esker accept-loss` ask of a node. A list of groups names the further ones to leave out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupRequest {
    /// Which further groups a partial backup has to leave out. The reply has two bytes for each, big-endian.
    Probe,
    /// Takes a hold on garbage for this holder. The reply is the cluster's id.
    Hold(u64, Vec<GroupId>),
    /// Extends that hold. Refused if it has expired.
    Renew(u64, Vec<GroupId>),
    /// Ends that hold.
    Release(u64, Vec<GroupId>),
    /// All rows of the index as of one moment, after every write that was acknowledged so far.
    Rows(Vec<GroupId>),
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
    /// The cluster has given this node up. Releases up to format level 5 send and recognise only the text.
    #[error("node {0} was declared lost or removed, and can't come back: start with an empty data directory")]
    Gone(NodeId),
    /// Nobody could be reached who can do it. It may be done all the same.
    #[error("{0}")]
    Unavailable(String),
    /// The secret or the cluster is another one.
    #[error("access denied: {0}")]
    Denied(String),
}
