//! Filling a bucket, and opening it (import 12 to 14, 34, 35).

use super::removal::Removal;
use super::{
    Applied, Context, attachments, changes, data, done, forks, objects, or_refuse, past, refuse, uploads,
    versions,
};
use crate::change::{Change, Configuration};
use crate::command::{
    Attachments, CommandBody, Governance, NewData, NewObject, UploadedObject, VersionContent, WriteVersion,
};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{
    BucketPhase, BucketRecord, HistoryRecord, ObjectRecord, OriginRecord, SettingKind, VersionAccess,
    VersionBody, VersionRecord,
};
use crate::rows::RowsError;
use crate::store::data::all_parts;
use crate::store::{history, load, rows_under, version};
use esker_types::version::SEQUENCE_MAX;
use esker_types::{BucketId, ManifestId, Sequence, VersionId, VersionLock, VersioningState};

/// No date becomes a higher sequence, so that a bucket never runs out of them, whatever a clock says.
const DATE_MAX: u64 = SEQUENCE_MAX / 2;

type Checked<T> = Result<Result<T, Refusal>, RowsError>;

/// The bucket, if it is filling and the command is an import's.
pub(super) fn filling(context: &Context<'_>, id: BucketId) -> Checked<BucketRecord> {
    let bucket = or_refuse!(context.bucket(id)?);
    Ok(if bucket.phase == BucketPhase::Filling { Ok(bucket) } else { Err(Refusal::BucketNotFilling) })
}

pub(crate) fn write_version(context: &mut Context<'_>, command: &WriteVersion) -> Applied {
    let WriteVersion { target, id, date, content, attachments } = command;
    if !is_well_formed(command) {
        refuse!(Refusal::Malformed);
    }
    let mut bucket = or_refuse!(filling(context, target.bucket)?);
    or_refuse!(attachments::check(&bucket, attachments));
    let needs_versioning = *id != VersionId::Null || *content == VersionContent::DeleteMarker;
    if needs_versioning && bucket.versioning == VersioningState::Unversioned {
        refuse!(Refusal::InvalidBucketState);
    }
    if !(1..=context.time().0.min(DATE_MAX)).contains(&date.0) {
        refuse!(Refusal::DateOutOfRange);
    }
    let (key, sequence) = (target.key.as_bytes(), Sequence(date.0));
    let replaced = version(context.rows, (target.bucket, &bucket), key, id)?;
    if replaced.as_ref().is_none_or(|(old, _)| *old != sequence)
        && context.rows.get(&keys::version(target.bucket, key, sequence))?.is_some()
    {
        refuse!(Refusal::DateTaken);
    }
    let replaced = replaced.map(|old| Removal::of(context, &bucket, old, Governance::Respected));
    let replaced = or_refuse!(replaced.transpose());

    // Taking the data is the last check, and the first write.
    let body = match content {
        VersionContent::DeleteMarker => VersionBody::DeleteMarker,
        VersionContent::Object(object) => VersionBody::Object(or_refuse!(of_body(context, command, object)?)),
        VersionContent::Upload(object) => {
            VersionBody::Object(or_refuse!(of_upload(context, &mut bucket, command, object)?))
        }
    };
    versions::remove(context, &mut bucket, target, replaced.into_iter().collect())?;
    // Another version may have had this sequence, and its removal left no trace. Random bits of the request tell the two apart.
    let [.., a, b, c, d] = *context.command.request.as_bytes();
    let access = VersionAccess { changes: u32::from_be_bytes([a, b, c, d]), ..VersionAccess::default() };
    let record = VersionRecord { id: id.clone(), last_modified: *date, author: None, access, body };
    versions::insert(context, &mut bucket, target, (sequence, record), attachments.clone())?;
    done()
}

