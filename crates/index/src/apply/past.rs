//! The past of a bucket (undo 3, 7, 8): dates of all its changes, and what is left of removed versions.
//!
//! A version that is there needs no further row to be seen as of a moment after it was made. One that is removed leaves
//! `Was`, and `Then` if it was current, so that what was current as of any sequence is the newest row of the key at or below
//! it. Removals are forgotten oldest first, so that every row that is left finds those it refers to.

use super::{Applied, Context, changes, done, or_refuse};
use crate::change::{Change, Configuration};
use crate::command::{PutHistory, Target};
use crate::keys::{self, RowKind};
use crate::past;
use crate::records::{
    BucketPhase, BucketRecord, PastRecord, Record as _, RemovalRecord, RemovedVersion, RestoredRecord,
    TraceRecord,
};
use crate::rows::RowsError;
use crate::store::{Placed, history, load, rows_under};
use bytes::Bytes;
use esker_types::{BucketId, FormatLevel, Sequence, Timestamp, VersionId, VersioningState};
use std::ops::ControlFlow;

const DAY_MILLIS: u64 = 24 * 3600 * 1000;
/// Most removals that a bucket remembers.
const REMOVALS_MAX: u64 = 10_000_000;
/// A removal adds one, and forgets up to so many, so that a backlog shrinks.
const FORGOTTEN_PER_REMOVAL: usize = 2;
/// So many buckets begin their past with the very command that ends an upgrade, and any others at the end of its second.
const BEGUN_AT_ONCE: usize = 500;

/// Whether a command remembers the versions that it removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traces {
    /// It does.
    Written,
    /// The disk is nearly full: they are forgotten at once, and the past begins later.
    Omitted,
}

fn keeps_past(context: &Context<'_>, bucket: &BucketRecord) -> bool {
    context.group.level >= FormatLevel::Three
        && bucket.versioning != VersioningState::Unversioned
        && bucket.phase != BucketPhase::Filling
}

/// Takes the next place in the bucket's order, and a date: always above every earlier date of the bucket. From level 3 on it is
/// not before the group's time either, so that nothing can be added to a second that has passed.
pub(super) fn order(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &mut BucketRecord,
) -> (Sequence, Timestamp) {
    let (last, date) = (bucket.sequence, bucket.last_modified);
    let now = match context.group.level {
        FormatLevel::One | FormatLevel::Two => context.command.proposed_at,
        _ => context.replayed.as_ref().map_or(context.time(), |change| change.date),
    };
    bucket.sequence.0 += 1;
    bucket.last_modified = now.max(Timestamp(date.0 + 1));
    // Kept versions show a past even without versioning.
    if (keeps_past(context, bucket) || bucket.mirror.keeps_removed)
        && date.seconds() < bucket.last_modified.seconds()
    {
        context.rows.put(keys::second(id, date.seconds()), last.0.to_be_bytes().to_vec());
    }
    (bucket.sequence, bucket.last_modified)
}

/// The same for a change that makes no version. Before level 3 those had no date, and in a filling bucket they have no place.
pub(super) fn order_other(context: &mut Context<'_>, id: BucketId, bucket: &mut BucketRecord) {
    if bucket.phase == BucketPhase::Filling {
        return;
    }
    if context.group.level >= FormatLevel::Three {
        order(context, id, bucket);
    } else {
        bucket.sequence.0 += 1;
    }
}

/// Begins the past of a bucket that keeps versions from now on.
pub(super) fn begin(context: &mut Context<'_>, id: BucketId, bucket: &BucketRecord) {
    if keeps_past(context, bucket) {
        let record =
            beginning(bucket, context.replayed.as_ref().map_or(context.time(), |change| change.date));
        context.save(keys::past(id), &record);
    }
}

/// Begins the past of a bucket whose import has just finished: before the hour of its first version (import 16).
pub(super) fn begin_imported(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &BucketRecord,
) -> Result<(), RowsError> {
    if !keeps_past(context, bucket) {
        return Ok(());
    }
    let mut past = beginning(bucket, context.time());
    if let Some((row, _)) = rows_under(context.rows, &RowKind::ImportedHour.of_bucket(id), 1)?.pop() {
        let hour =
            keys::split_imported_hour(&row).ok_or_else(|| RowsError::corrupt(&row, "bad key of an hour"))?;
        let before = hour.saturating_sub(1);
        (past.exact_from, past.exact_since) = (Sequence(before), Timestamp(before));
    }
    context.save(keys::past(id), &past);
    Ok(())
}

/// Begins the past of all buckets that keep versions already.
pub(super) fn begin_all(context: &mut Context<'_>, level: FormatLevel) -> Result<(), RowsError> {
    if context.group.level >= FormatLevel::Three || level < FormatLevel::Three {
        return Ok(());
    }
    let now = context.time();
    context.rows.put(keys::past_start(), now.0.to_be_bytes().to_vec());
    if level < FormatLevel::Four {
        return Ok(());
    }
    for (row, value) in rows_under(context.rows, &keys::buckets(), BEGUN_AT_ONCE)? {
        let id = <[u8; 8]>::try_from(&row[1..]).map(u64::from_be_bytes);
        let (Ok(id), Ok(bucket)) = (id, BucketRecord::decode(value)) else {
            return Err(RowsError::corrupt(&row, "malformed bucket"));
        };
        if bucket.versioning != VersioningState::Unversioned {
            context.save(keys::past(BucketId(id)), &beginning(&bucket, now));
        }
    }
    Ok(())
}

