//! Removes or deletes many versions with one command, which decides about each of them again.

use super::removal::Removal;
use super::undo_jobs::Holds;
use super::versions::{self, NewVersion};
use super::{Applied, Context, objects, or_refuse, refuse};
use crate::command::{
    Attachments, CommandBody, Expected, ExpireObjects, Governance, KeyRemovals, RemoveVersions, Target,
    VersionRemoval,
};
use crate::keys;
use crate::outcome::{Done, Marker, Refusal};
use crate::records::{BucketRecord, VersionBody, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, newest};
use esker_types::Sequence;

/// Whether the lists are in the order and within the bounds that the command promises. Since no version is named twice,
/// none is counted twice.
fn is_well_formed(keys: &[KeyRemovals]) -> bool {
    let are_ordered = |key: &KeyRemovals| {
        let removed = key.versions.iter().map(|version| version.sequence);
        removed.chain(key.retained.iter().copied()).is_sorted_by(|older, newer| older < newer)
    };
    let removed: usize = keys.iter().map(|key| key.versions.len()).sum();
    let retained: usize = keys.iter().map(|key| key.retained.len()).sum();
    keys.len().max(removed) <= CommandBody::REMOVALS_MAX
        && retained <= CommandBody::RETAINED_MAX
        && keys.iter().all(are_ordered)
}

pub(crate) fn remove(context: &mut Context<'_>, command: &RemoveVersions) -> Applied {
    if !is_well_formed(&command.keys) {
        refuse!(Refusal::Malformed);
    }
    let mut bucket = or_refuse!(context.bucket(command.bucket)?);
    // Clients name versions by id; only lifecycle rules expect anything else.
    let mut named = command.keys.iter().flat_map(|key| &key.versions);
    let holds = match named.all(|version| matches!(version.expected, Expected::Id(_))) {
        true => Holds::default(),
        false => Holds::of(context, command.bucket)?,
    };
    let mut outcomes = Vec::new();
    for key in &command.keys {
        let target = Target { bucket: command.bucket, key: key.key.clone() };
        let mut permitted = Vec::with_capacity(key.versions.len());
        let are_retained = are_retained(context.rows, &target, &key.retained)?;
        let held = holds.versions(context.rows, &target)?;
        for version in &key.versions {
            let decided = match are_retained && !held.contains(&version.sequence) {
                true => permission(context, &bucket, &target, version)?,
                false => Err(Refusal::PreconditionFailed),
            };
            outcomes.push(decided.map(|permission| {
                let marker = permission.marker();
                permitted.push(permission);
                marker
            }));
        }
        versions::remove(context, &mut bucket, &target, permitted)?;
    }
    Ok(Ok(Done::Batch { outcomes }))
}

/// Whether these are there, objects, and noncurrent.
fn are_retained(rows: &dyn ReadRows, target: &Target, retained: &[Sequence]) -> Result<bool, RowsError> {
    let Some(last) = retained.last() else { return Ok(true) };
    let key = target.key.as_bytes();
    if newest(rows, target.bucket, key)?.is_none_or(|(newest, _)| newest <= *last) {
        return Ok(false);
    }
    for sequence in retained {
        let record: Option<VersionRecord> = load(rows, &keys::version(target.bucket, key, *sequence))?;
        if record.is_none_or(|record| record.object().is_none()) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn permission(
    context: &Context<'_>,
    bucket: &BucketRecord,
    target: &Target,
    &VersionRemoval { sequence, ref expected }: &VersionRemoval,
) -> Result<Result<Removal, Refusal>, RowsError> {
    let key = target.key.as_bytes();
    let row = |sequence| keys::version(target.bucket, key, sequence);
    let Some(record) = load::<VersionRecord>(context.rows, &row(sequence))? else {
        return Ok(Err(Refusal::NoSuchVersion));
    };
    let holds = match *expected {
        Expected::Id(ref id) => record.id == *id,
        Expected::Noncurrent { successor } => {
            successor > sequence && context.rows.get(&row(successor))?.is_some()
        }
        Expected::Newest => {
            newest(context.rows, target.bucket, key)?.is_some_and(|(newest, _)| newest == sequence)
        }
    };
    if !holds {
        return Ok(Err(Refusal::PreconditionFailed));
    }
    Ok(Removal::of(context, bucket, (sequence, record), Governance::Respected))
}

pub(crate) fn expire(context: &mut Context<'_>, command: &ExpireObjects) -> Applied {
    if command.objects.len() > CommandBody::REMOVALS_MAX {
        refuse!(Refusal::Malformed);
    }
    or_refuse!(context.bucket(command.bucket)?);
    let holds = Holds::of(context, command.bucket)?;
    let mut outcomes = Vec::with_capacity(command.objects.len());
    for (key, current) in &command.objects {
        let target = Target { bucket: command.bucket, key: key.clone() };
        let outcome = match holds.versions(context.rows, &target)?.contains(current) {
            true => Err(Refusal::PreconditionFailed),
            false => expire_one(context, &target, *current, command.entropy)?,
        };
        outcomes.push(outcome.map(|done| match done {
            Done::Deleted { marker, .. } => marker,
            _ => Marker::None,
        }));
    }
    Ok(Ok(Done::Batch { outcomes }))
}

fn expire_one(context: &mut Context<'_>, target: &Target, current: Sequence, entropy: u64) -> Applied {
    let bucket = or_refuse!(context.bucket(target.bucket)?);
    let newest = newest(context.rows, target.bucket, target.key.as_bytes())?;
    if !newest.is_some_and(|(sequence, record)| sequence == current && record.object().is_some()) {
        refuse!(Refusal::PreconditionFailed);
    }
    let marker = NewVersion { body: VersionBody::DeleteMarker, attachments: Attachments::default(), entropy };
    objects::delete_key(context, bucket, target, None, marker)
}
