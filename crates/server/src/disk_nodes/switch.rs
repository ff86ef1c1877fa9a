//! What the gateway holds in place of one node: each call goes to the node that is chosen at that moment.

use super::local_node::{LocalNode, LocalNodes, STOPPED};
use async_trait::async_trait;
use esker_env::{Clock, Load};
use esker_gateway::IdentityKeys;
use esker_iam::IdentityKey;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_node::open_stores::World;
use esker_rpc::{
    AdminApi, AdminRequest, BackupReply, BackupRequest, ControlError, Metadata, MetadataError, Proposal,
};
use esker_types::{FormatLevel, GroupId, Timestamp};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// How long a call waits for a node while none runs.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);
/// A replica whose disk fails returns errors a moment before its node is cut off.
const CUT_OFF_TIMEOUT: Duration = Duration::from_millis(250);
const NO_NODE: &str = "no disk of this server has a running node";

/// The metadata layer, the cluster's time, the identity key and the control of whichever local node runs.
pub(super) struct Switch {
    nodes: Arc<LocalNodes>,
    own_clock: Arc<dyn Clock>,
    /// The highest seen of each group: the next node may lag, and a level never falls.
    levels: Mutex<Vec<(GroupId, FormatLevel)>>,
}

impl Switch {
    pub(super) fn new(nodes: Arc<LocalNodes>, own_clock: Arc<dyn Clock>) -> Switch {
        Switch { nodes, own_clock, levels: Mutex::default() }
    }

    /// Detects client load by the process's gateway and the chosen node's logs.
    pub(super) fn load(&self, world: &World) -> Load {
        let nodes = self.nodes.clone();
        Load::of_requests(world.client_requests.clone()).with_logs(move |group| {
            nodes.chosen()?.serving().probe.replicas.get()?.status(group).ok()?.last_log_index
        })
    }

    /// Calls the chosen node. None if it stopped or stalled during the call, which may have had its effect.
    async fn attempt<T, F>(
        &self,
        call: impl FnOnce(Arc<dyn Metadata>) -> F,
    ) -> Option<Result<T, MetadataError>>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, MetadataError>> + Send + 'static,
    {
        let Ok(node) = timeout(NODE_TIMEOUT, self.nodes.await_chosen()).await else {
            return Some(Err(MetadataError::Unavailable(NO_NODE.to_owned())));
        };
        let result = tokio::select! {
            biased;
            result = node.run(|node| call(node.serving().probe.metadata.clone())) => result,
            () = self.nodes.await_bypassed(&node) => return None,
        };
        let result = result.unwrap_or_else(|| Err(MetadataError::Unknown(STOPPED.to_owned())));
        if matches!(result, Ok(_) | Err(MetadataError::Full | MetadataError::Rationed)) {
            return Some(result);
        }
        timeout(CUT_OFF_TIMEOUT, node.cut_off.cancelled()).await.is_err().then_some(result)
    }

    /// Notes the level that a node knows, and returns the highest so far.
    fn raise_level(&self, group: GroupId, now: FormatLevel) -> FormatLevel {
        let mut levels = self.levels.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((_, highest)) = levels.iter_mut().find(|(seen, _)| *seen == group) else {
            levels.push((group, now));
            return now;
        };
        *highest = now.max(*highest);
        *highest
    }

    async fn control_node(&self) -> Result<Arc<LocalNode>, ControlError> {
        let node = timeout(NODE_TIMEOUT, self.nodes.await_chosen()).await;
        node.map_err(|_| ControlError::Unavailable(NO_NODE.to_owned()))
    }
}

fn stopped() -> ControlError {
    ControlError::Unavailable(STOPPED.to_owned())
}