/// Whether the data fits the size, and the version can keep all of its attachments.
fn is_well_formed(command: &WriteVersion) -> bool {
    let attachments = &command.attachments;
    match &command.content {
        VersionContent::DeleteMarker => {
            *attachments
                == Attachments {
                    owner: attachments.owner.clone(),
                    ..Attachments::by(attachments.author.clone())
                }
        }
        VersionContent::Object(NewObject { size, data, .. }) => {
            let data_fits = match data {
                NewData::Empty => *size == 0,
                NewData::Inline(bytes) => *size > 0 && bytes.len() as u64 == command.stored_length(*size),
                NewData::Stored(stored) => *size > 0 && stored.late.len() <= CommandBody::NODES_MAX,
            };
            data_fits && attachments.encryption.as_ref().is_none_or(|new| new.salt.is_some() == (*size > 0))
        }
        VersionContent::Upload(object) => object.parts > 0 && attachments.encryption.is_none(),
    }
}

fn of_body(context: &mut Context<'_>, command: &WriteVersion, object: &NewObject) -> Checked<ObjectRecord> {
    let (length, encryption) =
        (command.stored_length(object.size), command.attachments.encryption.as_deref());
    let manifest = or_refuse!(objects::new_manifest(context, &object.data, length, encryption)?);
    if let Some((id, record)) = &manifest {
        data::save_manifest(context, *id, record);
    }
    Ok(Ok(object.record(manifest.map(|(id, _)| id), command.attachments.storage_class)))
}

fn of_upload(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    WriteVersion { target, attachments, .. }: &WriteVersion,
    object: &UploadedObject,
) -> Checked<ObjectRecord> {
    let id = object.upload;
    let Some(upload) = uploads::find(context.rows, target, id)? else { refuse!(Refusal::NoSuchUpload) };
    let parts = all_parts(context.rows, target.bucket, id)?;
    let is_missing =
        |number: &u16| parts.get(usize::from(*number) - 1).is_none_or(|part| part.number != *number);
    let surplus = parts.get(usize::from(object.parts)).map(|part| part.number);
    if let Some(number) = (1..=object.parts).find(is_missing).or(surplus) {
        refuse!(Refusal::InvalidPart { number });
    }
    let size = or_refuse!(uploads::check_size(&parts, Some(object.size)));
    // An upload's id names its manifest, so a reused one would overwrite another version's.
    if context.rows.get(&keys::manifest(ManifestId(id.0)))?.is_some() {
        refuse!(Refusal::DataSettled);
    }
    let manifest =
        uploads::assemble(context, bucket, target, (id, &upload), &parts, object.checksum.as_ref())?;
    Ok(Ok(ObjectRecord {
        size,
        etag: object.etag.clone(),
        checksum: object.checksum.clone(),
        parts: Some(object.parts),
        manifest: Some(manifest),
        headers: object.headers.clone(),
        tags: 0,
        lock: VersionLock::default(),
        envelope: upload.attachments.encryption.map(|encryption| Box::new(encryption.envelope)),
        storage_class: attachments.storage_class,
    }))
}

pub(crate) fn finish(context: &mut Context<'_>, id: BucketId) -> Applied {
    let mut bucket = or_refuse!(filling(context, id)?);
    if !rows_under(context.rows, &keys::bucket_uploads(id), 1)?.is_empty() {
        refuse!(Refusal::UploadsInProgress);
    }
    if context.time().0 > DATE_MAX {
        refuse!(Refusal::DateOutOfRange);
    }
    let row = keys::origin(id);
    let origin: OriginRecord =
        load(context.rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the origin is missing"))?;
    let boundary = Sequence(context.time().0.max(bucket.sequence.0 + 1));
    context.save(row, &OriginRecord { boundary: Some(boundary), ..origin });
    changes::commit(context, id, &mut bucket, Change::Filled(boundary));
    past::begin_imported(context, id, &bucket)?;
    forks::release_source(context, (id, &bucket))?;
    // Old dates would make versions due at once (import 7).
    if context.rows.get(&keys::bucket_setting(id, SettingKind::LIFECYCLE))?.is_some() {
        let paused = HistoryRecord { is_lifecycle_paused: true, ..history(context.rows, id)? };
        changes::commit(context, id, &mut bucket, Change::Configured(Configuration::History(&paused)));
    }
    done()
}
