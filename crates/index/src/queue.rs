//! The lookups in a queue that both `apply` and `query` need.

use crate::keys::{self, RowKind};
use crate::records::{MessageRecord, QueueRecord, Receipt};
use crate::rows::{ReadRows, RowsError};
use crate::store::load;
use esker_types::Timestamp;
use std::ops::{ControlFlow, RangeInclusive};

/// The places of up to `most` messages that become visible within these times, in that order.
pub(crate) fn by_visibility(
    rows: &dyn ReadRows,
    queue: &QueueRecord,
    times: RangeInclusive<Timestamp>,
    most: usize,
) -> Result<Vec<(Timestamp, u64)>, RowsError> {
    let (from, to) = (queue.first_visible.max((*times.start(), 0)), (*times.end(), u64::MAX));
    let mut found = Vec::new();
    if queue.messages > 0 && from < to {
        rows.scan(&keys::visibility(queue.id, from), &keys::visibility(queue.id, to), &mut |row, _| {
            found.push(keys::split_visibility(row).ok_or_else(|| RowsError::corrupt(row, "malformed key")));
            if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
    }
    found.into_iter().collect()
}

/// The numbers of up to `most` messages, oldest first.
pub(crate) fn by_age(rows: &dyn ReadRows, queue: &QueueRecord, most: usize) -> Result<Vec<u64>, RowsError> {
    let (mut found, end) = (Vec::new(), keys::prefix_end(&keys::of_queue(RowKind::Message, queue.id)));
    rows.scan(&keys::message(queue.id, queue.oldest.1), &end, &mut |row, _| {
        let number = keys::split_message(row).map(|(_, number)| number);
        found.push(number.ok_or_else(|| RowsError::corrupt(row, "malformed key")));
        if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    found.into_iter().collect()
}

/// A message that must exist.
pub(crate) fn message(rows: &dyn ReadRows, queue: u64, number: u64) -> Result<MessageRecord, RowsError> {
    let row = keys::message(queue, number);
    load(rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the message is missing"))
}

/// The message that a receipt names, if it belongs to this queue, was received, and still exists.
pub(crate) fn received(
    rows: &dyn ReadRows,
    queue: &QueueRecord,
    receipt: Receipt,
) -> Result<Option<MessageRecord>, RowsError> {
    let message: Option<MessageRecord> = load(rows, &keys::message(queue.id, receipt.number))?;
    Ok(message
        .filter(|message| receipt.queue == queue.id && (1..=message.receives).contains(&receipt.receives)))
}
