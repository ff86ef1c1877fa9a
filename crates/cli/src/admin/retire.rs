//! Taking nodes out of a cluster for good, in one go: they are drained, and removed once they are empty.

use super::{ClusterAccess, Session, control_error};
use crate::terminal;
use crate::{Error, Host};
use esker_client::api::cluster::status::Node;
use esker_rpc::transport::NodeAddress;
use esker_rpc::{AdminRequest, ControlError};
use esker_types::NodeId;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PAUSE: Duration = Duration::from_secs(1);
/// How often somebody who waits is told what for.
const TELL_INTERVAL: Duration = Duration::from_secs(10);

/// Whether a node is in the process with this address, as its only one or on one of its disks.
fn is_at(node: &Node, address: &str) -> bool {
    NodeAddress::parse(&node.address).process() == Some(address)
}

/// Those of the addresses at which the cluster has a node that was not removed.
pub async fn members_at(
    reach: ClusterAccess,
    host: &Host,
    addresses: &[String],
) -> Result<Vec<String>, Error> {
    let nodes = reach.connect(host)?.status().await?.nodes;
    let has_member =
        |address: &&String| nodes.iter().any(|node| node.state != "removed" && is_at(node, address));
    Ok(addresses.iter().filter(has_member).cloned().collect())
}

/// Drains and removes the nodes at these addresses. Returns those of the addresses at which the cluster knew a node.
/// A removed node ends at once, so none is removed before `notice` has passed, in which clients can be sent elsewhere.
///
/// # Errors
/// A node may not be drained: then none is. Whatever takes longer is waited for.
pub async fn retire(
    reach: ClusterAccess,
    host: &Host,
    addresses: &[String],
    notice: Duration,
) -> Result<Vec<String>, Error> {
    let session = reach.connect(host)?;
    let status = session.status().await?;
    let known: Vec<&Node> =
        status.nodes.iter().filter(|node| addresses.iter().any(|address| is_at(node, address))).collect();
    let mut left = Vec::new();
    let mut drained = Vec::new();
    for node in known.iter().filter(|node| node.state != "removed") {
        let id = session.node(&node.id).await?;
        if node.state == "active" {
            if let Err(error) = session.control.operate(AdminRequest::Drain(id)).await {
                undrain(&session, &drained).await;
                return Err(control_error(&session.endpoint, error));
            }
            drained.push(id);
        }
        left.push(id);
    }
    if !left.is_empty() {
        sleep(notice).await;
    }
    await_removed(&session, left).await?;
    Ok(addresses.iter().filter(|address| known.iter().any(|node| is_at(node, address))).cloned().collect())
}

async fn undrain(session: &Session, nodes: &[NodeId]) {
    for node in nodes {
        if let Err(error) = session.control.operate(AdminRequest::Undrain(*node)).await {
            terminal::failure(&control_error(&session.endpoint, error));
        }
    }
}

/// Removes nodes as soon as each may be.
async fn await_removed(session: &Session, mut nodes: Vec<NodeId>) -> Result<(), Error> {
    let (begun, mut told) = (Instant::now(), Instant::now());
    loop {
        let mut reasons = Vec::new();
        let mut left = Vec::new();
        for node in nodes {
            match session.control.operate(AdminRequest::Remove(node)).await {
                Ok(_) => {}
                // It still has data or a vote, or the cluster is electing a leader.
                Err(ControlError::Refused(why) | ControlError::Unavailable(why)) => {
                    reasons.push(why);
                    left.push(node);
                }
                Err(error) => return Err(control_error(&session.endpoint, error)),
            }
        }
        if left.is_empty() {
            return Ok(());
        }
        if told.elapsed() >= TELL_INTERVAL {
            terminal::waits(&reasons.join("; "));
            told = Instant::now();
        }
        nodes = left;
        // A drain may take hours, and the audit log has every refusal.
        sleep((begun.elapsed() / 20).clamp(PAUSE, TELL_INTERVAL)).await;
    }
}
