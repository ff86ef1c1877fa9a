//! Queries about batch jobs, and their answers.

use crate::codec::{Malformed, Reader, Writer};
use crate::records::{BatchDefinition, BatchFailure, BatchId, BatchJob, BatchStatus, Record as _};
use esker_types::Timestamp;

/// A query about batch jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchQuery {
    /// One job. Answered by [`BatchAnswer::Job`].
    Job(BatchId),
    /// An account's jobs in order of their ids. Answered by [`BatchAnswer::Jobs`].
    List {
        /// The account, and the lowest number.
        from: BatchId,
        /// Only jobs with one of these.
        statuses: Vec<BatchStatus>,
        /// Most jobs.
        limit: usize,
    },
    /// The jobs that need a gateway, most urgent first. Answered by [`BatchAnswer::Jobs`].
    Due {
        /// The asker's time.
        now: Timestamp,
        /// Most jobs.
        limit: usize,
    },
    /// A job's failed tasks in order. Answered by [`BatchAnswer::Failures`].
    Failures {
        /// The job.
        id: BatchId,
        /// The lowest task.
        from: u64,
        /// Most tasks.
        limit: usize,
    },
}

/// The answer to a [`BatchQuery`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchAnswer {
    /// The job, if it exists.
    Job(Option<Box<(BatchJob, BatchDefinition)>>),
    /// Jobs.
    Jobs(Vec<BatchJob>),
    /// Failed tasks by number; none once the job has ended, since their rows are then removed.
    Failures(Option<Vec<(u64, BatchFailure)>>),
}

impl BatchQuery {
    pub(super) fn write<'w>(&self, w: &'w mut Writer) -> &'w mut Writer {
        match self {
            BatchQuery::Job(id) => id.write(w.u8(1)),
            BatchQuery::List { from, statuses, limit } => {
                from.write(w.u8(2));
                w.count(*limit).list(statuses, |w, status| {
                    w.u8(*status as u8);
                });
            }
            BatchQuery::Due { now, limit } => {
                w.u8(3).time(*now).count(*limit);
            }
            BatchQuery::Failures { id, from, limit } => {
                id.write(w.u8(4));
                w.u64(*from).count(*limit);
            }
        }
        w
    }

    pub(super) fn read(r: &mut Reader) -> Result<BatchQuery, Malformed> {
        Ok(match r.u8()? {
            1 => BatchQuery::Job(BatchId::read(r)?),
            2 => BatchQuery::List {
                from: BatchId::read(r)?,
                limit: r.count()?,
                statuses: r.list(BatchStatus::read)?,
            },
            3 => BatchQuery::Due { now: r.time()?, limit: r.count()? },
            4 => BatchQuery::Failures { id: BatchId::read(r)?, from: r.u64()?, limit: r.count()? },
            _ => return Err(r.malformed()),
        })
    }
}

impl BatchAnswer {
    pub(super) fn write<'w>(&self, w: &'w mut Writer) -> &'w mut Writer {
        match self {
            BatchAnswer::Job(found) => w.u8(1).option(found.as_deref(), |w, (job, definition)| {
                job.write(w);
                definition.write(w);
            }),
            BatchAnswer::Jobs(jobs) => w.u8(2).list(jobs, |w, job| job.write(w)),
            BatchAnswer::Failures(failures) => w.u8(3).option(failures.as_deref(), |w, failures| {
                w.list(failures, |w, (task, failure)| failure.write(w.u64(*task)));
            }),
        }
    }

    pub(super) fn read(r: &mut Reader) -> Result<BatchAnswer, Malformed> {
        Ok(match r.u8()? {
            1 => {
                BatchAnswer::Job(r.option(|r| Ok(Box::new((BatchJob::read(r)?, BatchDefinition::read(r)?))))?)
            }
            2 => BatchAnswer::Jobs(r.list(BatchJob::read)?),
            3 => BatchAnswer::Failures(r.option(|r| r.list(|r| Ok((r.u64()?, BatchFailure::read(r)?))))?),
            _ => return Err(r.malformed()),
        })
    }
}
