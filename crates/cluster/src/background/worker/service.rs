//! The worker as the leader's walk calls it.

use super::{Change, Failure};
use crate::background::task_context::TaskContext;
use crate::stripe::WalkReport;
use async_trait::async_trait;
use esker_index::query::GetErasureStatus;
use esker_index::records::ReportSource;
use esker_rpc::transport::Priority;
use esker_rpc::{StorageError, StripeOutcome, StripePurpose, StripeTask, StripeWorker};
use esker_types::{GroupId, Timestamp};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Serves the calls of other nodes until `stop` is cancelled.
pub(in crate::background) struct WorkerService {
    pub(in crate::background) context: Arc<TaskContext>,
    pub(in crate::background) stop: CancellationToken,
}

#[async_trait]
impl StripeWorker for WorkerService {
    async fn change(&self, tasks: Vec<StripeTask>) -> Result<Vec<StripeOutcome>, StorageError> {
        let outcomes = self.stop.run_until_cancelled(Priority::Background.scope(self.run(tasks))).await;
        outcomes.ok_or_else(|| StorageError::Unavailable("the node is stopping".to_owned()))
    }
}

impl WorkerService {
    async fn run(&self, tasks: Vec<StripeTask>) -> Vec<StripeOutcome> {
        let recodes = tasks.iter().any(|task| task.purpose == StripePurpose::Recode);
        let finished_run_at = if recodes { self.finished_run_at().await } else { Timestamp(u64::MAX) };
        let mut changes: Vec<Change> =
            tasks.into_iter().map(|task| Change::of(task, finished_run_at)).collect();
        if changes.iter().any(|change| !change.in_place().is_empty())
            && let Some(view) = self.context.views.latest()
            && let Ok(targets) = self.context.targets(&view).await
        {
            changes.iter_mut().for_each(|change| change.redirect(&targets));
        }
        let outcomes = self.context.change_stripes(changes).await;
        let outcome = |outcome: Result<(), Failure>| match outcome {
            Ok(()) => StripeOutcome::Done,
            Err(Failure::Superseded) => StripeOutcome::Superseded,
            Err(Failure::Unreadable) => StripeOutcome::Unreadable,
            Err(failure) => StripeOutcome::Failed(failure.to_string()),
        };
        outcomes.into_iter().map(outcome).collect()
    }

    /// The last `erasure run` that the walk has finished. If that is unknown, no run lifts the rate limit.
    async fn finished_run_at(&self) -> Timestamp {
        let Ok(status) = self.context.proposer.ask(GroupId::DIRECTORY, GetErasureStatus).await else {
            return Timestamp(u64::MAX);
        };
        let walk = status.reports.iter().find(|(source, _)| *source == ReportSource::Walk);
        walk.map_or(Timestamp(0), |(_, record)| WalkReport::from_record(record).finished_run_at)
    }
}
