//! Commands about snapshots and kept versions (snapshots 1 to 11).

use super::CommandBody;
use super::family::{Payload, command, family};
use crate::apply::{Applied, Context, kept, snapshots};
use crate::codec::wire;
use crate::erase::ErasePlan;
use crate::records::Schedule;
use esker_types::{BucketId, FormatLevel, ObjectKey, Sequence, SnapshotName, Timestamp};

family! {
    /// Commands about snapshots.
    Snapshot(SnapshotCommand): ChangeSnapshots, ReleaseKept, ReleasePlanned,
}

/// Changes a bucket's snapshots or schedules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSnapshots {
    /// The incarnation.
    pub bucket: BucketId,
    /// What to do.
    pub change: SnapshotChange,
}
wire! { ChangeSnapshots { bucket, change } }

/// What to do with snapshots. Periods count from the group's time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotChange {
    /// Takes one.
    Take {
        /// Its name.
        name: SnapshotName,
        /// Its sequence; none for the bucket's last. `MomentNotWhole` if a version of then may be gone.
        at: Option<Sequence>,
        /// When it expires.
        keep_seconds: Option<u32>,
        /// For how long it is locked.
        lock_seconds: Option<u32>,
        /// The unique id of the principal that asks.
        author: Option<String>,
    },
    /// Locks one. `SnapshotLocked` if its lock already ends later.
    Lock {
        /// Its name.
        name: SnapshotName,
        /// For how long.
        seconds: u32,
    },
    /// Drops one.
    Drop(SnapshotName),
    /// One step of giving up the data of a key's kept versions. `SnapshotLocked` if a locked snapshot shows any of them.
    Erase(ObjectKey),
    /// The same with a plan from [`PlanErase`](crate::query::PlanErase), which bounds its work. From level 6 on.
    ErasePlanned(ObjectKey, ErasePlan),
    /// Sets or removes a schedule. Its snapshots stay.
    Schedule {
        /// Its name.
        name: SnapshotName,
        /// None removes it.
        schedule: Option<Schedule>,
        /// Whether the sender may drop snapshots; else anything but adding a schedule is `ScheduleExists`.
        may_drop: bool,
        /// The unique id of the principal that asks.
        author: Option<String>,
    },
    /// Takes a schedule's snapshot. `PreconditionFailed` unless the slot is the current one, and has none.
    TakeScheduled {
        /// The schedule.
        schedule: SnapshotName,
        /// The start of the slot.
        slot: Timestamp,
        /// The snapshot's name.
        name: SnapshotName,
    },
    /// One step of dropping the snapshots that have expired, or exceed their schedule's count.
    Expire,
}
wire! { enum SnapshotChange {
    0 => Take { name, at, keep_seconds, lock_seconds, author },
    1 => Lock { name, seconds },
    2 => Drop(name),
    3 => Erase(key),
    4 => Schedule { name, schedule, may_drop, author },
    5 => TakeScheduled { schedule, slot, name },
    6 => Expire,
    7 => ErasePlanned(key, plan),
} }

impl Payload for ChangeSnapshots {
    const NUMBER: u8 = 180;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        snapshots::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        if matches!(self.change, SnapshotChange::ErasePlanned(..)) {
            FormatLevel::Six
        } else {
            FormatLevel::Five
        }
    }
}

/// One step of releasing the kept versions that no snapshot shows. It decides when it is applied, so no plan can go stale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseKept {
    /// The incarnation.
    pub bucket: BucketId,
}
command! {
    ReleaseKept { bucket } = 181, level: Five, adds_data: false
        => |context, command| kept::release(context, command.bucket, None)
}

impl ReleaseKept {
    /// Most versions that one command examines or erases.
    pub const VERSIONS_MAX: usize = 150;
}

/// [`ReleaseKept`] with the findings of [`PlanRelease`](crate::query::PlanRelease), which bound its work. What a pin shows never
/// changes, so they hold for as long as the pins do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleasePlanned {
    /// The incarnation.
    pub bucket: BucketId,
    /// All pinned sequences.
    pub pins: Vec<Sequence>,
    /// The next kept versions, by the sequences that removed them, and whether a pin shows each.
    pub shown: Vec<(Sequence, bool)>,
}
command! {
    ReleasePlanned { bucket, pins, shown } = 185, level: Six, adds_data: false
        => |context, command| kept::release(context, command.bucket, Some(command))
}
