//! Kept versions: keeping them when they are removed, and releasing or erasing them later (snapshots 7, 9, 11; changes 6, 22).
//!
//! A removal keeps every version that is not newer than the newest snapshot. Whether a snapshot really shows it takes a few
//! seeks, which [`release`] spends later.

use super::{Applied, Context, account_quota, data, or_refuse, refuse, snapshots};
use crate::command::{ReleaseKept, ReleasePlanned, Target};
use crate::erase::ErasePlan;
use crate::keys;
use crate::mirrors::{self, Hold};
use crate::outcome::{Done, Refusal, Step};
use crate::records::{BucketPhase, BucketRecord, KeptRecord, MirrorRecord};
use crate::rows::RowsError;
use crate::snapshots::{Queued, Showing, all, pins_from, queued_after};
use crate::store::{Placed, foreign_acl_of, load, tags_of};
use esker_types::{BucketId, ObjectKey, Sequence};
use std::collections::{BTreeMap, BTreeSet};

/// Keeps a version that the bucket's last sequence removes. Call it while its tags and ACL are still there, and save the bucket.
pub(super) fn keep(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    Target { bucket: id, key }: &Target,
    (made, version): &Placed,
) -> Result<(), RowsError> {
    let mut kept = KeptRecord {
        version: version.clone(),
        tags: tags_of(context.rows, *id, key, *made, version)?,
        foreign_acl: foreign_acl_of(context.rows, *id, key, *made, version)?,
        removed: bucket.sequence,
        // A mirror's period counts by its own clock, whatever date its source gives.
        removed_at: bucket.last_modified.max(context.time()),
        is_erased: false,
    };
    kept.version.access.has_acl = false;
    let row = keys::kept(*id, key.as_bytes(), *made);
    context.rows.put(keys::kept_queue(*id, kept.removed), row.clone());
    context.save(row, &kept);
    if bucket.snapshots.pins == 0 && bucket.snapshots.kept.count == 0 {
        // The queue has only tombstones up to here.
        bucket.snapshots.examined = Sequence(kept.removed.0 - 1);
    }
    bucket.snapshots.last_kept = kept.removed;
    bucket.snapshots.kept.count += 1;
    charge(context, bucket, kept.bytes())
}

/// Adds to the kept bytes, modulo 2^64 like every change of usage.
fn charge(context: &mut Context<'_>, bucket: &mut BucketRecord, bytes: u64) -> Result<(), RowsError> {
    let charged = bucket.charged_bytes();
    bucket.snapshots.kept.bytes = bucket.snapshots.kept.bytes.wrapping_add(bytes);
    recharge(context, bucket, charged)
}

/// Updates the account after a change of the kept bytes, or of whether they count.
pub(super) fn recharge(
    context: &mut Context<'_>,
    bucket: &BucketRecord,
    before: u64,
) -> Result<(), RowsError> {
    // Sealing a bucket has credited its account with everything.
    if bucket.phase == BucketPhase::Sealed {
        Ok(())
    } else {
        account_quota::add(context, &bucket.owner, bucket.charged_bytes().wrapping_sub(before))
    }
}

/// Decides again whether the bucket keeps all removed versions, after a change of its readers or its period. Saves the bucket if
/// that changes.
pub(super) fn review(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &mut BucketRecord,
) -> Result<(), RowsError> {
    let (keeps_removed, charged) = (mirrors::must_keep_removed(context.rows, id)?, bucket.charged_bytes());
    if keeps_removed == bucket.mirror.keeps_removed {
        return Ok(());
    }
    bucket.mirror.keeps_removed = keeps_removed;
    context.save_bucket(id, bucket);
    recharge(context, bucket, charged)
}

fn release_data(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    kept: &KeptRecord,
) -> Result<(), RowsError> {
    data::release_version(context, &kept.version)?;
    charge(context, bucket, kept.bytes().wrapping_neg())
}

