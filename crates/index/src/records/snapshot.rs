//! Snapshots, their schedules, and the removed versions that are kept for them.

use super::undo::write_text;
use super::{Amount, Record, RemovedVersion, VersionRecord};
use crate::clock::is_far_ahead;
use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;
use esker_types::{FormatLevel, Sequence, SnapshotName, Timestamp};

/// A snapshot (snapshots 1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotRecord {
    /// The bucket's last change that it shows.
    pub sequence: Sequence,
    /// When it was taken.
    pub taken: Timestamp,
    /// The unique id of the principal that took it, or that set its schedule.
    pub author: Option<String>,
    /// When it is dropped.
    pub expires: Option<Timestamp>,
    /// Until when nothing can drop it or erase from it.
    pub locked_until: Option<Timestamp>,
    /// The schedule that took it.
    pub schedule: Option<SnapshotName>,
}

impl SnapshotRecord {
    /// Most snapshots of a bucket, counting one for each fork that is filling from it.
    pub const PER_BUCKET_MAX: u16 = 1_000;

    /// Whether its lock binds at this time.
    pub fn is_locked(&self, now: Timestamp) -> bool {
        self.locked_until.is_some_and(|until| until > now)
    }
}

impl Record for SnapshotRecord {
    const NAME: &'static str = "snapshot";

    fn write(&self, w: &mut Writer) {
        write_text(w.u64(self.sequence.0).time(self.taken), self.author.as_deref());
        write_time(write_time(w, self.expires), self.locked_until);
        w.option(self.schedule, |w, name| _ = w.text(name.as_str()));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SnapshotRecord {
            sequence: Sequence(r.u64()?),
            taken: r.time()?,
            author: r.option(Reader::text)?,
            expires: r.option(Reader::time)?,
            locked_until: r.option(Reader::time)?,
            schedule: r.option(read_snapshot_name)?,
        })
    }
}

/// What a user asks of a schedule (snapshots 6).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// The length of its slots: whole minutes.
    pub every_seconds: u32,
    /// How many of its snapshots stay.
    pub count: u16,
    /// For how long each is locked.
    pub lock_seconds: Option<u32>,
}

impl Schedule {
    /// Most schedules of a bucket.
    pub const PER_BUCKET_MAX: usize = 10;

    /// Whether it is within its bounds. A successor needs a place before the oldest snapshot goes.
    pub fn is_valid(&self) -> bool {
        self.every_seconds > 0
            && self.every_seconds.is_multiple_of(60)
            && (1..SnapshotRecord::PER_BUCKET_MAX).contains(&self.count)
    }

    /// The start of the slot that a time lies in. Slots count from the epoch.
    pub fn slot(&self, now: Timestamp) -> Timestamp {
        let past_start = now.seconds() % u64::from(self.every_seconds.max(1));
        Timestamp::from_millis((now.seconds() - past_start) * 1000)
    }

    pub(crate) fn write(&self, w: &mut Writer) {
        w.u32(self.every_seconds).u16(self.count).option(self.lock_seconds, |w, seconds| _ = w.u32(seconds));
    }

    pub(crate) fn read(r: &mut Reader) -> Result<Schedule, Malformed> {
        Ok(Schedule { every_seconds: r.u32()?, count: r.u16()?, lock_seconds: r.option(Reader::u32)? })
    }
}

/// A schedule, and how far it has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleRecord {
    /// What it does.
    pub schedule: Schedule,
    /// The unique id of the principal that set it.
    pub author: Option<String>,
    /// When it was set.
    pub since: Timestamp,
    /// The last slot that has a snapshot.
    pub last_slot: Timestamp,
    /// Whether it takes and drops nothing, as after a restore or a repair, until it is set again.
    pub is_paused: bool,
}

impl ScheduleRecord {
    /// The current slot, if that has no snapshot yet. A slot that a wrong clock served does not count.
    pub fn open_slot(&self, now: Timestamp) -> Option<Timestamp> {
        Some(self.schedule.slot(now))
            .filter(|slot| *slot > self.last_slot || is_far_ahead(self.last_slot, now))
    }

    /// Since when a snapshot is, or will be, owed.
    pub fn due_at(&self) -> Timestamp {
        let every_millis = u64::from(self.schedule.every_seconds) * 1000;
        self.schedule.slot(self.last_slot).plus_millis(every_millis).max(self.since)
    }
}

impl Record for ScheduleRecord {
    const NAME: &'static str = "schedule of snapshots";

    fn write(&self, w: &mut Writer) {
        self.schedule.write(w);
        write_text(w, self.author.as_deref()).time(self.since).time(self.last_slot).flag(self.is_paused);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ScheduleRecord {
            schedule: Schedule::read(r)?,
            author: r.option(Reader::text)?,
            since: r.time()?,
            last_slot: r.time()?,
            is_paused: r.flag()?,
        })
    }
}

