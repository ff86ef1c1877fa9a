//! What nodes ask one another to form a cluster and to join it.

use crate::admin::{AdminApi, AdminRequest, ControlError, ShredTicket};
use async_trait::async_trait;
use esker_types::{ClusterId, FormatLevel, GroupId, NodeId, NodeInfo};
use std::fmt;
use std::net::IpAddr;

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
    /// The nodes with the metadata role and their addresses, as far as it knows them. Releases up to 0.5.0 name none.
    pub metadata_nodes: Vec<(NodeId, String)>,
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

/// The key that seals the secrets of access keys, on its way from one node to another.
#[derive(Clone, PartialEq, Eq)]
pub struct IdentityKeyBytes(pub [u8; 32]);

impl fmt::Debug for IdentityKeyBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IdentityKeyBytes(…)")
    }
}

/// A node, as other nodes call it. They also pass operators' requests on to it. All of it may be repeated.
#[async_trait]
pub trait Control: AdminApi {
    /// Who the node is.
    async fn hello(&self) -> Result<Hello, ControlError>;

    /// Makes an empty node a member of a cluster that is being formed.
    async fn form(&self, formation: Formation) -> Result<(), ControlError>;

    /// Asks the cluster, through this member, to take a node in, whose release knows format levels up to `newest`. Returns
    /// once it is registered.
    async fn join(&self, node: NodeId, info: NodeInfo, newest: FormatLevel) -> Result<(), ControlError>;

    /// Asks an empty node, which waits for it, to join the cluster of which `seed` is a member.
    async fn invite(&self, seed: String) -> Result<(), ControlError>;

    /// The state of this node's replica of a Raft group: JSON, like one of the groups in [`status`](AdminApi::status). Asks nobody.
    async fn replica_status(&self, _: GroupId) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// Answers [a poll](crate::AdminRequest::Trace) for the gateway of this node's process. Asks nobody.
    async fn trace(&self, _: String) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// The wrapped keys and findings of the gateway of this node's process, as JSON. Asks nobody. Earlier releases refuse.
    async fn gateway_state(&self) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// Starts or continues [shredding](crate::AdminRequest::Shred) on this node, if it is the named one. The reply is its state, as JSON.
    async fn shred(&self, _: NodeId, _: ShredTicket) -> Result<String, ControlError> {
        Err(ControlError::Refused("this node can't do that".to_owned()))
    }

    /// The key that seals the secrets of access keys, for a node of the same cluster.
    async fn identity_key(&self) -> Result<IdentityKeyBytes, ControlError> {
        Err(ControlError::Unavailable("this node does not have the identity key".to_owned()))
    }

    /// Records a request that came through the cluster port, and so past no gateway. It has no outcome if the caller went away.
    fn audit(&self, _source: Option<IpAddr>, _: &AdminRequest, _outcome: Option<Result<(), &ControlError>>) {}
}
