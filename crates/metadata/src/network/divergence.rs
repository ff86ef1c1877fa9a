//! Notices a leader whose committed history contradicts what this replica has applied.
//!
//! Raft rules that out, unless a voter has forgotten its promises: one restored from a machine's backup can help to elect a leader
//! while the only replica with the last writes is down (`first_vote.rs`). When that replica returns, following the leader would
//! mix two histories in its rows and destroy the only copy of those writes. So it stops instead.

use openraft::raft::AppendEntriesRequest;
use tonic::Status;

use crate::node::Group;
use crate::rows::TermBounds;
use crate::types::{LogId, TypeConfig};

/// Refuses a message of another history, and fails the replica.
pub(super) fn check(
    group: &Group,
    request: &AppendEntriesRequest<TypeConfig>,
    bounds: TermBounds,
) -> Result<(), Status> {
    let (vote, applied) = group.observe().look(|metrics| (metrics.vote, metrics.last_applied));
    // Raft refuses a deposed leader by itself, and the history of the majority goes on.
    let (Some(commit), true) = (request.leader_commit, request.vote >= vote) else {
        return Ok(());
    };
    // Raft would acknowledge these by their ids alone, and the leader has no fingerprints of those that it has not applied.
    let repeated = request.entries.iter().take_while(|entry| Some(entry.log_id) <= applied);
    let bounds = &bounds.with_fingerprints_of(repeated);
    let named = request.entries.iter().map(|entry| entry.log_id).chain(request.prev_log_id).chain([commit]);
    check_committed(group, applied, bounds, named.filter(|entry| entry.index <= commit.index))
}

/// The same for any entries that the current leader has committed.
pub(super) fn check_committed(
    group: &Group,
    applied: Option<LogId>,
    bounds: &TermBounds,
    committed: impl Iterator<Item = LogId>,
) -> Result<(), Status> {
    let mut committed = committed.chain(bounds.ids.iter().copied());
    let ids_fit = applied.is_none_or(|applied| committed.all(|entry| fit_one_log(entry, applied)));
    if ids_fit && !group.rows().view().bounds.contradicts(bounds) {
        return Ok(());
    }
    group.note_divergence();
    Err(Status::failed_precondition("this replica has applied entries that the leader lacks"))
}

/// Log ids order by leader first, and within one log that agrees with the order of their indexes.
fn fit_one_log(one: LogId, other: LogId) -> bool {
    one.cmp(&other) == one.index.cmp(&other.index)
}
