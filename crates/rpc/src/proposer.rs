//! The metadata layer as background work uses it: no client waits, and no retry follows.

use crate::metadata::{Metadata, MetadataError, MetadataExt as _, Proposal};
use esker_env::{Clock, Random};
use esker_index::command::CommandBody;
use esker_index::outcome::Outcome;
use esker_index::query::{Groups, TypedQuery};
use esker_types::{FormatLevel, GroupId, Timestamp};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Proposes commands and asks questions on behalf of the process itself.
#[derive(Clone)]
pub struct Proposer {
    metadata: Arc<dyn Metadata>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
}

impl Proposer {
    /// How long a command may take to be applied unless the caller sets another limit.
    pub const LIFETIME: Duration = Duration::from_secs(30);

    /// `clock` is the cluster's time, as near as this process knows it: a deadline by a wrong clock has passed already
    /// or is refused, and garbage would look older than it is.
    pub fn new(metadata: Arc<dyn Metadata>, clock: Arc<dyn Clock>, random: Arc<dyn Random>) -> Proposer {
        Proposer { metadata, clock, random }
    }

    /// The same proposer behind a decorator of its metadata layer.
    pub fn wrap(self, decorate: impl FnOnce(Arc<dyn Metadata>) -> Arc<dyn Metadata>) -> Proposer {
        Proposer { metadata: decorate(self.metadata), ..self }
    }

    /// Commits a command and returns what applying it gave. Work that is interrupted proposes again, so only commands
    /// that may be applied twice belong here.
    pub async fn propose(&self, group: GroupId, body: CommandBody) -> Result<Outcome, MetadataError> {
        self.propose_within(Proposer::LIFETIME, group, body).await
    }

    /// The same with another limit.
    pub async fn propose_within(
        &self,
        lifetime: Duration,
        group: GroupId,
        body: CommandBody,
    ) -> Result<Outcome, MetadataError> {
        let proposal = Proposal::new(body, lifetime, &*self.clock, &*self.random);
        self.metadata.propose(group, proposal).await
    }

    /// The same with a deadline that the caller fixed earlier, before the checks that the command relies on.
    pub async fn propose_until(
        &self,
        deadline: Timestamp,
        group: GroupId,
        body: CommandBody,
    ) -> Result<Outcome, MetadataError> {
        let proposal = Proposal::new(body, Duration::ZERO, &*self.clock, &*self.random);
        self.metadata.propose(group, Proposal { deadline, ..proposal }).await
    }

    /// Answers a query linearizably.
    pub async fn ask<Q: TypedQuery>(&self, group: GroupId, query: Q) -> Result<Q::Answer, MetadataError> {
        self.metadata.ask(group, query).await
    }

    /// The cluster's groups. Linearizable.
    pub async fn groups(&self) -> Result<Groups, MetadataError> {
        self.metadata.groups().await
    }

    /// The time by which a group's data expires. Work that decides about expiry outside the index must keep to it.
    pub async fn expiry_time(&self, group: GroupId) -> Result<Timestamp, MetadataError> {
        let (now, reading) = (self.now(), self.clock.local_now());
        Ok(self.metadata.logged_clock(group).await?.expiry_time_at(now, reading))
    }

    /// Random bits, for the ids of versions that a command makes.
    pub fn entropy(&self) -> u64 {
        self.random.u64()
    }

    /// Whether this process leads the group, as far as it knows.
    pub fn leads(&self, group: GroupId) -> bool {
        self.metadata.leads(group)
    }

    /// The group's format level, as far as this process knows.
    pub fn level(&self, group: GroupId) -> FormatLevel {
        self.metadata.level(group)
    }

    /// The cluster's time.
    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }
}

impl fmt::Debug for Proposer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proposer").finish_non_exhaustive()
    }
}
