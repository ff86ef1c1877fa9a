//! Queries about jobs.

use super::spec::{QuerySpec, query};
use crate::keys::{self, RowKind};
use crate::records::{JobId, JobRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::jobs::all;
use crate::store::load;

/// The jobs of a group. Their number is bounded, so there are no pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListJobs {
    /// Whether to include those that are done or cancelled.
    pub with_ended: bool,
}
query! { ListJobs { with_ended } = 110, level: Five }

impl QuerySpec for ListJobs {
    type Answer = Vec<JobRecord>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let mut jobs = all(rows, RowKind::Job)?;
        if self.with_ended {
            jobs.extend(all(rows, RowKind::EndedJob)?);
        }
        Ok(jobs)
    }
}

/// One job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetJob {
    /// Its id.
    pub job: JobId,
}
query! { GetJob { job } = 111, level: Five }

impl QuerySpec for GetJob {
    type Answer = Option<JobRecord>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        match load(rows, &keys::job(self.job))? {
            None => load(rows, &keys::ended_job(self.job)),
            found => Ok(found),
        }
    }
}
