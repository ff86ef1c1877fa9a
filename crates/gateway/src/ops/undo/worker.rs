//! Carries out undo jobs (undo 14, 15).
//!
//! Gateways do it and not the group's leader, because only they can decide what a job's creator may do. The gateway that
//! started or resumed a job works on it, and any other takes over once the job stands still. There is no lease: a batch is applied
//! only to the revision that it was planned from, so of two gateways one is refused, and steps back.

use super::{permitted, refused};
use crate::core::Core;
use crate::ops::OpContext;
use esker_index::command::{SetUndoState, UndoBatch, UndoKeys};
use esker_index::outcome::Refusal;
use esker_index::query::{GetNextBatch, ListRunningUndos, NextBatch, RunningUndo};
use esker_index::records::UndoState;
use esker_objects::authorize::Creator;
use esker_objects::metadata::ProposeError;
use esker_s3::request::operation::UndoBucket;
use esker_s3::request::{Operation, Request};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, FormatLevel, GroupId};
use hyper::http::HeaderMap;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

/// How often a gateway looks for jobs, and how long one must stand still before it is taken over.
const PERIOD: Duration = Duration::from_secs(1);
/// Most jobs that one gateway works on at a time.
const AT_ONCE: usize = 16;

type JobId = (BucketId, u64);

/// How requests reach this gateway's worker.
#[derive(Default)]
pub(crate) struct UndoWorker {
    handed_over: Mutex<BTreeSet<JobId>>,
    wake_up: Notify,
}

impl UndoWorker {
    /// Has the worker take a job without waiting for it to stand still.
    pub(super) fn hand_over(&self, bucket: BucketId, job: u64) {
        self.handed_over().insert((bucket, job));
        self.wake_up.notify_one();
    }

    fn handed_over(&self) -> MutexGuard<'_, BTreeSet<JobId>> {
        // Every change leaves the set whole.
        self.handed_over.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Works on jobs until it is dropped.
    pub(crate) async fn run(core: Arc<Core>) {
        let (mut tasks, mut own) = (JoinSet::new(), BTreeMap::<JobId, AbortHandle>::new());
        // The revision of each running job, and when it was first seen.
        let mut seen = BTreeMap::<(JobId, u64), Instant>::new();
        loop {
            let handed_over = std::mem::take(&mut *core.undo_worker.handed_over());
            let running = running(&core).await;
            while tasks.try_join_next().is_some() {}
            own.retain(|_, task| !task.is_finished());
            let seen_before = std::mem::take(&mut seen);
            for (group, job) in running {
                let id = (job.bucket, job.job);
                let since = seen_before.get(&(id, job.revision)).copied().unwrap_or_else(Instant::now);
                seen.insert((id, job.revision), since);
                if (handed_over.contains(&id) || since.elapsed() >= PERIOD) && own.len() < AT_ONCE {
                    own.entry(id).or_insert_with(|| tasks.spawn(work(Arc::clone(&core), group, job)));
                }
            }
            let _ = timeout(PERIOD, core.undo_worker.wake_up.notified()).await;
        }
    }
}

/// The running jobs of all groups that answer.
async fn running(core: &Core) -> Vec<(GroupId, RunningUndo)> {
    let mut running = Vec::new();
    for &group in &core.settings.data_groups {
        if core.metadata.level(group) >= FormatLevel::Four
            && let Ok(jobs) = core.metadata.ask(group, ListRunningUndos).await
        {
            running.extend(jobs.into_iter().map(|job| (group, job)));
        }
    }
    running
}

/// Works on a job until it stops running, another gateway is faster, or the cluster does not answer.
async fn work(core: Arc<Core>, group: GroupId, running: RunningUndo) {
    loop {
        match step(&core, group, &running).await {
            // Answers may come without any waiting, and requests need this thread too.
            Ok(ControlFlow::Continue(())) => tokio::task::yield_now().await,
            Ok(ControlFlow::Break(())) => return,
            Err(error) => {
                tracing::info!(bucket = %running.name, job = running.job, %error, "an undo job was interrupted");
                return;
            }
        }
    }
}

/// Does a job's next batch. Pauses the job if trying again would not help.
async fn step(core: &Arc<Core>, group: GroupId, running: &RunningUndo) -> Result<ControlFlow<()>, S3Error> {
    let RunningUndo { bucket, job, ref name, .. } = *running;
    let Some(batch) = core.metadata.ask(group, GetNextBatch { bucket, job }).await?.flatten() else {
        return Ok(ControlFlow::Break(()));
    };
    let revision = Some(batch.job.revision);
    match commit(core, group, running, *batch).await {
        Err(error) if error.code != ErrorCode::ServiceUnavailable => {
            let state = UndoState::Paused(Some(error.message.to_string()));
            let pause = SetUndoState { bucket, job, revision, state, creator: None };
            core.metadata.propose(group, pause.into(), None).await.map_err(refused)?;
            tracing::warn!(bucket = %name, job, %error, "an undo job can't go on, and was paused");
            Ok(ControlFlow::Break(()))
        }
        other => other,
    }
}

/// Decides about a batch as the job's creator, and commits it.
async fn commit(
    core: &Arc<Core>,
    group: GroupId,
    running: &RunningUndo,
    NextBatch { job, keys, next }: NextBatch,
) -> Result<ControlFlow<()>, S3Error> {
    let forgotten =
        "The moment is no longer known exactly. Cancel the job, and start another with --incomplete.";
    let planned = keys.ok_or_else(|| S3Error::message(ErrorCode::InvalidRequest, forgotten))?;
    let operation = Operation::UndoBucket(UndoBucket {
        bucket: running.name.clone(),
        to: job.spec.goal.moment(),
        base: Some(job.spec.base),
        prefix: job.spec.prefix,
        after: job.position,
    });
    let request = Request { operation, expected_bucket_owner: None, expected_source_owner: None, at: None };
    let creator = Creator::decode(&job.spec.creator)?;
    let delegate = creator.delegate(core).await?;
    let allowed = delegate.authorize(&request, &HeaderMap::new()).await?;
    let cx = OpContext { core, allowed: &allowed, at: None };
    let (keys, effects) = permitted(cx, &running.name, planned).await?.into_iter().unzip();
    let undo =
        UndoKeys { bucket: running.bucket, keys, author: allowed.author(), entropy: core.random.u64() };
    let is_last = next.is_none();
    let batch = UndoBatch { job: job.id, revision: job.revision, undo, effects, next };
    match core.metadata.propose(group, batch.into(), None).await {
        Ok(_) if is_last => {
            tracing::info!(bucket = %running.name, job = job.id, "an undo job is done");
            Ok(ControlFlow::Break(()))
        }
        Ok(_) => Ok(ControlFlow::Continue(())),
        Err(ProposeError::Refused(Refusal::PreconditionFailed)) => Ok(ControlFlow::Break(())),
        Err(error) => Err(refused(error)),
    }
}
