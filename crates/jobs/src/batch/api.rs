//! Batch jobs in the API for all jobs, with the permissions of ListJobs, DescribeJob and UpdateJobStatus.

use super::KIND;
use crate::job::S3Future;
use crate::request::{Family, Filter, Steer, authorize, no_such_job, split_id, visible};
use esker_client::api::jobs::{Job, JobPage, JobStatus};
use esker_index::command::BatchChange;
use esker_index::query::{GetBatchJob, ListBatchJobs};
use esker_index::records::{BatchId, BatchJob, BatchStatus};
use esker_objects::Objects;
use esker_objects::authorize::Sender;
use esker_objects::refusal::s3_error;
use esker_s3::batch::JobId;
use esker_s3::request::Operation;
use esker_s3::request::operation::{BatchCall, BatchJobs};
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use std::sync::Arc;

/// Most unfinished jobs in a list, and most ended ones. ListJobs pages through all.
const LISTED_MAX: usize = 1_000;

/// The id of a job in the sender's own account, if the sender may make this call.
async fn own(
    objects: &Objects,
    sender: &Sender<'_>,
    job: JobId,
    call: BatchCall,
) -> Result<Option<BatchId>, S3Error> {
    let account = sender.caller.principal.account().map(|account| account.id.to_string()).unwrap_or_default();
    let id = account.parse().ok().map(|account| BatchId { account, number: job.0 });
    authorize(sender, Operation::BatchJobs(BatchJobs { account, call })).await?;
    Ok(id.filter(|_| objects.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Four))
}

#[derive(Clone)]
pub(crate) struct BatchFamily(pub(crate) Arc<Objects>);

impl Family for BatchFamily {
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage> {
        Box::pin(async move {
            let objects = &*self.0;
            if filter.bucket.is_some() {
                return Ok(JobPage::default());
            }
            let call = BatchCall::List { statuses: Vec::new(), from: JobId(0), limit: LISTED_MAX };
            let Some(from) = visible(own(objects, sender, JobId(0), call).await)?.flatten() else {
                return Ok(JobPage::default());
            };
            let (ended, unfinished) =
                BatchStatus::ALL.map(|(status, _)| status).into_iter().partition(|status| status.is_final());
            let mut jobs = Vec::new();
            for statuses in [Some(unfinished), filter.with_ended.then_some(ended)].into_iter().flatten() {
                let query = ListBatchJobs { from, statuses, limit: LISTED_MAX };
                jobs.extend(objects.metadata.ask(GroupId::DIRECTORY, query).await?.iter().map(summary));
            }
            Ok(JobPage { jobs, next: None })
        })
    }

    fn show<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str) -> S3Future<'a, Option<Job>> {
        Box::pin(async move {
            let (objects, name) = (&*self.0, split_id(id).1);
            let Some(job) = JobId::parse(name) else { return Ok(None) };
            let Some(id) = own(objects, sender, job, BatchCall::Describe(job)).await? else {
                return Ok(None);
            };
            Ok(objects.metadata.ask(GroupId::DIRECTORY, GetBatchJob { id }).await?.map(|found| {
                let summary = summary(&found.0);
                Job {
                    reason: found.0.failures.first().map(|why| why.message.clone()).or(summary.reason),
                    ..summary
                }
            }))
        })
    }

    fn steer<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            let (objects, name) = (&*self.0, split_id(id).1);
            let job = JobId::parse(name).ok_or_else(no_such_job)?;
            let (call, change) = match steer {
                Steer::Resume => {
                    (BatchCall::Confirm(job, String::new()), BatchChange::Confirm(String::new()))
                }
                Steer::Cancel => (BatchCall::Cancel(job, String::new()), BatchChange::Cancel(String::new())),
                Steer::Pause => {
                    return Err(S3Error::message(
                        ErrorCode::InvalidRequest,
                        "A batch job can't be paused, only cancelled.",
                    ));
                }
            };
            let id = own(objects, sender, job, call).await?.ok_or_else(no_such_job)?;
            objects.change_batch_job(id, change).await.map_err(s3_error)
        })
    }
}

/// No more than ListJobs shows.
fn summary(job: &BatchJob) -> Job {
    use BatchStatus::*;
    let (state, actions): (_, &[&str]) = match job.status {
        New | Preparing | Ready | Active => (JobStatus::Running, &["cancel"]),
        Completing | Cancelling | Failing => (JobStatus::Running, &[]),
        Suspended => (JobStatus::Paused, &["resume", "cancel"]),
        Complete => (JobStatus::Done, &[]),
        Cancelled => (JobStatus::Cancelled, &[]),
        Failed => (JobStatus::Failed, &[]),
    };
    let progress = job.progress;
    let parameters = [("operation", &job.operation), ("description", &job.description)];
    let parameters = parameters.into_iter().filter(|(_, value)| !value.is_empty());
    Job {
        id: format!("{KIND}:{}", JobId(job.id.number)),
        kind: KIND.to_owned(),
        state,
        reason: (job.status == Suspended).then(|| "It awaits confirmation; resume it to confirm.".to_owned()),
        parameters: parameters.map(|(name, value)| (name.to_owned(), value.clone())).collect(),
        created: Some(format_iso8601(job.created)),
        changed: progress.settled() - progress.failed,
        failed: progress.failed,
        remaining: (progress.total > 0 && !state.has_ended()).then(|| progress.total - progress.settled()),
        actions: actions.iter().map(|action| (*action).to_owned()).collect(),
        ..Job::default()
    }
}
