//! Forgets outcomes and completed uploads whose time is over, a few with every command.
//!
//! The rows are queues in order of time. The group's row remembers how far each is emptied, so that no scan steps
//! over what an engine keeps of deleted rows. To look is to scan, which costs as much as the rest of a small command, so
//! most commands don't.

use super::Context;
use crate::keys;
use crate::rows::{Rows, RowsError};
use esker_types::Timestamp;
use std::ops::ControlFlow;

/// Nothing is looked for before this much time has passed since a queue was empty.
const PAUSE_MILLIS: u64 = 1_000;
/// A command adds one outcome and removes up to so many, so that a backlog shrinks.
const OUTCOMES_PER_COMMAND: usize = 32;
/// The same for completed uploads, of which each has two rows.
const COMPLETED_PER_COMMAND: usize = 16;

pub(super) fn expire(context: &mut Context<'_>) -> Result<(), RowsError> {
    let now = context.time();
    let is_due = |from: Timestamp| from.plus_millis(PAUSE_MILLIS) <= now;
    if is_due(context.group.outcomes_from) {
        let start = keys::outcomes_from(context.group.outcomes_from);
        let due = first_rows(context.rows, &start, &keys::outcomes_from(now), OUTCOMES_PER_COMMAND)?;
        context.group.outcomes_from = match due.get(OUTCOMES_PER_COMMAND - 1) {
            Some(last) => row_time(last)?,
            None => now,
        };
        due.into_iter().for_each(|row| context.rows.delete(row));
    }
    if is_due(context.group.completed_from) {
        let start = keys::completed_until_from(context.group.completed_from);
        let due = first_rows(context.rows, &start, &keys::completed_until_from(now), COMPLETED_PER_COMMAND)?;
        context.group.completed_from = match due.get(COMPLETED_PER_COMMAND - 1) {
            Some(last) => row_time(last)?,
            None => now,
        };
        for row in due {
            let (_, bucket, upload) = keys::split_completed_until(&row)
                .ok_or_else(|| RowsError::corrupt(&row, "bad key of a completed upload"))?;
            context.rows.delete(keys::completed(bucket, upload));
            context.rows.delete(row);
        }
    }
    Ok(())
}

fn first_rows(rows: &dyn Rows, start: &[u8], end: &[u8], most: usize) -> Result<Vec<Vec<u8>>, RowsError> {
    let mut found = Vec::new();
    rows.scan(start, end, &mut |row, _| {
        found.push(row.to_vec());
        if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(found)
}

fn row_time(row: &[u8]) -> Result<Timestamp, RowsError> {
    let bytes = row.get(1..9).and_then(|bytes| <[u8; 8]>::try_from(bytes).ok());
    bytes
        .map(|bytes| Timestamp(u64::from_be_bytes(bytes)))
        .ok_or_else(|| RowsError::corrupt(row, "no time in the key"))
}
