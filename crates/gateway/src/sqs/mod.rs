//! The SQS API of built-in queues, in its JSON protocol (changes 12): who calls, and whether they may.
//!
//! A call is authenticated like those of IAM and STS, and authorized before anything shows whether its queue exists.

mod address;
mod attributes;
mod call;
mod error;
pub(crate) mod input;
mod messages;
mod queues;

use crate::arrival::Arrival;
use crate::calls::Doors;
use crate::reply::{Reply, amz_json};
use crate::request_body::RequestBody;
use crate::request_trace;
use address::Queue;
use bytes::Bytes;
use call::Call;
use error::{Code, SqsError};
use esker_access::Action;
use esker_objects::authorize::Authenticated;
use esker_objects::observer;
use esker_s3::request::RequestHead;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use hyper::http::{Method, StatusCode, header};
use serde_json::{Value, json};

/// Whether a request is meant for SQS. The path does not matter, since some SDKs post to the queue's URL. A call in the query
/// protocol is known by its signature.
pub(crate) fn is_call(head: &RequestHead<'_>) -> bool {
    let signature = || head.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    *head.method == Method::POST
        && (operation(head).is_some() || signature().is_some_and(|text| text.contains("/sqs/aws4_request")))
}

fn operation<'a>(head: &RequestHead<'a>) -> Option<&'a str> {
    head.headers.get("x-amz-target")?.to_str().ok()?.strip_prefix("AmazonSQS.")
}

/// Answers a call. `name` becomes its name once it is known.
pub(crate) async fn answer(
    doors: Doors<'_>,
    arrival: Arrival<'_>,
    body: &mut RequestBody,
    id: &str,
    name: &mut &'static str,
) -> Reply {
    let mut reply = match operation(&arrival.request_head()) {
        Some(operation) => match document(doors, arrival, operation, body, name).await {
            Ok(document) => amz_json(StatusCode::OK, document.to_string()),
            Err(error) => error.reply(),
        },
        None => error::query_protocol_refused(id),
    };
    reply.headers_mut().insert("x-amzn-requestid", esker_objects::headers::ascii(id));
    reply
}

async fn document(
    doors: Doors<'_>,
    arrival: Arrival<'_>,
    operation: &str,
    body: &mut RequestBody,
    name: &mut &'static str,
) -> Result<Value, SqsError> {
    if let Some(known) = Call::name(operation) {
        *name = known;
        request_trace::understood(name, None);
    }
    let (body, signed) = doors.receive_small(arrival, body, "sqs").await?;
    if !arrival.request_head().query.is_empty() {
        return Err(Code::InvalidParameterValue.with("Send the parameters in the JSON body, not in the URL."));
    }
    let (call, action) = Call::parse(operation, &body)?;
    let core = arrival.core;
    let own = signed.caller.principal.account().map_or(core.first_account().id, |own| own.id);
    let queue = call.queue(own)?;
    observer::audited(|notes| {
        notes.resource = Some(queue.arn(&core.settings.region));
        notes.is_change = matches!(
            action,
            Action::CreateQueue | Action::DeleteQueue | Action::PurgeQueue | Action::SetQueueAttributes
        );
    });
    let cx = CallContext { doors, arrival: arrival.after_body(), body, signed, action, queue };
    cx.authorize().await?;
    core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
    match call {
        Call::CreateQueue(input) => queues::create(&cx, &input).await,
        Call::DeleteQueue(_) => queues::delete(&cx).await,
        Call::PurgeQueue(_) => queues::purge(&cx).await,
        Call::ListQueues(input) => queues::list(&cx, &input).await,
        Call::GetQueueUrl(_) => queues::if_exists(&cx, json!({"QueueUrl": cx.queue.url(cx.arrival)})).await,
        Call::TagQueue(input) => {
            queues::refuse_tags(input.tags.as_ref())?;
            queues::if_exists(&cx, json!({})).await
        }
        Call::ListQueueTags(_) | Call::UntagQueue(_) => queues::if_exists(&cx, json!({})).await,
        Call::ListDeadLetterSourceQueues(_) => queues::if_exists(&cx, json!({"queueUrls": []})).await,
        Call::ListMessageMoveTasks(_) => queues::if_exists(&cx, json!({"Results": []})).await,
        Call::GetQueueAttributes(input) => queues::attributes(&cx, &input).await,
        Call::SetQueueAttributes(input) => queues::configure(&cx, &input).await,
        Call::ReceiveMessage(input) => messages::receive(&cx, &input).await,
        Call::DeleteMessage(input) => messages::delete(&cx, &input).await,
        Call::DeleteMessageBatch(input) => messages::delete_batch(&cx, &input).await,
        Call::ChangeMessageVisibility(input) => messages::change_visibility(&cx, &input).await,
        Call::ChangeMessageVisibilityBatch(input) => messages::change_visibility_batch(&cx, &input).await,
    }
}

/// A call whose signature is right.
struct CallContext<'a> {
    doors: Doors<'a>,
    arrival: Arrival<'a>,
    body: Bytes,
    signed: Authenticated,
    action: Action,
    queue: Queue,
}

impl CallContext<'_> {
    /// Before somebody is refused, the node looks for policies that it has not heard of yet.
    async fn authorize(&self) -> Result<(), S3Error> {
        let (identities, Queue { account, name }) = (&self.arrival.core.identities, &self.queue);
        let known = identities.latest().version();
        let decision = self.arrival.sender(Some(&self.signed)).may_use_target(self.action, *account, name);
        if decision.is_err() && identities.has_changed_since(known).await? {
            return self.authorize_again().await;
        }
        decision
    }

    /// Decides the call by the present keys, policies and time.
    async fn authorize_again(&self) -> Result<(), S3Error> {
        let core = self.arrival.core;
        core.identities.refreshed().await?;
        let arrival = self.arrival.after_body();
        let signed = self.doors.authenticator.authenticate_call(arrival, &self.body)?;
        let signed = signed.ok_or(ErrorCode::AccessDenied)?;
        arrival.sender(Some(&signed)).may_use_target(self.action, self.queue.account, &self.queue.name)
    }
}
