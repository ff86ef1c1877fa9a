//! Gives a new mirror the versions and the past that its source had at the mirror's sequence (changes 19).

use super::{Checked, version};
use crate::apply::{Context, or_refuse, refuse, versions};
use crate::command::Target;
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{
    BucketRecord, CopiedItem, CopyNext, MirrorLink, MirrorStage, MirroredVersion, PastRecord, RemovalRecord,
    RemovedVersion, TraceRecord, VersionAccess, VersionRecord,
};
use crate::rows::RowsError;
use crate::store::{self, load};
use esker_types::{BucketId, ObjectKey, Sequence, Timestamp, VersionId, VersioningState};

/// No hour has more imported versions, so that sums of them don't overflow.
const HOUR_COUNT_MAX: u64 = 1 << 40;

pub(super) fn item(
    context: &mut Context<'_>,
    id: BucketId,
    link: &mut MirrorLink,
    item: &CopiedItem,
) -> Checked<()> {
    let mut bucket = or_refuse!(context.bucket(id)?);
    match item {
        CopiedItem::Version(key, sequence, given) => {
            let target = Target { bucket: id, key: key.clone() };
            or_refuse!(add_version(context, &mut bucket, &target, *sequence, given)?);
        }
        CopiedItem::Second(second, last)
            if *last < bucket.sequence && *second < bucket.last_modified.seconds() =>
        {
            context.rows.put(keys::second(id, *second), last.0.to_be_bytes().to_vec());
        }
        CopiedItem::Hour(start, count)
            if bucket.is_imported_at(Sequence(*start)) && *count <= HOUR_COUNT_MAX =>
        {
            context.rows.put(keys::imported_hour(id, Sequence(*start)), count.to_be_bytes().to_vec());
        }
        CopiedItem::Removal(sequence, removal, was, then) => {
            add_removal(context, (id, &bucket), (*sequence, removal), was, *then)?;
        }
        CopiedItem::Second(..) | CopiedItem::Hour(..) => refuse!(Refusal::Malformed),
    }
    link.stage = MirrorStage::Copying(item.cursor());
    Ok(Ok(()))
}

/// Whether a version that the bucket has or had can have this place, id and date.
fn is_placed(bucket: &BucketRecord, sequence: Sequence, id: &VersionId, date: Timestamp) -> bool {
    let fits = match bucket.is_imported_at(sequence) {
        true => date.0 == sequence.0,
        false => *id == VersionId::Null || id.carries(sequence),
    };
    fits && (1..=bucket.sequence.0).contains(&sequence.0) && date <= bucket.last_modified
}

fn add_version(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    sequence: Sequence,
    given: &MirroredVersion,
) -> Checked<()> {
    let (key, VersionRecord { id, last_modified, .. }) = (target.key.as_bytes(), &given.record);
    let needs_versioning = *id != VersionId::Null || given.record.object().is_none();
    let is_valid = is_placed(bucket, sequence, id, *last_modified)
        && (bucket.versioning != VersioningState::Unversioned || !needs_versioning)
        && context.rows.get(&keys::version(target.bucket, key, sequence))?.is_none()
        && context.rows.get(&keys::trace(target.bucket, key, sequence))?.is_none()
        && store::version(context.rows, (target.bucket, bucket), key, id)?.is_none();
    if !is_valid {
        refuse!(Refusal::Malformed);
    }
    let (body, attachments) = or_refuse!(version::take(context, bucket, target, given)?);
    let access = VersionAccess::default();
    let record = VersionRecord { id: id.clone(), last_modified: *last_modified, author: None, access, body };
    versions::insert(context, bucket, target, (sequence, record), attachments).map(Ok)
}

/// Adds the rows of the removal before those that the mirror has. One that does not fit them ends the past, which happens if the
/// source removed versions without traces on a full disk.
fn add_removal(
    context: &mut Context<'_>,
    (id, bucket): (BucketId, &BucketRecord),
    (sequence, removal): (Sequence, &RemovalRecord),
    was: &RemovedVersion,
    then: Option<Sequence>,
) -> Result<(), RowsError> {
    let past: Option<PastRecord> = load(context.rows, &keys::past(id))?;
    let Some(mut past) = past.filter(|past| sequence < past.first_removal) else { return Ok(()) };
    let key = &removal.key[..];
    let is_known = |made| -> Result<bool, RowsError> {
        Ok(context.rows.get(&keys::version(id, key, made))?.is_some()
            || matches!(load(context.rows, &keys::trace(id, key, made))?, Some(TraceRecord::Was(_))))
    };
    let id_row = keys::id_row(id, key, &was.id, removal.made).filter(|_| was.id != VersionId::Null);
    let fits = String::from_utf8(key.to_vec()).is_ok_and(|key| ObjectKey::parse(key).is_ok())
        && is_placed(bucket, removal.made, &was.id, was.last_modified)
        && (removal.made < sequence && was.removed == sequence)
        && (removal.exact_from <= sequence && removal.at.max(removal.exact_since) <= bucket.last_modified)
        && context.rows.get(&keys::trace(id, key, removal.made))?.is_none()
        && !is_known(removal.made)?
        && !(removal.was_current && is_known(sequence)?)
        && then.map_or(Ok(true), is_known)?
        && id_row.as_ref().map_or(Ok(None), |row| context.rows.get(row))?.is_none();
    if fits {
        context.save(keys::trace(id, key, removal.made), &TraceRecord::Was(was.clone()));
        if removal.was_current {
            context.save(keys::trace(id, key, sequence), &TraceRecord::Then(then));
        }
        if let Some(row) = id_row {
            context.rows.put(row, removal.made.0.to_be_bytes().to_vec());
        }
        context.save(keys::removal(id, sequence), removal);
        (past.removals, past.first_removal) = (past.removals + 1, sequence);
    } else {
        (past.exact_from, past.exact_since) = (sequence, removal.at.min(bucket.last_modified));
        past.first_removal = Sequence(0);
    }
    context.save(keys::past(id), &past);
    Ok(())
}

pub(super) fn turn_page(
    context: &mut Context<'_>,
    id: BucketId,
    link: &mut MirrorLink,
    next: &CopyNext,
) -> Result<(), RowsError> {
    let (opens_at, exact) = match next {
        CopyNext::More(cursor) => {
            link.stage = MirrorStage::Copying(cursor.clone());
            return Ok(());
        }
        CopyNext::End { opens_at, exact } => (*opens_at, *exact),
    };
    (link.stage, link.source_sequence) = (MirrorStage::CatchingUp(opens_at), opens_at);
    if let Some(mut past) = load::<PastRecord>(context.rows, &keys::past(id))? {
        // The source has forgotten whatever was not copied, so its past begins late enough for this one too.
        let (from, since) = exact.unwrap_or((opens_at, context.time()));
        let latest = context.time().plus_millis(crate::command::AdvanceMirror::AHEAD_MILLIS_MAX);
        past.exact_from = past.exact_from.max(from.min(opens_at));
        past.exact_since = past.exact_since.max(since.min(latest));
        context.save(keys::past(id), &past);
    }
    Ok(())
}
