//! Forgets outcomes and completed uploads whose time is over, a few with every command.
//!
//! The rows are queues in order of time. The group's row remembers how far each is emptied, so that no scan steps
//! over what an engine keeps of deleted rows. To look is to scan, which costs as much as the rest of a small command, so
//! most commands don't.

use super::Context;
use crate::clock::{GAIN_MILLIS_MAX, GroupClock};
use crate::command::Command;
use crate::keys;
use crate::records::OutcomeHold;
use crate::rows::{Rows, RowsError};
use crate::store::load;
use esker_types::Timestamp;
use std::ops::{ControlFlow, Range};

/// Nothing is looked for before this much time has passed since a queue was empty.
const PAUSE_MILLIS: u64 = 1_000;
/// A command adds one outcome and removes up to so many, so that a backlog shrinks.
const OUTCOMES_PER_COMMAND: usize = 32;
/// The same for completed uploads, of which each has two rows.
const COMPLETED_PER_COMMAND: usize = 16;
/// Outlasts all retries of a command, even if the clock meanwhile gains as much as goes unnoticed.
const HOLD_MILLIS: u64 = GAIN_MILLIS_MAX + 5 * Command::LIFETIME_MILLIS_MAX;

/// `before` is the group's clock as the command found it.
pub(super) fn expire(context: &mut Context<'_>, before: GroupClock) -> Result<(), RowsError> {
    let now = context.time();
    let is_due = |from: Timestamp| from.plus_millis(PAUSE_MILLIS) <= now;
    if context.group.clock().has_leapt_from(before) {
        hold_skipped(context)?;
    } else if is_due(context.group.outcomes_from) {
        forget_outcomes(context)?;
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

/// Moves the queue to the new time without forgetting anything: the deadlines that a leap has skipped may come back while their
/// commands are still being retried.
fn hold_skipped(context: &mut Context<'_>) -> Result<(), RowsError> {
    let now = context.time();
    let cursor = std::mem::replace(&mut context.group.outcomes_from, now);
    let earlier: Option<OutcomeHold> = load(context.rows, &keys::outcome_hold())?;
    let from = earlier.map_or(cursor, |earlier| earlier.from).min(now);
    let hold = OutcomeHold { from, to: now, until: now.plus_millis(HOLD_MILLIS) };
    context.save(keys::outcome_hold(), &hold);
    Ok(())
}

fn forget_outcomes(context: &mut Context<'_>) -> Result<(), RowsError> {
    let now = context.time();
    let hold: Option<OutcomeHold> = match context.group.clock_history {
        Some(_) => load(context.rows, &keys::outcome_hold())?,
        None => None,
    };
    if let Some(hold) = hold.filter(|hold| hold.until <= now) {
        // The hold's own row counts, too.
        match forget_range(context.rows, hold.from..hold.to, OUTCOMES_PER_COMMAND - 1)? {
            Some(from) => context.save(keys::outcome_hold(), &OutcomeHold { from, ..hold }),
            None => context.rows.delete(keys::outcome_hold()),
        }
    } else {
        let rest = forget_range(context.rows, context.group.outcomes_from..now, OUTCOMES_PER_COMMAND)?;
        context.group.outcomes_from = rest.unwrap_or(now);
    }
    Ok(())
}

/// Deletes the first outcomes with these deadlines. Returns where to continue, unless none is left.
fn forget_range(
    rows: &mut dyn Rows,
    deadlines: Range<Timestamp>,
    most: usize,
) -> Result<Option<Timestamp>, RowsError> {
    let (start, end) = (keys::outcomes_from(deadlines.start), keys::outcomes_from(deadlines.end));
    let due = first_rows(rows, &start, &end, most)?;
    let rest = due.get(most - 1).map(|last| row_time(last)).transpose()?;
    due.into_iter().for_each(|row| rows.delete(row));
    Ok(rest)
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
