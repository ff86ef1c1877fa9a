//! Calls to a leader on another node.

use std::error::Error;
use std::future::Future;
use std::time::Duration;

use bytes::Bytes;
use esker_index::outcome::{Outcome, OutcomeRecord};
use esker_index::records::Record;
use esker_rpc::grpc::Failure;
use esker_rpc::grpc::pipeline::Method;
use esker_rpc::metadata::MetadataError;
use esker_types::NodeId;
use openraft::async_runtime::watch::WatchReceiver as _;
use tonic::{Code, Status};

use crate::network::{Client, Destination, Link};
use crate::node::observe::Gone;
use crate::node::{Group, NotDone, Observer, Trace};
use crate::proto::{self, propose_reply, read_index_reply};
use crate::types::Peer;

/// How long to wait before trying again, if nothing is heard of a new leader.
const PAUSE: Duration = Duration::from_millis(50);

/// Waits until the replica learns something new about its group, briefly.
///
/// # Errors
/// The replica has stopped, so that it learns nothing any more.
pub(super) async fn pause(observer: &mut Observer, at_most: Duration) -> Result<(), Gone> {
    let leader = observer.look(|metrics| metrics.current_leader);
    let changed = observer.wait(|metrics| (metrics.current_leader != leader).then_some(()));
    // If nothing changed, the caller looks for the leader again all the same.
    tokio::time::timeout(PAUSE.min(at_most), changed).await.unwrap_or(Ok(()))
}

impl Group {
    /// Makes a call to the leader, and gives up waiting when the replica hears of another one: the call may hang at a
    /// machine that has stopped.
    pub(crate) async fn while_leading<T>(
        &self,
        leader: NodeId,
        call: impl Future<Output = Result<T, NotDone>>,
    ) -> Result<T, NotDone> {
        // Not the full metrics, which change with every entry and would wake each call that waits.
        let mut state = self.raft().server_metrics();
        let deposed = async {
            while state.borrow_and_update().current_leader.is_none_or(|now| now == leader.0) {
                if state.changed().await.is_err() {
                    break;
                }
            }
        };
        tokio::select! {
            result = call => result,
            () = deposed => Err(unreached(Trace::MaybeLogged)),
        }
    }
}

/// Sends an encoded command to the leader.
pub(super) async fn propose(
    group: &Group,
    leader: NodeId,
    peer: &Peer,
    command: Bytes,
    timeout: Duration,
) -> Result<Outcome, NotDone> {
    use propose_reply::Result as R;
    let to = Destination { group: group.id(), node: leader, address: &peer.address, link: Link::Forward };
    let unary = |mut client: Client, request| async move { client.propose(request).await };
    let reply =
        group.peers().call(to, Method::RaftPropose, timeout, proto::ProposeRequest { command }, unary);
    let reply = reply.await.map_err(|status| unreached(trace_of(&status)))?;
    match reply.result {
        Some(R::Outcome(bytes)) => match OutcomeRecord::decode(bytes) {
            Ok(outcome) => Ok(outcome.0),
            Err(error) => Err(NotDone::Failed(MetadataError::Unknown(error.to_string()))),
        },
        Some(R::Failure(failure)) => Err(failed(failure)),
        Some(R::NotLeader(proto::NotLeader { maybe_logged: false })) => Err(unreached(Trace::None)),
        Some(R::NotLeader(_)) | None => Err(unreached(Trace::MaybeLogged)),
    }
}

/// Asks the leader for a read index.
pub(super) async fn read_index(
    group: &Group,
    leader: NodeId,
    peer: &Peer,
    timeout: Duration,
) -> Result<u64, NotDone> {
    use read_index_reply::Result as R;
    let to = Destination { group: group.id(), node: leader, address: &peer.address, link: Link::ReadIndex };
    let unary = |mut client: Client, request| async move { client.read_index(request).await };
    let reply =
        group.peers().call(to, Method::RaftReadIndex, timeout, proto::ReadIndexRequest::default(), unary);
    match reply.await.map_err(|_| unreached(Trace::None))?.result {
        Some(R::Index(index)) => Ok(index),
        Some(R::Failure(failure)) => Err(failed(failure)),
        Some(R::NotLeader(_)) | None => Err(unreached(Trace::None)),
    }
}

fn unreached(trace: Trace) -> NotDone {
    NotDone::NotLeader(trace)
}

/// Whether a failed call may have reached the leader's log.
fn trace_of(status: &Status) -> Trace {
    let refused = matches!(
        status.code(),
        Code::PermissionDenied
            | Code::FailedPrecondition
            | Code::NotFound
            | Code::InvalidArgument
            | Code::Unimplemented
    );
    let mut cause = status.source();
    while let Some(error) = cause {
        if error.is::<tonic::ConnectError>() {
            return Trace::None;
        }
        cause = error.source();
    }
    if refused { Trace::None } else { Trace::MaybeLogged }
}

/// What the leader's failure means here.
fn failed(failure: Failure) -> NotDone {
    NotDone::Failed(match MetadataError::from(failure) {
        // The leader failed, not this node: another leader may still have got the command.
        MetadataError::Failed(why) => MetadataError::Unknown(why),
        same => same,
    })
}
