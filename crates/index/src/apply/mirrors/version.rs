//! Checks a version that a source has sent, and gives it its data on the mirror (changes 17, 21).

use super::Checked;
use crate::apply::{Context, data, or_refuse, refuse, uploads};
use crate::command::Target;
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{
    Attachments, BucketRecord, Encryption, LossRecord, ManifestBody, ManifestRecord, MirroredVersion,
    ObjectRecord, VersionBody,
};
use crate::store::data::{all_parts, is_lost};
use crate::store::{manifest_of, stored};
use esker_seal::{Envelope, opened_length};
use esker_types::limits::{OBJECT_BYTES_MAX, PART_NUMBER_MAX};
use esker_types::{Extent, ManifestId, Sequence, UploadId};

/// Most bytes of a version's stored headers. No request has as many.
const HEADER_BYTES_MAX: usize = 1 << 20;

/// The body and the attachments of a new version, with a hold on its data. This must be the last check before it is added.
pub(super) fn take(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    given: &MirroredVersion,
) -> Checked<(VersionBody, Attachments)> {
    let record = &given.record;
    let mut attachments =
        Attachments { owner: record.access.owner.clone(), ..Attachments::by(record.author.clone()) };
    if let Some(object) = record.object() {
        (attachments.tags, attachments.acl, attachments.lock) =
            (given.tags.clone(), given.acl.clone(), object.lock);
        attachments.encryption =
            object.envelope.clone().map(|it| Box::new(Encryption { envelope: *it, salt: None }));
    }
    let headers = record.object().into_iter().flat_map(|object| &object.headers);
    if !attachments.are_bounded()
        || headers.map(|(a, b)| 1 + a.len() + b.len()).sum::<usize>() > HEADER_BYTES_MAX
    {
        refuse!(Refusal::Malformed);
    }
    attachments.encryption = None;
    let Some(object) = record.object() else { return Ok(Ok((VersionBody::DeleteMarker, attachments))) };
    let (manifest, envelope) = match (given.shares, &given.manifest, given.upload) {
        (Some(other), ..) => or_refuse!(share(context, target, other, object)?),
        (None, Some(manifest), Some(upload)) => {
            or_refuse!(assemble(context, bucket, target, upload, object, manifest)?)
        }
        (None, Some(manifest), None) if given.extents().is_empty() && describes(manifest, object) => {
            let id = context.group.inline_manifest(context.command.request);
            data::save_manifest(context, id, manifest);
            (Some(id), object.envelope.clone())
        }
        (None, None, None) if object.size == 0 && object.manifest.is_none() => {
            (None, object.envelope.clone())
        }
        // The source has accepted the loss of its data. Waiting for it would stop the mirror for good.
        (None, None, None) if object.size <= OBJECT_BYTES_MAX => {
            let id = context.group.inline_manifest(context.command.request);
            context.save(keys::lost_manifest(id), &LossRecord::ManifestLost);
            (Some(id), object.envelope.clone())
        }
        _ => refuse!(Refusal::Malformed),
    };
    Ok(Ok((VersionBody::Object(ObjectRecord { manifest, envelope, ..object.clone() }), attachments)))
}

type Data = (Option<ManifestId>, Option<Box<Envelope>>);

/// Manifest and envelope both come from the mirror's own row, so they fit each other whichever side has encrypted it since.
fn share(
    context: &mut Context<'_>,
    target: &Target,
    other: Sequence,
    object: &ObjectRecord,
) -> Checked<Data> {
    let found = stored(context.rows, target.bucket, &target.key, other)?;
    let other = found.as_ref().and_then(|found| found.record.object()).filter(|other| {
        let is_sealed_alike = match (&object.envelope, &other.envelope) {
            (Some(new), Some(old)) => new.mode == old.mode,
            (Some(_), None) => false,
            (None, old) => old.as_ref().is_none_or(|old| old.ring_key().is_some()),
        };
        is_sealed_alike && (other.size, &other.etag, other.parts) == (object.size, &object.etag, object.parts)
    });
    let Some((other, manifest)) = other.and_then(|other| Some((other, other.manifest?))) else {
        refuse!(Refusal::NoSuchVersion)
    };
    if is_lost(context.rows, manifest)? {
        refuse!(Refusal::NoSuchVersion);
    }
    data::share(context, manifest, (target.bucket, target.bucket))?;
    Ok(Ok((Some(manifest), other.envelope.clone())))
}

/// An upload with an envelope has encrypted the source's plaintext. Any other has the bytes as the source stores them.
fn assemble(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    id: UploadId,
    object: &ObjectRecord,
    given: &ManifestRecord,
) -> Checked<Data> {
    let Some(upload) = uploads::find(context.rows, target, id)? else { refuse!(Refusal::NoSuchUpload) };
    let parts = all_parts(context.rows, target.bucket, id)?;
    let own = upload.attachments.envelope().cloned().map(Box::new);
    let ManifestBody::Extents(extents) = &given.body else { refuse!(Refusal::Malformed) };
    let are_staged = parts.iter().map(|part| part.size).eq(extents.iter().map(|extent| extent.length));
    if !are_staged || !describes(given, object) || (own.is_some() && object.envelope.is_some()) {
        refuse!(Refusal::Malformed);
    }
    // An upload's id names its manifest, so a reused one would overwrite another version's.
    if context.rows.get(&keys::manifest(ManifestId(id.0)))?.is_some() {
        refuse!(Refusal::DataSettled);
    }
    let manifest = uploads::assemble(context, bucket, target, (id, &upload), &parts, None)?;
    if let Some(record) = manifest_of(context.rows, manifest)? {
        let encryption = record.encryption.or_else(|| given.encryption.clone());
        let record = ManifestRecord { parts: given.parts.clone(), encryption, ..record };
        data::save_manifest(context, manifest, &record);
    }
    Ok(Ok((Some(manifest), own.or_else(|| object.envelope.clone()))))
}

/// Whether a manifest has the object's size, parts and encryption.
fn describes(manifest: &ManifestRecord, object: &ObjectRecord) -> bool {
    let lengths: Vec<u64> = match &manifest.body {
        ManifestBody::Inline(bytes) => vec![bytes.len() as u64],
        ManifestBody::Extents(extents) => extents.iter().map(|Extent { length, .. }| *length).collect(),
    };
    let plain =
        |length: &u64| if manifest.encryption.is_some() { opened_length(*length) } else { Some(*length) };
    let size =
        lengths.iter().try_fold(0u64, |sum, length| sum.checked_add(plain(length).filter(|it| *it > 0)?));
    let of_parts = manifest.parts.iter().try_fold(0u64, |sum, part| sum.checked_add(part.size));
    let identities =
        (manifest.encryption.as_ref().map(|it| it.identity), object.envelope.as_ref().map(|it| it.identity));
    size == Some(object.size)
        // It could name any manifest of this cluster as its base.
        && manifest.rewritten.is_none()
        && manifest.parts.len() <= usize::from(PART_NUMBER_MAX)
        && (manifest.parts.is_empty() || of_parts == size)
        && manifest.encryption.as_ref().is_none_or(|it| it.salts.len() == lengths.len())
        && (identities.0 == identities.1 || object.size == 0)
}
