//! Typed access to rows: records by key, and the lookups that both `apply` and `query` need.

pub(crate) mod accounts;
pub(crate) mod data;
pub(crate) mod jobs;
pub(crate) mod scan;

use crate::clock::GroupClock;
use crate::keys;
use crate::records::{
    AclRecord, BucketPhase, BucketRecord, EnvelopeCount, ErasureRecord, GroupRecord, HistoryRecord,
    KeptRecord, LossRecord, ManifestRecord, Record, StripeRecord, TagsRecord, UndoJob, VersionRecord,
    VersionState,
};
use crate::rows::{ReadRows, RowsError};
use bytes::Bytes;
use esker_types::{BlobId, BucketId, FormatLevel, ManifestId, ObjectKey, Sequence, VersionId, VersionUuid};
use std::ops::ControlFlow;

pub(crate) fn load<T: Record>(rows: &dyn ReadRows, key: &[u8]) -> Result<Option<T>, RowsError> {
    rows.get(key)?
        .map(|value| T::decode(value).map_err(|e| RowsError::corrupt(key, e.to_string())))
        .transpose()
}

/// A number that is a row's whole value.
pub(crate) fn number(row: &[u8], value: &[u8]) -> Result<u64, RowsError> {
    let bytes = <[u8; 8]>::try_from(value).map_err(|_| RowsError::corrupt(row, "not a number"))?;
    Ok(u64::from_be_bytes(bytes))
}

pub(crate) fn load_number(rows: &dyn ReadRows, row: &[u8]) -> Result<Option<u64>, RowsError> {
    rows.get(row)?.map(|value| number(row, &value)).transpose()
}

/// The format level of the group that has these rows.
pub fn level(rows: &dyn ReadRows) -> Result<FormatLevel, RowsError> {
    let group: Option<GroupRecord> = load(rows, &keys::group())?;
    Ok(group.unwrap_or_default().level)
}

pub(crate) fn group_clock(rows: &dyn ReadRows) -> Result<GroupClock, RowsError> {
    Ok(load::<GroupRecord>(rows, &keys::group())?.unwrap_or_default().clock())
}

/// Up to `most` rows under a prefix, in order.
pub(crate) fn rows_under(
    rows: &dyn ReadRows,
    prefix: &[u8],
    most: usize,
) -> Result<Vec<(Vec<u8>, Bytes)>, RowsError> {
    rows_from(rows, prefix, prefix, most)
}

