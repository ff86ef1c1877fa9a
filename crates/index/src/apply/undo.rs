//! Taking keys back to what they held (undo 12, 13).

use super::removal::Addition;
use super::versions::{self, NewVersion};
use super::{Applied, Context, attachments, data, or_refuse, refuse};
use crate::command::{CommandBody, Target, UndoKeys, UndoneKey};
use crate::outcome::{Done, Refusal};
use crate::records::{Attachments, BucketRecord, ObjectRecord, UndoEffect, VersionBody};
use crate::rows::RowsError;
use crate::store::{Stored, newest, stored};
use esker_types::{Sequence, VersioningState};

pub(crate) fn apply(context: &mut Context<'_>, command: &UndoKeys) -> Applied {
    let mut bucket = or_refuse!(check(context, command)?);
    let mut skipped = Vec::new();
    for (position, key) in (0u32..).zip(&command.keys) {
        if take_back(context, &mut bucket, command, position, key)?.is_err() {
            skipped.push(position);
        }
    }
    Ok(Ok(Done::Undone { skipped }))
}

/// The bucket, if these keys can be taken back in it.
pub(super) fn check(
    context: &Context<'_>,
    command: &UndoKeys,
) -> Result<Result<BucketRecord, Refusal>, RowsError> {
    if command.keys.len() > CommandBody::UNDO_KEYS_MAX {
        refuse!(Refusal::Malformed);
    }
    let bucket = or_refuse!(context.bucket(command.bucket)?);
    // Otherwise a new version could replace one.
    if bucket.versioning != VersioningState::Enabled {
        refuse!(Refusal::InvalidBucketState);
    }
    or_refuse!(attachments::check(&bucket, &Attachments::by(command.author.clone())));
    Ok(Ok(bucket))
}

/// Takes back the key at this position of a checked command. Returns the version that it added, or why it added none.
pub(super) fn take_back(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    command: &UndoKeys,
    position: u32,
    key: &UndoneKey,
) -> Result<Result<Sequence, UndoEffect>, RowsError> {
    let target = Target { bucket: command.bucket, key: key.key.clone() };
    let permission = or_refuse!(Addition::to(context, bucket, &target)?.map_err(|_| UndoEffect::Denied));
    let (body, tags) = or_refuse!(new_body(context, &target, key)?);
    let attachments = Attachments { tags, ..Attachments::by(command.author.clone()) };
    let new = NewVersion { body, attachments, entropy: command.entropy.wrapping_add(u64::from(position)) };
    Ok(Ok(versions::add(context, bucket, &target, permission, new)?.0))
}

/// The body and the tags of the version that takes a key back, with a hold on its data, or why there is none.
#[allow(clippy::type_complexity)]
fn new_body(
    context: &mut Context<'_>,
    target: &Target,
    key: &UndoneKey,
) -> Result<Result<(VersionBody, Vec<(String, String)>), UndoEffect>, RowsError> {
    let current = newest(context.rows, target.bucket, target.key.as_bytes())?;
    if current.as_ref().map(|(sequence, _)| *sequence) != key.expected {
        refuse!(UndoEffect::Changed);
    }
    let Some(sequence) = key.restored else {
        let is_object = current.is_some_and(|(_, record)| record.object().is_some());
        return Ok(is_object.then_some((VersionBody::DeleteMarker, Vec::new())).ok_or(UndoEffect::Changed));
    };
    let Some(Stored { record, tags, .. }) = stored(context.rows, target.bucket, &target.key, sequence)?
    else {
        refuse!(UndoEffect::Gone)
    };
    let Some(object) = record.object().cloned() else { refuse!(UndoEffect::Gone) };
    if let Some(manifest) = object.manifest {
        data::share(context, manifest, (target.bucket, target.bucket))?;
    }
    Ok(Ok((VersionBody::Object(ObjectRecord { tags: 0, ..object }), tags)))
}
