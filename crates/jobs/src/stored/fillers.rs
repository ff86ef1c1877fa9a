//! Only one job at a time works on an imported bucket: the newest.
//!
//! Otherwise a job with an older list of the source could undo another's work, or a bucket could be opened while it is emptied.
//! Each such job cancels the older ones before it acts, and their guards then refuse whatever they still propose.

use super::{Parameters, Stored, StoredJobs};
use esker_client::api::import::{COPY, FINISH, VERIFY};
use esker_index::command::ChangeJob;
use esker_index::query::ListJobs;
use esker_index::records::{JobId, JobRecord, JobSpec, JobState};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, GroupId};

/// The parameter of an `empty` job that was started in a filling bucket.
pub(super) const FILLING: &str = "filling";

/// Whether a job is one of those that exclude one another.
pub(super) fn is_filler(spec: &JobSpec) -> bool {
    let is_emptying =
        || serde_json::from_str::<Parameters>(&spec.parameters).is_ok_and(|it| it.contains_key(FILLING));
    [COPY, VERIFY, FINISH].contains(&spec.kind.as_str()) || is_emptying()
}

impl StoredJobs {
    /// Cancels the jobs that a new one replaces, which also frees their places.
    pub(super) async fn cancel_fillers(
        &self,
        group: GroupId,
        bucket: Option<BucketId>,
    ) -> Result<(), S3Error> {
        for job in self.fillers(group, bucket).await? {
            self.cancel(group, job.id).await?;
        }
        Ok(())
    }

    /// Cancels all but the newest of the bucket's jobs, since two gateways may have started one at the same moment.
    ///
    /// # Errors
    /// `OperationAborted` if `job` is not the newest.
    pub(super) async fn become_sole_filler(&self, job: &Stored) -> Result<(), S3Error> {
        let mut jobs = self.fillers(job.group, job.record.spec.bucket).await?;
        jobs.sort_by_key(|job| (job.created, job.id));
        let newest = jobs.pop().map(|newest| newest.id);
        for older in jobs {
            self.cancel(job.group, older.id).await?;
        }
        if newest == Some(job.record.id) { Ok(()) } else { Err(ErrorCode::OperationAborted.into()) }
    }

    async fn fillers(&self, group: GroupId, bucket: Option<BucketId>) -> Result<Vec<JobRecord>, S3Error> {
        let mut jobs = self.objects.metadata.ask(group, ListJobs { with_ended: false }).await?;
        jobs.retain(|job| job.spec.bucket == bucket && is_filler(&job.spec));
        Ok(jobs)
    }

    /// It is no error if the job has ended meanwhile.
    async fn cancel(&self, group: GroupId, job: JobId) -> Result<(), S3Error> {
        let cancel = ChangeJob::State { job, revision: None, state: JobState::Cancelled, creator: None };
        match self.commit(group, cancel.into()).await {
            Err(error) if error.code != ErrorCode::OperationAborted => Err(error),
            _ => Ok(()),
        }
    }
}
