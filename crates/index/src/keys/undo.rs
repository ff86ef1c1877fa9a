//! Rows of undo jobs, and of how buckets keep their history.

use super::{RowKey, RowKind};
use esker_types::BucketId;

/// The start of a bucket's undo jobs.
pub fn undo_jobs(bucket: BucketId) -> Vec<u8> {
    RowKind::UndoJob.of_bucket(bucket)
}

/// An undo job.
pub fn undo_job(bucket: BucketId, job: u64) -> Vec<u8> {
    RowKey(undo_jobs(bucket)).raw(&job.to_be_bytes()).0
}

/// The page of a job's journal that ends with this key. With an empty key, the start of the journal.
pub fn undo_journal(bucket: BucketId, job: u64, last_key: &[u8]) -> Vec<u8> {
    RowKind::UndoJournal.key().bucket(bucket).raw(&job.to_be_bytes()).raw(last_key).0
}

/// The start of the running jobs of all buckets.
pub fn running_undos() -> Vec<u8> {
    RowKind::RunningUndo.key().0
}

/// Marks a job as running, so that gateways find it without reading the others.
pub fn running_undo(bucket: BucketId, job: u64) -> Vec<u8> {
    RowKey(running_undos()).bucket(bucket).raw(&job.to_be_bytes()).0
}

/// Takes the row key of a running job apart.
pub fn split_running_undo(row: &[u8]) -> Option<(BucketId, u64)> {
    let number = |at: usize| row.get(at..at + 8)?.try_into().ok().map(u64::from_be_bytes);
    Some((BucketId(number(2)?), number(10)?))
}

/// How a bucket keeps its history.
pub fn history(bucket: BucketId) -> Vec<u8> {
    RowKind::History.of_bucket(bucket)
}

/// Where a restored bucket's history parts from that of its original.
pub fn restored(bucket: BucketId) -> Vec<u8> {
    RowKind::Restored.of_bucket(bucket)
}
