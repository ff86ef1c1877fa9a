//! Stripe rows, together with the rows of their shards and their counters (erasure 9, 13, 16).
//!
//! A shard's data row names its blob while a stripe row names the shard. Afterwards it is held like any other garbage.

use super::cluster::erasure::note_stripe;
use super::{Applied, Context, data, done, refuse};
use crate::command::{BanShards, CommandBody, DropStripes, ReclaimStep, SetStripes, StripeChange};
use crate::keys::{self, RowKind};
use crate::outcome::{Done, Refusal};
use crate::records::{DataRecord, ManifestRecord, NodeRecord, ShardBan, ShardRef, StripeRecord, Tally};
use crate::rows::{ReadRows, RowsError};
use crate::store::{erasure, load, rows_under, stripes_from};
use esker_types::{BlobId, CHUNK_BYTES, DataId, FormatLevel, GroupId, NodeId, NodeRole};

/// What a check gives: nothing, a refusal, or rows that can't be read.
pub(super) type Checked = Result<Result<(), Refusal>, RowsError>;

pub(crate) fn set(context: &mut Context<'_>, command: &SetStripes) -> Applied {
    let shards: usize = command.changes.iter().map(StripeChange::shards_changed).sum();
    if shards.max(command.changes.len()) > CommandBody::SHARDS_MAX {
        refuse!(Refusal::Malformed);
    }
    let (mut refused, mut unused, mut replaced) = (Vec::new(), Vec::new(), Vec::new());
    for (position, change) in (0u32..).zip(&command.changes) {
        if let Err(refusal) = check_change(context, change)? {
            refused.push((position, refusal));
            unused.extend(change.added().filter(|(id, _)| id.is_shard()));
            continue;
        }
        if let Some(seen) = &change.seen {
            uncount(context, seen)?;
        }
        save(context, change.blob, &change.new, change.added())?;
        replaced.extend(change.removed());
    }
    release_shards(context, &replaced);
    data::give_up(context, &unused)?;
    Ok(Ok(Done::StripesSet { refused }))
}

fn check_change(context: &Context<'_>, change: &StripeChange) -> Checked {
    let StripeChange { blob, seen, new } = change;
    if !is_allowed(context, *blob, new) || seen.as_ref().is_some_and(|seen| !can_replace(seen, new)) {
        refuse!(Refusal::Malformed);
    }
    let length = match load(context.rows, &keys::data(blob.data))? {
        Some(DataRecord::Held | DataRecord::Staged { .. }) if seen.is_some() => None,
        Some(DataRecord::Held) => known_length(context.rows, blob.data)?,
        Some(DataRecord::Staged { length, .. }) => Some(length),
        Some(DataRecord::Condemned(_) | DataRecord::Shard(_)) | None => refuse!(Refusal::DataNotHeld),
    };
    if load::<StripeRecord>(context.rows, &keys::stripe(*blob))? != *seen {
        refuse!(Refusal::StripesMoved);
    }
    if length.is_some_and(|length| !new.fits(blob.chunk, length)) {
        refuse!(Refusal::Malformed);
    }
    let is_new = |shard: &&ShardRef| !seen.as_ref().is_some_and(|seen| seen.names(shard.data));
    check_new_shards(context, new.shards.iter().filter(is_new))
}

/// Whether this group may have this row.
pub(super) fn is_allowed(context: &Context<'_>, blob: BlobId, stripe: &StripeRecord) -> bool {
    blob.data.group() == context.group_id && stripe.is_well_formed(blob)
}

/// Whether both are stripes of the same bytes, and every shard that stays is still what its trailer says.
fn can_replace(seen: &StripeRecord, new: &StripeRecord) -> bool {
    let mut kept = new.shards.iter().enumerate().filter(|(_, shard)| seen.names(shard.data));
    seen != new
        && (seen.length, seen.digest) == (new.length, new.digest)
        && kept.all(|(number, shard)| seen.code == new.code && seen.shards.get(number) == Some(shard))
}

/// The length of a single upload. No row leads from a part's data id to its length.
fn known_length(rows: &dyn ReadRows, data: DataId) -> Result<Option<u64>, RowsError> {
    let manifest: Option<ManifestRecord> = load(rows, &keys::manifest(data.manifest()))?;
    Ok(manifest
        .iter()
        .flat_map(ManifestRecord::extents)
        .find(|extent| extent.data == data)
        .map(|extent| extent.length))
}

/// New shards need unused ids, and nodes that store data and have not left (erasure 38). A further group knows only of bans.
pub(super) fn check_new_shards<'s>(
    context: &Context<'_>,
    shards: impl Iterator<Item = &'s ShardRef>,
) -> Checked {
    for &ShardRef { node, data } in shards {
        if context.rows.get(&keys::data(data))?.is_some() {
            refuse!(Refusal::DataSettled);
        }
        let is_directory = context.group_id == GroupId::DIRECTORY;
        let stores_data =
            |record: NodeRecord| record.takes_part() && record.info.roles.has(NodeRole::Storage);
        let is_fit = !is_directory || load(context.rows, &keys::node(node))?.is_some_and(stores_data);
        let is_banned = (!is_directory || context.group.level >= FormatLevel::Six)
            && load(context.rows, &keys::shard_ban(node))?
                .is_some_and(|ban: ShardBan| ban.until > context.time());
        if !is_fit || is_banned {
            refuse!(Refusal::UnfitNode { node });
        }
    }
    Ok(Ok(()))
}