fn delete(
    context: &mut Context<'_>,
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

pub(crate) fn release(context: &mut Context<'_>, id: BucketId, plan: Option<&ReleasePlanned>) -> Applied {
    let mut bucket = or_refuse!(context.bucket_in_phase(id)?);
    if let Some(plan) = plan
        && plan.pins != pins_from(context.rows, id, Sequence(0), usize::MAX)?
    {
        return Ok(Ok(Done::Step(Step::More)));
    }
    let planned: Option<BTreeMap<_, _>> = plan.map(|plan| plan.shown.iter().copied().collect());
    Ok(Ok(Done::Step(release_some(context, id, &mut bucket, planned.as_ref())?)))
}

/// Examines the next kept versions up to the first that a mirror holds, and releases those that no pinned sequence shows. Saves
/// the bucket.
pub(super) fn release_some(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &mut BucketRecord,
    planned: Option<&BTreeMap<Sequence, bool>>,
) -> Result<Step, RowsError> {
    let now = context.expiry_time();
    let mut hold = Hold::of(context.rows, (id, bucket))?;
    let before = hold.keeping;
    hold.keeping.take_if(|keeping| keeping.promoted.is_some_and(|at| keeping.is_over(at, now)));
    let next = queued_after(context.rows, id, bucket.snapshots.examined, ReleaseKept::VERSIONS_MAX)?;
    let due = &next[..next.iter().take_while(|queued| !hold.covers(&queued.kept, now)).count()];
    let is_waiting = due.len() < next.len();
    let is_planned = |queued: &&Queued| planned.is_none_or(|shown| shown.contains_key(&queued.kept.removed));
    let due = &due[..due.iter().take_while(is_planned).count()];
    let mut showing = Showing::default();
    for queued in due {
        let is_shown = match planned {
            Some(shown) => shown[&queued.kept.removed],
            None => bucket.snapshots.pins > 0 && showing.any(context.rows, id, queued)?,
        };
        if !is_shown {
            delete(context, (id, bucket), queued)?;
        }
    }
    let last = due.last().map(|last| last.kept.removed);
    bucket.snapshots.examined = match due.len() < next.len() || due.len() == ReleaseKept::VERSIONS_MAX {
        true => last.unwrap_or(bucket.snapshots.examined),
        false => bucket.snapshots.last_kept,
    };
    bucket.snapshots.reset_if_empty();
    context.save_bucket(id, bucket);
    if let Some((keeping, last)) = hold.keeping.as_mut().zip(last) {
        keeping.from = keeping.from.max(last);
    }
    if hold.keeping != before {
        context.save(
            keys::mirror(id),
            &MirrorRecord { keeping: hold.keeping, ..mirrors::record(context.rows, id)? },
        );
        review(context, id, bucket)?;
    }
    Ok(if bucket.snapshots.has_backlog() && !is_waiting { Step::More } else { Step::Finished })
}

/// Gives up the data of a key's kept versions. Those that a snapshot or a mirror's past shows stay as gone ones, or it would
/// show an older one.
pub(super) fn erase(
    context: &mut Context<'_>,
    (id, mut bucket): (BucketId, BucketRecord),
    key: &ObjectKey,
    plan: &ErasePlan,
) -> Applied {
    or_refuse!(snapshots::check_mfa(context, &bucket));
    let (key, planned): (_, BTreeMap<_, _>) = (key.as_bytes(), plan.shown.iter().copied().collect());
    let mut shown = BTreeSet::new();
    for at in pins_from(context.rows, id, Sequence(0), usize::MAX)? {
        // A snapshot was taken since, so the caller must plan again.
        let Some(made) = planned.get(&at) else { return Ok(Ok(Done::Step(Step::More))) };
        shown.extend(*made);
    }
    let kept = |made| load::<KeptRecord>(&*context.rows, &keys::kept(id, key, made));
    for (_, snapshot) in all(context.rows, id)?.iter().filter(|(_, it)| it.is_locked(context.expiry_time())) {
        if let Some(Some(made)) = planned.get(&snapshot.sequence)
            && kept(*made)?.is_some_and(|kept| kept.has_object())
        {
            refuse!(Refusal::SnapshotLocked);
        }
    }
    let (hold, mut found) = (Hold::of(context.rows, (id, &bucket))?, Vec::new());
    for &made in &plan.versions {
        found.extend(kept(made)?.map(|kept| Queued { key: key.to_vec(), made, kept }));
    }
    if found.iter().any(|queued| hold.is_unread(&queued.kept)) {
        refuse!(Refusal::KeptForMirror);
    }
    let mut changed = 0;
    for queued in &found {
        if hold.keeping.is_none() && !shown.contains(&queued.made) {
            delete(context, (id, &mut bucket), queued)?;
        } else if queued.kept.has_object() {
            release_data(context, &mut bucket, &queued.kept)?;
            context.save(keys::kept(id, key, queued.made), &queued.kept.erased());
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
    Ok(Ok(Done::Step(if plan.has_more || changed == ReleaseKept::VERSIONS_MAX {
        Step::More
    } else {
        Step::Finished
    })))
}
