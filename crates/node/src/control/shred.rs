//! Passes a job's request to shred on to every node that has files.

use super::node::{NodeControl, json};
use super::problems::name_of;
use crate::shredder::Progress;
use esker_client::api::erase::PendingNode;
use esker_index::records::NodeRecord;
use esker_rpc::{ControlError, ShredTicket};
use esker_types::{NodeId, NodeRole, NodeState};
use futures::future::join_all;

impl NodeControl {
    /// The nodes that are not done. Those that were removed are beyond reach.
    pub(super) async fn shred_all(&self, ticket: ShredTicket) -> Result<String, ControlError> {
        let view = self.view().await?;
        let nodes = view.nodes().iter().filter(|(_, record)| {
            record.state != NodeState::Removed
                && [NodeRole::Storage, NodeRole::Metadata].iter().any(|it| record.info.roles.has(*it))
        });
        let asked: Vec<_> = nodes.map(|(node, record)| self.shred_at(*node, record, ticket)).collect();
        json(&Vec::from_iter(join_all(asked).await.into_iter().flatten()))
    }

    /// How far this node is.
    pub(super) fn shred_own(&self, node: NodeId, ticket: ShredTicket) -> Result<String, ControlError> {
        match node == self.founding.hello().node {
            true => json(&self.member()?.shredder.poll(ticket)),
            false => Err(ControlError::Unavailable("another node has its address".to_owned())),
        }
    }

    async fn shred_at(&self, node: NodeId, record: &NodeRecord, ticket: ShredTicket) -> Option<PendingNode> {
        let address = &record.info.address;
        if !record.takes_part() {
            let obstacle = "it is lost; wipe its disks, and wait until the cluster has removed it";
            return Some(PendingNode { node: name_of(node, address), obstacle: Some(obstacle.to_owned()) });
        }
        let reply = async {
            match node == self.founding.hello().node {
                true => self.shred_own(node, ticket),
                false => {
                    self.peers.control(address).map_err(ControlError::Refused)?.shred(node, ticket).await
                }
            }
        };
        let obstacle = match reply.await.map(|reply| serde_json::from_str(&reply)) {
            Ok(Ok(Progress::Done)) => return None,
            Ok(Ok(Progress::Working)) => None,
            Ok(Ok(Progress::Failed(why))) => Some(why),
            Ok(Err(error)) => Some(format!("unexpected reply: {error}")),
            Err(error) => {
                Some(format!("it does not answer ({error}); start it, or replace it and wipe its disks"))
            }
        };
        Some(PendingNode { node: name_of(node, address), obstacle })
    }
}
