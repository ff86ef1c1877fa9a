//! Lookups of stored data: parts, references, losses and garbage.

use super::{load, manifest_of, records_under, rows_under};
use crate::keys;
use crate::records::{
    DeltaCount, GarbageHold, GarbageItem, GarbageRecord, ManifestRecord, PartPage, PartRecord, Record,
};
use crate::rows::{ReadRows, RowsError};
use esker_types::{BucketId, DataId, ManifestId, Timestamp, UploadId};

/// All parts of an upload, by number.
pub(crate) fn all_parts(
    rows: &dyn ReadRows,
    bucket: BucketId,
    upload: UploadId,
) -> Result<Vec<PartRecord>, RowsError> {
    Ok(part_pages(rows, bucket, upload)?.into_iter().flat_map(|(_, page)| page.parts).collect())
}

/// The pages of an upload's parts: row key and parts.
pub(crate) fn part_pages(
    rows: &dyn ReadRows,
    bucket: BucketId,
    upload: UploadId,
) -> Result<Vec<(Vec<u8>, PartPage)>, RowsError> {
    records_under(rows, &keys::parts(bucket, upload), |row| Some(row.to_vec()))
}

/// How many versions and deltas use the manifest.
pub(crate) fn references(rows: &dyn ReadRows, manifest: ManifestId) -> Result<u64, RowsError> {
    let row = keys::references(manifest);
    let Some(value) = rows.get(&row)? else { return Ok(1) };
    let bytes = <[u8; 8]>::try_from(value.as_ref()).map_err(|_| RowsError::corrupt(&row, "not a count"))?;
    Ok(u64::from_be_bytes(bytes))
}

/// How many of the manifest's references are those of deltas.
pub(crate) fn deltas(rows: &dyn ReadRows, manifest: ManifestId) -> Result<u64, RowsError> {
    Ok(load(rows, &keys::deltas(manifest))?.map_or(0, |DeltaCount(count)| count))
}

/// How many versions, present or kept, use the manifest.
pub(crate) fn versions_using(rows: &dyn ReadRows, manifest: ManifestId) -> Result<u64, RowsError> {
    Ok(references(rows, manifest)?.saturating_sub(deltas(rows, manifest)?))
}

/// Whether the loss of a manifest, or of any data that it needs, was accepted.
pub(crate) fn is_lost(rows: &dyn ReadRows, manifest: ManifestId) -> Result<bool, RowsError> {
    // A manifest can name 10,000 parts, and most groups have no loss at all.
    if rows_under(rows, keys::LOSSES, 1)?.is_empty() {
        return Ok(false);
    }
    let Some(manifest) = manifest_of(rows, manifest)? else { return Ok(true) };
    for extent in manifest.needed_extents() {
        if rows.get(&keys::loss(extent.data))?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A garbage entry's record, for queries.
pub(crate) fn decode_entry(row: &[u8], value: bytes::Bytes) -> Result<(u64, GarbageRecord), RowsError> {
    let number = row.get(1..).and_then(|bytes| <[u8; 8]>::try_from(bytes).ok()).map(u64::from_be_bytes);
    let number = number.ok_or_else(|| RowsError::corrupt(row, "bad garbage key"))?;
    let record = GarbageRecord::decode(value).map_err(|e| RowsError::corrupt(row, e.to_string()))?;
    Ok((number, record))
}

/// The data ids of a garbage entry, with their lengths.
pub(crate) fn entry_data(
    rows: &dyn ReadRows,
    entry: &GarbageRecord,
) -> Result<Vec<(DataId, u64)>, RowsError> {
    match &entry.item {
        GarbageItem::Data(data) => Ok(data.clone()),
        GarbageItem::Manifest(manifest) => {
            let row = keys::manifest(*manifest);
            let record: ManifestRecord =
                load(rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the manifest is missing"))?;
            Ok(record.extents().iter().map(|e| (e.data, e.length)).collect())
        }
    }
}

/// Wraps around: lengths are what commands say, and the group's counter is modulo 2^64. Shards don't count: their blob's
/// bytes do, and a backup can leave them out without changing the counter.
pub(crate) fn bytes_of(data: impl Iterator<Item = (DataId, u64)>) -> u64 {
    data.filter(|(id, _)| !id.is_shard()).map(|(_, length)| length).fold(0, u64::wrapping_add)
}

/// The number of the first garbage entry that is held at this time.
pub(crate) fn first_held(rows: &dyn ReadRows, now: Timestamp) -> Result<Option<u64>, RowsError> {
    Ok(garbage_holds(rows)?
        .into_iter()
        .filter(|(_, hold)| now < hold.until)
        .map(|(_, hold)| hold.first_entry)
        .min())
}

pub(crate) fn garbage_holds(rows: &dyn ReadRows) -> Result<Vec<(Vec<u8>, GarbageHold)>, RowsError> {
    records_under(rows, &keys::garbage_holds(), |row| Some(row.to_vec()))
}
