//! The command that keeps a group's time in step with the clock.

use super::family::Payload;
use super::{ClusterCommand, CommandBody};
use crate::apply::{Applied, Context, clock};
use crate::codec::wire;
use esker_types::{FormatLevel, Timestamp};

/// Proposed only by metadata nodes, when [`GroupClock`](crate::clock::GroupClock) says that it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdjustTime {
    /// Only moves the time on. The first one starts the detection of jumps.
    Tick,
    /// The clock has returned to this time: takes back as much of an unconfirmed jump.
    Retract(Timestamp),
    /// This time is right: confirms a jump up to it, and sets back a time that is far ahead of it.
    Confirm(Timestamp),
    /// The clock has outrun the leader's monotonic clock: all beyond this expiry time is an unconfirmed jump.
    Doubt(Timestamp),
    /// A further group has reached this time: moves on to it. A long step is an unconfirmed jump.
    CatchUp(Timestamp),
}
wire! { enum AdjustTime { 0 => Tick, 1 => Retract(reading), 2 => Confirm(reading), 3 => Doubt(limit), 4 => CatchUp(time) } }

impl CommandBody {
    /// The adjustment, if this command is one.
    pub fn time_adjustment(&self) -> Option<AdjustTime> {
        match self.unguarded() {
            CommandBody::Cluster(ClusterCommand::AdjustTime(adjustment)) => Some(*adjustment),
            _ => None,
        }
    }
}

impl Payload for AdjustTime {
    const NUMBER: u8 = 171;
    const LEVEL: FormatLevel = FormatLevel::Six;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        clock::adjust(context, *self)
    }
}
