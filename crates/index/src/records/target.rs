//! The targets of notifications: external addresses, and built-in queues with their messages (changes 11–13).

use super::{Bare, Record, record, trailing_field};
use crate::codec::wire;
use bytes::Bytes;
use esker_types::{FormatLevel, Timestamp};

/// A target. Its id is its account's id, a colon, and its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetRecord {
    /// When it was added.
    pub created: Timestamp,
    /// When its address or attributes last changed.
    pub modified: Timestamp,
    /// What it is.
    pub kind: TargetKind,
    /// Its options, unless none is set.
    pub options: Option<TargetOptions>,
}
wire! { base TargetRecord { created, modified, kind } without { options } }

impl Record for TargetRecord {
    const NAME: &'static str = "target";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 1, 2];

    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.options.is_some() { FormatLevel::Six } else { FormatLevel::Five }
    }

    trailing_field!(options);
}

/// The settings of a target that need format level 6.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetOptions {
    /// A queue's `Policy`, as it was given. In a command, an empty one removes it.
    pub policy: Option<String>,
    /// A queue's `MaximumMessageSize`.
    pub message_bytes_max: Option<u32>,
    /// Whether an external target gets events in MinIO's format.
    pub has_minio_format: bool,
}
wire! { TargetOptions { policy, message_bytes_max, has_minio_format } }

impl TargetOptions {
    /// Longest policy, in bytes, as in SQS.
    pub const POLICY_BYTES_MAX: usize = 8 << 10;

    /// The options of a target that had `before`, once a command has set these.
    pub fn over(self, before: Option<TargetOptions>) -> Option<TargetOptions> {
        let before = before.unwrap_or_default();
        let after = TargetOptions {
            policy: self.policy.or(before.policy).filter(|policy| !policy.is_empty()),
            message_bytes_max: self.message_bytes_max.or(before.message_bytes_max),
            has_minio_format: self.has_minio_format,
        };
        (!after.is_empty()).then_some(after)
    }

    /// Whether none is set.
    pub fn is_empty(&self) -> bool {
        *self == TargetOptions::default()
    }

    /// Whether a target of this kind can have them.
    pub(crate) fn are_valid_for(&self, kind: &TargetKind) -> bool {
        match kind {
            TargetKind::External(_) => self.policy.is_none() && self.message_bytes_max.is_none(),
            TargetKind::Queue(_) => {
                !self.has_minio_format
                    && self
                        .policy
                        .as_ref()
                        .is_none_or(|policy| policy.len() <= TargetOptions::POLICY_BYTES_MAX)
            }
        }
    }
}

/// Where a target's events go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetKind {
    /// To a webhook or a broker.
    External(ExternalTarget),
    /// Into rows of this group.
    Queue(QueueRecord),
}
wire! { enum TargetKind { 0 => External(external), 1 => Queue(queue as Bare) } }

/// A webhook or a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalTarget {
    /// Its address.
    pub url: String,
    /// Its credentials, sealed for this URL.
    pub secret: Option<Bytes>,
    /// The CAs to trust, in PEM.
    pub ca: Option<String>,
}
wire! { ExternalTarget { url, secret, ca } }

/// A built-in queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueRecord {
    /// The key of its messages. A purge gives it a new one.
    pub id: u64,
    /// Its settings.
    pub attributes: QueueAttributes,
    /// How many messages it has, those in flight included.
    pub messages: u64,
    /// The number of the next message.
    pub next: u64,
    /// No message was sent earlier, or has a lower number. Scans begin here, past the tombstones of deleted messages.
    pub oldest: (Timestamp, u64),
    /// The same bound for the order in which messages become visible.
    pub first_visible: (Timestamp, u64),
}
record! { "queue", QueueRecord { id, attributes, messages, next, oldest, first_visible } }

/// The settings of a queue, named as in SQS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueAttributes {
    /// `VisibilityTimeout`.
    pub visibility_seconds: u32,
    /// `MessageRetentionPeriod`.
    pub retention_seconds: u32,
    /// `ReceiveMessageWaitTimeSeconds`.
    pub wait_seconds: u32,
}
wire! { QueueAttributes { visibility_seconds, retention_seconds, wait_seconds } }

/// A message of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageRecord {
    /// The event.
    pub body: Bytes,
    /// When it was added.
    pub sent: Timestamp,
    /// It is in flight until then.
    pub visible_at: Timestamp,
    /// How often it was received.
    pub receives: u32,
    /// When it was first received.
    pub first_received: Option<Timestamp>,
}
record! { "message", MessageRecord { body, sent, visible_at, receives, first_received } }

