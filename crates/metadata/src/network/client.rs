//! openraft's network: one client per peer and purpose.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use esker_env::Clock;
use esker_rpc::grpc::pipeline::Method;
use esker_types::{GroupId, NodeId, Timestamp};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, Stream, StreamExt as _};
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status};

use crate::clocks::{GroupTime, Reading};
use crate::log::Retention;
use crate::network::followers::Lacks;
use crate::network::{
    Client, Conditions, Destination, Followers, Link, NoWay, Peers, commit_notices, convert, send_snapshot,
};
use crate::node::{Observer, are_two};
use crate::proto;
use crate::rows::{GroupRows, TermBounds};
use crate::snapshot::SnapshotData;
use crate::types::{LogId, Peer, Snapshot, TypeConfig, Vote};

/// How long entries may take to arrive and to be synced. Those that come too late are sent again, from the beginning, so a
/// time in which a slow network or disk never gets done would hold up all that follows. A peer that is gone is noticed
/// earlier, by the connection.
const ENTRIES_TIMEOUT: Duration = Duration::from_secs(10);

type Answers<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>;

/// Makes the clients of one group.
#[derive(Clone, Debug)]
pub(crate) struct NetworkFactory {
    pub(crate) peers: Peers,
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
    pub(crate) rows: Arc<GroupRows>,
    pub(crate) time: Arc<GroupTime>,
    pub(crate) conditions: Arc<Conditions>,
    pub(crate) followers: Arc<Followers>,
    /// The least time between two heartbeats to a learner.
    pub(crate) learner_interval: Duration,
    pub(crate) retention: Arc<Retention>,
}

/// To openraft such a follower is one that can't be reached.
#[derive(Debug, thiserror::Error)]
#[error("the follower has lost entries that it had acknowledged")]
struct LostEntries;

/// Ends a stream of entries, after which openraft purges them and sends a snapshot.
#[derive(Debug, thiserror::Error)]
#[error("the entries that the follower needs are being purged to free disk space")]
struct Evicted;

