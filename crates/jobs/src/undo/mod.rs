//! Undo jobs (undo 14, 15).
//!
//! They run on gateways, which alone can decide what a job's creator may do. A batch is applied only to the revision that it
//! was planned from, so of two nodes one is refused, and steps back.

pub(crate) mod api;

use crate::job::{Found, SharedKind, Step, StepError};
use esker_index::command::{SetUndoState, UndoBatch, UndoKeys};
use esker_index::outcome::Refusal;
use esker_index::query::{GetNextBatch, ListRunningUndos, NextBatch};
use esker_index::records::UndoState;
use esker_objects::Objects;
use esker_objects::authorize::Creator;
use esker_objects::metadata::MetadataClient;
use esker_objects::metadata::ProposeError;
use esker_objects::undo::{UndoId, undo_error};
use esker_s3::request::operation::UndoBucket;
use esker_s3::request::{Operation, Request};
use esker_types::{FormatLevel, GroupId};
use futures::future::BoxFuture;
use http::HeaderMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast::Receiver;

pub(crate) const KIND: &str = "undo";

pub(crate) struct Undo(pub(crate) Arc<Objects>);

/// A job that this node works on.
pub(crate) struct Work {
    id: UndoId,
    group: GroupId,
    /// Of the batch that was planned last.
    revision: u64,
}

impl SharedKind for Undo {
    type Id = UndoId;
    type Job = Work;
    const CONCURRENCY: usize = 16;
    const TAKEOVER: Duration = Duration::from_secs(1);
    // Somebody is waiting for their data, and a job has only one command in flight.
    const IS_PACED: bool = false;

    fn handovers(&self) -> Option<Receiver<UndoId>> {
        Some(self.0.undo_handovers.subscribe())
    }

    fn groups(&self) -> Option<&MetadataClient> {
        Some(&self.0.metadata)
    }

    fn find(&self, group: GroupId) -> BoxFuture<'_, Vec<Found<UndoId>>> {
        Box::pin(async move {
            if self.0.metadata.level(group) < FormatLevel::Four {
                return Vec::new();
            }
            let jobs = self.0.metadata.ask(group, ListRunningUndos).await.unwrap_or_default();
            jobs.into_iter()
                .map(|job| Found {
                    is_vacant: false,
                    kind: KIND,
                    name: format!("{KIND}:{}:{}", job.name, job.job),
                    group,
                    heartbeat: job.revision,
                    id: UndoId { bucket: job.bucket, job: job.job, name: job.name },
                })
                .collect()
        })
    }

    fn claim<'a>(&'a self, found: &'a Found<UndoId>) -> BoxFuture<'a, Result<Work, StepError>> {
        Box::pin(
            async move { Ok(Work { id: found.id.clone(), group: found.group, revision: found.heartbeat }) },
        )
    }

    fn step<'a>(&'a self, work: &'a mut Work) -> BoxFuture<'a, Result<Step, StepError>> {
        Box::pin(async move {
            let query = GetNextBatch { bucket: work.id.bucket, job: work.id.job };
            let batch =
                self.0.metadata.ask(work.group, query).await?.flatten().ok_or(StepError::Superseded)?;
            work.revision = batch.job.revision;
            let batch = self.decide(&work.id, *batch).await?;
            let is_last = batch.next.is_none();
            self.0.metadata.propose(work.group, batch.into(), None).await.map_err(step_error)?;
            if is_last {
                tracing::info!(bucket = %work.id.name, job = work.id.job, "an undo job is done");
            }
            Ok(if is_last { Step::Finished } else { Step::More { commands: 1 } })
        })
    }

    fn pause<'a>(&'a self, work: &'a Work, reason: &'a str) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            let (UndoId { bucket, job, .. }, revision) = (work.id.clone(), Some(work.revision));
            let state = UndoState::Paused(Some(reason.to_owned()));
            let pause = SetUndoState { bucket, job, revision, state, creator: None };
            self.0.metadata.propose(work.group, pause.into(), None).await.map(drop).map_err(step_error)
        })
    }
}

impl Undo {
    /// Decides about a batch as the job's creator.
    async fn decide(
        &self,
        id: &UndoId,
        NextBatch { job, keys, next }: NextBatch,
    ) -> Result<UndoBatch, StepError> {
        let forgotten =
            "The moment is no longer known exactly. Cancel the job, and start another with --incomplete.";
        let planned = keys.ok_or_else(|| StepError::Permanent(forgotten.to_owned()))?;
        let operation = Operation::UndoBucket(UndoBucket {
            bucket: id.name.clone(),
            to: job.spec.goal.moment(),
            base: Some(job.spec.base),
            prefix: job.spec.prefix,
            after: job.position,
        });
        let request =
            Request { operation, expected_bucket_owner: None, expected_source_owner: None, at: None };
        let creator = Creator::decode(&job.spec.creator)?;
        let delegate = creator.delegate(&self.0).await?;
        let allowed = delegate.authorize(&request, &HeaderMap::new()).await?.for_incarnation(id.bucket)?;
        let (keys, effects) = allowed.permitted_undo(&id.name, planned).await?.into_iter().unzip();
        let undo =
            UndoKeys { bucket: id.bucket, keys, author: allowed.author(), entropy: self.0.random.u64() };
        Ok(UndoBatch { job: job.id, revision: job.revision, undo, effects, next })
    }
}

fn step_error(error: ProposeError) -> StepError {
    match error {
        ProposeError::Refused(Refusal::PreconditionFailed) => StepError::Superseded,
        error => undo_error(error).into(),
    }
}
