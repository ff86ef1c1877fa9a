//! What every kind needs to answer a request of the API: its parameters, and decisions about its sender.

use crate::job::S3Future;
use esker_client::api::jobs::{Job, JobPage, JobStatus};
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::observer::audited;
use esker_s3::request::operation::{CreateBucket, UndoAction, UndoJobs};
use esker_s3::request::query::Query;
use esker_s3::request::{Operation, Request};
use esker_s3::tags::TagSet;
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use http::HeaderMap;

/// A change of a job's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steer {
    Pause,
    Resume,
    Cancel,
}

/// Which jobs a list has.
#[derive(Default)]
pub(crate) struct Filter {
    pub(crate) bucket: Option<BucketName>,
    pub(crate) with_ended: bool,
    /// The `next` of the previous page.
    pub(crate) after: Option<String>,
}

/// Kinds of job that are kept in the same way. Each family decides who may see and steer its own.
pub(crate) trait Family: Sync {
    /// The jobs that the sender may see.
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage>;

    /// A job, if the sender may see it.
    fn show<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str) -> S3Future<'a, Option<Job>> {
        Box::pin(async move {
            Ok(self.list(sender, &Filter::default()).await?.jobs.into_iter().find(|job| job.id == id))
        })
    }

    /// Changes the state of a job that the sender may see.
    fn steer<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str, steer: Steer) -> S3Future<'a, ()>;
}

/// A job's kind, and its name within that. The ids of the cluster's own jobs have no kind.
pub(crate) fn split_id(id: &str) -> (&str, &str) {
    id.split_once(':').unwrap_or(("", id))
}

pub(crate) fn required<'a>(given: &'a Query, name: &'static str) -> Result<&'a str, S3Error> {
    let missing =
        || S3Error::message(ErrorCode::InvalidArgument, format!("The parameter {name} is missing."));
    given.get(name).ok_or_else(missing)
}

pub(crate) fn bucket_name(name: &str) -> Result<BucketName, S3Error> {
    BucketName::parse(name)
        .map_err(|error| S3Error::message(ErrorCode::InvalidArgument, format!("{name}: {error}")))
}

pub(crate) fn no_such_job() -> S3Error {
    S3Error::message(ErrorCode::NoSuchResource, "There is no such job, or you may not see it.")
}

/// None if the caller may not know. Any other error is no denial, and must not hide a job.
pub(crate) fn visible<T>(decided: Result<T, S3Error>) -> Result<Option<T>, S3Error> {
    match decided {
        Err(error) if matches!(error.code, ErrorCode::AccessDenied | ErrorCode::NoSuchBucket) => Ok(None),
        decided => decided.map(Some),
    }
}

/// Decides as if the sender had asked for this operation.
pub(crate) async fn authorize<'a>(sender: &Sender<'a>, operation: Operation) -> Result<Allowed<'a>, S3Error> {
    let request = Request { operation, expected_bucket_owner: None, expected_source_owner: None, at: None };
    // Whether the audit log gets a line depends on the actual request.
    let mut is_change = false;
    audited(|notes| is_change = notes.is_change);
    let allowed = sender.again().authorize(&request, &HeaderMap::new()).await;
    audited(|notes| notes.is_change = is_change);
    allowed
}

/// Decides whether the sender may see the jobs under a prefix of a bucket, by listing its versions.
pub(crate) async fn authorize_prefix<'a>(
    sender: &Sender<'a>,
    bucket: &BucketName,
    prefix: &str,
) -> Result<Allowed<'a>, S3Error> {
    let jobs = UndoJobs { bucket: bucket.clone(), prefix: prefix.to_owned(), action: UndoAction::List };
    authorize(sender, Operation::UndoJobs(jobs)).await
}

/// Decides like a CreateBucket. The result also decides about writes to the new bucket, which has no policy yet.
pub(crate) async fn may_create<'a>(sender: &Sender<'a>, name: &BucketName) -> Result<Allowed<'a>, S3Error> {
    let create = CreateBucket { bucket: name.clone(), lock: None, acl: None, ownership: None, refused: None };
    let allowed = authorize(sender, Operation::CreateBucket(create)).await?;
    allowed.may_create(name, &TagSet::default(), None)?;
    Ok(allowed)
}

/// A parameter that is `true` or `false`, and false if it is missing.
pub(crate) fn flag(given: &Query, name: &str) -> Result<bool, S3Error> {
    let value = given.get(name).map_or(Ok(false), str::parse);
    value.map_err(|_| {
        S3Error::message(ErrorCode::InvalidArgument, format!("The parameter {name} must be true or false."))
    })
}

/// The actions for a job that can be paused.
pub(crate) fn actions(state: JobStatus) -> Vec<String> {
    match state {
        JobStatus::Running => vec!["pause".to_owned(), "cancel".to_owned()],
        JobStatus::Paused => vec!["resume".to_owned(), "cancel".to_owned()],
        _ => Vec::new(),
    }
}
