//! `?esker-snapshots`: listing, taking, locking, scheduling and dropping snapshots (snapshots 1 to 6, 11).

use super::OpContext;
use super::mfa_delete::{self, MfaCode};
use super::undo::reply;
use crate::reply::Reply;
use esker_access::Operation as Row;
use esker_client::api::snapshots::{self as api, ObjectState};
use esker_client::api::{Held, Time};
use esker_index::command::{ChangeSnapshots, SnapshotChange};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{CountExclusive, ListSnapshots, PlanErase, ShownObject, Snapshots};
use esker_index::records::{ForkRecord, Schedule, ScheduleRecord, SnapshotRecord};
use esker_objects::metadata::ProposeError;
use esker_objects::observer::audited;
use esker_objects::refusal::s3_error;
use esker_objects::route::{Route, no_such_bucket};
use esker_s3::request::operation::{BucketSnapshots, SnapshotAction};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, MfaDelete, ObjectKey, Sequence, SnapshotName};

/// Most commands of one request to erase a key.
const ERASE_STEPS_MAX: usize = 20;

/// A request, and the incarnation for which it was allowed.
struct Call<'a> {
    cx: OpContext<'a>,
    input: &'a BucketSnapshots,
    route: Route,
}

pub(super) async fn run(cx: OpContext<'_>, input: &BucketSnapshots) -> Result<Reply, S3Error> {
    let call = Call { cx, input, route: cx.route()? };
    cx.core.metadata.needs_level(call.route.group, FormatLevel::Five)?;
    let author = cx.allowed.author();
    if let SnapshotAction::Take { lock: Some(_), .. } | SnapshotAction::Schedule { lock: Some(_), .. } =
        input.action
    {
        cx.allowed.may_on_bucket(Row::LockSnapshot)?;
    }
    let shown = match input.action {
        SnapshotAction::List(ref key) => call.list(key.as_ref()).await?,
        SnapshotAction::Measure(name, after) => return reply(&call.measure(name, after).await?),
        SnapshotAction::Take { name, at, keep, lock } => {
            let at = match at {
                Some(moment) => Some(cx.allowed.view(cx.bucket()?, moment).await?.sequence),
                None => None,
            };
            let take = SnapshotChange::Take { name, at, keep_seconds: keep, lock_seconds: lock, author };
            call.change(take, MfaCode::Unused).await.map_err(s3_error)?;
            call.only(name).await?
        }
        SnapshotAction::Lock(name, seconds) => {
            call.change(SnapshotChange::Lock { name, seconds }, MfaCode::Unused).await.map_err(s3_error)?;
            call.only(name).await?
        }
        SnapshotAction::Drop(name) => {
            call.change(SnapshotChange::Drop(name), call.mfa_code().await?).await.map_err(s3_error)?;
            api::Snapshots::default()
        }
        SnapshotAction::Erase(ref key) => call.erase(key).await?,
        SnapshotAction::Schedule { name, every, count, lock } => {
            call.schedule(name, Some(Schedule { every_seconds: every, count, lock_seconds: lock })).await?
        }
        SnapshotAction::Unschedule(name) => call.schedule(name, None).await?,
    };
    reply(&shown)
}

