//! The job runner: it decides when and where jobs take their steps, so that no kind needs a scheduler of its own.

mod leader;
mod monitor;
mod pacer;
mod search;
mod shared;

pub(crate) use pacer::paced;

use crate::job::{LeaderJobs, SharedKind};
use esker_cluster::{ViewHandle, WakeUp};
use esker_env::Load;
use esker_rpc::Proposer;
use esker_types::GroupId;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// How often the process checks whether it has begun to lead a further group.
const LEAD_POLL: Duration = Duration::from_secs(1);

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

    /// Runs jobs in this process whenever it leads their group.
    pub(crate) fn lead(
        &self,
        LeaderJobs { group, jobs }: LeaderJobs,
        proposer: &Proposer,
        views: &ViewHandle,
    ) {
        for (kind, job) in jobs {
            let run = leader::run(kind, group, job, proposer.clone(), views.clone());
            self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(run));
        }
    }

    /// Runs the jobs of each further group, from when this process first leads it.
    pub(crate) fn lead_further(
        &self,
        jobs_of: impl Fn(GroupId) -> LeaderJobs + Send + 'static,
        proposer: Proposer,
        views: ViewHandle,
    ) {
        let runner = Jobs { tasks: self.tasks.clone(), stop: self.stop.clone() };
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(async move {
            let (mut wake_up, mut started) = (WakeUp::new(&views), BTreeSet::from([GroupId::DIRECTORY]));
            loop {
                let open = wake_up.view().map(|view| view.raft_groups().open()).unwrap_or_default();
                for &group in open.iter().filter(|group| proposer.leads(**group) && started.insert(**group)) {
                    runner.lead(jobs_of(group), &proposer, &views);
                }
                if open.len() > started.len() {
                    wake_up.changed_within(LEAD_POLL).await;
                } else {
                    wake_up.changed().await;
                }
            }
        }));
    }

    /// Runs this process's share of the jobs of a kind.
    pub(crate) fn share(&self, kind: impl SharedKind, load: Load) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(shared::run(kind, load)));
    }

    /// Waits until all jobs have stopped.
    pub async fn stopped(&self) {
        self.tasks.wait().await;
    }
}
