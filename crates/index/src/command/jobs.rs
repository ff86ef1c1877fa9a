//! Jobs: starting and steering them, and committing their steps.

use super::family::{Payload, family};
use super::{CommandBody, Fields};
use crate::apply::{Applied, Context, done, jobs};
use crate::codec::{Malformed, Reader, wire};
use crate::records::{JobId, JobSpec, JobState};
use bytes::Bytes;
use esker_types::FormatLevel;

family! {
    /// Commands about jobs.
    Job(JobCommand): StartJob, ChangeJob,
}

/// Creates a running job. `QuotaExceeded` if its owner or the group has too many unfinished ones, `JobChanged` if the id is
/// taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartJob {
    /// Its id.
    pub job: JobId,
    /// What it is to do.
    pub spec: JobSpec,
    /// Sealed keys that it needs until it ends, at most [`JobRecord::SECRET_BYTES_MAX`](crate::records::JobRecord::SECRET_BYTES_MAX).
    pub secret: Option<Bytes>,
}
wire! { StartJob { job, spec } without { secret } }

/// The tag of an optional field of [`StartJob`].
const SECRET: u8 = 1;

/// A job's progress. As a guard, it commits together with the command or not at all. `JobChanged` unless the job is running
/// and has this revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobStep {
    /// The job.
    pub job: JobId,
    /// Its revision when the step was planned.
    pub revision: u64,
    /// How many items the command changes. Those that it refuses one by one are not counted.
    pub changed: u64,
    /// None: the step has further commands, so the cursor and the revision stay.
    pub end: Option<StepEnd>,
}
wire! { JobStep { job, revision, changed, end } }

/// The end of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepEnd {
    /// The next cursor; none if the job is done.
    pub next: Option<String>,
    /// The items that the step had to leave, each with the reason.
    pub failures: Vec<(String, String)>,
}
wire! { StepEnd { next, failures } }

/// Changes a job and nothing else. `JobChanged` if it has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeJob {
    /// Commits progress without a command.
    Step(JobStep),
    /// Shows that a node is still working on the job. `JobChanged` unless it is running.
    Renew(JobId),
    /// Pauses, resumes or cancels the job.
    State {
        /// The job.
        job: JobId,
        /// The revision that it must have, if that matters.
        revision: Option<u64>,
        /// Running, paused or cancelled.
        state: JobState,
        /// Newer credentials of its creator.
        creator: Option<Bytes>,
    },
}
wire! { enum ChangeJob { 0 => Step(step), 1 => Renew(job), 2 => State { job, revision, state, creator } } }

impl Payload for StartJob {
    const NUMBER: u8 = 210;
    const LEVEL: FormatLevel = FormatLevel::Five;
    // A job may be the way to free space.
    const ADDS_DATA: bool = false;

    fn fields(&self) -> Fields {
        Fields::default().with(SECRET, self.secret.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            SECRET => r.bytes().map(|secret| self.secret = Some(secret)),
            _ => Err(r.malformed()),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        jobs::start(context, self)
    }
}

impl Payload for ChangeJob {
    const NUMBER: u8 = 211;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        match self {
            ChangeJob::Step(step) => jobs::step(context, step, |_| done()),
            ChangeJob::Renew(job) => jobs::renew(context, *job),
            ChangeJob::State { job, revision, state, creator } => {
                jobs::set_state(context, *job, *revision, state, creator.as_ref())
            }
        }
    }
}
