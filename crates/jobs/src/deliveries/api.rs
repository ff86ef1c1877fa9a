//! What operators do with deliveries. Errors can name a target's address, so only operators see them.

use super::messages::Composer;
use super::{Deliveries, DeliveryId, KIND};
use crate::request::{Filter, Steer, no_such_job, visible};
use crate::telemetry::DELIVERY_GAPS_TOTAL;
use esker_access::Action;
use esker_client::api::jobs::{Job, JobStatus};
use esker_index::command::DeliveryChange;
use esker_index::query::{DeliveryStatus, ListDeliveries};
use esker_objects::authorize::Sender;
use esker_s3::events::test_event;
use esker_s3::{ErrorCode, S3Error};

impl Deliveries {
    async fn all(&self) -> Result<Vec<(DeliveryId, DeliveryStatus)>, S3Error> {
        let mut all = Vec::new();
        for group in self.groups() {
            let found = self.objects.metadata.ask(group, ListDeliveries { only_due: false }).await?;
            all.extend(found.into_iter().map(|status| (DeliveryId::new(group, &status), status)));
        }
        Ok(all)
    }

    /// All deliveries. The caller has authorized that, as for the next two.
    pub(crate) async fn list(&self) -> Result<Vec<DeliveryStatus>, S3Error> {
        Ok(self.all().await?.into_iter().map(|(_, status)| status).collect())
    }

    /// Sends a test event from this node, and waits for its confirmation.
    pub(crate) async fn test(&self, target: &str) -> Result<(), S3Error> {
        let message = Composer::new(target).notice("test", test_event, "", self.objects.now());
        let sent = self.destinations.find(target).await?.send(&[message]).await;
        sent.map_err(|error| {
            S3Error::message(ErrorCode::InvalidRequest, format!("The test event failed: {error}"))
        })
    }

    /// Drops the message that fails, or the whole backlog.
    pub(crate) async fn skip(&self, status: &DeliveryStatus, all: bool) -> Result<(), S3Error> {
        let change = match status.position.filter(|_| status.error.is_some()) {
            _ if all => DeliveryChange::SkipAll,
            Some(position) => DeliveryChange::SkipOne(position),
            None => {
                let message = "No event is failing. To drop the whole backlog, pass --all.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
        };
        let mut ids = self.all().await?.into_iter().map(|(id, _)| id);
        let id = ids
            .find(|id| id.bucket == status.bucket && id.target == status.target)
            .ok_or_else(no_such_job)?;
        self.change(&id, change).await?;
        metrics::counter!(DELIVERY_GAPS_TOTAL).increment(u64::from(all));
        Ok(())
    }

    /// The deliveries as jobs, if the sender may see them.
    pub(crate) async fn jobs(&self, sender: &Sender<'_>, filter: &Filter) -> Result<Vec<Job>, S3Error> {
        let may_see =
            sender.may_operate(Action::GetStatus).or_else(|_| sender.may_operate(Action::ManageTargets));
        if visible(may_see)?.is_none() {
            return Ok(Vec::new());
        }
        let all = self.all().await?.into_iter();
        let chosen = all.filter(|(id, _)| filter.bucket.as_ref().is_none_or(|bucket| *bucket == id.name));
        Ok(chosen.map(|(id, status)| shown(&id, status)).collect())
    }

    pub(crate) async fn steer(&self, sender: &Sender<'_>, job: &str, steer: Steer) -> Result<(), S3Error> {
        sender.may_operate(Action::ManageTargets)?;
        let found = self.all().await?.into_iter().find(|(id, _)| id.to_string() == job);
        let (id, status) = found.ok_or_else(no_such_job)?;
        let change = match steer {
            Steer::Pause => DeliveryChange::Pause,
            Steer::Resume => DeliveryChange::Resume,
            Steer::Cancel if status.is_ending => DeliveryChange::Cancel,
            Steer::Cancel => {
                let message = "The bucket still has rules for this target. Remove them first, or drop the backlog with \
                               `esker target skip --all`.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
        };
        self.change(&id, change).await.map(drop)
    }
}

fn shown(id: &DeliveryId, status: DeliveryStatus) -> Job {
    let (state, action) =
        if status.is_paused { (JobStatus::Paused, "resume") } else { (JobStatus::Running, "pause") };
    let parameters = [("bucket", id.name.as_str()), ("target", id.target().1)];
    Job {
        id: id.to_string(),
        kind: KIND.to_owned(),
        state,
        reason: status.error,
        parameters: parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        changed: status.delivered,
        remaining: Some(status.unread),
        actions: [action]
            .into_iter()
            .chain(status.is_ending.then_some("cancel"))
            .map(str::to_owned)
            .collect(),
        ..Job::default()
    }
}
