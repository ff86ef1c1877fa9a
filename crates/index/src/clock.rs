//! How far a group trusts its own time (`docs/clocks.md`).
//!
//! The group's time follows its leader's clock wherever that goes, because a store that was switched off for a year must
//! date new versions and locks correctly. But that looks exactly like a clock that is a year ahead. So whatever can't be
//! undone goes by the *expiry time*, which leaves out jumps until they are confirmed.

use crate::codec::wire;
use crate::command::{AdjustTime, Command};
use esker_types::{GroupId, Timestamp};
use std::fmt;

const HOUR_MILLIS: u64 = 3_600_000;
/// An idle group commits a tick this often, so that a longer gap between commands means downtime or a jump.
const TICK_MILLIS: u64 = HOUR_MILLIS / 2;
/// Two times this close agree. Longer than a tick.
const AGREEMENT_MILLIS: u64 = HOUR_MILLIS;
/// A time that is further ahead of the clock is wrong. Below this, the clock simply catches up.
const AHEAD_MILLIS_MAX: u64 = 2 * HOUR_MILLIS;
/// A longer gap between commands is a jump: more than a night's downtime, less than a wrong date.
const GAP_MILLIS_MAX: u64 = 20 * HOUR_MILLIS;
/// How much the clock may gain on the monotonic clock, in any number of steps, before that is a jump.
pub(crate) const GAIN_MILLIS_MAX: u64 = 5 * 60_000;
/// How far a further group may be ahead of group 0. Every command for it has that much less time.
const LEAD_MILLIS_MAX: u64 = 5_000;
/// How far a new date may seem to be ahead, because groups, nodes and a mirror's source differ a little in their time.
/// Applying a batch job's lease depends on it, so it is part of the format.
const SKEW_MILLIS_MAX: u64 = 60_000;

/// Whether a stored date lies in the future, so that it does not tell how long ago something happened.
pub fn is_future(date: Timestamp, now: Timestamp) -> bool {
    date > now.plus_millis(SKEW_MILLIS_MAX)
}

/// The seconds since a stored date; none if it [is in the future](is_future).
pub fn age_seconds(date: Timestamp, now: Timestamp) -> Option<u64> {
    (!is_future(date, now)).then(|| now.millis().saturating_sub(date.millis()) / 1000)
}

/// Whether `time` can only have come from a clock that disagrees with `now`.
pub fn is_far_ahead(time: Timestamp, now: Timestamp) -> bool {
    time > now.plus_millis(AHEAD_MILLIS_MAX)
}

/// Whether two times are close enough for one to confirm the other.
pub fn agree(one: Timestamp, other: Timestamp) -> bool {
    one.millis().abs_diff(other.millis()) <= AGREEMENT_MILLIS
}

/// What a further group's time is judged by while group 0's is `now` and the clocks show `reading`.
///
/// Setting back adds a margin to it, so a group returns neither to before the time of group 0, which dates its next command, nor
/// beyond a margin that group 0 has already.
fn standard(now: Timestamp, reading: Timestamp) -> Timestamp {
    reading.max(Timestamp(now.0.saturating_sub(Command::LIFETIME_MILLIS_MAX * 1000)))
}

/// A group's time, and how it got there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupClock {
    /// The group's logical time.
    pub time: Timestamp,
    /// None before the group's first [`AdjustTime`]: without ticks, a gap between commands means nothing.
    pub history: Option<ClockHistory>,
}

/// The discontinuities of a group's time that still matter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockHistory {
    /// All unconfirmed jumps, joined into one that starts where the first did.
    jump: Option<Leap>,
    /// The latest correction.
    set_back: Option<Leap>,
}
wire! { ClockHistory { jump, set_back } }

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Leap {
    from: Timestamp,
    to: Timestamp,
}
wire! { Leap { from, to } }

impl Leap {
    fn micros(self) -> u64 {
        self.to.0.abs_diff(self.from.0)
    }
}

/// Why a group's time must not end locks or expire data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockDoubt {
    /// It jumped forward by so many seconds, and nothing has confirmed that.
    Jumped(u64),
    /// It is so many seconds ahead of the clock.
    Ahead(u64),
}

impl GroupClock {
    /// The time by which locks end and data expires.
    pub fn expiry_time(self) -> Timestamp {
        Timestamp(self.time.0.saturating_sub(self.jump().map_or(0, Leap::micros)))
    }

    /// The same for work outside the index, which sees the cluster's time `now` and the clocks' `reading`.
    pub fn expiry_time_at(self, now: Timestamp, reading: Timestamp) -> Timestamp {
        // The leader has yet to log whether a longer gap is a jump.
        let is_unjudged = self.history.is_some() && now > self.time.plus_millis(TICK_MILLIS);
        let clock = if is_unjudged { self } else { self.advanced(now) };
        clock.expiry_time().min(reading)
    }

