//! A queue's attributes: those that can be set, and those that are accepted only at the value that turns them off.

use super::error::{Code, SqsError};
use esker_access::{AccountId, QueuePolicy};
use esker_index::command::TargetChange;
use esker_index::records::{MessageRecord, QueueAttributes, QueueRecord, TargetOptions, TargetRecord};
use std::collections::BTreeMap;

pub(super) const VISIBILITY_SECONDS_MAX: u32 = QueueAttributes::VISIBILITY_SECONDS_MAX;
pub(super) const WAIT_SECONDS_MAX: u32 = 20;
const RETENTION_SECONDS_MIN: u32 = 60;
const RETENTION_SECONDS_MAX: u32 = 14 * 86_400;
const MESSAGE_BYTES_MAX: u32 = 1 << 20;
/// SQS's default sizes before and since 2025. Below format level 6 they are accepted without being stored.
const DEFAULT_SIZES: [u32; 2] = [256 << 10, MESSAGE_BYTES_MAX];

/// Attributes that can't be changed, with the values that ask for nothing.
const FIXED: [(&str, &[&str]); 10] = [
    ("ContentBasedDeduplication", &["false"]),
    ("DeduplicationScope", &["queue"]),
    ("DelaySeconds", &["0"]),
    ("FifoQueue", &["false"]),
    ("FifoThroughputLimit", &["perQueue"]),
    ("KmsDataKeyReusePeriodSeconds", &["300"]),
    ("KmsMasterKeyId", &[""]),
    ("RedriveAllowPolicy", &[""]),
    ("RedrivePolicy", &[""]),
    ("SqsManagedSseEnabled", &["false"]),
];

/// The attributes that a call sets.
#[derive(Default)]
pub(super) struct Given {
    visibility_seconds: Option<u32>,
    retention_seconds: Option<u32>,
    wait_seconds: Option<u32>,
    pub(super) options: TargetOptions,
}

impl Given {
    /// `owner` is the queue's account.
    pub(super) fn parse(attributes: &BTreeMap<String, String>, owner: AccountId) -> Result<Given, SqsError> {
        let mut given = Given::default();
        for (name, value) in attributes {
            let (member, least, most) = match name.as_str() {
                "VisibilityTimeout" => (&mut given.visibility_seconds, 0, VISIBILITY_SECONDS_MAX),
                "MessageRetentionPeriod" => {
                    (&mut given.retention_seconds, RETENTION_SECONDS_MIN, RETENTION_SECONDS_MAX)
                }
                "ReceiveMessageWaitTimeSeconds" => (&mut given.wait_seconds, 0, WAIT_SECONDS_MAX),
                _ => {
                    match name.as_str() {
                        "Policy" => given.options.policy = Some(policy(value, owner)?),
                        "MaximumMessageSize" => given.options.message_bytes_max = Some(message_size(value)?),
                        _ => check_fixed(name, value)?,
                    }
                    continue;
                }
            };
            let invalid = || {
                Code::InvalidAttributeValue.with(format!("{name} must be from {least} to {most} seconds."))
            };
            let seconds = value.parse().ok().filter(|seconds| (least..=most).contains(seconds));
            *member = Some(seconds.ok_or_else(invalid)?);
        }
        Ok(given)
    }

    /// Leaves out the options that ask for nothing, for a cluster that can't store any yet.
    pub(super) fn drop_default_options(&mut self) {
        self.options.policy.take_if(|policy| policy.is_empty());
        self.options.message_bytes_max.take_if(|size| DEFAULT_SIZES.contains(size));
    }

