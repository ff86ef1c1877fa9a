//! What ends a node from within: its own failure, or that the cluster has given it up.

use crate::disks::DiskSet;
use crate::start_error::StartError;
use esker_types::{NodeId, NodeState};
use tokio::sync::watch;

/// What can end a node, or the nodes of all disks, from within.
pub enum Ends {
    /// What ends a single node.
    Node {
        /// Becomes `Some` when a metadata replica or the blob index has failed.
        failure: watch::Receiver<Option<String>>,
        /// Becomes `Some` when the cluster has given the node up.
        gone: watch::Receiver<Option<Dismissal>>,
    },
    /// That no disk is left.
    Disks(DiskSet),
}

/// That a node was given up, or can't be taken in.
#[derive(Clone, Debug)]
pub enum Dismissal {
    /// It was declared lost, or removed.
    Up(NodeState),
    /// Another node says that it was one of the two.
    GivenUp(NodeId),
    /// The cluster refuses it.
    Refusal(String),
}

/// Waits until the node ends by itself, and returns why.
pub async fn failure(ends: &mut Ends) -> StartError {
    let (failure, dismissal) = match ends {
        Ends::Node { failure, gone } => (failure, gone),
        Ends::Disks(disks) => return StartError::NoDiskLeft(disks.exhausted().await),
    };
    let failed = async {
        let failed = failure.wait_for(Option::is_some).await;
        failed.ok().and_then(|failed| failed.clone())
    };
    tokio::select! {
        why = failed => StartError::Failed(why.unwrap_or_else(|| "the replica is gone".to_owned())),
        given = gone(dismissal) => match given {
            Dismissal::Up(state) => StartError::Gone(state),
            Dismissal::GivenUp(node) => StartError::GivenUp(node),
            Dismissal::Refusal(why) => StartError::Refused(why),
        },
    }
}

async fn gone(gone: &mut watch::Receiver<Option<Dismissal>>) -> Dismissal {
    if let Ok(given) = gone.wait_for(Option::is_some).await
        && let Some(given) = given.clone()
    {
        return given;
    }
    std::future::pending().await
}
