//! Commands about targets and the messages of queues (changes 11–13).

use super::CommandBody;
use super::family::{Payload, Scope, command, family};
use crate::apply::{Applied, Context, queues, targets};
use crate::codec::{encoding, wire};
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
command! {
    ChangeTarget { target, change } = 246, level: Five, scope: DirectoryGroup, adds_data: false
        => targets::change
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
}
wire! { enum QueueChange {
    0 => Send(bodies),
    1 => Receive { max, visibility_seconds },
    2 => Delete(receipts),
    3 => SetVisibility(entries as Vec<SecondsFirst>),
    4 => Trim,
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
