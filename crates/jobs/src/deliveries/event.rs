//! An event that waits to be sent (changes 9). Its message is written last, since its target's format may change meanwhile.

use super::DeliveryId;
use super::window::Item;
use esker_index::query::{Detail, GetVersion};
use esker_index::records::{ChangedVersion, Requester};
use esker_objects::Objects;
use esker_s3::S3Error;
use esker_s3::events::{EventMessage, MessageStyle, Notice};
use esker_types::Timestamp;
use std::sync::Arc;

#[derive(Clone)]
pub(crate) struct Event {
    /// It contains the target's name, because a broker that serves several targets drops messages whose ids it has seen.
    pub(super) id: String,
    /// `BUCKET/KEY`.
    pub(super) key: String,
    pub(super) content: Content,
}

#[derive(Clone)]
pub(super) enum Content {
    Change(Arc<ChangeEvent>),
    /// The bucket is empty in an operator's test.
    Notice {
        kind: Notice,
        bucket: String,
        date: Timestamp,
    },
}

/// A change, as one rule has selected it.
pub(super) struct ChangeEvent {
    pub(super) delivery: Arc<DeliveryId>,
    /// The canonical id of the bucket's owner.
    pub(super) owner: String,
    pub(super) rule: String,
    pub(super) shows_metadata: bool,
    pub(super) name: &'static str,
    pub(super) date: Timestamp,
    pub(super) requester: Requester,
    pub(super) version: ChangedVersion,
}

impl Item for Event {
    fn key(&self) -> &str {
        &self.key
    }
}

impl Event {
    pub(super) fn notice(kind: Notice, target_id: &str, bucket: &str, date: Timestamp) -> Event {
        let target = target_id.split_once(':').map_or(target_id, |(_, name)| name);
        let word = if kind == Notice::Gap { "gap" } else { "test" };
        Event {
            id: format!("{word}-{bucket}-{target}-{}", date.0),
            key: format!("{bucket}/"),
            content: Content::Notice { kind, bucket: bucket.to_owned(), date },
        }
    }

    pub(super) fn to_s3(&self, objects: &Objects) -> String {
        match &self.content {
            Content::Change(change) => change.message(objects, &change.request_id()).to_string(),
            Content::Notice { kind, bucket, date } => kind.to_s3(bucket, *date),
        }
    }

    /// None for the test that follows new rules: MinIO sends none, so its consumers expect none.
    pub(super) async fn to_minio(&self, objects: &Objects) -> Result<Option<String>, S3Error> {
        Ok(match &self.content {
            Content::Change(change) => {
                let headers = change.headers(objects).await?;
                Some(change.message(objects, &change.request_id()).to_minio(headers.as_deref()))
            }
            Content::Notice { kind: Notice::Test, bucket, .. } if !bucket.is_empty() => None,
            Content::Notice { kind, bucket, .. } => Some(kind.to_minio(bucket)),
        })
    }
}

impl ChangeEvent {
    fn request_id(&self) -> String {
        self.requester.request.map(|id| format!("{id:016X}")).unwrap_or_default()
    }

    fn message<'a>(&'a self, objects: &'a Objects, request_id: &'a str) -> EventMessage<'a> {
        EventMessage {
            style: MessageStyle::Notification {
                configuration_id: &self.rule,
                address: self.requester.address,
            },
            event: self.name,
            time: self.date,
            region: &objects.settings.region,
            author: self.requester.author.as_deref().unwrap_or_default(),
            request_id,
            bucket: &self.delivery.name,
            owner: &self.owner,
            key: &self.version.key,
            version: &self.version.id,
            object: self.version.object.as_ref(),
        }
    }

    /// The version's stored headers, which the feed lacks, if it still exists and the rule's author could read them with HEAD.
    async fn headers(&self, objects: &Objects) -> Result<Option<Vec<(String, String)>>, S3Error> {
        let ChangedVersion { key, id, sequence, object, .. } = self.version.clone();
        if !self.shows_metadata || object.is_none() {
            return Ok(None);
        }
        let query =
            GetVersion { bucket: self.delivery.bucket, key, version: Some(id), detail: Detail::Record };
        let found = objects.metadata.ask(self.delivery.group, query).await?.and_then(|answer| answer.found);
        Ok(found.and_then(|entry| {
            let object = entry.record.object()?;
            let is_foreign = entry.record.access.owner.as_ref().is_some_and(|owner| *owner != self.owner);
            let needs_customer_key =
                object.envelope.as_ref().is_some_and(|envelope| envelope.key_name.is_empty());
            // A later null version has the same id.
            (entry.sequence == sequence && !is_foreign && !needs_customer_key).then(|| object.headers.clone())
        }))
    }
}