impl Call<'_> {
    async fn change(&self, change: SnapshotChange, code: MfaCode) -> Result<Done, ProposeError> {
        let command = code.attach(ChangeSnapshots { bucket: self.route.bucket, change });
        self.cx.core.metadata.propose(self.route.group, command, None).await
    }

    /// Uses up the request's code, if the bucket wants one.
    async fn mfa_code(&self) -> Result<MfaCode, S3Error> {
        let BucketSnapshots { bucket, action, mfa, .. } = self.input;
        if mfa.is_none()
            || self.cx.core.bucket(self.cx.bucket()?).await?.1.mfa_delete != Some(MfaDelete::Enabled)
        {
            return Ok(MfaCode::Unused);
        }
        mfa_delete::accept(self.cx, mfa.as_deref(), format!("snapshots {bucket} {action:?}").as_bytes()).await
    }

    async fn read(&self, key: Option<&ObjectKey>) -> Result<Snapshots, S3Error> {
        let query = ListSnapshots { bucket: self.route.bucket, key: key.cloned() };
        self.cx
            .core
            .metadata
            .ask(self.route.group, query)
            .await?
            .ok_or_else(|| no_such_bucket(&self.input.bucket))
    }

    async fn list(&self, key: Option<&ObjectKey>) -> Result<api::Snapshots, S3Error> {
        let Snapshots { mut snapshots, schedules, summary, forks, own_fork } = self.read(key).await?;
        snapshots.sort_by_key(|(name, snapshot, _)| (snapshot.sequence, snapshot.taken, *name));
        let snapshots =
            snapshots.into_iter().map(|(name, snapshot, object)| self.shown(name, &snapshot, object));
        let mut shown = api::Snapshots { snapshots: snapshots.collect(), ..api::Snapshots::default() };
        // The rest is about the whole bucket, which a sender with a prefix may not be allowed to list.
        if !self.input.prefix.is_empty() {
            return Ok(shown);
        }
        shown
            .schedules
            .extend(schedules.into_iter().map(|(name, record)| self.shown_schedule(name, &record)));
        let side = |bucket: &str, fork: &ForkRecord| api::Fork {
            bucket: bucket.to_owned(),
            sequence: fork.at.0,
            expires: fork.expires.map(Time),
            pinned: fork.has_pin,
        };
        shown.forks.extend(forks.iter().map(|(name, fork)| side(name.as_str(), fork)));
        shown.forked_from =
            self.cx.allowed.bucket()?.forked_from().zip(own_fork).map(|(name, fork)| side(name, &fork));
        shown.kept = Held { count: summary.kept.count, bytes: summary.kept.bytes };
        shown.pending = summary.has_backlog();
        Ok(shown)
    }

    fn shown_author(&self, author: Option<&str>) -> Option<String> {
        let OpContext { core, allowed, .. } = self.cx;
        let is_own = allowed.account().map(|account| account.id) == allowed.owner().map(|account| account.id);
        author.filter(|_| is_own).map(|author| core.identities.latest().name_of(author))
    }

    fn shown_schedule(&self, name: SnapshotName, record: &ScheduleRecord) -> api::Schedule {
        let author = record.author.as_deref();
        let author_removed = author.is_some_and(|author| self.cx.core.identities.latest().is_removed(author));
        let is_orphaned = author_removed && self.cx.core.metadata.level(self.route.group) >= FormatLevel::Six;
        api::Schedule {
            name: name.to_string(),
            every_seconds: record.schedule.every_seconds,
            count: record.schedule.count,
            lock_seconds: record.schedule.lock_seconds,
            next: (!record.is_paused && !is_orphaned).then(|| Time(record.due_at())),
            author: self.shown_author(author),
            author_removed,
        }
    }

    fn shown(
        &self,
        name: SnapshotName,
        snapshot: &SnapshotRecord,
        object: Option<ShownObject>,
    ) -> api::Snapshot {
        api::Snapshot {
            name: name.to_string(),
            sequence: snapshot.sequence.0,
            taken: Time(snapshot.taken),
            expires: snapshot.expires.map(Time),
            locked_until: snapshot.locked_until.filter(|until| *until > self.cx.core.now()).map(Time),
            schedule: snapshot.schedule.map(|name| name.to_string()),
            author: self.shown_author(snapshot.author.as_deref()),
            object: object.map(|object| api::SnapshotObject {
                version_id: object.record.id.to_string(),
                size: object.record.object().map_or(0, |object| object.size),
                state: match object {
                    ShownObject { is_erased: true, .. } => ObjectState::Erased,
                    ShownObject { is_kept: true, .. } => ObjectState::Kept,
                    _ => ObjectState::Present,
                },
            }),
        }
    }

    /// The reply about one snapshot, for a sender who may not be allowed to list the others.
    async fn only(&self, name: SnapshotName) -> Result<api::Snapshots, S3Error> {
        let mut snapshots = self.list(None).await?.snapshots;
        snapshots.retain(|snapshot| snapshot.name == name.as_str());
        Ok(api::Snapshots { snapshots, ..api::Snapshots::default() })
    }

    async fn measure(&self, name: SnapshotName, after: Option<Sequence>) -> Result<api::Exclusive, S3Error> {
        let named = self.read(None).await?.snapshots.into_iter().find(|(other, ..)| *other == name);
        let at = named.ok_or(ErrorCode::NoSuchSnapshot)?.1.sequence;
        let query = CountExclusive { bucket: self.route.bucket, at, after };
        let (found, next) =
            self.cx.core.metadata.ask(self.route.group, query).await?.ok_or(ErrorCode::NoSuchBucket)?;
        Ok(api::Exclusive {
            held: Held { count: found.count, bytes: found.bytes },
            next: next.map(|next| next.0),
        })
    }

    async fn erase(&self, key: &ObjectKey) -> Result<api::Snapshots, S3Error> {
        audited(|notes| notes.key = Some(key.clone()));
        let (code, mut pending) = (self.mfa_code().await?, true);
        for _ in 0..ERASE_STEPS_MAX {
            let done = self.change(self.erase_step(key).await?, code).await.map_err(s3_error)?;
            pending = done == Done::Step(Step::More);
            if !pending {
                break;
            }
        }
        Ok(api::Snapshots { pending, forks: self.list(None).await?.forks, ..api::Snapshots::default() })
    }

    async fn erase_step(&self, key: &ObjectKey) -> Result<SnapshotChange, S3Error> {
        let (metadata, Route { bucket, group }) = (&self.cx.core.metadata, self.route);
        if metadata.level(group) < FormatLevel::Six {
            return Ok(SnapshotChange::Erase(key.clone()));
        }
        let plan = metadata.ask(group, PlanErase { bucket, key: key.clone() }).await?;
        Ok(SnapshotChange::ErasePlanned(key.clone(), plan.ok_or(ErrorCode::NoSuchBucket)?))
    }

    async fn schedule(
        &self,
        name: SnapshotName,
        schedule: Option<Schedule>,
    ) -> Result<api::Snapshots, S3Error> {
        let (code, author) = (self.mfa_code().await?, self.cx.allowed.author());
        let set = |may_drop| {
            self.change(SnapshotChange::Schedule { name, schedule, may_drop, author: author.clone() }, code)
        };
        let is_paused = |it: &api::Schedule| it.name == name.as_str() && it.next.is_none();
        // The index does not know of a pause for a removed author, and would take the same settings for a repetition.
        let resumes = self.list(None).await?.schedules.iter().any(is_paused);
        if resumes {
            self.cx.allowed.may_on_bucket(Row::DropSnapshot)?;
        }
        match set(resumes || schedule.is_none()).await {
            Err(ProposeError::Refused(Refusal::ScheduleExists)) => {
                self.cx.allowed.may_on_bucket(Row::DropSnapshot)?;
                set(true).await
            }
            first => first,
        }
        .map_err(s3_error)?;
        let mut schedules = self.list(None).await?.schedules;
        schedules.retain(|schedule| schedule.name == name.as_str());
        Ok(api::Snapshots { schedules, ..api::Snapshots::default() })
    }
}
