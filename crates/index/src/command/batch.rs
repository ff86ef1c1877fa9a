//! Commands of batch jobs.

use super::CommandBody;
use super::family::{Payload, Scope, command, family};
use crate::apply::{Applied, Context, batch};
use crate::codec::wire;
use crate::records::{BatchDefinition, BatchFailure, BatchId};
use esker_types::FormatLevel;

family! {
    /// Batch jobs.
    Batch(BatchCommand): CreateBatchJob, ChangeBatchJob,
}

/// Creates a job. Repeating it with the same document changes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBatchJob {
    /// Its id.
    pub id: BatchId,
    /// The name of its operation.
    pub operation: String,
    /// Its creator's description.
    pub description: String,
    /// Jobs with higher numbers start first.
    pub priority: u32,
    /// What it does, and for whom.
    pub definition: BatchDefinition,
}
command! {
    CreateBatchJob { id, operation, description, priority, definition } = 140,
    level: Four, scope: DirectoryGroup, adds_data: true => batch::create
}

/// Changes a job, if its status allows that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeBatchJob {
    /// The job.
    pub id: BatchId,
    /// The change.
    pub change: BatchChange,
}
wire! { ChangeBatchJob { id, change } }

/// What can happen to a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchChange {
    /// This gateway takes or renews the lease, which starts a job that is new or ready.
    Lease(u64),
    /// The manifest has been checked.
    Prepared {
        /// How many tasks it has; at least one.
        total: u64,
        /// Whether the job now waits for confirmation.
        needs_confirmation: bool,
    },
    /// A user confirms it, for this reason.
    Confirm(String),
    /// A user cancels it, for this reason.
    Cancel(String),
    /// A user sets its priority.
    Priority(u32),
    /// A user replaces its tags.
    Tags(Vec<(String, String)>),
    /// This task failed for good.
    TaskFailed(u64, BatchFailure),
    /// This task took effect in a further group (scale 8). The outcome is `Step::More` while the job stays active.
    TaskDone(u64),
    /// It can't go on.
    Fail(BatchFailure),
    /// Its report is written, or could not be.
    Finish(Option<BatchFailure>),
    /// Takes one bounded step of what is due for an idle job: fails one that was never confirmed, and removes the rows of one
    /// that has ended.
    Expire,
}
wire! { enum BatchChange {
    1 => Lease(holder),
    2 => Prepared { total, needs_confirmation },
    3 => Confirm(reason),
    4 => Cancel(reason),
    5 => Priority(priority),
    6 => Tags(tags),
    7 => TaskFailed(task, failure),
    8 => Fail(failure),
    9 => Finish(failure),
    10 => Expire,
    11 => TaskDone(task),
} }

impl Payload for ChangeBatchJob {
    const NUMBER: u8 = 141;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        batch::change(context, self)
    }

    fn adds_data(&self) -> bool {
        matches!(self.change, BatchChange::Tags(_) | BatchChange::TaskFailed(..))
    }

    fn level(&self) -> FormatLevel {
        if matches!(self.change, BatchChange::TaskDone(_)) { FormatLevel::Five } else { FormatLevel::Four }
    }
}
