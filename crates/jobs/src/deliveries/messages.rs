//! Turns changes into the messages that a delivery's rules ask for (changes 7, 9).

use super::Deliveries;
use super::courier::Courier;
use super::destination::Destination;
use super::window::{Item, Subject};
use crate::job::S3Future;
use bytes::Bytes;
use esker_index::query::DeliveryPage;
use esker_index::records::{ChangeRecord, Position};
use esker_objects::Objects;
use esker_objects::bucket_settings::BucketSetting as _;
use esker_s3::events::{EventMessage, MessageStyle, gap_event, test_event};
use esker_s3::notification::NotificationConfiguration;
use esker_s3::{ErrorCode, S3Error};
use esker_sinks::Message;
use esker_types::Timestamp;

/// Writes one delivery's messages.
pub(crate) struct Composer {
    target_id: String,
    /// The target's name. Ids contain it, because a broker that serves several targets drops messages whose ids it has seen.
    target: String,
    /// The rules of the last change, as stored and decoded.
    rules: Option<(Bytes, NotificationConfiguration)>,
    /// The dates of the latest notices that were handed out.
    test: Option<Timestamp>,
    gap: Option<Timestamp>,
}

impl Item for Message {
    fn key(&self) -> &str {
        &self.key
    }
}

impl Courier for Composer {
    type Item = Message;
    type Recipient = Destination;

    fn notices(&mut self, page: &DeliveryPage) -> Vec<(Subject, Message)> {
        let gap = page.record.gap.filter(|date| self.gap.replace(*date) != Some(*date));
        let test = page.record.test.filter(|date| self.test.replace(*date) != Some(*date));
        let gap =
            gap.map(|date| (Subject::Gap(date), self.notice("gap", gap_event, page.name.as_str(), date)));
        let test =
            test.map(|date| (Subject::Test(date), self.notice("test", test_event, page.name.as_str(), date)));
        gap.into_iter().chain(test).collect()
    }

    /// One message for each rule that selects the change.
    fn items(
        &mut self,
        objects: &Objects,
        page: &DeliveryPage,
        position: Position,
        change: &ChangeRecord,
    ) -> Result<Vec<Message>, S3Error> {
        let (Some(version), Some(stored)) = (change.version(), page.rules.at(position.sequence)) else {
            return Ok(Vec::new());
        };
        let (_, configuration) = match &mut self.rules {
            Some(rules) if rules.0 == *stored => rules,
            rules => {
                let unreadable =
                    || S3Error::message(ErrorCode::InternalError, "This release can't read the rules.");
                let decoded = NotificationConfiguration::decode(&page.name, stored).ok_or_else(unreadable)?;
                rules.insert((stored.clone(), decoded))
            }
        };
        let (event, mut messages) = (change.name(), Vec::new());
        let rules = configuration.rules.iter().enumerate();
        for (number, rule) in rules.filter(|(_, rule)| rule.filter.matches(event, version.key.as_str())) {
            let owner = objects.account_named(&page.owner)?;
            let request_id = change.requester.request.map(|id| format!("{id:016X}")).unwrap_or_default();
            let body = EventMessage {
                style: MessageStyle::Notification {
                    configuration_id: &rule.id,
                    address: change.requester.address,
                },
                event,
                time: change.date,
                region: &objects.settings.region,
                author: change.requester.author.as_deref().unwrap_or_default(),
                request_id: &request_id,
                bucket: &page.name,
                owner: owner.canonical.as_str(),
                key: &version.key,
                version: &version.id,
                object: version.object.as_ref(),
            };
            messages.push(Message {
                id: format!("{position}-{}-{number}", self.target),
                key: format!("{}/{}", page.name, version.key.as_str()),
                body: body.to_string().into(),
            });
        }
        Ok(messages)
    }

    fn recipient<'a>(&'a mut self, all: &'a Deliveries) -> S3Future<'a, Destination> {
        Box::pin(async move { all.destinations.find(&self.target_id).await })
    }
}

impl Composer {
    pub(super) fn new(id: &str) -> Composer {
        let target = id.split_once(':').map_or(id, |(_, name)| name).to_owned();
        Composer { target_id: id.to_owned(), target, rules: None, test: None, gap: None }
    }

    /// A test event, or the message about a gap.
    pub(super) fn notice(
        &self,
        kind: &str,
        write: fn(&str, Timestamp) -> String,
        bucket: &str,
        date: Timestamp,
    ) -> Message {
        Message {
            id: format!("{kind}-{bucket}-{}-{}", self.target, date.0),
            key: format!("{bucket}/"),
            body: write(bucket, date).into(),
        }
    }
}
