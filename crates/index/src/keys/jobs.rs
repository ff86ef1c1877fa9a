//! Rows of jobs.

use super::RowKind;
use crate::records::JobId;

/// A job that is running or paused.
pub fn job(id: JobId) -> Vec<u8> {
    RowKind::Job.key().raw(&id.0.to_be_bytes()).0
}

/// A job that is done or cancelled.
pub fn ended_job(id: JobId) -> Vec<u8> {
    RowKind::EndedJob.key().raw(&id.0.to_be_bytes()).0
}
