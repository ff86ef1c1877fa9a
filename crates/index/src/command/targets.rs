//! Commands about targets and the messages of queues (changes 11–13).

use super::CommandBody;
use super::family::{Payload, Scope, family};
use crate::apply::{Applied, Context, queues, targets};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{ExternalTarget, QueueAttributes, Receipt};
use bytes::Bytes;
use esker_types::FormatLevel;

family! {
    /// Commands about targets.
    Target(TargetCommand): ChangeTarget, ChangeQueue, SweepQueues,
}

/// Adds, changes or removes a target. One of the wrong kind is `NoSuchTarget`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeTarget {
    /// Its id.
    pub target: String,
    /// What to do.
    pub change: TargetChange,
}

/// What to do with a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetChange {
    /// Adds an external target; `TargetExists` if the id is taken.
    Add(ExternalTarget),
    /// Adds an external target, or replaces one; `TargetExists` if a queue has the id.
    Replace(ExternalTarget),
    /// Removes an external target.
    Remove,
    /// Adds a queue; `TargetExists` if the id is taken.
    CreateQueue(QueueAttributes),
    /// Sets those of a queue's attributes that are given.
    ConfigureQueue {
        /// See [`QueueAttributes`].
        visibility_seconds: Option<u32>,
        /// Likewise.
        retention_seconds: Option<u32>,
        /// Likewise.
        wait_seconds: Option<u32>,
    },
    /// Drops all messages of a queue.
    PurgeQueue,
    /// Removes a queue with its messages.
    DeleteQueue,
}

impl Payload for ChangeTarget {
    const NUMBER: u8 = 246;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.text(&self.target);
        match &self.change {
            TargetChange::Add(external) => external.write(w.u8(0)),
            TargetChange::Replace(external) => external.write(w.u8(1)),
            TargetChange::Remove => _ = w.u8(2),
            TargetChange::CreateQueue(attributes) => attributes.write(w.u8(3)),
            TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds } => {
                w.u8(4);
                for seconds in [visibility_seconds, retention_seconds, wait_seconds] {
                    w.option(*seconds, |w, seconds| _ = w.u32(seconds));
                }
            }
            TargetChange::PurgeQueue => _ = w.u8(5),
            TargetChange::DeleteQueue => _ = w.u8(6),
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ChangeTarget {
            target: r.text()?,
            change: match r.u8()? {
                0 => TargetChange::Add(ExternalTarget::read(r)?),
                1 => TargetChange::Replace(ExternalTarget::read(r)?),
                2 => TargetChange::Remove,
                3 => TargetChange::CreateQueue(QueueAttributes::read(r)?),
                4 => TargetChange::ConfigureQueue {
                    visibility_seconds: r.option(Reader::u32)?,
                    retention_seconds: r.option(Reader::u32)?,
                    wait_seconds: r.option(Reader::u32)?,
                },
                5 => TargetChange::PurgeQueue,
                6 => TargetChange::DeleteQueue,
                _ => return Err(r.malformed()),
            },
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        targets::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Changes the messages of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeQueue {
    /// The queue's id as a target.
    pub target: String,
    /// What to do.
    pub change: QueueChange,
}

/// What to do with the messages of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueChange {
    /// Adds all of these in order, or none: `QueueFull`.
    Send(Vec<Bytes>),
    /// Hides the messages that have been visible longest, and returns their receipts.
    Receive {
        /// How many, at most.
        max: u32,
        /// For how long; none for the queue's timeout.
        visibility_seconds: Option<u32>,
    },
    /// Deletes those of these messages that exist, even if they were received again since.
    Delete(Vec<Receipt>),
    /// Hides each for so many seconds from now. Its outcome is `PreconditionFailed` unless it is in flight under that receipt.
    SetVisibility(Vec<(Receipt, u32)>),
    /// One step of deleting the messages that are past the retention period.
    Trim,
}

impl ChangeQueue {
    /// Most messages that one command sends.
    pub const SEND_MAX: usize = 250;
    /// Most messages that one command receives, deletes or hides.
    pub const BATCH_MAX: usize = 10;
    /// Most messages that one command trims or sweeps.
    pub const TRIM_MAX: usize = 400;
}

impl Payload for ChangeQueue {
    const NUMBER: u8 = 247;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.text(&self.target);
        match &self.change {
            QueueChange::Send(bodies) => w.u8(0).list(bodies, |w, body| _ = w.bytes(body)),
            QueueChange::Receive { max, visibility_seconds } => {
                w.u8(1).u32(*max).option(*visibility_seconds, |w, seconds| _ = w.u32(seconds))
            }
            QueueChange::Delete(receipts) => w.u8(2).list(receipts, |w, receipt| receipt.write(w)),
            QueueChange::SetVisibility(entries) => {
                w.u8(3).list(entries, |w, (receipt, seconds)| receipt.write(w.u32(*seconds)))
            }
            QueueChange::Trim => w.u8(4),
        };
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ChangeQueue {
            target: r.text()?,
            change: match r.u8()? {
                0 => QueueChange::Send(r.list(Reader::bytes)?),
                1 => QueueChange::Receive { max: r.u32()?, visibility_seconds: r.option(Reader::u32)? },
                2 => QueueChange::Delete(r.list(Receipt::read)?),
                3 => QueueChange::SetVisibility(r.list(|r| {
                    let seconds = r.u32()?;
                    Ok((Receipt::read(r)?, seconds))
                })?),
                4 => QueueChange::Trim,
                _ => return Err(r.malformed()),
            },
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        queues::change(context, self)
    }

    fn adds_data(&self) -> bool {
        matches!(self.change, QueueChange::Send(_))
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// One step of deleting the messages of queues that were purged or deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SweepQueues;

impl Payload for SweepQueues {
    const NUMBER: u8 = 248;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, _: &mut Writer) {}

    fn read(_: &mut Reader) -> Result<Self, Malformed> {
        Ok(SweepQueues)
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        queues::sweep(context)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
