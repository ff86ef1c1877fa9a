//! The metadata layer as one process: the real state machine over rows in memory, without Raft.

use async_trait::async_trait;
use esker_env::Clock;
use esker_index::command::{Command, CommandBody, ErasureCommand, RaiseLevel, SetStripes};
use esker_index::invariants;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, GetGroupSummary, GetTopology, GroupSummary, Query, QuerySpec, Topology};
use esker_index::rows::MemoryRows;
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{FormatLevel, GroupId, NodeId, RequestId};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use uuid::Uuid;

pub struct Index {
    clock: Arc<dyn Clock>,
    groups: Mutex<BTreeMap<GroupId, MemoryRows>>,
    leader: Mutex<Option<NodeId>>,
    requests: Mutex<u128>,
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
        Arc::new(Index {
            clock,
            groups: Mutex::default(),
            leader: Mutex::default(),
            requests: Mutex::default(),
            silent: Mutex::default(),
            stalled: watch::Sender::new(None),
            stripe_commands: Mutex::default(),
            loses_stripe_replies: AtomicBool::new(false),
        })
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
        let mut requests = self.requests.lock().unwrap();
        *requests += 1;
        let now = self.clock.now();
        let request = RequestId(Uuid::from_u128(*requests));
        let command = Command { request, deadline: now.plus_millis(30_000), proposed_at: now, body };
        drop(requests);
        self.run(group, &command)
    }

    fn run(&self, group: GroupId, command: &Command) -> Outcome {
        // Through its stored form, as a log would.
        let command = Command::decode(command.encode()).unwrap();
        let mut groups = self.groups.lock().unwrap();
        esker_index::apply(groups.entry(group).or_default(), group, &command).unwrap()
    }

    pub fn ask<Q: QuerySpec>(&self, query: &Q) -> Q::Answer {
        let mut groups = self.groups.lock().unwrap();
        query.answer(groups.entry(GroupId::DIRECTORY).or_default()).unwrap()
    }

    pub fn topology(&self) -> Topology {
        self.ask(&GetTopology { newer_than: 0 }).expect("it exists")
    }

    pub fn summary(&self) -> GroupSummary {
        self.ask(&GetGroupSummary)
    }

    pub fn level(&self, group: GroupId) -> FormatLevel {
        esker_index::level(self.groups.lock().unwrap().entry(group).or_default()).unwrap()
    }

    pub fn raise_level(&self, level: FormatLevel) {
        self.apply(GroupId::DIRECTORY, RaiseLevel { level }.into()).unwrap();
        assert_eq!(self.level(GroupId::DIRECTORY), level);
    }

    /// Checks what must always hold of the rows.
    pub fn check(&self) {
        let groups = self.groups.lock().unwrap();
        for rows in groups.values() {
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
impl Metadata for Seat {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.index.reach(group).await?;
        let Proposal { request, deadline, body } = proposal;
        let mut is_reply_lost = false;
        if let CommandBody::Erasure(ErasureCommand::SetStripes(command)) = &body {
            self.index.stripe_commands.lock().unwrap().push(command.clone());
            let _ =
                self.index.stalled.subscribe().wait_for(|node| node.is_none() || *node != self.node).await;
            is_reply_lost = self.index.loses_stripe_replies.load(Ordering::SeqCst);
        }
        let command = Command { request, deadline, proposed_at: self.index.clock.now(), body };
        tokio::task::yield_now().await;
        let outcome = self.index.run(group, &command);
        tokio::task::yield_now().await;
        if is_reply_lost { Err(MetadataError::Unknown("the reply was lost".to_owned())) } else { Ok(outcome) }
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        self.index.reach(group).await?;
        tokio::task::yield_now().await;
        let answer = {
            let mut groups = self.index.groups.lock().unwrap();
            esker_index::answer(groups.entry(group).or_default(), &query).unwrap()
        };
        tokio::task::yield_now().await;
        Ok(answer)
    }

    fn leads(&self, _group: GroupId) -> bool {
        self.node.is_some() && self.index.leader() == self.node
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        self.index.level(group)
    }
}
