//! The stripes of an upload: staged while it runs, and committed with its version or part (erasure 35 to 37).

use super::stripes::{self, Checked};
use super::{Applied, Context, data, done, or_refuse, refuse, repairs};
use crate::command::{CommandBody, DiscardStaged, NewStripes, StageStripes, StoredData};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::DataRecord;
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, stripes_from};
use esker_types::{BlobId, CHUNK_BYTES, DataId, FormatLevel};
use std::collections::BTreeSet;

pub(crate) fn stage(context: &mut Context<'_>, command: &StageStripes) -> Applied {
    let StageStripes { data, length, stripes: new } = command;
    let added = u32::try_from(new.stripes.len()).ok();
    let Some(stripes) = added.and_then(|added| new.staged_before.checked_add(added)).filter(|all| *all > 0)
    else {
        refuse!(Refusal::Malformed)
    };
    or_refuse!(add(context, *data, *length, new)?);
    let record = DataRecord::Staged { stripes, length: *length, at: context.time() };
    context.save(keys::data(*data), &record);
    context.save(keys::staged(*data), &record);
    done()
}

/// Holds the data of a new version or part, with its stripes and repair rows. This must be the command's last check.
pub(super) fn commit(context: &mut Context<'_>, stored: &StoredData, length: u64) -> Checked {
    or_refuse!(add(context, stored.data, length, &stored.stripes)?);
    context.save(keys::data(stored.data), &DataRecord::Held);
    if stored.stripes.staged_before > 0 {
        context.rows.delete(keys::staged(stored.data));
    }
    repairs::add(context, stored, length).map(Ok)
}

/// Writes all stripes or none. The caller writes the data's own row.
fn add(context: &mut Context<'_>, data: DataId, length: u64, new: &NewStripes) -> Checked {
    if data::is_foreign(context, data) || !are_well_formed(context, data, length, new) {
        refuse!(Refusal::Malformed);
    }
    match load(context.rows, &keys::data(data))? {
        None if new.staged_before == 0 => {}
        Some(DataRecord::Staged { stripes, length: before, .. }) if stripes == new.staged_before => {
            if !staged_still_fit(context.rows, data, before, length)? {
                refuse!(Refusal::Malformed);
            }
        }
        None | Some(DataRecord::Staged { .. }) => refuse!(Refusal::StripesMoved),
        Some(DataRecord::Held | DataRecord::Condemned(_) | DataRecord::Shard(_)) => {
            refuse!(Refusal::DataSettled)
        }
    }
    for &(chunk, ref stripe) in &new.stripes {
        if context.rows.get(&keys::stripe(BlobId { data, chunk }))?.is_some() {
            refuse!(Refusal::StripesMoved);
        }
        or_refuse!(stripes::check_new_shards(context, stripe.shards.iter())?);
    }
    for &(chunk, ref stripe) in &new.stripes {
        stripes::save(context, BlobId { data, chunk }, stripe, stripe.shard_data())?;
    }
    Ok(Ok(()))
}

fn are_well_formed(context: &Context<'_>, data: DataId, length: u64, new: &NewStripes) -> bool {
    let (mut chunks, mut shards) = (BTreeSet::new(), BTreeSet::new());
    let are_valid = new.stripes.iter().all(|&(chunk, ref stripe)| {
        stripes::is_allowed(context, BlobId { data, chunk }, stripe)
            && stripe.fits(chunk, length)
            && chunks.insert(chunk)
            && stripe.shards.iter().all(|shard| shards.insert(shard.data))
    });
    let is_shard = data.is_shard() && context.group.level >= FormatLevel::Five;
    are_valid && !is_shard && shards.len() <= CommandBody::SHARDS_MAX
}

/// Whether the stripes that fit data of `before` bytes also fit data of `now` bytes.
fn staged_still_fit(rows: &dyn ReadRows, data: DataId, before: u64, now: u64) -> Result<bool, RowsError> {
    // Earlier chunks are full at both lengths, and of the later ones at most one is within both.
    let chunk = u32::try_from(before.min(now) / CHUNK_BYTES).unwrap_or(u32::MAX);
    let last = stripes_from(rows, BlobId { data, chunk }, 2)?;
    Ok(last.iter().all(|(blob, stripe)| stripe.fits(blob.chunk, now)))
}

pub(crate) fn discard_abandoned(context: &mut Context<'_>, command: &DiscardStaged) -> Applied {
    if command.data.len() > CommandBody::STAGED_MAX {
        refuse!(Refusal::Malformed);
    }
    let mut abandoned = Vec::new();
    for data in &command.data {
        if let Some(DataRecord::Staged { length, at, .. }) = load(context.rows, &keys::data(*data))?
            && at < command.before
        {
            abandoned.push((*data, length));
        }
    }
    data::give_up(context, &abandoned)?;
    done()
}
