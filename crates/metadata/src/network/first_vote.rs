//! The first vote after a start.
//!
//! A voter that was restored from a backup can't tell: its log and its rows agree. What it has forgotten counts all the
//! same:
//!
//! 1. Nodes 1 and 2 have the last write on disk, so it was acknowledged. Node 3 was away. Then all are stopped.
//! 2. Node 2 is restored from yesterday's backup, and all are started.
//! 3. Node 3 stands for election before node 1 does. By its own log node 2 would vote for it, and the write would be gone.
//!
//! So until a leader has given it everything, a node asks the others where their logs end, and votes for nobody whose log
//! ends before one of those. To refuse a vote is always safe, and whoever has the longest log can win the next election.
//! This helps only if a node that has the write runs: restoring a single node remains a mistake.
//!
//! A node that missed a change of membership also asks former voters. They can't win an election, so their uncommitted
//! entries must not block one: only their committed entries count.
//!
//! A node whose index was damaged and made anew may have lost the end of its log, too, and no rows are left to show it. So
//! it neither votes nor stands until all other voters have said where their logs end, or a leader has given it everything.

use std::sync::Weak;
use std::time::Duration;

use bytes::Bytes;
use esker_types::NodeId;
use futures::future::join_all;
use openraft::raft::VoteRequest;
use tonic::Status;

use crate::codec::{decode_option, encode_option};
use crate::network::{Link, convert};
use crate::node::Group;
use crate::types::{LogId, Peer, TypeConfig, Vote};

/// Refuses a candidate if another voter has a longer log, as long as this node has not caught up with a leader.
pub(super) async fn check(group: &Group, candidate: &VoteRequest<TypeConfig>) -> Result<(), Status> {
    if group.settings().departure.as_ref().is_some_and(|it| it.outdates(group.id(), candidate.last_log_id)) {
        return Err(Status::failed_precondition("the candidate has missed a change of the members"));
    }
    // Who asks with an empty log only asks: nobody is elected with one.
    if candidate.last_log_id.is_none() || group.has_caught_up() {
        return Ok(());
    }
    let others = ask_others(group, NodeId(candidate.vote.leader_id.node_id), candidate).await;
    if others.iter().flatten().any(|last| *last > candidate.last_log_id) {
        return Err(Status::failed_precondition("another voter has a longer log"));
    }
    if group.settings().engine_is_new && others.contains(&None) {
        return Err(Status::failed_precondition(
            "this node's index is new, and a voter that may have a longer log does not answer",
        ));
    }
    Ok(())
}

/// This replica's last committed entry if it is no voter, or else nothing.
pub(super) fn non_voter_committed(group: &Group) -> Bytes {
    let committed = group.observe().look(|metrics| {
        let is_voter = metrics.membership_config.membership().voter_ids().any(|id| id == group.node().0);
        metrics.local_committed.max(metrics.last_applied).filter(|_| !is_voter)
    });
    encode_option(committed.as_ref())
}

/// Lets a replica whose engine is new stand for election once it is known that its log is whole.
pub(crate) async fn stand_when_whole(group: Weak<Group>) {
    while let Some(group) = group.upgrade() {
        if group.has_caught_up() || has_longest_log(&group).await {
            group.stand();
            return;
        }
        let pause = group.settings().election_timeout_max;
        drop(group);
        tokio::time::sleep(pause).await;
    }
}

/// Whether all other voters say that their logs are no longer than this replica's.
async fn has_longest_log(group: &Group) -> bool {
    let term = group.observe().look(|metrics| metrics.current_term);
    let question = VoteRequest::new(Vote::new(term, group.node().0), None);
    let Ok(own) = group.raft().pre_vote(question.clone()).await else { return false };
    let others = ask_others(group, group.node(), &question).await;
    others.into_iter().all(|last| last.is_some_and(|last| last <= own.last_log_id))
}

/// Where the logs of the voters end, but for this node's and a candidate's; none for those that don't answer.
async fn ask_others(
    group: &Group,
    standing: NodeId,
    candidate: &VoteRequest<TypeConfig>,
) -> Vec<Option<Option<LogId>>> {
    let own = group.node();
    let others: Vec<(NodeId, Peer)> = group.observe().look(|metrics| {
        let membership = metrics.membership_config.membership();
        let peers =
            membership.voter_ids().filter_map(|id| Some((NodeId(id), membership.get_node(&id)?.clone())));
        peers.filter(|(node, _)| *node != own && *node != standing).collect()
    });
    // Who asks with an empty log only asks.
    let question = VoteRequest { last_log_id: None, ..candidate.clone() };
    join_all(others.iter().map(|(node, peer)| last_log_id(group, *node, peer, &question))).await
}

/// Where a voter's log ends; none if it doesn't answer. It is asked for a pre-vote, which changes nothing there.
async fn last_log_id(
    group: &Group,
    node: NodeId,
    peer: &Peer,
    question: &VoteRequest<TypeConfig>,
) -> Option<Option<LogId>> {
    let mut client = group.peers().client(group.id(), node, &peer.address, Link::Replication).ok()?;
    let asked = client.pre_vote(convert::vote_request(question));
    let answer = tokio::time::timeout(patience(group), asked).await.ok()?.ok()?.into_inner();
    let committed: Option<LogId> = decode_option(answer.non_voter_committed.clone()).ok()?;
    Some(committed.or(convert::read_vote_reply(answer).ok()?.last_log_id))
}

/// The candidate gives up after about three quarters of an election timeout.
fn patience(group: &Group) -> Duration {
    group.settings().election_timeout_min / 4
}
