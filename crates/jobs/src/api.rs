//! `/_esker/Jobs`: lists and steers the jobs of every kind. Each kind decides who may see and steer its own.
//!
//! A job that the caller may not see does not exist: its id gets the same answer as an unknown one.

use crate::deliveries::Deliveries;
use crate::mirrors::{self, Mirrors};
use crate::request::{Filter, Steer, bucket_name, json, no_such_job, required, visible};
use crate::stored::StoredJobs;
use crate::{batch, cluster_jobs, import, targets, undo};
use esker_access::Action;
use esker_client::api::jobs::{DELIVERY, Job, JobPage, JobStatus, REPLICATION};
use esker_client::api::mirrors::MIRROR;
use esker_objects::Objects;
use esker_objects::authorize::Sender;
use esker_objects::jobs::JobApi;
use esker_objects::observer::audited;
use esker_s3::request::query::Query;
use esker_s3::request::refuse_others;
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use futures::future::BoxFuture;
use http::Method;
use std::sync::Arc;

/// Starts, lists and steers jobs for users.
#[derive(Clone)]
pub struct UserJobs {
    pub(crate) objects: Arc<Objects>,
    pub(crate) stored: StoredJobs,
    pub(crate) deliveries: Deliveries,
    pub(crate) mirrors: Mirrors,
}

impl JobApi for UserJobs {
    fn answer<'a>(
        &'a self,
        sender: &'a Sender<'a>,
        method: &'a Method,
        query: &'a str,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<String, S3Error>> {
        Box::pin(async move {
            let given = Query::parse(query)?;
            let action = required(&given, "action")?;
            let steer = match (method.as_str(), action) {
                ("GET", "list") => return json(&self.list(sender, &given).await?),
                ("GET", "show") => return json(&self.show(sender, required(&given, "id")?).await?),
                ("GET", "origin") => {
                    sender.may_operate(Action::Import)?;
                    let bucket = bucket_name(required(&given, "bucket")?)?;
                    return json(&import::status(&self.objects, &bucket).await?.1);
                }
                ("POST", "start") => {
                    return json(&self.start(sender, required(&given, "kind")?, &given, body).await?);
                }
                ("POST", "pause") => Steer::Pause,
                ("POST", "resume") => Steer::Resume,
                ("POST", "cancel") => Steer::Cancel,
                _ => {
                    let message = "The action must be list, show or origin with GET, or start, pause, resume or cancel with POST.";
                    return Err(S3Error::invalid_argument("action", action, message));
                }
            };
            refuse_others(&given, &["action", "id"])?;
            json(&self.steer(sender, required(&given, "id")?, action, steer).await?)
        })
    }

    fn answer_targets<'a>(
        &'a self,
        sender: &'a Sender<'a>,
        method: &'a Method,
        query: &'a str,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<String, S3Error>> {
        Box::pin(targets::answer(
            targets::Context { objects: &self.objects, deliveries: &self.deliveries },
            sender,
            method,
            query,
            body,
        ))
    }

    fn answer_mirrors<'a>(
        &'a self,
        sender: &'a Sender<'a>,
        method: &'a Method,
        query: &'a str,
    ) -> BoxFuture<'a, Result<String, S3Error>> {
        Box::pin(mirrors::api::answer(&self.mirrors, sender, method, query))
    }

    fn check_destination<'a>(
        &'a self,
        target: &'a str,
        bucket: &'a BucketName,
    ) -> BoxFuture<'a, Result<(), S3Error>> {
        Box::pin(self.deliveries.check_store(target, Some(bucket)))
    }
}

