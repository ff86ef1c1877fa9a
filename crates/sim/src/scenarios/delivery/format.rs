//! What the messages of each format must say (changes 9).

use crate::clients::content::length;
use esker_index::records::{ChangeRecord, ChangedVersion};
use esker_s3::times::format_iso8601;
use esker_types::{Timestamp, VersionId};
use serde_json::Value;

/// The member in which the webhook notes the id that came with a message.
pub(super) const MESSAGE_ID: &str = "messageId";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Format {
    #[default]
    S3,
    Minio,
}

impl Format {
    /// The name of a change's event, without `s3:`.
    pub(super) fn name(self, change: &ChangeRecord) -> &'static str {
        match change.name() {
            name if self == Format::S3 => name,
            "LifecycleExpiration:Delete" => "ObjectRemoved:Delete",
            "LifecycleExpiration:DeleteMarkerCreated" => "ObjectRemoved:DeleteMarkerCreated",
            "ObjectLegalHold:Put" => "ObjectCreated:PutLegalHold",
            "ObjectRetention:Put" => "ObjectCreated:PutRetention",
            "ObjectTagging:Delete" => "ObjectCreated:DeleteTagging",
            "ObjectTagging:Put" => "ObjectCreated:PutTagging",
            name => name,
        }
    }

    pub(super) fn sequencer(self, change: &ChangeRecord) -> String {
        format!("{:016X}", change.date.0.saturating_mul(if self == Format::Minio { 1000 } else { 1 }))
    }

    /// The time of the gap in this bucket's events, if the message tells of one. In MinIO's format, only its id has that.
    pub(super) fn gap(self, message: &Value, bucket: &str) -> Option<String> {
        match self {
            Format::S3 if message["Event"] == "esker:Gap" && message["Bucket"] == bucket => {
                message["Time"].as_str().map(str::to_owned)
            }
            Format::Minio
                if message["EventName"] == "esker:Gap" && message["Key"] == format!("{bucket}/") =>
            {
                let (_, micros) = message[MESSAGE_ID].as_str()?.rsplit_once('-')?;
                Some(format_iso8601(Timestamp(micros.parse().ok()?)))
            }
            _ => None,
        }
    }

    pub(super) fn describes(self, message: &Value, bucket: &str, change: &ChangeRecord) -> bool {
        let Some(version) = change.version() else { return false };
        let (record, name) = (&message["Records"][0], self.name(change));
        let (object, key, id) = (&record["s3"]["object"], version.key.as_str(), &version.id);
        let fits_format = match self {
            Format::S3 => record["eventName"] == name && object["key"] == key,
            Format::Minio => {
                record["eventName"] == format!("s3:{name}")
                    && message["EventName"] == record["eventName"]
                    && message["Key"] == format!("{bucket}/{key}")
                    && record["eventSource"] == "minio:s3"
                    && record["eventTime"] == format_iso8601(change.date)
                    && object["key"] == key.replace('/', "%2F")
                    && describes_content(object, name, version)
            }
        };
        fits_format
            && object["versionId"].as_str() == (*id != VersionId::Null).then(|| id.to_string()).as_deref()
    }
}

/// The value that an event's metadata shows. It is absent if the version was gone by then.
pub(super) fn shown_value(object: &Value) -> Option<&str> {
    object["userMetadata"]["X-Amz-Meta-Value"].as_str()
}

/// Metadata is read when the event is sent. That of a later version would name a value of another length.
fn describes_content(object: &Value, name: &str, version: &ChangedVersion) -> bool {
    let Some((size, etag)) = version.object.as_ref().filter(|_| name.starts_with("ObjectCreated")) else {
        return ["size", "eTag", "contentType", "userMetadata"]
            .iter()
            .all(|member| object.get(member).is_none());
    };
    let has_size = |value| length(esker_checker::Value(value)) as u64 == *size;
    object["size"] == *size
        && object["eTag"].as_str() == Some(etag.to_string().as_str())
        && object["contentType"].is_string()
        && object["userMetadata"].is_object()
        && shown_value(object).is_none_or(|text| text.parse().is_ok_and(has_size))
}
