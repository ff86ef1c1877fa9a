//! Batch jobs (group 0).

use super::spec::{BATCH, QuerySpec, query};
use crate::keys;
use crate::records::{BatchDefinition, BatchFailure, BatchId, BatchJob, BatchStatus};
use crate::rows::{ReadRows, RowsError};
use crate::store::jobs::batch_failures;
use crate::store::load;
use crate::store::scan::{collect, decode};
use esker_types::Timestamp;

/// One job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBatchJob {
    /// The job.
    pub id: BatchId,
}
query! { GetBatchJob { [1] id } = BATCH, level: Four }

impl QuerySpec for GetBatchJob {
    const ANSWER_TAG: &'static [u8] = &[BATCH, 1];
    type Answer = Option<Box<(BatchJob, BatchDefinition)>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        Ok(job(rows, self.id)?.zip(load(rows, &keys::batch_definition(self.id))?).map(Box::new))
    }
}

/// An account's jobs in order of their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListBatchJobs {
    /// The account, and the lowest number.
    pub from: BatchId,
    /// Only jobs with one of these.
    pub statuses: Vec<BatchStatus>,
    /// Most jobs.
    pub limit: usize,
}
query! { ListBatchJobs { [2] from, limit, statuses } = BATCH, level: Four }

impl ListBatchJobs {
    /// An account's jobs that have not ended.
    pub fn unfinished(account: u64, limit: usize) -> ListBatchJobs {
        let statuses = BatchStatus::ALL.iter().map(|(status, _)| *status).filter(|status| !status.is_final());
        ListBatchJobs { from: BatchId { account, number: 0 }, statuses: statuses.collect(), limit }
    }
}

impl QuerySpec for ListBatchJobs {
    const ANSWER_TAG: &'static [u8] = &[BATCH, 2];
    type Answer = Vec<BatchJob>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let end = keys::prefix_end(&keys::batch_jobs(self.from.account));
        collect(rows, &keys::batch_job(self.from), &end, self.limit, &mut |row, value| {
            let job: BatchJob = decode(row, value.clone())?;
            Ok(self.statuses.contains(&job.status).then_some(job))
        })
    }
}

/// The jobs that need a gateway, most urgent first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListDueBatchJobs {
    /// The asker's time.
    pub now: Timestamp,
    /// Most jobs.
    pub limit: usize,
}
query! { ListDueBatchJobs { [3] now, limit } = BATCH, level: Four }

impl QuerySpec for ListDueBatchJobs {
    const ANSWER_TAG: &'static [u8] = &[BATCH, 2];
    type Answer = Vec<BatchJob>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let (start, end) = (keys::batch_queue_from(Timestamp(0)), keys::batch_queue_from(self.now));
        let ids = collect(rows, &start, &end, self.limit, &mut |row, id| decode(row, id.clone()).map(Some))?;
        ids.into_iter().filter_map(|id| job(rows, id).transpose()).collect()
    }
}

/// A job's failed tasks in order of their numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListBatchFailures {
    /// The job.
    pub id: BatchId,
    /// The lowest task.
    pub from: u64,
    /// Most tasks.
    pub limit: usize,
}
query! { ListBatchFailures { [4] id, from, limit } = BATCH, level: Four }

impl QuerySpec for ListBatchFailures {
    const ANSWER_TAG: &'static [u8] = &[BATCH, 3];
    /// None once the job has ended, since their rows are then removed.
    type Answer = Option<Vec<(u64, BatchFailure)>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let open = job(rows, self.id)?.filter(|job| !job.status.is_final());
        open.map(|_| batch_failures(rows, self.id, self.from, self.limit)).transpose()
    }
}

fn job(rows: &dyn ReadRows, id: BatchId) -> Result<Option<BatchJob>, RowsError> {
    load(rows, &keys::batch_job(id))
}
