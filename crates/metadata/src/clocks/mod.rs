//! Time in a group: which clock dates its commands, and how a node with a wrong clock still knows that time.
//!
//! The leader dates commands. If its clock is ahead of its quorum's, it stops doing so and hands leadership over. If its
//! clock is behind, it continues from the group's logical time until another node leads. Followers
//! take the time from the leader, so deadlines are set by the same clock that enforces them.
//!
//! A lone node has no other clock to compare its own with. If that clock was ahead and is corrected, the group's time is
//! ahead of it. The group's time then runs at half speed until the clock catches up. If it stood still, no deadline would
//! pass and no garbage would become old enough to be deleted. Meanwhile requests are served by the *time of day*, which is
//! what most of the nodes' clocks show. [`esker_index::clock`] deals with errors too large to wait out.

mod floor;
mod samples;
mod stopwatch;

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use esker_env::Clock;
use esker_index::command::AdjustTime;
use esker_types::{GroupId, NodeId, Timestamp};
use openraft::ServerState;

use crate::node::{Observer, votes_alone};
use crate::rows::GroupRows;

use floor::Floor;
use samples::RoundTrip;
pub(crate) use samples::{Samples, Trust, differ};
use stopwatch::Stopwatch;

/// What a leader tells its followers about the time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reading {
    /// The group's time; 0 if the leader can't tell.
    pub(crate) time: Timestamp,
    /// How far that is ahead of the time of day.
    pub(crate) ahead_micros: u64,
}

impl Reading {
    fn time_of_day(self) -> Timestamp {
        Timestamp(self.time.0.saturating_sub(self.ahead_micros))
    }
}

/// The time of one group, as this node knows it.
///
/// As a [`Clock`] it shows the leader's time. It moves on with this node's monotonic clock between two messages of the
/// leader, and may step back by as much as the leader corrects it; a deadline that was given stays within a message's
/// delay of what the leader takes it for.
pub(crate) struct GroupTime {
    own: NodeId,
    clock: Arc<dyn Clock>,
    samples: Arc<Samples>,
    rows: Arc<GroupRows>,
    /// Set once the replica runs.
    replica: OnceLock<Observer>,
    /// The group's time at a moment of the monotonic clock.
    anchor: Mutex<Option<(Reading, Duration)>>,
    /// How late it is at least, by what was applied.
    floor: Floor,
    stopwatch: Mutex<Stopwatch>,
}

impl fmt::Debug for GroupTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupTime").field("own", &self.own).finish_non_exhaustive()
    }
}

impl GroupTime {
    pub(crate) fn new(
        own: NodeId,
        clock: Arc<dyn Clock>,
        samples: Arc<Samples>,
        rows: Arc<GroupRows>,
    ) -> GroupTime {
        let (replica, anchor, floor) = (OnceLock::new(), Mutex::default(), Floor::default());
        GroupTime { own, clock, samples, rows, replica, anchor, floor, stopwatch: Mutex::default() }
    }

    /// Says whose time it is.
    pub(crate) fn attach(&self, replica: Observer) {
        // It is attached once, when the replica starts.
        let _ = self.replica.set(replica);
    }

    /// The replica whose time it is, once it runs.
    pub(crate) fn replica(&self) -> Option<&Observer> {
        self.replica.get()
    }

    /// This node's own clock, right or wrong.
    pub(crate) fn own_clock(&self) -> Timestamp {
        self.clock.now()
    }

    /// Whether this node's clock may date what it leads; none if it does not lead.
    pub(crate) fn judge(&self) -> Option<Trust> {
        let voters: Option<Vec<NodeId>> = self.replica.get()?.look(|metrics| match metrics.state {
            // Most requests ask for the time, and alone it has nothing to compare with.
            ServerState::Leader if votes_alone(metrics) => Some(None),
            ServerState::Leader => Some(Some(metrics.membership_config.voter_ids().map(NodeId).collect())),
            _ => None,
        })?;
        let Some(voters) = voters else { return Some(Trust::Trusted) };
        Some(self.samples.judge(self.own, self.clock.now(), self.clock.monotonic(), voters))
    }

