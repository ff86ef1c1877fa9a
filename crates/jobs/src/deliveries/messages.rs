//! Turns changes into the events that a delivery's rules ask for (changes 7, 9).

use super::courier::Courier;
use super::destination::Destination;
use super::event::{ChangeEvent, Content, Event};
use super::window::Subject;
use super::{Deliveries, DeliveryId};
use crate::job::S3Future;
use bytes::Bytes;
use esker_index::query::DeliveryPage;
use esker_index::records::{ChangeRecord, Position};
use esker_objects::Objects;
use esker_objects::subscription::Subscription;
use esker_s3::events::Notice;
use esker_s3::{ErrorCode, S3Error};
use esker_types::Timestamp;
use std::sync::Arc;

/// Selects one delivery's events.
pub(crate) struct Composer {
    id: Arc<DeliveryId>,
    /// The rules of the last change, as stored and decoded.
    rules: Option<(Bytes, Subscription)>,
    /// The dates of the latest notices that were handed out.
    test: Option<Timestamp>,
    gap: Option<Timestamp>,
}

impl Courier for Composer {
    type Item = Event;
    type Recipient = Destination;

    fn notices(&mut self, page: &DeliveryPage) -> Vec<(Subject, Event)> {
        let gap = page.record.gap.filter(|date| self.gap.replace(*date) != Some(*date));
        let test = page.record.test.filter(|date| self.test.replace(*date) != Some(*date));
        let notice = |kind, date| Event::notice(kind, &self.id.target, page.name.as_str(), date);
        let gap = gap.map(|date| (Subject::Gap(date), notice(Notice::Gap, date)));
        let test = test.map(|date| (Subject::Test(date), notice(Notice::Test, date)));
        gap.into_iter().chain(test).collect()
    }

    /// One event for each rule that selects the change.
    fn items(
        &mut self,
        objects: &Objects,
        page: &DeliveryPage,
        position: Position,
        change: &ChangeRecord,
    ) -> Result<Vec<Event>, S3Error> {
        let (Some(version), Some(stored)) = (change.version(), page.rules.at(position.sequence)) else {
            return Ok(Vec::new());
        };
        let (_, subscription) = match &mut self.rules {
            Some(rules) if rules.0 == *stored => rules,
            rules => {
                let unreadable =
                    || S3Error::message(ErrorCode::InternalError, "This release can't read the rules.");
                let decoded = Subscription::decode(&page.name, stored).ok_or_else(unreadable)?;
                rules.insert((stored.clone(), decoded))
            }
        };
        let mut events = Vec::new();
        for (number, (rule, shows_metadata)) in subscription.rules().enumerate() {
            if !rule.filter.matches(change.name(), version.key.as_str()) {
                continue;
            }
            let content = Content::Change(Arc::new(ChangeEvent {
                delivery: Arc::clone(&self.id),
                owner: objects.account_named(&page.owner)?.canonical.as_str().to_owned(),
                rule: rule.id.clone(),
                shows_metadata,
                name: change.name(),
                date: change.date,
                requester: change.requester.clone(),
                version: version.clone(),
            }));
            let id = format!("{position}-{}-{number}", self.id.target().1);
            events.push(Event { id, key: format!("{}/{}", page.name, version.key.as_str()), content });
        }
        Ok(events)
    }

    fn recipient<'a>(&'a mut self, all: &'a Deliveries) -> S3Future<'a, Destination> {
        Box::pin(async move { all.destinations.find(&self.id.target, Some(self.id.name.as_str())).await })
    }
}

impl Composer {
    pub(super) fn new(id: &DeliveryId) -> Composer {
        Composer { id: Arc::new(id.clone()), rules: None, test: None, gap: None }
    }
}
