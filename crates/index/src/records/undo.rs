//! Undo jobs, and their journals (undo 14).

use super::{Record, read_snapshot_name};
use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;
use esker_types::{Moment, ObjectKey, Sequence, Timestamp};

/// What an undo returns to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UndoGoal {
    /// The bucket as of this sequence.
    Exact(Sequence),
    /// The objects that are left of a moment which is no longer known exactly. Nothing is deleted.
    Incomplete(Moment),
    /// What another job replaced.
    Reverse {
        /// Its number.
        job: u64,
        /// Its base.
        base: Sequence,
    },
}

/// What a job was asked to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoSpec {
    /// Keys start with this.
    pub prefix: String,
    /// What they return to.
    pub goal: UndoGoal,
    /// What was written after this sequence stays.
    pub base: Sequence,
    /// How many keys its creator expects it to take. Only for showing progress.
    pub planned: Option<u64>,
    /// Whose permissions it needs, as the gateway wrote it. From level 5 on, a line with its [owner](UndoSpec::owner) comes
    /// first.
    pub creator: Bytes,
}

/// Where a job is in its life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UndoState {
    /// A gateway works on it, or soon will.
    Running,
    /// It waits to be resumed; with a reason if it could not go on.
    Paused(Option<String>),
    /// It has seen all keys.
    Done,
    /// It was ended early. What it did stays.
    Cancelled,
    /// It made room for newer jobs, and only part of its journal is left to be deleted.
    Forgotten,
}

/// What an undo does about a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UndoEffect {
    /// It was deleted, and comes back.
    Restored = 0,
    /// It was overwritten, and returns to an older version.
    Returned = 1,
    /// It was new, and gets a delete marker.
    Deleted = 2,
    /// It stays, because its old version was removed for good.
    Gone = 3,
    /// It stays, because it was written after the base.
    Changed = 4,
    /// It stays, because the job's creator may not change it.
    Denied = 5,
}

/// An undo job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoJob {
    /// Its number within the bucket, from 1.
    pub id: u64,
    /// What it was asked to do.
    pub spec: UndoSpec,
    /// Where it is in its life.
    pub state: UndoState,
    /// Rises with every change of this row. A batch is applied only to the revision that it was planned from.
    pub revision: u64,
    /// When it was created.
    pub created: Timestamp,
    /// When this row last changed.
    pub updated: Timestamp,
    /// The last key that it has dealt with.
    pub position: Option<String>,
    /// How many keys had each effect, in the order of [`UndoEffect::ALL`].
    pub counts: [u64; 6],
}

/// What one batch of a job did, keys ascending.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalPage(pub Vec<JournalEntry>);

/// What a job did about a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalEntry {
    /// The key.
    pub key: ObjectKey,
    /// What became of it.
    pub effect: UndoEffect,
    /// The version that was current at the job's base.
    pub replaced: Option<Sequence>,
    /// The version that the job added.
    pub added: Option<Sequence>,
}

pub(crate) fn write_sequence(w: &mut Writer, sequence: Option<Sequence>) -> &mut Writer {
    write_number(w, sequence.map(|sequence| sequence.0))
}

pub(crate) fn read_sequence(r: &mut Reader) -> Result<Option<Sequence>, Malformed> {
    r.option(|r| r.u64().map(Sequence))
}

pub(crate) fn write_number(w: &mut Writer, number: Option<u64>) -> &mut Writer {
    w.option(number, |w, number| {
        w.u64(number);
    })
}

pub(crate) fn write_text<'w>(w: &'w mut Writer, text: Option<&str>) -> &'w mut Writer {
    w.option(text, |w, text| {
        w.text(text);
    })
}

pub(crate) fn write_moment(w: &mut Writer, moment: Moment) -> &mut Writer {
    match moment {
        Moment::Second(second) => w.u8(0).u64(second),
        Moment::Sequence(sequence) => w.u8(1).u64(sequence.0),
        // The other queries about the past have 2 to 6 in this place.
        Moment::Snapshot(name) => w.u8(7).text(name.as_str()),
    }
}

pub(crate) fn read_moment(r: &mut Reader) -> Result<Moment, Malformed> {
    match r.u8()? {
        0 => Ok(Moment::Second(r.u64()?)),
        1 => Ok(Moment::Sequence(Sequence(r.u64()?))),
        7 => read_snapshot_name(r).map(Moment::Snapshot),
        _ => Err(r.malformed()),
    }
}

impl UndoGoal {
    /// The moment whose versions come back.
    pub fn moment(self) -> Moment {
        match self {
            UndoGoal::Exact(sequence) | UndoGoal::Reverse { base: sequence, .. } => {
                Moment::Sequence(sequence)
            }
            UndoGoal::Incomplete(moment) => moment,
        }
    }

    /// The job that is reversed.
    pub fn reverses(self) -> Option<u64> {
        match self {
            UndoGoal::Reverse { job, .. } => Some(job),
            UndoGoal::Exact(_) | UndoGoal::Incomplete(_) => None,
        }
    }
}

impl UndoSpec {
    /// Whose limits the job counts against. Jobs from before level 5 share the empty name.
    pub fn owner(&self) -> &[u8] {
        let end = self.creator.iter().position(|byte| *byte == b'\n');
        &self.creator[..end.unwrap_or(0)]
    }

