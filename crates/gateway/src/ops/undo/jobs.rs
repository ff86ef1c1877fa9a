//! `?esker-jobs`: starting, watching and controlling undo jobs (undo 14).

use super::{check_exact, goal_and_base, reply, shown_effect, shown_goal};
use crate::ops::OpContext;
use crate::reply::Reply;
use bytes::Bytes;
use esker_client::api::{self, Hold, Holds, JobState, Skipped, SkippedPage, Time, sorted};
use esker_index::command::StartUndo;
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{ListHolds, ListSkippedKeys, ListUndoJobs};
use esker_index::records::{UndoGoal, UndoJob, UndoSpec, UndoState};
use esker_objects::authorize::Creator;
use esker_objects::metadata::{ProposeError, unexpected};
use esker_objects::route::Route;
use esker_objects::undo::{UndoId, undo_error};
use esker_s3::request::operation::{UndoAction, UndoJobs};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, Moment, ObjectKey};

/// The jobs that a request may see: those of its bucket, within the prefix for which it was allowed.
struct Jobs<'a> {
    cx: OpContext<'a>,
    input: &'a UndoJobs,
    route: Route,
}

pub(in crate::ops) async fn run(cx: OpContext<'_>, input: &UndoJobs) -> Result<Reply, S3Error> {
    let route = cx.route()?;
    cx.core.metadata.needs_level(route.group, FormatLevel::Four)?;
    let jobs = Jobs { cx, input, route };
    let id = match input.action {
        UndoAction::List => {
            let all: Result<_, S3Error> = jobs.read(None).await?.iter().rev().map(shown).collect();
            return reply(&sorted(&api::UndoJobs { jobs: all? }));
        }
        UndoAction::Skipped(id, ref after) => return jobs.skipped(id, after.clone()).await,
        UndoAction::Holds => return jobs.holds().await,
        UndoAction::Show(id) => id,
        UndoAction::Start { to, base, planned, accepts_incomplete } => {
            let base = base.map(Moment::Sequence);
            let (goal, base) = goal_and_base(cx, cx.bucket()?, (to, base), accepts_incomplete).await?;
            check_exact(cx, goal)?;
            let (prefix, creator) = (input.prefix.clone(), jobs.creator()?);
            jobs.start(UndoSpec { prefix, goal, base, planned, creator }).await?
        }
        UndoAction::Reverse(id) => jobs.reverse(id).await?,
        UndoAction::Pause(id) => jobs.set_state(id, UndoState::Paused(None)).await?,
        UndoAction::Resume(id) => jobs.set_state(id, UndoState::Running).await?,
        UndoAction::Cancel(id) => jobs.set_state(id, UndoState::Cancelled).await?,
    };
    reply(&sorted(&shown(&jobs.one(id).await?)?))
}