    /// The time with which this group can confirm another's: none if it includes a jump, or jumps are not being detected.
    pub fn witness_for(self, other: GroupClock) -> Option<Timestamp> {
        // The other group may have logged a small jump a moment before this one does.
        let has_yet_to_see =
            |jump: Leap| agree(self.time, jump.to) && self.time.plus_millis(GAIN_MILLIS_MAX) < jump.to;
        (self.history?.jump.is_none() && !other.jump().is_some_and(has_yet_to_see)).then_some(self.time)
    }

    /// What is wrong with the group's time while the machines' clocks show `reading`.
    pub fn doubt(self, reading: Timestamp) -> Option<ClockDoubt> {
        if is_far_ahead(self.time, reading) {
            return Some(ClockDoubt::Ahead(self.time.seconds() - reading.seconds()));
        }
        self.jump().map(|jump| ClockDoubt::Jumped(jump.micros() / 1_000_000))
    }

    /// The state after a command with this date.
    #[must_use]
    pub fn advanced(self, date: Timestamp) -> GroupClock {
        let time = self.time.max(date);
        let mut jump = self.jump();
        if time > self.time.plus_millis(GAP_MILLIS_MAX) {
            let Leap { from, to } = jump.unwrap_or(Leap { from: self.time, to: self.time });
            jump = Some(Leap { from, to: Timestamp(to.0.saturating_add(time.0 - self.time.0)) });
        }
        // A clock is believed once it has gone uncorrected for as long as it jumped, and long enough for somebody to notice.
        let jump =
            jump.filter(|jump| time.0 < jump.to.0.saturating_add(jump.micros().max(GAP_MILLIS_MAX * 1000)));
        GroupClock { time, history: self.history.map(|history| ClockHistory { jump, ..history }) }
    }

    /// The seconds by which the group is ahead of the clock at `date`, if that is too long to confirm and too short to set back.
    pub fn short_lead(self, date: Timestamp, reading: Timestamp) -> Option<u64> {
        let time = self.time.max(date);
        (time > reading.plus_millis(GAIN_MILLIS_MAX) && !is_far_ahead(self.time, reading))
            .then(|| time.seconds() - reading.seconds())
    }

    /// What must be committed before a command dated `date`. `witness` is a time that is known to be about right.
    pub fn due(self, date: Timestamp, reading: Timestamp, witness: Option<Timestamp>) -> Option<AdjustTime> {
        // A witness vouches for the clock, and not for a lead that is too short to be set back.
        let leads = self.short_lead(date, reading).is_some();
        if self.doubt(reading).is_some() && !leads && witness.is_some_and(|witness| agree(witness, reading)) {
            Some(AdjustTime::Confirm(reading))
        } else if self.is_jump_refuted_by(reading) {
            Some(AdjustTime::Retract(reading))
        } else {
            self.due_tick(date)
        }
    }

    /// The same for a further group, while group 0 has logged `directory` and its time is `now`.
    pub fn due_to_follow(
        self,
        date: Timestamp,
        directory: GroupClock,
        now: Timestamp,
        reading: Timestamp,
    ) -> Option<AdjustTime> {
        // A leader's time rises while nothing is logged, and it is that time which makes commands late.
        let (own, limit) = (self.advanced(date), directory.advanced(now).expiry_time());
        // A group that was founded during a jump has seen none. This can't alternate with confirming, which needs group 0 to
        // have no jump.
        if directory.jump().is_some() && own.expiry_time() > limit.plus_millis(GAIN_MILLIS_MAX) {
            return Some(AdjustTime::Doubt(limit));
        }
        // Group 0 can't vouch for a time that it has yet to reach.
        let vouches = directory.witness_for(own).is_some_and(|witness| agree(witness, now))
            && directory.due_to_catch_up(now, reading, own.time).is_none();
        let standard = standard(now, reading);
        own.due(date, standard, vouches.then_some(standard)).or_else(|| self.due_tick(date))
    }

    fn due_tick(self, date: Timestamp) -> Option<AdjustTime> {
        (self.history.is_none() || date > self.time.plus_millis(TICK_MILLIS)).then_some(AdjustTime::Tick)
    }

    /// What must be committed before a command dated `date`, if the monotonic clock says that the time is only `measured`.
    pub fn due_by_measure(self, date: Timestamp, measured: Timestamp) -> Option<AdjustTime> {
        (self.history.is_some() && date > measured.plus_millis(GAIN_MILLIS_MAX))
            .then(|| AdjustTime::Doubt(GroupClock { time: measured, ..self }.expiry_time()))
    }

    /// What group 0 must commit at its time `now`, if a further group's time is `further`.
    ///
    /// Deadlines are given by group 0's time, so a group that is ahead refuses every command. Unless it is far ahead, it can't be
    /// set back.
    pub fn due_to_catch_up(
        self,
        now: Timestamp,
        reading: Timestamp,
        further: Timestamp,
    ) -> Option<AdjustTime> {
        let is_near = !is_far_ahead(further, standard(now, reading));
        (self.history.is_some() && further > now.plus_millis(LEAD_MILLIS_MAX) && is_near)
            .then_some(AdjustTime::CatchUp(further))
    }

