//! What operators do with deliveries. Errors can name a target's address, so only operators see them.

use super::courier::Recipient as _;
use super::event::Event;
use super::{Deliveries, DeliveryId, replication};
use crate::job::S3Future;
use crate::request::{Family, Filter, Steer, no_such_job, visible};
use crate::telemetry::DELIVERY_GAPS_TOTAL;
use esker_access::Action;
use esker_client::api::jobs::{Job, JobFailure, JobPage, JobStatus};
use esker_client::api::targets::Skipped;
use esker_client::{Client, Error};
use esker_index::command::DeliveryChange;
use esker_index::query::{DeliveryStatus, ListDeliveries, ReadDelivery};
use esker_index::records::ReplicationProgress;
use esker_objects::authorize::Sender;
use esker_s3::events::Notice;
use esker_s3::{ErrorCode, S3Error};
use esker_sinks::Target;
use esker_types::BucketName;
use esker_types::FormatLevel;

impl Deliveries {
    async fn all(&self) -> Result<Vec<(DeliveryId, DeliveryStatus)>, S3Error> {
        let mut all = Vec::new();
        for group in self.objects.metadata.groups_at(FormatLevel::Five).await? {
            let found = self.objects.metadata.ask(group, ListDeliveries { only_due: false }).await?;
            all.extend(found.into_iter().map(|status| (DeliveryId::new(group, &status), status)));
        }
        Ok(all)
    }

    /// All deliveries. The caller has authorized that, as for the next two.
    pub(crate) async fn statuses(&self) -> Result<Vec<DeliveryStatus>, S3Error> {
        Ok(self.all().await?.into_iter().map(|(_, status)| status).collect())
    }

    /// Checks the URL, the secret and the CA of a store, without connecting to it.
    pub(crate) fn open_store(&self, target: &Target) -> Result<Client, String> {
        self.destinations.sinks.open_store(target).map_err(|error| error.0)
    }

    /// Checks that the store with this id lets its keys list a bucket, or that it accepts them at all.
    pub(crate) async fn check_store(&self, target: &str, bucket: Option<&BucketName>) -> Result<(), S3Error> {
        let client = replication::open(self, &replication::find(&self.objects, target).await?)?;
        let checked = match bucket {
            None => replication::check_keys(&client)
                .await
                .map_err(|error| format!("The store can't be used: {error}")),
            Some(bucket) => replication::check(&client, bucket.as_str()).await.map(drop).map_err(|error| {
                match error {
                Error::Refused(refusal) if refusal.status.is_client_error() => {
                    format!("The destination bucket {bucket} can't be listed: {refusal}")
                }
                // Other errors can name the store's address.
                _ => {
                    "The target does not answer as an S3 store. An operator sees why with esker target test."
                        .to_owned()
                }
            }
            }),
        };
        checked.map_err(|error| S3Error::message(ErrorCode::InvalidRequest, error))
    }

    /// Sends a test event from this node, and waits for its confirmation.
    pub(crate) async fn test(&self, target: &str) -> Result<(), S3Error> {
        let message = Event::notice(Notice::Test, target, "", self.objects.now());
        let sent = self.destinations.find(target, None).await?.send(&[message]).await;
        sent.map_err(|error| {
            S3Error::message(ErrorCode::InvalidRequest, format!("The test event failed: {error}"))
        })
    }