pub(crate) fn ban(context: &mut Context<'_>, node: NodeId) -> Applied {
    if context.rows.get(&keys::node_shards(node))?.is_some() {
        refuse!(Refusal::NodeInUse);
    }
    let until = context.time().plus_millis(BanShards::LIFETIME_MILLIS);
    context.save(keys::shard_ban(node), &ShardBan { until });
    done()
}

/// Writes and counts a stripe, and holds its `added` shards. The row that it replaces must be uncounted already.
pub(super) fn save(
    context: &mut Context<'_>,
    blob: BlobId,
    stripe: &StripeRecord,
    added: impl Iterator<Item = (DataId, u64)>,
) -> Result<(), RowsError> {
    context.save(keys::stripe(blob), stripe);
    for (shard, _) in added {
        context.save(keys::data(shard), &DataRecord::Shard(blob));
    }
    for (row, bytes) in keys::stripe_tallies(stripe) {
        let mut tally: Tally = load(context.rows, &row)?.unwrap_or_default();
        tally.add(bytes);
        context.save(row, &tally);
    }
    note_stripe(context)
}

fn uncount(context: &mut Context<'_>, stripe: &StripeRecord) -> Result<(), RowsError> {
    for (row, bytes) in keys::stripe_tallies(stripe) {
        match load::<Tally>(context.rows, &row)?.and_then(|tally| tally.without(bytes)) {
            Some(Tally { count: 0, .. }) => context.rows.delete(row),
            Some(tally) => context.save(row, &tally),
            None => return Err(RowsError::corrupt(&row, "more stripes than counted")),
        }
    }
    Ok(())
}

/// Lists shards that no stripe names any more as garbage.
fn release_shards(context: &mut Context<'_>, shards: &[(DataId, u64)]) {
    for (shard, _) in shards {
        context.save(keys::data(*shard), &DataRecord::Held);
    }
    data::add_garbage(context, shards);
}

pub(crate) fn drop_garbage(context: &mut Context<'_>, command: &DropStripes) -> Applied {
    let DropStripes { steps, from } = command;
    if steps.len() > CommandBody::RECLAIM_STEPS_MAX {
        refuse!(Refusal::Malformed);
    }
    let (mut shards, mut next) = (Vec::new(), None);
    let garbage = if any_exist(context)? { data::next_to_reclaim(context.rows, steps)? } else { Vec::new() };
    'data: for data in garbage.into_iter().skip_while(|data| from.is_some_and(|from| from.data != *data)) {
        let first = from.filter(|from| from.data == data).unwrap_or(BlobId { data, chunk: 0 });
        // A stripe has two shards or more, so this reads at least one stripe more than fits.
        let most = (CommandBody::SHARDS_MAX - shards.len()) / 2 + 1;
        for (blob, stripe) in stripes_from(context.rows, first, most)? {
            if shards.len() + stripe.shards.len() > CommandBody::SHARDS_MAX {
                next = Some(blob);
                break 'data;
            }
            context.rows.delete(keys::stripe(blob));
            uncount(context, &stripe)?;
            shards.extend(stripe.shard_data());
        }
    }
    release_shards(context, &shards);
    Ok(Ok(Done::StripesDropped { shards, next }))
}

/// Whether the group has a stripe row. Many have none although coding is on, and need not scan for one for each data id.
fn any_exist(context: &Context<'_>) -> Result<bool, RowsError> {
    // The counters are a few rows. A scan of the stripes themselves would step over the tombstones of all dropped ones.
    Ok(context.group.level >= FormatLevel::Five
        && erasure(context.rows)?.ever_on
        && !rows_under(context.rows, RowKind::CodeStripes.tag(), 1)?.is_empty())
}

/// Whether these steps would reclaim data that has a stripe row, whose shards would then be held for ever.
pub(super) fn block_reclaim(context: &Context<'_>, steps: &[ReclaimStep]) -> Result<bool, RowsError> {
    if any_exist(context)? {
        for data in data::next_to_reclaim(context.rows, steps)? {
            if !stripes_from(context.rows, BlobId { data, chunk: 0 }, 1)?.is_empty() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// The offset at which the data's last coded blob ends; none if it has no stripe.
pub(super) fn coded_end(context: &Context<'_>, data: DataId) -> Result<Option<u64>, RowsError> {
    if !any_exist(context)? {
        return Ok(None);
    }
    let stripes = stripes_from(context.rows, BlobId { data, chunk: 0 }, usize::MAX)?;
    Ok(stripes.last().map(|(blob, stripe)| u64::from(blob.chunk) * CHUNK_BYTES + stripe.length))
}
