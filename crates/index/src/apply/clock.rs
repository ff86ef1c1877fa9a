//! Correcting a group's time, and protecting its data until then.

use super::{Applied, Context, apply_until, batch, done, holds, mirrors, stripes};
use crate::command::{AdjustTime, Command};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::ReportSource;
use crate::rows::{Overlay, ReadRows, RowsError};
use esker_types::{GroupId, Timestamp};

pub(crate) fn adjust(context: &mut Context<'_>, adjustment: AdjustTime) -> Applied {
    let before = context.group.clock();
    context.group.set_clock(before.adjusted(adjustment, context.group_id));
    let now = context.time();
    if now < before.time {
        // Each of these would stall its upkeep until the abandoned time comes.
        context.group.outcomes_from = context.group.outcomes_from.min(now);
        context.group.completed_from = context.group.completed_from.min(now);
        context.rows.delete(keys::report(ReportSource::Walk));
        holds::shorten(context)?;
        stripes::shorten_bans(context)?;
        batch::redate_windows(context)?;
        mirrors::retract_horizons(context)?;
    }
    done()
}

/// Whether a command depends on a group's time being ahead of the clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DryRun {
    /// It does not.
    Safe,
    /// By the clock it would be refused.
    Refused(Refusal),
    /// It would remove something that has not expired by the clock.
    Premature,
}

/// Compares what a command would do with what it would do if nothing expired after `reading`. Changes nothing.
///
/// This lets a leader protect a group at any format level, although `apply` has no clock and is frozen at released levels.
pub fn dry_run(
    rows: &dyn ReadRows,
    group: GroupId,
    command: &Command,
    reading: Timestamp,
) -> Result<DryRun, RowsError> {
    let effect = |expiry_limit| {
        let mut overlay = Overlay::new(rows);
        let outcome = apply_until(&mut overlay, group, command, expiry_limit, &mut |_, _| {})?;
        Ok::<_, RowsError>((outcome, overlay.into_changes()))
    };
    let by_clock = effect(Some(reading))?;
    if by_clock == effect(None)? {
        return Ok(DryRun::Safe);
    }
    Ok(by_clock.0.err().map_or(DryRun::Premature, DryRun::Refused))
}
