//! Rows of buckets: what a name stands for, and what orders an incarnation's versions.

use super::{BucketUsage, FeedPhase, InitialSettings, MirrorSummary, Origin, Record, Role, SnapshotSummary};
use crate::codec::{Malformed, Reader, Writer, wire};
use crate::live::Tree;
use esker_types::{
    BucketId, BucketLock, BucketName, FormatLevel, GroupId, MfaDelete, Sequence, Timestamp, VersioningState,
};

/// How far a bucket's creation has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectoryState {
    /// The name is taken; its incarnation may not be open yet. Not visible to clients.
    Creating,
    /// The incarnation is open.
    Active,
}
wire! { enum DirectoryState { 0 => Creating, 1 => Active } }

/// What a bucket's name stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryEntry {
    /// The incarnation.
    pub id: BucketId,
    /// The group that orders its versions.
    pub group: GroupId,
    /// The account that owns it.
    pub owner: String,
    /// When it was created, at its source if it is imported.
    pub created: Timestamp,
    /// How far creation has come.
    pub state: DirectoryState,
    /// The Object Lock with which its incarnation opens. Only groups of level 3 know it.
    pub lock: Option<BucketLock>,
    /// The settings with which its incarnation opens, until it is open. Only groups of level 3 know them.
    pub settings: InitialSettings,
    /// What it is or was imported from. With one its incarnation opens as filling, whoever finishes its creation.
    pub origin: Option<Origin>,
}
wire! { base DirectoryEntry { id, group, owner, created, state } without { lock, settings, origin } }

impl Record for DirectoryEntry {
    const NAME: &'static str = "bucket directory entry";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 2, 2, 3, 3];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        if self.origin.is_some() { FormatLevel::Five } else { group.min(FormatLevel::Four) }
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if w.level() > FormatLevel::Two {
            w.put(&self.lock).put(&self.settings);
        }
        if let Some(origin) = &self.origin {
            w.put(origin);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let second = Self::read_old(r, 2)?;
        Ok(DirectoryEntry { origin: Some(r.get()?), ..second })
    }

    /// Each version begins with the fields of the one before.
    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        let first = Self::read_base(r)?;
        if version == 1 {
            return Ok(first);
        }
        Ok(DirectoryEntry { lock: r.get()?, settings: r.get()?, ..first })
    }
}

/// Whether an incarnation takes commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketPhase {
    /// It does.
    Open,
    /// It is being imported: clients may read it, and only the import changes it. No bucket returns to this phase (import 35).
    Filling,
    /// It was deleted while empty: it answers as if it were gone, and is cleaned up step by step.
    Sealed,
}
wire! { enum BucketPhase { 0 => Open, 1 => Sealed, 2 => Filling } }

/// One incarnation of a bucket: what its versions need to be ordered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketRecord {
    /// The name that the directory gives it.
    pub name: BucketName,
    /// The account that owns it.
    pub owner: String,
    /// Whether it takes commands.
    pub phase: BucketPhase,
    /// Whether it keeps versions.
    pub versioning: VersioningState,
    /// The sequence of the last mutation. While it is filling, the highest that was imported.
    pub sequence: Sequence,
    /// The largest `last_modified` ever given out.
    pub last_modified: Timestamp,
    /// How many versions and delete markers it holds.
    pub versions: u64,
    /// The index of keys whose newest version is an object.
    pub live: Tree,
    /// Grows with every change of the bucket's configuration, which has rows of its own: every write reads and writes this
    /// one. Groups of level 1 do not count.
    pub settings: u64,
    /// Its Object Lock, if it has that. Only groups of level 3 know it.
    pub lock: Option<BucketLock>,
    /// How much it holds, and may hold. Groups below level 3 count nothing.
    pub usage: BucketUsage,
    /// Its MFA delete, if that was ever set. Only groups of level 3 know it.
    pub mfa_delete: Option<MfaDelete>,
    /// The sequence, and the date in microseconds, at which its import finished (import 14).
    pub boundary: Option<Sequence>,
    /// Whether it records its changes. A write learns that from here, without reading another row.
    pub feed: FeedPhase,
    /// Its snapshots, and the versions that are kept for them.
    pub snapshots: SnapshotSummary,
    /// Whether it is a mirror, and keeps all removed versions.
    pub mirror: MirrorSummary,
}

impl BucketRecord {
    /// Whether it is or was filled by an import.
    pub fn is_imported(&self) -> bool {
        self.phase == BucketPhase::Filling || self.boundary.is_some()
    }

    fn needs_level_five(&self) -> bool {
        self.is_imported()
            || self.feed != FeedPhase::Never
            || self.has_snapshot_summary()
            || self.mirror != MirrorSummary::default()
    }

    fn has_snapshot_summary(&self) -> bool {
        self.snapshots != SnapshotSummary::default()
    }