    /// Whether an existing queue has all of these attributes.
    pub(super) fn are_set(&self, target: &TargetRecord, queue: &QueueRecord) -> bool {
        let has_size =
            |size: u32| stored_size(target).map_or(DEFAULT_SIZES.contains(&size), |stored| stored == size);
        let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).ok();
        self.over(&queue.attributes) == queue.attributes
            && self.options.message_bytes_max.is_none_or(has_size)
            && self
                .options
                .policy
                .as_deref()
                .is_none_or(|policy| json(policy) == target.policy().and_then(json))
    }

    /// These attributes, and those of `others` for the rest.
    pub(super) fn over(&self, others: &QueueAttributes) -> QueueAttributes {
        QueueAttributes {
            visibility_seconds: self.visibility_seconds.unwrap_or(others.visibility_seconds),
            retention_seconds: self.retention_seconds.unwrap_or(others.retention_seconds),
            wait_seconds: self.wait_seconds.unwrap_or(others.wait_seconds),
        }
    }

    pub(super) fn change(&self) -> TargetChange {
        let Given { visibility_seconds, retention_seconds, wait_seconds, .. } = *self;
        TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds }
    }
}

fn policy(text: &str, owner: AccountId) -> Result<String, SqsError> {
    if !text.is_empty() {
        QueuePolicy::parse(text).and_then(|policy| policy.check_new(owner)).map_err(|error| {
            Code::InvalidAttributeValue.with(format!("Invalid value for the parameter Policy. {error}."))
        })?;
    }
    Ok(text.to_owned())
}

/// SQS also takes smaller sizes, but here one event that exceeded the size would hold up all later ones.
fn message_size(text: &str) -> Result<u32, SqsError> {
    let least = MessageRecord::BODY_BYTES_MAX;
    text.parse().ok().filter(|size: &u32| *size as usize >= least && *size <= MESSAGE_BYTES_MAX).ok_or_else(
        || {
            Code::InvalidAttributeValue.with(format!(
            "MaximumMessageSize must be from {least} to {MESSAGE_BYTES_MAX} bytes, so that every event fits."
        ))
        },
    )
}

fn stored_size(target: &TargetRecord) -> Option<u32> {
    target.options.as_ref()?.message_bytes_max
}

fn check_fixed(name: &str, value: &str) -> Result<(), SqsError> {
    let Some((_, accepted)) = FIXED.iter().find(|(fixed, _)| *fixed == name) else {
        return Err(Code::InvalidAttributeName.with(format!("{name} is no attribute that can be set.")));
    };
    match accepted.iter().any(|accepted| accepted.eq_ignore_ascii_case(value)) {
        true => Ok(()),
        false => Err(SqsError::unsupported(&format!("this value of the attribute {name}"), "Leave it out.")),
    }
}

/// The attributes that `names` ask for. As in SQS, those that are not set are left out.
pub(super) fn shown(
    names: &[String],
    arn: String,
    (target, queue): (&TargetRecord, &QueueRecord),
    in_flight: u64,
) -> Result<BTreeMap<&'static str, String>, SqsError> {
    let mut all = BTreeMap::from([
        ("QueueArn", arn),
        ("ApproximateNumberOfMessages", queue.messages.saturating_sub(in_flight).to_string()),
        ("ApproximateNumberOfMessagesNotVisible", in_flight.to_string()),
        ("ApproximateNumberOfMessagesDelayed", "0".to_owned()),
        ("CreatedTimestamp", target.created.seconds().to_string()),
        ("LastModifiedTimestamp", target.modified.seconds().to_string()),
        ("VisibilityTimeout", queue.attributes.visibility_seconds.to_string()),
        ("MessageRetentionPeriod", queue.attributes.retention_seconds.to_string()),
        ("ReceiveMessageWaitTimeSeconds", queue.attributes.wait_seconds.to_string()),
        ("DelaySeconds", "0".to_owned()),
        ("MaximumMessageSize", stored_size(target).unwrap_or(MESSAGE_BYTES_MAX).to_string()),
        ("SqsManagedSseEnabled", "false".to_owned()),
    ]);
    all.extend(target.policy().map(|policy| ("Policy", policy.to_owned())));
    if let Some(unknown) = names.iter().find(|name| !all.contains_key(name.as_str()) && !may_be_absent(name))
    {
        return Err(
            Code::InvalidAttributeName.with(format!("Unknown attribute {unknown}. Ask for All to see them."))
        );
    }
    all.retain(|key, _| names.iter().any(|name| name == key || name == "All"));
    Ok(all)
}

fn may_be_absent(name: &str) -> bool {
    matches!(name, "All" | "Policy") || FIXED.iter().any(|(fixed, _)| *fixed == name)
}
