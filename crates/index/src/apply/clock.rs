//! Correcting a group's time, and protecting its data until then.

use super::{Applied, Context, apply_until, done};
use crate::command::{AdjustTime, BanShards, Command, HoldGarbage};
use crate::keys::{self, RowKind};
use crate::outcome::Refusal;
use crate::records::{BatchWindow, GarbageHold, MirrorRecord, Record, ReportSource, ShardBan};
use crate::rows::{Overlay, ReadRows, RowsError};
use crate::store::records_under;
use esker_types::{GroupId, Timestamp};

pub(crate) fn adjust(context: &mut Context<'_>, adjustment: AdjustTime) -> Applied {
    let before = context.group.clock();
    context.group.set_clock(before.adjusted(adjustment, context.group_id));
    let now = context.time();
    if now < before.time {
        // Each of these would stall its upkeep until the abandoned time comes.
        context.group.completed_from = context.group.completed_from.min(now);
        context.rows.delete(keys::report(ReportSource::Walk));
        rewrite(context, RowKind::GarbageHold, |hold: GarbageHold| {
            let until = now.plus_millis(HoldGarbage::LIFETIME_MILLIS);
            (hold.until > until).then_some(GarbageHold { until, ..hold })
        })?;
        rewrite(context, RowKind::ShardBan, |ban: ShardBan| {
            let until = now.plus_millis(BanShards::LIFETIME_MILLIS);
            (ban.until > until).then_some(ShardBan { until })
        })?;
        // A window would outlive its job, and hide the tasks of a new one with the same id.
        rewrite(context, RowKind::BatchWindow, |window: BatchWindow| {
            (window.at > now).then_some(BatchWindow { at: now, ..window })
        })?;
        // A horizon would refuse the source's next changes.
        rewrite(context, RowKind::Mirror, |mut mirror: MirrorRecord| {
            let link = mirror.link.as_mut().filter(|link| link.horizon > now)?;
            // Not `now`: the source may have been corrected and written to earlier.
            link.horizon = Timestamp(0);
            Some(mirror)
        })?;
    }
    done()
}

/// Reads all rows of a kind, and replaces those for which `change` returns a record.
fn rewrite<T: Record>(
    context: &mut Context<'_>,
    kind: RowKind,
    change: impl Fn(T) -> Option<T>,
) -> Result<(), RowsError> {
    let records: Vec<(Vec<u8>, T)> = records_under(context.rows, kind.tag(), |row| Some(row.to_vec()))?;
    for (row, record) in records {
        if let Some(changed) = change(record) {
            context.save(row, &changed);
        }
    }
    Ok(())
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
