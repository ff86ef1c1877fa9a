//! What the metadata layer does for the other roles.

use async_trait::async_trait;
use esker_env::{Clock, Random};
use esker_index::clock::GroupClock;
use esker_index::command::CommandBody;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, GetGroupClock, GetGroups, GetTopology, Groups, Query, TypedQuery};
use esker_types::{FormatLevel, GroupId, NodeId, RequestId, Timestamp};
use futures::FutureExt as _;
use std::time::Duration;

/// A command before the leader dates it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The same in every retry, so that the command applies at most once.
    pub request: RequestId,
    /// The command is not applied after this time. At most
    /// [`Command::LIFETIME_MILLIS_MAX`](esker_index::command::Command::LIFETIME_MILLIS_MAX) from now.
    pub deadline: Timestamp,
    /// What to do.
    pub body: CommandBody,
}

impl Proposal {
    /// A command that nobody has proposed yet, to be applied within `lifetime` or never.
    pub fn new(body: CommandBody, lifetime: Duration, clock: &dyn Clock, random: &dyn Random) -> Proposal {
        let lifetime_millis = u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX);
        let deadline = clock.now().plus_millis(lifetime_millis);
        Proposal { request: RequestId(random.uuid_v4()), deadline, body }
    }
}

/// Why the metadata layer gave no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MetadataError {
    /// There is no leader with a quorum, or no room to queue. The command was not applied and will not be.
    #[error("the metadata layer is unavailable: {0}")]
    Unavailable(String),
    /// The answer did not come in time. The command may be applied, until its deadline.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// The disk is too full to accept commands that add data.
    #[error("the metadata layer's disk is full")]
    Full,
    /// The disk is nearly full, and this deletion was not applied. Its room comes back by itself.
    #[error("the metadata layer's disk is full, so deletions wait until earlier ones have freed their space")]
    Rationed,
    /// This node can't serve the group any more.
    #[error("the metadata layer failed: {0}")]
    Failed(String),
}

/// The replicated version index.
#[async_trait]
pub trait Metadata: Send + Sync + 'static {
    /// Commits a command and returns what applying it gave. Waits no longer than the proposal's deadline.
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError>;

    /// Answers a query linearizably: from rows that hold every command that was acknowledged before the call.
    /// Bounded by the implementation's read deadline. Callers use [`MetadataExt::ask`].
    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError>;

    /// Whether this process has the group's leader, as far as it knows: upkeep that one node does for all is done
    /// there.
    fn leads(&self, group: GroupId) -> bool;

    /// The node that leads a group, if this process knows. Only a hint for routing and for operators.
    fn leader(&self, _group: GroupId) -> Option<NodeId> {
        None
    }

    /// The group's format level, as far as this process knows: 1 until it has heard of a higher one. It may be higher by
    /// now, never lower. Whoever wants to use what a level adds asks here first.
    ///
    /// Once a query has been answered, this is no lower than the level of the rows that answered it.
    fn level(&self, group: GroupId) -> FormatLevel;
}

/// Typed queries, for every [`Metadata`].
pub trait MetadataExt: Metadata {
    /// [`Metadata::query`] with the query's own type of answer.
    fn ask<Q: TypedQuery>(
        &self,
        group: GroupId,
        query: Q,
    ) -> impl Future<Output = Result<Q::Answer, MetadataError>> + Send {
        self.query(group, query.into()).map(|answer| {
            Q::take_answer(answer?)
                .ok_or_else(|| MetadataError::Failed("it answered another kind of query".to_owned()))
        })
    }

    /// A group's time and jumps. Below level 6 there are none to ask for.
    fn logged_clock(&self, group: GroupId) -> impl Future<Output = Result<GroupClock, MetadataError>> + Send {
        async move {
            let detects_jumps = self.level(group) >= FormatLevel::Six;
            if detects_jumps { self.ask(group, GetGroupClock).await } else { Ok(GroupClock::default()) }
        }
    }

    /// The cluster's groups. Linearizable.
    fn groups(&self) -> impl Future<Output = Result<Groups, MetadataError>> + Send {
        async move {
            let group = GroupId::DIRECTORY;
            if self.level(group) < FormatLevel::Five {
                // Any answer brings the known level up to date, and every release answers this query from one row.
                self.ask(group, GetTopology { newer_than: u64::MAX }).await?;
            }
            if self.level(group) < FormatLevel::Five {
                Ok(Groups::default())
            } else {
                self.ask(group, GetGroups).await
            }
        }
    }
}

/// The format level that a group has from its beginning.
pub fn founding_level(group: GroupId) -> FormatLevel {
    if group == GroupId::DIRECTORY { FormatLevel::One } else { FormatLevel::Five }
}

impl<M: Metadata + ?Sized> MetadataExt for M {}
