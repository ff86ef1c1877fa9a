//! The parsers of a call, without a gateway around them, for the fuzzer.

use super::attributes::Given;
use super::call::Call;
use esker_access::AccountId;
use esker_index::records::{QueueAttributes, Receipt};

/// What a call of SQS names.
#[derive(Debug, PartialEq, Eq)]
pub struct SqsInput {
    /// The queue's id.
    pub queue: String,
    /// Those that it sets, and the lowest valid values for the others.
    pub attributes: QueueAttributes,
    /// The message, if the call is about one.
    pub receipt: Option<Receipt>,
}

impl SqsInput {
    /// None if the call would be refused. `own` is the caller's account.
    pub fn parse(operation: &str, body: &[u8], own: AccountId) -> Option<SqsInput> {
        let (call, ..) = Call::parse(operation, body).ok()?;
        let queue = call.queue(own).ok()?;
        let (attributes, handle) = match call {
            Call::CreateQueue(input) => (input.attributes, None),
            Call::SetQueueAttributes(input) => (Some(input.attributes), None),
            Call::DeleteMessage(input) => (None, Some(input.receipt_handle)),
            Call::ChangeMessageVisibility(input) => (None, Some(input.receipt_handle)),
            _ => (None, None),
        };
        let lowest = QueueAttributes { visibility_seconds: 0, retention_seconds: 60, wait_seconds: 0 };
        let attributes = Given::parse(&attributes.unwrap_or_default(), queue.account).ok()?.over(&lowest);
        let receipt = handle.map(|handle| queue.receipt(&handle)).transpose().ok()?;
        Some(SqsInput { queue: queue.id(), attributes, receipt })
    }
}
