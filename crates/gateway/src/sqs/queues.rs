//! The calls that create, find, configure and delete queues. External targets share their names, but are no queues here.

use super::CallContext;
use super::address::Queue;
use super::attributes::{self, Given};
use super::call::{CreateQueue, GetQueueAttributes, ListQueues, SetQueueAttributes, within};
use super::error::{Code, SqsError};
use esker_index::command::{ChangeTarget, TargetChange};
use esker_index::outcome::Refusal;
use esker_index::records::{QueueAttributes, TargetKind};
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_objects::targets::target_id;
use esker_s3::notification::is_target_name;
use esker_types::{FormatLevel, GroupId};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Most queues in a page. An account has no more, so a list without `MaxResults` is complete.
const PAGE_MAX: u32 = 1000;

/// Succeeds also if the queue exists and has the attributes that the call names.
pub(super) async fn create(cx: &CallContext<'_>, input: &CreateQueue) -> Result<Value, SqsError> {
    refuse_tags(input.tags.as_ref())?;
    let given = input.attributes.as_ref().map(|all| storable(cx, all)).transpose()?.unwrap_or_default();
    let (core, id) = (cx.arrival.core, cx.queue.id());
    let change = TargetChange::CreateQueue(given.over(&QueueAttributes::default()));
    let command = ChangeTarget { target: id.clone(), change, options: given.options.clone() };
    match core.metadata.propose(GroupId::DIRECTORY, command.into(), None).await {
        Err(ProposeError::Refused(Refusal::TooManyTargets)) => {
            return Err(Code::OverLimit.with("There are too many queues and targets. Delete unused ones."));
        }
        Err(ProposeError::Refused(Refusal::TargetExists)) => {
            let existing = core.target(&id).await?;
            let conflict = match existing.as_ref().map(|target| (target, &target.kind)) {
                Some((target, TargetKind::Queue(queue))) if given.are_set(target, queue) => None,
                Some((_, TargetKind::Queue(_))) => Some(
                    "A queue of this name exists with other attributes. Change them with SetQueueAttributes.",
                ),
                Some((_, TargetKind::External(_))) => {
                    Some("An external target has this name. Choose another.")
                }
                None => Some("A queue of this name was being deleted. Try again."),
            };
            conflict.map_or(Ok(()), |message| Err(Code::QueueNameExists.with(message)))?;
        }
        result => result.map(drop).map_err(s3_error)?,
    }
    Ok(json!({"QueueUrl": cx.queue.url(cx.arrival)}))
}

pub(super) fn refuse_tags(tags: Option<&BTreeMap<String, String>>) -> Result<(), SqsError> {
    match tags.is_none_or(BTreeMap::is_empty) {
        true => Ok(()),
        false => Err(SqsError::unsupported("tags on queues", "Leave them out.")),
    }
}

/// Parses a call's attributes, and refuses those that the cluster can't store yet.
fn storable(cx: &CallContext<'_>, attributes: &BTreeMap<String, String>) -> Result<Given, SqsError> {
    let mut given = Given::parse(attributes, cx.queue.account)?;
    if cx.arrival.core.metadata.level(GroupId::DIRECTORY) < FormatLevel::Six {
        given.drop_default_options();
        if !given.options.is_empty() {
            let what = "the attributes Policy and MaximumMessageSize below format level 6";
            return Err(SqsError::unsupported(what, "Finish the upgrade first."));
        }
    }
    Ok(given)
}

pub(super) async fn delete(cx: &CallContext<'_>) -> Result<Value, SqsError> {
    change(cx, TargetChange::DeleteQueue).await
}

pub(super) async fn purge(cx: &CallContext<'_>) -> Result<Value, SqsError> {
    change(cx, TargetChange::PurgeQueue).await
}

pub(super) async fn configure(cx: &CallContext<'_>, input: &SetQueueAttributes) -> Result<Value, SqsError> {
    let given = storable(cx, &input.attributes)?;
    cx.arrival.core.change_target_with(&cx.queue.id(), given.change(), given.options).await?;
    Ok(json!({}))
}

async fn change(cx: &CallContext<'_>, change: TargetChange) -> Result<Value, SqsError> {
    cx.arrival.core.change_target(&cx.queue.id(), change).await?;
    Ok(json!({}))
}

/// The token of a page is the name of its last queue.
pub(super) async fn list(cx: &CallContext<'_>, input: &ListQueues) -> Result<Value, SqsError> {
    let max = within("MaxResults", input.max_results.unwrap_or(PAGE_MAX), 1, PAGE_MAX)? as usize;
    let after = input.next_token.as_deref().unwrap_or_default();
    if !after.is_empty() && !is_target_name(after) {
        return Err(
            Code::InvalidParameterValue.with("NextToken is invalid. Pass one that ListQueues returned.")
        );
    }
    let (account, prefix) = (cx.queue.account, input.queue_name_prefix.as_deref().unwrap_or_default());
    let start = target_id(account, "");
    let targets = cx.arrival.core.targets(&start).await?;
    let queues = targets.iter().filter(|(_, target)| matches!(target.kind, TargetKind::Queue(_)));
    let names = queues.filter_map(|(id, _)| id.strip_prefix(&start));
    let names: Vec<&str> = names.filter(|name| name.starts_with(prefix) && *name > after).collect();
    let url = |name: &&str| Queue { account, name: (*name).to_owned() }.url(cx.arrival);
    let mut page = json!({});
    if !names.is_empty() {
        page["QueueUrls"] = names.iter().take(max).map(url).collect();
    }
    if names.len() > max {
        page["NextToken"] = names[max - 1].into();
    }
    Ok(page)
}

/// For calls whose output depends only on the queue being there.
pub(super) async fn if_exists(cx: &CallContext<'_>, output: Value) -> Result<Value, SqsError> {
    match cx.arrival.core.target(&cx.queue.id()).await?.map(|target| target.kind) {
        Some(TargetKind::Queue(_)) => Ok(output),
        _ => Err(SqsError::no_queue()),
    }
}

pub(super) async fn attributes(cx: &CallContext<'_>, input: &GetQueueAttributes) -> Result<Value, SqsError> {
    let (core, names) = (cx.arrival.core, input.attribute_names.as_deref().unwrap_or_default());
    let (target, in_flight) = core.count_in_flight(&cx.queue.id()).await?;
    let TargetKind::Queue(queue) = &target.kind else { return Err(SqsError::no_queue()) };
    let shown = attributes::shown(names, cx.queue.arn(&core.settings.region), (&target, queue), in_flight)?;
    Ok(json!({"Attributes": shown}))
}