impl UserJobs {
    async fn list(&self, sender: &Sender<'_>, given: &Query) -> Result<JobPage, S3Error> {
        let (objects, after) = (&*self.objects, given.get("after"));
        let bucket = given.get("bucket").map(bucket_name).transpose()?;
        let filter = Filter { bucket, with_ended: given.get("ended") == Some("true") };
        // Only undo jobs, which are kept by bucket, need more than one page.
        let mut page = undo::api::list(objects, sender, &filter, after).await?;
        if after.is_none() {
            page.jobs.extend(self.stored.list(sender, &filter).await?);
            page.jobs.extend(self.deliveries.jobs(sender, &filter).await?);
            page.jobs.extend(self.mirrors.jobs(sender, &filter).await?);
            if filter.bucket.is_none() {
                page.jobs.extend(batch::api::list(objects, sender, &filter).await?);
                page.jobs.extend(cluster_jobs::list(objects, sender).await?);
            }
        }
        Ok(page)
    }

    async fn show(&self, sender: &Sender<'_>, id: &str) -> Result<Job, S3Error> {
        let job = match id.split_once(':') {
            Some((undo::KIND, name)) => undo::api::show(&self.objects, sender, name).await,
            Some((batch::KIND, name)) => batch::api::show(&self.objects, sender, name).await,
            Some((DELIVERY | REPLICATION, _)) => {
                let all = self.deliveries.jobs(sender, &Filter { bucket: None, with_ended: false }).await?;
                Ok(all.into_iter().find(|job| job.id == id))
            }
            Some((MIRROR, _)) => {
                let all = self.mirrors.jobs(sender, &Filter { bucket: None, with_ended: false }).await?;
                Ok(all.into_iter().find(|job| job.id == id))
            }
            Some(_) => self.stored.show(sender, id).await,
            None => Ok(cluster_jobs::list(&self.objects, sender).await?.into_iter().find(|job| job.id == id)),
        };
        visible(job)?.flatten().ok_or_else(no_such_job)
    }

    /// Starts a stored job that acts as the sender. `given` has the kind's parameters, and `body` an import's.
    ///
    /// # Errors
    /// The kind's refusals; `NotImplemented` below format level 5; `OperationAborted` if there are too many jobs.
    pub async fn start(
        &self,
        sender: &Sender<'_>,
        kind: &str,
        given: &Query,
        body: &[u8],
    ) -> Result<Job, S3Error> {
        audited(|notes| notes.resource = Some(format!("start {kind}")));
        let job = self.stored.start(sender, kind, given, body).await?;
        let source = job.parameters.get("source").map(|source| format!(" from {source}")).unwrap_or_default();
        audited(|notes| notes.resource = Some(format!("start {} {}{source}", job.id, job.subject())));
        Ok(job)
    }

    async fn steer(&self, sender: &Sender<'_>, id: &str, action: &str, steer: Steer) -> Result<Job, S3Error> {
        audited(|notes| notes.resource = Some(format!("{action} {id}")));
        let job = self.show(sender, id).await?;
        let has_state = matches!(
            (steer, job.state),
            (Steer::Pause, JobStatus::Paused)
                | (Steer::Resume, JobStatus::Running)
                | (Steer::Cancel, JobStatus::Cancelled)
        );
        match id.split_once(':') {
            None => cluster_jobs::steer(&self.objects, sender, id, steer).await?,
            // Resuming one that is failing retries it at once.
            Some((MIRROR, bucket)) => self.mirrors.steer(sender, bucket, steer).await?,
            // Repeating a request is no error.
            Some(_) if has_state => return Ok(job),
            Some(_) if job.state.has_ended() => {
                return Err(S3Error::message(ErrorCode::OperationAborted, "The job has already ended."));
            }
            Some((undo::KIND, name)) => undo::api::steer(&self.objects, sender, name, steer).await?,
            Some((batch::KIND, name)) => batch::api::steer(&self.objects, sender, name, steer).await?,
            // A cancelled delivery leaves no row to show.
            Some((DELIVERY | REPLICATION, _)) if steer == Steer::Cancel => {
                self.deliveries.steer(sender, id, steer).await?;
                return Ok(Job { state: JobStatus::Cancelled, actions: Vec::new(), ..job });
            }
            Some((DELIVERY | REPLICATION, _)) => self.deliveries.steer(sender, id, steer).await?,
            Some(_) => self.stored.steer(sender, id, steer).await?,
        }
        self.show(sender, id).await
    }
}
