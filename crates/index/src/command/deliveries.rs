//! Commands about a bucket's notifications and replication, and their deliveries (changes 7, 10, 28).

use super::CommandBody;
use super::family::{Payload, command, family};
use crate::apply::{Applied, Context, deliveries, replication};
use crate::codec::wire;
use crate::records::{Failure, Position};
use bytes::Bytes;
use esker_types::{BucketId, BucketName, FormatLevel, Sequence, Timestamp};

family! {
    /// Commands about deliveries.
    Delivery(DeliveryCommand): PutNotifications, PutReplication, ChangeDelivery,
}

/// Replaces a bucket's notification rules for all later changes. A target that is no longer named still gets its backlog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutNotifications {
    /// The incarnation.
    pub bucket: BucketId,
    /// The value of the setting `NOTIFICATION`; none if there are no rules.
    pub configuration: Option<Bytes>,
    /// Each target's id and its share of the rules, in the order of the ids.
    pub targets: Vec<(String, Bytes)>,
    /// Whether each target gets a test event.
    pub sends_test: bool,
}
wire! { PutNotifications { bucket, configuration, targets, sends_test } }

impl PutNotifications {
    /// Most targets of a configuration.
    pub const TARGETS_MAX: usize = 16;
    /// Longest configuration, and longest share of one, in bytes.
    pub const BYTES_MAX: usize = 64 << 10;
}

impl Payload for PutNotifications {
    const NUMBER: u8 = 244;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        deliveries::configure(context, self)
    }

    fn adds_data(&self) -> bool {
        self.configuration.is_some()
    }
}

/// Replaces a bucket's replication rules, for its backlog too. Each destination then gets a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutReplication {
    /// The incarnation.
    pub bucket: BucketId,
    /// None ends the replication.
    pub rules: Option<ReplicationRules>,
}
wire! { PutReplication { bucket, rules } }

/// What the index knows of replication rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationRules {
    /// The value of the setting `REPLICATION`.
    pub setting: Bytes,
    /// The target's id.
    pub target: String,
    /// The buckets at the target that enabled rules name, in order.
    pub destinations: Vec<BucketName>,
}
wire! { ReplicationRules { setting, target, destinations } }

impl PutReplication {
    /// Most destinations of a configuration.
    pub const DESTINATIONS_MAX: usize = 8;
}

impl Payload for PutReplication {
    const NUMBER: u8 = 249;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        replication::configure(context, self)
    }

    fn adds_data(&self) -> bool {
        self.rules.is_some()
    }
}

/// Changes a delivery, also one whose bucket is deleted. `JobChanged` if it is gone, or not in the expected state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeDelivery {
    /// The incarnation.
    pub bucket: BucketId,
    /// The target's id.
    pub target: String,
    /// What to do.
    pub change: DeliveryChange,
}
command! {
    ChangeDelivery { bucket, target, change } = 245, level: Five, adds_data: false => deliveries::change
}

/// What to do with a delivery. Each adds one to its revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryChange {
    /// Takes it, if it has this revision and is not paused. One that has missed changes continues at the feed's end, with a gap.
    Claim(u64),
    /// Records its claimant's progress.
    Report(DeliveryReport),
    /// The same for a replication.
    ReportCopies(DeliveryReport, CopyReport),
    /// Stops it.
    Pause,
    /// Lets it continue.
    Resume,
    /// Drops what it is failing to send, if it is still at this position: the message about a gap, or else the next change. A
    /// replication leaves the version at which it is stuck.
    SkipOne(Position),
    /// Moves it to the feed's end, with a gap. A replication then owes a scan.
    SkipAll,
    /// Removes it with its backlog, if it is ending.
    Cancel,
}
wire! { enum DeliveryChange {
    0 => Claim(revision),
    1 => Report(report),
    2 => Pause,
    3 => Resume,
    4 => SkipOne(position),
    5 => SkipAll,
    6 => Cancel,
    7 => ReportCopies(report, copies),
} }

/// The progress of a delivery since its last report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryReport {
    /// The revision that the claimant knows.
    pub revision: u64,
    /// All events up to here are confirmed.
    pub position: Position,
    /// How many events that adds.
    pub delivered: u64,
    /// The test event that was tried.
    pub test: Option<Timestamp>,
    /// The gap that the target has confirmed.
    pub gap: Option<Timestamp>,
    /// Why the attempt ends.
    pub error: Option<String>,
    /// Whether the claimant leaves it to any node.
    pub releases: bool,
}
wire! { DeliveryReport { revision, position, delivered, test, gap, error, releases } }

/// What the report of a replication adds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyReport {
    /// Whether a write had an unknown outcome since the last report.
    pub has_doubt: bool,
    /// The oldest version that a removal has made current since then. A late write could cover it, too.
    pub uncovered: Option<Sequence>,
    /// The version at which the attempt ends with an error.
    pub stuck: Option<Sequence>,
    /// How far the scan has come.
    pub scan: Option<ScanStep>,
    /// The versions that were left.
    pub failures: Vec<Failure>,
}
wire! { CopyReport { has_doubt, uncovered, stuck, scan, failures } }

/// The progress of a replication's scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScanStep {
    /// All objects before this cursor are settled.
    Reached(String),
    /// All are.
    Finished,
}
wire! { enum ScanStep { 0 => Reached(cursor), 1 => Finished } }

impl CopyReport {
    /// Most failures of a report.
    pub const FAILURES_MAX: usize = 10_000;
}