/// What a bucket's own row knows of its snapshots, so that a removal reads no other row to learn whether it keeps the version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotSummary {
    /// How many snapshots and filling forks pin one of its sequences.
    pub pins: u16,
    /// The highest of these sequences.
    pub newest: Sequence,
    /// Its kept versions and delete markers, with the bytes that are not erased.
    pub kept: Amount,
    /// Kept versions that were removed up to here are known to be needed.
    pub examined: Sequence,
    /// No kept version was removed after this.
    pub last_kept: Sequence,
}

impl SnapshotSummary {
    /// Whether the version that this sequence made is kept when it is removed (snapshots 7).
    pub fn keeps(&self, made: Sequence) -> bool {
        self.pins > 0 && made <= self.newest
    }

    /// Whether kept versions may be waiting to be released.
    pub fn has_backlog(&self) -> bool {
        self.kept.count > 0 && self.examined < self.last_kept
    }

    /// Forgets its positions once nothing is left, which shrinks the bucket's row again.
    pub(crate) fn reset_if_empty(&mut self) {
        if self.pins == 0 && self.kept.count == 0 {
            *self = SnapshotSummary::default();
        }
    }

    pub(crate) fn write(&self, w: &mut Writer) {
        w.u16(self.pins).u64(self.newest.0).u64(self.kept.count).u64(self.kept.bytes);
        w.u64(self.examined.0).u64(self.last_kept.0);
    }

    pub(crate) fn read(r: &mut Reader) -> Result<SnapshotSummary, Malformed> {
        Ok(SnapshotSummary {
            pins: r.u16()?,
            newest: Sequence(r.u64()?),
            kept: Amount { count: r.u64()?, bytes: r.u64()? },
            examined: Sequence(r.u64()?),
            last_kept: Sequence(r.u64()?),
        })
    }
}

/// A removed version that a snapshot may show. It keeps its manifest and its envelope alive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptRecord {
    /// What it was, without its ACL: removing a public object must end its exposure (snapshots 5).
    pub version: VersionRecord,
    /// Its tags when it was removed.
    pub tags: Vec<(String, String)>,
    /// Its ACL, if it belongs to another account. That still decides whether the bucket's account may read it (access 14).
    pub foreign_acl: Option<Bytes>,
    /// The sequence of its removal.
    pub removed: Sequence,
    /// When it was removed.
    pub removed_at: Timestamp,
    /// Whether only what a trace has is left of it (snapshots 11).
    pub is_erased: bool,
}

impl KeptRecord {
    /// The bytes that it counts for.
    pub fn bytes(&self) -> u64 {
        self.version.object().filter(|_| !self.is_erased).map_or(0, |object| object.size)
    }

    /// Whether it is an object that can still be read.
    pub fn has_object(&self) -> bool {
        !self.is_erased && self.version.object().is_some()
    }

    /// The trace of its removal.
    pub(crate) fn trace(&self) -> RemovedVersion {
        RemovedVersion {
            id: self.version.id.clone(),
            last_modified: self.version.last_modified,
            removed: self.removed,
            removed_at: self.removed_at,
            object: self.version.object().map(|object| (object.size, object.etag.clone())),
        }
    }

    /// The same without data, headers and tags.
    pub(crate) fn erased(&self) -> KeptRecord {
        KeptRecord {
            version: self.trace().into_record(),
            tags: Vec::new(),
            foreign_acl: None,
            is_erased: true,
            ..*self
        }
    }
}

impl Record for KeptRecord {
    const NAME: &'static str = "kept version";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 2, 2];

    /// Only a row with an ACL needs the second version.
    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        if self.foreign_acl.is_some() { group } else { FormatLevel::Four }
    }

    fn write(&self, w: &mut Writer) {
        w.bytes(&self.version.encode(FormatLevel::Five)).pairs(&self.tags);
        w.u64(self.removed.0).time(self.removed_at).flag(self.is_erased);
        if let Some(acl) = &self.foreign_acl {
            w.bytes(acl);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let first = Self::read_old(r, 1)?;
        Ok(KeptRecord { foreign_acl: Some(r.bytes()?), ..first })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(KeptRecord {
            version: VersionRecord::decode(r.bytes()?)?,
            tags: r.pairs()?,
            removed: Sequence(r.u64()?),
            removed_at: r.time()?,
            is_erased: r.flag()?,
            foreign_acl: None,
        })
    }
}

pub(crate) fn write_time(w: &mut Writer, time: Option<Timestamp>) -> &mut Writer {
    w.option(time, |w, time| _ = w.time(time))
}

pub(crate) fn read_snapshot_name(r: &mut Reader) -> Result<SnapshotName, Malformed> {
    SnapshotName::parse(&r.text()?).map_err(|_| r.malformed())
}
