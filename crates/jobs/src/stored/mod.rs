//! The kinds whose jobs are rows of the general form (`JobRecord`). A new kind that acts for a user belongs here: it supplies
//! its step and its permissions, and gets storage, takeover, the API, `esker job` and the console's page.

mod api;
mod empty;
mod encrypt;
mod rewrap;

use crate::job::{Found, SharedKind, Step, StepError};
use async_trait::async_trait;
use esker_index::command::{ChangeJob, CommandBody, Guard, JobStep, StepEnd};
use esker_index::query::{GetJob, ListJobs};
use esker_index::records::{JobId, JobRecord, JobState};
use esker_objects::Objects;
use esker_objects::authorize::{Creator, Sender};
use esker_objects::jobs::RemovalLog;
use esker_objects::refusal::s3_error;
use esker_objects::route::Route;
use esker_objects::walk::Position;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast;

/// Every kind, by the name that its rows store.
pub(crate) const KINDS: &[(&str, &dyn Kind)] =
    &[("encrypt", &encrypt::Encrypt), ("rewrap", &rewrap::Rewrap), ("empty", &empty::Empty)];

/// A job's parameters by name. `bucket` and `prefix` mean the same for all kinds.
pub(crate) type Parameters = BTreeMap<String, String>;

/// A kind of stored job.
#[async_trait]
pub(crate) trait Kind: Sync {
    /// Authorizes and checks a request to start a job. Returns the bucket that it writes to, if only one, and its parameters.
    async fn prepare(
        &self,
        objects: &Objects,
        sender: &Sender<'_>,
        given: &Query,
    ) -> Result<(Option<Route>, Parameters), S3Error>;

