//! Sends the events or the objects of buckets to their targets (changes 7, 10, 29). See `docs/internals/notifications.md`.
//!
//! A message goes out first and the position follows, so a crash repeats events and loses none.

pub(crate) mod api;
mod courier;
mod destination;
mod event;
mod messages;
mod replication;
mod window;
mod worker;

pub use destination::{NetworkSinks, Sinks};

use crate::job::{Found, SharedKind, Step, StepError};
use crate::telemetry::{DELIVERY_GAPS_TOTAL, REPLICATION_FAILED_TOTAL};
use destination::Destinations;
use esker_client::api::jobs::{DELIVERY, REPLICATION};
use esker_index::command::{ChangeDelivery, DeliveryChange};
use esker_index::outcome::Done;
use esker_index::query::{DeliveryStatus, ListDeliveries};
use esker_index::records::DeliveryRecord;
use esker_objects::Objects;
use esker_objects::metadata::MetadataClient;
use esker_objects::refusal::s3_error;
use esker_s3::S3Error;
use esker_types::{BucketId, BucketName, FormatLevel, GroupId};
use futures::future::BoxFuture;
use messages::Composer;
use replication::{Replicator, Room};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use worker::Worker;

const CONCURRENCY: usize = 128;

/// Runs, lists and steers deliveries.
#[derive(Clone)]
pub(crate) struct Deliveries {
    objects: Arc<Objects>,
    destinations: Arc<Destinations>,
    /// Each worker holds a reference.
    slots: Arc<()>,
    room: Arc<Room>,
}

/// A delivery that this node has claimed.
pub(crate) enum Claimed {
    Events(Box<Worker<Composer>>),
    Objects(Box<Worker<Replicator>>),
}

/// Identifies a delivery.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DeliveryId {
    group: GroupId,
    bucket: BucketId,
    name: BucketName,
    target: String,
}

impl DeliveryId {
    fn new(group: GroupId, status: &DeliveryStatus) -> DeliveryId {
        DeliveryId { group, bucket: status.bucket, name: status.name.clone(), target: status.target.clone() }
    }

    fn kind(&self) -> &'static str {
        if DeliveryRecord::split_name(&self.target).1.is_some() { REPLICATION } else { DELIVERY }
    }

    /// The target's account, and its name with the destination of a replication.
    fn target(&self) -> (&str, &str) {
        self.target.split_once(':').unwrap_or(("", &self.target))
    }
}

impl fmt::Display for DeliveryId {
    /// The job's id. Names alone are ambiguous, since a delivery can outlive its bucket.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (account, target) = self.target();
        write!(f, "{}:{}:{target}:{}:{account}", self.kind(), self.name, self.bucket.0)
    }
}

impl Deliveries {
    pub(crate) fn new(objects: Arc<Objects>, sinks: Arc<dyn Sinks>) -> Deliveries {
        // A counter that appears with its first event would hide that event.
        metrics::counter!(DELIVERY_GAPS_TOTAL).increment(0);
        metrics::counter!(REPLICATION_FAILED_TOTAL).increment(0);
        let destinations = Arc::new(Destinations::new(Arc::clone(&objects), sinks));
        Deliveries { objects, destinations, slots: Arc::default(), room: Arc::default() }
    }

    fn late_millis(&self) -> u64 {
        u64::try_from(self.destinations.sinks.late_max().as_millis()).unwrap_or(u64::MAX)
    }

    /// The index also lists a replication that has nothing to do but a scan at a later time.
    fn is_due(&self, status: &DeliveryStatus) -> bool {
        let scan =
            status.replication.as_ref().map(|it| it.scan_after(self.objects.now(), self.late_millis()));
        scan != Some(None) || status.unread > 0 || status.position.is_none()
    }

    async fn change(&self, id: &DeliveryId, change: DeliveryChange) -> Result<Done, S3Error> {
        let command = ChangeDelivery { bucket: id.bucket, target: id.target.clone(), change }.into();
        self.objects.metadata.propose(id.group, command, None).await.map_err(s3_error)
    }
}

impl SharedKind for Deliveries {
    type Id = DeliveryId;
    type Job = Claimed;
    const CONCURRENCY: usize = CONCURRENCY;
    const TAKEOVER: Duration = Duration::from_secs(4);
    /// The more clients write, the more there is to deliver.
    const IS_PACED: bool = false;
    const TURN: Option<Duration> = Some(Duration::from_secs(30));

    fn groups(&self) -> Option<&MetadataClient> {
        Some(&self.objects.metadata)
    }

    fn find(&self, group: GroupId) -> BoxFuture<'_, Vec<Found<DeliveryId>>> {
        Box::pin(async move {
            if self.objects.metadata.level(group) < FormatLevel::Five {
                return Vec::new();
            }
            let due =
                self.objects.metadata.ask(group, ListDeliveries { only_due: true }).await.unwrap_or_default();
            due.iter()
                .filter(|status| self.is_due(status))
                .map(|status| {
                    let id = DeliveryId::new(group, status);
                    let (name, heartbeat, is_vacant) = (id.to_string(), status.revision, !status.is_claimed);
                    Found { kind: id.kind(), id, name, group, heartbeat, is_vacant }
                })
                .collect()
        })
    }

    fn claim<'a>(&'a self, found: &'a Found<DeliveryId>) -> BoxFuture<'a, Result<Claimed, StepError>> {
        Box::pin(async move {
            let (id, revision) = (&found.id, found.heartbeat);
            Ok(match id.kind() {
                // Rules that are set after they were read raise the revision, so that the claim fails.
                REPLICATION => Claimed::Objects(Box::new(
                    Worker::claim(self, id, revision, Replicator::load(self, id).await?).await?,
                )),
                _ => Claimed::Events(Box::new(Worker::claim(self, id, revision, Composer::new(id)).await?)),
            })
        })
    }

    fn step<'a>(&'a self, claimed: &'a mut Claimed) -> BoxFuture<'a, Result<Step, StepError>> {
        Box::pin(async move {
            match claimed {
                Claimed::Events(worker) => worker.step(self).await,
                Claimed::Objects(worker) => worker.step(self).await,
            }
        })
    }
}
