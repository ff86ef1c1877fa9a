//! The calls that receive, delete and hide messages (changes 12, 13).

use super::CallContext;
use super::address::{Queue, md5_hex};
use super::attributes::{VISIBILITY_SECONDS_MAX, WAIT_SECONDS_MAX};
use super::call::{
    Batch, ChangeVisibility, DeleteEntry, DeleteMessage, ReceiveMessage, VisibilityEntry, within,
};
use super::error::{Code, SqsError};
use crate::follower;
use esker_index::records::{MessageRecord, Receipt};
use esker_objects::queues::ReceiveRequest;
use esker_s3::S3Error;
use esker_s3::notification::is_target_name;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Most messages in one call.
const BATCH_MAX: u32 = 10;

pub(super) async fn receive(cx: &CallContext<'_>, input: &ReceiveMessage) -> Result<Value, SqsError> {
    let wait = input.wait_time_seconds.map(|seconds| within("WaitTimeSeconds", seconds, 0, WAIT_SECONDS_MAX));
    let request = ReceiveRequest {
        max: within("MaxNumberOfMessages", input.max_number_of_messages.unwrap_or(1), 1, BATCH_MAX)?,
        visibility_seconds: input.visibility_timeout.map(visibility).transpose()?,
        wait: wait.transpose()?.map(|seconds| Duration::from_secs(seconds.into())),
    };
    let names = input.attribute_names.iter().chain(&input.message_system_attribute_names).flatten();
    let names: Vec<&str> = names.map(String::as_str).collect();
    let messages = poll(cx, request).await?;
    let shown: Vec<_> =
        messages.iter().map(|(receipt, message)| shown(&cx.queue, *receipt, message, &names)).collect();
    // Consumers test whether the member is there.
    Ok(if shown.is_empty() { json!({}) } else { json!({"Messages": shown}) })
}

async fn poll(
    cx: &CallContext<'_>,
    request: ReceiveRequest,
) -> Result<Vec<(Receipt, MessageRecord)>, S3Error> {
    let (core, target) = (cx.arrival.core, cx.queue.id());
    let (mut poll, mut places) = (core.poll_queue(&target, request).await?, None);
    loop {
        let messages = poll.take().await?;
        if !messages.is_empty() || poll.is_over() {
            return Ok(messages);
        }
        if places.is_none() {
            places = Some(follower::take_places(core, &cx.signed.caller.principal)?);
        }
        // A gateway that stops answers with no messages, and the client asks another.
        let Some(waited) = core.stopping.run_until_cancelled(poll.wait()).await else { return Ok(messages) };
        cx.authorize_again().await?;
        waited?;
    }
}

/// As in SQS, a name that the message has no attribute for is no error.
fn shown(queue: &Queue, receipt: Receipt, message: &MessageRecord, names: &[&str]) -> Value {
    let first_received = message.first_received.unwrap_or(message.sent);
    let mut attributes = BTreeMap::from([
        ("SenderId", queue.account.to_string()),
        ("SentTimestamp", message.sent.millis().to_string()),
        ("ApproximateReceiveCount", receipt.receives.to_string()),
        ("ApproximateFirstReceiveTimestamp", first_received.millis().to_string()),
    ]);
    attributes.retain(|name, _| names.contains(name) || names.contains(&"All"));
    let body = String::from_utf8_lossy(&message.body);
    let mut shown = json!({
        "MessageId": queue.message_id(receipt, message),
        "ReceiptHandle": queue.handle(receipt),
        "MD5OfBody": md5_hex(body.as_bytes()),
        "Body": body,
    });
    if !attributes.is_empty() {
        shown["Attributes"] = json!(attributes);
    }
    shown
}

pub(super) async fn delete(cx: &CallContext<'_>, input: &DeleteMessage) -> Result<Value, SqsError> {
    let receipt = cx.queue.receipt(&input.receipt_handle)?;
    cx.arrival.core.delete_messages(&cx.queue.id(), vec![receipt]).await?;
    Ok(json!({}))
}

