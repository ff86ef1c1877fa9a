//! Runs batch jobs. They run on gateways, and not where their group is led, because each task is an ordinary request.
//!
//! Every gateway polls the queue and leases what nobody else holds. All progress is in the job's row, so a gateway may stop
//! anywhere. Safety does not rest on the lease: a task's write and the record that it is settled are one command
//! (`BatchTask`), which is refused the second time.

mod client;
mod manifest;
mod report;
mod rows;
mod run;
mod tasks;

use crate::core::Core;
use crate::service::LocalClient;
use esker_index::query::ListDueBatchJobs;
use esker_index::records::{BatchFailure, BatchId};
use esker_s3::S3Error;
use esker_types::{FormatLevel, GroupId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;

/// How often the queue is polled, which is also how soon an interrupted job is tried again.
const POLL: Duration = Duration::from_secs(1);
/// Jobs that one gateway runs at a time.
const JOBS_MAX: usize = 4;
/// How far down the queue a gateway looks for a job that nobody holds.
const QUEUE_PAGE: usize = 256;
/// Most characters of an error message that are stored.
const MESSAGE_CHARS_MAX: usize = 512;

/// Why work on a job or a task stopped.
enum Stop {
    /// It may work later, or the job has changed meanwhile.
    Interrupted(String),
    /// Trying again would not help.
    Failed(BatchFailure),
}

impl Stop {
    /// What an error reply means. An unavailable, busy or full cluster only delays a job.
    fn of(status: u16, code: &str, message: &str) -> Stop {
        if matches!(status, 503 | 507) || code == "OperationAborted" {
            return Stop::Interrupted(format!("{code}: {message}"));
        }
        let message = message.chars().take(MESSAGE_CHARS_MAX).collect();
        Stop::Failed(BatchFailure { status, code: code.to_owned(), message })
    }

    /// Adds what was being done.
    fn context(mut self, what: &str) -> Stop {
        let (Stop::Interrupted(message) | Stop::Failed(BatchFailure { message, .. })) = &mut self;
        *message = format!("{what}: {message}");
        self
    }
}

impl From<S3Error> for Stop {
    fn from(error: S3Error) -> Stop {
        Stop::of(error.status().as_u16(), error.code.text(), &error.message)
    }
}

/// A gateway's part in running batch jobs.
#[derive(Clone)]
pub(crate) struct BatchRunner {
    core: Arc<Core>,
    local: LocalClient,
    /// Names this process in leases.
    holder: u64,
}

impl BatchRunner {
    pub(crate) fn new(local: LocalClient) -> BatchRunner {
        let core = Arc::clone(&local.service.core);
        BatchRunner { holder: core.random.u64(), core, local }
    }

    /// Runs jobs until it is dropped.
    pub(crate) async fn run(self) {
        let mut running: BTreeMap<BatchId, AbortOnDropHandle<()>> = BTreeMap::new();
        loop {
            tokio::time::sleep(POLL).await;
            running.retain(|_, task| !task.is_finished());
            if self.core.metadata.level(GroupId::DIRECTORY) < FormatLevel::Four {
                continue;
            }
            let now = self.core.now();
            // The metadata client has logged why a query failed.
            let Ok(due) =
                self.core.metadata.ask(GroupId::DIRECTORY, ListDueBatchJobs { now, limit: QUEUE_PAGE }).await
            else {
                continue;
            };
            for job in due {
                if running.len() < JOBS_MAX && job.is_free_for(self.holder, now) {
                    let start = || AbortOnDropHandle::new(tokio::spawn(self.clone().work_on(job.id)));
                    running.entry(job.id).or_insert_with(start);
                }
            }
        }
    }
}
