//! What versions keep beside their bytes: with a new version, and changed later.

use super::{Applied, Context, changes, feed, or_refuse, refuse};
use crate::change::{Attribute, Change, Version};
use crate::command::{PutAcl, PutTags, Target};
use crate::outcome::{Done, Refusal};
use crate::records::{
    AclRecord, Attachments, BucketRecord, ObjectRecord, TagsRecord, VersionBody, VersionRecord, are_tags,
    is_acl,
};
use crate::rows::RowsError;
use crate::store::{newest, version};
use esker_types::{Sequence, VersionId, VersionLock, VersioningState};

/// Whether a new version of this bucket can have these.
pub(super) fn check(bucket: &BucketRecord, attachments: &Attachments) -> Result<(), Refusal> {
    if !attachments.are_bounded() {
        return Err(Refusal::Malformed);
    }
    let is_locked = attachments.lock != VersionLock::default();
    if is_locked && bucket.lock.is_none() { Err(Refusal::NoObjectLock) } else { Ok(()) }
}

/// Counts tags in their version's record. Returns their row, if there are any.
pub(super) fn count_tags(object: &mut ObjectRecord, tags: Vec<(String, String)>) -> Option<TagsRecord> {
    object.tags = u8::try_from(tags.len()).unwrap_or(u8::MAX);
    (!tags.is_empty()).then_some(TagsRecord { tags })
}

/// An object's version that a command is to change.
pub(super) struct Found {
    pub(super) bucket: BucketRecord,
    sequence: Sequence,
    record: VersionRecord,
    /// What is to be changed of the record.
    pub(super) object: ObjectRecord,
}

/// The version that is named, or the current one. Markers keep nothing that could be changed.
pub(super) fn find(
    context: &Context<'_>,
    target: &Target,
    named: Option<&VersionId>,
) -> Result<Result<Found, Refusal>, RowsError> {
    let bucket = or_refuse!(context.bucket(target.bucket)?);
    let key = target.key.as_bytes();
    let (found, missing) = match named {
        None => (newest(context.rows, target.bucket, key)?, Refusal::NoSuchKey),
        Some(id) => (version(context.rows, (target.bucket, &bucket), key, id)?, Refusal::NoSuchVersion),
    };
    Ok(match found {
        None => Err(missing),
        Some((sequence, record)) => match record.object().cloned() {
            None => Err(Refusal::IsDeleteMarker),
            Some(object) => Ok(Found { bucket, sequence, record, object }),
        },
    })
}

/// Saves a version that was changed, and answers with its id.
pub(super) fn save(
    context: &mut Context<'_>,
    target: &Target,
    mut found: Found,
    attribute: Attribute<'_>,
) -> Applied {
    let mut record = VersionRecord { body: VersionBody::Object(found.object), ..found.record };
    record.access.changes = record.access.changes.wrapping_add(1);
    let version = Version { key: &target.key, sequence: found.sequence, record: &record };
    feed::order(context, target.bucket, &mut found.bucket);
    changes::commit(context, target.bucket, &mut found.bucket, Change::Updated(version, attribute));
    let is_shown = found.bucket.versioning != VersioningState::Unversioned;
    Ok(Ok(Done::VersionChanged { version: is_shown.then_some(record.id) }))
}

pub(crate) fn put_tags(context: &mut Context<'_>, command: &PutTags) -> Applied {
    let PutTags { target, version, tags } = command;
    if !are_tags(tags) {
        refuse!(Refusal::Malformed);
    }
    let mut found = or_refuse!(find(context, target, version.as_ref())?);
    let tags = count_tags(&mut found.object, tags.clone());
    save(context, target, found, Attribute::Tags(tags.as_ref()))
}

pub(crate) fn put_acl(context: &mut Context<'_>, command: &PutAcl) -> Applied {
    let PutAcl { target, version, acl } = command;
    if !is_acl(acl.as_ref()) {
        refuse!(Refusal::Malformed);
    }
    let mut found = or_refuse!(find(context, target, version.as_ref())?);
    found.record.access.has_acl = acl.is_some();
    let acl = acl.clone().map(|acl| AclRecord { acl });
    save(context, target, found, Attribute::Acl(acl.as_ref()))
}
