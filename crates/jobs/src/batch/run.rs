//! Takes a job from status to status.

use super::client::JobClient;
use super::manifest::Manifest;
use super::{Batch, KIND, Stop, report, tasks};
use crate::job::{Found, SharedKind, Step, StepError};
use esker_index::command::BatchChange;
use esker_index::query::ListDueBatchJobs;
use esker_index::records::{BatchDefinition, BatchId, BatchJob, BatchStatus};
use esker_objects::authorize::Creator;
use esker_objects::refusal::s3_error;
use esker_s3::batch::{JobId, JobSpec};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId, Timestamp};
use futures::future::BoxFuture;
use std::time::Duration;

/// How far down the queue a gateway looks for a job that nobody holds.
const QUEUE_PAGE: usize = 256;

/// A job that this node has leased.
pub(crate) struct Work {
    id: BatchId,
    /// Where the next tasks are read, while the job is active.
    manifest: Option<Manifest>,
}

impl SharedKind for Batch {
    type Id = BatchId;
    type Job = Work;
    const CONCURRENCY: usize = 4;
    // A job is found only once its lease has run out. Released gateways go by the lease, too.
    const TAKEOVER: Duration = Duration::ZERO;
    const IS_PACED: bool = true;

    fn find(&self, group: GroupId) -> BoxFuture<'_, Vec<Found<BatchId>>> {
        Box::pin(async move {
            let now = self.objects.now();
            if self.objects.metadata.level(group) < FormatLevel::Four {
                return Vec::new();
            }
            let due = self.objects.metadata.ask(group, ListDueBatchJobs { now, limit: QUEUE_PAGE }).await;
            let mut due = due.unwrap_or_default();
            // After an unconfirmed jump of the clock, each poll would lease jobs that the index refuses to expire.
            if due.iter().any(|job| job.due() > Timestamp(0)) {
                let expiry_time = self.objects.metadata.expiry_time(group).await.unwrap_or_default();
                due.retain(|job| job.due() <= expiry_time);
            }
            let free = due.into_iter().filter(|job| job.is_free_for(self.holder, now));
            let name = |id: BatchId| format!("{KIND}:{}", JobId(id.number));
            free.map(|job| Found {
                id: job.id,
                kind: KIND,
                name: name(job.id),
                group,
                heartbeat: 0,
                is_vacant: true,
            })
            .collect()
        })
    }

    fn claim<'a>(&'a self, found: &'a Found<BatchId>) -> BoxFuture<'a, Result<Work, StepError>> {
        Box::pin(async move {
            self.renew(found).await?;
            Ok(Work { id: found.id, manifest: None })
        })
    }

    fn renew<'a>(&'a self, found: &'a Found<BatchId>) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move { self.change(found.id, BatchChange::Lease(self.holder)).await })
    }

    fn step<'a>(&'a self, work: &'a mut Work) -> BoxFuture<'a, Result<Step, StepError>> {
        Box::pin(async move {
            let (job, definition) = self.objects.batch_job(work.id).await.map_err(step_error)?;
            if job.due() > self.objects.now() {
                let (status, tasks, failed) =
                    (job.status.name(), job.progress.settled(), job.progress.failed);
                tracing::info!(job = %JobId(job.id.number), status, tasks, failed, "a batch job has stopped");
                return Ok(Step::Finished);
            }
            let change = match (self.advance(work, &job, &definition).await, job.status) {
                (Ok(Progress::Tasks(commands)), _) => return Ok(Step::More { commands }),
                (Ok(Progress::Status(change)), _) => change,
                (Err(Stop::Failed(why)), BatchStatus::Preparing | BatchStatus::Active) => {
                    BatchChange::Fail(why)
                }
                (Err(Stop::Failed(why)), _) => BatchChange::Finish(Some(why)),
                (Err(Stop::Interrupted(error)), _) => return Err(error),
            };
            self.change(job.id, change).await?;
            Ok(Step::More { commands: 1 })
        })
    }
}

/// What a step did.
enum Progress {
    /// It settled so many tasks. The last one changes the status itself.
    Tasks(u64),
    /// It did the work of a status, which this change ends.
    Status(BatchChange),
}

/// A refusal means that the job has changed, or that another gateway holds it. A batch job has no paused state.
pub(super) fn step_error(error: S3Error) -> StepError {
    match error.code {
        ErrorCode::JobStatus | ErrorCode::JobNotFound => StepError::Superseded,
        _ => StepError::Transient(error.message.into_owned()),
    }
}

impl Batch {
    async fn change(&self, id: BatchId, change: BatchChange) -> Result<(), StepError> {
        self.objects.change_batch_job(id, change).await.map_err(s3_error).map_err(step_error)
    }

    async fn advance(
        &self,
        work: &mut Work,
        job: &BatchJob,
        definition: &BatchDefinition,
    ) -> Result<Progress, Stop> {
        use BatchStatus::*;
        let client = || -> Result<JobClient<'_>, S3Error> {
            let (spec, creator) =
                (JobSpec::from_stored(&definition.document)?, Creator::decode(&definition.creator)?);
            Ok(JobClient { objects: &self.objects, local: &self.local, id: job.id, spec, creator })
        };
        Ok(Progress::Status(match job.status {
            New | Ready => BatchChange::Lease(self.holder),
            Preparing => {
                let client = client()?;
                let allowed = report::check_access(&client).await;
                allowed
                    .map_err(|stop| stop.context("No task was run, because the report can't be written"))?;
                let total = Manifest::new(&client).count(&client).await?;
                BatchChange::Prepared { total, needs_confirmation: client.spec.needs_confirmation }
            }
            Active => {
                let client = client()?;
                let manifest = match &mut work.manifest {
                    Some(manifest) => manifest,
                    none => none.insert(Manifest::for_tasks(&client).await?),
                };
                return tasks::run_window(&client, manifest, job.progress).await.map(Progress::Tasks);
            }
            Completing | Cancelling | Failing => {
                report::write(&client()?, job)
                    .await
                    .map_err(|stop| stop.context("The report could not be written"))?;
                BatchChange::Finish(None)
            }
            Suspended | Complete | Cancelled | Failed => BatchChange::Expire,
        }))
    }
}
