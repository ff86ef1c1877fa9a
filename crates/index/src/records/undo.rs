//! Undo jobs, and their journals (undo 14).

use super::record;
use crate::codec::{Wire, encoding, wire};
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
wire! { enum UndoGoal { 0 => Exact(sequence), 1 => Incomplete(moment), 2 => Reverse { job, base } } }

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
wire! { UndoSpec { prefix, goal, base, planned, creator } }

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
wire! { enum UndoState { 0 => Running, 1 => Paused(reason), 2 => Done, 3 => Cancelled, 4 => Forgotten } }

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
wire! {
    UndoEffect: |value, w| w.u8(*value as u8),
        |r| UndoEffect::ALL.get(usize::from(r.u8()?)).copied().ok_or(r.malformed());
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
record! { "undo job", UndoJob { id, spec, state, revision, created, updated, position, counts as Counts } }

/// What one batch of a job did, keys ascending.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalPage(pub Vec<JournalEntry>);
record! { "journal of an undo job", JournalPage(entries) }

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
wire! { JournalEntry { key, effect, replaced, added } }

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
}

impl UndoState {
    /// Whether the job will never change a key again.
    pub fn has_ended(&self) -> bool {
        !matches!(self, UndoState::Running | UndoState::Paused(_))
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

encoding! {
    /// One number for each effect, without a length.
    Counts for [u64; 6]:
        |counts, w| counts.iter().for_each(|count| count.write_to(w)),
        |r| Ok([r.u64()?, r.u64()?, r.u64()?, r.u64()?, r.u64()?, r.u64()?])
}
