//! The gRPC service: routes each call to the group that it means.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use esker_index::command::Command;
use esker_index::outcome::OutcomeRecord;
use esker_index::records::Record;
use esker_rpc::grpc::pipeline::{Handler, Method, decoded, with_pipeline};
use esker_rpc::transport::Routes;
use esker_types::{GroupId, Timestamp};
use openraft::raft::{AppendError, VoteRequest};
use prost::Message as _;
use tonic::{Request, Response, Status, Streaming};

use crate::clocks::Reading;
use crate::network::group_header::group_of;
use crate::network::{MESSAGE_BYTES_MAX, convert, divergence, fetch_rows, first_vote, take_snapshot};
use crate::node::telemetry::REFUSED_APPENDS;
use crate::node::{Group, NotDone, OtherVoters, Sent};
use crate::proto::{self, propose_reply, raft_server, read_index_reply};
use crate::types::TypeConfig;

/// The groups that this node has a replica of.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registry {
    groups: Arc<RwLock<BTreeMap<GroupId, Arc<Group>>>>,
}

impl Registry {
    pub(crate) fn insert(&self, group: Arc<Group>) {
        self.groups.write().unwrap_or_else(PoisonError::into_inner).insert(group.id(), group);
    }

    pub(crate) fn remove(&self, group: GroupId) -> Option<Arc<Group>> {
        self.groups.write().unwrap_or_else(PoisonError::into_inner).remove(&group)
    }

    pub(crate) fn get(&self, group: GroupId) -> Option<Arc<Group>> {
        self.groups.read().unwrap_or_else(PoisonError::into_inner).get(&group).cloned()
    }

    pub(crate) fn all(&self) -> Vec<Arc<Group>> {
        self.groups.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Forgets all groups, so that their parts can be dropped.
    pub(crate) fn clear(&self) {
        self.groups.write().unwrap_or_else(PoisonError::into_inner).clear();
    }
}

/// Serves the calls of other nodes, which the transport has let in.
#[derive(Clone, Debug)]
pub(crate) struct RaftService {
    groups: Registry,
}

impl RaftService {
    pub(crate) fn routes(groups: Registry) -> Routes {
        let service = Arc::new(RaftService { groups });
        let server = raft_server::RaftServer::from_arc(Arc::clone(&service))
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        with_pipeline(Routes::new(server), service)
    }

    /// A candidate and its group, if this node may have a say about it.
    async fn route_candidate(
        &self,
        request: Request<proto::VoteRequest>,
    ) -> Result<(Arc<Group>, VoteRequest<TypeConfig>), Status> {
        let (group, message) = self.route(request)?;
        let others = if message.two_voters { OtherVoters::None } else { OtherVoters::Some };
        let is_transfer = message.leadership_transfer;
        let mut candidate = convert::read_vote_request(message).map_err(malformed)?;
        if is_transfer {
            // The message does not name the leader that authorized it, so it counts for the one that this node follows. A
            // delayed one only causes an election: no read relies on a leader's lease.
            let own = group.raft().with_raft_state(|state| *state.vote_ref()).await.map_err(stopped)?;
            candidate.leadership_transfer_from = Some(own);
        }
        if !group.may_judge(&candidate, others) {
            return Err(incomplete());
        }
        first_vote::check(&group, &candidate).await?;
        Ok((group, candidate))
    }

    fn route<M>(&self, request: Request<M>) -> Result<(Arc<Group>, M), Status> {
        Ok((self.replica(group_of(request.metadata())?)?, request.into_inner()))
    }

    fn replica(&self, group: GroupId) -> Result<Arc<Group>, Status> {
        self.groups.get(group).ok_or_else(|| Status::not_found("this node has no replica of the group"))
    }
}

/// The log must never meet a full disk, so entries are refused before they do; the leader tries again now and then.
fn no_room() -> Status {
    metrics::counter!(REFUSED_APPENDS).increment(1);
    Status::resource_exhausted("the node's disk is full")
}

fn incomplete() -> Status {
    Status::failed_precondition("this node has lost log entries, and does not vote")
}

/// The replica has stopped; the caller may find another one.
fn stopped(error: impl Display) -> Status {
    Status::unavailable(error.to_string())
}

fn malformed(error: impl Display) -> Status {
    Status::invalid_argument(error.to_string())
}

#[tonic::async_trait]
impl raft_server::Raft for RaftService {
    async fn append(
        &self,
        request: Request<proto::AppendRequest>,
    ) -> Result<Response<proto::AppendReply>, Status> {
        let (group, message) = self.route(request)?;
        append(&group, message).await.map(Response::new)
    }

    async fn vote(&self, request: Request<proto::VoteRequest>) -> Result<Response<proto::VoteReply>, Status> {
        let (group, candidate) = self.route_candidate(request).await?;
        let reply = group.raft().vote(candidate).await.map_err(stopped)?;
        Ok(Response::new(convert::vote_reply(&reply)))
    }

