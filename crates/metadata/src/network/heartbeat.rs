//! Answers heartbeats beside the log's sync.
//!
//! openraft answers a leader once everything that it has accepted is on disk. Entries need that: an acknowledged entry
//! counts towards a commit. A heartbeat doesn't. It asks whether this node still follows the leader, and by the answer
//! the leader keeps its lease and confirms reads. If such answers waited for the disk, one slow sync would stop all writes:
//!
//! 1. The leader sends an entry. The followers write it, and their syncs take 1.5 s.
//! 2. Heartbeats that arrive meanwhile wait for the same syncs, and the leader gives each of them up.
//! 3. After a second without an answer the leader's lease ends. It may be cut off, so it falls silent to let the others
//!    elect a leader (`quorum_loss_probe_interval` in `node/config.rs`).
//! 4. The others elect one, although nothing had failed.
//!
//! Why an early answer is safe: what a leader concludes from it is that no other leader was elected by a majority before it
//! asked. Another leader needs the vote of one of those who answer, and a vote is on disk before it is given. So such a
//! voter knows of the newer term, also after a crash, and refuses the heartbeat.

use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::sync::oneshot;

use crate::types::{Raft, TypeConfig};

/// Hands a leader's message to the replica, and waits until all that the answer acknowledges is on disk.
pub(super) async fn append(
    raft: &Raft,
    request: AppendEntriesRequest<TypeConfig>,
) -> Result<AppendResult<TypeConfig>, RaftError<TypeConfig>> {
    if !request.entries.is_empty() || !has_synced_previous(raft, &request) {
        return raft.append_entries(request).await;
    }
    let (leader, previous) = (request.vote, request.prev_log_id);
    let appended = raft.append_entries(request);
    // The replica takes its messages in order, so it has taken the heartbeat when it answers this. If it refused it, that
    // answer is there, too, and is looked at first.
    // (`with_raft_state` would log an error whenever the first answer makes this one needless.)
    let (tell, told) = oneshot::channel();
    let ask = raft.external_request(move |state| {
        // Nobody listens once the first answer is there.
        let _ = tell.send(*state.vote_ref() == leader);
    });
    let follows = async { ask.await.is_ok() && told.await == Ok(true) };
    tokio::select! {
        biased;
        answer = appended => answer,
        true = follows => Ok(Ok(previous)),
    }
}

/// Whether the entry that the message builds on is on disk here. A message without entries may follow others whose entries
/// are still being written, and its answer would acknowledge those.
fn has_synced_previous(raft: &Raft, request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let Some(previous) = request.prev_log_id else { return true };
    let synced = raft.watch_log_progress().get();
    // Only what was written for this very leader is sure to be what it has itself.
    synced.is_some_and(|synced| synced.vote == request.vote && synced.last_log_id >= Some(previous))
}