fn beginning(bucket: &BucketRecord, now: Timestamp) -> PastRecord {
    let (exact_from, exact_since) = (bucket.sequence, bucket.last_modified.max(now));
    PastRecord { exact_from, exact_since, removals: 0, first_removal: exact_from }
}

/// Remembers a version whose rows are gone. The removal has the bucket's last place in the order; `current` is the version that
/// is current from there on, and when it was made.
pub(super) fn removed(
    context: &mut Context<'_>,
    target: &Target,
    bucket: &BucketRecord,
    (made, version): Placed,
    current: Option<(Sequence, Timestamp)>,
) -> Result<(), RowsError> {
    if !keeps_past(context, bucket) {
        return Ok(());
    }
    let (id, key) = (target.bucket, target.key.as_bytes());
    let (removed, removed_at) = (bucket.sequence, bucket.last_modified);
    let Some(mut past) = past::begins(context.rows, id, bucket)? else { return Ok(()) };
    let newer = current.filter(|(sequence, _)| *sequence > made);
    // To find the version that took its place, in which case the past would be exact from there on, could take a search.
    // The one that is current now was made then or later.
    let (exact_from, exact_since) = newer.unwrap_or((removed, removed_at));
    // If the current version went without a trace, an older trace of the key would pass for its present state.
    if context.traces == Traces::Omitted
        && (newer.is_some() || rows_under(context.rows, &keys::key_traces(id, key), 1)?.is_empty())
    {
        past.exact_from = past.exact_from.max(exact_from);
        past.exact_since = past.exact_since.max(exact_since);
        forget(context, id, bucket, &mut past)?;
        context.save(keys::past(id), &past);
        return Ok(());
    }
    if newer.is_none() {
        context
            .save(keys::trace(id, key, removed), &TraceRecord::Then(current.map(|(sequence, _)| sequence)));
    }
    // Views still find it by its imported id (import 15).
    if version.id != VersionId::Null
        && let Some(row) = keys::id_row(id, key, &version.id, made)
    {
        context.rows.put(row, made.0.to_be_bytes().to_vec());
    }
    let object = version.object().map(|object| (object.size, object.etag.clone()));
    let was =
        RemovedVersion { id: version.id, last_modified: version.last_modified, removed, removed_at, object };
    context.save(keys::trace(id, key, made), &TraceRecord::Was(was));
    let removal = RemovalRecord {
        key: Bytes::copy_from_slice(key),
        made,
        at: removed_at,
        was_current: newer.is_none(),
        exact_from,
        exact_since,
        days: history(context.rows, id)?.days,
    };
    context.save(keys::removal(id, removed), &removal);
    past.removals += 1;
    forget(context, id, bucket, &mut past)?;
    context.save(keys::past(id), &past);
    Ok(())
}

/// Forgets the oldest removals whose time is over, or that are too many; on a full disk also those that no view needs.
fn forget(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &BucketRecord,
    past: &mut PastRecord,
) -> Result<(), RowsError> {
    let (now, is_low) = (context.expiry_time(), context.traces == Traces::Omitted);
    let (start, end) = (keys::removal(id, past.first_removal), keys::removal(id, Sequence(u64::MAX)));
    let (mut due, mut failed) = (Vec::new(), None);
    context.rows.scan(&start, &end, &mut |row, value| {
        let too_many = past.removals - due.len() as u64 > REMOVALS_MAX;
        match (keys::split_removal(row), RemovalRecord::decode(value.clone())) {
            (Some(sequence), Ok(removal)) => {
                let is_useless = is_low && sequence <= past.exact_from;
                if !too_many
                    && !is_useless
                    && removal.at.plus_millis(u64::from(removal.days) * DAY_MILLIS) > now
                {
                    past.first_removal = sequence;
                    return ControlFlow::Break(());
                }
                due.push((sequence, removal));
            }
            _ => failed = Some(RowsError::corrupt(row, "malformed removal")),
        }
        let is_full = due.len() == FORGOTTEN_PER_REMOVAL || failed.is_some();
        if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    failed.map_or(Ok(()), Err)?;
    for (sequence, removal) in due {
        context.rows.delete(keys::removal(id, sequence));
        let was = keys::trace(id, &removal.key, removal.made);
        if bucket.is_imported_at(removal.made)
            && let Some(TraceRecord::Was(version)) = load(context.rows, &was)?
        {
            context.rows.delete(keys::imported_id(id, &removal.key, &version.id));
        }
        context.rows.delete(was);
        if removal.was_current {
            context.rows.delete(keys::trace(id, &removal.key, sequence));
        }
        past.removals -= 1;
        past.first_removal = Sequence(sequence.0 + 1);
        past.exact_from = past.exact_from.max(removal.exact_from);
        past.exact_since = past.exact_since.max(removal.exact_since);
    }
    Ok(())
}

pub(crate) fn put_history(context: &mut Context<'_>, command: &PutHistory) -> Applied {
    let mut bucket = or_refuse!(context.readable_bucket(command.bucket)?);
    let mut settings = history(context.rows, command.bucket)?;
    settings.days = command.days.unwrap_or(settings.days);
    settings.is_lifecycle_paused = command.is_lifecycle_paused.unwrap_or(settings.is_lifecycle_paused);
    let row = keys::restored(command.bucket);
    if command.is_lifecycle_paused.is_some()
        && let Some(restored) = load(context.rows, &row)?
    {
        context.save(row, &RestoredRecord { pauses_lifecycle: false, ..restored });
    }
    changes::commit(
        context,
        command.bucket,
        &mut bucket,
        Change::Configured(Configuration::History(&settings)),
    );
    done()
}
