//! Stored jobs in the API for all jobs.

use super::fillers::is_filler;
use super::{CREATOR_BYTES_MAX, Parameters, Prepared, Start, Stored, StoredJobs, kind_named, name};
use crate::job::S3Future;
use crate::request::{Family, Filter, Steer, actions, no_such_job, visible};
use esker_access::Action;
use esker_client::api::import::FINISH;
use esker_client::api::jobs::{self as reply, Job, JobFailure, JobPage};
use esker_client::api::{Call, Input};
use esker_index::command::{ChangeJob, StartJob};
use esker_index::outcome::Refusal;
use esker_index::query::{GetJob, ListJobs};
use esker_index::records::{JobId, JobRecord, JobSpec, JobState};
use esker_objects::authorize::{Creator, Sender};
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::request::query::Query;
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};

/// How many of a group's places only operators can take.
const RESERVED: usize = JobRecord::OWN_UNFINISHED_MAX;

impl StoredJobs {
    pub(crate) async fn start(
        &self,
        sender: &Sender<'_>,
        call: Call,
        given: &Query,
        body: &[u8],
    ) -> Result<Job, S3Error> {
        let objects = &*self.objects;
        let (name, kind) =
            call.row().selector("kind").and_then(kind_named).ok_or(ErrorCode::InternalError)?;
        if !body.is_empty() && call.row().input != Input::Body {
            let message = format!("A job of the kind {name} takes no body. Put its parameters in the query.");
            return Err(S3Error::message(ErrorCode::InvalidArgument, message));
        }
        // A key may have been activated through another gateway a moment ago.
        objects.identities.newest().await?;
        let start = Start { jobs: self, sender, given, body };
        let Prepared { route, parameters, secret } = kind.prepare(start).await?;
        let (creator, group) = (sender.creator()?, route.map_or(GroupId::DIRECTORY, |route| route.group));
        let spec = JobSpec {
            kind: name.to_owned(),
            bucket: route.map(|route| route.bucket),
            parameters: serde_json::json!(parameters).to_string(),
            owner: creator.owner().to_owned(),
            creator: creator.encode(),
        };
        let abandon = || kind.abandon(start, route);
        if spec.creator.len() > CREATOR_BYTES_MAX || spec.parameters.len() > kind.parameters_bytes_max() {
            abandon().await;
            let message = "The request is too large to store with a job. Shorten its User-Agent and Referer headers, or its parameters.";
            return Err(S3Error::message(ErrorCode::InvalidArgument, message));
        }
        if is_filler(&spec) {
            self.cancel_fillers(group, spec.bucket).await?;
        }
        let id = JobId(u32::try_from(objects.random.u64() >> 32).unwrap_or_default());
        let added = self.add(sender, group, StartJob { job: id, spec: spec.clone(), secret }).await;
        // After any other error the job may exist.
        if added.as_ref().is_err_and(|error| error.code == ErrorCode::OperationAborted) {
            abandon().await;
        }
        added?;
        // Without a runner here, another node takes it.
        let _ = self.handovers.send((group, id));
        // Nothing may fail from here on: the sender would not learn of the job.
        Ok(describe(JobRecord {
            id,
            spec,
            state: JobState::Running,
            revision: 0,
            created: objects.now(),
            updated: objects.now(),
            cursor: String::new(),
            changed: 0,
            failed: 0,
            failures: Vec::new(),
            secret: None,
        }))
    }

    /// Adds a job's row if there is room. The index enforces the limits; the reserve is kept here, so gateways that start jobs
    /// at the same moment can each take one of its places.
    async fn add(&self, sender: &Sender<'_>, group: GroupId, start: StartJob) -> Result<(), S3Error> {
        let (own, all) = (JobRecord::OWN_UNFINISHED_MAX, JobRecord::UNFINISHED_MAX - RESERVED);
        let no_room = || {
            let message = format!(
                "Each user or role can have {own} running or paused jobs, and all together {all}, with {RESERVED} more for operators. Cancel one first."
            );
            S3Error::message(ErrorCode::OperationAborted, message)
        };
        let (metadata, _starting) = (&self.objects.metadata, self.starting.lock().await);
        if metadata.ask(group, ListJobs { with_ended: false }).await?.len() >= all {
            admit_operator(sender).map_err(|_| no_room())?;
        }
        metadata.propose(group, start.into(), None).await.map(drop).map_err(|error| match error {
            ProposeError::Refused(Refusal::QuotaExceeded) => no_room(),
            error => s3_error(error),
        })
    }

