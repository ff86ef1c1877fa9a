//! Commands about a bucket's notifications and replication, and their deliveries (changes 7, 10, 28).

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::{Applied, Context, deliveries, replication};
use crate::codec::{Malformed, Reader, Writer};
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

impl PutNotifications {
    /// Most targets of a configuration.
    pub const TARGETS_MAX: usize = 16;
    /// Longest configuration, and longest share of one, in bytes.
    pub const BYTES_MAX: usize = 64 << 10;
}

impl Payload for PutNotifications {
    const NUMBER: u8 = 244;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).option(self.configuration.as_ref(), |w, value| _ = w.bytes(value));
        w.list(&self.targets, |w, (target, rules)| _ = w.text(target).bytes(rules)).flag(self.sends_test);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutNotifications {
            bucket: BucketId(r.u64()?),
            configuration: r.option(Reader::bytes)?,
            targets: r.list(|r| Ok((r.text()?, r.bytes()?)))?,
            sends_test: r.flag()?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        deliveries::configure(context, self)
    }

    fn adds_data(&self) -> bool {
        self.configuration.is_some()
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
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

impl PutReplication {
    /// Most destinations of a configuration.
    pub const DESTINATIONS_MAX: usize = 8;
}

impl Payload for PutReplication {
    const NUMBER: u8 = 249;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).option(self.rules.as_ref(), |w, rules| {
            w.bytes(&rules.setting).text(&rules.target);
            w.list(&rules.destinations, |w, name| _ = w.text(name.as_str()));
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let name = |r: &mut Reader| BucketName::parse(&r.text()?).map_err(|_| r.malformed());
        Ok(PutReplication {
            bucket: BucketId(r.u64()?),
            rules: r.option(|r| {
                Ok(ReplicationRules { setting: r.bytes()?, target: r.text()?, destinations: r.list(name)? })
            })?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        replication::configure(context, self)
    }

    fn adds_data(&self) -> bool {
        self.rules.is_some()
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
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

/// The progress of a replication's scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScanStep {
    /// All objects before this cursor are settled.
    Reached(String),
    /// All are.
    Finished,
}

impl CopyReport {
    /// Most failures of a report.
    pub const FAILURES_MAX: usize = 10_000;

    fn write(&self, w: &mut Writer) {
        w.flag(self.has_doubt);
        for sequence in [self.uncovered, self.stuck] {
            w.option(sequence, |w, sequence| _ = w.u64(sequence.0));
        }
        w.option(self.scan.as_ref(), |w, step| match step {
            ScanStep::Reached(cursor) => _ = w.flag(false).text(cursor),
            ScanStep::Finished => _ = w.flag(true),
        });
        w.list(&self.failures, |w, failure| failure.write(w));
    }

    fn read(r: &mut Reader) -> Result<CopyReport, Malformed> {
        Ok(CopyReport {
            has_doubt: r.flag()?,
            uncovered: r.option(Reader::u64)?.map(Sequence),
            stuck: r.option(Reader::u64)?.map(Sequence),
            scan: r
                .option(|r| Ok(if r.flag()? { ScanStep::Finished } else { ScanStep::Reached(r.text()?) }))?,
            failures: r.list(Failure::read)?,
        })
    }
}

impl DeliveryReport {
    fn write(&self, w: &mut Writer) {
        self.position.write(w.u64(self.revision));
        w.u64(self.delivered).option(self.test, |w, time| _ = w.time(time));
        w.option(self.gap, |w, time| _ = w.time(time));
        w.option(self.error.as_ref(), |w, error| _ = w.text(error)).flag(self.releases);
    }

    fn read(r: &mut Reader) -> Result<DeliveryReport, Malformed> {
        Ok(DeliveryReport {
            revision: r.u64()?,
            position: Position::read(r)?,
            delivered: r.u64()?,
            test: r.option(Reader::time)?,
            gap: r.option(Reader::time)?,
            error: r.option(Reader::text)?,
            releases: r.flag()?,
        })
    }
}

impl Payload for ChangeDelivery {
    const NUMBER: u8 = 245;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).text(&self.target);
        match &self.change {
            DeliveryChange::Claim(revision) => _ = w.u8(0).u64(*revision),
            DeliveryChange::Report(report) => report.write(w.u8(1)),
            DeliveryChange::ReportCopies(report, copies) => {
                report.write(w.u8(7));
                copies.write(w);
            }
            DeliveryChange::Pause => _ = w.u8(2),
            DeliveryChange::Resume => _ = w.u8(3),
            DeliveryChange::SkipOne(position) => position.write(w.u8(4)),
            DeliveryChange::SkipAll => _ = w.u8(5),
            DeliveryChange::Cancel => _ = w.u8(6),
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ChangeDelivery {
            bucket: BucketId(r.u64()?),
            target: r.text()?,
            change: match r.u8()? {
                0 => DeliveryChange::Claim(r.u64()?),
                1 => DeliveryChange::Report(DeliveryReport::read(r)?),
                2 => DeliveryChange::Pause,
                3 => DeliveryChange::Resume,
                4 => DeliveryChange::SkipOne(Position::read(r)?),
                5 => DeliveryChange::SkipAll,
                6 => DeliveryChange::Cancel,
                7 => DeliveryChange::ReportCopies(DeliveryReport::read(r)?, CopyReport::read(r)?),
                _ => return Err(r.malformed()),
            },
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        deliveries::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