/// What the result of a repeated command means: the attempt that was cut off may have been applied.
fn repeated(result: Result<Outcome, MetadataError>) -> Result<Outcome, MetadataError> {
    match result {
        Ok(Err(refusal)) if refusal.is_untimely() => Err(MetadataError::Unknown(STOPPED.to_owned())),
        Ok(outcome) => Ok(outcome),
        Err(error) => Err(MetadataError::Unknown(error.to_string())),
    }
}

#[async_trait]
impl Metadata for Switch {
    /// Repeating is safe: the command keeps its request id, and the state machine applies it once.
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        let mut is_repeated = false;
        loop {
            let proposal = proposal.clone();
            match self.attempt(|metadata| async move { metadata.propose(group, proposal).await }).await {
                Some(result) if is_repeated => return repeated(result),
                Some(result) => return result,
                None => is_repeated = true,
            }
        }
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        loop {
            let query = query.clone();
            let ask = |metadata: Arc<dyn Metadata>| async move {
                Ok((metadata.query(group, query).await?, metadata.level(group)))
            };
            if let Some(result) = self.attempt(ask).await {
                let (answer, level) = result?;
                // The next node that is chosen may lag behind this one, and the level must cover every answer.
                self.raise_level(group, level);
                return Ok(answer);
            }
        }
    }

    fn leads(&self, group: GroupId) -> bool {
        self.nodes.chosen().is_some_and(|node| node.serving().probe.metadata.leads(group))
    }

    fn leader(&self, group: GroupId) -> Option<esker_types::NodeId> {
        self.nodes.chosen()?.serving().probe.metadata.leader(group)
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        let now =
            self.nodes.chosen().map_or(FormatLevel::One, |node| node.serving().probe.metadata.level(group));
        self.raise_level(group, now)
    }
}

impl Clock for Switch {
    fn now(&self) -> Timestamp {
        self.nodes.chosen().map_or_else(|| self.own_clock.now(), |node| node.serving().clock.now())
    }

    fn local_now(&self) -> Timestamp {
        self.nodes
            .chosen()
            .map_or_else(|| self.own_clock.local_now(), |node| node.serving().clock.local_now())
    }

    fn monotonic(&self) -> Duration {
        self.own_clock.monotonic()
    }
}

impl fmt::Debug for Switch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Switch")
    }
}

impl IdentityKeys for Switch {
    fn key(&self) -> Option<Arc<IdentityKey>> {
        let of = |node: Arc<LocalNode>| node.serving().probe.identity_key.key();
        self.nodes.chosen().and_then(of).or_else(|| self.nodes.started().into_iter().find_map(of))
    }

    fn is_lost(&self) -> bool {
        self.key().is_none()
            && self.nodes.chosen().is_some_and(|node| node.serving().probe.identity_key.is_lost())
    }
}

#[async_trait]
impl AdminApi for Switch {
    async fn operate(&self, request: AdminRequest) -> Result<String, ControlError> {
        let node = self.control_node().await?;
        let reply = node.run(|node| async move { node.serving().control.operate(request).await });
        reply.await.ok_or_else(stopped)?
    }

    async fn backup(&self, request: BackupRequest) -> Result<BackupReply, ControlError> {
        let node = self.control_node().await?;
        let reply = node.run(|node| async move {
            let reply = node.serving().control.backup(request).await;
            reply.map(|reply| node.relay(reply, stopped()))
        });
        reply.await.ok_or_else(stopped)?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::outcome::Refusal;

    #[test]
    fn a_repeated_command_is_never_reported_as_not_applied_unless_the_state_machine_says_so() {
        let unavailable = MetadataError::Unavailable("no leader".to_owned());
        for result in [
            Ok(Err(Refusal::Expired)),
            Ok(Err(Refusal::DeadlineTooLate)),
            Err(MetadataError::Full),
            Err(unavailable),
        ] {
            assert!(matches!(repeated(result), Err(MetadataError::Unknown(_))));
        }
        assert_eq!(repeated(Ok(Err(Refusal::PreconditionFailed))), Ok(Err(Refusal::PreconditionFailed)));
    }
}
