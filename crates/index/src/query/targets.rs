//! Queries about targets and queues (changes 11–13). They go to group 0.

use super::spec::{QuerySpec, query};
use crate::keys::{self, RowKind};
use crate::queue;
use crate::records::{GroupRecord, MessageRecord, QueueRecord, Receipt, TargetRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use crate::store::{load, rows_under};
use esker_types::Timestamp;

/// One target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetTarget {
    /// Its id.
    pub target: String,
}
query! { GetTarget { target } = 165, level: Five, is_lookup: true }

impl QuerySpec for GetTarget {
    type Answer = Option<TargetRecord>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        load(rows, &keys::target(&self.target))
    }
}

/// A page of targets, in the order of their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListTargets {
    /// Their ids begin with this.
    pub prefix: String,
    /// The last id of the page before, or empty.
    pub after: String,
}
query! { ListTargets { prefix, after } = 166, level: Five }

impl ListTargets {
    /// Most targets of a page.
    pub const PAGE_MAX: usize = 100;
}

impl QuerySpec for ListTargets {
    type Answer = Vec<(String, TargetRecord)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let prefix = keys::target(&self.prefix);
        let end = keys::prefix_end(&prefix);
        let start = prefix.max(keys::target(&format!("{}\0", self.after)));
        if start >= end {
            return Ok(Vec::new());
        }
        collect(rows, &start, &end, ListTargets::PAGE_MAX, &mut |row, value| {
            let id = keys::split_target(row).ok_or_else(|| RowsError::corrupt(row, "malformed key"))?;
            Ok(Some((id, decode(row, value.clone())?)))
        })
    }
}

/// The time by which messages are visible. The group's own time advances only with commands.
fn later(rows: &dyn ReadRows, now: Timestamp) -> Result<Timestamp, RowsError> {
    Ok(load::<GroupRecord>(rows, &keys::group())?.unwrap_or_default().time.max(now))
}

/// A queue, and whether it has a visible message. This keeps empty polls out of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeekQueue {
    /// The queue's id as a target.
    pub target: String,
    /// The caller's time.
    pub now: Timestamp,
    /// The `id` and `next` of the last answer. The replica may then hold the query for a moment, until that message arrives.
    pub awaits: Option<(u64, u64)>,
}
query! { PeekQueue { target, now, awaits } = 167, level: Five }

impl QuerySpec for PeekQueue {
    type Answer = Option<(QueueRecord, bool)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let target: Option<TargetRecord> = load(rows, &keys::target(&self.target))?;
        let Some(queue) = target.and_then(|target| target.queue()) else { return Ok(None) };
        let visible = queue::by_visibility(rows, &queue, Timestamp(0)..=later(rows, self.now)?, 1)?;
        Ok(Some((queue, !visible.is_empty())))
    }
}

/// A queue, and how many of its messages are in flight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountInFlight {
    /// The queue's id as a target.
    pub target: String,
    /// The caller's time.
    pub now: Timestamp,
}
query! { CountInFlight { target, now } = 168, level: Five }

impl CountInFlight {
    /// The count stops here.
    pub const COUNT_MAX: usize = 120_000;
}

impl QuerySpec for CountInFlight {
    type Answer = Option<(TargetRecord, u64)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Some(target) = load::<TargetRecord>(rows, &keys::target(&self.target))? else {
            return Ok(None);
        };
        let Some(queue) = target.queue() else { return Ok(None) };
        let future = Timestamp(later(rows, self.now)?.0.saturating_add(1))..=Timestamp(u64::MAX);
        let hidden = queue::by_visibility(rows, &queue, future, CountInFlight::COUNT_MAX)?;
        Ok(Some((target, hidden.len() as u64)))
    }
}

/// The messages that a `Receive` returned, as far as they still exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetMessages {
    /// Its outcome. Never a client's receipts, which may name any queue.
    pub receipts: Vec<Receipt>,
}
query! { GetMessages { receipts } = 169, level: Five }

impl QuerySpec for GetMessages {
    type Answer = Vec<(Receipt, MessageRecord)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let mut found = Vec::new();
        for receipt in &self.receipts {
            found.extend(
                load(rows, &keys::message(receipt.queue, receipt.number))?.map(|message| (*receipt, message)),
            );
        }
        Ok(found)
    }
}

/// Whether `SweepQueues` has anything to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HasDroppedQueues;
query! { HasDroppedQueues {} = 170, level: Five }

impl QuerySpec for HasDroppedQueues {
    type Answer = bool;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        Ok(!rows_under(rows, RowKind::DroppedQueue.tag(), 1)?.is_empty())
    }
}
