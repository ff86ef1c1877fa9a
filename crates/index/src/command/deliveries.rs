//! Commands about a bucket's notifications and their deliveries (changes 7, 10).

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::{Applied, Context, deliveries};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::Position;
use crate::rows::Rows;
use bytes::Bytes;
use esker_types::{BucketId, FormatLevel, Timestamp};

family! {
    /// Commands about deliveries.
    Delivery(DeliveryCommand): PutNotifications, ChangeDelivery,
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

    fn apply<R: Rows + ?Sized>(&self, context: &mut Context<'_, R>) -> Applied {
        deliveries::configure(context, self)
    }

    fn adds_data(&self) -> bool {
        self.configuration.is_some()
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
    /// Stops it.
    Pause,
    /// Lets it continue.
    Resume,
    /// Drops what it is failing to send, if it is still at this position: the message about a gap, or else the next change.
    SkipOne(Position),
    /// Moves it to the feed's end, with a gap.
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

impl Payload for ChangeDelivery {
    const NUMBER: u8 = 245;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).text(&self.target);
        match &self.change {
            DeliveryChange::Claim(revision) => _ = w.u8(0).u64(*revision),
            DeliveryChange::Report(report) => {
                report.position.write(w.u8(1).u64(report.revision));
                w.u64(report.delivered).option(report.test, |w, time| _ = w.time(time));
                w.option(report.gap, |w, time| _ = w.time(time));
                w.option(report.error.as_ref(), |w, error| _ = w.text(error)).flag(report.releases);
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
                1 => DeliveryChange::Report(DeliveryReport {
                    revision: r.u64()?,
                    position: Position::read(r)?,
                    delivered: r.u64()?,
                    test: r.option(Reader::time)?,
                    gap: r.option(Reader::time)?,
                    error: r.option(Reader::text)?,
                    releases: r.flag()?,
                }),
                2 => DeliveryChange::Pause,
                3 => DeliveryChange::Resume,
                4 => DeliveryChange::SkipOne(Position::read(r)?),
                5 => DeliveryChange::SkipAll,
                6 => DeliveryChange::Cancel,
                _ => return Err(r.malformed()),
            },
        })
    }

    fn apply<R: Rows + ?Sized>(&self, context: &mut Context<'_, R>) -> Applied {
        deliveries::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
