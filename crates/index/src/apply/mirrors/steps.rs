//! The steps of the worker that has claimed a mirror.

use super::{Checked, Mirror, copy, replay};
use crate::apply::{Applied, Context, or_refuse, refuse};
use crate::command::{AdvanceMirror, MirrorStep};
use crate::keys;
use crate::outcome::{Done, Marker, Refusal};
use crate::records::{CopiedItem, MirrorLink, MirrorStage, Position, SourceSettings};
use crate::rows::RowsError;

type Outcomes = Vec<Result<Marker, Refusal>>;

pub(crate) fn advance(context: &mut Context<'_>, command: &AdvanceMirror) -> Applied {
    let AdvanceMirror { bucket: id, claim, ref step } = *command;
    let Mirror { bucket, mut record, .. } = or_refuse!(Mirror::load(context, id)?);
    let Some(link) = record.link.as_mut().filter(|link| link.claim == claim && claim != 0) else {
        refuse!(Refusal::JobChanged)
    };
    context.is_mirroring = true;
    let is_copying = matches!(link.stage, MirrorStage::Copying(_));
    let mut outcomes = Outcomes::new();
    match step {
        MirrorStep::Renew => {}
        MirrorStep::Fail(error) if error.len() <= MirrorLink::ERROR_BYTES_MAX => {
            (link.error, link.claim) = (Some(error.clone()), 0);
        }
        MirrorStep::Settings(count, settings)
            if settings.iter().map(|(_, value)| 1 + value.len()).sum::<usize>()
                <= SourceSettings::BYTES_MAX =>
        {
            context.save(keys::source_settings(id), &SourceSettings(settings.clone()));
            link.source_settings = Some(*count);
        }
        MirrorStep::Copy { items, next } if is_copying && fits(items) => {
            if in_order(items, &mut outcomes, |item| copy::item(context, id, link, item))? {
                link.error = None;
                next.iter().try_for_each(|next| copy::turn_page(context, id, link, next))?;
            }
        }
        MirrorStep::Replay { after, changes, source_sequence, horizon }
            if !is_copying && changes.len() <= AdvanceMirror::VERSIONS_MAX =>
        {
            if *after != (Position { sequence: bucket.sequence, mark: link.mark }) {
                refuse!(Refusal::HistoryDiverged);
            }
            link.source_sequence = *source_sequence;
            // A step that only announces the backlog is no sign of recovery.
            let is_progress = !changes.is_empty() || horizon.is_some();
            if in_order(changes, &mut outcomes, |change| replay::change(context, id, link, change))?
                && is_progress
            {
                // Capped by the group's own time, before which nothing is dated after a promotion.
                link.horizon =
                    horizon.map_or(link.horizon, |horizon| horizon.min(context.time()).max(link.horizon));
                link.error = None;
            }
        }
        _ => refuse!(Refusal::Malformed),
    }
    let bucket = or_refuse!(context.bucket(id)?);
    if matches!(link.stage, MirrorStage::CatchingUp(opens_at) if opens_at <= bucket.sequence) {
        link.stage = MirrorStage::Open;
    }
    link.heartbeat = link.heartbeat.wrapping_add(1);
    or_refuse!(Mirror { id, bucket, record }.save(context)?);
    Ok(Ok(Done::Batch { outcomes }))
}

fn fits(items: &[CopiedItem]) -> bool {
    let has_versions = items.iter().any(|item| matches!(item, CopiedItem::Version(..)));
    items.len() <= if has_versions { AdvanceMirror::VERSIONS_MAX } else { AdvanceMirror::ITEMS_MAX }
}

/// Applies items up to the first that is refused. Returns whether none was.
fn in_order<T>(
    items: &[T],
    outcomes: &mut Outcomes,
    mut apply: impl FnMut(&T) -> Checked<()>,
) -> Result<bool, RowsError> {
    for item in items {
        let outcome = apply(item)?;
        outcomes.push(outcome.map(|()| Marker::None));
        if outcome.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}