    /// Refuses a sender who may not see the job.
    async fn may_see(&self, sender: &Sender<'_>, job: &Stored) -> Result<(), S3Error>;

    /// Refuses a sender who may see the job, but not pause, resume or cancel it.
    async fn may_steer(&self, _sender: &Sender<'_>, _job: &Stored) -> Result<(), S3Error> {
        Ok(())
    }

    /// Takes the step at the job's cursor, with the permissions that its creator has now.
    async fn step(&self, jobs: &StoredJobs, creator: &Sender<'_>, job: &Stored) -> Result<Progress, S3Error>;
}

/// What a kind's step leaves to commit.
pub(crate) struct Progress {
    /// How many commands it has committed already, each [guarded](Stored::guarded).
    commands: u64,
    /// A last command and how many items it changes. It commits together with the cursor.
    last: Option<(CommandBody, u64)>,
    end: StepEnd,
}

/// A job's row, decoded.
pub(crate) struct Stored {
    group: GroupId,
    record: JobRecord,
    kind: &'static dyn Kind,
    parameters: Parameters,
    creator: Creator,
}

impl Stored {
    fn decode(group: GroupId, record: JobRecord) -> Result<Stored, S3Error> {
        let unreadable = || S3Error::message(ErrorCode::InternalError, "This release can't read the job.");
        let (_, kind) = kind_named(&record.spec.kind).ok_or_else(unreadable)?;
        let parameters = serde_json::from_str(&record.spec.parameters).map_err(|_| unreadable())?;
        Ok(Stored { group, kind, parameters, creator: Creator::decode(&record.spec.creator)?, record })
    }

    /// Empty if the job has no such parameter.
    fn parameter(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    /// The incarnation that the job was started for.
    fn route(&self) -> Result<Route, S3Error> {
        Ok(Route { bucket: self.record.spec.bucket.ok_or(ErrorCode::InternalError)?, group: self.group })
    }

    /// The cursor of a job that walks buckets; none before its first step.
    fn position(&self) -> Result<Option<Position>, S3Error> {
        Some(&self.record.cursor)
            .filter(|cursor| !cursor.is_empty())
            .map(|cursor| Position::parse(cursor))
            .transpose()
    }

    fn step(&self, changed: u64, end: Option<StepEnd>) -> JobStep {
        JobStep { job: self.record.id, revision: self.record.revision, changed, end }
    }

    /// A command in the middle of a step, which changes so many items. It is refused once the job is paused, cancelled or
    /// taken over, and must be safe to repeat.
    fn guarded(&self, command: CommandBody, changed: u64) -> CommandBody {
        command.with(Guard::Job(self.step(changed, None)))
    }
}

fn kind_named(name: &str) -> Option<(&'static str, &'static dyn Kind)> {
    KINDS.iter().copied().find(|(known, _)| *known == name)
}

/// A job's id in the API and in logs.
fn name(job: &JobRecord) -> String {
    format!("{}:{:08x}", job.spec.kind, job.id.0)
}

/// Steps raise the revision, and renewals the time.
fn heartbeat(job: &JobRecord) -> u64 {
    job.updated.0.wrapping_add(job.revision)
}

/// Starts and runs stored jobs.
#[derive(Clone)]
pub(crate) struct StoredJobs {
    objects: Arc<Objects>,
    removal_log: Option<Arc<dyn RemovalLog>>,
    handovers: broadcast::Sender<(GroupId, JobId)>,
}

impl StoredJobs {
    /// `removal_log` is the audit log, if there is one.
    pub(crate) fn new(objects: Arc<Objects>, removal_log: Option<Arc<dyn RemovalLog>>) -> StoredJobs {
        StoredJobs { objects, removal_log, handovers: broadcast::Sender::new(JobRecord::UNFINISHED_MAX) }
    }

    /// The groups that can have jobs.
    fn groups(&self) -> Vec<GroupId> {
        let groups = self.objects.settings.data_groups.iter().copied();
        groups.filter(|group| self.objects.metadata.level(*group) >= FormatLevel::Five).collect()
    }

    async fn commit(&self, group: GroupId, command: CommandBody) -> Result<(), S3Error> {
        self.objects.metadata.propose(group, command, None).await.map(drop).map_err(s3_error)
    }

    /// Moves the job's cursor, and raises its revision.
    async fn end_step(
        &self,
        job: &mut Stored,
        last: Option<(CommandBody, u64)>,
        end: StepEnd,
    ) -> Result<(), S3Error> {
        let cursor = end.next.clone().unwrap_or_default();
        let command = match last {
            Some((command, changed)) => command.with(Guard::Job(job.step(changed, Some(end)))),
            None => ChangeJob::Step(job.step(0, Some(end))).into(),
        };
        self.commit(job.group, command).await?;
        (job.record.cursor, job.record.revision) = (cursor, job.record.revision + 1);
        Ok(())
    }
}

#[async_trait]
impl SharedKind for StoredJobs {
    type Id = (GroupId, JobId);
    type Job = Stored;
    const CONCURRENCY: usize = 8;
    const TAKEOVER: Duration = Duration::from_secs(4);
    const IS_PACED: bool = true;

    fn handovers(&self) -> Option<broadcast::Receiver<Self::Id>> {
        Some(self.handovers.subscribe())
    }

    async fn find(&self) -> Vec<Found<Self::Id>> {
        let mut found = Vec::new();
        for group in self.groups() {
            let mut jobs =
                self.objects.metadata.ask(group, ListJobs { with_ended: false }).await.unwrap_or_default();
            jobs.sort_by_key(|job| job.created);
            // A kind of a later release is left to the nodes that know it.
            found.extend(jobs.iter().filter(|job| job.state == JobState::Running).filter_map(|job| {
                let (kind, _) = kind_named(&job.spec.kind)?;
                Some(Found { id: (group, job.id), kind, name: name(job), group, heartbeat: heartbeat(job) })
            }));
        }
        found
    }

    /// Commits an empty step, which shuts out every other node before a long step could be done twice.
    async fn claim(&self, found: &Found<Self::Id>) -> Result<Stored, StepError> {
        let (group, id) = found.id;
        let record = self.objects.metadata.ask(group, GetJob { job: id }).await?;
        let record = record.filter(|job| heartbeat(job) == found.heartbeat).ok_or(StepError::Superseded)?;
        let end = StepEnd { next: Some(record.cursor.clone()), failures: Vec::new() };
        let mut job = Stored::decode(group, record)?;
        self.end_step(&mut job, None, end).await?;
        // A key or a policy may have been changed through another gateway a moment ago.
        self.objects.identities.has_changed_since(self.objects.identities.latest().version()).await;
        Ok(job)
    }

    async fn step(&self, job: &mut Stored) -> Result<Step, StepError> {
        let Progress { commands, last, end } = {
            let delegate = job.creator.delegate(&self.objects).await?;
            job.kind.step(self, &delegate.sender(), job).await?
        };
        let is_last = end.next.is_none();
        self.end_step(job, last, end).await?;
        if is_last {
            tracing::info!(job = name(&job.record), "a job is done");
        }
        Ok(if is_last { Step::Finished } else { Step::More { commands: commands + 1 } })
    }

    async fn renew(&self, found: &Found<Self::Id>) -> Result<(), StepError> {
        Ok(self.commit(found.group, ChangeJob::Renew(found.id.1).into()).await?)
    }

    async fn pause(&self, job: &Stored, reason: &str) -> Result<(), StepError> {
        let (revision, state) = (Some(job.record.revision), JobState::Paused(Some(reason.to_owned())));
        let pause = ChangeJob::State { job: job.record.id, revision, state, creator: None };
        Ok(self.commit(job.group, pause.into()).await?)
    }
}
