//! Runs batch jobs. They run on gateways, and not where their group is led, because each task is an ordinary request.
//!
//! A gateway leases a job that nobody else holds. All progress is in the job's row, so a gateway may stop
//! anywhere. Safety does not rest on the lease: a task's write and the record that it is settled are one command
//! (`BatchTask`), which is refused the second time.

pub(crate) mod api;
mod client;
mod manifest;
mod report;
mod run;
mod tasks;

use crate::job::StepError;
use esker_client::{Client, Transport};
use esker_index::records::BatchFailure;
use esker_objects::Objects;
use esker_s3::S3Error;
use std::sync::Arc;

pub(crate) const KIND: &str = "batch";
/// Most characters of an error message that are stored.
const MESSAGE_CHARS_MAX: usize = 512;

/// Why work on a job or a task stopped.
enum Stop {
    /// It may work later, or the job has changed meanwhile.
    Interrupted(StepError),
    /// Trying again would not help.
    Failed(BatchFailure),
}

impl Stop {
    /// What an error reply means. An unavailable, busy or full cluster only delays a job.
    fn of(status: u16, code: &str, message: &str) -> Stop {
        if matches!(status, 503 | 507) || code == "OperationAborted" {
            return Stop::Interrupted(StepError::Transient(format!("{code}: {message}")));
        }
        let message = message.chars().take(MESSAGE_CHARS_MAX).collect();
        Stop::Failed(BatchFailure { status, code: code.to_owned(), message })
    }

    /// Adds what was being done.
    fn context(mut self, what: &str) -> Stop {
        if let Stop::Interrupted(StepError::Transient(message)) | Stop::Failed(BatchFailure { message, .. }) =
            &mut self
        {
            *message = format!("{what}: {message}");
        }
        self
    }
}

impl From<S3Error> for Stop {
    fn from(error: S3Error) -> Stop {
        Stop::of(error.status().as_u16(), error.code.text(), &error.message)
    }
}

/// A gateway's part in running batch jobs.
pub(crate) struct Batch {
    objects: Arc<Objects>,
    local: Client,
    /// Names this process in leases.
    holder: u64,
}

impl Batch {
    pub(crate) fn new(objects: Arc<Objects>, local: Arc<dyn Transport>) -> Batch {
        let local = Client::over(local).with_policy(client::POLICY);
        Batch { holder: objects.random.u64(), objects, local }
    }
}
