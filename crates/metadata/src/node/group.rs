//! This node's replica of one group.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use esker_env::Clock;
use esker_rpc::metadata::MetadataError;
use esker_types::{GroupId, NodeId, Timestamp};
use esker_wal::Wal;
use openraft::errors::Fatal;
use tokio::time::Instant;

use crate::clocks::{GroupTime, Samples, differ};
use crate::machine::Busy;
use crate::network::{Conditions, Followers, Peers};
use crate::node::admission::Admission;
use crate::node::lost_entries::LostEntries;
use crate::node::pause::Pause;
use crate::node::read::ReadQueue;
use crate::node::{Observer, Settings};
use crate::rows::GroupRows;
use crate::types::{Peer, Raft, TypeConfig};

/// A replica, and what it takes to answer for its group.
#[derive(Debug)]
pub(crate) struct Group {
    id: GroupId,
    raft: Raft,
    rows: Arc<GroupRows>,
    reads: ReadQueue,
    time: Arc<GroupTime>,
    followers: Arc<Followers>,
    busy: Arc<Busy>,
    lost_entries: LostEntries,
    pause: Pause,
    /// The last proposal time that this node gave out, in microseconds.
    last_proposed_at: AtomicU64,
    /// Held from the dry run of a command until it is applied.
    pub(super) dry_runs: tokio::sync::Mutex<()>,
    pub(super) parts: SharedParts,
}

/// What the groups of a node share.
#[derive(Clone, Debug)]
pub(crate) struct SharedParts {
    pub(crate) settings: Arc<Settings>,
    pub(crate) wal: Arc<Wal>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) peers: Peers,
    pub(crate) samples: Arc<Samples>,
    pub(crate) conditions: Arc<Conditions>,
    pub(crate) admission: Admission,
}

/// Why a replica could not do something for its group.
#[derive(Debug)]
pub(crate) enum NotDone {
    /// Only the leader can. The attempt may have left a trace.
    NotLeader(Trace),
    /// It is no use to try another replica.
    Failed(MetadataError),
}

/// What a failed attempt to log a command may have left in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trace {
    /// Nothing.
    None,
    /// The command, perhaps.
    MaybeLogged,
}

impl Trace {
    pub(crate) fn maybe_logged(self) -> bool {
        self == Trace::MaybeLogged
    }
}

impl NotDone {
    pub(super) fn fatal(error: &Fatal<TypeConfig>) -> NotDone {
        NotDone::Failed(MetadataError::Failed(error.to_string()))
    }

    /// The replica failed while it had the command: other replicas may have it by then.
    pub(super) fn unknown(error: &impl ToString) -> NotDone {
        NotDone::Failed(MetadataError::Unknown(error.to_string()))
    }
}

impl Group {
    pub(crate) fn new(
        id: GroupId,
        raft: Raft,
        rows: Arc<GroupRows>,
        time: Arc<GroupTime>,
        followers: Arc<Followers>,
        busy: Arc<Busy>,
        parts: SharedParts,
    ) -> Arc<Group> {
        time.attach(Observer::new(&raft));
        Arc::new_cyclic(|group| Group {
            id,
            raft,
            rows,
            reads: ReadQueue::start(group.clone()),
            time,
            followers,
            busy,
            lost_entries: LostEntries::default(),
            pause: Pause::default(),
            last_proposed_at: AtomicU64::new(0),
            dry_runs: tokio::sync::Mutex::default(),
            parts,
        })
    }

    pub(crate) fn id(&self) -> GroupId {
        self.id
    }

    pub(crate) fn node(&self) -> NodeId {
        self.parts.settings.node
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.raft
    }

    pub(crate) fn rows(&self) -> &Arc<GroupRows> {
        &self.rows
    }

    pub(crate) fn peers(&self) -> &Peers {
        &self.parts.peers
    }

    pub(crate) fn conditions(&self) -> &Conditions {
        &self.parts.conditions
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.parts.settings
    }

    /// A member that says nothing for longer than this is not there.
    pub(crate) fn silence_max(&self) -> Duration {
        self.parts.settings.election_timeout_max * 2
    }

    pub(super) fn reads(&self) -> &ReadQueue {
        &self.reads
    }

    /// The group's time.
    pub(crate) fn time(&self) -> &Arc<GroupTime> {
        &self.time
    }

    /// What the followers have acknowledged, if this replica leads.
    pub(crate) fn followers(&self) -> &Arc<Followers> {
        &self.followers
    }

    pub(super) fn apply_busy(&self) -> f64 {
        self.busy.share(Instant::now())
    }

    pub(super) fn pause(&self) -> &Pause {
        &self.pause
    }

    pub(super) fn lost_entries(&self) -> &LostEntries {
        &self.lost_entries
    }

    /// The time for a new proposal, if this replica leads and its clock is to be trusted: whole milliseconds, and
    /// never less than for the one before, unless the time has stepped back so far that commands would be late.
    pub(super) fn proposal_time(&self) -> Option<Timestamp> {
        let now = self.time.leader_time()?;
        let now = Timestamp::from_millis(now.millis());
        let before = self.last_proposed_at.fetch_max(now.micros(), Ordering::Relaxed);
        if before > now.micros() && differ(Timestamp(before), now) {
            self.last_proposed_at.store(now.micros(), Ordering::Relaxed);
            return Some(now);
        }
        Some(Timestamp(now.micros().max(before)))
    }

    /// The leader of the group, as far as this replica knows.
    pub(super) fn leader(&self) -> Option<(NodeId, Peer)> {
        self.observe().look(|metrics| {
            let leader = metrics.current_leader?;
            let peer = metrics.membership_config.membership().get_node(&leader)?;
            Some((NodeId(leader), peer.clone()))
        })
    }

    /// Follows what the replica knows of its group.
    pub(crate) fn observe(&self) -> Observer {
        Observer::new(&self.raft)
    }
}