    /// The state of `group` after an adjustment.
    #[must_use]
    pub(crate) fn adjusted(self, adjustment: AdjustTime, group: GroupId) -> GroupClock {
        // Deadlines that a right clock gave before the jump stay passed, since others may have relied on that.
        let margin = Command::LIFETIME_MILLIS_MAX;
        let (time, jump) = match adjustment {
            AdjustTime::Confirm(reading) if is_far_ahead(self.time, reading) => {
                (reading.plus_millis(margin), None)
            }
            AdjustTime::Confirm(_) => (self.time, None),
            AdjustTime::Retract(reading) if self.is_jump_refuted_by(reading) => {
                let rest = Leap { from: self.expiry_time(), to: reading.plus_millis(margin) };
                // A jump that is shorter than a gap was measured, so what is left of it can't be downtime.
                let was_measured = self.time <= rest.from.plus_millis(GAP_MILLIS_MAX);
                let plausible = match group {
                    GroupId::DIRECTORY if was_measured => AGREEMENT_MILLIS,
                    GroupId::DIRECTORY => GAP_MILLIS_MAX,
                    // Group 0 may doubt the rest, and confirms it otherwise.
                    _ => GAIN_MILLIS_MAX,
                };
                (rest.to, (rest.to > rest.from.plus_millis(plausible)).then_some(rest))
            }
            AdjustTime::Doubt(limit) if limit < self.expiry_time() => {
                (self.time, Some(Leap { from: limit, to: self.time }))
            }
            AdjustTime::CatchUp(to) if to > self.time && !is_far_ahead(to, self.time) => {
                let is_jump = to > self.time.plus_millis(GAIN_MILLIS_MAX);
                (to, is_jump.then_some(Leap { from: self.expiry_time(), to }).or(self.jump()))
            }
            AdjustTime::Retract(_) | AdjustTime::Doubt(_) | AdjustTime::CatchUp(_) | AdjustTime::Tick => {
                (self.time, self.jump())
            }
        };
        let set_back = (time < self.time).then_some(Leap { from: self.time, to: time }).or(self.set_back());
        GroupClock { time, history: Some(ClockHistory { jump, set_back }) }
    }

    /// Whether the step from `before` may not be time that has really passed, so that a later step may undo it.
    pub(crate) fn has_leapt_from(self, before: GroupClock) -> bool {
        let is_doubted = self.jump().map(Leap::micros) > before.jump().map(Leap::micros);
        self.history.is_some() && (is_doubted || self.time < before.time || !agree(self.time, before.time))
    }

    /// Whether a command was dated just before the time was set back, and would undo that.
    pub(crate) fn is_abandoned(self, date: Timestamp) -> bool {
        self.set_back().is_some_and(|leap| agree(leap.from, date))
            && date > self.time.plus_millis(AGREEMENT_MILLIS)
    }

    /// The latest time at which something with this stored date can really have happened.
    pub(crate) fn corrected(self, date: Timestamp) -> Timestamp {
        self.set_back().filter(|_| date > self.time).map_or(date, |leap| leap.to)
    }

    /// Whether an unconfirmed jump or a correction came after this date.
    pub(crate) fn has_leapt_since(self, date: Timestamp) -> bool {
        self.jump().into_iter().chain(self.set_back()).any(|leap| date < leap.to)
    }

    /// The time that the latest correction abandoned, if there was one.
    pub fn set_back_from(self) -> Option<Timestamp> {
        self.set_back().map(|leap| leap.from)
    }

    pub(crate) fn was_set_back(self) -> bool {
        self.set_back().is_some()
    }

    /// A clock that shows a time before the jump is itself suspect, and refutes nothing.
    fn is_jump_refuted_by(self, reading: Timestamp) -> bool {
        is_far_ahead(self.time, reading) && !is_far_ahead(self.expiry_time(), reading)
    }

    fn jump(self) -> Option<Leap> {
        self.history?.jump
    }

    fn set_back(self) -> Option<Leap> {
        self.history?.set_back
    }
}

impl ClockDoubt {
    /// How much time is in doubt.
    pub fn seconds(self) -> u64 {
        let (ClockDoubt::Jumped(seconds) | ClockDoubt::Ahead(seconds)) = self;
        seconds
    }
}

impl fmt::Display for ClockDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hours = (self.seconds() + 1800) / 3600;
        let (count, unit) = match hours {
            0..2 => (self.seconds() / 60, "minutes"),
            2..48 => (hours, "hours"),
            _ => (hours / 24, "days"),
        };
        match self {
            ClockDoubt::Jumped(_) => {
                write!(f, "the clock jumped {count} {unit} ahead, or the store was off that long")
            }
            ClockDoubt::Ahead(_) => write!(f, "the store's time is {count} {unit} ahead of the clock"),
        }?;
        f.write_str(
            ". That time ends no lock and expires no data, not by lifecycle rules either. If the clock is wrong, correct it. \
             Confirming a wrong clock ends locks and deletes data for good (docs/clocks.md), so check it against an independent \
             source. If it is right, finish any upgrade and restart one metadata node with --confirm-time $(date -u +%FT%TZ)",
        )
    }
}
