//! What a key held as of a sequence (undo 2, 8).

use crate::keys;
use crate::records::{KeptRecord, RemovedVersion, SnapshotRecord, TraceRecord, UndoSpec, VersionRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::load;
use crate::store::scan::decode;
use bytes::Bytes;
use esker_types::{BucketId, Moment, ObjectKey, Sequence, VersionId};
use std::ops::ControlFlow;

/// A version that was there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    /// It still is.
    Present(VersionRecord),
    /// It was removed later, and is kept with its data for a snapshot.
    Kept(KeptRecord),
    /// It was removed later, and is gone.
    Removed(RemovedVersion),
}

impl Version {
    /// Whether it is an object, and not a delete marker.
    pub(crate) fn is_object(&self) -> bool {
        match self {
            Version::Present(record) => record.object().is_some(),
            Version::Kept(kept) => kept.version.object().is_some(),
            Version::Removed(removed) => removed.object.is_some(),
        }
    }

    pub(crate) fn id(&self) -> &VersionId {
        match self {
            Version::Present(record) => &record.id,
            Version::Kept(kept) => &kept.version.id,
            Version::Removed(removed) => &removed.id,
        }
    }

    /// Its record, unless it is gone.
    pub(crate) fn record(&self) -> Option<&VersionRecord> {
        match self {
            Version::Present(record) => Some(record),
            Version::Kept(kept) => Some(&kept.version),
            Version::Removed(_) => None,
        }
    }
}

impl From<KeptRecord> for Version {
    fn from(kept: KeptRecord) -> Version {
        if kept.is_erased { Version::Removed(kept.trace()) } else { Version::Kept(kept) }
    }
}

/// The rows that tell what keys held at a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// Versions and traces, while the past is exact (undo 8).
    Traces,
    /// Versions and kept versions, at a pinned sequence or the latest. They tell only what was current (snapshots 8).
    Kept,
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
pub(crate) fn state(
    rows: &dyn ReadRows,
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

/// The current version of a key at a pinned sequence (snapshots 8).
pub(crate) fn pinned_state(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &[u8],
    at: Sequence,
) -> Result<Option<(Sequence, Version)>, RowsError> {
    let kept = first(rows, &keys::kept(bucket, key, at), &keys::prefix_end(&keys::key_kept(bucket, key)))?;
    // As in `state`: a scan should not step over the tombstones of versions that can't have been current.
    let end = match &kept {
        Some((made, value)) if decode::<KeptRecord>(key, value.clone())?.removed > at => {
            keys::version(bucket, key, *made)
        }
        _ => keys::prefix_end(&keys::key_versions(bucket, key)),
    };
    let version = first(rows, &keys::version(bucket, key, at), &end)?;
    resolve_pinned(rows, (bucket, key), at, version, kept)
}

/// The same, given the key's newest rows of both kinds at or below the sequence.
pub(super) fn resolve_pinned(
    rows: &dyn ReadRows,
    (bucket, key): (BucketId, &[u8]),
    at: Sequence,
    version: Option<Placed>,
    mut kept: Option<Placed>,
) -> Result<Option<(Sequence, Version)>, RowsError> {
    let present = version.as_ref().map(|(made, _)| *made);
    while let Some((made, value)) = kept.filter(|(made, _)| Some(*made) > present) {
        let row = keys::kept(bucket, key, made);
        let record: KeptRecord = decode(&row, value)?;
        if record.removed > at {
            return Ok(Some((made, record.into())));
        }
        kept = first(rows, &[&row[..], &[0]].concat(), &keys::prefix_end(&keys::key_kept(bucket, key)))?;
    }
    let Some((made, value)) = version else { return Ok(None) };
    Ok(Some((made, Version::Present(decode(&keys::version(bucket, key, made), value)?))))
}

/// A version that traces call gone, with its data if it is kept for a snapshot (snapshots 10).
pub(crate) fn or_kept(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &[u8],
    (made, version): (Sequence, Version),
) -> Result<(Sequence, Version), RowsError> {
    let Version::Removed(_) = version else { return Ok((made, version)) };
    let kept: Option<KeptRecord> = load(rows, &keys::kept(bucket, key, made))?;
    Ok((made, kept.map_or(version, Version::from)))
}

/// The newest version of a key that was made before a moment and is still there. It needs no rows of the past, so it also
/// works for moments that have been forgotten, or are older than these rows.
pub(crate) fn last_present(
    rows: &dyn ReadRows,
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
        Moment::Snapshot(name) => {
            let snapshot: Option<SnapshotRecord> = load(rows, &keys::snapshot(bucket, name))?;
            return snapshot.map_or(Ok(None), |snapshot| up_to(snapshot.sequence.0));
        }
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

fn first(rows: &dyn ReadRows, start: &[u8], end: &[u8]) -> Result<Option<Placed>, RowsError> {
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
pub(super) fn resolve(
    rows: &dyn ReadRows,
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
        return Ok(Some(KeyAt { current: Some((sequence, Version::Present(record))), changed: sequence }));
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

/// The version that a sequence made.
fn made_by(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &[u8],
    sequence: Sequence,
) -> Result<Version, RowsError> {
    if let Some(record) = load(rows, &keys::version(bucket, key, sequence))? {
        return Ok(Version::Present(record));
    }
    let row = keys::trace(bucket, key, sequence);
    match load(rows, &row)? {
        Some(TraceRecord::Was(version)) => Ok(Version::Removed(version)),
        _ => Err(RowsError::corrupt(&row, "the version that became current is unknown")),
    }
}

/// The versions of a key that were current at one job's goal or base.
pub(crate) fn held_versions(
    rows: &dyn ReadRows,
    bucket: BucketId,
    key: &ObjectKey,
    spec: &UndoSpec,
) -> Result<Vec<(Sequence, VersionRecord)>, RowsError> {
    let mut held = Vec::new();
    if key.as_str().starts_with(&spec.prefix) {
        for moment in [spec.goal.moment(), Moment::Sequence(spec.base)] {
            held.extend(last_present(rows, bucket, key.as_bytes(), moment)?);
        }
    }
    held.dedup_by_key(|(made, _)| *made);
    Ok(held)
}