    /// Drops the message that fails, or the whole backlog.
    pub(crate) async fn skip(&self, status: &DeliveryStatus, all: bool) -> Result<Option<Skipped>, S3Error> {
        let change = match status.position.filter(|_| status.error.is_some()) {
            _ if all => DeliveryChange::SkipAll,
            Some(_) if status.replication.as_ref().is_some_and(|progress| progress.stuck.is_none()) => {
                let message = "The replication fails, but not at an object. See esker target list.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
            Some(position) => DeliveryChange::SkipOne(position),
            None => {
                let message = "No event is failing at the moment; after a skip, the next attempt takes up to 16 seconds. See \
                               esker target list. To drop the whole backlog, pass --all.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
        };
        let deliveries = self.all().await?;
        if let Some(reason) = wait_reason(&deliveries, status).filter(|_| all) {
            return Err(S3Error::message(
                ErrorCode::InvalidRequest,
                format!("Nothing was skipped. {reason}"),
            ));
        }
        let mut ids = deliveries.into_iter().map(|(id, _)| id);
        let id = ids
            .find(|id| id.bucket == status.bucket && id.target == status.target)
            .ok_or_else(no_such_job)?;
        let skipped =
            if all || status.replication.is_some() { None } else { self.failing_change(&id, status).await? };
        self.change(&id, change).await?;
        metrics::counter!(DELIVERY_GAPS_TOTAL).increment(u64::from(all));
        tracing::warn!(job = %id, all, ?skipped, "an operator has skipped events");
        Ok(skipped)
    }

    /// The change after the delivery's position, unless what fails is the message about a gap.
    async fn failing_change(
        &self,
        id: &DeliveryId,
        status: &DeliveryStatus,
    ) -> Result<Option<Skipped>, S3Error> {
        let (bucket, target) = (id.bucket, id.target.clone());
        let query = ReadDelivery { bucket, target, after: status.position, max: 1, waits: false };
        let page = self.objects.metadata.ask(id.group, query).await?.filter(|page| page.record.gap.is_none());
        Ok(page.and_then(|page| {
            let (_, change) = page.page.changes.first()?;
            let version = change.version()?;
            let (key, version_id) = (version.key.as_str().to_owned(), version.id.to_string());
            Some(Skipped { event: change.name().to_owned(), key, version_id })
        }))
    }
}

impl Family for Deliveries {
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage> {
        Box::pin(async move {
            let may_see =
                sender.may_operate(Action::GetStatus).or_else(|_| sender.may_operate(Action::ManageTargets));
            if visible(may_see)?.is_none() {
                return Ok(JobPage::default());
            }
            let all = self.all().await?;
            let chosen =
                all.iter().filter(|(id, _)| filter.bucket.as_ref().is_none_or(|bucket| *bucket == id.name));
            Ok(JobPage {
                jobs: chosen.map(|(id, status)| shown(id, status, wait_reason(&all, status))).collect(),
                next: None,
            })
        })
    }

    fn steer<'a>(&'a self, sender: &'a Sender<'a>, job: &'a str, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            sender.may_operate(Action::ManageTargets)?;
            let found = self.all().await?.into_iter().find(|(id, _)| id.to_string() == job);
            let (id, status) = found.ok_or_else(no_such_job)?;
            let change = match steer {
                Steer::Pause => DeliveryChange::Pause,
                Steer::Resume => DeliveryChange::Resume,
                Steer::Cancel if status.is_ending => DeliveryChange::Cancel,
                Steer::Cancel if status.replication.is_some() => {
                    let message =
                        "A replication ends with its rules. Remove them with DeleteBucketReplication.";
                    return Err(S3Error::message(ErrorCode::InvalidRequest, message));
                }
                Steer::Cancel => {
                    let message = "The bucket still has rules for this target. Remove them first, or drop the backlog with \
                               `esker target skip --all`.";
                    return Err(S3Error::message(ErrorCode::InvalidRequest, message));
                }
            };
            let drops_events = change == DeliveryChange::Cancel && status.unread > 0;
            self.change(&id, change).await?;
            metrics::counter!(DELIVERY_GAPS_TOTAL).increment(u64::from(drops_events));
            Ok(())
        })
    }
}

/// Why a delivery is not due, if that is the backlog of an earlier bucket of its name (changes 10).
fn wait_reason(all: &[(DeliveryId, DeliveryStatus)], status: &DeliveryStatus) -> Option<String> {
    let (id, _) = all.iter().find(|(_, other)| {
        other.bucket < status.bucket
            && other.unread > 0
            && (&other.name, &other.target) == (&status.name, &status.target)
    })?;
    Some(format!(
        "The events of a deleted bucket of this name go first. To drop them, run esker job cancel {id}"
    ))
}

fn shown(id: &DeliveryId, status: &DeliveryStatus, wait_reason: Option<String>) -> Job {
    let (state, action) =
        if status.is_paused { (JobStatus::Paused, "resume") } else { (JobStatus::Running, "pause") };
    let progress = status.replication.as_ref();
    let scan = progress.filter(|progress| progress.is_scan_owed).map(|_| ("scan", "unfinished"));
    let parameters = [("bucket", id.name.as_str()), ("target", id.target().1)].into_iter().chain(scan);
    Job {
        id: id.to_string(),
        kind: id.kind().to_owned(),
        state,
        reason: wait_reason.or_else(|| status.error.clone()),
        parameters: parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        changed: status.delivered,
        failed: progress.map_or(0, |progress| progress.failures.count),
        failures: progress.map(latest_failures).unwrap_or_default(),
        remaining: Some(status.unread),
        actions: [action]
            .into_iter()
            .chain(status.is_ending.then_some("cancel"))
            .map(str::to_owned)
            .collect(),
        ..Job::default()
    }
}

fn latest_failures(progress: &ReplicationProgress) -> Vec<JobFailure> {
    let alike = progress.failures.examples.chunk_by(|one, next| one.reason == next.reason);
    let shown = alike.map(|alike| JobFailure {
        reason: alike[0].reason.clone(),
        count: alike.len() as u64,
        items: alike.iter().map(|failure| failure.key.clone()).collect(),
    });
    shown.collect()
}
