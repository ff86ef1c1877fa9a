//! What must hold of the rows of jobs.

use crate::keys::{self, RowKind};
use crate::records::JobRecord;
use crate::rows::{ReadRows, RowsError};
use crate::store::jobs::all;

/// Each job has one row, of the kind that its state calls for. Their number is bounded, and an unfinished one has its bucket.
pub(super) fn check(rows: &dyn ReadRows) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    let exists = |row: Vec<u8>| rows.get(&row).map(|value| value.is_some()).map_err(text);
    for (kind, most) in [(RowKind::Job, JobRecord::UNFINISHED_MAX), (RowKind::EndedJob, JobRecord::ENDED_MAX)]
    {
        let jobs = all(rows, kind).map_err(text)?;
        if jobs.len() > most {
            return Err(format!("there are {} rows of kind {kind:?}", jobs.len()));
        }
        for job in jobs {
            let has_ended = job.state.has_ended();
            if (exists(keys::job(job.id))?, exists(keys::ended_job(job.id))?) != (!has_ended, has_ended) {
                return Err(format!("{job:?} is in the wrong row"));
            }
            if let Some(bucket) = job.spec.bucket
                && !has_ended
                && !exists(keys::bucket(bucket))?
            {
                return Err(format!("{job:?} has outlived its bucket"));
            }
        }
    }
    Ok(())
}
