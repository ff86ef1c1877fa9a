//! Which data is in use: holds, reference counts, garbage, condemned orphans.
//!
//! A data id's row says that this group answers for it: a manifest or a part refers to it, or a garbage entry
//! lists it. It is written exactly once, by the command that first names the data, and removed when the data is
//! reclaimed. So data can't be committed twice, nor after it was given up or condemned. Only the row of staged data
//! changes in between: to held, by the upload's last command or by giving it up.

use super::{Applied, Context, encryption, losses, refuse, stripes, thin};
use crate::command::{Command, CommandBody, ReclaimStep};
use crate::keys;
use crate::outcome::{Done, Refusal, Step};
use crate::records::{DataRecord, GarbageItem, GarbageRecord, ManifestBody, ManifestRecord, VersionRecord};
use crate::rows::{ReadRows, Rows, RowsError};
use crate::store::data::{bytes_of, entry_data, references};
use crate::store::{load, manifest_of};
use esker_types::{BucketId, DataId, FormatLevel, ManifestId};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

pub(super) fn save_manifest(context: &mut Context<'_>, id: ManifestId, record: &ManifestRecord) {
    context.save(keys::manifest(id), record);
}

fn set_references(rows: &mut dyn Rows, manifest: ManifestId, count: u64) {
    let row = keys::references(manifest);
    if count > 1 {
        rows.put(row, count.to_be_bytes().to_vec());
    } else {
        rows.delete(row);
    }
}

/// A new version in the bucket `to` uses a manifest that a version in `from` has.
pub(super) fn share(
    context: &mut Context<'_>,
    manifest: ManifestId,
    (from, to): (BucketId, BucketId),
) -> Result<(), RowsError> {
    thin::note_arrival(context, manifest, (from, to))?;
    retain(context, manifest)
}

/// One more version or delta uses the manifest, which must be live.
pub(super) fn retain(context: &mut Context<'_>, manifest: ManifestId) -> Result<(), RowsError> {
    let count = references(context.rows, manifest)?;
    set_references(context.rows, manifest, count + 1);
    Ok(())
}

/// Gives up all that a version holds: its envelope's key, and its manifest.
pub(super) fn release_version(context: &mut Context<'_>, version: &VersionRecord) -> Result<(), RowsError> {
    encryption::uncount(context, version.envelope())?;
    version.object().and_then(|object| object.manifest).map_or(Ok(()), |manifest| release(context, manifest))
}

/// One version or delta less uses the manifest; without any, its data is garbage, and it gives up its base (thin 11).
pub(super) fn release(context: &mut Context<'_>, manifest: ManifestId) -> Result<(), RowsError> {
    let count = references(context.rows, manifest)?;
    if count > 1 {
        set_references(context.rows, manifest, count - 1);
        return Ok(());
    }
    let Some(record) = manifest_of(context.rows, manifest)? else {
        // The lengths that a garbage entry needs are gone. Blobs that are left become orphans, which a sweep finds.
        let data = DataId::from_bytes(*manifest.as_bytes());
        match stripes::coded_end(context, data)? {
            // Its shards are held, so no sweep would find them (erasure 16).
            Some(length) => add_garbage(context, &[(data, length)]),
            None => context.rows.delete(keys::data(data)),
        }
        return losses::forget(context.rows, data).map(drop);
    };
    match &record.body {
        // No node has to be asked to delete what is in this row, and a reader got it with its answer.
        ManifestBody::Inline(_) => context.rows.delete(keys::manifest(manifest)),
        ManifestBody::Extents(extents) => {
            let bytes = bytes_of(extents.iter().map(|extent| (extent.data, extent.length)));
            add_entry(context, GarbageItem::Manifest(manifest), bytes);
        }
    }
    let Some(base) = record.base() else { return Ok(()) };
    thin::count_deltas(context, base.manifest, -1)?;
    release(context, base.manifest)
}

fn add_entry(context: &mut Context<'_>, item: GarbageItem, bytes: u64) {
    let record = GarbageRecord { since: context.time(), reclaimed: 0, item };
    context.save(keys::garbage(context.group.next_garbage), &record);
    context.group.next_garbage += 1;
    context.group.count_garbage(bytes);
}

/// Lists held data that no manifest took as garbage.
pub(super) fn add_garbage(context: &mut Context<'_>, data: &[(DataId, u64)]) {
    for chunk in data.chunks(CommandBody::DATA_IDS_MAX) {
        let bytes = bytes_of(chunk.iter().copied());
        add_entry(context, GarbageItem::Data(chunk.to_vec()), bytes);
    }
}

pub(crate) fn discard(context: &mut Context<'_>, data: &[(DataId, u64)]) -> Applied {
    if data.len() > CommandBody::DATA_IDS_MAX {
        refuse!(Refusal::Malformed);
    }
    give_up(context, data)?;
    Ok(Ok(Done::Nothing))
}

/// Whether the id names another group. That one may hold the data, or else takes it for an orphan (scale 24).
pub(super) fn is_foreign(context: &Context<'_>, data: DataId) -> bool {
    context.group.level >= FormatLevel::Five && data.group() != context.group_id
}

/// Lists the data that has no row, or is staged, as garbage.
pub(super) fn give_up(context: &mut Context<'_>, data: &[(DataId, u64)]) -> Result<(), RowsError> {
    let (mut given_up, mut staged) = (Vec::new(), 0);
    for &(id, length) in data {
        let row = keys::data(id);
        let length = match load(context.rows, &row)? {
            None if is_foreign(context, id) => continue,
            None => length,
            // Each takes a second row. The collector finds any beyond the limit.
            Some(DataRecord::Staged { length: stored, .. }) if staged < CommandBody::STAGED_MAX => {
                staged += 1;
                context.rows.delete(keys::staged(id));
                length.max(stored)
            }
            Some(_) => continue,
        };
        context.save(row, &DataRecord::Held);
        given_up.push((id, length));
    }
    add_garbage(context, &given_up);
    Ok(())
}

