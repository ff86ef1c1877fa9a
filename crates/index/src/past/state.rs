//! What a key held as of a sequence (undo 2, 8).

use crate::keys;
use crate::records::{Record, RemovedVersion, TraceRecord, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::load;
use bytes::Bytes;
use esker_types::{BucketId, Moment, Sequence};
use std::ops::ControlFlow;

/// A version that was there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    /// It still is.
    Kept(VersionRecord),
    /// It was removed later.
    Removed(RemovedVersion),
}

impl Version {
    /// Whether it is an object, and not a delete marker.
    pub(crate) fn is_object(&self) -> bool {
        match self {
            Version::Kept(record) => record.object().is_some(),
            Version::Removed(removed) => removed.object.is_some(),
        }
    }
}

/// What a key held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyAt {
    /// Its newest version, and the sequence that made it.
    pub(crate) current: Option<(Sequence, Version)>,
    /// The last change of what was current.
    pub(crate) changed: Sequence,
}

/// A row of a key: its sequence and its value.
pub(crate) type Placed = (Sequence, Bytes);

/// What a key held as of `at`. `None`: no row says anything of it, so it held nothing.
pub(crate) fn state<R: ReadRows + ?Sized>(
    rows: &R,
    bucket: BucketId,
    key: &[u8],
    at: Sequence,
) -> Result<Option<KeyAt>, RowsError> {
    let end = keys::prefix_end(&keys::key_traces(bucket, key));
    let trace = first(rows, &keys::trace(bucket, key, at), &end)?;
    // An older version can't have been current then. So no version that was removed lies between, of which an engine may
    // have kept something that a scan steps over.
    let end = match &trace {
        Some((sequence, _)) => keys::version(bucket, key, *sequence),
        None => keys::prefix_end(&keys::key_versions(bucket, key)),
    };
    let version = first(rows, &keys::version(bucket, key, at), &end)?;
    resolve(rows, bucket, key, version, trace)
}

/// The newest version of a key that was made before a moment and is still there. It needs no rows of the past, so it also
/// works for moments that have been forgotten, or are older than these rows.
pub(crate) fn last_kept<R: ReadRows + ?Sized>(
    rows: &R,
    bucket: BucketId,
    key: &[u8],
    moment: Moment,
) -> Result<Option<(Sequence, VersionRecord)>, RowsError> {
    let end = keys::prefix_end(&keys::key_versions(bucket, key));
    let up_to = |at: u64| -> Result<Option<(Sequence, VersionRecord)>, RowsError> {
        let found = first(rows, &keys::version(bucket, key, Sequence(at)), &end)?;
        found.map(|(made, value)| Ok((made, decode(&keys::version(bucket, key, made), value)?))).transpose()
    };
    let second = match moment {
        Moment::Sequence(at) => return up_to(at.0),
        Moment::Second(second) => second,
    };
    // Dates rise with sequences. Most keys have few versions, so a step to the next older one alternates with halving.
    let (mut low, mut high, mut best, mut halves) = (0, u64::MAX, None, false);
    while low < high {
        let probe = if halves { low + (high - low) / 2 } else { high - 1 };
        match up_to(probe)? {
            Some((made, record)) if record.last_modified.seconds() >= second => high = made.0,
            earlier => (low, best) = (probe + 1, earlier),
        }
        halves = !halves;
    }
    Ok(best)
}

fn first<R: ReadRows + ?Sized>(rows: &R, start: &[u8], end: &[u8]) -> Result<Option<Placed>, RowsError> {
    let mut found = None;
    rows.scan(start, end, &mut |row, value| {
        found = Some((row.to_vec(), value.clone()));
        ControlFlow::Break(())
    })?;
    let Some((row, value)) = found else { return Ok(None) };
    let split = keys::split_version(&row).ok_or_else(|| RowsError::corrupt(&row, "bad version key"))?;
    Ok(Some((split.1, value)))
}

/// What a key held, given its newest rows of both kinds.
pub(super) fn resolve<R: ReadRows + ?Sized>(
    rows: &R,
    bucket: BucketId,
    key: &[u8],
    version: Option<Placed>,
    trace: Option<Placed>,
) -> Result<Option<KeyAt>, RowsError> {
    let newest = trace.as_ref().map_or(Sequence(0), |(sequence, _)| *sequence);
    if let Some((sequence, value)) = version
        && sequence >= newest
    {
        let record = decode(&keys::version(bucket, key, sequence), value)?;
        return Ok(Some(KeyAt { current: Some((sequence, Version::Kept(record))), changed: sequence }));
    }
    let Some((changed, value)) = trace else { return Ok(None) };
    let row = keys::trace(bucket, key, changed);
    let current = match decode(&row, value)? {
        TraceRecord::Was(version) => Some((changed, Version::Removed(version))),
        TraceRecord::Then(None) => None,
        TraceRecord::Then(Some(sequence)) => Some((sequence, made_by(rows, bucket, key, sequence)?)),
    };
    Ok(Some(KeyAt { current, changed }))
}

fn decode<T: Record>(row: &[u8], value: Bytes) -> Result<T, RowsError> {
    T::decode(value).map_err(|e| RowsError::corrupt(row, e.to_string()))
}

/// The version that a sequence made.
fn made_by<R: ReadRows + ?Sized>(
    rows: &R,
    bucket: BucketId,
    key: &[u8],
    sequence: Sequence,
) -> Result<Version, RowsError> {
    if let Some(record) = load(rows, &keys::version(bucket, key, sequence))? {
        return Ok(Version::Kept(record));
    }
    let row = keys::trace(bucket, key, sequence);
    match load(rows, &row)? {
        Some(TraceRecord::Was(version)) => Ok(Version::Removed(version)),
        _ => Err(RowsError::corrupt(&row, "the version that became current is unknown")),
    }
}
