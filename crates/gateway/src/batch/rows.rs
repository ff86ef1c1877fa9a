//! Reads and changes the rows of batch jobs.

use crate::core::Core;
use esker_index::command::{BatchChange, ChangeBatchJob};
use esker_index::query::{GetBatchJob, ListBatchFailures};
use esker_index::records::{BatchDefinition, BatchFailure, BatchId, BatchJob};
use esker_objects::metadata::ProposeError;
use esker_s3::{ErrorCode, S3Error};
use esker_types::GroupId;

impl Core {
    pub(crate) async fn batch_job(&self, id: BatchId) -> Result<(BatchJob, BatchDefinition), S3Error> {
        Ok(*self.metadata.ask(GroupId::DIRECTORY, GetBatchJob { id }).await?.ok_or(ErrorCode::JobNotFound)?)
    }

    /// Fails once the job has ended, so that a gateway that lost its lease unawares can't report failed tasks as succeeded.
    pub(super) async fn batch_failures(
        &self,
        id: BatchId,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, BatchFailure)>, S3Error> {
        let failures = self.metadata.ask(GroupId::DIRECTORY, ListBatchFailures { id, from, limit }).await?;
        Ok(failures.ok_or(ErrorCode::JobStatus)?)
    }

    pub(crate) async fn change_batch_job(
        &self,
        id: BatchId,
        change: BatchChange,
    ) -> Result<(), ProposeError> {
        self.metadata.propose(GroupId::DIRECTORY, ChangeBatchJob { id, change }.into(), None).await.map(drop)
    }
}
