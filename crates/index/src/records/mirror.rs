//! The rows of a bucket that is or was a mirror (changes 15, 22, 24).

use super::{InitialSettings, MirrorWarnings, Record, record};
use crate::codec::{Malformed, Reader, Writer, wire};
use esker_types::{BucketId, BucketName, FormatLevel, ObjectKey, Sequence, Timestamp};

/// Who changes a bucket's versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Its clients.
    #[default]
    Primary,
    /// Its source. It does not yet hold a state that the source had, so it can't be read.
    FillingMirror,
    /// Its source, as of one of whose sequences it always is.
    Mirror,
}

/// What a bucket's own row knows of mirroring, so that a write reads no other row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MirrorSummary {
    /// Its role.
    pub role: Role,
    /// Whether every removed version is kept: for a mirror that reads this bucket, or for its own [`Keeping`].
    pub keeps_removed: bool,
}

/// A bucket that is or was a mirror, or whose mirror was promoted by force.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorRecord {
    /// None once it is promoted.
    pub link: Option<MirrorLink>,
    /// None if it keeps no removed versions of its own accord.
    pub keeping: Option<Keeping>,
    /// The buckets of other clusters for which its SSE-C envelopes may be sealed (snapshots 16).
    pub ancestors: Vec<BucketId>,
    /// What operators must be told.
    pub warnings: MirrorWarnings,
}
wire! { base MirrorRecord { link, keeping, ancestors } without { warnings } }

impl MirrorRecord {
    /// Most mirrors that follow a source in one group.
    pub const PER_GROUP_MAX: usize = 256;
    /// Most ancestors. A read of an SSE-C object may try each.
    pub const ANCESTORS_MAX: usize = 128;

    /// Whether the bucket is or was a mirror.
    pub fn has_mirrored(&self) -> bool {
        self.link.is_some() || self.keeping.is_some() || !self.ancestors.is_empty()
    }

    /// The row as a backup has it. A rehearsal of a restore must not move the reader of production's mirror, and an old backup
    /// must keep its contents.
    pub(crate) fn restored(mut self) -> MirrorRecord {
        if let Some(former) = &mut self.warnings.former_source {
            former.check.must_notify = false;
        }
        MirrorRecord {
            link: self.link.map(|link| MirrorLink { is_paused: true, claim: 0, ..link }),
            keeping: self.keeping.map(|keeping| Keeping { seconds: Keeping::FOREVER, ..keeping }),
            ..self
        }
    }
}

/// For how long a mirror keeps the versions that its source removes (changes 22).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keeping {
    /// By the group's own time; [`Keeping::FOREVER`] has no end.
    pub seconds: u32,
    /// Every version that was removed after this sequence is still kept, so all states from here on can be read.
    pub from: Sequence,
    /// When the bucket was promoted. It keeps removed versions for one more period, so that its earlier states stay whole.
    pub promoted: Option<Timestamp>,
}
wire! { Keeping { seconds, from, promoted } }

impl Keeping {
    /// A period without an end.
    pub const FOREVER: u32 = u32::MAX;

    /// When a period ends that begins at this time.
    pub fn end_after(&self, start: Timestamp) -> Option<Timestamp> {
        (self.seconds != Keeping::FOREVER).then(|| start.plus_millis(u64::from(self.seconds) * 1000))
    }

    /// Whether a period that began at `start` is over.
    pub(crate) fn is_over(&self, start: Timestamp, now: Timestamp) -> bool {
        self.end_after(start).is_some_and(|end| end <= now)
    }
}

/// The bucket that a mirror follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorSource {
    /// The id of the target that leads to its cluster.
    pub target: String,
    /// Its name there.
    pub bucket: BucketName,
    /// The mirror's reader of its feed. No other mirror has this name.
    pub reader: String,
}
wire! { MirrorSource { target, bucket, reader } }

/// How far a mirror has come. Its position is the bucket's sequence with `mark`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorLink {
    /// What it follows.
    pub source: MirrorSource,
    /// What is left before it opens.
    pub stage: MirrorStage,
    /// The source's mark of the bucket's sequence.
    pub mark: u64,
    /// It has every change that is dated before this (changes 20).
    pub horizon: Timestamp,
    /// The source's last sequence, as last heard.
    pub source_sequence: Sequence,
    /// How often the source's configuration had been changed when its settings were last stored.
    pub source_settings: Option<u64>,
    /// The reader of the mirror that this bucket stopped taking writes for (changes 25).
    pub successor: Option<String>,
    /// Most bytes that it fetches in a second.
    pub rate: Option<u64>,
    /// Identifies the worker whose steps count; 0 if there is none.
    pub claim: u64,
    /// Rises with every step.
    pub heartbeat: u64,
    /// Whether it waits to be resumed.
    pub is_paused: bool,
    /// Why its last step failed.
    pub error: Option<String>,
}
wire! { MirrorLink {
    source, stage, mark, horizon, source_sequence, source_settings, successor, rate, claim, heartbeat,
    is_paused, error
} }

impl MirrorLink {
    /// Longest error, in bytes.
    pub const ERROR_BYTES_MAX: usize = 1024;

    /// A link that nobody works on yet.
    pub(crate) fn new(source: MirrorSource, stage: MirrorStage, sequence: Sequence, mark: u64) -> MirrorLink {
        MirrorLink {
            source,
            stage,
            mark,
            horizon: Timestamp(0),
            source_sequence: sequence,
            source_settings: None,
            successor: None,
            rate: None,
            claim: 0,
            heartbeat: 0,
            is_paused: false,
            error: None,
        }
    }

    /// The role of its bucket.
    pub fn role(&self) -> Role {
        if self.stage == MirrorStage::Open { Role::Mirror } else { Role::FillingMirror }
    }
}

/// The stages of a mirror (changes 19).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MirrorStage {
    /// It copies what the source had at the bucket's sequence.
    Copying(CopyCursor),
    /// It replays changes, and opens at this sequence, by which all tags and locks that it copied were set.
    CatchingUp(Sequence),
    /// It can be read.
    Open,
}
wire! { enum MirrorStage { 0 => Copying(cursor), 1 => CatchingUp(opens_at), 2 => Open } }

/// Where a copy continues. Its parts come in this order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyCursor {
    /// The versions after this one: keys ascending, within a key newest first.
    Versions(Option<(ObjectKey, Sequence)>),
    /// The last sequences of the seconds before this one, latest first.
    Seconds(u64),
    /// The counts of imported versions, from this microsecond on.
    Hours(u64),
    /// The removals before this sequence, latest first, since the source forgets the oldest meanwhile.
    Removals(Sequence),
}
wire! { enum CopyCursor {
    0 => Versions(after),
    1 => Seconds(before),
    2 => Hours(from),
    3 => Removals(before),
} }

impl Record for MirrorRecord {
    const NAME: &'static str = "mirror";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 1, 2];

    /// Only a row with warnings needs the second version.
    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.warnings.is_empty() { FormatLevel::Five } else { FormatLevel::Six }
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if !self.warnings.is_empty() {
            w.put(&self.warnings);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let first = Self::read_base(r)?;
        Ok(MirrorRecord { warnings: r.get()?, ..first })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Self::read_base(r)
    }
}

/// The settings of a mirror's source. They have no effect here (changes 24).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceSettings(pub InitialSettings);
record! { "settings of a mirror's source", SourceSettings(settings) }

impl SourceSettings {
    /// Most bytes of all values together.
    pub const BYTES_MAX: usize = 2 << 20;
}
