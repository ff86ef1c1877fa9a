//! CreateJob, DescribeJob, ListJobs, UpdateJobStatus, UpdateJobPriority and the tags of jobs. The crate `jobs` runs them.

use super::OpContext;
use crate::reply::{Reply, xml};
use bytes::Bytes;
use esker_access::Principal;
use esker_index::command::{BatchChange, CreateBatchJob};
use esker_index::outcome::Refusal;
use esker_index::query::{GetBatchJob, ListBatchJobs};
use esker_index::records::{BatchDefinition, BatchId, BatchJob, BatchStatus};
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::batch::{JobId, JobSpec, NAMESPACE, job_tags};
use esker_s3::request::operation::{BatchCall, BatchJobs};
use esker_s3::times::format_iso8601;
use esker_s3::xml::Writer;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};

/// Most unfinished jobs of an account. Concurrent requests may exceed it slightly, since the commit does not check it.
const UNFINISHED_MAX: usize = 1_000;

pub(super) async fn run(cx: OpContext<'_>, input: BatchJobs, document: &[u8]) -> Result<Reply, S3Error> {
    let is_own = cx.allowed.account().is_some_and(|own| own.id.to_string() == input.account);
    let account = input.account.parse().ok().filter(|_| is_own);
    let account =
        account.ok_or(S3Error::message(ErrorCode::AccessDenied, "The account is not the sender's own"))?;
    cx.core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Four)?;
    let id = |job: JobId| BatchId { account, number: job.0 };
    match input.call {
        BatchCall::Create => create(cx, account, document).await,
        BatchCall::List { statuses, from, limit } => list(cx, id(from), &statuses, limit).await,
        BatchCall::Describe(job) => describe(cx, id(job)).await,
        BatchCall::Confirm(job, reason) => set_status(cx, id(job), BatchChange::Confirm(reason)).await,
        BatchCall::Cancel(job, reason) => set_status(cx, id(job), BatchChange::Cancel(reason)).await,
        BatchCall::Prioritize(job, priority) => {
            change(cx, id(job), BatchChange::Priority(priority)).await?;
            Ok(result("UpdateJobPriorityResult", |w| {
                w.plain("JobId", job);
                w.plain("Priority", priority);
            }))
        }
        BatchCall::GetTags(job) => {
            let (_, definition) = cx.core.batch_job(id(job)).await?;
            Ok(result("GetJobTaggingResult", |w| {
                members(w, "Tags", &definition.tags, |w, (key, value)| {
                    w.text("Key", key);
                    w.text("Value", value);
                });
            }))
        }
        BatchCall::PutTags(job) => {
            let tags = job_tags(document)?;
            change(cx, id(job), BatchChange::Tags(tags.tags().to_vec())).await?;
            Ok(result("PutJobTaggingResult", |_| {}))
        }
        BatchCall::DeleteTags(job) => {
            change(cx, id(job), BatchChange::Tags(Vec::new())).await?;
            Ok(result("DeleteJobTaggingResult", |_| {}))
        }
    }
}

async fn create(cx: OpContext<'_>, account: u64, document: &[u8]) -> Result<Reply, S3Error> {
    let spec = JobSpec::parse(document)?;
    if let Some((bucket, id)) = &spec.manifest.version {
        cx.core.check_version_id(bucket, id).await?;
    }
    if spec.task.storage_class.unless_standard().is_some() {
        cx.core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
    }
    // Otherwise a misspelt name would show only after all the work is done.
    if let Some(report) = &spec.report
        && cx.core.owner_of_name(&report.bucket).await?.is_none()
    {
        let message = format!("The report's bucket {} does not exist.", report.bucket);
        return Err(S3Error::message(ErrorCode::BadJobRequest, message));
    }
    let job = JobId::of_token(account, &spec.token);
    let id = BatchId { account, number: job.0 };
    check_limit(cx, id).await?;
    let command = CreateBatchJob {
        id,
        operation: spec.task.name,
        description: spec.description,
        priority: spec.priority,
        definition: BatchDefinition {
            document: Bytes::copy_from_slice(document),
            creator: cx.allowed.creator()?.encode(),
            tags: spec.tags.tags().to_vec(),
        },
    };
    cx.core.metadata.propose(GroupId::DIRECTORY, command.into(), None).await.map_err(s3_error)?;
    Ok(result("CreateJobResult", |w| w.plain("JobId", job)))
}

/// Refuses a job that would be one too many. A retried request for an existing job passes.
async fn check_limit(cx: OpContext<'_>, id: BatchId) -> Result<(), S3Error> {
    // Otherwise one user could keep the account's owner from starting a restore.
    if matches!(cx.allowed.principal(), Principal::Root(_)) {
        return Ok(());
    }
    let unfinished = ListBatchJobs::unfinished(id.account, UNFINISHED_MAX);
    if cx.core.metadata.ask(GroupId::DIRECTORY, unfinished).await?.len() < UNFINISHED_MAX
        || cx.core.metadata.ask(GroupId::DIRECTORY, GetBatchJob { id }).await?.is_some()
    {
        return Ok(());
    }
    let message = format!(
        "The account has {UNFINISHED_MAX} unfinished batch jobs, which is the limit. Wait until some have ended, or cancel \
         some: see esker batch list and esker batch cancel."
    );
    Err(S3Error::message(ErrorCode::BadJobRequest, message))
}