    pub(crate) fn write(&self, w: &mut Writer) {
        w.text(&self.prefix);
        match self.goal {
            UndoGoal::Exact(sequence) => w.u8(0).u64(sequence.0),
            UndoGoal::Incomplete(moment) => write_moment(w.u8(1), moment),
            UndoGoal::Reverse { job, base } => w.u8(2).u64(job).u64(base.0),
        };
        write_number(w.u64(self.base.0), self.planned).bytes(&self.creator);
    }

    pub(crate) fn read(r: &mut Reader) -> Result<UndoSpec, Malformed> {
        Ok(UndoSpec {
            prefix: r.text()?,
            goal: match r.u8()? {
                0 => UndoGoal::Exact(Sequence(r.u64()?)),
                1 => UndoGoal::Incomplete(read_moment(r)?),
                2 => UndoGoal::Reverse { job: r.u64()?, base: Sequence(r.u64()?) },
                _ => return Err(r.malformed()),
            },
            base: Sequence(r.u64()?),
            planned: r.option(Reader::u64)?,
            creator: r.bytes()?,
        })
    }
}

impl UndoState {
    /// Whether the job will never change a key again.
    pub fn has_ended(&self) -> bool {
        !matches!(self, UndoState::Running | UndoState::Paused(_))
    }

    pub(crate) fn write(&self, w: &mut Writer) {
        match self {
            UndoState::Running => w.u8(0),
            UndoState::Paused(reason) => write_text(w.u8(1), reason.as_deref()),
            UndoState::Done => w.u8(2),
            UndoState::Cancelled => w.u8(3),
            UndoState::Forgotten => w.u8(4),
        };
    }

    pub(crate) fn read(r: &mut Reader) -> Result<UndoState, Malformed> {
        Ok(match r.u8()? {
            0 => UndoState::Running,
            1 => UndoState::Paused(r.option(Reader::text)?),
            2 => UndoState::Done,
            3 => UndoState::Cancelled,
            4 => UndoState::Forgotten,
            _ => return Err(r.malformed()),
        })
    }
}

impl UndoEffect {
    /// All of them, by their stored numbers.
    pub const ALL: [UndoEffect; 6] =
        [Self::Restored, Self::Returned, Self::Deleted, Self::Gone, Self::Changed, Self::Denied];

    /// Whether the key gets a new version.
    pub fn adds_version(self) -> bool {
        matches!(self, Self::Restored | Self::Returned | Self::Deleted)
    }

    pub(crate) fn read(r: &mut Reader) -> Result<UndoEffect, Malformed> {
        UndoEffect::ALL.get(usize::from(r.u8()?)).copied().ok_or(r.malformed())
    }
}

impl UndoJob {
    /// Most jobs of one owner that a bucket remembers. Below level 5, of all owners together.
    pub const KEPT_MAX: usize = 100;
    /// Most jobs of one owner in a bucket that are running or paused. Below level 5, of all owners together.
    pub const UNFINISHED_MAX: usize = 16;
    /// Most jobs that a bucket remembers, from level 5 on.
    pub const BUCKET_KEPT_MAX: usize = 200;
    /// Most jobs of a bucket that are running or paused, from level 5 on.
    pub const BUCKET_UNFINISHED_MAX: usize = 64;
    /// How long a job holds versions after it has ended, in milliseconds: a day in which to reverse it.
    const HOLD_MILLIS: u64 = 24 * 3600 * 1000;

    /// When lifecycle rules may remove its versions again; none while it is unfinished.
    pub fn held_until(&self) -> Option<Timestamp> {
        self.state.has_ended().then(|| self.updated.plus_millis(UndoJob::HOLD_MILLIS))
    }

    /// Whether lifecycle rules must leave its versions alone at this time.
    pub fn holds_at(&self, time: Timestamp) -> bool {
        self.state != UndoState::Forgotten && self.held_until().is_none_or(|end| end > time)
    }
}

impl Record for UndoJob {
    const NAME: &'static str = "undo job";

    fn write(&self, w: &mut Writer) {
        self.spec.write(w.u64(self.id));
        self.state.write(w);
        write_text(w.u64(self.revision).time(self.created).time(self.updated), self.position.as_deref());
        for count in self.counts {
            w.u64(count);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(UndoJob {
            id: r.u64()?,
            spec: UndoSpec::read(r)?,
            state: UndoState::read(r)?,
            revision: r.u64()?,
            created: r.time()?,
            updated: r.time()?,
            position: r.option(Reader::text)?,
            counts: [r.u64()?, r.u64()?, r.u64()?, r.u64()?, r.u64()?, r.u64()?],
        })
    }
}

impl Record for JournalPage {
    const NAME: &'static str = "journal of an undo job";

    fn write(&self, w: &mut Writer) {
        w.list(&self.0, |w, entry| {
            write_sequence(w.text(entry.key.as_str()).u8(entry.effect as u8), entry.replaced);
            write_sequence(w, entry.added);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let entries = r.list(|r| {
            Ok(JournalEntry {
                key: ObjectKey::parse(r.text()?).map_err(|_| r.malformed())?,
                effect: UndoEffect::read(r)?,
                replaced: read_sequence(r)?,
                added: read_sequence(r)?,
            })
        });
        entries.map(JournalPage)
    }
}
