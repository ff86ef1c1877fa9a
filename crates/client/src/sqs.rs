//! The built-in queues, through calls of SQS in its JSON protocol.

use crate::{Client, Error, Method, Request};
use esker_s3::auth::Service;
use serde::Serialize;
use serde_json::{Map, Value, json};

const RETENTION: &str = "MessageRetentionPeriod";
const VISIBILITY: &str = "VisibilityTimeout";
const WAIT: &str = "ReceiveMessageWaitTimeSeconds";

/// A queue.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Queue {
    /// Its name.
    pub name: String,
    /// What rules call it.
    pub arn: String,
    /// How many messages wait for a consumer.
    pub messages: u32,
    /// How many more were received, but not yet deleted.
    pub messages_in_flight: u32,
    /// How long a message is kept.
    pub keep_seconds: u32,
    /// How long a received message is hidden from consumers.
    pub visibility_timeout_seconds: u32,
    /// How long a consumer waits for a message.
    pub receive_wait_seconds: u32,
    /// Which buckets may send to it.
    pub policy: Option<Value>,
}

impl Queue {
    /// How many messages purging it would delete.
    pub fn all_messages(&self) -> u64 {
        u64::from(self.messages) + u64::from(self.messages_in_flight)
    }
}

/// What can be set for a queue. None leaves a value as it is, or chooses the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueSettings {
    /// See [`Queue::keep_seconds`].
    pub keep_seconds: Option<u32>,
    /// See [`Queue::visibility_timeout_seconds`].
    pub visibility_timeout_seconds: Option<u32>,
    /// See [`Queue::receive_wait_seconds`].
    pub receive_wait_seconds: Option<u32>,
}

impl QueueSettings {
    fn attributes(self) -> Map<String, Value> {
        let all = [
            (RETENTION, self.keep_seconds),
            (VISIBILITY, self.visibility_timeout_seconds),
            (WAIT, self.receive_wait_seconds),
        ];
        all.into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), Value::String(value?.to_string()))))
            .collect()
    }
}

/// The name in a queue's URL.
pub fn queue_name(url: &str) -> &str {
    url.rsplit('/').next().unwrap_or(url)
}

impl Client {
    /// Makes a call of SQS. Esker takes a queue's name in place of its `QueueUrl`.
    pub async fn sqs(&self, action: &str, input: &Value) -> Result<Value, Error> {
        let mut request = Request::new(Method::POST, "/")
            .header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", &format!("AmazonSQS.{action}"))
            .body(input.to_string());
        request.service = Service::Sqs;
        // A second purge or deletion could take messages that arrived after the first.
        if ["Get", "List", "Create", "Set"].iter().any(|verb| action.starts_with(verb)) {
            request = request.repeatable();
        }
        self.json(request).await
    }

    /// Creates a queue, unless it exists with these settings. Returns its URL.
    pub async fn add_queue(&self, name: &str, settings: QueueSettings) -> Result<String, Error> {
        let input = json!({ "QueueName": name, "Attributes": settings.attributes() });
        let added = self.sqs("CreateQueue", &input).await?;
        added["QueueUrl"].as_str().map(str::to_owned).ok_or_else(|| Error::unreadable(added.to_string()))
    }

    /// The URLs of the account's queues, by name.
    pub async fn queue_urls(&self) -> Result<Vec<String>, Error> {
        // One page holds as many as an account can have.
        let page = self.sqs("ListQueues", &json!({})).await?;
        let urls = page["QueueUrls"].as_array().into_iter().flatten().filter_map(Value::as_str);
        Ok(urls.map(str::to_owned).collect())
    }

    /// A queue, given as `NAME` or `ACCOUNT/NAME`.
    pub async fn queue(&self, name: &str) -> Result<Queue, Error> {
        let input = json!({ "QueueUrl": name, "AttributeNames": ["All"] });
        let reply = self.sqs("GetQueueAttributes", &input).await?;
        let text = |name: &str| reply["Attributes"][name].as_str().unwrap_or_default();
        let number = |name: &str| text(name).parse::<u32>().map_err(|_| Error::unreadable(reply.to_string()));
        Ok(Queue {
            name: queue_name(name).to_owned(),
            arn: text("QueueArn").to_owned(),
            messages: number("ApproximateNumberOfMessages")?,
            messages_in_flight: number("ApproximateNumberOfMessagesNotVisible")?,
            keep_seconds: number(RETENTION)?,
            visibility_timeout_seconds: number(VISIBILITY)?,
            receive_wait_seconds: number(WAIT)?,
            policy: serde_json::from_str(text("Policy")).ok(),
        })
    }

    /// Changes a queue's settings.
    pub async fn set_queue(&self, name: &str, settings: QueueSettings) -> Result<(), Error> {
        let input = json!({ "QueueUrl": name, "Attributes": settings.attributes() });
        self.sqs("SetQueueAttributes", &input).await.map(drop)
    }

    /// Deletes all messages of a queue.
    pub async fn purge_queue(&self, name: &str) -> Result<(), Error> {
        self.sqs("PurgeQueue", &json!({ "QueueUrl": name })).await.map(drop)
    }

    /// Removes a queue with its messages. The events of buckets that still name it wait.
    pub async fn remove_queue(&self, name: &str) -> Result<(), Error> {
        self.sqs("DeleteQueue", &json!({ "QueueUrl": name })).await.map(drop)
    }
}
