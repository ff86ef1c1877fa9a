//! What a node shows of itself in each call, and measures the calls of others by.

use crate::transport::{Claims, ClusterSecret};
use esker_env::Clock;
use esker_types::{ClusterId, NodeId};
use std::sync::{Arc, OnceLock};

/// The cluster that this process belongs to: empty until it does, and then the same for good.
#[derive(Clone, Debug, Default)]
pub struct ClusterCell {
    cluster: Arc<OnceLock<ClusterId>>,
    claims: Arc<Claims>,
}

impl ClusterCell {
    /// A cell that knows its cluster already.
    pub fn of(cluster: ClusterId) -> ClusterCell {
        ClusterCell { cluster: Arc::new(OnceLock::from(cluster)), claims: Arc::default() }
    }

    /// An empty cell for one of several nodes of a process, which share its address and so the claims on it.
    pub fn sharing(claims: Arc<Claims>) -> ClusterCell {
        ClusterCell { cluster: Arc::default(), claims }
    }

    /// The cluster, if there is one yet.
    pub fn get(&self) -> Option<ClusterId> {
        self.cluster.get().copied()
    }

    /// The other clusters that have called, on either plane.
    pub fn claims(&self) -> &Arc<Claims> {
        &self.claims
    }

    /// Tells the cluster.
    ///
    /// # Errors
    /// The process belongs to another one, which is returned.
    pub fn set(&self, cluster: ClusterId) -> Result<(), ClusterId> {
        let known = *self.cluster.get_or_init(|| cluster);
        if known == cluster { Ok(()) } else { Err(known) }
    }
}

/// Who this process is to other nodes.
#[derive(Clone, Debug)]
pub struct Identity {
    /// What the nodes of its cluster share.
    pub secret: ClusterSecret,
    /// Its id. An operator's tool, which is no node, has id 0.
    pub node: NodeId,
    /// Its cluster.
    pub cluster: ClusterCell,
    /// Dates calls, and tells old ones.
    pub clock: Arc<dyn Clock>,
}
