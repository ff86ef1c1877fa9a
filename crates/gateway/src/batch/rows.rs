//! Reads and changes the rows of batch jobs.

use crate::core::Core;
use esker_index::command::{BatchChange, ChangeBatchJob};
use esker_index::query::{Answer, BatchAnswer, BatchQuery, Query};
use esker_index::records::{BatchDefinition, BatchFailure, BatchId, BatchJob};
use esker_objects::metadata::{ProposeError, unexpected};
use esker_s3::{ErrorCode, S3Error};
use esker_types::GroupId;

impl Core {
    pub(crate) async fn batch_job(&self, id: BatchId) -> Result<(BatchJob, BatchDefinition), S3Error> {
        match self.ask_batch(BatchQuery::Job(id)).await? {
            Answer::Batch(BatchAnswer::Job(found)) => Ok(*found.ok_or(ErrorCode::JobNotFound)?),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) async fn batch_jobs(&self, query: BatchQuery) -> Result<Vec<BatchJob>, S3Error> {
        match self.ask_batch(query).await? {
            Answer::Batch(BatchAnswer::Jobs(jobs)) => Ok(jobs),
            other => Err(unexpected(&other)),
        }
    }

    /// Fails once the job has ended, so that a gateway that lost its lease unawares can't report failed tasks as succeeded.
    pub(super) async fn batch_failures(
        &self,
        id: BatchId,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, BatchFailure)>, S3Error> {
        match self.ask_batch(BatchQuery::Failures { id, from, limit }).await? {
            Answer::Batch(BatchAnswer::Failures(found)) => Ok(found.ok_or(ErrorCode::JobStatus)?),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) async fn change_batch_job(
        &self,
        id: BatchId,
        change: BatchChange,
    ) -> Result<(), ProposeError> {
        self.metadata.propose(GroupId::DIRECTORY, ChangeBatchJob { id, change }.into(), None).await.map(drop)
    }

    async fn ask_batch(&self, query: BatchQuery) -> Result<Answer, S3Error> {
        self.metadata.query(GroupId::DIRECTORY, Query::Batch(query)).await
    }
}
