//! The settings for erasure coding, and reports on its progress.

use super::changed;
use crate::apply::{Applied, Context, done, refuse};
use crate::command::{PutReport, SetErasure};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{ErasureRecord, ReportRecord, ReportSource};
use crate::rows::{Rows, RowsError};
use crate::store::erasure;
use esker_types::{ErasureMode, ErasureSettings};

pub(crate) fn set<R: Rows + ?Sized>(context: &mut Context<'_, R>, command: &SetErasure) -> Applied {
    if command.bytes_per_second == Some(0) {
        refuse!(Refusal::Malformed);
    }
    let old = erasure(context.rows)?;
    let settings = ErasureSettings {
        mode: command.mode.unwrap_or(old.settings.mode),
        after: command.after.unwrap_or(old.settings.after),
        bytes_per_second: command.bytes_per_second.unwrap_or(old.settings.bytes_per_second),
        paused: command.paused.unwrap_or(old.settings.paused),
        run_at: command.run_at.unwrap_or(old.settings.run_at),
    };
    let new = ErasureRecord { settings, ever_on: old.ever_on || settings.mode != ErasureMode::Off };
    if new != old {
        save(context, &new)?;
    }
    done()
}

/// Notes that a stripe exists. One can be written while coding was never on, as by a restore, and must still be found.
pub(crate) fn note_stripe<R: Rows + ?Sized>(context: &mut Context<'_, R>) -> Result<(), RowsError> {
    let record = erasure(context.rows)?;
    if record.ever_on { Ok(()) } else { save(context, &ErasureRecord { ever_on: true, ..record }) }
}

fn save<R: Rows + ?Sized>(context: &mut Context<'_, R>, record: &ErasureRecord) -> Result<(), RowsError> {
    context.save(keys::erasure(), record);
    changed(context)
}

pub(crate) fn put_report<R: Rows + ?Sized>(context: &mut Context<'_, R>, command: &PutReport) -> Applied {
    if command.figures.len() > PutReport::FIGURES_MAX {
        refuse!(Refusal::Malformed);
    }
    if let ReportSource::Node(node) = command.source
        && context.rows.get(&keys::node(node))?.is_none()
    {
        refuse!(Refusal::NoSuchNode);
    }
    let record = ReportRecord { at: context.time(), figures: command.figures.clone() };
    context.save(keys::report(command.source), &record);
    done()
}
