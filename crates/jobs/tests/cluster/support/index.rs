//! The metadata layer as one process: the real state machine over rows in memory, without Raft.

use async_trait::async_trait;
use esker_env::Clock;
use esker_index::command::{CommandBody, ErasureCommand, SetStripes};
use esker_index::invariants;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, GetGroupSummary, GetTopology, GroupSummary, Query, QuerySpec, Topology};
use esker_rpc::testing::{self, MemoryMetadata};
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{FormatLevel, GroupId, NodeId};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;

pub struct Index {
    memory: MemoryMetadata,
    leader: Mutex<Option<NodeId>>,
    silent: Mutex<Option<GroupId>>,
    /// The node whose `SetStripes` wait before they are applied.
    stalled: watch::Sender<Option<NodeId>>,
    /// Every `SetStripes` that a node proposed.
    pub stripe_commands: Mutex<Vec<SetStripes>>,
    /// Whether their outcomes stay unknown to their proposers.
    pub loses_stripe_replies: AtomicBool,
}

impl Index {
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Index> {
        let memory = MemoryMetadata::new(clock);
        let (leader, silent, stalled, stripe_commands, loses_stripe_replies) = Default::default();
        Arc::new(Index { memory, leader, silent, stalled, stripe_commands, loses_stripe_replies })
    }

    /// Which node leads all groups.
    pub fn set_leader(&self, node: Option<NodeId>) {
        *self.leader.lock().unwrap() = node;
    }

    /// Holds back a node's `SetStripes`, or lets them go on.
    pub fn stall_stripes_of(&self, node: Option<NodeId>) {
        self.stalled.send_replace(node);
    }

    /// Takes a group's majority away.
    pub fn silence(&self, group: GroupId) {
        *self.silent.lock().unwrap() = Some(group);
    }

    async fn reach(&self, group: GroupId) -> Result<(), MetadataError> {
        if *self.silent.lock().unwrap() != Some(group) {
            return Ok(());
        }
        // sleep: a call waits for a leader before it fails
        tokio::time::sleep(Duration::from_secs(1)).await;
        Err(MetadataError::Unavailable("there is no leader".to_owned()))
    }

    pub fn leader(&self) -> Option<NodeId> {
        *self.leader.lock().unwrap()
    }

    pub fn apply(&self, group: GroupId, body: CommandBody) -> Outcome {
        self.memory.apply(group, body)
    }

    pub fn ask<Q: QuerySpec>(&self, query: &Q) -> Q::Answer {
        query.answer(self.memory.rows().entry(GroupId::DIRECTORY).or_default()).unwrap()
    }

    pub fn topology(&self) -> Topology {
        self.ask(&GetTopology { newer_than: 0 }).expect("it exists")
    }

    pub fn summary(&self) -> GroupSummary {
        self.ask(&GetGroupSummary)
    }

    pub fn level(&self, group: GroupId) -> FormatLevel {
        self.memory.level(group)
    }

    pub fn raise_level(&self, level: FormatLevel) {
        self.memory.raise_level_to(level);
        assert_eq!(self.level(GroupId::DIRECTORY), level);
    }

    /// Checks what must always hold of the rows.
    pub fn check(&self) {
        for rows in self.memory.rows().values() {
            invariants::check(rows).unwrap();
        }
    }
}

/// The metadata layer as one node has it.
pub struct Seat {
    pub index: Arc<Index>,
    pub node: Option<NodeId>,
}

#[async_trait]
impl testing::MetadataDelegate for Seat {
    fn inner(&self) -> &dyn Metadata {
        &self.index.memory
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.index.reach(group).await?;
        let mut is_reply_lost = false;
        if let CommandBody::Erasure(ErasureCommand::SetStripes(command)) = &proposal.body {
            self.index.stripe_commands.lock().unwrap().push(command.clone());
            let _ =
                self.index.stalled.subscribe().wait_for(|node| node.is_none() || *node != self.node).await;
            is_reply_lost = self.index.loses_stripe_replies.load(Ordering::SeqCst);
        }
        tokio::task::yield_now().await;
        let outcome = self.inner().propose(group, proposal).await?;
        tokio::task::yield_now().await;
        if is_reply_lost { Err(MetadataError::Unknown("the reply was lost".to_owned())) } else { Ok(outcome) }
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        self.index.reach(group).await?;
        tokio::task::yield_now().await;
        let answer = self.inner().query(group, query).await?;
        tokio::task::yield_now().await;
        Ok(answer)
    }

    fn leads(&self, _group: GroupId) -> bool {
        self.node.is_some() && self.index.leader() == self.node
    }
}
