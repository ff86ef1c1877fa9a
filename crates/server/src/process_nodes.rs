//! The nodes of a process: a single one, or one for each disk.

use crate::disk_nodes::DiskNodes;
use esker_node::start_error::StartError;
use esker_node::started_node::{KeyReport, StartedNode};
use esker_node::stop::Ends;

/// The nodes of a process.
pub(crate) enum Nodes {
    /// Its failure ends the process.
    One(Box<StartedNode>),
    Disks(DiskNodes),
}

impl Nodes {
    pub(crate) fn ends(&self) -> Ends {
        match self {
            Nodes::One(one) => one.node.ends(),
            Nodes::Disks(nodes) => Ends::Disks(nodes.disks().clone()),
        }
    }

    /// None if no node runs just now.
    pub(crate) async fn report(&self) -> Option<KeyReport> {
        match self {
            Nodes::One(one) => Some(one.keys.report().await),
            Nodes::Disks(nodes) => nodes.report().await,
        }
    }

    /// Waits until the process should restart to rebuild an index.
    pub(crate) async fn rebuild_due(&self) {
        match self {
            Nodes::One(one) => one.node.rebuild_due().await,
            Nodes::Disks(_) => std::future::pending().await,
        }
    }

    pub(crate) async fn close(self) -> Result<(), StartError> {
        match self {
            Nodes::One(one) => one.node.close().await,
            Nodes::Disks(nodes) => nodes.close().await,
        }
    }
}