/// Up to `most` rows under a prefix from `start` on, in order.
pub(crate) fn rows_from(
    rows: &dyn ReadRows,
    prefix: &[u8],
    start: &[u8],
    most: usize,
) -> Result<Vec<(Vec<u8>, Bytes)>, RowsError> {
    let (start, end, mut found) = (start.max(prefix), keys::prefix_end(prefix), Vec::new());
    if start < end.as_slice() {
        rows.scan(start, &end, &mut |row, value| {
            found.push((row.to_vec(), value.clone()));
            if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
    }
    Ok(found)
}

/// Records under a prefix, in order; `split` takes their keys apart.
pub(crate) fn records_under<T: Record, K>(
    rows: &dyn ReadRows,
    prefix: &[u8],
    split: impl Fn(&[u8]) -> Option<K>,
) -> Result<Vec<(K, T)>, RowsError> {
    rows_under(rows, prefix, usize::MAX)?
        .into_iter()
        .map(|(row, value)| {
            let key = split(&row).ok_or_else(|| RowsError::corrupt(&row, "malformed key"))?;
            let record = T::decode(value).map_err(|e| RowsError::corrupt(&row, e.to_string()))?;
            Ok((key, record))
        })
        .collect()
}

/// The keys of the ring that envelopes need, in order of their names, and how many need each.
pub(crate) fn envelope_counts(rows: &dyn ReadRows) -> Result<Vec<(String, u64)>, RowsError> {
    let counts =
        records_under(rows, &keys::envelope_count(""), |row| String::from_utf8(row.get(1..)?.to_vec()).ok())?;
    Ok(counts.into_iter().map(|(name, EnvelopeCount(count))| (name, count)).collect())
}

/// The incarnation, if clients can see it: it is open or filling.
pub(crate) fn open_bucket(rows: &dyn ReadRows, bucket: BucketId) -> Result<Option<BucketRecord>, RowsError> {
    let record: Option<BucketRecord> = load(rows, &keys::bucket(bucket))?;
    Ok(record.filter(|record| record.phase != BucketPhase::Sealed))
}

/// How a bucket keeps its history.
pub(crate) fn history(rows: &dyn ReadRows, bucket: BucketId) -> Result<HistoryRecord, RowsError> {
    Ok(load(rows, &keys::history(bucket))?.unwrap_or_default())
}

/// A bucket's undo jobs, oldest first.
pub(crate) fn undo_jobs(rows: &dyn ReadRows, bucket: BucketId) -> Result<Vec<UndoJob>, RowsError> {
    let jobs = records_under(rows, &keys::undo_jobs(bucket), |_| Some(()))?;
    Ok(jobs.into_iter().map(|((), job)| job).collect())
}

/// The manifest that a version names; none if its loss was accepted.
pub(crate) fn manifest_of(
    rows: &dyn ReadRows,
    manifest: ManifestId,
) -> Result<Option<ManifestRecord>, RowsError> {
    let row = keys::manifest(manifest);
    let record = load(rows, &row)?;
    if record.is_none() && load(rows, &keys::lost_manifest(manifest))? != Some(LossRecord::ManifestLost) {
        return Err(RowsError::corrupt(&row, "the manifest is missing"));
    }
    Ok(record)
}

/// The settings for erasure coding.
pub(crate) fn erasure(rows: &dyn ReadRows) -> Result<ErasureRecord, RowsError> {
    Ok(load(rows, &keys::erasure())?.unwrap_or_default())
}

/// Up to `most` stripes of one upload or part, from this blob on.
pub(crate) fn stripes_from(
    rows: &dyn ReadRows,
    first: BlobId,
    most: usize,
) -> Result<Vec<(BlobId, StripeRecord)>, RowsError> {
    let mut found = Vec::new();
    rows.scan(
        &keys::stripe(first),
        &keys::prefix_end(&keys::data_stripes(first.data)),
        &mut |row, value| {
            let stripe = keys::split_stripe(row).zip(StripeRecord::decode(value.clone()).ok());
            found.push(stripe.ok_or_else(|| RowsError::corrupt(row, "malformed stripe")));
            if found.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        },
    )?;
    found.into_iter().collect()
}

/// A version and its place in the order.
pub(crate) type Placed = (Sequence, VersionRecord);

/// The newest version of a key: object or marker.
pub(crate) fn newest(rows: &dyn ReadRows, bucket: BucketId, key: &[u8]) -> Result<Option<Placed>, RowsError> {
    let Some((sequence, value)) = rows.newest_version(&keys::key_versions(bucket, key))? else {
        return Ok(None);
    };
    let record = VersionRecord::decode(value)
        .map_err(|e| RowsError::corrupt(&keys::version(bucket, key, sequence), e.to_string()))?;
    Ok(Some((sequence, record)))
}

/// The sequence of a key's null version.
pub(crate) fn null_sequence(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &[u8],
) -> Result<Option<Sequence>, RowsError> {
    Ok(load_number(rows, &keys::null(bucket, key))?.map(Sequence))
}

/// The sequence in the row of an id: `null`, or an imported one. Buckets that were never imported read no row for other ids.
pub(crate) fn indexed_sequence(
    rows: &dyn ReadRows,
    (bucket, record): (BucketId, &BucketRecord),
    key: &[u8],
    id: &VersionId,
) -> Result<Option<Sequence>, RowsError> {
    match id {
        VersionId::Null => null_sequence(rows, bucket, key),
        _ if record.is_imported() => {
            Ok(load_number(rows, &keys::imported_id(bucket, key, id))?.map(Sequence))
        }
        _ => Ok(None),
    }
}

/// The place in a key's order that an id stands for, whether or not its version is still there. None if that is unknown.
pub(crate) fn locate(
    rows: &dyn ReadRows,
    (bucket, record): (BucketId, &BucketRecord),
    key: &[u8],
    id: &VersionId,
) -> Result<Option<Sequence>, RowsError> {
    if let VersionId::Id(uuid) = id {
        let sequence = uuid.sequence();
        let is_hidden = *uuid == VersionUuid::new(sequence, 0);
        if !record.is_imported() || is_hidden || carried(rows, bucket, key, id)?.is_some() {
            return Ok(Some(sequence));
        }
    }
    let indexed = indexed_sequence(rows, (bucket, record), key, id)?;
    // Another store's id may look like ours, so only one from after the import is believed without a row.
    let native = if let VersionId::Id(uuid) = id { VersionUuid::from_uuid(uuid.uuid()) } else { None };
    let native = native.map(|uuid| uuid.sequence());
    Ok(indexed
        .or(native.filter(|sequence| !record.is_imported_at(*sequence) && *sequence <= record.sequence)))
}

/// The tags of a version of this key.
pub(crate) fn tags_of(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &ObjectKey,
    sequence: Sequence,
    record: &VersionRecord,
) -> Result<Vec<(String, String)>, RowsError> {
    if record.object().is_none_or(|object| object.tags == 0) {
        return Ok(Vec::new());
    }
    let row = keys::tags(bucket, key.as_bytes(), sequence);
    let record: Option<TagsRecord> = load(rows, &row)?;
    Ok(record.ok_or_else(|| RowsError::corrupt(&row, "the tags are missing"))?.tags)
}

/// A version whose data can be read or shared: it is present, or kept for a snapshot and not erased.
pub(crate) struct Stored {
    pub(crate) record: VersionRecord,
    pub(crate) tags: Vec<(String, String)>,
    pub(crate) foreign_acl: Option<Bytes>,
    pub(crate) is_kept: bool,
}

/// The version that this sequence made, if it is still stored.
pub(crate) fn stored(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &ObjectKey,
    sequence: Sequence,
) -> Result<Option<Stored>, RowsError> {
    if let Some(record) = load(rows, &keys::version(bucket, key.as_bytes(), sequence))? {
        let tags = tags_of(rows, bucket, key, sequence, &record)?;
        let foreign_acl = foreign_acl_of(rows, bucket, key, sequence, &record)?;
        return Ok(Some(Stored { record, tags, foreign_acl, is_kept: false }));
    }
    let kept: Option<KeptRecord> = load(rows, &keys::kept(bucket, key.as_bytes(), sequence))?;
    let stored = |kept: KeptRecord| Stored {
        record: kept.version,
        tags: kept.tags,
        foreign_acl: kept.foreign_acl,
        is_kept: true,
    };
    Ok(kept.filter(|kept| !kept.is_erased).map(stored))
}

/// The version in a row of either kind that holds one.
pub(crate) fn version_in(row: &[u8], value: Bytes) -> Result<VersionRecord, RowsError> {
    let decoded = match row.starts_with(keys::RowKind::Kept.tag()) {
        true => KeptRecord::decode(value).map(|kept| kept.version),
        false => VersionRecord::decode(value),
    };
    decoded.map_err(|error| RowsError::corrupt(row, error.to_string()))
}

/// The access control list of a version that belongs to another account than its bucket.
pub(crate) fn foreign_acl_of(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &ObjectKey,
    sequence: Sequence,
    record: &VersionRecord,
) -> Result<Option<Bytes>, RowsError> {
    if record.access.owner.is_some() { acl_of(rows, bucket, key, sequence, record) } else { Ok(None) }
}

/// The access control list of a version of this key.
pub(crate) fn acl_of(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &ObjectKey,
    sequence: Sequence,
    record: &VersionRecord,
) -> Result<Option<Bytes>, RowsError> {
    if !record.access.has_acl {
        return Ok(None);
    }
    let row = keys::acl(bucket, key.as_bytes(), sequence);
    let record: Option<AclRecord> = load(rows, &row)?;
    Ok(Some(record.ok_or_else(|| RowsError::corrupt(&row, "the access control list is missing"))?.acl))
}

/// Which version a request names, or the current one, and in which state it is. None if there is none.
pub(crate) fn state_of(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &ObjectKey,
    named: Option<&VersionId>,
) -> Result<Option<VersionState>, RowsError> {
    let key = key.as_bytes();
    let mut found = match named {
        None => newest(rows, bucket, key)?,
        Some(id) => carried(rows, bucket, key, id)?,
    };
    if let (None, Some(id)) = (&found, named)
        && let Some(record) = open_bucket(rows, bucket)?
    {
        found = indexed(rows, (bucket, &record), key, id)?;
    }
    Ok(found.map(|(sequence, record)| record.state(sequence)))
}

/// The version of a key that has this id.
pub(crate) fn version(
    rows: &dyn ReadRows,
    bucket: (BucketId, &BucketRecord),
    key: &[u8],
    id: &VersionId,
) -> Result<Option<Placed>, RowsError> {
    match carried(rows, bucket.0, key, id)? {
        None => indexed(rows, bucket, key, id),
        found => Ok(found),
    }
}

/// The version with this id, if the id carries its sequence.
pub(crate) fn carried(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &[u8],
    id: &VersionId,
) -> Result<Option<Placed>, RowsError> {
    let VersionId::Id(uuid) = id else { return Ok(None) };
    version_at(rows, bucket, key, id, uuid.sequence())
}

/// The version with this id, if a row has its sequence.
fn indexed(
    rows: &dyn ReadRows,
    bucket: (BucketId, &BucketRecord),
    key: &[u8],
    id: &VersionId,
) -> Result<Option<Placed>, RowsError> {
    let Some(sequence) = indexed_sequence(rows, bucket, key, id)? else { return Ok(None) };
    version_at(rows, bucket.0, key, id, sequence)
}

fn version_at(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &[u8],
    id: &VersionId,
    sequence: Sequence,
) -> Result<Option<Placed>, RowsError> {
    let record: Option<VersionRecord> = load(rows, &keys::version(bucket, key, sequence))?;
    Ok(record.filter(|record| record.id == *id).map(|record| (sequence, record)))
}

/// The further groups, in order of their ids.
pub(crate) fn group_entries(
    rows: &dyn ReadRows,
) -> Result<Vec<(esker_types::GroupId, crate::records::GroupEntry)>, RowsError> {
    records_under(rows, keys::RowKind::GroupEntry.tag(), keys::split_group_entry)
}