impl NetworkFactory {
    fn peer(&self, target: u64, peer: &Peer, link: Link) -> PeerClient {
        PeerClient {
            own: self.clone(),
            target,
            address: peer.address.clone(),
            link,
            heartbeat_at: None,
            turn: 0,
            accepted: TermBounds::default(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.peer(target, node, Link::Replication)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        // openraft asks for one when it begins to replicate: after an election, and to each new member.
        self.followers.begin(NodeId(target));
        self.peer(target, node, Link::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.peer(target, node, Link::Snapshot)
    }
}

/// Sends openraft's calls to one peer.
#[derive(Debug)]
pub(crate) struct PeerClient {
    own: NetworkFactory,
    target: u64,
    address: String,
    link: Link,
    /// When the last heartbeat was sent.
    heartbeat_at: Option<Instant>,
    /// Counts heartbeats, which alone rotate through the older fingerprints.
    turn: usize,
    /// The fingerprints of the last message of replication that the peer accepted. Only heartbeats repeat them.
    accepted: TermBounds,
}

impl PeerClient {
    /// The peer may have moved since the last call, so each call asks where it is.
    fn client(&self) -> Result<Client, Unreachable<TypeConfig>> {
        let client = self.own.peers.client(self.own.group, NodeId(self.target), &self.address, self.link);
        client.map_err(|error: NoWay| Unreachable::new(&error))
    }

    /// Makes a call that may take so long.
    async fn call<M, R, F>(
        &self,
        action: RPCTypes,
        timeout: Duration,
        message: M,
        call: impl FnOnce(Client, Request<M>) -> F,
    ) -> Result<R, RPCError<TypeConfig>>
    where
        F: Future<Output = Result<Response<R>, Status>>,
    {
        let mut request = Request::new(message);
        request.set_timeout(timeout);
        match tokio::time::timeout(timeout, call(self.client()?, request)).await {
            Ok(Ok(reply)) => Ok(reply.into_inner()),
            Ok(Err(status)) => Err(self.failed(action, timeout, &status)),
            Err(_) => Err(self.timed_out(action, timeout).into()),
        }
    }

    pub(crate) fn failed(
        &self,
        action: RPCTypes,
        timeout: Duration,
        status: &Status,
    ) -> RPCError<TypeConfig> {
        match status.code() {
            Code::DeadlineExceeded | Code::Cancelled => self.timed_out(action, timeout).into(),
            // Not reached, or refused: trying again at once would not help.
            Code::Unavailable
            | Code::PermissionDenied
            | Code::FailedPrecondition
            | Code::NotFound
            | Code::Unimplemented
            | Code::ResourceExhausted => Unreachable::new(status).into(),
            _ => NetworkError::new(status).into(),
        }
    }

    pub(crate) fn timed_out(&self, action: RPCTypes, timeout: Duration) -> Timeout<TypeConfig> {
        Timeout { action, id: self.own.node.0, target: self.target, timeout }
    }

    /// Keeps the log after a snapshot that is on its way to the peer.
    pub(super) fn pin_log(&self, snapshot: Option<LogId>) {
        if let Some(last) = snapshot {
            self.own.retention.pin(NodeId(self.target), last.index, Instant::now());
        }
    }

    /// A question for a vote. It says if the two nodes vote alone, since the other one may have forgotten who does.
    fn candidacy(&self, rpc: &VoteRequest<TypeConfig>) -> proto::VoteRequest {
        let two_voters = self.own.time.replica().is_some_and(|replica| replica.look(are_two));
        proto::VoteRequest { two_voters, ..convert::vote_request(rpc) }
    }

    /// openraft confirms each read with a heartbeat to every member, although only voters count. Every metadata node is a member
    /// of group 0 and reads it, so that traffic would grow with the square of their number.
    fn is_heartbeat_due(&mut self) -> bool {
        let is_voter = |replica: &Observer| {
            replica.look(|metrics| metrics.membership_config.voter_ids().any(|id| id == self.target))
        };
        let is_due = self.heartbeat_at.is_none_or(|at| at.elapsed() >= self.own.learner_interval)
            || self.own.time.replica().is_none_or(is_voter);
        if is_due {
            self.heartbeat_at = Some(Instant::now());
        }
        is_due
    }

    /// Holds what a follower answers against what it has acknowledged.
    fn compare(&self, reply: &AppendResult<TypeConfig>) -> Result<(), RPCError<TypeConfig>> {
        let (followers, follower) = (&self.own.followers, NodeId(self.target));
        match reply {
            Ok(upto) => followers.acknowledged(follower, *upto),
            Err(AppendError::Conflict { log_id, .. })
                if followers.lacks(follower, *log_id) == Lacks::Lost =>
            {
                return Err(Unreachable::new(&LostEntries).into());
            }
            Err(_) => {}
        }
        Ok(())
    }
}

fn malformed(error: esker_index::codec::Malformed) -> RPCError<TypeConfig> {
    NetworkError::new(&error).into()
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        if !rpc.entries.is_empty() && self.own.retention.is_evicted(rpc.prev_log_id.map(|id| id.index)) {
            return Err(Unreachable::new(&Evicted).into());
        }
        let time = &self.own.time;
        let last = rpc.entries.last().map(|entry| entry.log_id);
        let bounds = self.own.rows.view().bounds.sample(rpc.prev_log_id, last, self.turn);
        // After an error, the peer may have restarted with other data.
        let is_new = bounds != std::mem::take(&mut self.accepted);
        let mut message = convert::append_request(&rpc, is_new.then_some(&bounds));
        // openraft allows as much for entries as for a heartbeat. What they would tell of the time may be old on arrival.
        let timeout = match rpc.entries.is_empty() {
            true => {
                let Reading { time, ahead_micros } = time.leader_reading().unwrap_or_default();
                (message.clock_micros, message.ahead_micros) = (time.micros(), ahead_micros);
                option.soft_ttl()
            }
            false => ENTRIES_TIMEOUT,
        };
        let sent = time.monotonic();
        let (group, node) = (self.own.group, NodeId(self.target));
        let to = Destination { group, node, address: &self.address, link: self.link };
        let unary = |mut client: Client, request| async move { client.append(request).await };
        let reply = self.own.peers.call(to, Method::RaftAppend, timeout, message, unary).await;
        let reply = reply.map_err(|status| self.failed(RPCTypes::AppendEntries, timeout, &status))?;
        time.heard(NodeId(self.target), Timestamp(reply.clock_micros), sent);
        self.own.conditions.heard(NodeId(self.target), &reply);
        let reply = convert::read_append_reply(reply, &rpc).map_err(malformed)?;
        self.compare(&reply)?;
        match self.link {
            Link::Heartbeat => self.turn = self.turn.wrapping_add(1),
            // A peer compares only what it has applied, so one that is catching up gets them again.
            _ if rpc.leader_commit.is_some()
                && reply.as_ref().is_ok_and(|upto| *upto >= rpc.leader_commit) =>
            {
                self.accepted = bounds;
            }
            _ => {}
        }
        Ok(reply)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<Answers<'s>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let link = self.link;
        let input = match link {
            Link::Heartbeat if !self.is_heartbeat_due() => stream::empty().boxed(),
            Link::Heartbeat => input.boxed(),
            _ => commit_notices::merged(input, &self.own.followers.awaited).boxed(),
        };
        stream_append_sequential(self, input, option)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let message = self.candidacy(&rpc);
        let reply = self
            .call(RPCTypes::Vote, option.soft_ttl(), message, |mut client, request| async move {
                client.vote(request).await
            })
            .await?;
        convert::read_vote_reply(reply).map_err(malformed)
    }

    // The default implementation would grant every pre-vote, also of a node that reaches nobody.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let message = self.candidacy(&rpc);
        let reply = self
            .call(RPCTypes::Vote, option.soft_ttl(), message, |mut client, request| async move {
                client.pre_vote(request).await
            })
            .await?;
        convert::read_vote_reply(reply).map_err(malformed)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let client = self.client()?;
        let last = snapshot.meta.last_log_id;
        let sending = send_snapshot::send(self, client, vote, snapshot, option.hard_ttl());
        let reply = tokio::select! {
            closed = cancel => return Err(closed.into()),
            reply = sending => reply?,
        };
        if reply.vote <= vote {
            self.own.followers.acknowledged(NodeId(self.target), last);
        }
        Ok(reply)
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let message = convert::transfer_request(&req);
        let reply = self
            .call(RPCTypes::TransferLeader, option.soft_ttl(), message, |mut client, request| async move {
                client.transfer_leader(request).await
            })
            .await?;
        convert::read_transfer_reply(reply).map_err(malformed)
    }
}
