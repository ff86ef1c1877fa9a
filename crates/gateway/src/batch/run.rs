//! Takes one job from status to status, while renewing its lease.

use super::client::JobClient;
use super::manifest::Manifest;
use super::{BatchRunner, Stop, report, tasks};
use esker_index::command::BatchChange;
use esker_index::records::{BatchDefinition, BatchId, BatchJob, BatchStatus};
use esker_objects::authorize::Creator;
use esker_objects::refusal::s3_error;
use esker_s3::S3Error;
use esker_s3::batch::{JobId, JobSpec};
use std::time::Duration;

const RENEWAL: Duration = Duration::from_millis(BatchJob::LEASE_MILLIS / 4);

impl BatchRunner {
    /// Works on a job until nothing is left to do for now, or something interrupts.
    pub(super) async fn work_on(self, id: BatchId) {
        if self.change(id, BatchChange::Lease(self.holder)).await.is_err() {
            // Another gateway was first.
            return;
        }
        let ended = tokio::select! {
            ended = self.advance(id) => ended,
            lost = self.renew(id) => lost,
        };
        if let Err(error) = ended {
            tracing::debug!(job = %JobId(id.number), %error, "left a batch job");
        }
    }

    async fn change(&self, id: BatchId, change: BatchChange) -> Result<(), S3Error> {
        self.core.change_batch_job(id, change).await.map_err(s3_error)
    }

    async fn renew(&self, id: BatchId) -> Result<(), S3Error> {
        loop {
            tokio::time::sleep(RENEWAL).await;
            self.change(id, BatchChange::Lease(self.holder)).await?;
        }
    }

    async fn advance(&self, id: BatchId) -> Result<(), S3Error> {
        loop {
            let (job, definition) = self.core.batch_job(id).await?;
            if job.due() > self.core.now() {
                let (status, tasks, failed) =
                    (job.status.name(), job.progress.settled(), job.progress.failed);
                tracing::info!(job = %JobId(id.number), status, tasks, failed, "a batch job has stopped");
                return Ok(());
            }
            let change = match (self.step(&job, &definition).await, job.status) {
                (Ok(None), _) => continue,
                (Ok(Some(change)), _) => change,
                (Err(Stop::Failed(why)), BatchStatus::Preparing | BatchStatus::Active) => {
                    BatchChange::Fail(why)
                }
                (Err(Stop::Failed(why)), _) => BatchChange::Finish(Some(why)),
                (Err(Stop::Interrupted(why)), _) => {
                    tracing::info!(job = %JobId(id.number), why, "a batch job was interrupted, and will resume");
                    return Ok(());
                }
            };
            self.change(id, change).await?;
        }
    }

    /// Does the work of the job's status, and returns the change that ends that status. The last task needs none.
    async fn step(&self, job: &BatchJob, definition: &BatchDefinition) -> Result<Option<BatchChange>, Stop> {
        use BatchStatus::*;
        let client = || -> Result<JobClient<'_>, S3Error> {
            let (spec, creator) =
                (JobSpec::from_stored(&definition.document)?, Creator::decode(&definition.creator)?);
            Ok(JobClient { core: &self.core, local: &self.local, id: job.id, spec, creator })
        };
        Ok(Some(match job.status {
            New | Ready => BatchChange::Lease(self.holder),
            Preparing => {
                let client = client()?;
                let total = Manifest::new(&client).count().await?;
                BatchChange::Prepared { total, needs_confirmation: client.spec.needs_confirmation }
            }
            Active => return tasks::run(&client()?, job.progress).await.map(|()| None),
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
