//! The calls of SQS: an operation's name, a line break, and its JSON.

use esker_access::AccountId;
use esker_gateway::SqsInput;
use serde_json::Value;

/// A call of each kind.
pub fn seeds() -> Vec<Vec<u8>> {
    let url = r#""QueueUrl":"http://esker.test/111111111111/events""#;
    let checksum = hex::encode(esker_s3::md5::Md5::of(b"111111111111:events/1-2a-3"));
    let handle = format!(r#""ReceiptHandle":"1-2a-3-{checksum}""#);
    let attributes = r#""Attributes":{"VisibilityTimeout":"30","MessageRetentionPeriod":"60",
        "ReceiveMessageWaitTimeSeconds":"20","FifoQueue":"false","MaximumMessageSize":"262144",
        "Policy":"{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":\"*\",\"Action\":\"sqs:SendMessage\"}}"}"#;
    let calls = [
        ("CreateQueue", format!(r#""QueueName":"events",{attributes},"tags":{{}}"#)),
        ("SetQueueAttributes", format!("{url},{attributes}")),
        ("GetQueueAttributes", format!(r#"{url},"AttributeNames":["All"]"#)),
        ("GetQueueUrl", r#""QueueName":"events","QueueOwnerAWSAccountId":"222222222222""#.to_owned()),
        ("ListQueues", r#""QueueNamePrefix":"e","NextToken":"d","MaxResults":5"#.to_owned()),
        ("DeleteQueue", url.to_owned()),
        ("PurgeQueue", r#""QueueUrl":"events""#.to_owned()),
        ("ReceiveMessage", format!(r#"{url},"MaxNumberOfMessages":10,"WaitTimeSeconds":1"#)),
        ("DeleteMessage", format!("{url},{handle}")),
        ("DeleteMessageBatch", format!(r#"{url},"Entries":[{{"Id":"a",{handle}}}]"#)),
        ("ChangeMessageVisibility", format!(r#"{url},{handle},"VisibilityTimeout":7"#)),
        ("ChangeMessageVisibilityBatch", format!(r#"{url},"Entries":[{{"Id":"a",{handle}}}]"#)),
    ];
    calls.map(|(operation, members)| format!("{operation}\n{{{members}}}").into_bytes()).to_vec()
}

fn parse(data: &[u8]) -> Option<(&str, &[u8], SqsInput)> {
    let (operation, body) = data.split_at(data.iter().position(|byte| *byte == b'\n')?);
    let operation = std::str::from_utf8(operation).ok()?;
    Some((operation, body, SqsInput::parse(operation, body, AccountId::parse("111111111111")?)?))
}

/// Reads `data` as a call.
pub fn run(data: &[u8]) {
    let Some((operation, body, input)) = parse(data) else { return };
    // Policies are matched against the name, so it must not hold a wildcard or a separator.
    let (_, name) = input.queue.split_once(':').expect("an account and a name");
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    assert!(operation == "ListQueues" || is_plain && (1..=80).contains(&name.len()), "{input:?}");
    let attributes = input.attributes;
    assert!(attributes.visibility_seconds <= 12 * 3600 && attributes.wait_seconds <= 20, "{input:?}");
    assert!((60..=14 * 86_400).contains(&attributes.retention_seconds), "{input:?}");
    if let Some(receipt) = input.receipt {
        let named = (input.queue.as_str(), receipt.queue, receipt.number, receipt.receives);
        assert_eq!(named, ("111111111111:events", 1, 42, 3), "a damaged handle names no other message");
    }
    let json: Value = serde_json::from_slice(body).expect("it is JSON");
    let again = format!("{operation}\n{json:#}");
    assert_eq!(parse(again.as_bytes()).map(|(.., input)| input), Some(input));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_calls() {
        seeds().iter().for_each(|seed| assert!(parse(seed).is_some(), "{}", seed.escape_ascii()));
    }
}
