//! Undo jobs in the API for all jobs, with the permissions of `?esker-jobs`.

use super::KIND;
use crate::job::S3Future;
use crate::request::{
    Family, Filter, Steer, actions, authorize, authorize_prefix, no_such_job, split_id, visible,
};
use esker_client::api::jobs::{Job, JobFailure, JobPage, JobStatus};
use esker_index::query::ListUndoJobs;
use esker_index::records::{UndoJob, UndoState};
use esker_objects::Objects;
use esker_objects::authorize::{Allowed, Creator, Sender};
use esker_objects::route::Route;
use esker_s3::S3Error;
use esker_s3::request::Operation;
use esker_s3::request::operation::ListBuckets;
use esker_s3::times::format_iso8601;
use esker_types::{BucketName, FormatLevel};
use futures::TryStreamExt as _;
use futures::future::try_join_all;
use std::sync::Arc;

/// A page has the jobs of so many buckets.
const BUCKETS_PER_PAGE: usize = 50;

#[derive(Clone)]
pub(crate) struct UndoFamily(pub(crate) Arc<Objects>);

impl Family for UndoFamily {
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage> {
        Box::pin(async move {
            let objects = &*self.0;
            let buckets = match &filter.bucket {
                Some(name) => vec![(name.clone(), objects.fresh_route(name).await?)],
                None => own_buckets(objects, sender, filter.after.as_deref()).await?,
            };
            let next = buckets.get(BUCKETS_PER_PAGE - 1).map(|(name, _)| name.to_string());
            let of_bucket = |(name, route): (BucketName, Route)| async move {
                let mut shown = Vec::new();
                for job in read(objects, route, None).await? {
                    if (filter.with_ended || !job.state.has_ended())
                        && visible(admit(sender, &name, route, &job).await)?.is_some()
                    {
                        shown.push(describe(&name, &job)?);
                    }
                }
                Ok::<_, S3Error>(shown)
            };
            Ok(JobPage { jobs: try_join_all(buckets.into_iter().map(of_bucket)).await?.concat(), next })
        })
    }

    fn show<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str) -> S3Future<'a, Option<Job>> {
        Box::pin(async move {
            let (objects, name) = (&*self.0, split_id(id).1);
            let found = find(objects, sender, name).await?;
            found.map(|(allowed, _, job)| describe(&allowed.bucket()?.name, &job)).transpose()
        })
    }

    fn steer<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            let (objects, name) = (&*self.0, split_id(id).1);
            let (allowed, route, job) = find(objects, sender, name).await?.ok_or_else(no_such_job)?;
            let state = match steer {
                Steer::Pause => UndoState::Paused(None),
                Steer::Resume => UndoState::Running,
                Steer::Cancel => UndoState::Cancelled,
            };
            objects.set_undo_state(&allowed, route, &job, state).await
        })
    }
}

/// Admits a sender who may see a job that was read along this route.
async fn admit<'a>(
    sender: &Sender<'a>,
    name: &BucketName,
    route: Route,
    job: &UndoJob,
) -> Result<Allowed<'a>, S3Error> {
    authorize_prefix(sender, name, &job.spec.prefix).await?.for_incarnation(route.bucket)
}

/// The next buckets of the sender's account; none unless the sender may list them, since a page's end names one.
async fn own_buckets(
    objects: &Objects,
    sender: &Sender<'_>,
    after: Option<&str>,
) -> Result<Vec<(BucketName, Route)>, S3Error> {
    let allowed = visible(
        authorize(
            sender,
            Operation::ListBuckets(ListBuckets {
                prefix: String::new(),
                max_buckets: None,
                resume_after: None,
                bucket_region: None,
            }),
        )
        .await,
    )?;
    let Some(account) =
        allowed.filter(Allowed::lists_all_buckets).and_then(|allowed| Some(allowed.account()?.id))
    else {
        return Ok(Vec::new());
    };
    let (mut all, mut own) = (objects.metadata.buckets("", after.map(str::to_owned)), Vec::new());
    while own.len() < BUCKETS_PER_PAGE
        && let Some((name, entry)) = all.try_next().await?
    {
        if objects.account_named(&entry.owner).is_ok_and(|owner| owner.id == account) {
            own.push((name, Route { bucket: entry.id, group: entry.group }));
        }
    }
    Ok(own)
}

async fn read(objects: &Objects, route: Route, job: Option<u64>) -> Result<Vec<UndoJob>, S3Error> {
    if objects.metadata.level(route.group) < FormatLevel::Four {
        return Ok(Vec::new());
    }
    Ok(objects
        .metadata
        .ask(route.group, ListUndoJobs { bucket: route.bucket, job })
        .await?
        .unwrap_or_default())
}

/// The job `BUCKET:NUMBER`, if the sender may see it.
async fn find<'a>(
    objects: &Objects,
    sender: &Sender<'a>,
    name: &str,
) -> Result<Option<(Allowed<'a>, Route, UndoJob)>, S3Error> {
    let parse =
        |(bucket, number): (&str, &str)| Some((BucketName::parse(bucket).ok()?, number.parse().ok()?));
    let Some((bucket, number)) = name.split_once(':').and_then(parse) else { return Ok(None) };
    let route = objects.fresh_route(&bucket).await?;
    let Some(job) = read(objects, route, Some(number)).await?.pop() else { return Ok(None) };
    Ok(Some((admit(sender, &bucket, route, &job).await?, route, job)))
}

fn describe(bucket: &BucketName, job: &UndoJob) -> Result<Job, S3Error> {
    let (state, reason) = match &job.state {
        UndoState::Running => (JobStatus::Running, None),
        UndoState::Paused(reason) => (JobStatus::Paused, reason.clone()),
        UndoState::Done | UndoState::Forgotten => (JobStatus::Done, None),
        UndoState::Cancelled => (JobStatus::Cancelled, None),
    };
    let [restored, returned, deleted, gone, rewritten, denied] = job.counts;
    let (changed, failed) = (restored + returned + deleted, gone + rewritten + denied);
    let left = [
        (gone, "the old version was removed for good"),
        (rewritten, "written again meanwhile"),
        (denied, "not permitted"),
    ];
    let failure =
        |(count, reason): (u64, &str)| JobFailure { reason: reason.to_owned(), count, items: Vec::new() };
    Ok(Job {
        id: format!("{KIND}:{bucket}:{}", job.id),
        kind: KIND.to_owned(),
        state,
        reason,
        parameters: [
            ("bucket".to_owned(), bucket.to_string()),
            ("prefix".to_owned(), job.spec.prefix.clone()),
        ]
        .into(),
        creator: Some(Creator::decode(&job.spec.creator)?.arn),
        created: Some(format_iso8601(job.created)),
        changed,
        failed,
        remaining: job
            .spec
            .planned
            .filter(|_| !state.has_ended())
            .map(|all| all.saturating_sub(changed + failed)),
        compared: None,
        failures: left.into_iter().filter(|(count, _)| *count > 0).map(failure).collect(),
        actions: actions(state),
    })
}