    async fn get(&self, id: &str) -> Result<Option<(GroupId, JobRecord)>, S3Error> {
        let number = id.split_once(':').and_then(|(_, number)| u32::from_str_radix(number, 16).ok());
        let Some(job) = number.map(JobId) else { return Ok(None) };
        let mut failure = None;
        for group in self.objects.metadata.groups_at(FormatLevel::Five).await? {
            match self.objects.metadata.ask(group, GetJob { job }).await {
                Ok(Some(record)) if name(&record) == id && !record.has_expired(self.objects.now()) => {
                    return Ok(Some((group, record)));
                }
                Ok(_) => {}
                // The job may be in a group that answers.
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(None), Err)
    }
}

impl Family for StoredJobs {
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage> {
        Box::pin(async move {
            let (mut shown, now) = (Vec::new(), self.objects.now());
            let account = sender.caller.principal.account().map(|account| account.id.to_string());
            for group in self.objects.metadata.groups_at(FormatLevel::Five).await? {
                let records =
                    self.objects.metadata.ask(group, ListJobs { with_ended: filter.with_ended }).await?;
                for record in records.into_iter().filter(|record| !record.has_expired(now)) {
                    let job = Stored::decode(group, record.clone()).ok();
                    let is_wanted = match (&filter.bucket, &job) {
                        // A fork is a job of its source, too.
                        (Some(bucket), Some(job)) => {
                            [job.parameter("bucket"), job.parameter("of")].contains(&bucket.as_str())
                        }
                        // A bucket's policy may admit other accounts, which must not learn its name here.
                        (None, Some(job)) => job.creator.account() == account.as_deref(),
                        (bucket, None) => bucket.is_none(),
                    };
                    if is_wanted && visible(may_see(sender, job.as_ref()).await)?.is_some() {
                        shown.push(describe(record));
                    }
                }
            }
            Ok(JobPage { jobs: shown, next: None })
        })
    }

    fn show<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str) -> S3Future<'a, Option<Job>> {
        Box::pin(async move {
            let Some((group, record)) = self.get(id).await? else { return Ok(None) };
            may_see(sender, Stored::decode(group, record.clone()).ok().as_ref()).await?;
            Ok(Some(describe(record)))
        })
    }

    fn steer<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            let (group, record) = self.get(id).await?.ok_or_else(no_such_job)?;
            let job = record.id;
            match Stored::decode(group, record) {
                Ok(stored) => stored.kind.may_steer(sender, &stored, steer).await?,
                Err(_) => admit_operator(sender)?,
            }
            let state = match steer {
                Steer::Pause => JobState::Paused(None),
                Steer::Resume => JobState::Running,
                Steer::Cancel => JobState::Cancelled,
            };
            // The creator always stays: another key or session of the same user may have wider permissions.
            self.commit(group, ChangeJob::State { job, revision: None, state, creator: None }.into()).await?;
            if steer == Steer::Resume {
                let _ = self.handovers.send((group, job));
            }
            Ok(())
        })
    }
}

/// Admits a sender who may start one of the operators' kinds of job.
fn admit_operator(sender: &Sender<'_>) -> Result<(), S3Error> {
    sender
        .may_operate(Action::RewrapEnvelopes)
        .or_else(|_| sender.may_operate(Action::EncryptBucket))
        .or_else(|_| sender.may_operate(Action::VerifyData))
}

/// `job` is none if it can't be decoded. Operators see such a job, so that they can cancel it.
async fn may_see(sender: &Sender<'_>, job: Option<&Stored>) -> Result<(), S3Error> {
    match job {
        Some(job) => job.kind.may_see(sender, job).await,
        None => admit_operator(sender),
    }
}

fn describe(record: JobRecord) -> Job {
    let id = name(&record);
    let (state, reason) = match record.state {
        JobState::Running => (reply::JobStatus::Running, None),
        JobState::Paused(reason) => (reply::JobStatus::Paused, reason),
        JobState::Done => (reply::JobStatus::Done, None),
        JobState::Cancelled => (reply::JobStatus::Cancelled, None),
    };
    let mut parameters: Parameters = serde_json::from_str(&record.spec.parameters).unwrap_or_default();
    parameters.retain(|name, _| !name.starts_with('_'));
    let mut actions = actions(state);
    // A paused finish has to be repeated (import 7).
    actions.retain(|action| record.spec.kind != FINISH || action != "resume");
    let failures = record.failures.into_iter();
    Job {
        id,
        kind: record.spec.kind,
        state,
        reason,
        parameters,
        creator: Creator::decode(&record.spec.creator).ok().map(|creator| creator.arn),
        created: Some(format_iso8601(record.created)),
        changed: record.changed,
        failed: record.failed,
        remaining: None,
        compared: crate::import::compared(&record.cursor),
        failures: failures
            .map(|it| JobFailure { reason: it.reason, count: it.count, items: it.items })
            .collect(),
        actions,
    }
}
