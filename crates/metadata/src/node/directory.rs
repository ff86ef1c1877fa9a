//! Group 0 as the keepers of other groups use it. Every metadata node has a replica of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use esker_env::Clock as _;
use esker_index::command::{Command, CommandBody};
use esker_index::outcome::Outcome;
use esker_index::query::{GetGroups, GetTopology, Groups, QuerySpec as _, Topology};
use esker_rpc::MetadataError;
use esker_types::{NodeId, RequestId, Timestamp};
use uuid::Uuid;

use crate::node::Group;
use crate::types::Peer;

/// How long a keeper's command may take.
const LIFETIME: Duration = Duration::from_secs(5);

/// The nodes and groups of the cluster at one moment.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// Without its placement groups.
    pub(crate) topology: Topology,
    pub(crate) groups: Groups,
}

impl Listing {
    /// The addresses of those of these nodes that take part.
    pub(crate) fn peers(&self, nodes: &[NodeId]) -> BTreeMap<NodeId, Peer> {
        let listed =
            self.topology.nodes.iter().filter(|(node, record)| record.takes_part() && nodes.contains(node));
        listed.map(|(node, record)| (*node, Peer { address: record.info.address.clone() })).collect()
    }
}

impl Group {
    /// What this replica of group 0 lists, if that is newer than a version. It may be behind its group.
    pub(crate) async fn listing(&self, newer_than: u64) -> Result<Option<Listing>, MetadataError> {
        let rows = Arc::clone(self.rows());
        let read = esker_env::spawn_blocking(move || {
            let view = rows.view();
            let Some(topology) = (GetTopology { newer_than }).answer(&*view)? else { return Ok(None) };
            let topology = Topology { placements: Vec::new(), ..topology };
            GetGroups.answer(&*view).map(|groups| Some(Listing { topology, groups }))
        });
        let failed = |error: &dyn std::error::Error| MetadataError::Failed(error.to_string());
        read.await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
    }

    /// What group 0 lists now. Linearizable.
    pub(crate) async fn current_listing(self: &Arc<Group>) -> Result<Listing, MetadataError> {
        self.catch_up().await?;
        Ok(self.listing(0).await?.unwrap_or_default())
    }

    /// Proposes a command of this node's own. Its id comes from the node and the command, so proposing it twice within a
    /// microsecond is a retry.
    pub(crate) async fn propose_own(&self, body: CommandBody) -> Result<Outcome, MetadataError> {
        let command = self.own_command(body, self.time().now());
        self.propose(&command, command.encode()).await
    }

    pub(super) fn own_command(&self, body: CommandBody, now: Timestamp) -> Command {
        let deadline = now.plus_millis(LIFETIME.as_secs() * 1000);
        let mut command =
            Command { request: RequestId(Uuid::nil()), deadline, proposed_at: Timestamp(0), body };
        let mut digest = esker_index::hash::Fnv::new();
        digest.update(&command.encode());
        command.request = RequestId(Uuid::from_u64_pair(self.node().0, digest.finish()));
        command
    }
}
