//! Stored jobs in the API for all jobs.

use super::{KINDS, Stored, StoredJobs, kind_named, name};
use crate::request::{Filter, Steer, actions, no_such_job, visible};
use esker_client::api::jobs::{self as reply, Job, JobFailure};
use esker_index::command::{ChangeJob, StartJob};
use esker_index::outcome::Refusal;
use esker_index::query::{GetJob, ListJobs};
use esker_index::records::{JobId, JobRecord, JobSpec, JobState};
use esker_objects::authorize::Sender;
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::request::query::Query;
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};

impl StoredJobs {
    pub(crate) async fn start(&self, sender: &Sender<'_>, kind: &str, given: &Query) -> Result<Job, S3Error> {
        let objects = &*self.objects;
        let (name, kind) = kind_named(kind).ok_or_else(|| {
            let known: Vec<_> = KINDS.iter().map(|(name, _)| *name).collect();
            S3Error::message(
                ErrorCode::InvalidArgument,
                format!("The kind must be one of {}.", known.join(", ")),
            )
        })?;
        objects.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        // A key may have been activated through another gateway a moment ago.
        objects.identities.has_changed_since(objects.identities.latest().version()).await;
        let (route, parameters) = kind.prepare(objects, sender, given).await?;
        let (creator, group) = (sender.creator()?, route.map_or(GroupId::DIRECTORY, |route| route.group));
        let spec = JobSpec {
            kind: name.to_owned(),
            bucket: route.map(|route| route.bucket),
            parameters: serde_json::json!(parameters).to_string(),
            owner: creator.owner().to_owned(),
            creator: creator.encode(),
        };
        let job = JobId(u32::try_from(objects.random.u64() >> 32).unwrap_or_default());
        objects.metadata.propose(group, StartJob { job, spec }.into(), None).await.map_err(|error| match error {
            ProposeError::Refused(Refusal::QuotaExceeded) => {
                let (own, all) = (JobRecord::OWN_UNFINISHED_MAX, JobRecord::UNFINISHED_MAX);
                let message = format!("Each user or role can have {own} running or paused jobs, and all together {all}. Cancel one first.");
                S3Error::message(ErrorCode::OperationAborted, message)
            }
            error => s3_error(error),
        })?;
        // Without a runner here, another node takes it.
        let _ = self.handovers.send((group, job));
        let record = objects.metadata.ask(group, GetJob { job }).await?.ok_or_else(no_such_job)?;
        Ok(Stored::decode(group, record)?.describe())
    }

    pub(crate) async fn list(&self, sender: &Sender<'_>, filter: &Filter) -> Result<Vec<Job>, S3Error> {
        let (mut shown, now) = (Vec::new(), self.objects.now());
        let account = sender.caller.principal.account().map(|account| account.id.to_string());
        for group in self.groups() {
            let records =
                self.objects.metadata.ask(group, ListJobs { with_ended: filter.with_ended }).await?;
            for record in records {
                let Some(job) = Stored::decode(group, record).ok().filter(|job| !job.record.has_expired(now))
                else {
                    continue;
                };
                let is_wanted = match &filter.bucket {
                    Some(bucket) => job.parameter("bucket") == bucket.as_str(),
                    // A bucket's policy may admit other accounts, which must not learn its name here.
                    None => job.creator.account() == account.as_deref(),
                };
                if is_wanted && visible(job.kind.may_see(sender, &job).await)?.is_some() {
                    shown.push(job.describe());
                }
            }
        }
        Ok(shown)
    }

    pub(crate) async fn show(&self, sender: &Sender<'_>, id: &str) -> Result<Option<Job>, S3Error> {
        let Some(job) = self.get(id).await? else { return Ok(None) };
        job.kind.may_see(sender, &job).await?;
        Ok(Some(job.describe()))
    }

    /// The caller has checked that the sender may see the job.
    pub(crate) async fn steer(&self, sender: &Sender<'_>, id: &str, steer: Steer) -> Result<(), S3Error> {
        let job = self.get(id).await?.ok_or_else(no_such_job)?;
        job.kind.may_steer(sender, &job).await?;
        let state = match steer {
            Steer::Pause => JobState::Paused(None),
            Steer::Resume => JobState::Running,
            Steer::Cancel => JobState::Cancelled,
        };
        // The key that created the job may have been replaced since.
        let own = sender.creator()?;
        let creator = (steer == Steer::Resume && own.user_id == job.creator.user_id).then(|| own.encode());
        self.commit(
            job.group,
            ChangeJob::State { job: job.record.id, revision: None, state, creator }.into(),
        )
        .await?;
        if steer == Steer::Resume {
            let _ = self.handovers.send((job.group, job.record.id));
        }
        Ok(())
    }

    async fn get(&self, id: &str) -> Result<Option<Stored>, S3Error> {
        let number = id.split_once(':').and_then(|(_, number)| u32::from_str_radix(number, 16).ok());
        let Some(job) = number.map(JobId) else { return Ok(None) };
        for group in self.groups() {
            if let Some(record) = self.objects.metadata.ask(group, GetJob { job }).await?
                && name(&record) == id
                && !record.has_expired(self.objects.now())
            {
                return Ok(Stored::decode(group, record).ok());
            }
        }
        Ok(None)
    }
}

impl Stored {
    fn describe(self) -> Job {
        let (id, Stored { record, parameters, creator, .. }) = (name(&self.record), self);
        let (state, reason) = match record.state {
            JobState::Running => (reply::JobStatus::Running, None),
            JobState::Paused(reason) => (reply::JobStatus::Paused, reason),
            JobState::Done => (reply::JobStatus::Done, None),
            JobState::Cancelled => (reply::JobStatus::Cancelled, None),
        };
        let failures = record.failures.into_iter();
        Job {
            id,
            kind: record.spec.kind,
            state,
            reason,
            parameters,
            creator: Some(creator.arn),
            created: Some(format_iso8601(record.created)),
            changed: record.changed,
            failed: record.failed,
            remaining: None,
            failures: failures
                .map(|it| JobFailure { reason: it.reason, count: it.count, items: it.items })
                .collect(),
            actions: actions(state),
        }
    }
}
