//! Calls of SQS, in its JSON protocol.

use crate::{Client, Error, Method, Request};
use esker_s3::auth::Service;
use serde_json::Value;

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
}
