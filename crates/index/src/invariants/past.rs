//! What must hold of the rows of buckets' pasts.

use crate::keys::{self, RowKind};
use crate::records::{BucketPhase, BucketRecord, PastRecord, Record as _, RemovalRecord, TraceRecord};
use crate::rows::ReadRows;
use crate::store::{load, rows_under};
use esker_types::{BucketId, Sequence};
use std::collections::BTreeSet;

/// Each removal that is remembered has its traces under its key, and nothing else has any.
pub(super) fn check(rows: &dyn ReadRows, bucket: BucketId, record: &BucketRecord) -> Result<(), String> {
    if record.phase == BucketPhase::Sealed {
        // Its rows go little by little.
        return Ok(());
    }
    let text = |error: &dyn std::fmt::Display| error.to_string();
    let [traces, removals] = [RowKind::Trace, RowKind::Removal]
        .map(|kind| rows_under(rows, &kind.of_bucket(bucket), usize::MAX).map_err(|e| text(&e)));
    let mut expected = BTreeSet::new();
    let removals = removals?;
    for (row, value) in &removals {
        let removal = RemovalRecord::decode(value.clone()).map_err(|e| text(&e))?;
        let sequence = keys::split_removal(row).ok_or("bad key of a removal")?;
        let made = keys::trace(bucket, &removal.key, removal.made);
        match load(rows, &made).map_err(|e| text(&e))? {
            Some(TraceRecord::Was(version)) if version.removed == sequence => {}
            other => return Err(format!("removal {} has left {other:?}", sequence.0)),
        }
        expected.insert(made);
        if removal.was_current {
            expected.insert(keys::trace(bucket, &removal.key, sequence));
        }
    }
    let found: BTreeSet<Vec<u8>> = traces?.into_iter().map(|(row, _)| row).collect();
    if found != expected {
        return Err(format!("traces of bucket {}: {found:?} instead of {expected:?}", bucket.0));
    }
    let past: Option<PastRecord> = load(rows, &keys::past(bucket)).map_err(|e| text(&e))?;
    let counted = past.map_or((0, Sequence(0)), |past| (past.removals, past.first_removal));
    let first = removals.first().and_then(|(row, _)| keys::split_removal(row));
    if counted.0 != removals.len() as u64 || first.is_some_and(|first| first < counted.1) {
        return Err(format!("{} removals of bucket {}, counted {counted:?}", removals.len(), bucket.0));
    }
    Ok(())
}
