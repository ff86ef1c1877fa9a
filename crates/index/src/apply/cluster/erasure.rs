//! The settings for erasure coding, and reports on its progress.

use super::{changed, nodes};
use crate::apply::{Applied, Context, done, refuse};
use crate::command::{PutReport, SetErasure};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{ErasureRecord, NodeRecord, ReportRecord, ReportSource};
use crate::rows::{ReadRows, RowsError};
use crate::store::erasure;
use esker_types::{ErasureMode, ErasureSettings, FormatLevel, NodeRole};

/// `auto` means replicas on fewer storage nodes (erasure 2).
const AUTO_NODES_MIN: usize = 4;

pub(crate) fn set(context: &mut Context<'_>, command: &SetErasure) -> Applied {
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
    let new = ErasureRecord { settings, ever_on: old.ever_on || may_code(context.rows, settings.mode)? };
    if new != old {
        save(context, &new)?;
    }
    done()
}

/// Small clusters have `auto` by default, and must not pay for lookups and upkeep of stripes that they can't have.
fn may_code(rows: &dyn ReadRows, mode: ErasureMode) -> Result<bool, RowsError> {
    let stores = |node: &&NodeRecord| node.takes_part() && node.info.roles.has(NodeRole::Storage);
    Ok(match mode {
        ErasureMode::Off => false,
        ErasureMode::Auto => nodes(rows)?.values().filter(stores).count() >= AUTO_NODES_MIN,
        ErasureMode::Code(_) => true,
    })
}

/// Notes that `auto` has got enough nodes. The caller raises the topology's version.
pub(super) fn note_nodes(context: &mut Context<'_>) -> Result<(), RowsError> {
    if context.group.level < FormatLevel::Five {
        return Ok(());
    }
    let record = erasure(context.rows)?;
    if !record.ever_on && may_code(context.rows, record.settings.mode)? {
        context.save(keys::erasure(), &ErasureRecord { ever_on: true, ..record });
    }
    Ok(())
}

/// Notes that a stripe exists. One can be written while coding was never on, as by a restore, and must still be found.
pub(crate) fn note_stripe(context: &mut Context<'_>) -> Result<(), RowsError> {
    let record = erasure(context.rows)?;
    if record.ever_on { Ok(()) } else { save(context, &ErasureRecord { ever_on: true, ..record }) }
}

fn save(context: &mut Context<'_>, record: &ErasureRecord) -> Result<(), RowsError> {
    context.save(keys::erasure(), record);
    changed(context)
}

pub(crate) fn put_report(context: &mut Context<'_>, command: &PutReport) -> Applied {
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
