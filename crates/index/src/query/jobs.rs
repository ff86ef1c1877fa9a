//! Queries about jobs.

use super::QuerySpec;
use crate::codec::wire;
use crate::keys::{self, RowKind};
use crate::records::{JobId, JobRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::jobs::all;
use crate::store::load;
use esker_types::FormatLevel;

/// The jobs of a group. Their number is bounded, so there are no pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListJobs {
    /// Whether to include those that are done or cancelled.
    pub with_ended: bool,
}
wire! { ListJobs { with_ended } }

impl QuerySpec for ListJobs {
    const NUMBER: u8 = 110;
    const LEVEL: FormatLevel = FormatLevel::Five;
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
wire! { GetJob { job } }

impl QuerySpec for GetJob {
    const NUMBER: u8 = 111;
    const LEVEL: FormatLevel = FormatLevel::Five;
    type Answer = Option<JobRecord>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        match load(rows, &keys::job(self.job))? {
            None => load(rows, &keys::ended_job(self.job)),
            found => Ok(found),
        }
    }
}