pub(super) async fn delete_batch(
    cx: &CallContext<'_>,
    input: &Batch<DeleteEntry>,
) -> Result<Value, SqsError> {
    let entries = input.entries.iter().flatten();
    let (valid, failed) = sorted(entries.map(|entry| (&*entry.id, cx.queue.receipt(&entry.receipt_handle))))?;
    let (ids, receipts): (Vec<_>, Vec<_>) = valid.into_iter().unzip();
    if !receipts.is_empty() {
        cx.arrival.core.delete_messages(&cx.queue.id(), receipts).await?;
    }
    let successful: Vec<_> = ids.iter().map(|id| json!({"Id": id})).collect();
    Ok(json!({"Successful": successful, "Failed": failed}))
}

pub(super) async fn change_visibility(
    cx: &CallContext<'_>,
    input: &ChangeVisibility,
) -> Result<Value, SqsError> {
    let change = (cx.queue.receipt(&input.receipt_handle)?, visibility(input.visibility_timeout)?);
    match cx.arrival.core.set_visibility(&cx.queue.id(), vec![change]).await?[..] {
        [true] => Ok(json!({})),
        _ => Err(unavailable()),
    }
}

pub(super) async fn change_visibility_batch(
    cx: &CallContext<'_>,
    input: &Batch<VisibilityEntry>,
) -> Result<Value, SqsError> {
    let change = |entry: &VisibilityEntry| {
        // Some SDKs leave out a zero.
        Ok((cx.queue.receipt(&entry.receipt_handle)?, visibility(entry.visibility_timeout.unwrap_or(0))?))
    };
    let (valid, mut failed) =
        sorted(input.entries.iter().flatten().map(|entry| (&*entry.id, change(entry))))?;
    let (ids, changes): (Vec<_>, Vec<_>) = valid.into_iter().unzip();
    let mut successful = Vec::new();
    if !changes.is_empty() {
        let outcomes = cx.arrival.core.set_visibility(&cx.queue.id(), changes).await?;
        for (id, is_changed) in ids.into_iter().zip(outcomes) {
            match is_changed {
                true => successful.push(json!({"Id": id})),
                false => failed.push(unavailable().entry(id)),
            }
        }
    }
    Ok(json!({"Successful": successful, "Failed": failed}))
}

/// The valid entries of a batch with their ids, and the errors of the others.
type Sorted<'a, T> = (Vec<(&'a str, T)>, Vec<Value>);

/// Fails if the batch as a whole is invalid.
fn sorted<'a, T>(
    entries: impl Iterator<Item = (&'a str, Result<T, SqsError>)>,
) -> Result<Sorted<'a, T>, SqsError> {
    let (mut ids, mut valid, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for (id, entry) in entries {
        if ids.len() == BATCH_MAX as usize {
            let message = format!("A batch can have at most {BATCH_MAX} entries.");
            return Err(Code::TooManyEntriesInBatchRequest.with(message));
        }
        if !is_target_name(id) {
            let message = "An entry's Id must be 1 to 80 letters, digits, hyphens and underscores.";
            return Err(Code::InvalidBatchEntryId.with(message));
        }
        if ids.contains(&id) {
            return Err(Code::BatchEntryIdsNotDistinct.with(format!("Two entries have the Id {id}.")));
        }
        ids.push(id);
        match entry {
            Ok(entry) => valid.push((id, entry)),
            Err(error) => failed.push(error.entry(id)),
        }
    }
    if ids.is_empty() {
        return Err(Code::EmptyBatchRequest.with("A batch needs at least one entry."));
    }
    Ok((valid, failed))
}

fn visibility(seconds: u32) -> Result<u32, SqsError> {
    within("VisibilityTimeout", seconds, 0, VISIBILITY_SECONDS_MAX)
}

/// Consumers that extend a timeout in the background know this error of SQS by its code or its reason.
fn unavailable() -> SqsError {
    Code::InvalidParameterValue.with(
        "The value for parameter ReceiptHandle is invalid. Reason: Message does not exist or is not available for \
         visibility timeout change.",
    )
}
