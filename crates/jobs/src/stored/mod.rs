//! The kinds whose jobs are rows of the general form (`JobRecord`). A new kind that acts for a user belongs here: it supplies
//! its step and its permissions, and gets storage, takeover, the API, `esker job` and the console's page.

mod api;
mod empty;
mod encrypt;
mod erase;
mod fillers;
mod fork;
mod import;
mod mirror_verify;
mod rewrap;
mod verify;

use crate::import::{Goal, ImportSource, Sources};
use crate::job::{Found, S3Future, SharedKind, Step, StepError, shorten};
use crate::mirrors::Mirrors;
use crate::remover::Remover;
use crate::request::{Steer, bucket_name};
use bytes::Bytes;
use esker_client::api::erase::ERASE;
use esker_client::api::import::{COPY, FINISH, VERIFY};
use esker_client::api::mirrors;
use esker_index::command::{ChangeJob, CommandBody, Guard, JobStep, StepEnd};
use esker_index::query::{GetJob, ListJobs};
use esker_index::records::ForkRecord;
use esker_index::records::{JobId, JobRecord, JobState};
use esker_objects::Objects;
use esker_objects::authorize::{Creator, Sender};
use esker_objects::jobs::RemovalLog;
use esker_objects::metadata::MetadataClient;
use esker_objects::refusal::s3_error;
use esker_objects::route::Route;
use esker_objects::walk::Position;
use esker_rpc::AdminApi;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Mutex, broadcast};

/// Every kind, by the name that its rows store.
const KINDS: &[(&str, &dyn Kind)] = &[
    ("encrypt", &encrypt::Encrypt),
    ("rewrap", &rewrap::Rewrap),
    ("empty", &empty::Empty),
    (ERASE, &erase::Erase),
    ("verify", &verify::Verify),
    (ForkRecord::JOB_KIND, &fork::Fork),
    (mirrors::VERIFY, &mirror_verify::MirrorVerify),
    (COPY, &import::Import(Goal::Copy)),
    (VERIFY, &import::Import(Goal::Verify)),
    (FINISH, &import::Import(Goal::Finish)),
];

// All jobs of a group are read in one message of at most 16 MiB, so a row has to stay below 48 KiB.
/// A session with its policies and tags takes up to 5 KiB of this.
const CREATOR_BYTES_MAX: usize = 8 * 1024;
/// The longest prefix takes 6 KiB if every byte is escaped.
const PARAMETERS_BYTES_MAX: usize = 7 * 1024;
/// For each item that a job had to leave, and each reason for that.
const FAILURE_BYTES_MAX: usize = 384;
const PAUSE_REASON_BYTES_MAX: usize = 1024;

/// A job's parameters by name. `bucket` and `prefix` mean the same for all kinds. The API does not show those that begin
/// with `_`.
pub(crate) type Parameters = BTreeMap<String, String>;

/// A kind of stored job.
pub(crate) trait Kind: Sync {
    /// Checks a request to start a job, and authorizes what its row in the API's table leaves to the handler.
    fn prepare<'a>(&'a self, start: Start<'a>) -> S3Future<'a, Prepared>;

    /// Takes back what [`Kind::prepare`] has set up, after the job was refused.
    fn abandon<'a>(&'a self, _start: Start<'a>, _route: Option<Route>) -> BoxFuture<'a, ()> {
        Box::pin(async move {})
    }

    /// How long its parameters may be, as JSON.
    fn parameters_bytes_max(&self) -> usize {
        PARAMETERS_BYTES_MAX
    }

    /// Refuses a sender who may not see the job.
    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, job: &'a Stored) -> S3Future<'a, ()>;

    /// Refuses a sender who may see the job, but not do this to it. Resuming needs what starting needs.
    fn may_steer<'a>(&'a self, _sender: &'a Sender<'a>, _job: &'a Stored, _steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move { Ok(()) })
    }

    /// Takes the step at the job's cursor, with the permissions that its creator has now.
    fn step<'a>(&'a self, input: StepInput<'a>) -> S3Future<'a, Progress>;
}

