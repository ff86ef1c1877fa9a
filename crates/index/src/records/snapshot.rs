//! Snapshots, their schedules, and the removed versions that are kept for them.

use super::{Amount, AtLevelFive, Record, RemovedVersion, VersionRecord, record, trailing_field};
use crate::clock::is_far_ahead;
use crate::codec::wire;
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
record! { "snapshot", SnapshotRecord { sequence, taken, author, expires, locked_until, schedule } }

impl SnapshotRecord {
    /// Most snapshots of a bucket, counting one for each fork that is filling from it.
    pub const PER_BUCKET_MAX: u16 = 1_000;

    /// Whether its lock binds at this time.
    pub fn is_locked(&self, now: Timestamp) -> bool {
        self.locked_until.is_some_and(|until| until > now)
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
wire! { Schedule { every_seconds, count, lock_seconds } }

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
record! { "schedule of snapshots", ScheduleRecord { schedule, author, since, last_slot, is_paused } }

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
wire! { SnapshotSummary { pins, newest, kept, examined, last_kept } }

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
wire! { base KeptRecord {
    version as AtLevelFive, tags, removed, removed_at, is_erased
} without { foreign_acl } }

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

    trailing_field!(foreign_acl);
}
