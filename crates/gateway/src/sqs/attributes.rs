//! A queue's attributes: the three that can be set, and those that are accepted only at the value that turns them off.

use super::error::{Code, SqsError};
use esker_index::command::TargetChange;
use esker_index::records::{QueueAttributes, QueueRecord, TargetRecord};
use std::collections::BTreeMap;

pub(super) const VISIBILITY_SECONDS_MAX: u32 = QueueAttributes::VISIBILITY_SECONDS_MAX;
pub(super) const WAIT_SECONDS_MAX: u32 = 20;
const RETENTION_SECONDS_MIN: u32 = 60;
const RETENTION_SECONDS_MAX: u32 = 14 * 86_400;

/// Attributes that can't be changed, with the values that ask for nothing. AWS's default size was 256 KiB until 2025.
const FIXED: [(&str, &[&str]); 12] = [
    ("ContentBasedDeduplication", &["false"]),
    ("DeduplicationScope", &["queue"]),
    ("DelaySeconds", &["0"]),
    ("FifoQueue", &["false"]),
    ("FifoThroughputLimit", &["perQueue"]),
    ("KmsDataKeyReusePeriodSeconds", &["300"]),
    ("KmsMasterKeyId", &[""]),
    ("MaximumMessageSize", &["1048576", "262144"]),
    ("Policy", &[""]),
    ("RedriveAllowPolicy", &[""]),
    ("RedrivePolicy", &[""]),
    ("SqsManagedSseEnabled", &["false"]),
];

/// The attributes that a call sets.
#[derive(Clone, Copy, Default)]
pub(super) struct Given {
    visibility_seconds: Option<u32>,
    retention_seconds: Option<u32>,
    wait_seconds: Option<u32>,
}

impl Given {
    pub(super) fn parse(attributes: &BTreeMap<String, String>) -> Result<Given, SqsError> {
        let mut given = Given::default();
        for (name, value) in attributes {
            let (member, least, most) = match name.as_str() {
                "VisibilityTimeout" => (&mut given.visibility_seconds, 0, VISIBILITY_SECONDS_MAX),
                "MessageRetentionPeriod" => {
                    (&mut given.retention_seconds, RETENTION_SECONDS_MIN, RETENTION_SECONDS_MAX)
                }
                "ReceiveMessageWaitTimeSeconds" => (&mut given.wait_seconds, 0, WAIT_SECONDS_MAX),
                _ => {
                    check_fixed(name, value)?;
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

    /// These attributes, and those of `others` for the rest.
    pub(super) fn over(self, others: &QueueAttributes) -> QueueAttributes {
        QueueAttributes {
            visibility_seconds: self.visibility_seconds.unwrap_or(others.visibility_seconds),
            retention_seconds: self.retention_seconds.unwrap_or(others.retention_seconds),
            wait_seconds: self.wait_seconds.unwrap_or(others.wait_seconds),
        }
    }

    pub(super) fn change(self) -> TargetChange {
        let Given { visibility_seconds, retention_seconds, wait_seconds } = self;
        TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds }
    }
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
        ("MaximumMessageSize", "1048576".to_owned()),
        ("SqsManagedSseEnabled", "false".to_owned()),
    ]);
    if let Some(unknown) =
        names.iter().find(|name| !all.contains_key(name.as_str()) && !is_fixed_or_all(name))
    {
        return Err(
            Code::InvalidAttributeName.with(format!("Unknown attribute {unknown}. Ask for All to see them."))
        );
    }
    all.retain(|key, _| names.iter().any(|name| name == key || name == "All"));
    Ok(all)
}

fn is_fixed_or_all(name: &str) -> bool {
    name == "All" || FIXED.iter().any(|(fixed, _)| *fixed == name)
}
