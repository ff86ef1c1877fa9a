//! Envelopes: counting them by key, replacing them, and giving one to a version that has none.

use super::{Applied, Context, changes, data, done, objects, or_refuse, refuse};
use crate::change::{Attribute, Change, Version};
use crate::command::{CommandBody, EncryptVersion, EnvelopeHolder, NewData, NewEnvelope, Rewrap, Target};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{EnvelopeCount, KeptRecord, ManifestRecord, UploadRecord, VersionBody, VersionRecord};
use crate::rows::RowsError;
use crate::store::{load, stored};
use esker_seal::{EncryptionMode, Envelope, sealed_length};
use esker_types::Sequence;

/// Counts an envelope that a row has gained.
pub(super) fn count(context: &mut Context<'_>, envelope: Option<&Envelope>) -> Result<(), RowsError> {
    change_count(context, envelope, 1)
}

/// Stops counting an envelope that a row has lost.
pub(super) fn uncount(context: &mut Context<'_>, envelope: Option<&Envelope>) -> Result<(), RowsError> {
    change_count(context, envelope, -1)
}

fn change_count(context: &mut Context<'_>, envelope: Option<&Envelope>, by: i64) -> Result<(), RowsError> {
    let Some(name) = envelope.and_then(Envelope::ring_key) else { return Ok(()) };
    let row = keys::envelope_count(name);
    let EnvelopeCount(before) = load(context.rows, &row)?.unwrap_or(EnvelopeCount(0));
    match before.checked_add_signed(by) {
        None => return Err(RowsError::corrupt(&row, "more envelopes than counted")),
        Some(0) => context.rows.delete(row),
        Some(count) => context.save(row, &EnvelopeCount(count)),
    }
    Ok(())
}

pub(crate) fn rewrap(context: &mut Context<'_>, command: &Rewrap) -> Applied {
    let names_key = |new: &NewEnvelope| {
        new.envelope.ring_key().is_some_and(|name| name.len() <= Envelope::KEY_NAME_BYTES_MAX)
    };
    if command.envelopes.len() > Rewrap::ENVELOPES_MAX || !command.envelopes.iter().all(names_key) {
        refuse!(Refusal::Malformed);
    }
    for new in &command.envelopes {
        let (bucket, key) = (new.target.bucket, new.target.key.as_bytes());
        match new.holder {
            EnvelopeHolder::Version(sequence) => {
                if let Some(mut version) = find(context, &new.target, sequence)?
                    && let VersionBody::Object(object) = &mut version.body
                    && let Some(envelope) = &mut object.envelope
                    && replace(context, envelope, new)?
                {
                    save(context, &new.target, sequence, &version)?;
                }
            }
            EnvelopeHolder::Upload(upload) => {
                let row = keys::upload(bucket, key, upload);
                if let Some(mut upload) = load::<UploadRecord>(context.rows, &row)?
                    && let Some(encryption) = &mut upload.attachments.encryption
                    && replace(context, &mut encryption.envelope, new)?
                {
                    context.save(row, &upload);
                }
            }
        }
    }
    done()
}

/// A version that is present or kept, unless it belongs to a deleted bucket that has yet to be purged.
pub(super) fn find(
    context: &Context<'_>,
    Target { bucket, key }: &Target,
    sequence: Sequence,
) -> Result<Option<VersionRecord>, RowsError> {
    if context.bucket_for_upkeep(*bucket)?.is_none() {
        return Ok(None);
    }
    Ok(stored(context.rows, *bucket, key, sequence)?.map(|stored| stored.record))
}

/// Saves a version that has a new envelope or manifest, which clients don't see.
pub(super) fn save(
    context: &mut Context<'_>,
    Target { bucket: id, key }: &Target,
    sequence: Sequence,
    record: &VersionRecord,
) -> Result<(), RowsError> {
    let missing = || RowsError::corrupt(&keys::bucket(*id), "a version has no open bucket");
    let mut bucket = context.bucket_for_upkeep(*id)?.ok_or_else(missing)?;
    let row = keys::kept(*id, key.as_bytes(), sequence);
    if bucket.snapshots.kept.count > 0
        && let Some(kept) = load::<KeptRecord>(context.rows, &row)?
    {
        context.save(row, &KeptRecord { version: record.clone(), ..kept });
        return Ok(());
    }
    let change = Change::Updated(Version { key, sequence, record }, Attribute::Encryption);
    changes::commit(context, *id, &mut bucket, change);
    Ok(())
}

/// Replaces an envelope if it is the one that the sender opened. Returns whether it was.
fn replace(context: &mut Context<'_>, old: &mut Envelope, new: &NewEnvelope) -> Result<bool, RowsError> {
    let NewEnvelope { replaces, envelope, .. } = new;
    let is_same = (old.salt, old.mode, old.identity, &old.context)
        == (*replaces, envelope.mode, envelope.identity, &envelope.context);
    if is_same {
        uncount(context, Some(old))?;
        count(context, Some(envelope))?;
        old.clone_from(envelope);
    }
    Ok(is_same)
}

/// Object Lock does not stand in the way: the version keeps its bytes, its id and its retention.
pub(crate) fn encrypt_version(context: &mut Context<'_>, command: &EncryptVersion) -> Applied {
    let EncryptVersion { target, sequence, size, data: new, encryption, plain } = command;
    if !is_well_formed(command) {
        refuse!(Refusal::Malformed);
    }
    let Some(mut version) = find(context, target, *sequence)? else { refuse!(Refusal::NoSuchVersion) };
    let is_imported =
        context.bucket_for_upkeep(target.bucket)?.is_some_and(|bucket| bucket.is_imported_at(*sequence));
    let object = match &mut version.body {
        VersionBody::Object(object) if object.envelope.is_some() => refuse!(Refusal::SourceEncryption),
        VersionBody::Object(object) if (is_imported || plain.is_some()) && object.manifest != *plain => {
            refuse!(Refusal::VersionMoved)
        }
        VersionBody::Object(object) if object.size == *size => object,
        VersionBody::Object(_) | VersionBody::DeleteMarker => refuse!(Refusal::Malformed),
    };
    let manifest = or_refuse!(objects::new_manifest(context, new, sealed_length(*size), Some(encryption))?);
    // An empty object keeps the manifest that lists its empty part, if it has one.
    if let Some((id, mut manifest)) = manifest {
        if let Some(old) = object.manifest.replace(id) {
            let plain: Option<ManifestRecord> = load(context.rows, &keys::manifest(old))?;
            manifest.parts = plain.map(|plain| plain.parts).unwrap_or_default();
            data::release(context, old)?;
        }
        data::save_manifest(context, id, &manifest);
    }
    object.envelope = Some(Box::new(encryption.envelope.clone()));
    count(context, Some(&encryption.envelope))?;
    save(context, target, *sequence, &version)?;
    done()
}

fn is_well_formed(EncryptVersion { size, data, encryption, .. }: &EncryptVersion) -> bool {
    let data_fits = match data {
        NewData::Empty => *size == 0,
        NewData::Inline(bytes) => *size > 0 && bytes.len() as u64 == sealed_length(*size),
        NewData::Stored(stored) => *size > 0 && stored.late.len() <= CommandBody::NODES_MAX,
    };
    data_fits
        && encryption.is_bounded()
        && encryption.salt.is_some() == (*size > 0)
        && encryption.envelope.mode != EncryptionMode::Customer
}
