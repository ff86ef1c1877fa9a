//! The delivery of one bucket's events or objects to one target (changes 7, 10, 29). Its position is that of a reader of the feed.

use super::{Record, ReplicationProgress, record, trailing_field};
use crate::codec::wire;
use bytes::Bytes;
use esker_types::{FormatLevel, Sequence, Timestamp};

/// The state of a delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryRecord {
    /// Changes with every claim, report and intervention, so that only the latest claimant can report.
    pub revision: u64,
    /// Whether anybody works on it.
    pub state: DeliveryState,
    /// How many events the target has confirmed.
    pub delivered: u64,
    /// Why the last attempt failed, until it makes progress.
    pub error: Option<String>,
    /// The date of a test event that has yet to be sent.
    pub test: Option<Timestamp>,
    /// The date of a gap that the target has yet to learn of.
    pub gap: Option<Timestamp>,
    /// If its rules or its bucket are gone: the last change to deliver.
    pub ends_at: Option<Sequence>,
    /// Its bucket is deleted and has given back its name. The rest of the purge waits for this delivery.
    pub outlives_bucket: bool,
    /// Set if it sends objects. It then has no rules of its own and no notices, and ends at once with its rules or its bucket.
    pub replication: Option<ReplicationProgress>,
}
wire! { base DeliveryRecord {
    revision, state, delivered, error, test, gap, ends_at, outlives_bucket
} without { replication } }

/// Whether anybody works on a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryState {
    /// Any node may claim it at once.
    Idle,
    /// A node has claimed it, and may have stopped since.
    Claimed,
    /// Nobody may claim it.
    Paused,
}
wire! { enum DeliveryState { 0 => Idle, 1 => Claimed, 2 => Paused } }

/// The rules of a delivery, oldest first. Each holds for the changes after its sequence; none selects nothing. The index
/// does not interpret them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveryRules(pub Vec<(Sequence, Option<Bytes>)>);
record! { "delivery rules", DeliveryRules(rules) }

impl DeliveryRecord {
    /// Most deliveries to the targets of one account.
    pub const PER_ACCOUNT_MAX: usize = 1_000;
    /// Most deliveries of a group. Every gateway looks at all of them each second.
    pub const COUNT_MAX: usize = 2_000;
    /// Most deliveries of a bucket, those that are ending included. One `TrimFeed` may expire all their readers.
    pub const PER_BUCKET_MAX: usize = 24;
    /// Longest error, in bytes.
    pub const ERROR_BYTES_MAX: usize = 512;
    /// Begins the name of its reader. Clients' readers can't have a colon in theirs.
    pub const READER_PREFIX: &'static str = "target:";

    /// The name of a delivery that replicates to a bucket at a target. Other deliveries have their target's id as their name.
    pub fn replication_name(target: &str, destination: &str) -> String {
        format!("{target}/{destination}")
    }

    /// The target's id in a delivery's name, and the destination of a replication.
    pub fn split_name(name: &str) -> (&str, Option<&str>) {
        name.split_once('/').map_or((name, None), |(target, destination)| (target, Some(destination)))
    }
}

impl DeliveryRules {
    /// Most sets of rules that a backlog can span.
    pub const COUNT_MAX: usize = 32;
    /// Most bytes of all of them.
    pub const BYTES_MAX: usize = 256 << 10;

    /// The rules for the change with this sequence.
    pub fn at(&self, sequence: Sequence) -> Option<&Bytes> {
        self.0.iter().rfind(|(after, _)| *after < sequence)?.1.as_ref()
    }

    /// Sets the rules for the changes after the bucket's last one.
    pub(crate) fn set(&mut self, last: Sequence, rules: Option<Bytes>) {
        self.0.retain(|(after, _)| *after < last);
        if self.0.last().and_then(|(_, latest)| latest.as_ref()) != rules.as_ref() {
            self.0.push((last, rules));
        }
    }

    /// Forgets the rules that only hold for changes up to this one. Returns whether there were any.
    pub(crate) fn forget(&mut self, delivered: Sequence) -> bool {
        let outdated = self.0.iter().rposition(|(after, _)| *after <= delivered).unwrap_or(0);
        self.0.drain(..outdated);
        outdated > 0
    }

    pub(crate) fn is_bounded(&self) -> bool {
        let sets = || self.0.iter().filter_map(|(_, rules)| rules.as_ref());
        sets().count() <= DeliveryRules::COUNT_MAX
            && sets().map(Bytes::len).sum::<usize>() <= DeliveryRules::BYTES_MAX
    }
}

impl Record for DeliveryRecord {
    const NAME: &'static str = "delivery";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 2, 2];

    /// Only a replication needs the second version.
    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        if self.replication.is_some() { group } else { FormatLevel::Four }
    }

    trailing_field!(replication);
}
