//! Whether this replica still has what it acknowledged to its leader. If not, it doesn't vote: the leader that it would
//! help to elect may lack what only this node had besides the one that failed.
//!
//! A leader builds a heartbeat on the newest entry that this node acknowledged to it. So if this node lacks that one, it
//! has lost it. The leader notices, too, and mends it (`network/followers.rs`).

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, VoteRequest};
use tokio_util::sync::CancellationToken;

use crate::node::Group;
use crate::types::{LogId, TypeConfig};

/// What this replica learned from its leaders since it started.
#[derive(Debug, Default)]
pub(crate) struct LostEntries {
    /// The newest entry that it has lost, until it has it again.
    newest: Mutex<Option<LogId>>,
    /// Whether it has had everything that was acknowledged, by a leader's word.
    caught_up: AtomicBool,
    /// Cancelled once a leader turns out to lack entries that this replica has applied.
    pub(super) diverged: CancellationToken,
}

/// A leader's message, as far as it tells what this replica should have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent {
    kind: Kind,
    /// The last entry that a replica has once it has taken the message.
    last: Option<LogId>,
    /// The last entry that the leader knew to be committed, if it is of its own term.
    committed: Option<LogId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// No entries: it builds on one that this replica acknowledged, if there is one.
    Heartbeat,
    Entries,
}

/// Who votes besides a candidate and the replica that it asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OtherVoters {
    /// Nobody, as the candidate knows for certain.
    None,
    /// Perhaps somebody.
    Some,
}

impl Sent {
    pub(crate) fn of(request: &AppendEntriesRequest<TypeConfig>) -> Sent {
        let kind = if request.entries.is_empty() { Kind::Heartbeat } else { Kind::Entries };
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        let committed = request.leader_commit.filter(|entry| entry.leader_id == request.vote.leader_id);
        Sent { kind, last, committed }
    }

    /// Whether a replica that has taken the message has all that was acknowledged when it was sent. What was acknowledged in
    /// earlier terms comes before the leader's own entries, so one of these has to be committed. The first heartbeats of a
    /// new leader tell of none, and any replica takes them.
    fn completes(&self) -> bool {
        self.committed.is_some() && self.last >= self.committed
    }
}

impl LostEntries {
    fn lock(&self) -> MutexGuard<'_, Option<LogId>> {
        self.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Group {
    /// Learns from what this replica answers its leader.
    pub(crate) fn learn_from_answer(&self, sent: Sent, answer: &AppendResult<TypeConfig>) {
        let mut lost = self.lost_entries().lock();
        match (answer, sent) {
            (Ok(_), sent) => {
                if sent.completes() {
                    self.lost_entries().caught_up.store(true, Ordering::Relaxed);
                }
                if lost.is_none() || sent.last < *lost {
                    return;
                }
                *lost = None;
            }
            (Err(AppendError::Conflict { .. }), Sent { kind: Kind::Heartbeat, last: Some(entry), .. }) => {
                if lost.is_none() {
                    let (group, entry) = (self.id().0, entry.index);
                    tracing::error!(
                        group,
                        entry,
                        "this node has lost log entries that it had acknowledged, and does not vote until it has them \
                         again: check its disk, and never restore a single node from a backup"
                    );
                }
                *lost = (*lost).max(Some(entry));
            }
            _ => return,
        }
        self.raft().runtime_config().elect(lost.is_none());
    }

    /// Fails this replica, because its leader has another history.
    pub(crate) fn note_divergence(&self) {
        self.lost_entries().diverged.cancel();
    }

    /// Lets this replica stand for election, unless it has lost entries.
    pub(crate) fn stand(&self) {
        let lost = self.lost_entries().lock();
        self.raft().runtime_config().elect(lost.is_none());
    }

    /// Whether this replica has had everything that was acknowledged at some moment since it started.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.lost_entries().caught_up.load(Ordering::Relaxed)
    }

    /// Whether this replica still has what it acknowledged.
    pub(crate) fn is_complete(&self) -> bool {
        self.lost_entries().lock().is_none()
    }

    /// Whether this replica may have a say about a candidate.
    ///
    /// If it has lost entries, it may where nobody else votes, or else the two would never have a leader again:
    ///
    /// 1. Nodes 1 and 2 vote. Node 2 has lost entries, and learns it from node 1, which leads.
    /// 2. Node 1 restarts before it has filled node 2 again. It needs node 2's vote to lead.
    ///
    /// What node 2 has forgotten can do no harm. Since the two vote alone, nothing was committed and nobody elected without
    /// node 1. So node 1 has everything that was acknowledged, unless it has lost entries itself. Its log shows that by
    /// ending before what node 2 is known to have lost. Node 2 can't judge who votes, because it may have forgotten a change
    /// of that, too; node 1 can.
    pub(crate) fn may_judge(&self, candidate: &VoteRequest<TypeConfig>, others: OtherVoters) -> bool {
        let lost = *self.lost_entries().lock();
        lost.is_none() || (others == OtherVoters::None && candidate.last_log_id >= lost)
    }
}