async fn list(cx: OpContext<'_>, from: BatchId, names: &[String], limit: usize) -> Result<Reply, S3Error> {
    let mut statuses = Vec::new();
    for name in names {
        match BatchStatus::ALL.iter().find(|(_, known)| *known == name.as_str()) {
            Some((status, _)) => statuses.push(*status),
            // S3 has these, too, but no job here is ever paused.
            None if matches!(name.as_str(), "Paused" | "Pausing") => {}
            None => {
                return Err(S3Error::message(
                    ErrorCode::BadJobRequest,
                    format!("{name} is not a job status."),
                ));
            }
        }
    }
    if names.is_empty() {
        statuses.extend(BatchStatus::ALL.map(|(status, _)| status));
    }
    let jobs =
        cx.core.metadata.ask(GroupId::DIRECTORY, ListBatchJobs { from, statuses, limit: limit + 1 }).await?;
    Ok(result("ListJobsResult", |w| {
        if let Some(next) = jobs.get(limit) {
            w.plain("NextToken", JobId(next.id.number));
        }
        members(w, "Jobs", &jobs[..limit.min(jobs.len())], |w, job| {
            write_summary(w, job);
            w.text("Operation", &job.operation);
        });
    }))
}

async fn describe(cx: OpContext<'_>, id: BatchId) -> Result<Reply, S3Error> {
    let (job, definition) = cx.core.batch_job(id).await?;
    let spec = JobSpec::from_stored(&definition.document)?;
    let arn = format!("arn:aws:s3:{}:{:012}:job/{}", cx.core.settings.region, id.account, JobId(id.number));
    Ok(result("DescribeJobResult", |w| {
        w.element("Job", |w| {
            write_summary(w, &job);
            w.text("JobArn", arn);
            spec.describe(w);
            unless_empty(w, "StatusUpdateReason", &job.reason);
            members(w, "FailureReasons", &job.failures, |w, failure| {
                w.text("FailureCode", &failure.code);
                w.readable("FailureReason", &failure.message);
            });
            if job.status == BatchStatus::Suspended {
                w.text("SuspendedDate", format_iso8601(job.since));
                w.text("SuspendedCause", "AwaitingConfirmation");
            }
        });
    }))
}

async fn set_status(cx: OpContext<'_>, id: BatchId, wanted: BatchChange) -> Result<Reply, S3Error> {
    change(cx, id, wanted).await?;
    let (job, _) = cx.core.batch_job(id).await?;
    Ok(result("UpdateJobStatusResult", |w| {
        w.plain("JobId", JobId(id.number));
        w.text("Status", job.status.name());
        unless_empty(w, "StatusUpdateReason", &job.reason);
    }))
}

async fn change(cx: OpContext<'_>, id: BatchId, change: BatchChange) -> Result<(), S3Error> {
    match cx.core.change_batch_job(id, change).await {
        Err(ProposeError::Refused(Refusal::WrongBatchStatus)) => {
            let status = cx.core.batch_job(id).await?.0.status.name();
            Err(S3Error::message(
                ErrorCode::JobStatus,
                format!("The job's status is {status}, which does not allow this."),
            ))
        }
        other => other.map_err(s3_error),
    }
}

/// What both ListJobs and DescribeJob show.
fn write_summary(w: &mut Writer, job: &BatchJob) {
    w.plain("JobId", JobId(job.id.number));
    unless_empty(w, "Description", &job.description);
    w.plain("Priority", job.priority);
    w.text("Status", job.status.name());
    w.text("CreationTime", format_iso8601(job.created));
    if job.status.is_final() {
        w.text("TerminationDate", format_iso8601(job.since));
    }
    w.element("ProgressSummary", |w| {
        w.plain("TotalNumberOfTasks", job.progress.total);
        w.plain("NumberOfTasksSucceeded", job.progress.settled() - job.progress.failed);
        w.plain("NumberOfTasksFailed", job.progress.failed);
    });
}

fn result(root: &str, content: impl FnOnce(&mut Writer)) -> Reply {
    xml(Writer::document(root, Some(NAMESPACE), content))
}

fn members<T>(w: &mut Writer, name: &str, items: &[T], write: impl Fn(&mut Writer, &T)) {
    w.element(name, |w| items.iter().for_each(|item| w.element("member", |w| write(w, item))));
}

fn unless_empty(w: &mut Writer, name: &str, text: &str) {
    if !text.is_empty() {
        w.readable(name, text);
    }
}
