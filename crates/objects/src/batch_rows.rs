//! Reads and changes the rows of batch jobs.

use crate::handle::Objects;
use crate::metadata::ProposeError;
use esker_index::command::{BatchChange, ChangeBatchJob};
use esker_index::query::GetBatchJob;
use esker_index::records::{BatchDefinition, BatchId, BatchJob};
use esker_s3::{ErrorCode, S3Error};
use esker_types::GroupId;

impl Objects {
    /// A batch job, or `JobNotFound`.
    pub async fn batch_job(&self, id: BatchId) -> Result<(BatchJob, BatchDefinition), S3Error> {
        Ok(*self.metadata.ask(GroupId::DIRECTORY, GetBatchJob { id }).await?.ok_or(ErrorCode::JobNotFound)?)
    }

    /// Commits a change of a batch job.
    pub async fn change_batch_job(&self, id: BatchId, change: BatchChange) -> Result<(), ProposeError> {
        self.metadata.propose(GroupId::DIRECTORY, ChangeBatchJob { id, change }.into(), None).await.map(drop)
    }
}
