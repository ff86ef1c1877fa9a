//! Undo jobs (undo 14), and how a bucket keeps its history (undo 3, 12).

use super::family::{Payload, command, family};
use super::{CommandBody, UndoKeys};
use crate::apply::{past, undo_jobs};
use crate::records::{UndoEffect, UndoSpec, UndoState};
use bytes::Bytes;
use esker_types::BucketId;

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
command! { StartUndo { bucket, spec } = 120, level: Four, adds_data: true => undo_jobs::start }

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
command! {
    UndoBatch { job, revision, undo, effects, next } = 121, level: Four, adds_data: true => undo_jobs::batch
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
command! {
    SetUndoState { bucket, job, revision, state, creator } = 122, level: Four, adds_data: false
        => undo_jobs::set_state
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
command! {
    PutHistory { bucket, days, is_lifecycle_paused } = 123, level: Four, adds_data: false => past::put_history
}
