//! How calls name queues and messages: URLs, ARNs, receipt handles and message ids.

use super::error::{Code, SqsError};
use crate::arrival::Arrival;
use esker_access::AccountId;
use esker_index::records::{MessageRecord, Receipt};
use esker_objects::targets::target_id;
use esker_s3::md5::Md5;
use esker_s3::notification::{TargetArn, is_target_name};

/// The queue that a call is about. It need not exist.
pub(super) struct Queue {
    pub(super) account: AccountId,
    /// `*` for a list of the account's queues.
    pub(super) name: String,
}

impl Queue {
    pub(super) fn named(account: AccountId, name: &str) -> Result<Queue, SqsError> {
        if name.ends_with(".fifo") {
            return Err(SqsError::unsupported("FIFO queues", "Use a name without .fifo."));
        }
        if !is_target_name(name) {
            let message = "A queue's name must be 1 to 80 letters, digits, hyphens and underscores.";
            return Err(Code::InvalidParameterValue.with(message));
        }
        Ok(Queue { account, name: name.to_owned() })
    }

    /// Ignores the URL's host, since a cluster has many. A bare name means a queue of the caller's own account.
    pub(super) fn at(url: &str, own: AccountId) -> Result<Queue, SqsError> {
        let Some((rest, name)) = url.trim_end_matches('/').rsplit_once('/') else {
            return Queue::named(own, url);
        };
        let message = "QueueUrl must end with /ACCOUNT/NAME. Pass the URL that GetQueueUrl returns.";
        let account = rest.rsplit('/').next().and_then(AccountId::parse);
        Queue::named(account.ok_or_else(|| Code::InvalidAddress.with(message))?, name)
    }

    pub(super) fn with_arn(arn: &str) -> Result<Queue, SqsError> {
        let invalid = || Code::InvalidAddress.with("A queue's ARN is arn:aws:sqs:REGION:ACCOUNT:NAME.");
        let TargetArn { account, name, .. } = TargetArn::parse(arn).map_err(|_| invalid())?;
        Ok(Queue { account: account.as_deref().and_then(AccountId::parse).ok_or_else(invalid)?, name })
    }

    pub(super) fn id(&self) -> String {
        target_id(self.account, &self.name)
    }

    pub(super) fn arn(&self, region: &str) -> String {
        format!("arn:aws:sqs:{region}:{}:{}", self.account, self.name)
    }

    /// Its URL, at the address that the client used.
    pub(super) fn url(&self, arrival: Arrival<'_>) -> String {
        format!("{}://{}/{}/{}", arrival.scheme.name(), arrival.request_head().host, self.account, self.name)
    }

    /// The last part is a checksum, which catches damaged handles and those of other queues. It is no secret.
    pub(super) fn handle(&self, receipt: Receipt) -> String {
        let numbers = format!("{:x}-{:x}-{:x}", receipt.queue, receipt.number, receipt.receives);
        let checksum = md5_hex(format!("{}/{numbers}", self.id()).as_bytes());
        format!("{numbers}-{checksum}")
    }

    pub(super) fn receipt(&self, handle: &str) -> Result<Receipt, SqsError> {
        let mut numbers = handle.split('-').map(|number| u64::from_str_radix(number, 16).ok());
        let mut next = || numbers.next().flatten();
        let mut parse =
            || Some(Receipt { queue: next()?, number: next()?, receives: next()?.try_into().ok()? });
        let message = "This is no receipt handle of this queue. Pass one that ReceiveMessage returned.";
        let receipt = parse().filter(|receipt| self.handle(*receipt) == handle);
        receipt.ok_or_else(|| Code::ReceiptHandleIsInvalid.with(message))
    }

    /// A UUID of version 3 that is the same at every receive. It includes the date, since a restore reuses numbers.
    pub(super) fn message_id(&self, receipt: Receipt, message: &MessageRecord) -> String {
        let name = format!("{}/{}/{}/{}", self.id(), receipt.queue, receipt.number, message.sent.micros());
        let hex = md5_hex(name.as_bytes());
        format!("{}-{}-3{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
    }
}

pub(super) fn md5_hex(bytes: &[u8]) -> String {
    format!("{:032x}", u128::from_be_bytes(Md5::of(bytes)))
}
