//! Replaces the data of versions with another form of the same bytes, and keeps each bucket's setting for that.

use super::{Applied, Context, data, done, encryption, or_refuse, refuse, staging};
use crate::command::{ChangeThinning, NewBase, NewForm, RewriteVersions, ThinningChange};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{Base, DeltaCount, ManifestRecord, ThinningRecord, VersionBody, VersionRecord};
use crate::rows::RowsError;
use crate::store::data::deltas;
use crate::store::{load, manifest_of};
use esker_types::{BucketId, FormatLevel, ManifestId, Sequence};

type Checked<T> = Result<Result<T, Refusal>, RowsError>;

/// Object Lock does not stand in the way: the versions keep their bytes, their ids and their retention.
pub(crate) fn rewrite(context: &mut Context<'_>, command: &RewriteVersions) -> Applied {
    let RewriteVersions { target, sequences, seen, form, data: stored, length, salt } = command;
    let are_distinct = sequences.is_sorted_by(|one, next| one > next);
    if !(1..=RewriteVersions::VERSIONS_MAX).contains(&sequences.len())
        || !are_distinct
        || !stored.late.is_empty()
    {
        refuse!(Refusal::Malformed);
    }
    or_refuse!(context.readable_bucket(target.bucket)?);
    let mut versions = Vec::new();
    for &sequence in sequences {
        versions.push(or_refuse!(find(context, command, sequence, *seen)?));
    }
    let Some(old) = manifest_of(context.rows, *seen)? else { refuse!(Refusal::VersionMoved) };
    let size = versions[0].object().map_or(0, |object| object.size);
    let is_customers = |version: &VersionRecord| version.envelope().is_some_and(|it| it.ring_key().is_none());
    if old.extents().is_empty()
        || salt.is_some() != old.encryption.is_some()
        || versions.iter().any(is_customers)
        || !command.has_length_for(size)
    {
        refuse!(Refusal::Malformed);
    }
    or_refuse!(check_setting(context, command)?);
    let base = match form {
        NewForm::Delta(base) => Some(or_refuse!(check_base(context, command, &versions, base)?)),
        NewForm::Whole | NewForm::Compressed => None,
    };
    or_refuse!(staging::commit(context, stored, *length)?);

    if let Some(base) = &base {
        data::retain(context, base.manifest)?;
        count_deltas(context, base.manifest, 1)?;
    }
    let id = stored.data.manifest();
    data::save_manifest(context, id, &command.manifest(old, size, base));
    for (&sequence, mut version) in sequences.iter().zip(versions) {
        if let VersionBody::Object(object) = &mut version.body {
            object.manifest = Some(id);
        }
        encryption::save(context, target, sequence, &version)?;
        // A new manifest begins with one reference.
        if sequence != sequences[0] {
            data::retain(context, id)?;
        }
        data::release(context, *seen)?;
    }
    done()
}

/// A version of the command's key, if it still has this manifest. That also proves the manifest live (thin 2, 10).
fn find(
    context: &Context<'_>,
    command: &RewriteVersions,
    sequence: Sequence,
    seen: ManifestId,
) -> Checked<VersionRecord> {
    let has_it = |version: &VersionRecord| version.object().is_some_and(|it| it.manifest == Some(seen));
    Ok(encryption::find(context, &command.target, sequence)?.filter(has_it).ok_or(Refusal::VersionMoved))
}

/// A worker that has yet to hear of a new setting must not thin anything behind `esker thin expand`.
fn check_setting(context: &Context<'_>, command: &RewriteVersions) -> Checked<()> {
    let record: Option<ThinningRecord> = load(context.rows, &keys::thinning(command.target.bucket))?;
    let setting = record.unwrap_or_default().setting;
    let is_included = command.salt.is_none() || setting.allow_encrypted;
    let is_allowed = match command.form {
        NewForm::Whole => true,
        NewForm::Compressed => is_included && setting.is_on(),
        NewForm::Delta(_) => is_included && setting.history,
    };
    Ok(if is_allowed { Ok(()) } else { Err(Refusal::JobChanged) })
}

fn check_base(
    context: &Context<'_>,
    command: &RewriteVersions,
    versions: &[VersionRecord],
    &NewBase { sequence, seen, key }: &NewBase,
) -> Checked<Base> {
    let version = or_refuse!(find(context, command, sequence, seen)?);
    let Some(record) = manifest_of(context.rows, seen)? else { refuse!(Refusal::VersionMoved) };
    if seen == command.seen
        || record.base().is_some()
        || record.extents().is_empty()
        || key.is_some() != command.salt.is_some()
    {
        refuse!(Refusal::Malformed);
    }
    // Its own deltas would be stranded at once, and a rotation may have reached only one of the two (thin 9, 12).
    if deltas(context.rows, command.seen)? > 0 || versions.iter().any(|it| it.sealing() != version.sealing())
    {
        refuse!(Refusal::VersionMoved);
    }
    let size = version.object().map_or(0, |object| object.size);
    Ok(Ok(Base::of((seen, &record), sequence, size, key)))
}

pub(super) fn count_deltas(context: &mut Context<'_>, base: ManifestId, by: i64) -> Result<(), RowsError> {
    let row = keys::deltas(base);
    match deltas(context.rows, base)?.checked_add_signed(by) {
        None => return Err(RowsError::corrupt(&row, "more deltas than counted")),
        Some(0) => context.rows.delete(row),
        Some(count) => context.save(row, &DeltaCount(count)),
    }
    Ok(())
}

/// Tells the job of the bucket `to` if a manifest that it comes to share is thin (thin 17).
pub(super) fn note_arrival(
    context: &mut Context<'_>,
    manifest: ManifestId,
    (from, to): (BucketId, BucketId),
) -> Result<(), RowsError> {
    // Only buckets with such a row have thin data, so other copies read no manifest.
    if context.group.level < FormatLevel::Six || context.rows.get(&keys::thinning(from))?.is_none() {
        return Ok(());
    }
    if manifest_of(context.rows, manifest)?.as_ref().and_then(ManifestRecord::thin).is_some() {
        let mut record: ThinningRecord = load(context.rows, &keys::thinning(to))?.unwrap_or_default();
        record.arrivals += 1;
        context.save(keys::thinning(to), &record);
    }
    Ok(())
}

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeThinning) -> Applied {
    or_refuse!(context.readable_bucket(command.bucket)?);
    let row = keys::thinning(command.bucket);
    let mut record: ThinningRecord = load(context.rows, &row)?.unwrap_or_default();
    match &command.change {
        ThinningChange::Set { progress, .. } if progress.len() > ThinningRecord::PROGRESS_BYTES_MAX => {
            refuse!(Refusal::Malformed)
        }
        ThinningChange::Set { revision, setting, progress } if *revision == record.revision => {
            (record.revision, record.setting, record.progress) = (revision + 1, *setting, progress.clone());
        }
        ThinningChange::Renew if record.revision > 0 => {}
        ThinningChange::Set { .. } | ThinningChange::Renew => refuse!(Refusal::JobChanged),
    }
    record.heartbeat += 1;
    context.save(row, &record);
    done()
}
