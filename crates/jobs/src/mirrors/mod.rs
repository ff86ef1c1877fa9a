//! Keeps mirrors up to date with their sources (changes 15 to 25). See `docs/internals/mirrors.md`.
//!
//! A mirror's row has all progress, and moves in the commit that applies the changes. So each applies exactly once.

pub(crate) mod api;
mod handover;
mod intake;
mod remote;
mod show;
mod warnings;
mod worker;

pub(crate) use remote::Remote;
pub(crate) use show::{as_of, state};
pub(crate) use warnings::warnings;

use crate::deliveries::Deliveries;
use crate::job::{Found, SharedKind, Step, StepError};
use esker_client::api::mirrors::MIRROR;
use esker_index::command::{ChangeMirror, CommandBody, MirrorChange};
use esker_index::outcome::Done;
use esker_index::query::{GetMirror, ListMirrors, MirrorStatus};
use esker_index::records::{FormerSource, MirrorLink, MirrorRecord, MirrorSource};
use esker_objects::Objects;
use esker_objects::metadata::MetadataClient;
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_objects::route::Route;
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, FormatLevel, GroupId, Timestamp};
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, broadcast};
use worker::Worker;

/// Most extents that all mirrors of a node store at a time. Each takes about 3 MiB of memory.
const EXTENTS_MAX: usize = 96;
/// Most mirrors that copy on a node at a time. Each holds two pages of about 4 MiB.
const COPIES_MAX: usize = 8;

/// Runs, lists and steers mirrors.
#[derive(Clone)]
pub(crate) struct Mirrors {
    objects: Arc<Objects>,
    /// Opens the targets.
    deliveries: Deliveries,
    extents: Arc<Semaphore>,
    copies: Arc<Semaphore>,
    handovers: broadcast::Sender<(GroupId, BucketId)>,
}

impl Mirrors {
    pub(crate) fn new(objects: Arc<Objects>, deliveries: Deliveries) -> Mirrors {
        Mirrors {
            objects,
            deliveries,
            extents: Arc::new(Semaphore::new(EXTENTS_MAX)),
            copies: Arc::new(Semaphore::new(COPIES_MAX)),
            handovers: broadcast::Sender::new(MirrorRecord::PER_GROUP_MAX),
        }
    }

    /// A connection to a source. It sends nothing yet.
    pub(crate) async fn remote(&self, source: &MirrorSource) -> Result<Remote, S3Error> {
        Ok(Remote::new(self.deliveries.store_client(&source.target).await?, source.clone()))
    }

    pub(crate) async fn status(&self, Route { bucket, group }: Route) -> Result<MirrorStatus, S3Error> {
        let found = self.objects.metadata.ask(group, GetMirror { bucket, with_settings: false }).await?;
        found.map(|(status, _)| *status).ok_or_else(|| ErrorCode::NoSuchBucket.into())
    }

    async fn propose(&self, route: Route, command: impl Into<CommandBody>) -> Result<Done, ProposeError> {
        self.objects.metadata.propose(route.group, command.into(), None).await
    }

    async fn change(&self, route: Route, change: MirrorChange) -> Result<(), S3Error> {
        self.propose(route, ChangeMirror { bucket: route.bucket, change }).await.map(drop).map_err(s3_error)
    }

    /// Has this node take a mirror at once, even if it is backing off.
    fn hurry(&self, route: Route) {
        // Without a runner here, another node takes it.
        let _ = self.handovers.send((route.group, route.bucket));
    }
}

/// The link of a bucket that must be a mirror.
pub(crate) fn link_of(status: &MirrorStatus) -> Result<&MirrorLink, S3Error> {
    status
        .record
        .link
        .as_ref()
        .ok_or_else(|| esker_objects::refusal::refused(esker_index::outcome::Refusal::NotAMirror))
}

/// Why the source's `which` change can't be taken yet, and what to do about it.
fn dated_ahead(which: &str, date: Option<Timestamp>) -> String {
    let date = date.map(|date| format!(" {},", format_iso8601(date))).unwrap_or_default();
    format!(
        "The source's {which} change is dated{date} ahead of this cluster's clock, and can't be mirrored until then. Check both \
         clocks. If they are right, the source was written to while its clock was ahead. Unless that date is near, copy its objects to a new bucket \
         there, and mirror that one; see docs/clocks.md."
    )
}

/// What a node does for a bucket.
pub(crate) enum Task {
    Follow(Box<Worker>),
    /// One check of a former source. The next is due when the heartbeat has stood still for the time of a takeover.
    Check(Route, Box<FormerSource>),
}

impl SharedKind for Mirrors {
    type Id = (GroupId, BucketId);
    type Job = Task;
    /// Each waits for its source most of the time, and none may wait for a turn.
    const CONCURRENCY: usize = MirrorRecord::PER_GROUP_MAX;
    const TAKEOVER: Duration = Duration::from_secs(7);
    /// The more clients write, the more there is to mirror.
    const IS_PACED: bool = false;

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
            let mirrors = self.objects.metadata.ask(group, ListMirrors {}).await.unwrap_or_default();
            mirrors
                .into_iter()
                .filter_map(|status| {
                    let (heartbeat, is_vacant) =
                        match (status.record.link, status.record.warnings.former_source) {
                            (Some(link), _) if !link.is_paused => (link.heartbeat, link.claim == 0),
                            (None, Some(former)) => (former.heartbeat, former.heartbeat == 0),
                            _ => return None,
                        };
                    let name = show::job_id(&status.name);
                    Some(Found {
                        id: (group, status.bucket),
                        kind: MIRROR,
                        name,
                        group,
                        heartbeat,
                        is_vacant,
                    })
                })
                .collect()
        })
    }

    fn claim<'a>(&'a self, found: &'a Found<Self::Id>) -> BoxFuture<'a, Result<Task, StepError>> {
        Box::pin(async move {
            let (route, claim) =
                (Route { group: found.id.0, bucket: found.id.1 }, self.objects.random.u64().max(1));
            let MirrorRecord { link, warnings, .. } = self.status(route).await?.record;
            if let (None, Some(former)) = (link, warnings.former_source) {
                return Ok(Task::Check(route, Box::new(former)));
            }
            self.change(route, MirrorChange::Claim { heartbeat: found.heartbeat, claim }).await?;
            Ok(Task::Follow(Box::new(Worker::new(self.clone(), route, claim))))
        })
    }

    fn step<'a>(&'a self, task: &'a mut Task) -> BoxFuture<'a, Result<Step, StepError>> {
        Box::pin(async move {
            match task {
                Task::Follow(worker) => worker.step().await.map(|()| Step::More { commands: 0 }),
                Task::Check(route, former) => {
                    self.check_former_source(*route, former).await?;
                    Ok(Step::Finished)
                }
            }
        })
    }
}