/// A request to start a job.
#[derive(Clone, Copy)]
pub(crate) struct Start<'a> {
    jobs: &'a StoredJobs,
    sender: &'a Sender<'a>,
    given: &'a Query,
    body: &'a [u8],
}

/// What a kind's step works with.
pub(crate) struct StepInput<'a> {
    jobs: &'a StoredJobs,
    creator: &'a Sender<'a>,
    job: &'a Stored,
}

/// What a new job's row gets from its kind.
pub(crate) struct Prepared {
    /// The bucket that it writes to, if only one.
    route: Option<Route>,
    parameters: Parameters,
    /// Sealed keys, which are erased when the job ends.
    secret: Option<Bytes>,
}

impl Prepared {
    fn new(route: Option<Route>, parameters: impl IntoIterator<Item = (&'static str, String)>) -> Prepared {
        let parameters = parameters.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        Prepared { route, parameters, secret: None }
    }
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
    /// An import's connection.
    source: OnceLock<ImportSource>,
}

impl Stored {
    fn decode(group: GroupId, record: JobRecord) -> Result<Stored, S3Error> {
        let unreadable = || S3Error::message(ErrorCode::InternalError, "This release can't read the job.");
        let (_, kind) = kind_named(&record.spec.kind).ok_or_else(unreadable)?;
        let parameters = serde_json::from_str(&record.spec.parameters).map_err(|_| unreadable())?;
        let creator = Creator::decode(&record.spec.creator)?;
        Ok(Stored { group, kind, parameters, creator, record, source: OnceLock::new() })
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
pub(crate) fn name(job: &JobRecord) -> String {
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
    sources: Arc<dyn Sources>,
    mirrors: Mirrors,
    control: Option<Arc<dyn AdminApi>>,
    /// How many commands this node's imports, and the rows of all its stored jobs, have taken.
    proposed: Arc<AtomicU64>,
    handovers: broadcast::Sender<(GroupId, JobId)>,
    /// Held from counting a group's jobs until one is added.
    starting: Arc<Mutex<()>>,
}

impl StoredJobs {
    /// `removal_log` is the audit log, if there is one.
    pub(crate) fn new(
        objects: Arc<Objects>,
        removal_log: Option<Arc<dyn RemovalLog>>,
        sources: Arc<dyn Sources>,
        mirrors: Mirrors,
        control: Option<Arc<dyn AdminApi>>,
    ) -> StoredJobs {
        StoredJobs {
            objects,
            removal_log,
            sources,
            mirrors,
            control,
            proposed: Arc::default(),
            handovers: broadcast::Sender::new(JobRecord::UNFINISHED_MAX),
            starting: Arc::default(),
        }
    }

    async fn commit(&self, group: GroupId, command: CommandBody) -> Result<(), S3Error> {
        self.proposed.fetch_add(1, Ordering::Relaxed);
        self.objects.metadata.propose(group, command, None).await.map(drop).map_err(s3_error)
    }

    fn remover(&self, job: &Stored) -> Result<Arc<Remover>, S3Error> {
        Ok(Arc::new(Remover {
            objects: Arc::clone(&self.objects),
            audit: self.removal_log.clone(),
            job: name(&job.record),
            creator: job.creator.clone(),
            bucket: bucket_name(job.parameter("bucket"))?,
            route: job.route()?,
        }))
    }

    async fn pause_row(&self, group: GroupId, job: &JobRecord, reason: &str) -> Result<(), S3Error> {
        let mut reason = reason.to_owned();
        shorten(&mut reason, PAUSE_REASON_BYTES_MAX);
        let (revision, state) = (Some(job.revision), JobState::Paused(Some(reason)));
        self.commit(group, ChangeJob::State { job: job.id, revision, state, creator: None }.into()).await
    }

    /// Moves the job's cursor, and raises its revision.
    async fn end_step(
        &self,
        job: &mut Stored,
        last: Option<(CommandBody, u64)>,
        mut end: StepEnd,
    ) -> Result<(), S3Error> {
        for (item, reason) in &mut end.failures {
            shorten(item, FAILURE_BYTES_MAX);
            shorten(reason, FAILURE_BYTES_MAX);
        }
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

impl SharedKind for StoredJobs {
    type Id = (GroupId, JobId);
    type Job = Stored;
    const CONCURRENCY: usize = 8;
    const TAKEOVER: Duration = Duration::from_secs(4);
    const IS_PACED: bool = true;
    const TURN: Option<Duration> = Some(Duration::from_secs(30));

    fn handovers(&self) -> Option<broadcast::Receiver<Self::Id>> {
        Some(self.handovers.subscribe())
    }

    fn groups(&self) -> Option<&MetadataClient> {
        Some(&self.objects.metadata)
    }

    fn find(&self, group: GroupId) -> BoxFuture<'_, Vec<Found<Self::Id>>> {
        Box::pin(async move {
            if self.objects.metadata.level(group) < FormatLevel::Five {
                return Vec::new();
            }
            let mut jobs =
                self.objects.metadata.ask(group, ListJobs { with_ended: false }).await.unwrap_or_default();
            jobs.sort_by_key(|job| job.created);
            // A kind of a later release is left to the nodes that know it.
            jobs.iter()
                .filter(|job| job.state == JobState::Running)
                .filter_map(|job| {
                    let (kind, _) = kind_named(&job.spec.kind)?;
                    Some(Found {
                        id: (group, job.id),
                        kind,
                        name: name(job),
                        group,
                        heartbeat: heartbeat(job),
                        is_vacant: false,
                    })
                })
                .collect()
        })
    }

    /// Commits an empty step, which shuts out every other node before a long step could be done twice.
    fn claim<'a>(&'a self, found: &'a Found<Self::Id>) -> BoxFuture<'a, Result<Stored, StepError>> {
        Box::pin(async move {
            let (group, id) = found.id;
            let record = self.objects.metadata.ask(group, GetJob { job: id }).await?;
            let record =
                record.filter(|job| heartbeat(job) == found.heartbeat).ok_or(StepError::Superseded)?;
            let end = StepEnd { next: Some(record.cursor.clone()), failures: Vec::new() };
            let mut job = match Stored::decode(group, record.clone()) {
                Ok(job) => job,
                Err(error) => {
                    self.pause_row(group, &record, &error.message).await?;
                    tracing::warn!(job = found.name, "a job can't be read, and was paused");
                    return Err(StepError::Superseded);
                }
            };
            self.end_step(&mut job, None, end).await?;
            // A key or a policy may have been changed through another gateway a moment ago.
            self.objects.identities.look_now().await;
            Ok(job)
        })
    }

    fn step<'a>(&'a self, job: &'a mut Stored) -> BoxFuture<'a, Result<Step, StepError>> {
        Box::pin(async move {
            let Progress { commands, last, end } = {
                let delegate = job.creator.delegate(&self.objects).await.map_err(|mut error| {
                    if error.code == ErrorCode::AccessDenied {
                        error.message.to_mut().push_str(" Cancel the job and start it again.");
                    }
                    error
                })?;
                job.kind.step(StepInput { jobs: self, creator: &delegate.sender(), job }).await?
            };
            let is_last = end.next.is_none();
            self.end_step(job, last, end).await?;
            if is_last {
                tracing::info!(job = name(&job.record), "a job is done");
            }
            Ok(if is_last { Step::Finished } else { Step::More { commands: commands + 1 } })
        })
    }

    fn renew<'a>(&'a self, found: &'a Found<Self::Id>) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move { Ok(self.commit(found.group, ChangeJob::Renew(found.id.1).into()).await?) })
    }

    fn pause<'a>(&'a self, job: &'a Stored, reason: &'a str) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move { Ok(self.pause_row(job.group, &job.record, reason).await?) })
    }
}