impl Jobs<'_> {
    async fn read(&self, id: Option<u64>) -> Result<Vec<UndoJob>, S3Error> {
        let (_, mut jobs) =
            self.cx.core.ask(self.cx.bucket()?, |bucket| ListUndoJobs { bucket, job: id }).await?;
        jobs.retain(|job| job.spec.prefix.starts_with(&self.input.prefix));
        Ok(jobs)
    }

    async fn one(&self, id: u64) -> Result<UndoJob, S3Error> {
        let unknown = || S3Error::message(ErrorCode::NoSuchResource, format!("There is no undo job {id}."));
        self.read(Some(id)).await?.pop().ok_or_else(unknown)
    }

    async fn skipped(&self, id: u64, after: Option<String>) -> Result<Reply, S3Error> {
        let job = self.one(id).await?.id;
        let query = |bucket| ListSkippedKeys { bucket, job, after: after.clone() };
        let (_, (page, next)) = self.cx.core.ask(self.cx.bucket()?, query).await?;
        let keys = page
            .0
            .iter()
            .map(|entry| Skipped { key: entry.key.to_string(), why: shown_effect(entry.effect) });
        reply(&sorted(&SkippedPage { skipped: keys.collect(), next }))
    }

    /// The jobs that hold versions of the key that the prefix names, also those with a shorter prefix.
    async fn holds(&self) -> Result<Reply, S3Error> {
        let (core, prefix) = (self.cx.core, &self.input.prefix);
        let key = ObjectKey::parse(prefix.clone()).map_err(|_| {
            S3Error::invalid_argument("prefix", prefix, "With holds, the prefix must be a whole key")
        })?;
        let (_, holds) = core.ask(self.cx.bucket()?, |bucket| ListHolds { bucket, key: key.clone() }).await?;
        let holds = holds.iter().filter(|(job, _)| job.holds_at(core.now())).map(|(job, versions)| Hold {
            job: job.id,
            state: shown_state(&job.state),
            until: job.held_until().map(Time),
            versions: versions.iter().map(ToString::to_string).collect(),
        });
        reply(&sorted(&Holds { holds: holds.collect() }))
    }

    fn has_owners(&self) -> bool {
        self.cx.core.metadata.level(self.route.group) >= FormatLevel::Five
    }

    /// The sender, as a job's row stores its creator.
    fn creator(&self) -> Result<Bytes, S3Error> {
        self.cx.core.undo_creator(self.cx.allowed, self.route.group)
    }

    async fn start(&self, spec: UndoSpec) -> Result<u64, S3Error> {
        // Even a job that changes nothing takes a place, and holds versions back from lifecycle rules.
        self.cx.allowed.may_change_under(&spec.prefix)?;
        let Route { bucket, group } = self.route;
        let conflict = match self
            .cx
            .core
            .metadata
            .propose(group, StartUndo { bucket, spec }.into(), None)
            .await
        {
            Ok(Done::UndoStarted { job }) => {
                self.cx.core.hand_over_undo(UndoId { bucket, job, name: self.input.bucket.clone() });
                return Ok(job);
            }
            Ok(other) => return Err(unexpected(&other)),
            Err(ProposeError::Refused(Refusal::QuotaExceeded)) if self.has_owners() => format!(
                "A bucket can have {} running or paused undo jobs of each user or role, and {} in all. Cancel one first.",
                UndoJob::UNFINISHED_MAX,
                UndoJob::BUCKET_UNFINISHED_MAX
            ),
            Err(ProposeError::Refused(Refusal::QuotaExceeded)) => format!(
                "The bucket already has {} undo jobs that are running or paused. Cancel one first.",
                UndoJob::UNFINISHED_MAX
            ),
            Err(ProposeError::Refused(Refusal::PreconditionFailed)) => {
                "Only a job that has ended can be reversed. Wait for it, or cancel it.".to_owned()
            }
            Err(error) => return Err(undo_error(error)),
        };
        Err(S3Error::message(ErrorCode::OperationAborted, conflict))
    }

    async fn reverse(&self, id: u64) -> Result<u64, S3Error> {
        let UndoJob { spec, counts: [restored, returned, deleted, ..], .. } = self.one(id).await?;
        let reversal = UndoSpec {
            prefix: spec.prefix,
            goal: UndoGoal::Reverse { job: id, base: spec.base },
            base: self.cx.core.bucket(self.cx.bucket()?).await?.1.sequence,
            planned: Some(restored + returned + deleted),
            creator: self.creator()?,
        };
        self.start(reversal).await
    }

    async fn set_state(&self, id: u64, state: UndoState) -> Result<u64, S3Error> {
        self.cx.core.set_undo_state(self.cx.allowed, self.route, &self.one(id).await?, state).await?;
        Ok(id)
    }
}

fn shown_state(state: &UndoState) -> JobState {
    match state {
        UndoState::Running => JobState::Running,
        UndoState::Paused(_) => JobState::Paused,
        UndoState::Done | UndoState::Forgotten => JobState::Done,
        UndoState::Cancelled => JobState::Cancelled,
    }
}

fn shown(job: &UndoJob) -> Result<api::UndoJob, S3Error> {
    let reason = if let UndoState::Paused(reason) = &job.state { reason.clone() } else { None };
    let UndoSpec { prefix, goal, base, planned, creator } = &job.spec;
    let [restored, returned, deleted, gone, changed, denied] = job.counts;
    Ok(api::UndoJob {
        id: job.id,
        state: shown_state(&job.state),
        reason,
        prefix: prefix.clone(),
        to: shown_goal(*goal),
        base: base.0,
        incomplete: matches!(goal, UndoGoal::Incomplete(_)),
        reverses: goal.reverses(),
        creator: Creator::decode(creator)?.arn,
        created: Time(job.created),
        updated: Time(job.updated),
        planned: *planned,
        position: job.position.clone(),
        restored,
        returned,
        deleted,
        gone,
        changed,
        denied,
    })
}
