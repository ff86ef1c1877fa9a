//! PutObject, CopyObject, DeleteObject.

use super::removal::{Addition, Removal};
use super::versions::{self, NewVersion};
use super::{Applied, Context, attachments, data, or_refuse, refuse, staging, usage};
use crate::command::{
    Attachments, CommandBody, CopyCondition, CopyObject, DeleteObject, Governance, NewData, PutObject,
    TaggingDirective, Target,
};
use crate::outcome::{Done, Marker, Refusal, SourceCondition, Written};
use crate::records::{Encryption, ManifestBody, ManifestRecord, ObjectRecord, VersionBody, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::is_lost;
use crate::store::{newest, open_bucket, stored, tags_of, version};
use esker_types::limits::PART_NUMBER_MAX;
use esker_types::{
    ETagCondition, Extent, FormatLevel, ManifestId, Sequence, VersionId, VersioningState, WriteCondition,
};

/// Decides a write's condition against the key's newest version. A delete marker counts as no object.
pub(super) fn check_condition(
    rows: &dyn ReadRows,
    target: &Target,
    condition: &WriteCondition,
) -> Result<Result<(), Refusal>, RowsError> {
    // Most writes have none, and to find the newest version is to scan.
    if condition.is_none() {
        return Ok(Ok(()));
    }
    let newest = newest(rows, target.bucket, target.key.as_bytes())?;
    Ok(holds(condition, newest.as_ref().and_then(|(_, record)| record.object())))
}

fn holds(condition: &WriteCondition, current: Option<&ObjectRecord>) -> Result<(), Refusal> {
    if let Some(names) = &condition.if_match {
        match current {
            None => return Err(Refusal::NoSuchKey),
            Some(object) if !names.names(&object.etag) => return Err(Refusal::PreconditionFailed),
            Some(_) => {}
        }
    }
    match (&condition.if_none_match, current) {
        (Some(names), Some(object)) if names.names(&object.etag) => Err(Refusal::PreconditionFailed),
        _ => Ok(()),
    }
}

/// What a write answers. Groups of level 1 do not show the id `null`, which S3 shows for copies into suspended buckets.
pub(super) fn written(
    context: &Context<'_>,
    versioning: VersioningState,
    sequence: Sequence,
    record: &VersionRecord,
) -> Applied {
    let Some(object) = record.object() else { return Ok(Err(Refusal::Malformed)) };
    let is_shown = match versioning {
        VersioningState::Unversioned => false,
        VersioningState::Enabled => true,
        VersioningState::Suspended => context.group.level >= FormatLevel::Two,
    };
    Ok(Ok(Done::Written(Written {
        shown_id: is_shown.then(|| record.id.clone()),
        sequence,
        last_modified: record.last_modified,
        etag: object.etag.clone(),
        checksum: object.checksum.clone(),
        source_id: None,
        size: object.size,
    })))
}

pub(crate) fn put(context: &mut Context<'_>, command: &PutObject) -> Applied {
    let PutObject { target, object, condition, entropy, attachments, parts } = command;
    // Without its salt nobody could ever read it, and without an envelope nobody would know that it is encrypted.
    if command.salt().is_some() != (attachments.encryption.is_some() && object.size > 0) {
        refuse!(Refusal::Malformed);
    }
    let of_parts = parts.iter().try_fold(0u64, |sum, part| sum.checked_add(part.size));
    if !parts.is_empty() && (parts.len() > usize::from(PART_NUMBER_MAX) || of_parts != Some(object.size)) {
        refuse!(Refusal::Malformed);
    }
    if let NewData::Stored(stored) = &object.data
        && stored.late.len() > CommandBody::NODES_MAX
    {
        refuse!(Refusal::Malformed);
    }
    let mut bucket = or_refuse!(context.bucket(target.bucket)?);
    or_refuse!(attachments::check(&bucket, attachments));
    or_refuse!(check_condition(context.rows, target, condition)?);
    let permission = or_refuse!(Addition::to(context, &bucket, target)?);
    or_refuse!(usage::check_quota(context, &bucket, object.size, permission.replaced_bytes(&bucket))?);
    let (length, encryption) = (command.stored_length(), attachments.encryption.as_deref());
    let mut manifest = or_refuse!(new_manifest(context, &object.data, length, encryption)?);
    if !parts.is_empty() {
        // An empty multipart object has a manifest for its part alone.
        let (_, record) = manifest.get_or_insert_with(|| {
            let (body, encryption) =
                (ManifestBody::Extents(Vec::new()), encryption.map(|it| it.of_data(Vec::new())));
            (
                context.group.inline_manifest(context.command.request),
                ManifestRecord { encryption, ..ManifestRecord::plain(body) },
            )
        });
        record.parts.clone_from(parts);
    }
    let manifest = manifest.map(|(id, record)| {
        data::save_manifest(context, id, &record);
        id
    });
    let parts = u16::try_from(parts.len()).ok().filter(|count| *count > 0);
    let body =
        VersionBody::Object(ObjectRecord { parts, ..object.record(manifest, attachments.storage_class) });
    let new = NewVersion { body, attachments: attachments.clone(), entropy: *entropy };
    let (sequence, record) = versions::add(context, &mut bucket, target, permission, new)?;
    written(context, bucket.versioning, sequence, &record)
}

/// The manifest of a single upload, or none if it has no bytes.
#[allow(clippy::type_complexity)]
pub(super) fn new_manifest(
    context: &mut Context<'_>,
    data: &NewData,
    length: u64,
    encryption: Option<&Encryption>,
) -> Result<Result<Option<(ManifestId, ManifestRecord)>, Refusal>, RowsError> {
    let (id, body) = match data {
        NewData::Empty => return Ok(Ok(None)),
        // An inline manifest has no data id to be named by.
        NewData::Inline(bytes) => {
            let id = context.group.inline_manifest(context.command.request);
            (id, ManifestBody::Inline(bytes.clone()))
        }
        NewData::Stored(stored) => {
            or_refuse!(staging::commit(context, stored, length)?);
            let extent = Extent { data: stored.data, offset: 0, length };
            (stored.data.manifest(), ManifestBody::Extents(vec![extent]))
        }
    };
    let encryption = encryption.map(|encryption| encryption.of_data(encryption.salt.into_iter().collect()));
    Ok(Ok(Some((id, ManifestRecord { encryption, ..ManifestRecord::plain(body) }))))
}

pub(crate) fn copy(context: &mut Context<'_>, command: &CopyObject) -> Applied {
    let CopyObject { target, source, version: named, source_condition, headers, condition, .. } = command;
    let mut bucket = or_refuse!(context.bucket(target.bucket)?);
    let Some(source_bucket) = open_bucket(context.rows, source.bucket)? else {
        refuse!(Refusal::NoSuchBucket)
    };
    or_refuse!(attachments::check(&bucket, &command.attachments));
    let source_key = source.key.as_bytes();
    let mut source_tags = None;
    let found = match (command.source_sequence, named) {
        (Some(made), _) => stored(context.rows, source.bucket, &source.key, made)?.map(|stored| {
            source_tags = Some(stored.tags);
            (made, stored.record)
        }),
        (None, None) => newest(context.rows, source.bucket, source_key)?,
        (None, Some(id)) => version(context.rows, (source.bucket, &source_bucket), source_key, id)?,
    };
    let (sequence, found, object) = match (found, named) {
        (None, None) => refuse!(Refusal::NoSuchKey),
        (None, Some(_)) => refuse!(Refusal::NoSuchVersion),
        (Some((sequence, record)), named) => match (record.object().cloned(), named) {
            (Some(object), _) => (sequence, record, object),
            (None, None) => refuse!(Refusal::NoSuchKey),
            (None, Some(_)) => refuse!(Refusal::SourceIsDeleteMarker),
        },
    };
    if let Err(condition) = check_source(source_condition, &found, &object) {
        let condition = (context.group.level >= FormatLevel::Two).then_some(condition);
        refuse!(Refusal::SourcePreconditionFailed { condition });
    }
    or_refuse!(check_encryption(command, &object));
    if let Some(manifest) = object.manifest
        && is_lost(context.rows, manifest)?
    {
        refuse!(Refusal::SourceDataLost);
    }
    or_refuse!(check_condition(context.rows, target, condition)?);
    let permission = or_refuse!(Addition::to(context, &bucket, target)?);
    or_refuse!(usage::check_quota(context, &bucket, object.size, permission.replaced_bytes(&bucket))?);
    let mut attachments = command.attachments.clone();
    if command.tagging == TaggingDirective::Copy {
        attachments.tags = match source_tags {
            Some(tags) => tags,
            None => tags_of(context.rows, source.bucket, &source.key, sequence, &found)?,
        };
    }
    // Before the version is added: adding may remove the very version that is copied, and must not take its data.
    if let Some(manifest) = object.manifest {
        data::share(context, manifest, (source.bucket, target.bucket))?;
    }
    let source_id = (source_bucket.versioning != VersioningState::Unversioned).then_some(found.id);
    let inherited = object.headers.iter().filter(|(name, _)| name != esker_types::WEBSITE_REDIRECT);
    let headers = headers.clone().unwrap_or_else(|| inherited.cloned().collect());
    let storage_class = attachments.storage_class;
    let body = VersionBody::Object(ObjectRecord { headers, tags: 0, storage_class, ..object });
    let new = NewVersion { body, attachments, entropy: command.entropy };
    let (sequence, record) = versions::add(context, &mut bucket, target, permission, new)?;
    let written = written(context, bucket.versioning, sequence, &record)?;
    Ok(written.map(|done| match done {
        Done::Written(written) => Done::Written(Written { source_id, ..written }),
        other => other,
    }))
}

/// Whether a copy that shares the source's data can have the envelope that it brings, or else the source's own. Whoever sent it
/// decided that by the source as it was then.
fn check_encryption(command: &CopyObject, source: &ObjectRecord) -> Result<(), Refusal> {
    let fits = match (command.attachments.encryption.as_deref(), source.envelope.as_deref()) {
        (None, old) => old.is_none_or(|old| old.ring_key().is_some()),
        (Some(_), None) | (Some(Encryption { salt: Some(_), .. }), _) => false,
        (Some(Encryption { envelope: new, .. }), Some(old)) => match (new.ring_key(), old.ring_key()) {
            (Some(_), Some(_)) => new.identity == old.identity,
            // An envelope that a client's key opens is bound to its object, so it can only be restored.
            _ => new == old && command.source == command.target,
        },
    };
    if fits { Ok(()) } else { Err(Refusal::SourceEncryption) }
}

/// Conditions of a copy's source, with the precedence of RFC 9110 section 13.2.2: a tag condition that holds
/// makes the date condition of its pair moot. S3 user guide, "Copying objects", says the same. The error is the one that fails.
fn check_source(
    condition: &CopyCondition,
    record: &VersionRecord,
    object: &ObjectRecord,
) -> Result<(), SourceCondition> {
    let modified = record.last_modified.seconds();
    let (holds, asked) = match (&condition.if_match, condition.if_unmodified_since) {
        (Some(names), _) => (names.names(&object.etag), SourceCondition::IfMatch),
        (None, date) => (date.is_none_or(|date| modified <= date), SourceCondition::IfUnmodifiedSince),
    };
    if !holds {
        return Err(asked);
    }
    let (holds, asked) = match (&condition.if_none_match, condition.if_modified_since) {
        (Some(names), _) => (!names.names(&object.etag), SourceCondition::IfNoneMatch),
        (None, date) => (date.is_none_or(|date| modified > date), SourceCondition::IfModifiedSince),
    };
    if holds { Ok(()) } else { Err(asked) }
}

pub(crate) fn delete(context: &mut Context<'_>, command: &DeleteObject) -> Applied {
    let DeleteObject { target, version: named, condition, entropy, author, governance } = command;
    let bucket = or_refuse!(context.bucket(target.bucket)?);
    if *governance == Governance::Bypassed && bucket.lock.is_none() {
        refuse!(Refusal::NoObjectLock);
    }
    match named {
        Some(id) => delete_version(context, bucket, command, id.clone()),
        None => {
            let attachments = Attachments::by(author.clone());
            let marker = NewVersion { body: VersionBody::DeleteMarker, attachments, entropy: *entropy };
            delete_key(context, bucket, target, condition.as_ref(), marker)
        }
    }
}

fn delete_version(
    context: &mut Context<'_>,
    mut bucket: crate::records::BucketRecord,
    command: &DeleteObject,
    id: VersionId,
) -> Applied {
    let DeleteObject { target, condition, governance, .. } = command;
    let found = version(context.rows, (target.bucket, &bucket), target.key.as_bytes(), &id)?;
    let Some(found) = found else {
        if condition.is_some() {
            refuse!(Refusal::NoSuchVersion);
        }
        return Ok(Ok(Done::Deleted { version: Some(id), marker: Marker::None }));
    };
    if let Some(names) = condition
        && !found.1.object().is_some_and(|object| names.names(&object.etag))
    {
        refuse!(Refusal::PreconditionFailed);
    }
    let permission = or_refuse!(Removal::of(context, &bucket, found, *governance));
    let marker = permission.marker();
    versions::remove(context, &mut bucket, target, vec![permission])?;
    Ok(Ok(Done::Deleted { version: Some(id), marker }))
}

pub(super) fn delete_key(
    context: &mut Context<'_>,
    mut bucket: crate::records::BucketRecord,
    target: &Target,
    condition: Option<&ETagCondition>,
    marker: NewVersion,
) -> Applied {
    or_refuse!(attachments::check(&bucket, &marker.attachments));
    let condition = WriteCondition { if_match: condition.cloned(), if_none_match: None };
    or_refuse!(check_condition(context.rows, target, &condition)?);
    let permission = or_refuse!(Addition::to(context, &bucket, target)?);
    if bucket.versioning == VersioningState::Unversioned {
        // Only the null version can be there. It goes, and nothing takes its place.
        versions::remove(context, &mut bucket, target, permission.into_replaced().into_iter().collect())?;
        return Ok(Ok(Done::Deleted { version: None, marker: Marker::None }));
    }
    let (_, record) = versions::add(context, &mut bucket, target, permission, marker)?;
    Ok(Ok(Done::Deleted { version: Some(record.id), marker: Marker::Added }))
}
