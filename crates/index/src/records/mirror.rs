//! The rows of a bucket that is or was a mirror (changes 15, 22, 24).

use super::snapshot::write_time;
use super::undo::{write_number, write_text};
use super::{InitialSettings, MirrorWarnings, Record, read_initial_settings, write_initial_settings};
use crate::codec::{Malformed, Reader, Writer};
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

impl CopyCursor {
    pub(crate) fn write(&self, w: &mut Writer) {
        match self {
            CopyCursor::Versions(after) => {
                w.u8(0).option(after.as_ref(), |w, (key, sequence)| _ = w.text(key.as_str()).u64(sequence.0))
            }
            CopyCursor::Seconds(before) => w.u8(1).u64(*before),
            CopyCursor::Hours(from) => w.u8(2).u64(*from),
            CopyCursor::Removals(before) => w.u8(3).u64(before.0),
        };
    }

    pub(crate) fn read(r: &mut Reader) -> Result<CopyCursor, Malformed> {
        Ok(match r.u8()? {
            0 => CopyCursor::Versions(r.option(|r| Ok((read_key(r)?, Sequence(r.u64()?))))?),
            1 => CopyCursor::Seconds(r.u64()?),
            2 => CopyCursor::Hours(r.u64()?),
            3 => CopyCursor::Removals(Sequence(r.u64()?)),
            _ => return Err(r.malformed()),
        })
    }
}

impl MirrorSource {
    pub(crate) fn write<'w>(&self, w: &'w mut Writer) -> &'w mut Writer {
        w.text(&self.target).text(self.bucket.as_str()).text(&self.reader)
    }

    pub(crate) fn read(r: &mut Reader) -> Result<MirrorSource, Malformed> {
        Ok(MirrorSource {
            target: r.text()?,
            bucket: BucketName::parse(&r.text()?).map_err(|_| r.malformed())?,
            reader: r.text()?,
        })
    }
}

impl Record for MirrorRecord {
    const NAME: &'static str = "mirror";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 1, 2];

    /// Only a row with warnings needs the second version.
    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.warnings.is_empty() { FormatLevel::Five } else { FormatLevel::Six }
    }

    fn write(&self, w: &mut Writer) {
        w.option(self.link.as_ref(), |w, link| {
            link.source.write(w);
            match &link.stage {
                MirrorStage::Copying(cursor) => cursor.write(w.u8(0)),
                MirrorStage::CatchingUp(opens_at) => _ = w.u8(1).u64(opens_at.0),
                MirrorStage::Open => _ = w.u8(2),
            }
            w.u64(link.mark).time(link.horizon).u64(link.source_sequence.0);
            write_number(w, link.source_settings);
            write_number(write_text(w, link.successor.as_deref()), link.rate);
            write_text(w.u64(link.claim).u64(link.heartbeat).flag(link.is_paused), link.error.as_deref());
        });
        w.option(self.keeping, |w, it| _ = write_time(w.u32(it.seconds).u64(it.from.0), it.promoted));
        write_ancestors(w, &self.ancestors);
        if !self.warnings.is_empty() {
            self.warnings.write(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let first = Self::read_old(r, 1)?;
        Ok(MirrorRecord { warnings: MirrorWarnings::read(r)?, ..first })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        let link = r.option(|r| {
            Ok(MirrorLink {
                source: MirrorSource::read(r)?,
                stage: match r.u8()? {
                    0 => MirrorStage::Copying(CopyCursor::read(r)?),
                    1 => MirrorStage::CatchingUp(Sequence(r.u64()?)),
                    2 => MirrorStage::Open,
                    _ => return Err(r.malformed()),
                },
                mark: r.u64()?,
                horizon: r.time()?,
                source_sequence: Sequence(r.u64()?),
                source_settings: r.option(Reader::u64)?,
                successor: r.option(Reader::text)?,
                rate: r.option(Reader::u64)?,
                claim: r.u64()?,
                heartbeat: r.u64()?,
                is_paused: r.flag()?,
                error: r.option(Reader::text)?,
            })
        })?;
        let keeping = r.option(|r| {
            Ok(Keeping { seconds: r.u32()?, from: Sequence(r.u64()?), promoted: r.option(Reader::time)? })
        })?;
        Ok(MirrorRecord { link, keeping, ancestors: read_ancestors(r)?, warnings: MirrorWarnings::default() })
    }
}

/// The settings of a mirror's source. They have no effect here (changes 24).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceSettings(pub InitialSettings);

impl SourceSettings {
    /// Most bytes of all values together.
    pub const BYTES_MAX: usize = 2 << 20;
}

impl Record for SourceSettings {
    const NAME: &'static str = "settings of a mirror's source";

    fn write(&self, w: &mut Writer) {
        write_initial_settings(w, &self.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        read_initial_settings(r).map(SourceSettings)
    }
}

pub(crate) fn write_ancestors(w: &mut Writer, ancestors: &[BucketId]) {
    w.list(ancestors, |w, id| _ = w.u64(id.0));
}

pub(crate) fn read_ancestors(r: &mut Reader) -> Result<Vec<BucketId>, Malformed> {
    r.list(|r| r.u64().map(BucketId))
}

pub(super) fn read_key(r: &mut Reader) -> Result<ObjectKey, Malformed> {
    ObjectKey::parse(r.text()?).map_err(|_| r.malformed())
}
