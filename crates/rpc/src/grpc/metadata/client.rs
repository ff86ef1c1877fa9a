//! The metadata layer, from a node that has no replica of it.

use crate::grpc::call::Lost;
use crate::grpc::metadata::contacts::Contacts;
use crate::grpc::metadata::levels::KnownLevels;
use crate::grpc::metadata::rounds::{Attempt, Tried};
use crate::grpc::metadata::{MESSAGE_BYTES_MAX, RemoteClock, convert};
use crate::grpc::pipeline::{Call, Method, Pipelines};
use crate::grpc::proto::metadata::metadata_client::MetadataClient;
use crate::grpc::proto::metadata::{self as proto, propose_reply, query_reply};
use crate::metadata::{Metadata, MetadataError, Proposal, founding_level};
use crate::transport::{AuthChannel, Network, Plane, Purpose};
use async_trait::async_trait;
use esker_env::Clock;
use esker_index::command::Command;
use esker_index::outcome::{Outcome, OutcomeRecord, Refusal};
use esker_index::query::{Answer, Groups, Query, QueryKind};
use esker_index::records::Record as _;
use esker_types::{FormatLevel, GroupId, NodeId, Timestamp};
use std::future::Future;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

const PURPOSE: Purpose = Purpose("metadata");
/// One node is given this long for a command before another one is asked: it may be cut off from the leader while
/// others are not. Longer than a group needs to elect a leader, since nobody knows what became of it then.
const PROPOSE_ATTEMPT_LIMIT: Duration = Duration::from_secs(3);
/// And so long for a query, of which nothing is left behind: three nodes are asked before a client gives up.
const QUERY_ATTEMPT_LIMIT: Duration = Duration::from_millis(1500);
/// For a query, whoever answers.
const QUERY_LIMIT: Duration = Duration::from_secs(6);
/// How long to wait when no node could help.
const PAUSE: Duration = Duration::from_millis(50);
/// The least time that a further round of attempts gets.
const ROUND_MIN: Duration = Duration::from_millis(100);

/// The nodes to ask: those that have replicas.
pub type Members = watch::Receiver<Vec<(NodeId, String)>>;

/// Asks one metadata node after another, until one knows.
#[derive(Debug)]
pub struct RemoteMetadata {
    pipelines: Pipelines,
    members: Members,
    clock: Arc<RemoteClock>,
    levels: KnownLevels,
    /// Where to begin for group 0: the node that answered last.
    first: AtomicUsize,
    contacts: Mutex<Contacts>,
}

impl RemoteMetadata {
    /// The metadata layer of these nodes, as the watched list has it at each call.
    pub fn new(network: Network, members: Members) -> RemoteMetadata {
        let clock = Arc::new(RemoteClock::new(Arc::clone(&network.identity().clock)));
        let (levels, first, contacts) = Default::default();
        RemoteMetadata {
            pipelines: Pipelines::new(network, Plane::Data),
            members,
            clock,
            levels,
            first,
            contacts,
        }
    }

    /// Knows from the beginning that the cluster has reached a format level.
    pub fn at_level(self, level: FormatLevel) -> RemoteMetadata {
        self.levels.follow(GroupId::DIRECTORY, level.number().into());
        self
    }

    /// Learns which nodes have the further groups. Without that, all metadata nodes are asked in turn.
    pub fn learn(&self, groups: &Groups) {
        let mut contacts = self.contacts();
        for (group, entry) in &groups.further {
            contacts.set_holders(*group, entry.contacts());
        }
    }

    fn contacts(&self) -> MutexGuard<'_, Contacts> {
        self.contacts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Learns what every reply tells.
    fn follow(&self, group: GroupId, now_micros: u64, ahead_micros: u64, format_level: u32, leader: u64) {
        self.clock.follow(Timestamp(now_micros), ahead_micros);
        self.levels.follow(group, format_level);
        if leader != 0 {
            self.contacts().answered(group, NodeId(leader));
        }
    }

    /// The time by which deadlines are judged: proposals are to take theirs from here.
    pub fn clock(&self) -> Arc<RemoteClock> {
        Arc::clone(&self.clock)
    }

    /// The time until `deadline`, bounded by the longest life of a command; none if it has passed.
    fn time_left(&self, deadline: Timestamp) -> Option<Duration> {
        let micros = deadline.micros().checked_sub(self.clock.now().micros()).filter(|left| *left > 0)?;
        Some(Duration::from_micros(micros).min(Duration::from_millis(Command::LIFETIME_MILLIS_MAX)))
    }

