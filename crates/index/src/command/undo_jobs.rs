//! Undo jobs (undo 14), and how a bucket keeps its history (undo 3, 12).

use super::family::{Payload, family};
use super::{CommandBody, UndoKeys};
use crate::apply::{Applied, Context, past, undo_jobs};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::undo::{write_number, write_text};
use crate::records::{UndoEffect, UndoSpec, UndoState};
use bytes::Bytes;
use esker_types::{BucketId, FormatLevel};

family! {
    /// Commands about undo jobs and the history that they rely on.
    Undo(UndoCommand): StartUndo, UndoBatch, SetUndoState, PutHistory,
}

/// Creates a running job. `QuotaExceeded` if its owner or the bucket has too many unfinished ones, `PreconditionFailed` if the job that it
/// would reverse has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartUndo {
    /// The incarnation, whose versioning must be enabled.
    pub bucket: BucketId,
    /// What the job is to do.
    pub spec: UndoSpec,
}

/// Takes keys back and moves a job's position, both or neither. `PreconditionFailed` if the job has changed since the batch was
/// planned, so that nothing is done twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoBatch {
    /// The job.
    pub job: u64,
    /// Its revision when the batch was planned.
    pub revision: u64,
    /// The keys, ascending, including those that are only reported.
    pub undo: UndoKeys,
    /// What is to become of each.
    pub effects: Vec<UndoEffect>,
    /// The job's next position; none if it is done.
    pub next: Option<String>,
}

/// Pauses, resumes or cancels a job. `PreconditionFailed` if it has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetUndoState {
    /// The incarnation.
    pub bucket: BucketId,
    /// The job.
    pub job: u64,
    /// The revision that it must have, if that matters.
    pub revision: Option<u64>,
    /// Running, paused or cancelled.
    pub state: UndoState,
    /// Newer credentials of its creator.
    pub creator: Option<Bytes>,
}

/// Changes how a bucket keeps its history. What is not given stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutHistory {
    /// The incarnation.
    pub bucket: BucketId,
    /// For how many days later removals are remembered.
    pub days: Option<u16>,
    /// Whether lifecycle rules are paused.
    pub is_lifecycle_paused: Option<bool>,
}

impl Payload for StartUndo {
    const NUMBER: u8 = 120;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.spec.write(w.u64(self.bucket.0));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(StartUndo { bucket: BucketId(r.u64()?), spec: UndoSpec::read(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        undo_jobs::start(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

impl Payload for UndoBatch {
    const NUMBER: u8 = 121;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.undo.write(w.u64(self.job).u64(self.revision));
        w.list(&self.effects, |w, effect| {
            w.u8(*effect as u8);
        });
        write_text(w, self.next.as_deref());
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(UndoBatch {
            job: r.u64()?,
            revision: r.u64()?,
            undo: UndoKeys::read(r)?,
            effects: r.list(UndoEffect::read)?,
            next: r.option(Reader::text)?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        undo_jobs::batch(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

impl Payload for SetUndoState {
    const NUMBER: u8 = 122;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        self.state.write(write_number(w.u64(self.bucket.0).u64(self.job), self.revision));
        w.option(self.creator.as_ref(), |w, creator| {
            w.bytes(creator);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SetUndoState {
            bucket: BucketId(r.u64()?),
            job: r.u64()?,
            revision: r.option(Reader::u64)?,
            state: UndoState::read(r)?,
            creator: r.option(Reader::bytes)?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        undo_jobs::set_state(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

impl Payload for PutHistory {
    const NUMBER: u8 = 123;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).option(self.days, |w, days| {
            w.u16(days);
        });
        w.option(self.is_lifecycle_paused, |w, is_paused| {
            w.flag(is_paused);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutHistory {
            bucket: BucketId(r.u64()?),
            days: r.option(Reader::u16)?,
            is_lifecycle_paused: r.option(Reader::flag)?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        past::put_history(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}
