//! `/_esker/Jobs`: lists and steers the jobs of every kind. Each kind decides who may see and steer its own.
//!
//! A job that the caller may not see does not exist: its id gets the same answer as an unknown one.

use crate::deliveries::Deliveries;
use crate::mirrors::{self, Mirrors};
use crate::request::{Filter, Steer, bucket_name, no_such_job, required, visible};
use crate::stored::StoredJobs;
use crate::{batch, cluster_jobs, import, targets, undo};
use esker_client::api::jobs::{DELIVERY, Job, JobPage, JobStatus, REPLICATION};
use esker_client::api::mirrors::MIRROR;
use esker_client::api::{Area, Call};
use esker_objects::Objects;
use esker_objects::authorize::Sender;
use esker_objects::jobs::JobApi;
use esker_objects::observer::audited;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use futures::future::BoxFuture;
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
        call: Call,
        given: &'a Query,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<String, S3Error>> {
        let context = targets::Context { objects: &self.objects, deliveries: &self.deliveries };
        match call.row().area {
            Area::Targets => Box::pin(targets::answer(context, call, given, body)),
            Area::Mirrors => Box::pin(mirrors::api::answer(&self.mirrors, sender, call, given)),
            _ => Box::pin(self.answer_jobs(sender, call, given, body)),
        }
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
    async fn answer_jobs(
        &self,
        sender: &Sender<'_>,
        call: Call,
        given: &Query,
        body: &[u8],
    ) -> Result<String, S3Error> {
        let id = || required(given, "id");
        let job = match call {
            Call::ListJobs => return call.reply(&self.list(sender, given).await?),
            Call::ImportOrigin => {
                let bucket = bucket_name(required(given, "bucket")?)?;
                return call.reply(&import::status(&self.objects, &bucket).await?.1);
            }
            Call::ShowJob => self.show(sender, id()?).await?,
            Call::PauseJob => self.steer(sender, id()?, Steer::Pause).await?,
            Call::ResumeJob => self.steer(sender, id()?, Steer::Resume).await?,
            Call::CancelJob => self.steer(sender, id()?, Steer::Cancel).await?,
            _ => {
                let job = self.stored.start(sender, call, given, body).await?;
                let source = job.parameters.get("source").map(|it| format!(" from {it}")).unwrap_or_default();
                audited(|notes| notes.resource = Some(format!("start {} {}{source}", job.id, job.subject())));
                job
            }
        };
        call.reply(&job)
    }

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

    async fn steer(&self, sender: &Sender<'_>, id: &str, steer: Steer) -> Result<Job, S3Error> {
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
