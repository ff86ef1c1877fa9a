//! Commands about the cluster's nodes, as this process proposes them.

use esker_index::command::{
    BanShards, CommandBody, RaiseLevel, RegisterNode, SetClusterSettings, SetErasure, SetNodeState,
};
use esker_index::outcome::Refusal;
use esker_index::query::Groups;
use esker_rpc::{ControlError, MetadataError, Proposer};
use esker_types::{ClusterSettings, FormatLevel, GroupId, NodeId, NodeInfo, NodeState};
use std::time::Duration;

/// How long a command about nodes may take: an election, and some more.
const DEADLINE: Duration = Duration::from_secs(10);

/// Proposes to the directory group.
#[derive(Clone)]
pub(crate) struct Proposals(pub(crate) Proposer);

impl Proposals {
    /// Commits a command.
    pub(crate) async fn propose(&self, body: CommandBody) -> Result<Result<(), Refusal>, MetadataError> {
        self.propose_within(body, DEADLINE).await
    }

    /// Commits a command, or gives up after a while.
    pub(crate) async fn propose_within(
        &self,
        body: CommandBody,
        limit: Duration,
    ) -> Result<Result<(), Refusal>, MetadataError> {
        self.propose_to(GroupId::DIRECTORY, body, limit).await
    }

    async fn propose_to(
        &self,
        group: GroupId,
        body: CommandBody,
        limit: Duration,
    ) -> Result<Result<(), Refusal>, MetadataError> {
        Ok(self.0.propose_within(limit, group, body).await?.map(drop))
    }

    /// Commits a node's registration for whoever asks on its behalf.
    pub(crate) async fn register(&self, node: NodeId, info: NodeInfo) -> Result<(), ControlError> {
        self.change(node, RegisterNode { node, info }.into()).await
    }

    /// Commits a node's new state.
    pub(crate) async fn set_state(&self, node: NodeId, state: NodeState) -> Result<(), ControlError> {
        self.change(node, SetNodeState { node, state }.into()).await
    }

    /// Commits what all nodes agree about from now on.
    pub(crate) async fn set_settings(&self, settings: ClusterSettings) -> Result<(), ControlError> {
        self.set(SetClusterSettings { settings }.into()).await
    }

    /// Commits a change of the erasure settings.
    pub(crate) async fn set_erasure(&self, change: SetErasure) -> Result<(), ControlError> {
        self.set(change.into()).await
    }

    async fn set(&self, body: CommandBody) -> Result<(), ControlError> {
        match self.propose(body).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(refusal)) => Err(ControlError::Refused(refusal.to_string())),
            Err(error) => Err(ControlError::Unavailable(error.to_string())),
        }
    }

    /// The format level of the cluster: that of group 0, which is raised last.
    pub(crate) fn level(&self) -> FormatLevel {
        self.0.level(GroupId::DIRECTORY)
    }

    /// Has the further groups take no shards on a node that is about to be removed. Refused if one has some there (scale 9).
    pub(crate) async fn ban_shards(&self, groups: &Groups, node: NodeId) -> Result<(), ControlError> {
        for group in groups.open().split_off(1) {
            match self.propose_to(group, BanShards { node }.into(), DEADLINE).await {
                Ok(Ok(())) => {}
                Ok(Err(refusal)) => return Err(ControlError::Refused(format!("node {node}: {refusal}"))),
                Err(error) => return Err(ControlError::Unavailable(error.to_string())),
            }
        }
        Ok(())
    }

    /// Has every group write a format level from now on.
    pub(crate) async fn raise_level(&self, level: FormatLevel) -> Result<(), ControlError> {
        let groups = self.0.groups().await.map_err(|error| ControlError::Unavailable(error.to_string()))?;
        for group in groups.open().into_iter().rev() {
            match self.propose_to(group, RaiseLevel { level }.into(), DEADLINE).await {
                Ok(Ok(())) => {}
                // A group that is ahead of group 0 finds every deadline passed. Its leader raises it after group 0.
                Ok(Err(Refusal::Expired)) if group != GroupId::DIRECTORY => {}
                Ok(Err(refusal)) => return Err(ControlError::Refused(refusal.to_string())),
                Err(error) => return Err(ControlError::Unavailable(error.to_string())),
            }
        }
        Ok(())
    }

    async fn change(&self, node: NodeId, body: CommandBody) -> Result<(), ControlError> {
        match self.propose(body).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(Refusal::NoSuchNode)) => Err(ControlError::NoSuchNode(node)),
            Ok(Err(Refusal::NodeGone)) => Err(ControlError::Gone(node)),
            // A node with a wrong clock gives deadlines that are past, or too far ahead, until it hears of the leader's.
            Ok(Err(refusal)) if refusal.is_untimely() => Err(ControlError::Unavailable(format!(
                "{refusal}; the clock of the node that was asked may be wrong"
            ))),
            Ok(Err(refusal)) => Err(ControlError::Refused(format!("node {node}: {refusal}"))),
            Err(error) => Err(ControlError::Unavailable(error.to_string())),
        }
    }
}

/// What this node says of itself.
pub(crate) fn node_info(settings: &crate::settings::ClusterSettings, capacity_bytes: u64) -> NodeInfo {
    let gib = u32::try_from(capacity_bytes >> 30).unwrap_or(u32::MAX).max(1);
    NodeInfo {
        address: settings.address(),
        roles: settings.roles,
        zone: settings.zone.clone(),
        host: host_of(settings),
        weight: settings.weight.map_or(gib, std::num::NonZeroU32::get),
    }
}

/// The name of this node's machine: what the settings say, or what it calls itself.
pub fn host_of(settings: &crate::settings::ClusterSettings) -> String {
    if let Some(host) = &settings.host {
        return host.clone();
    }
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    name.chars().filter(|c| !c.is_control() && !c.is_whitespace()).take(64).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::Clock as _;
    use esker_index::command::{ChangeGroup, GroupChange};
    use esker_rpc::testing::{MemoryMetadata, sample};
    use std::sync::Arc;

    #[tokio::test]
    async fn a_further_group_that_is_ahead_does_not_block_an_upgrade() {
        let (clock, group, node) = (sample::clock(), GroupId(1), NodeId(1));
        let metadata = Arc::new(MemoryMetadata::new(clock.clone()));
        let run = |group: GroupId, body: CommandBody| assert!(metadata.apply(group, body).is_ok());
        metadata.raise_level_to(FormatLevel::Five);
        run(GroupId::DIRECTORY, RegisterNode { node, info: sample::node_info("", "") }.into());
        let report = GroupChange::Report { voters: vec![node], learners: Vec::new() };
        for (epoch, change) in [(0, GroupChange::Plan(vec![node])), (1, report)] {
            run(GroupId::DIRECTORY, ChangeGroup { group, epoch, change }.into());
        }
        let real = clock.now();
        clock.jump_to(real.plus_millis(3_600_000));
        run(group, RaiseLevel { level: FormatLevel::Five }.into());
        clock.jump_to(real);

        let proposals = Proposals(sample::proposer(metadata, clock));
        assert!(proposals.raise_level(FormatLevel::Six).await.is_ok());
        assert_eq!(proposals.level(), FormatLevel::Six);
    }
}
