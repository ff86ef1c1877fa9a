//! The job runner: it decides when and where jobs take their steps, so that no kind needs a scheduler of its own.

mod leader;
mod monitor;
mod pacer;
mod shared;

pub use pacer::Pacer;

use crate::job::{LeaderJob, SharedKind};
use esker_cluster::ViewHandle;
use esker_rpc::Proposer;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Jobs while they run.
#[derive(Debug)]
pub struct Jobs {
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl Jobs {
    /// A runner without jobs, which ends when `stop` is cancelled.
    pub fn new(stop: &CancellationToken) -> Jobs {
        let tasks = TaskTracker::new();
        // A closed tracker still takes tasks, and can be waited for.
        tasks.close();
        Jobs { tasks, stop: stop.clone() }
    }

    /// Runs a job in this process whenever it leads the job's group.
    pub(crate) fn lead(&self, job: Box<dyn LeaderJob>, proposer: Proposer, views: ViewHandle) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(leader::run(job, proposer, views)));
    }

    /// Runs this process's share of the jobs of a kind.
    pub(crate) fn share(&self, kind: impl SharedKind, pacer: Pacer) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(shared::run(kind, pacer)));
    }

    /// Waits until all jobs have stopped.
    pub async fn stopped(&self) {
        self.tasks.wait().await;
    }
}
