//! What must hold of imported buckets, and that no other bucket has their rows.

use super::{KeyVersions, ensure};
use crate::keys::{self, RowKind};
use crate::records::{BucketPhase, BucketRecord, OriginRecord, TraceRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, number, records_under, rows_under};
use esker_types::{BucketId, VersionId};
use std::collections::{BTreeMap, BTreeSet};

/// The origin agrees with the bucket. An imported version's sequence is its date, and its id is unique within its key. Exactly
/// the ids of versions and traces that need a row have one. A filling bucket has no past, and its hours count its versions.
pub(super) fn check(
    rows: &dyn ReadRows,
    bucket: BucketId,
    record: &BucketRecord,
    versions: &KeyVersions,
) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    let numbers = |kind: RowKind| -> Result<BTreeMap<Vec<u8>, u64>, String> {
        let found = rows_under(rows, &kind.of_bucket(bucket), usize::MAX).map_err(text)?;
        found.into_iter().map(|(row, value)| number(&row, &value).map(|n| (row, n)).map_err(text)).collect()
    };
    let origin: Option<OriginRecord> = load(rows, &keys::origin(bucket)).map_err(text)?;
    let boundary = origin.map(|origin| origin.boundary);
    ensure(boundary == record.is_imported().then_some(record.boundary), || {
        format!("the origin's boundary is {boundary:?}, but the bucket is {record:?}")
    })?;

    let (mut ids, mut hours) = (BTreeMap::new(), BTreeMap::new());
    for (key, versions) in versions {
        let distinct: BTreeSet<&VersionId> = versions.values().map(|version| &version.id).collect();
        ensure(distinct.len() == versions.len(), || format!("{} has an id twice", key.escape_ascii()))?;
        for (sequence, version) in versions.iter().filter(|(sequence, _)| record.is_imported_at(**sequence)) {
            let date = version.last_modified;
            let is_dated =
                date.0 == sequence.0 && *sequence <= record.sequence && date <= record.last_modified;
            ensure(is_dated, || format!("imported {version:?} is at sequence {}", sequence.0))?;
            ids.extend(keys::id_row(bucket, key, &version.id, *sequence).map(|row| (row, sequence.0)));
            *hours.entry(keys::imported_hour(bucket, *sequence)).or_default() += 1;
        }
    }
    let traces = records_under(rows, &RowKind::Trace.of_bucket(bucket), keys::split_version).map_err(text)?;
    for ((key, sequence), trace) in traces {
        if let TraceRecord::Was(version) = trace {
            ids.extend(keys::id_row(bucket, &key, &version.id, sequence).map(|row| (row, sequence.0)));
        }
    }
    ids.retain(|row, _| row.starts_with(RowKind::ImportedId.tag()));
    let found = numbers(RowKind::ImportedId)?;
    ensure(found == ids, || format!("rows of imported ids: {found:?} instead of {ids:?}"))?;

    // Later removals don't change what was imported.
    if record.boundary.is_none() {
        let found = numbers(RowKind::ImportedHour)?;
        ensure(found == hours, || format!("imported hours: {found:?} instead of {hours:?}"))?;
    }
    let has_past =
        record.phase == BucketPhase::Filling && rows.get(&keys::past(bucket)).map_err(text)?.is_some();
    ensure(!has_past, || format!("filling bucket {} has a past", bucket.0))
}