/// One receipt of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// [`QueueRecord::id`].
    pub queue: u64,
    /// The message's number.
    pub number: u64,
    /// How often it had been received, this time included.
    pub receives: u32,
}
wire! { Receipt { queue, number, receives } }

impl TargetRecord {
    /// Longest id, in bytes.
    pub const ID_BYTES_MAX: usize = 100;
    /// Most targets of an account.
    pub const PER_ACCOUNT_MAX: usize = 1_000;
    /// Most targets of a cluster.
    pub const COUNT_MAX: usize = 2_000;

    /// The account in a target's id; none if the id is malformed.
    pub fn account_of(id: &str) -> Option<&str> {
        let is_id = id.len() <= TargetRecord::ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_graphic());
        id.split_once(':').filter(|_| is_id).map(|(account, _)| account)
    }

    /// The policy of a queue that has one.
    pub fn policy(&self) -> Option<&str> {
        self.options.as_ref()?.policy.as_deref()
    }

    /// Whether it gets events in MinIO's format.
    pub fn has_minio_format(&self) -> bool {
        self.options.as_ref().is_some_and(|options| options.has_minio_format)
    }

    /// Its queue, if it is one.
    pub fn queue(&self) -> Option<QueueRecord> {
        match self.kind {
            TargetKind::Queue(queue) => Some(queue),
            TargetKind::External(_) => None,
        }
    }
}

impl ExternalTarget {
    /// Longest URL, in bytes.
    pub const URL_BYTES_MAX: usize = 2 << 10;
    /// Longest secret when it is sealed, in bytes.
    pub const SECRET_BYTES_MAX: usize = 4 << 10;
    /// Longest list of CAs, in bytes.
    pub const CA_BYTES_MAX: usize = 32 << 10;

    /// Whether it is another S3 store, which takes objects and no events.
    pub fn is_store(&self) -> bool {
        self.url.starts_with("s3+")
    }

    /// Whether it keeps those limits.
    pub fn is_bounded(&self) -> bool {
        self.url.len() <= ExternalTarget::URL_BYTES_MAX
            && self.secret.as_ref().is_none_or(|secret| secret.len() <= ExternalTarget::SECRET_BYTES_MAX)
            && self.ca.as_ref().is_none_or(|ca| ca.len() <= ExternalTarget::CA_BYTES_MAX)
    }
}

impl QueueRecord {
    /// Most messages of a queue.
    pub const MESSAGES_MAX: u64 = 1_000_000;
    /// While an account's queues have more messages than this in all, none grows past its next [`QueueRecord::ALLOWANCE`].
    pub const ACCOUNT_MESSAGES_MAX: u64 = 2_000_000;
    /// A queue takes room from its account in steps of this many messages. The first is free, so a queue that is being consumed
    /// keeps working beside abandoned ones, and most commands read no other queue.
    pub const ALLOWANCE: u64 = 1_000;

    pub(crate) fn empty(id: u64, attributes: QueueAttributes) -> QueueRecord {
        let start = (Timestamp(0), 0);
        QueueRecord { id, attributes, messages: 0, next: 0, oldest: start, first_visible: start }
    }

    /// Whether a message that was sent then is past the retention period.
    pub fn has_expired(&self, sent: Timestamp, now: Timestamp) -> bool {
        sent.plus_millis(u64::from(self.attributes.retention_seconds) * 1000) <= now
    }
}

impl QueueAttributes {
    /// Longest visibility timeout: 12 hours.
    pub const VISIBILITY_SECONDS_MAX: u32 = 12 * 3600;
    /// The retention of a queue that was restored with messages: 68 years, the most that a signed 32-bit integer holds.
    pub const RESTORED_RETENTION_SECONDS: u32 = u32::MAX / 2;

    /// Whether all are in the ranges that SQS allows, or as a restore left them.
    pub fn is_valid(&self) -> bool {
        self.visibility_seconds <= QueueAttributes::VISIBILITY_SECONDS_MAX
            && ((60..=14 * 24 * 3600).contains(&self.retention_seconds)
                || self.retention_seconds == QueueAttributes::RESTORED_RETENTION_SECONDS)
            && self.wait_seconds <= 20
    }
}

impl Default for QueueAttributes {
    fn default() -> QueueAttributes {
        QueueAttributes { visibility_seconds: 30, retention_seconds: 4 * 24 * 3600, wait_seconds: 0 }
    }
}

impl MessageRecord {
    /// Longest body, in bytes.
    pub const BODY_BYTES_MAX: usize = 16 << 10;
}
