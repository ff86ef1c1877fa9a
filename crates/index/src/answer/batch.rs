//! Batch jobs.

use super::{collect, decode};
use crate::keys;
use crate::query::{BatchAnswer, BatchQuery};
use crate::records::{BatchFailure, BatchId, BatchJob};
use crate::rows::{ReadRows, RowsError};
use crate::store::load;
use esker_types::Timestamp;

pub(super) fn answer<R: ReadRows + ?Sized>(rows: &R, query: &BatchQuery) -> Result<BatchAnswer, RowsError> {
    let job = |id| load::<BatchJob, _>(rows, &keys::batch_job(id));
    Ok(match query {
        BatchQuery::Job(id) => {
            BatchAnswer::Job(job(*id)?.zip(load(rows, &keys::batch_definition(*id))?).map(Box::new))
        }
        BatchQuery::List { from, statuses, limit } => {
            let end = keys::prefix_end(&keys::batch_jobs(from.account));
            BatchAnswer::Jobs(collect(rows, &keys::batch_job(*from), &end, *limit, &mut |row, value| {
                let job: BatchJob = decode(row, value.clone())?;
                Ok(statuses.contains(&job.status).then_some(job))
            })?)
        }
        BatchQuery::Due { now, limit } => {
            let (start, end) = (keys::batch_queue_from(Timestamp(0)), keys::batch_queue_from(*now));
            let ids = collect(rows, &start, &end, *limit, &mut |row, id| decode(row, id.clone()).map(Some))?;
            BatchAnswer::Jobs(ids.into_iter().filter_map(|id| job(id).transpose()).collect::<Result<_, _>>()?)
        }
        BatchQuery::Failures { id, from, limit } => {
            let open = job(*id)?.filter(|job| !job.status.is_final());
            BatchAnswer::Failures(open.map(|_| failures(rows, *id, *from, *limit)).transpose()?)
        }
    })
}

/// Up to `limit` of a job's failed tasks, from task `from` on.
pub(crate) fn failures<R: ReadRows + ?Sized>(
    rows: &R,
    id: BatchId,
    from: u64,
    limit: usize,
) -> Result<Vec<(u64, BatchFailure)>, RowsError> {
    let end = keys::prefix_end(&keys::batch_definition(id));
    collect(rows, &keys::batch_failure(id, from), &end, limit, &mut |row, value| {
        let task = keys::split_batch_failure(row).ok_or_else(|| RowsError::corrupt(row, "malformed key"))?;
        Ok(Some((task, decode(row, value.clone())?)))
    })
}
