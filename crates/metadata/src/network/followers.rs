//! What followers have acknowledged to this leader, and which of them have lost some of it.
//!
//! A follower must keep what it has acknowledged. One whose disk lied about a sync, or that was given an older copy of its
//! directory, has not. openraft would send it nothing more and leave it its vote: the group would have one replica less
//! than everybody believes. So contradictions end here, and the follower counts as silent until it is mended:
//!
//! 1. Node 3 acknowledges entries up to 100, and loses power. Its disk kept those up to 90.
//! 2. The leader's next heartbeat builds on entry 100. Node 3 answers that it has no such entry.
//! 3. The leader remembers the acknowledgement. It takes node 3's vote away (`membership/plan.rs`).
//! 4. Without a vote, node 3 is filled again: by the log, or by a snapshot (`membership/refill.rs`).
//! 5. It has entry 100 again, and gets its vote back.
//!
//! Its vote goes first because it may have forgotten a vote, too. The change that takes it is committed by a majority that
//! node 3 is no part of. Every majority that node 3 was ever part of shares another node with that one, and that node
//! knows the change. So no leader can be elected any more by what node 3 has forgotten.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use esker_types::NodeId;
use tokio::time::Instant;

use crate::network::commit_notices::AwaitedIndex;
use crate::types::LogId;

/// The followers of a group's leader. What a node remembers that leads no more means nothing.
#[derive(Debug, Default)]
pub(crate) struct Followers {
    each: Mutex<BTreeMap<NodeId, Follower>>,
    pub(super) awaited: AwaitedIndex,
}

#[derive(Clone, Copy, Debug, Default)]
struct Follower {
    /// When this leader began to replicate to it.
    since: Option<Instant>,
    /// The newest entry that it said to have on disk.
    acknowledged: Option<LogId>,
    /// Set if it has lost entries, until it has them again.
    lost: Option<Lost>,
}

#[derive(Clone, Copy, Debug)]
struct Lost {
    /// The newest entry that it had, and must have again.
    upto: LogId,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// It gets nothing.
    Silent,
    /// openraft has begun anew with it.
    Refilling,
}

/// What it means that a follower lacks an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lacks {
    /// The leader is still looking for the end of the follower's log.
    NotYetSent,
    /// It had the entry before.
    Lost,
}

impl Followers {
    /// A new leader, or one with a new follower, knows nothing of it.
    pub(super) fn begin(&self, follower: NodeId) {
        self.lock().insert(follower, Follower { since: Some(Instant::now()), ..Follower::default() });
    }

    /// How long this leader has been replicating to a follower.
    pub(crate) fn known_for(&self, follower: NodeId) -> Option<Duration> {
        self.lock().get(&follower)?.since.map(|since| since.elapsed())
    }

    /// Notes that a follower has everything up to an entry on disk.
    pub(super) fn acknowledged(&self, follower: NodeId, upto: Option<LogId>) {
        let mut followers = self.lock();
        let known = followers.entry(follower).or_default();
        known.acknowledged = known.acknowledged.max(upto);
        if known.lost.is_some_and(|lost| upto >= Some(lost.upto)) {
            known.lost = None;
            tracing::info!(%follower, "a follower has all log entries again that it had lost");
        }
    }

    /// Judges the answer that a follower lacks an entry.
    pub(super) fn lacks(&self, follower: NodeId, entry: LogId) -> Lacks {
        let mut followers = self.lock();
        let known = followers.entry(follower).or_default();
        let Some(upto) = known.acknowledged.filter(|acknowledged| *acknowledged >= entry) else {
            return Lacks::NotYetSent;
        };
        if known.lost.is_none() {
            tracing::error!(
                %follower,
                entry = entry.index,
                "a follower has lost log entries that it had acknowledged, and gets no vote until it has them again: \
                 check its disk, and never restore a single node from a backup"
            );
        }
        let upto = known.lost.map_or(upto, |lost| lost.upto.max(upto));
        known.lost = Some(Lost { upto, stage: Stage::Silent });
        Lacks::Lost
    }

    /// Forgets what a follower acknowledged that has lost some of it, so that openraft can begin anew with it.
    pub(crate) fn refill(&self, follower: NodeId) {
        if let Some(known) = self.lock().get_mut(&follower) {
            known.acknowledged = None;
            known.lost = known.lost.map(|lost| Lost { stage: Stage::Refilling, ..lost });
        }
    }

    /// Those that have lost entries, and don't have them again.
    pub(crate) fn incomplete(&self) -> BTreeSet<NodeId> {
        self.with(|lost| lost.is_some())
    }

    /// Those of them that get nothing.
    pub(crate) fn silent(&self) -> BTreeSet<NodeId> {
        self.with(|lost| lost.is_some_and(|lost| lost.stage == Stage::Silent))
    }

    fn with(&self, wanted: impl Fn(Option<Lost>) -> bool) -> BTreeSet<NodeId> {
        self.lock().iter().filter(|(_, known)| wanted(known.lost)).map(|(follower, _)| *follower).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Follower>> {
        self.each.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;
    use openraft::vote::RaftLeaderId as _;

    const FOLLOWER: NodeId = NodeId(3);

    fn id(index: u64) -> LogId {
        LogId::new(LeaderId::new(1, 1).to_committed(), index)
    }

    #[test]
    fn an_entry_is_lost_if_it_was_acknowledged_and_until_it_is_again() {
        let followers = Followers::default();
        followers.begin(FOLLOWER);
        assert_eq!(followers.lacks(FOLLOWER, id(9)), Lacks::NotYetSent);
        followers.acknowledged(FOLLOWER, Some(id(7)));
        assert_eq!(followers.lacks(FOLLOWER, id(8)), Lacks::NotYetSent);
        assert!(followers.incomplete().is_empty());
        assert_eq!(followers.lacks(FOLLOWER, id(5)), Lacks::Lost);
        assert_eq!(followers.silent(), BTreeSet::from([FOLLOWER]));

        followers.refill(FOLLOWER);
        assert!(followers.silent().is_empty());
        assert_eq!(followers.lacks(FOLLOWER, id(5)), Lacks::NotYetSent);
        followers.acknowledged(FOLLOWER, Some(id(6)));
        assert_eq!(followers.incomplete(), BTreeSet::from([FOLLOWER]), "it had entry 7, too");
        followers.acknowledged(FOLLOWER, Some(id(7)));
        assert!(followers.incomplete().is_empty());
    }
}