    /// Asks the members in turn, each for `attempt_limit`, round after round, until one of them settles it or `limit` is
    /// over.
    async fn try_members<T, F>(
        &self,
        group: GroupId,
        limit: Duration,
        attempt_limit: Duration,
        mut attempt: impl FnMut((NodeId, String), Duration, bool) -> F,
    ) -> Result<T, MetadataError>
    where
        F: Future<Output = Attempt<T>>,
    {
        let deadline = Instant::now() + limit;
        let (mut members, mut tried) = (self.members.clone(), Tried::default());
        loop {
            let (known, first) = match group {
                GroupId::DIRECTORY => {
                    (members.borrow_and_update().clone(), self.first.load(Ordering::Relaxed))
                }
                _ => (self.contacts().order(group, &members.borrow_and_update(), Instant::now()), 0),
            };
            for at in (0..known.len()).map(|step| first.wrapping_add(step) % known.len()) {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return Err(tried.give_up());
                }
                let (node, _) = &known[at];
                let made = attempt(known[at].clone(), left.min(attempt_limit), tried.unclear()).await;
                match (group, &made) {
                    (GroupId::DIRECTORY, Attempt::Answered(_)) => self.first.store(at, Ordering::Relaxed),
                    (GroupId::DIRECTORY, _) | (_, Attempt::Answered(_) | Attempt::Full(_)) => {}
                    _ => self.contacts().failed(group, *node, Instant::now()),
                }
                if let Some(result) = tried.settle(made) {
                    return result;
                }
            }
            let left = deadline.saturating_duration_since(Instant::now());
            // A round without time for a reply would only turn a command that nobody took into an unknown outcome.
            if left < PAUSE + ROUND_MIN {
                tokio::time::sleep(left).await;
                return Err(tried.give_up());
            }
            // Either way the list is looked at again. If nobody will ever change it, only time passes.
            if let Ok(Err(_)) = timeout(PAUSE, members.changed()).await {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    fn outcome(
        &self,
        group: GroupId,
        reply: Result<proto::ProposeReply, Lost>,
        unclear: bool,
    ) -> Attempt<Outcome> {
        let reply = match reply {
            Ok(reply) => reply,
            Err(lost) => return lost.into(),
        };
        self.follow(group, reply.now_micros, reply.ahead_micros, reply.format_level, reply.leader);
        match reply.result {
            Some(propose_reply::Result::Outcome(bytes)) => match OutcomeRecord::decode(bytes) {
                // An earlier attempt may have been applied before this one was found to be late.
                Ok(OutcomeRecord(Err(refusal))) if unclear && refusal.is_untimely() => {
                    Attempt::Unclear(refusal.to_string())
                }
                Ok(OutcomeRecord(outcome)) => Attempt::Answered(outcome),
                Err(error) => Attempt::Unclear(error.to_string()),
            },
            Some(propose_reply::Result::Failure(failure)) => match failure.into() {
                MetadataError::Unavailable(why) => Attempt::Undone(why),
                error @ (MetadataError::Full | MetadataError::Rationed) => Attempt::Full(error),
                // That node failed, not the group: its leader may have got the command.
                MetadataError::Unknown(why) | MetadataError::Failed(why) => Attempt::Unclear(why),
            },
            None => Lost::malformed().into(),
        }
    }

    /// A query changes nothing, so whatever happens to it, nothing was done.
    fn answer(
        &self,
        group: GroupId,
        kind: QueryKind,
        reply: Result<proto::QueryReply, Lost>,
    ) -> Attempt<Answer> {
        let reply = match reply {
            Ok(reply) => reply,
            Err(lost) => return Attempt::Undone(lost.why()),
        };
        self.follow(group, reply.now_micros, reply.ahead_micros, reply.format_level, reply.leader);
        match reply.result {
            Some(query_reply::Result::Answer(bytes)) => match Answer::decode(kind, bytes) {
                Ok(answer) => Attempt::Answered(answer),
                Err(error) => Attempt::Undone(error.to_string()),
            },
            Some(query_reply::Result::Failure(failure)) => {
                Attempt::Undone(MetadataError::from(failure).to_string())
            }
            None => Attempt::Undone(Lost::malformed().why()),
        }
    }
}

fn client(channel: AuthChannel) -> MetadataClient<AuthChannel> {
    let client = MetadataClient::new(channel);
    client.max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX)
}

impl<T> From<Lost> for Attempt<T> {
    fn from(lost: Lost) -> Attempt<T> {
        match lost {
            Lost::Denied(why) | Lost::Unsent(why) => Attempt::Undone(why),
            Lost::Unknown(why) => Attempt::Unclear(why),
        }
    }
}

#[async_trait]
impl Metadata for RemoteMetadata {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        let Some(left) = self.time_left(proposal.deadline) else { return Ok(Err(Refusal::Expired)) };
        let command = convert::command(proposal);
        self.try_members(group, left, PROPOSE_ATTEMPT_LIMIT, |(to, address), timeout, unclear| {
            let request = proto::ProposeRequest { group: group.0.into(), command: command.clone() };
            async move {
                let method = Method::MetadataPropose;
                let call = Call { to, address: &address, purpose: PURPOSE, method, group, timeout };
                let unary = |channel, request| async { client(channel).propose(request).await };
                let reply = self.pipelines.call(call, request, unary).await.map_err(Lost::from);
                self.outcome(group, reply, unclear)
            }
        })
        .await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        let (kind, query) = (query.kind(), query.encode());
        self.try_members(group, QUERY_LIMIT, QUERY_ATTEMPT_LIMIT, |(to, address), timeout, _| {
            let request = proto::QueryRequest { group: group.0.into(), query: query.clone() };
            async move {
                let method = Method::MetadataQuery;
                let call = Call { to, address: &address, purpose: PURPOSE, method, group, timeout };
                let unary = |channel, request| async { client(channel).query(request).await };
                let reply = self.pipelines.call(call, request, unary).await.map_err(Lost::from);
                self.answer(group, kind, reply)
            }
        })
        .await
    }

    fn leads(&self, _: GroupId) -> bool {
        false
    }

    fn leader(&self, group: GroupId) -> Option<NodeId> {
        self.contacts().leader(group)
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        self.levels.of(group).max(founding_level(group))
    }
}
