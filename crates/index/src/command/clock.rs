//! The command that keeps a group's time in step with the clock.

use super::family::Payload;
use super::{ClusterCommand, CommandBody};
use crate::apply::{Applied, Context, clock};
use crate::codec::{Malformed, Reader, Writer};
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
}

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
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        match *self {
            AdjustTime::Tick => w.u8(0),
            AdjustTime::Retract(reading) => w.u8(1).time(reading),
            AdjustTime::Confirm(reading) => w.u8(2).time(reading),
            AdjustTime::Doubt(limit) => w.u8(3).time(limit),
        };
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        match r.u8()? {
            0 => Ok(AdjustTime::Tick),
            1 => r.time().map(AdjustTime::Retract),
            2 => r.time().map(AdjustTime::Confirm),
            3 => r.time().map(AdjustTime::Doubt),
            _ => Err(r.malformed()),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        clock::adjust(context, *self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Six
    }
}
