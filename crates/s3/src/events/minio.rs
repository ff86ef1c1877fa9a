//! Events as MinIO names them and sends them to its targets (changes 9).

use super::{EventMessage, MessageStyle, Quoted, family};
use crate::encoding::encode;
use crate::request::object_headers::DEFAULT_CONTENT_TYPE;
use crate::times::format_iso8601;
use esker_types::VersionId;
use std::fmt::Write as _;

/// The events that MinIO has under other names: Esker's name, then MinIO's.
pub(super) const NAMES: [(&str, &str); 6] = [
    ("LifecycleExpiration:Delete", "ObjectRemoved:Delete"),
    ("LifecycleExpiration:DeleteMarkerCreated", "ObjectRemoved:DeleteMarkerCreated"),
    ("ObjectLegalHold:Put", "ObjectCreated:PutLegalHold"),
    ("ObjectRetention:Put", "ObjectCreated:PutRetention"),
    ("ObjectTagging:Delete", "ObjectCreated:DeleteTagging"),
    ("ObjectTagging:Put", "ObjectCreated:PutTagging"),
];

impl EventMessage<'_> {
    /// The message in MinIO's format. `headers` are those that are stored with the object, if they are known and may be shown.
    pub fn to_minio(&self, headers: Option<&[(String, String)]>) -> String {
        let event = NAMES.iter().find(|(own, _)| *own == self.event).map_or(self.event, |(_, name)| *name);
        let (rule, address) = match self.style {
            MessageStyle::Notification { configuration_id, address } => (configuration_id, address),
            MessageStyle::Watch => ("watch", None),
        };
        let mut object = format!(r#""key":"{}""#, encode(self.key.as_str()).replace("%20", "+"));
        if let Some((size, etag)) = self.object.filter(|_| family(event) != "ObjectRemoved") {
            let _ = write!(
                object,
                r#","size":{size},"eTag":{},{}"#,
                Quoted(&etag.to_string()),
                metadata(headers)
            );
        }
        if *self.version != VersionId::Null {
            let _ = write!(object, r#","versionId":{}"#, Quoted(&self.version.to_string()));
        }
        let path = format!("{}/{}", self.bucket, self.key.as_str());
        format!(
            concat!(
                r#"{{"EventName":"s3:{event}","Key":{path},"Records":[{{"eventVersion":"2.0","eventSource":"minio:s3","#,
                r#""awsRegion":{region},"eventTime":"{time}","eventName":"s3:{event}","userIdentity":{{"principalId":{author}}},"#,
                r#""requestParameters":{{"principalId":{author},"region":{region},"sourceIPAddress":"{address}"}},"#,
                r#""responseElements":{{"x-amz-id-2":{id},"x-amz-request-id":{id},"#,
                r#""x-minio-deployment-id":"","x-minio-origin-endpoint":""}},"#,
                r#""s3":{{"s3SchemaVersion":"1.0","configurationId":{rule},"bucket":{{"name":"{bucket}","#,
                r#""ownerIdentity":{{"principalId":{owner}}},"arn":"arn:aws:s3:::{bucket}"}},"#,
                r#""object":{{{object},"sequencer":"{sequencer:016X}"}}}},"#,
                r#""source":{{"host":"{address}","port":"","userAgent":""}}}}]}}"#,
            ),
            event = event,
            path = Quoted(&path),
            region = Quoted(self.region),
            time = format_iso8601(self.time),
            author = Quoted(self.author),
            address = address.map(|it| it.to_canonical().to_string()).unwrap_or_default(),
            id = Quoted(self.request_id),
            rule = Quoted(rule),
            bucket = self.bucket,
            owner = Quoted(self.owner),
            object = object,
            // MinIO counts nanoseconds, and a consumer may compare this with the last one that MinIO sent.
            sequencer = self.time.0.saturating_mul(1000),
        )
    }
}

/// Both members are there even if they are unknown, since a consumer that fails on a message stops its delivery.
fn metadata(headers: Option<&[(String, String)]>) -> String {
    let Some(headers) = headers else { return r#""contentType":"","userMetadata":{}"#.to_owned() };
    let content_type = headers.iter().find(|(name, _)| name == "content-type");
    let content_type = Quoted(content_type.map_or(DEFAULT_CONTENT_TYPE, |(_, value)| value.as_str()));
    let mut text = format!(r#""contentType":{content_type},"userMetadata":{{"content-type":{content_type}"#);
    for (name, value) in headers {
        let name = match name.as_str() {
            "cache-control" | "content-disposition" | "content-encoding" | "content-language" => name.clone(),
            _ if name.starts_with("x-amz-meta-") => name.split_inclusive('-').map(capitalized).collect(),
            _ => continue,
        };
        let _ = write!(text, ",{}:{}", Quoted(&name), Quoted(as_utf8(value).as_ref().unwrap_or(value)));
    }
    text + "}"
}

/// A stored value has one character for each byte that the client sent.
fn as_utf8(value: &str) -> Option<String> {
    String::from_utf8(value.chars().map(|it| u8::try_from(it).ok()).collect::<Option<_>>()?).ok()
}

fn capitalized(word: &str) -> String {
    word.char_indices()
        .map(|(at, letter)| if at == 0 { letter.to_ascii_uppercase() } else { letter })
        .collect()
}
