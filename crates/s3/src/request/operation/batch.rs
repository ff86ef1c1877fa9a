//! The calls of S3 Control about batch jobs (jobs-events 17, 18).

use crate::batch::{JobId, bad_request, limited, priority};
use crate::body::BodyKind;
use crate::error::{ErrorCode, S3Error};
use crate::request::query::Query;
use http::Method;

/// Most jobs on a page.
const PAGE_MAX: usize = 1_000;

/// `/v20180820/jobs`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchJobs {
    /// The account's id.
    pub account: String,
    /// What is asked.
    pub call: BatchCall,
}

/// A call about batch jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchCall {
    /// CreateJob; the body is a [`JobSpec`](crate::batch::JobSpec).
    Create,
    /// ListJobs
    List {
        /// Only jobs with one of these; all if there are none.
        statuses: Vec<String>,
        /// The first job of the page.
        from: JobId,
        /// Most jobs; at least one.
        limit: usize,
    },
    /// DescribeJob
    Describe(JobId),
    /// UpdateJobStatus to Ready, with a reason.
    Confirm(JobId, String),
    /// UpdateJobStatus to Cancelled, with a reason.
    Cancel(JobId, String),
    /// UpdateJobPriority
    Prioritize(JobId, u32),
    /// GetJobTagging
    GetTags(JobId),
    /// PutJobTagging; the body is read by [`job_tags`](crate::batch::job_tags).
    PutTags(JobId),
    /// DeleteJobTagging
    DeleteTags(JobId),
}

impl BatchCall {
    /// `path` is what follows `/v20180820/jobs`.
    pub(crate) fn parse(method: &Method, path: &str, query: &Query) -> Result<BatchCall, S3Error> {
        let id = |text: &str| JobId::parse(text).ok_or(ErrorCode::JobNotFound);
        let segments: Vec<&str> = path.split_terminator('/').skip(1).collect();
        Ok(match (method.as_str(), segments.as_slice()) {
            ("POST", []) => BatchCall::Create,
            ("GET", []) => list(query)?,
            ("GET", [job]) => BatchCall::Describe(id(job)?),
            ("POST", [job, "status"]) => {
                let reason = limited("statusUpdateReason", query.get("statusUpdateReason"), 256)?;
                match query.get("requestedJobStatus") {
                    Some("Ready") => BatchCall::Confirm(id(job)?, reason),
                    Some("Cancelled") => BatchCall::Cancel(id(job)?, reason),
                    _ => return Err(bad_request("requestedJobStatus must be Ready or Cancelled.")),
                }
            }
            ("POST", [job, "priority"]) => {
                BatchCall::Prioritize(id(job)?, priority(query.get("priority").unwrap_or_default())?)
            }
            ("GET", [job, "tagging"]) => BatchCall::GetTags(id(job)?),
            ("PUT", [job, "tagging"]) => BatchCall::PutTags(id(job)?),
            ("DELETE", [job, "tagging"]) => BatchCall::DeleteTags(id(job)?),
            _ => return Err(ErrorCode::MethodNotAllowed.into()),
        })
    }

    pub(super) fn name(&self) -> &'static str {
        match self {
            BatchCall::Create => "CreateJob",
            BatchCall::List { .. } => "ListJobs",
            BatchCall::Describe(_) => "DescribeJob",
            BatchCall::Confirm(..) | BatchCall::Cancel(..) => "UpdateJobStatus",
            BatchCall::Prioritize(..) => "UpdateJobPriority",
            BatchCall::GetTags(_) => "GetJobTagging",
            BatchCall::PutTags(_) => "PutJobTagging",
            BatchCall::DeleteTags(_) => "DeleteJobTagging",
        }
    }

    pub(super) fn body(&self) -> Option<BodyKind> {
        matches!(self, BatchCall::Create | BatchCall::PutTags(_)).then_some(BodyKind::Document)
    }
}

fn list(query: &Query) -> Result<BatchCall, S3Error> {
    let from =
        query.get("nextToken").map_or(Some(JobId(0)), JobId::parse).ok_or(ErrorCode::InvalidNextToken)?;
    let limit = match query.get("maxResults").map(str::parse) {
        None | Some(Ok(0)) => PAGE_MAX,
        Some(Ok(limit @ 1..=PAGE_MAX)) => limit,
        Some(_) => return Err(bad_request(format!("maxResults must be a number up to {PAGE_MAX}."))),
    };
    let statuses = query.pairs().filter(|(name, _)| *name == "jobStatuses");
    Ok(BatchCall::List { statuses: statuses.map(|(_, status)| status.to_owned()).collect(), from, limit })
}
