//! Commands about snapshots and kept versions (snapshots 1 to 11).

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::{Applied, Context, kept, snapshots};
use crate::codec::{Malformed, Reader, Writer};
use crate::erase::ErasePlan;
use crate::query::Wire;
use crate::records::undo::{read_sequence, write_sequence, write_text};
use crate::records::{Schedule, read_snapshot_name};
use crate::rows::Rows;
use esker_types::{BucketId, FormatLevel, ObjectKey, Sequence, SnapshotName, Timestamp};

family! {
    /// Commands about snapshots.
    Snapshot(SnapshotCommand): ChangeSnapshots, ReleaseKept,
}

/// Changes a bucket's snapshots or schedules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSnapshots {
    /// The incarnation.
    pub bucket: BucketId,
    /// What to do.
    pub change: SnapshotChange,
}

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

pub(super) fn write_seconds(w: &mut Writer, seconds: Option<u32>) -> &mut Writer {
    w.option(seconds, |w, seconds| _ = w.u32(seconds))
}

impl Payload for ChangeSnapshots {
    const NUMBER: u8 = 180;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0);
        match &self.change {
            SnapshotChange::Take { name, at, keep_seconds, lock_seconds, author } => {
                write_seconds(write_sequence(w.u8(0).text(name.as_str()), *at), *keep_seconds);
                write_text(write_seconds(w, *lock_seconds), author.as_deref())
            }
            SnapshotChange::Lock { name, seconds } => w.u8(1).text(name.as_str()).u32(*seconds),
            SnapshotChange::Drop(name) => w.u8(2).text(name.as_str()),
            SnapshotChange::Erase(key) => w.u8(3).text(key.as_str()),
            SnapshotChange::Schedule { name, schedule, may_drop, author } => {
                w.u8(4).text(name.as_str()).option(*schedule, |w, schedule| schedule.write(w));
                write_text(w.flag(*may_drop), author.as_deref())
            }
            SnapshotChange::TakeScheduled { schedule, slot, name } => {
                w.u8(5).text(schedule.as_str()).time(*slot).text(name.as_str())
            }
            SnapshotChange::Expire => w.u8(6),
            SnapshotChange::ErasePlanned(key, plan) => {
                plan.write_to(w.u8(7).text(key.as_str()));
                w
            }
        };
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let bucket = BucketId(r.u64()?);
        let change = match r.u8()? {
            0 => SnapshotChange::Take {
                name: read_snapshot_name(r)?,
                at: read_sequence(r)?,
                keep_seconds: r.option(Reader::u32)?,
                lock_seconds: r.option(Reader::u32)?,
                author: r.option(Reader::text)?,
            },
            1 => SnapshotChange::Lock { name: read_snapshot_name(r)?, seconds: r.u32()? },
            2 => SnapshotChange::Drop(read_snapshot_name(r)?),
            3 => SnapshotChange::Erase(ObjectKey::parse(r.text()?).map_err(|_| r.malformed())?),
            4 => SnapshotChange::Schedule {
                name: read_snapshot_name(r)?,
                schedule: r.option(Schedule::read)?,
                may_drop: r.flag()?,
                author: r.option(Reader::text)?,
            },
            5 => SnapshotChange::TakeScheduled {
                schedule: read_snapshot_name(r)?,
                slot: r.time()?,
                name: read_snapshot_name(r)?,
            },
            6 => SnapshotChange::Expire,
            7 => SnapshotChange::ErasePlanned(Wire::read_from(r)?, Wire::read_from(r)?),
            _ => return Err(r.malformed()),
        };
        Ok(ChangeSnapshots { bucket, change })
    }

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

impl ReleaseKept {
    /// Most versions that one command examines or erases.
    pub const VERSIONS_MAX: usize = 150;
}

impl Payload for ReleaseKept {
    const NUMBER: u8 = 181;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ReleaseKept { bucket: BucketId(r.u64()?) })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        kept::release(context, self.bucket)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