pub(crate) fn condemn(context: &mut Context<'_>, data: &[DataId]) -> Applied {
    if data.len() > CommandBody::DATA_IDS_MAX {
        refuse!(Refusal::Malformed);
    }
    let mut held = Vec::new();
    for (position, id) in (0u32..).zip(data) {
        let row = keys::data(*id);
        match load::<DataRecord>(context.rows, &row)? {
            Some(DataRecord::Held | DataRecord::Staged { .. } | DataRecord::Shard(_)) => held.push(position),
            Some(DataRecord::Condemned(_)) => {}
            None => {
                let record = DataRecord::Condemned(context.time());
                context.save(row, &record);
            }
        }
    }
    Ok(Ok(Done::Condemned { held }))
}

/// Reclaims the steps in order, as far as one command may. A refusal comes before any change.
pub(crate) fn reclaim(context: &mut Context<'_>, steps: &[ReclaimStep]) -> Applied {
    if steps.len() > CommandBody::RECLAIM_STEPS_MAX {
        refuse!(Refusal::Malformed);
    }
    for step in steps {
        let entry = load::<GarbageRecord>(context.rows, &keys::garbage(step.entry))?;
        // Once the data's row is gone, only its deadline keeps a late copy of the command that named it from committing
        // it.
        let kept = |entry: GarbageRecord| {
            context.group.clock().corrected(entry.since).plus_millis(Command::LIFETIME_MILLIS_MAX)
        };
        if entry.map(kept).is_some_and(|kept| context.time() <= kept) {
            refuse!(Refusal::TooEarly);
        }
    }
    if stripes::block_reclaim(context, steps)? {
        refuse!(Refusal::HasStripes);
    }
    let (mut left, mut all) = (CommandBody::DATA_IDS_MAX, Step::Finished);
    for step in steps {
        if left == 0 || reclaim_step(context, *step, &mut left)? == Step::More {
            all = Step::More;
        }
    }
    Ok(Ok(Done::Step(all)))
}

/// All data ids that [`reclaim`] can reach with these steps, except shards, which have no stripes of their own.
pub(super) fn next_to_reclaim(rows: &dyn ReadRows, steps: &[ReclaimStep]) -> Result<Vec<DataId>, RowsError> {
    Ok(due_in(rows, steps)?.into_iter().map(|(id, _)| id).filter(|id| !id.is_shard()).collect())
}

/// All data that [`reclaim`] can reach with these steps, with its lengths.
pub(super) fn due_in(rows: &dyn ReadRows, steps: &[ReclaimStep]) -> Result<Vec<(DataId, u64)>, RowsError> {
    let (mut ids, mut entries) = (Vec::new(), BTreeSet::new());
    for step in steps {
        let left = CommandBody::DATA_IDS_MAX - ids.len();
        if left > 0
            && let Some(entry) = load::<GarbageRecord>(rows, &keys::garbage(step.entry))?
            && entry.reclaimed == step.reclaimed
            && entries.insert(step.entry)
        {
            let data = entry_data(rows, &entry)?.into_iter().skip(entry.reclaimed as usize);
            ids.extend(data.take(left));
        }
    }
    Ok(ids)
}

/// Reclaims a step of one entry, of no more than `left` data ids.
fn reclaim_step(context: &mut Context<'_>, step: ReclaimStep, left: &mut usize) -> Result<Step, RowsError> {
    let (number, row) = (step.entry, keys::garbage(step.entry));
    let Some(mut entry) = load::<GarbageRecord>(context.rows, &row)? else {
        return Ok(Step::Finished);
    };
    if entry.reclaimed != step.reclaimed {
        return Ok(Step::More);
    }
    let data = entry_data(context.rows, &entry)?;
    let start = data.len().min(step.reclaimed as usize);
    let mut end = start;
    while let Some((id, _)) = data.get(end).filter(|_| *left > 0) {
        context.rows.delete(keys::data(*id));
        *left = left.saturating_sub(1 + losses::forget(context.rows, *id)?);
        end += 1;
    }
    let bytes = bytes_of(data[start..end].iter().copied());
    context.group.uncount_garbage_bytes(number, bytes);
    if end < data.len() {
        entry.reclaimed = u32::try_from(end).map_err(|_| RowsError::corrupt(&row, "too many data ids"))?;
        context.save(row, &entry);
        return Ok(Step::More);
    }
    if let GarbageItem::Manifest(manifest) = entry.item {
        context.rows.delete(keys::manifest(manifest));
    }
    context.rows.delete(row);
    context.group.uncount_garbage_entry(number);
    if number == context.group.first_garbage {
        context.group.first_garbage = next_entry(context, number + 1)?;
    }
    Ok(Step::Finished)
}

/// The number of the first garbage entry from `number` on, or of the next one to be added.
fn next_entry(context: &Context<'_>, number: u64) -> Result<u64, RowsError> {
    let mut next = context.group.next_garbage;
    let (start, end) = (keys::garbage(number), keys::garbage(next));
    context.rows.scan(&start, &end, &mut |row, _| {
        if let Some(bytes) = row.get(1..).and_then(|bytes| <[u8; 8]>::try_from(bytes).ok()) {
            next = u64::from_be_bytes(bytes);
        }
        ControlFlow::Break(())
    })?;
    Ok(next)
}
