//! Kept versions: keeping them when they are removed, and releasing or erasing them later (snapshots 7, 9, 11).
//!
//! A removal keeps every version that is not newer than the newest snapshot. Whether a snapshot really shows it takes a few
//! seeks, which [`release`] spends later.

use super::{Applied, Context, account_quota, data, or_refuse, refuse, snapshots};
use crate::command::{ReleaseKept, Target};
use crate::keys;
use crate::outcome::{Done, Refusal, Step};
use crate::past::{self, Version};
use crate::records::{BucketPhase, BucketRecord, KeptRecord, Record as _};
use crate::rows::{Rows, RowsError};
use crate::snapshots::{Queued, Showing, all, queued_after};
use crate::store::{Placed, foreign_acl_of, rows_under, tags_of};
use esker_types::{BucketId, ObjectKey};

/// Keeps a version that the bucket's last sequence removes. Call it while its tags and ACL are still there, and save the bucket.
pub(super) fn keep<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    bucket: &mut BucketRecord,
    Target { bucket: id, key }: &Target,
    (made, version): &Placed,
) -> Result<(), RowsError> {
    let mut kept = KeptRecord {
        version: version.clone(),
        tags: tags_of(context.rows, *id, key, *made, version)?,
        foreign_acl: foreign_acl_of(context.rows, *id, key, *made, version)?,
        removed: bucket.sequence,
        removed_at: bucket.last_modified,
        is_erased: false,
    };
    kept.version.access.has_acl = false;
    let row = keys::kept(*id, key.as_bytes(), *made);
    context.rows.put(keys::kept_queue(*id, kept.removed), row.clone());
    context.save(row, &kept);
    bucket.snapshots.last_kept = kept.removed;
    bucket.snapshots.kept.count += 1;
    charge(context, bucket, kept.bytes())
}

/// Adds to the kept bytes, modulo 2^64 like every change of usage.
fn charge<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    bucket: &mut BucketRecord,
    bytes: u64,
) -> Result<(), RowsError> {
    bucket.snapshots.kept.bytes = bucket.snapshots.kept.bytes.wrapping_add(bytes);
    // Sealing a bucket has credited its account with everything.
    if bucket.phase == BucketPhase::Sealed {
        Ok(())
    } else {
        account_quota::add(context, &bucket.owner, bytes)
    }
}

fn release_data<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    bucket: &mut BucketRecord,
    kept: &KeptRecord,
) -> Result<(), RowsError> {
    data::release_version(context, &kept.version)?;
    charge(context, bucket, kept.bytes().wrapping_neg())
}

fn delete<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    (id, bucket): (BucketId, &mut BucketRecord),
    Queued { key, made, kept }: &Queued,
) -> Result<(), RowsError> {
    context.rows.delete(keys::kept(id, key, *made));
    context.rows.delete(keys::kept_queue(id, kept.removed));
    let left = bucket.snapshots.kept.count.checked_sub(1);
    bucket.snapshots.kept.count =
        left.ok_or_else(|| RowsError::corrupt(key, "more kept versions than counted"))?;
    release_data(context, bucket, kept)
}

pub(crate) fn release<R: Rows + ?Sized>(context: &mut Context<'_, R>, id: BucketId) -> Applied {
    let mut bucket = or_refuse!(context.bucket(id)?);
    release_some(context, id, &mut bucket)?;
    Ok(Ok(Done::Step(if bucket.snapshots.has_backlog() { Step::More } else { Step::Finished })))
}

/// Examines the next kept versions, and releases those that no pinned sequence shows. Saves the bucket.
pub(super) fn release_some<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    id: BucketId,
    bucket: &mut BucketRecord,
) -> Result<(), RowsError> {
    let next = queued_after(context.rows, id, bucket.snapshots.examined, ReleaseKept::VERSIONS_MAX)?;
    let mut showing = Showing::default();
    for queued in &next {
        if bucket.snapshots.pins == 0 || !showing.any(context.rows, id, queued)? {
            delete(context, (id, bucket), queued)?;
        }
    }
    let last = next.get(ReleaseKept::VERSIONS_MAX - 1);
    bucket.snapshots.examined = last.map_or(bucket.snapshots.last_kept, |last| last.kept.removed);
    bucket.snapshots.reset_if_empty();
    context.save_bucket(id, bucket);
    Ok(())
}

/// Gives up the data of a key's kept versions. Those that a snapshot shows stay as gone ones, or it would show an older one.
pub(super) fn erase<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    (id, mut bucket): (BucketId, BucketRecord),
    key: &ObjectKey,
) -> Applied {
    or_refuse!(snapshots::check_mfa(context, &bucket));
    let key = key.as_bytes();
    for (_, snapshot) in all(context.rows, id)?.iter().filter(|(_, it)| it.is_locked(context.time())) {
        let shown = past::pinned_state(context.rows, id, key, snapshot.sequence)?;
        if matches!(shown, Some((_, Version::Kept(kept))) if kept.has_object()) {
            refuse!(Refusal::SnapshotLocked);
        }
    }
    // At most one row for each pin stays, so every command gets past these.
    let most = usize::from(bucket.snapshots.pins) + ReleaseKept::VERSIONS_MAX;
    let (found, mut changed) = (rows_under(context.rows, &keys::key_kept(id, key), most)?, 0);
    let mut showing = Showing::default();
    for (row, value) in &found {
        let kept = KeptRecord::decode(value.clone()).ok();
        let ((key, made), kept) = keys::split_version(row)
            .zip(kept)
            .ok_or_else(|| RowsError::corrupt(row, "malformed kept version"))?;
        let queued = Queued { key, made, kept };
        if !showing.any(context.rows, id, &queued)? {
            delete(context, (id, &mut bucket), &queued)?;
        } else if queued.kept.has_object() {
            release_data(context, &mut bucket, &queued.kept)?;
            context.save(row.clone(), &queued.kept.erased());
        } else {
            continue;
        }
        changed += 1;
        if changed == ReleaseKept::VERSIONS_MAX {
            break;
        }
    }
    bucket.snapshots.reset_if_empty();
    context.save_bucket(id, &bucket);
    Ok(Ok(Done::Step(if changed == ReleaseKept::VERSIONS_MAX { Step::More } else { Step::Finished })))
}
