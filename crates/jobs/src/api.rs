//! `/_esker/Jobs`: lists and steers the jobs of every kind. Each kind decides who may see and steer its own.
//!
//! A job that the caller may not see does not exist: its id gets the same answer as an unknown one.

use crate::batch::api::BatchFamily;
use crate::cluster_jobs::ClusterFamily;
use crate::deliveries::Deliveries;
use crate::job::S3Future;
use crate::mirrors::{self, Mirrors};
use crate::request::{Family, Filter, Steer, bucket_name, flag, no_such_job, required, split_id, visible};
use crate::stored::StoredJobs;
use crate::thin::Thinner;
use crate::undo::api::UndoFamily;
use crate::{batch, import, targets, undo};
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
use std::sync::Arc;

/// Starts, lists and steers jobs for users.
#[derive(Clone)]
pub struct UserJobs {
    pub(crate) objects: Arc<Objects>,
    pub(crate) stored: StoredJobs,
    pub(crate) deliveries: Deliveries,
    pub(crate) mirrors: Mirrors,
    pub(crate) thinner: Thinner,
    pub(crate) undo: UndoFamily,
    pub(crate) batch: BatchFamily,
    pub(crate) cluster: ClusterFamily,
}

/// What becomes of a family's jobs when they end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Recorded,
    /// No row is left to show.
    Erased,
    /// They don't, and every request reaches them: resuming a mirror that is failing retries it at once.
    Never,
}

impl JobApi for UserJobs {
    fn answer<'a>(
        &'a self,
        sender: &'a Sender<'a>,
        call: Call,
        given: &'a Query,
        body: &'a [u8],
    ) -> S3Future<'a, String> {
        let context = targets::Context { objects: &self.objects, deliveries: &self.deliveries };
        match call.row().area {
            Area::Targets => Box::pin(targets::answer(context, call, given, body)),
            Area::Mirrors => Box::pin(mirrors::api::answer(&self.mirrors, sender, call, given)),
            Area::Thin => Box::pin(self.thinner.answer(call, given)),
            _ => Box::pin(self.answer_jobs(sender, call, given, body)),
        }
    }

    fn check_destination<'a>(&'a self, target: &'a str, bucket: &'a BucketName) -> S3Future<'a, ()> {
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
            Call::ListImports => {
                return call.reply(&import::unfinished(&self.objects, given.get("after")).await?);
            }
            Call::PlanErase => return call.reply(&self.stored.plan_erase(sender, given).await?),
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

    /// All families, with the kinds that begin their jobs' ids. Only the first can have more than one page.
    fn families(&self) -> [(&dyn Family, &[&str], Ending); 6] {
        [
            (&self.undo, &[undo::KIND], Ending::Recorded),
            (&self.stored, &[], Ending::Recorded),
            (&self.deliveries, &[DELIVERY, REPLICATION], Ending::Erased),
            (&self.mirrors, &[MIRROR], Ending::Never),
            (&self.batch, &[batch::KIND], Ending::Recorded),
            (&self.cluster, &[""], Ending::Never),
        ]
    }

    fn family_of(&self, id: &str) -> (&dyn Family, Ending) {
        match self.families().into_iter().find(|(_, kinds, _)| kinds.contains(&split_id(id).0)) {
            Some((family, _, ending)) => (family, ending),
            // Stored jobs may be of kinds that only a newer release knows.
            None => (&self.stored, Ending::Recorded),
        }
    }

    async fn list(&self, sender: &Sender<'_>, given: &Query) -> Result<JobPage, S3Error> {
        let filter = Filter {
            bucket: given.get("bucket").map(bucket_name).transpose()?,
            with_ended: flag(given, "ended")?,
            after: given.get("after").map(str::to_owned),
        };
        let [(paged, ..), others @ ..] = self.families();
        let mut page = paged.list(sender, &filter).await?;
        if filter.after.is_none() {
            for (family, ..) in others {
                page.jobs.extend(family.list(sender, &filter).await?.jobs);
            }
        }
        Ok(page)
    }

    async fn show(&self, sender: &Sender<'_>, id: &str) -> Result<Job, S3Error> {
        visible(self.family_of(id).0.show(sender, id).await)?.flatten().ok_or_else(no_such_job)
    }

    async fn steer(&self, sender: &Sender<'_>, id: &str, steer: Steer) -> Result<Job, S3Error> {
        let (job, (family, ending)) = (self.show(sender, id).await?, self.family_of(id));
        let state = match steer {
            Steer::Pause => JobStatus::Paused,
            Steer::Resume => JobStatus::Running,
            Steer::Cancel => JobStatus::Cancelled,
        };
        // Repeating a request is no error.
        if job.state == state && ending != Ending::Never {
            return Ok(job);
        }
        if job.state.has_ended() {
            return Err(S3Error::message(ErrorCode::OperationAborted, "The job has already ended."));
        }
        family.steer(sender, id, steer).await?;
        match (steer, ending) {
            (Steer::Cancel, Ending::Erased) => Ok(Job { state, actions: Vec::new(), ..job }),
            _ => self.show(sender, id).await,
        }
    }
}
