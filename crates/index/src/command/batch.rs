//! Commands of batch jobs.

use super::CommandBody;
use super::family::{Payload, Scope, family};
use crate::apply::{Applied, Context, batch};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{BatchDefinition, BatchFailure, BatchId, Record as _};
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

impl Payload for CreateBatchJob {
    const NUMBER: u8 = 140;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.id.write(w);
        self.definition.write(w.text(&self.operation).text(&self.description).u32(self.priority));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(CreateBatchJob {
            id: BatchId::read(r)?,
            operation: r.text()?,
            description: r.text()?,
            priority: r.u32()?,
            definition: BatchDefinition::read(r)?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        batch::create(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

/// Changes a job, if its status allows that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeBatchJob {
    /// The job.
    pub id: BatchId,
    /// The change.
    pub change: BatchChange,
}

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

impl Payload for ChangeBatchJob {
    const NUMBER: u8 = 141;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        self.id.write(w);
        match &self.change {
            BatchChange::Lease(holder) => w.u8(1).u64(*holder),
            BatchChange::Prepared { total, needs_confirmation } => {
                w.u8(2).u64(*total).flag(*needs_confirmation)
            }
            BatchChange::Confirm(reason) => w.u8(3).text(reason),
            BatchChange::Cancel(reason) => w.u8(4).text(reason),
            BatchChange::Priority(priority) => w.u8(5).u32(*priority),
            BatchChange::Tags(tags) => w.u8(6).pairs(tags),
            BatchChange::TaskFailed(task, failure) => {
                failure.write(w.u8(7).u64(*task));
                w
            }
            BatchChange::Fail(failure) => {
                failure.write(w.u8(8));
                w
            }
            BatchChange::Finish(failure) => w.u8(9).option(failure.as_ref(), |w, failure| failure.write(w)),
            BatchChange::Expire => w.u8(10),
            BatchChange::TaskDone(task) => w.u8(11).u64(*task),
        };
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let id = BatchId::read(r)?;
        let change = match r.u8()? {
            1 => BatchChange::Lease(r.u64()?),
            2 => BatchChange::Prepared { total: r.u64()?, needs_confirmation: r.flag()? },
            3 => BatchChange::Confirm(r.text()?),
            4 => BatchChange::Cancel(r.text()?),
            5 => BatchChange::Priority(r.u32()?),
            6 => BatchChange::Tags(r.pairs()?),
            7 => BatchChange::TaskFailed(r.u64()?, BatchFailure::read(r)?),
            8 => BatchChange::Fail(BatchFailure::read(r)?),
            9 => BatchChange::Finish(r.option(BatchFailure::read)?),
            10 => BatchChange::Expire,
            11 => BatchChange::TaskDone(r.u64()?),
            _ => return Err(r.malformed()),
        };
        Ok(ChangeBatchJob { id, change })
    }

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