    /// The bytes that count towards quotas: all that it holds, and keeps for snapshots (snapshots 11). What is kept for mirrors
    /// counts only beside snapshots, since no row tells the two apart (changes 6).
    pub fn charged_bytes(&self) -> u64 {
        let is_for_mirrors = self.mirror.keeps_removed && self.snapshots.pins == 0;
        self.usage.total.bytes().wrapping_add(if is_for_mirrors { 0 } else { self.snapshots.kept.bytes })
    }

    /// Whether the version that this sequence made is kept when it is removed.
    pub(crate) fn keeps(&self, made: Sequence) -> bool {
        self.mirror.keeps_removed || self.snapshots.keeps(made)
    }

    /// Whether a version at this sequence is an imported one.
    pub fn is_imported_at(&self, sequence: Sequence) -> bool {
        self.phase == BucketPhase::Filling || self.boundary.is_some_and(|boundary| sequence <= boundary)
    }
}

// The flags that end version 4.
const HAS_BOUNDARY: u8 = 1;
const FEED_OPEN: u8 = 2;
const FEED_CLOSED: u8 = 4;
const HAS_SNAPSHOTS: u8 = 8;
const MIRROR: u8 = 16;
const FILLING_MIRROR: u8 = 32;
const KEEPS_REMOVED: u8 = 64;

impl Record for BucketRecord {
    const NAME: &'static str = "bucket record";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 2, 3, 3, 4, 4];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        if self.needs_level_five() { FormatLevel::Five } else { group.min(FormatLevel::Four) }
    }

    fn write(&self, w: &mut Writer) {
        w.put(&self.name).put(&self.owner).put(&self.phase).put(&self.versioning);
        w.u64(self.sequence.0).time(self.last_modified).u64(self.versions);
        self.live.write(w);
        if w.level() > FormatLevel::One {
            w.u64(self.settings);
        }
        if w.level() > FormatLevel::Two {
            w.put(&self.lock).put(&self.usage).put(&self.mfa_delete);
        }
        if self.needs_level_five() {
            let feed = match self.feed {
                FeedPhase::Never => 0,
                FeedPhase::Open => FEED_OPEN,
                FeedPhase::Closed => FEED_CLOSED,
            };
            let role = match self.mirror.role {
                Role::Primary => 0,
                Role::FillingMirror => FILLING_MIRROR,
                Role::Mirror => MIRROR,
            };
            let flag = |holds: bool, flag: u8| if holds { flag } else { 0 };
            let flags = feed
                | role
                | flag(self.has_snapshot_summary(), HAS_SNAPSHOTS)
                | flag(self.mirror.keeps_removed, KEEPS_REMOVED);
            match self.boundary {
                Some(boundary) => w.u8(flags | HAS_BOUNDARY).u64(boundary.0),
                None => w.u8(flags),
            };
            if self.has_snapshot_summary() {
                w.put(&self.snapshots);
            }
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let mut record = Self::read_old(r, 4)?;
        let flags = r.u8()?;
        let role = match flags & (MIRROR | FILLING_MIRROR) {
            0 => Role::Primary,
            FILLING_MIRROR => Role::FillingMirror,
            MIRROR => Role::Mirror,
            _ => return Err(r.malformed()),
        };
        record.mirror = MirrorSummary { role, keeps_removed: flags & KEEPS_REMOVED != 0 };
        record.feed = match flags & !(HAS_BOUNDARY | HAS_SNAPSHOTS | MIRROR | FILLING_MIRROR | KEEPS_REMOVED)
        {
            0 => FeedPhase::Never,
            FEED_OPEN => FeedPhase::Open,
            FEED_CLOSED => FeedPhase::Closed,
            _ => return Err(r.malformed()),
        };
        record.boundary = (flags & HAS_BOUNDARY != 0).then(|| r.u64().map(Sequence)).transpose()?;
        if flags & HAS_SNAPSHOTS != 0 {
            record.snapshots = r.get()?;
        }
        // A filling bucket has no flags. Another one without any would have two encodings, and so would an empty summary.
        let is_valid = (record.phase == BucketPhase::Filling) == (flags == 0)
            && record.has_snapshot_summary() == (flags & HAS_SNAPSHOTS != 0);
        if is_valid { Ok(record) } else { Err(r.malformed()) }
    }

    /// Each version begins with the fields of the one before.
    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        let mut record = BucketRecord {
            name: r.get()?,
            owner: r.text()?,
            phase: match r.get()? {
                BucketPhase::Filling if version < 4 => return Err(r.malformed()),
                phase => phase,
            },
            versioning: r.get()?,
            sequence: Sequence(r.u64()?),
            last_modified: r.time()?,
            versions: r.u64()?,
            live: Tree::read(r)?,
            settings: 0,
            lock: None,
            usage: BucketUsage::uncounted(),
            mfa_delete: None,
            boundary: None,
            feed: FeedPhase::Never,
            snapshots: SnapshotSummary::default(),
            mirror: MirrorSummary::default(),
        };
        if version > 1 {
            record.settings = r.u64()?;
        }
        if version > 2 {
            (record.lock, record.usage) = (r.get()?, r.get()?);
            record.mfa_delete = r.get()?;
        }
        Ok(record)
    }
}
