//! The metadata layer without a log or replicas: the state machine itself, in memory.

use crate::metadata::{Metadata, MetadataError, Proposal};
use async_trait::async_trait;
use esker_env::{Clock, SeededRandom};
use esker_index::command::{Command, CommandBody, RaiseLevel};
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_index::rows::MemoryRows;
use esker_types::{FormatLevel, GroupId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

const INTACT: &str = "rows in memory are intact";

/// Applies commands at once, to as many groups as are asked for.
#[derive(Debug)]
pub struct MemoryMetadata {
    clock: Arc<dyn Clock>,
    request_ids: SeededRandom,
    groups: Mutex<BTreeMap<GroupId, MemoryRows>>,
    /// Every command so far, and whether it was accepted.
    pub log: watch::Sender<Vec<(GroupId, CommandBody, bool)>>,
}

impl MemoryMetadata {
    /// Groups without a row, whose commands are dated by `clock`.
    pub fn new(clock: Arc<dyn Clock>) -> MemoryMetadata {
        // Tests seed their proposers with small numbers, and a repeated id would count as a retry.
        let request_ids = SeededRandom::new(u64::MAX);
        MemoryMetadata { clock, request_ids, groups: Mutex::default(), log: watch::Sender::default() }
    }

    /// The rows of every group.
    pub fn rows(&self) -> MutexGuard<'_, BTreeMap<GroupId, MemoryRows>> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies a command of the test's own.
    pub fn apply(&self, group: GroupId, body: CommandBody) -> Outcome {
        self.commit(group, Proposal::new(body, Duration::from_secs(30), &*self.clock, &self.request_ids))
    }

    /// Raises the directory group's format level.
    pub fn raise_level_to(&self, level: FormatLevel) {
        self.apply(GroupId::DIRECTORY, RaiseLevel { level }.into()).expect("the level is known");
    }

    fn commit(&self, group: GroupId, Proposal { request, deadline, body }: Proposal) -> Outcome {
        let command = Command { request, deadline, proposed_at: self.clock.now(), body };
        // Through its stored form, as a log would.
        let command = Command::decode(command.encode()).expect("a command can be read again");
        let outcome =
            esker_index::apply(self.rows().entry(group).or_default(), group, &command).expect(INTACT);
        self.log.send_modify(|log| log.push((group, command.body, outcome.is_ok())));
        outcome
    }
}

#[async_trait]
impl Metadata for MemoryMetadata {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        Ok(self.commit(group, proposal))
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        Ok(esker_index::answer(self.rows().entry(group).or_default(), &query).expect(INTACT))
    }

    fn leads(&self, _: GroupId) -> bool {
        true
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        esker_index::level(self.rows().entry(group).or_default()).expect(INTACT)
    }
}
