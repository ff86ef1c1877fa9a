//! What tests of notifications share: requests that set rules or call SQS, and the parts of a message.

use crate::digest::md5_base64;
use crate::request::Request;
use serde_json::Value;

/// A rule for the creations and removals of keys with a prefix.
pub fn rule(id: &str, arn: &str, prefix: &str) -> String {
    let filter = match prefix {
        "" => String::new(),
        _ => format!(
            "<Filter><S3Key><FilterRule><Name>prefix</Name><Value>{prefix}</Value></FilterRule></S3Key></Filter>"
        ),
    };
    let events = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>";
    format!("<QueueConfiguration><Id>{id}</Id><Queue>{arn}</Queue>{events}{filter}</QueueConfiguration>")
}

/// Replaces a bucket's rules.
pub fn put_rules(bucket: &str, rules: &[String]) -> Request {
    let body = format!("<NotificationConfiguration>{}</NotificationConfiguration>", rules.concat());
    let request = Request::new("PUT", &format!("/{bucket}?notification"));
    request.header("content-md5", &md5_base64(body.as_bytes())).body(body)
}

/// A call of SQS, for a [`Connection`](crate::connection::Connection).
pub fn sqs(action: &str, arguments: &Value) -> Request {
    Request::new("POST", "/")
        .header("x-amz-target", &format!("AmazonSQS.{action}"))
        .header("content-type", "application/x-amz-json-1.0")
        .body(arguments.to_string())
}

/// What a message says of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The id of the rule that selected it.
    pub rule: String,
    /// The event's name.
    pub event: String,
    /// The key, still encoded.
    pub key: String,
    /// The version's id; empty for a null version.
    pub version: String,
    /// Rises with each change of the key.
    pub sequencer: String,
}

impl Notice {
    /// None for a test event. Any other message without a record has an event such as `esker:Gap`, and nothing else.
    pub fn of(message: &Value) -> Option<Notice> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let record = &message["Records"][0];
        let object = &record["s3"]["object"];
        (message["Event"] != "s3:TestEvent").then(|| Notice {
            rule: text(&record["s3"]["configurationId"]),
            event: text(message.get("Event").unwrap_or(&record["eventName"])),
            key: text(&object["key"]),
            version: text(&object["versionId"]),
            sequencer: text(&object["sequencer"]),
        })
    }
}
