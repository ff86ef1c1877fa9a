//! The row of a Raft group.

use super::{Record, record};
use crate::clock::{ClockHistory, GroupClock};
use crate::codec::{Malformed, Reader, Writer, wire};
use esker_types::{FormatLevel, ManifestId, RequestId, Timestamp};

/// What a Raft group knows of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct GroupRecord {
    /// The group's logical time: the largest `proposed_at` that it applied since the time was last set back.
    pub time: Timestamp,
    /// The last bucket id that was given out (group 0 only).
    pub last_bucket: u64,
    /// The number of the next garbage entry.
    pub next_garbage: u64,
    /// No garbage entry has a lower number.
    pub first_garbage: u64,
    /// Outcomes with deadlines below this are gone, except under an [`OutcomeHold`].
    pub outcomes_from: Timestamp,
    /// Completed uploads to be forgotten before this are gone.
    pub completed_from: Timestamp,
    /// How many repair rows there are.
    pub repairs: u64,
    /// How many garbage entries there are, those below `counted_from` left out.
    pub garbage_entries: u64,
    /// Bytes of data that these entries have left to reclaim, modulo 2^64. Shards don't count.
    pub garbage_bytes: u64,
    /// Garbage entries with lower numbers are not in the counters: they were added before there were any. 0 in a
    /// store that always counted. The counters of an older store so begin at 0, and never say too little about
    /// what came later.
    pub counted_from: u64,
    /// The time in the id of the newest manifest that holds an object's bytes. Each has a later one than those before, so
    /// that the rows with these bytes are written in the order of their keys. 0 in an older store.
    pub last_inline: Timestamp,
    /// The level of what the group writes from now on.
    pub level: FormatLevel,
    /// The jumps of `time`. Level 6.
    pub clock_history: Option<ClockHistory>,
}
wire! { base GroupRecord {
    time, last_bucket, next_garbage, first_garbage, outcomes_from, completed_from
} without { repairs, garbage_entries, garbage_bytes, counted_from, last_inline, level, clock_history } }

/// Keeps the outcomes whose deadlines a leap of the group's time has skipped. Level 6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutcomeHold {
    /// The earliest deadline that it may hold.
    pub from: Timestamp,
    /// All that it holds are below this.
    pub to: Timestamp,
    /// When it ends, by the group's logical time.
    pub until: Timestamp,
}
record! { "hold on outcomes", OutcomeHold { from, to, until } }

impl GroupRecord {
    /// The group's time with its jumps.
    pub fn clock(&self) -> GroupClock {
        GroupClock { time: self.time, history: self.clock_history }
    }

    pub(crate) fn set_clock(&mut self, clock: GroupClock) {
        (self.time, self.clock_history) = (clock.time, clock.history);
    }

    /// The id of a new manifest that holds an object's bytes.
    pub(crate) fn inline_manifest(&mut self, request: RequestId) -> ManifestId {
        self.last_inline = self.time.max(Timestamp(self.last_inline.0 + 1));
        ManifestId::inline(self.last_inline, request)
    }

    /// Counts a garbage entry that was added.
    pub(crate) fn count_garbage(&mut self, bytes: u64) {
        self.garbage_entries += 1;
        self.garbage_bytes = self.garbage_bytes.wrapping_add(bytes);
    }

    /// Takes reclaimed bytes of an entry out of the counters.
    pub(crate) fn uncount_garbage_bytes(&mut self, entry: u64, bytes: u64) {
        if entry >= self.counted_from {
            self.garbage_bytes = self.garbage_bytes.wrapping_sub(bytes);
        }
    }

    /// Takes an entry that was removed out of the counters.
    pub(crate) fn uncount_garbage_entry(&mut self, entry: u64) {
        if entry >= self.counted_from {
            self.garbage_entries = self.garbage_entries.saturating_sub(1);
        }
    }
}

impl Record for GroupRecord {
    const NAME: &'static str = "group record";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [3, 4, 4, 4, 4, 5];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        if self.clock_history.is_some() { FormatLevel::Six } else { group.min(FormatLevel::Five) }
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        w.u64(self.repairs).u64(self.garbage_entries).u64(self.garbage_bytes).u64(self.counted_from);
        w.time(self.last_inline);
        // Without it the level is 1.
        if w.level() > FormatLevel::One {
            w.level_number(self.level);
        }
        if let Some(history) = self.clock_history {
            w.put(&history);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let fourth = read_fourth(r)?;
        Ok(GroupRecord { clock_history: Some(r.get()?), ..fourth })
    }

    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        match version {
            1 => GroupRecord::read_base(r)
                .map(|first| GroupRecord { counted_from: first.next_garbage, ..first }),
            2 => read_second(r),
            3 => read_third(r),
            _ => read_fourth(r),
        }
    }
}

/// The fields of version 4, with which version 5 begins.
fn read_fourth(r: &mut Reader) -> Result<GroupRecord, Malformed> {
    let third = read_third(r)?;
    Ok(GroupRecord { level: r.level_number()?, ..third })
}

/// The fields of version 3, with which version 4 begins.
fn read_third(r: &mut Reader) -> Result<GroupRecord, Malformed> {
    let second = read_second(r)?;
    Ok(GroupRecord { last_inline: r.time()?, ..second })
}

/// The fields of version 2, with which version 3 begins.
fn read_second(r: &mut Reader) -> Result<GroupRecord, Malformed> {
    let first = GroupRecord::read_base(r)?;
    Ok(GroupRecord {
        repairs: r.u64()?,
        garbage_entries: r.u64()?,
        garbage_bytes: r.u64()?,
        counted_from: r.u64()?,
        ..first
    })
}
