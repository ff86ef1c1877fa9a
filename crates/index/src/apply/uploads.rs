//! Multipart uploads. The version is ordered, and dated, when the upload completes.

use super::removal::Addition;
use super::versions::{self, NewVersion};
use super::{
    Applied, Context, attachments, data, done, encryption, objects, or_refuse, refuse, staging, usage,
};
use crate::command::{AbortUpload, CommandBody, CompletePart, CompleteUpload, CreateUpload, PutPart, Target};
use crate::keys;
use crate::outcome::{Done, Outcome, OutcomeRecord, Refusal};
use crate::records::{
    Amount, BucketRecord, CompletedRecord, ManifestBody, ManifestRecord, ObjectRecord, PartPage, PartRecord,
    PartSummary, UploadRecord, Usage, VersionBody,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::{all_parts, part_pages};
use crate::store::load;
use esker_types::limits::{OBJECT_BYTES_MAX, PART_BYTES_MIN, PART_NUMBER_MAX, PUT_BYTES_MAX};
use esker_types::{
    BucketId, Checksum, ChecksumAlgorithm, DataId, Extent, ManifestId, ObjectChecksum, UploadId, VersionLock,
};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn create(context: &mut Context<'_>, command: &CreateUpload) -> Applied {
    let CreateUpload { target, upload, headers, checksum, attachments, condition_headers } = command;
    let mut bucket = or_refuse!(context.bucket(target.bucket)?);
    or_refuse!(attachments::check(&bucket, attachments));
    let record = UploadRecord {
        initiated: context.time(),
        headers: headers.clone(),
        checksum: *checksum,
        attachments: attachments.clone(),
        condition_headers: condition_headers.clone(),
    };
    let row = keys::upload(target.bucket, target.key.as_bytes(), *upload);
    match load::<UploadRecord>(context.rows, &row)? {
        None => count(context, &mut bucket, target, *upload, Amount { count: 1, bytes: 0 })?,
        // Parts that it has already would not open with another key.
        Some(old) if old.attachments.envelope().or(attachments.envelope()).is_some() => {
            refuse!(Refusal::Malformed)
        }
        Some(_) => {}
    }
    encryption::count(context, attachments.envelope())?;
    context.save(row, &record);
    done()
}

pub(super) fn find(
    rows: &dyn ReadRows,
    target: &Target,
    upload: UploadId,
) -> Result<Option<UploadRecord>, RowsError> {
    load(rows, &keys::upload(target.bucket, target.key.as_bytes(), upload))
}

pub(crate) fn put_part(context: &mut Context<'_>, command: &PutPart) -> Applied {
    let PutPart { target, upload, number, size, etag, checksums, data: stored, salt } = command;
    let late = stored.as_ref().map_or(0, |stored| stored.late.len());
    if !(1..=PART_NUMBER_MAX).contains(number)
        || (*size > PUT_BYTES_MAX && !context.is_mirroring)
        || stored.is_some() != (*size > 0)
        || late > CommandBody::NODES_MAX
        || has_twice(checksums)
    {
        refuse!(Refusal::Malformed);
    }
    let mut bucket = or_refuse!(context.bucket(target.bucket)?);
    let Some(record) = find(context.rows, target, *upload)? else { refuse!(Refusal::NoSuchUpload) };
    // Data of one object is encrypted with one key, or not at all.
    if salt.is_some() != (record.attachments.encryption.is_some() && stored.is_some()) {
        refuse!(Refusal::Malformed);
    }
    let row = keys::part_page(target.bucket, *upload, PartPage::of(*number));
    let mut page: PartPage = load(context.rows, &row)?.unwrap_or_default();
    let place = page.parts.binary_search_by_key(number, |part| part.number);
    let replaced_bytes = place.map_or(0, |at| page.parts[at].size);
    or_refuse!(usage::check_quota(context, &bucket, *size, replaced_bytes)?);
    if let Some(stored) = stored {
        or_refuse!(staging::commit(context, stored, command.stored_length())?);
    }
    let part = PartRecord {
        number: *number,
        size: *size,
        etag: etag.clone(),
        checksums: checksums.clone(),
        data: stored.as_ref().map(|stored| stored.data),
        last_modified: context.time(),
        salt: *salt,
    };
    match place {
        Ok(at) => {
            let old = std::mem::replace(&mut page.parts[at], part);
            data::add_garbage(context, old.stored().as_slice());
        }
        Err(at) => page.parts.insert(at, part),
    }
    context.save(row, &page);
    let amount = Amount { count: 0, bytes: size.wrapping_sub(replaced_bytes) };
    count(context, &mut bucket, target, *upload, amount)?;
    Ok(Ok(Done::PartWritten { last_modified: context.time() }))
}

/// Whether two checksums are of one algorithm.
fn has_twice(checksums: &[Checksum]) -> bool {
    let algorithms: BTreeSet<ChecksumAlgorithm> = checksums.iter().map(Checksum::algorithm).collect();
    algorithms.len() < checksums.len()
}

/// Removes the row of an upload.
pub(super) fn take_row(context: &mut Context<'_>, row: Vec<u8>) -> Result<(), RowsError> {
    let upload: Option<UploadRecord> = load(context.rows, &row)?;
    context.rows.delete(row);
    encryption::uncount(context, upload.as_ref().and_then(|upload| upload.attachments.envelope()))
}

/// Removes the rows of an upload's parts and returns the parts.
pub(super) fn take_parts(
    context: &mut Context<'_>,
    bucket: BucketId,
    upload: UploadId,
) -> Result<Vec<PartRecord>, RowsError> {
    let mut parts = Vec::new();
    for (row, page) in part_pages(context.rows, bucket, upload)? {
        context.rows.delete(row);
        parts.extend(page.parts);
    }
    Ok(parts)
}

/// The data of parts, with the lengths of what is stored.
pub(super) fn stored(parts: &[PartRecord]) -> Vec<(DataId, u64)> {
    parts.iter().filter_map(PartRecord::stored).collect()
}

/// Changes what an upload counts as, and saves the bucket with it.
fn count(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    upload: UploadId,
    amount: Amount,
) -> Result<(), RowsError> {
    let change = usage::of_upload(bucket, target, upload, amount);
    if change != Usage::default() {
        usage::change(context, bucket, target, change)?;
        context.save_bucket(target.bucket, bucket);
    }
    Ok(())
}

/// An upload with these parts is none any more.
fn uncount(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    upload: UploadId,
    parts: &[PartRecord],
) -> Result<(), RowsError> {
    // What was counted: encrypted data is a little longer.
    let bytes = parts.iter().map(|part| part.size).fold(0, u64::wrapping_add);
    let amount = Amount { count: 1u64.wrapping_neg(), bytes: bytes.wrapping_neg() };
    count(context, bucket, target, upload, amount)
}

pub(crate) fn abort(context: &mut Context<'_>, command: &AbortUpload) -> Applied {
    let AbortUpload { target, upload } = command;
    let mut bucket = or_refuse!(context.bucket(target.bucket)?);
    if find(context.rows, target, *upload)?.is_none() {
        refuse!(Refusal::NoSuchUpload);
    }
    let parts = take_parts(context, target.bucket, *upload)?;
    data::add_garbage(context, &stored(&parts));
    take_row(context, keys::upload(target.bucket, target.key.as_bytes(), *upload))?;
    uncount(context, &mut bucket, target, *upload, &parts)?;
    done()
}

/// Checks the parts that a Complete names against those that were uploaded, and returns them in order.
fn choose_parts(
    named: &[CompletePart],
    uploaded: &BTreeMap<u16, PartRecord>,
) -> Result<Vec<PartRecord>, Refusal> {
    if !named.is_sorted_by(|a, b| a.number < b.number) {
        return Err(Refusal::InvalidPartOrder);
    }
    let mut chosen: Vec<PartRecord> = Vec::with_capacity(named.len());
    for name in named {
        let part = uploaded.get(&name.number).filter(|part| {
            let has = |checksum| part.checksums.contains(checksum);
            part.etag == name.etag && name.checksum.as_ref().is_none_or(has)
        });
        chosen.push(part.ok_or(Refusal::InvalidPart { number: name.number })?.clone());
    }
    let Some((_, before_last)) = chosen.split_last() else { return Err(Refusal::Malformed) };
    match before_last.iter().find(|part| part.size < PART_BYTES_MIN) {
        Some(part) => Err(Refusal::EntityTooSmall { number: part.number, size: part.size }),
        None => Ok(chosen),
    }
}

pub(super) fn check_size(parts: &[PartRecord], stated: Option<u64>) -> Result<u64, Refusal> {
    let actual = parts.iter().map(|part| part.size).sum();
    if actual > OBJECT_BYTES_MAX {
        return Err(Refusal::EntityTooLarge);
    }
    match stated {
        Some(stated) if stated != actual => Err(Refusal::SizeMismatch { actual }),
        _ => Ok(actual),
    }
}

/// How long the outcome of a Complete is kept for replays, in milliseconds: a week.
const COMPLETED_MILLIS: u64 = 7 * 24 * 3600 * 1000;

pub(crate) fn complete(context: &mut Context<'_>, command: &CompleteUpload) -> Applied {
    let CompleteUpload { target, upload, parts, etag, checksum, size, condition, entropy } = command;
    let mut bucket = or_refuse!(context.bucket(target.bucket)?);
    if let Some(replayed) = replay(context.rows, target, *upload, parts)? {
        return Ok(replayed);
    }
    let Some(record) = find(context.rows, target, *upload)? else { refuse!(Refusal::NoSuchUpload) };
    let uploaded = all_parts(context.rows, target.bucket, *upload)?;
    let uploaded: BTreeMap<u16, PartRecord> = uploaded.into_iter().map(|part| (part.number, part)).collect();
    let chosen = or_refuse!(choose_parts(parts, &uploaded));
    let actual_size = or_refuse!(check_size(&chosen, *size));
    or_refuse!(objects::check_condition(context.rows, target, condition)?);
    let permission = or_refuse!(Addition::to(context, &bucket, target)?);

    let manifest = assemble(context, &mut bucket, target, (*upload, &record), &chosen, checksum.as_ref())?;
    let begun = record.for_decisions().map(|values| (target.key.clone(), values));
    let body = VersionBody::Object(ObjectRecord {
        size: actual_size,
        etag: etag.clone(),
        checksum: checksum.clone(),
        parts: u16::try_from(chosen.len()).ok(),
        manifest: Some(manifest),
        headers: record.headers,
        tags: 0,
        lock: VersionLock::default(),
        envelope: None,
        storage_class: record.attachments.storage_class,
    });
    let new = NewVersion { body, attachments: record.attachments, entropy: *entropy };
    let (sequence, record) = versions::add(context, &mut bucket, target, permission, new)?;
    let outcome = objects::written(context, bucket.versioning, sequence, &record)?;
    let fingerprint = fingerprint(target, parts);
    let completed = CompletedRecord { fingerprint, outcome: OutcomeRecord(outcome.clone()), upload: begun };
    remember(context, target, *upload, &completed);
    Ok(outcome)
}

/// Ends an upload, and makes a manifest of the chosen parts for an object with this checksum. The others become garbage.
pub(super) fn assemble(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    (upload, record): (UploadId, &UploadRecord),
    chosen: &[PartRecord],
    checksum: Option<&ObjectChecksum>,
) -> Result<ManifestId, RowsError> {
    let taken = take_parts(context, target.bucket, upload)?;
    uncount(context, bucket, target, upload, &taken)?;
    let used: BTreeSet<DataId> = chosen.iter().filter_map(|part| part.data).collect();
    let mut unused = stored(&taken);
    unused.retain(|(id, _)| !used.contains(id));
    data::add_garbage(context, &unused);
    take_row(context, keys::upload(target.bucket, target.key.as_bytes(), upload))?;
    let manifest = ManifestId(upload.0);
    let mut contents = manifest_of(chosen, checksum.map(|checksum| checksum.value.algorithm()));
    let salts = chosen.iter().filter_map(|part| part.salt).collect();
    contents.encryption = record.attachments.encryption.as_ref().map(|encryption| encryption.of_data(salts));
    data::save_manifest(context, manifest, &contents);
    Ok(manifest)
}

/// The manifest of an object made of these parts. Of a part's checksums it has the only one, or that of the object's algorithm.
fn manifest_of(parts: &[PartRecord], algorithm: Option<ChecksumAlgorithm>) -> ManifestRecord {
    let checksum = |part: &PartRecord| match part.checksums.as_slice() {
        [only] => Some(only.clone()),
        _ => part.checksum(algorithm?).cloned(),
    };
    let extent = |part: &PartRecord| part.stored().map(|(data, length)| Extent { data, offset: 0, length });
    let summary =
        |part: &PartRecord| PartSummary { number: part.number, size: part.size, checksum: checksum(part) };
    ManifestRecord {
        rewritten: None,
        body: ManifestBody::Extents(parts.iter().filter_map(extent).collect()),
        parts: parts.iter().map(summary).collect(),
        encryption: None,
    }
}

/// What a Complete named, condensed: a replay must name the same.
fn fingerprint(target: &Target, parts: &[CompletePart]) -> u64 {
    let mut hash = crate::hash::Fnv::new();
    hash.update(target.key.as_bytes());
    for part in parts {
        hash.update(&part.number.to_be_bytes());
        hash.update(&part.etag.md5());
    }
    hash.finish()
}

fn replay(
    rows: &dyn ReadRows,
    target: &Target,
    upload: UploadId,
    parts: &[CompletePart],
) -> Result<Option<Outcome>, RowsError> {
    let completed: Option<CompletedRecord> = load(rows, &keys::completed(target.bucket, upload))?;
    let same = completed.filter(|record| record.fingerprint == fingerprint(target, parts));
    Ok(same.map(|record| record.outcome.0))
}

fn remember(context: &mut Context<'_>, target: &Target, upload: UploadId, record: &CompletedRecord) {
    context.save(keys::completed(target.bucket, upload), record);
    let until = context.time().plus_millis(COMPLETED_MILLIS);
    context.rows.put(keys::completed_until(until, target.bucket, upload), Vec::new());
}
