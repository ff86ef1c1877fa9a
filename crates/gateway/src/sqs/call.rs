//! The calls and their inputs, with the members that AWS's model of SQS gives them. Other members are refused.

use super::address::Queue;
use super::error::{Code, SqsError};
use esker_access::{AccountId, Action};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// Defines inputs. A member whose type is an `Option` may be absent.
macro_rules! inputs {
    ($($name:ident $(<$entry:ident>)? { $($(#[$note:meta])* $member:ident: $kind:ty),* })*) => {$(
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase", deny_unknown_fields)]
        pub(super) struct $name $(<$entry>)? { $($(#[$note])* pub(super) $member: $kind),* }
    )*};
}

inputs! {
    CreateQueue {
        queue_name: String,
        attributes: Option<BTreeMap<String, String>>,
        #[serde(rename = "tags")]
        tags: Option<BTreeMap<String, String>>
    }
    OfQueue { queue_url: String }
    ListQueues { queue_name_prefix: Option<String>, next_token: Option<String>, max_results: Option<u32> }
    GetQueueUrl {
        queue_name: String,
        #[serde(rename = "QueueOwnerAWSAccountId")]
        owner: Option<String>
    }
    GetQueueAttributes { queue_url: String, attribute_names: Option<Vec<String>> }
    SetQueueAttributes { queue_url: String, attributes: BTreeMap<String, String> }
    ReceiveMessage {
        queue_url: String,
        attribute_names: Option<Vec<String>>,
        message_system_attribute_names: Option<Vec<String>>,
        // Events have no message attributes, so no name matches.
        #[serde(rename = "MessageAttributeNames")]
        _message_attribute_names: Option<Vec<String>>,
        max_number_of_messages: Option<u32>,
        visibility_timeout: Option<u32>,
        wait_time_seconds: Option<u32>,
        // It applies only to FIFO queues, but some consumers always send it.
        #[serde(rename = "ReceiveRequestAttemptId")]
        _attempt: Option<String>
    }
    TagQueue { queue_url: String, tags: Option<BTreeMap<String, String>> }
    // Queues have no tags and no dead letters, so there is nothing to remove or to page through.
    UntagQueue {
        queue_url: String,
        #[serde(rename = "TagKeys")]
        _tag_keys: Option<Vec<String>>
    }
    ListSourceQueues {
        queue_url: String,
        #[serde(rename = "NextToken")]
        _next_token: Option<String>,
        #[serde(rename = "MaxResults")]
        _max_results: Option<u32>
    }
    ListMoveTasks {
        source_arn: String,
        #[serde(rename = "MaxResults")]
        _max_results: Option<u32>
    }
    DeleteMessage { queue_url: String, receipt_handle: String }
    ChangeVisibility { queue_url: String, receipt_handle: String, visibility_timeout: u32 }
    Batch<Entry> { queue_url: String, entries: Option<Vec<Entry>> }
    DeleteEntry { id: String, receipt_handle: String }
    VisibilityEntry { id: String, receipt_handle: String, visibility_timeout: Option<u32> }
}

/// Defines the calls with their inputs and permissions, and then those that are refused, with what to do instead.
macro_rules! calls {
    ($($name:ident($input:ty) needs $action:ident,)* ; $($($refused:ident)|+ => $remedy:literal,)*) => {
        pub(super) enum Call { $($name($input),)* }

        impl Call {
            /// The name in logs and metrics of an operation that SQS has.
            pub(super) fn name(operation: &str) -> Option<&'static str> {
                match operation {
                    $(stringify!($name) => Some(concat!("sqs:", stringify!($name))),)*
                    $($(stringify!($refused) => Some(concat!("sqs:", stringify!($refused))),)+)*
                    _ => None,
                }
            }

            /// Returns the call, and the permission that it needs.
            pub(super) fn parse(operation: &str, body: &[u8]) -> Result<(Call, Action), SqsError> {
                match operation {
                    $(stringify!($name) => Ok((Call::$name(input(body)?), Action::$action)),)*
                    $($(stringify!($refused))|+ => Err(SqsError::unsupported(operation, $remedy)),)*
                    _ => Err(Code::InvalidAction.with(format!("SQS has no action {operation}."))),
                }
            }
        }
    };
}

calls! {
    CreateQueue(CreateQueue) needs CreateQueue,
    DeleteQueue(OfQueue) needs DeleteQueue,
    PurgeQueue(OfQueue) needs PurgeQueue,
    ListQueues(ListQueues) needs ListQueues,
    GetQueueUrl(GetQueueUrl) needs GetQueueUrl,
    GetQueueAttributes(GetQueueAttributes) needs GetQueueAttributes,
    SetQueueAttributes(SetQueueAttributes) needs SetQueueAttributes,
    ReceiveMessage(ReceiveMessage) needs ReceiveMessage,
    DeleteMessage(DeleteMessage) needs DeleteMessage,
    DeleteMessageBatch(Batch<DeleteEntry>) needs DeleteMessage,
    ChangeMessageVisibility(ChangeVisibility) needs ChangeMessageVisibility,
    ChangeMessageVisibilityBatch(Batch<VisibilityEntry>) needs ChangeMessageVisibility,
    ListQueueTags(OfQueue) needs ListQueueTags,
    TagQueue(TagQueue) needs TagQueue,
    UntagQueue(UntagQueue) needs UntagQueue,
    ListDeadLetterSourceQueues(ListSourceQueues) needs ListDeadLetterSourceQueues,
    ListMessageMoveTasks(ListMoveTasks) needs ListMessageMoveTasks,
    ;
    SendMessage | SendMessageBatch => "Its queues receive only bucket notifications.",
    AddPermission | RemovePermission => "Grant sqs: actions in IAM policies instead.",
    StartMessageMoveTask | CancelMessageMoveTask => "It has no dead-letter queues.",
}

impl Call {
    /// The queue that it is about. `own` is the caller's account.
    pub(super) fn queue(&self, own: AccountId) -> Result<Queue, SqsError> {
        match self {
            Call::ListQueues(_) => Ok(Queue { account: own, name: "*".to_owned() }),
            Call::CreateQueue(input) => Queue::named(own, &input.queue_name),
            Call::GetQueueUrl(GetQueueUrl { queue_name, owner }) => {
                let invalid =
                    || Code::InvalidParameterValue.with("QueueOwnerAWSAccountId must be 12 digits.");
                Queue::named(
                    owner.as_deref().map_or(Some(own), AccountId::parse).ok_or_else(invalid)?,
                    queue_name,
                )
            }
            Call::ListMessageMoveTasks(input) => Queue::with_arn(&input.source_arn),
            Call::DeleteQueue(OfQueue { queue_url })
            | Call::ListQueueTags(OfQueue { queue_url })
            | Call::TagQueue(TagQueue { queue_url, .. })
            | Call::UntagQueue(UntagQueue { queue_url, .. })
            | Call::ListDeadLetterSourceQueues(ListSourceQueues { queue_url, .. })
            | Call::PurgeQueue(OfQueue { queue_url })
            | Call::GetQueueAttributes(GetQueueAttributes { queue_url, .. })
            | Call::SetQueueAttributes(SetQueueAttributes { queue_url, .. })
            | Call::ReceiveMessage(ReceiveMessage { queue_url, .. })
            | Call::DeleteMessage(DeleteMessage { queue_url, .. })
            | Call::DeleteMessageBatch(Batch { queue_url, .. })
            | Call::ChangeMessageVisibility(ChangeVisibility { queue_url, .. })
            | Call::ChangeMessageVisibilityBatch(Batch { queue_url, .. }) => Queue::at(queue_url, own),
        }
    }
}

fn input<T: DeserializeOwned>(body: &[u8]) -> Result<T, SqsError> {
    // Some SDKs send no body for a call without parameters.
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| Code::InvalidParameterValue.with(format!("The call's JSON is invalid: {error}.")))
}

/// Checks that a parameter is within its bounds.
pub(super) fn within(name: &str, value: u32, least: u32, most: u32) -> Result<u32, SqsError> {
    let invalid =
        || Code::InvalidParameterValue.with(format!("{name} must be from {least} to {most}, not {value}."));
    (least..=most).contains(&value).then_some(value).ok_or_else(invalid)
}
