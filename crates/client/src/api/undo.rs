//! Undo jobs, and the steps of an undo that a client drives itself.

use super::Time;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What an undo does with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Effect {
    /// It was deleted, and exists again.
    Restored,
    /// It was overwritten, and has its old content again.
    Returned,
    /// It was new, and is deleted.
    Deleted,
    /// Skipped: its old version was removed for good.
    Gone,
    /// Skipped: it was written after the undo began.
    Changed,
    /// Skipped: the user may not change it.
    Denied,
}

/// The state of an undo job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    /// It is making progress.
    Running,
    /// It can be resumed.
    Paused,
    /// It has handled all keys.
    Done,
    /// It was stopped for good.
    Cancelled,
}

impl fmt::Display for JobState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The reply to `?esker-jobs` (sorted).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UndoJobs {
    /// Newest first.
    pub jobs: Vec<UndoJob>,
}

/// The reply to `?esker-jobs` with an `id` or an `action` (sorted).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UndoJob {
    /// Unique within the bucket.
    pub id: u64,
    /// Its state.
    pub state: JobState,
    /// Why it paused itself.
    pub reason: Option<String>,
    /// It handles the keys that begin with this.
    pub prefix: String,
    /// The sequence that it returns to; 0 if that is not known.
    pub to: u64,
    /// It skips keys that were written after this sequence.
    pub base: u64,
    /// Whether the moment that it returns to is no longer known exactly.
    pub incomplete: bool,
    /// The job that it reverses.
    pub reverses: Option<u64>,
    /// The ARN of the user that it acts as.
    pub creator: String,
    /// When it was started.
    pub created: Time,
    /// When it last changed.
    pub updated: Time,
    /// How many keys its creator expected.
    pub planned: Option<u64>,
    /// The last key that it has handled.
    pub position: Option<String>,
    /// How many keys had [`Effect::Restored`].
    pub restored: u64,
    /// How many had [`Effect::Returned`].
    pub returned: u64,
    /// How many had [`Effect::Deleted`].
    pub deleted: u64,
    /// How many had [`Effect::Gone`].
    pub gone: u64,
    /// How many had [`Effect::Changed`].
    pub changed: u64,
    /// How many had [`Effect::Denied`].
    pub denied: u64,
}

impl UndoJob {
    /// How many keys it has changed.
    pub fn undone(&self) -> u64 {
        self.restored + self.returned + self.deleted
    }

    /// How many keys it has skipped.
    pub fn skipped(&self) -> u64 {
        self.gone + self.changed + self.denied
    }
}

/// A page of `?esker-jobs&skipped` (sorted).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SkippedPage {
    /// In key order.
    pub skipped: Vec<Skipped>,
    /// The parameter `after` of the next page, if there may be one.
    pub next: Option<String>,
}

/// A key that a job skipped.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Skipped {
    /// The key.
    pub key: String,
    /// `Gone`, `Changed` or `Denied`.
    pub why: Effect,
}

/// The reply to `?esker-jobs&holds` (sorted). Earlier releases reply with a list of jobs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Holds {
    /// The holds on one key.
    #[serde(default)]
    pub holds: Vec<Hold>,
}

/// An undo job that keeps versions of a key from lifecycle rules.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Hold {
    /// The job's id.
    pub job: u64,
    /// Its state.
    pub state: JobState,
    /// When the hold ends; `None` until the job has ended.
    pub until: Option<Time>,
    /// The ids of the versions.
    pub versions: Vec<String>,
}

/// The reply to `?esker-undo`: one step of an undo without a job.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct UndoStep {
    /// The sequence that it returned to.
    pub to: u64,
    /// It skipped keys that were written after this sequence.
    pub base: u64,
    /// How many keys had [`Effect::Restored`].
    pub restored: u64,
    /// How many had [`Effect::Returned`].
    pub returned: u64,
    /// How many had [`Effect::Deleted`].
    pub deleted: u64,
    /// The keys with [`Effect::Gone`].
    pub gone: Vec<String>,
    /// The keys with [`Effect::Changed`].
    pub changed: Vec<String>,
    /// The keys with [`Effect::Denied`].
    pub denied: Vec<String>,
    /// The parameter `after` of the next step, if there may be one.
    pub next: Option<String>,
}