    /// The time by which this node may date what it leads: its clock's, or the group's if that is later.
    pub(crate) fn leader_time(&self) -> Option<Timestamp> {
        self.leader_reading().map(|reading| reading.time)
    }

    /// The same with the time of day.
    pub(crate) fn leader_reading(&self) -> Option<Reading> {
        match self.judge()? {
            Trust::Trusted | Trust::Behind { .. } => {}
            Trust::Ahead { .. } | Trust::Unknown => return None,
        }
        let (own, monotonic) = (self.clock.now(), self.clock.monotonic());
        let logged = self.rows.clock();
        let time = own.max(self.floor.rise(logged.time, logged.set_back_from(), monotonic));
        let time_of_day = if differ(time, own) { self.samples.upper_median(own, monotonic) } else { time };
        let reading = Reading { time, ahead_micros: time.0.saturating_sub(time_of_day.0) };
        self.follow(reading);
        Some(reading)
    }

    /// What this node must commit as the leader, if the clock has jumped and the log does not say so yet. A follower calls
    /// this regularly too, since a jump of all clocks may make it the leader.
    pub(crate) fn unlogged_jump(&self) -> Option<AdjustTime> {
        // Everything is read under the lock, or a time from before a jump could restart the stopwatch after it.
        let mut stopwatch = self.stopwatch.lock().unwrap_or_else(PoisonError::into_inner);
        let logged = self.rows.clock();
        let history = logged.history?;
        let Some(now) = self.leader_time() else {
            stopwatch.follow(self.anchored()?.time, self.clock.monotonic(), history);
            return None;
        };
        logged.due_by_measure(now, stopwatch.read(now, self.clock.monotonic(), history))
    }

    /// Takes the group's time from its leader.
    pub(crate) fn follow(&self, leader: Reading) {
        if leader.time != Timestamp(0) {
            let anchor = Some((leader, self.clock.monotonic()));
            *self.anchor.lock().unwrap_or_else(PoisonError::into_inner) = anchor;
        }
    }

    /// Notes what a peer's clock showed.
    pub(crate) fn heard(&self, peer: NodeId, clock: Timestamp, sent: Duration) {
        self.samples.record(peer, clock, RoundTrip { sent, received: self.clock.monotonic() });
    }

    /// Whether a peer's clock shows about this time.
    pub(crate) fn shows(&self, peer: NodeId, time: Timestamp) -> bool {
        let clock = self.samples.estimate(peer, self.clock.monotonic());
        clock.is_some_and(|clock| !differ(clock, time))
    }

    fn anchored(&self) -> Option<Reading> {
        let (reading, at) = (*self.anchor.lock().unwrap_or_else(PoisonError::into_inner))?;
        let since = self.clock.monotonic().saturating_sub(at);
        let time = reading.time.0.saturating_add(u64::try_from(since.as_micros()).unwrap_or(u64::MAX));
        Some(Reading { time: Timestamp(time), ..reading })
    }
}

impl Clock for GroupTime {
    fn now(&self) -> Timestamp {
        let leading = self.leader_time();
        leading.or_else(|| Some(self.anchored()?.time)).unwrap_or_else(|| match self.judge() {
            Some(Trust::Ahead { median }) => median,
            _ => self.clock.now(),
        })
    }

    fn local_now(&self) -> Timestamp {
        let own = self.clock.local_now();
        // The clock of a further group is group 0.
        if self.rows.group() != GroupId::DIRECTORY {
            return own;
        }
        // Every request asks, so the quorum's clocks are compared only if this one has departed from the last reading.
        let last = self.anchored().map(Reading::time_of_day);
        last.filter(|last| !differ(*last, own))
            .or_else(|| self.leader_reading().map(Reading::time_of_day))
            .or(last)
            .unwrap_or_else(|| self.now())
    }

    fn monotonic(&self) -> Duration {
        self.clock.monotonic()
    }
}
