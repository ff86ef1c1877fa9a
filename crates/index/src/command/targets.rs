//! Commands about targets and the messages of queues (changes 11–13).

use super::family::{Payload, Scope, command, family};
use super::{CommandBody, Fields};
use crate::apply::{Applied, Context, queues, targets};
use crate::codec::{Malformed, Reader, encoding, wire};
use crate::records::{ExternalTarget, QueueAttributes, Receipt, TargetOptions};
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
    /// The options to set in the same commit.
    pub options: TargetOptions,
}
wire! { ChangeTarget { target, change } without { options } }

/// The tag of [`ChangeTarget::options`].
const OPTIONS: u8 = 1;

impl Payload for ChangeTarget {
    const NUMBER: u8 = 246;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn fields(&self) -> Fields {
        Fields::default().with(OPTIONS, (!self.options.is_empty()).then_some(&self.options))
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            OPTIONS => r.get().map(|options| self.options = options),
            _ => Err(r.malformed()),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        targets::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        if self.options.is_empty() { Self::LEVEL } else { FormatLevel::Six }
    }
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
wire! { enum TargetChange {
    0 => Add(external),
    1 => Replace(external),
    2 => Remove,
    3 => CreateQueue(attributes),
    4 => ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds },
    5 => PurgeQueue,
    6 => DeleteQueue,
} }

/// Changes the messages of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeQueue {
    /// The queue's id as a target.
    pub target: String,
    /// What to do.
    pub change: QueueChange,
}
wire! { ChangeQueue { target, change } }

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
    /// Like `SetVisibility`, but also after the timeout has ended, until the message is received again. It needs level 6.
    Hide(Vec<(Receipt, u32)>),
}
wire! { enum QueueChange {
    0 => Send(bodies),
    1 => Receive { max, visibility_seconds },
    2 => Delete(receipts),
    3 => SetVisibility(entries as Vec<SecondsFirst>),
    4 => Trim,
    5 => Hide(entries),
} }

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
    const LEVEL: FormatLevel = FormatLevel::Five;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        queues::change(context, self)
    }

    fn level(&self) -> FormatLevel {
        if matches!(self.change, QueueChange::Hide(_)) { FormatLevel::Six } else { Self::LEVEL }
    }

    fn adds_data(&self) -> bool {
        matches!(self.change, QueueChange::Send(_))
    }
}

/// One step of deleting the messages of queues that were purged or deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SweepQueues;
command! {
    SweepQueues {} = 248, level: Five, scope: DirectoryGroup, adds_data: false
        => |context, _| queues::sweep(context)
}

encoding! {
    /// A visibility timeout, then the receipt that it is for.
    SecondsFirst for (Receipt, u32):
        |(receipt, seconds), w| w.put(seconds).put(receipt),
        |r| r.get().map(|(seconds, receipt)| (receipt, seconds))
}
