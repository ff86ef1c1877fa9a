//! Holds on garbage, which keep data on disk while a backup copies it.
//!
//! A backup takes its hold first and reads the rows afterwards. Whatever is in use in those rows can only become garbage
//! after the hold, so it is enough to hide later entries from the collector. A collector that asked before the hold was
//! taken has seen only earlier entries.

use super::{Applied, Context, done, refuse};
use crate::command::HoldGarbage;
use crate::keys;
use crate::outcome::Refusal;
use crate::records::GarbageHold;
use crate::store::data::garbage_holds;
use crate::store::load;

/// Takes or renews a hold, and removes those that have expired.
pub(crate) fn hold(context: &mut Context<'_>, holder: u64) -> Applied {
    let (own, now) = (keys::garbage_hold(holder), context.time());
    let (live, expired): (Vec<_>, Vec<_>) =
        garbage_holds(context.rows)?.into_iter().partition(|(_, hold)| now < hold.until);
    let first_entry = match live.iter().find(|(row, _)| *row == own) {
        Some((_, hold)) => hold.first_entry,
        None if live.len() >= HoldGarbage::HOLDS_MAX => refuse!(Refusal::Malformed),
        None => context.group.next_garbage,
    };
    expired.into_iter().for_each(|(row, _)| context.rows.delete(row));
    context.save(own, &GarbageHold { first_entry, until: now.plus_millis(HoldGarbage::LIFETIME_MILLIS) });
    done()
}

pub(crate) fn renew(context: &mut Context<'_>, holder: u64) -> Applied {
    let own: Option<GarbageHold> = load(context.rows, &keys::garbage_hold(holder))?;
    if own.is_none_or(|hold| hold.until <= context.time()) {
        refuse!(Refusal::PreconditionFailed);
    }
    hold(context, holder)
}

pub(crate) fn release(context: &mut Context<'_>, holder: u64) -> Applied {
    context.rows.delete(keys::garbage_hold(holder));
    done()
}
