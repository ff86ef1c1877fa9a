//! Rows of batch jobs.

use super::{RowKey, RowKind};
use crate::records::{BatchId, BatchJob};
use esker_types::Timestamp;

impl RowKey {
    fn batch(self, id: BatchId) -> RowKey {
        self.raw(&id.account.to_be_bytes()).raw(&id.number.to_be_bytes())
    }
}

/// The start of an account's jobs.
pub fn batch_jobs(account: u64) -> Vec<u8> {
    RowKind::BatchJob.key().raw(&account.to_be_bytes()).0
}

/// A job's state.
pub fn batch_job(id: BatchId) -> Vec<u8> {
    RowKind::BatchJob.key().batch(id).0
}

/// A job's definition, which its failed tasks follow.
pub fn batch_definition(id: BatchId) -> Vec<u8> {
    RowKind::BatchDetail.key().batch(id).0
}

/// A failed task.
pub fn batch_failure(id: BatchId, task: u64) -> Vec<u8> {
    RowKind::BatchDetail.key().batch(id).raw(&task.to_be_bytes()).0
}

/// The task of a [`batch_failure`] key.
pub fn split_batch_failure(row: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(row.get(25..)?.try_into().ok()?))
}

/// A job's place in the queue: by when it is due, then by priority, then by age.
pub fn batch_queue(job: &BatchJob) -> Vec<u8> {
    let due = RowKey(batch_queue_from(job.due()));
    due.raw(&(!job.priority).to_be_bytes()).raw(&job.created.0.to_be_bytes()).batch(job.id).0
}

/// Where the jobs start that are due at this time or later.
pub fn batch_queue_from(due: Timestamp) -> Vec<u8> {
    RowKind::BatchQueue.key().raw(&due.0.to_be_bytes()).0
}

/// The tasks of a job that took effect in a further group.
pub fn batch_window(id: BatchId) -> Vec<u8> {
    RowKind::BatchWindow.key().batch(id).0
}