    async fn pre_vote(
        &self,
        request: Request<proto::VoteRequest>,
    ) -> Result<Response<proto::VoteReply>, Status> {
        let (group, candidate) = self.route_candidate(request).await?;
        let reply = group.raft().pre_vote(candidate).await.map_err(stopped)?;
        let non_voter_committed = first_vote::non_voter_committed(&group);
        Ok(Response::new(proto::VoteReply { non_voter_committed, ..convert::vote_reply(&reply) }))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<proto::SnapshotMessage>>,
    ) -> Result<Response<proto::SnapshotReply>, Status> {
        let (group, stream) = self.route(request)?;
        if !group.has_room_for_snapshot() {
            return Err(no_room());
        }
        take_snapshot::take(&group, stream).await.map(Response::new)
    }

    type ReadRowsStream = fetch_rows::Rows;

    async fn read_rows(
        &self,
        request: Request<proto::ReadRowsRequest>,
    ) -> Result<Response<fetch_rows::Rows>, Status> {
        let (group, message) = self.route(request)?;
        let view = match message.pause {
            true => group
                .paused_view()
                .await
                .map_err(|_| Status::unavailable("the group can't be paused here"))?,
            false => group.rows().view(),
        };
        fetch_rows::give(view, message.index).map(Response::new)
    }

    async fn transfer_leader(
        &self,
        request: Request<proto::TransferLeaderRequest>,
    ) -> Result<Response<proto::TransferLeaderReply>, Status> {
        let (group, message) = self.route(request)?;
        if !group.is_complete() {
            return Err(incomplete());
        }
        let request = convert::read_transfer_request(message).map_err(malformed)?;
        let reply = group.raft().handle_transfer_leader(request).await.map_err(stopped)?;
        Ok(Response::new(convert::transfer_reply(&reply)))
    }

    async fn propose(
        &self,
        request: Request<proto::ProposeRequest>,
    ) -> Result<Response<proto::ProposeReply>, Status> {
        let (group, message) = self.route(request)?;
        propose(&group, message).await.map(Response::new)
    }

    async fn read_index(
        &self,
        request: Request<proto::ReadIndexRequest>,
    ) -> Result<Response<proto::ReadIndexReply>, Status> {
        let (group, message) = self.route(request)?;
        read_index(&group, message).await.map(Response::new)
    }
}

#[tonic::async_trait]
impl Handler for RaftService {
    async fn answer(&self, method: Method, group: GroupId, request: Bytes) -> Result<Vec<u8>, Status> {
        let group = self.replica(group)?;
        Ok(match method {
            Method::RaftAppend => append(&group, decoded(request)?).await?.encode_to_vec(),
            Method::RaftPropose => propose(&group, decoded(request)?).await?.encode_to_vec(),
            Method::RaftReadIndex => read_index(&group, decoded(request)?).await?.encode_to_vec(),
            _ => return Err(Status::unimplemented("no such method")),
        })
    }
}

async fn append(group: &Group, message: proto::AppendRequest) -> Result<proto::AppendReply, Status> {
    let clock = Reading { time: Timestamp(message.clock_micros), ahead_micros: message.ahead_micros };
    let bytes = message.entries.iter().map(|entry| entry.len() as u64).sum();
    let bounds = take_snapshot::read_bounds(message.term_bounds.clone())?;
    let request = convert::read_append_request(message).map_err(malformed)?;
    if !request.entries.is_empty() && !group.has_room_for_entries(bytes) {
        return Err(no_room());
    }
    divergence::check(group, &request, bounds)?;
    let sent = Sent::of(&request);
    let reply = group.raft().append_entries(request).await.map_err(stopped)?;
    if !matches!(reply, Err(AppendError::HigherVote(_))) {
        group.time().follow(clock);
    }
    group.learn_from_answer(sent, &reply);
    let mut reply = convert::append_reply(&reply);
    reply.clock_micros = group.time().own_clock().micros();
    reply.full = !group.has_room_for_data();
    reply.exhausted = group.is_exhausted();
    reply.marker_bytes = if reply.exhausted { group.marker_allowance() } else { 0 };
    Ok(reply)
}

async fn propose(group: &Group, message: proto::ProposeRequest) -> Result<proto::ProposeReply, Status> {
    use propose_reply::Result as R;
    let command = Command::decode(message.command.clone()).map_err(malformed)?;
    let proposed = match group.admit(message.command.len()) {
        Ok(_place) => group.propose_here(&command, message.command).await,
        Err(error) => Err(NotDone::Failed(error)),
    };
    let result = match proposed {
        Ok(outcome) => R::Outcome(OutcomeRecord(outcome).encode(group.rows().level()).into()),
        Err(NotDone::Failed(error)) => R::Failure(error.into()),
        Err(NotDone::NotLeader(trace)) => {
            R::NotLeader(proto::NotLeader { maybe_logged: trace.maybe_logged() })
        }
    };
    Ok(proto::ProposeReply { result: Some(result) })
}

async fn read_index(
    group: &Group,
    message: proto::ReadIndexRequest,
) -> Result<proto::ReadIndexReply, Status> {
    use read_index_reply::Result as R;
    let index = if message.resume { group.resume().await } else { group.read_index_here().await };
    let result = match index {
        Ok(index) => {
            group.followers().awaited.raise(index);
            R::Index(index)
        }
        Err(NotDone::Failed(error)) => R::Failure(error.into()),
        Err(NotDone::NotLeader(_)) => R::NotLeader(proto::NotLeader { maybe_logged: false }),
    };
    Ok(proto::ReadIndexReply { result: Some(result) })
}
