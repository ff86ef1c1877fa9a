//! What must hold of snapshots, kept versions and forks.

use super::{State, ensure};
use crate::keys::{self, RowKind};
use crate::records::{Amount, BucketPhase, BucketRecord, SnapshotSummary};
use crate::rows::{ReadRows, RowsError};
use crate::snapshots::{Showing, all, forks, pins_from, queued_after};
use crate::store::rows_under;
use esker_types::{BucketId, Sequence};
use std::collections::BTreeSet;

/// Pins follow from snapshots and filling forks, and the queue from kept versions. The bucket's row counts both, and every kept
/// version that was examined is shown somewhere.
pub(super) fn check(
    state: &State,
    rows: &dyn ReadRows,
    bucket: BucketId,
    record: &BucketRecord,
) -> Result<(), String> {
    let (text, summary) = (|error: RowsError| error.to_string(), record.snapshots);
    let mut expected = BTreeSet::new();
    for (name, snapshot) in all(rows, bucket).map_err(text)? {
        expected.insert(keys::snapshot_pin(bucket, snapshot.sequence, name));
    }
    for (id, fork) in
        forks(rows).map_err(text)?.into_iter().filter(|(_, it)| it.has_pin && it.source == bucket)
    {
        let is_filling = state.buckets.get(&id).is_some_and(|fork| fork.phase == BucketPhase::Filling);
        ensure(is_filling, || format!("fork {} pins its source, but is not filling", id.0))?;
        expected.insert(keys::fork_pin(bucket, fork.at, id));
    }
    let found = rows_under(rows, &RowKind::Pin.of_bucket(bucket), usize::MAX).map_err(text)?;
    let found: BTreeSet<Vec<u8>> = found.into_iter().map(|(row, _)| row).collect();
    ensure(found == expected, || format!("pins {found:?} instead of {expected:?}"))?;
    let newest = pins_from(rows, bucket, Sequence(0), usize::MAX).map_err(text)?.pop().unwrap_or_default();
    let are_counted = (usize::from(summary.pins), summary.newest) == (found.len(), newest);
    ensure(are_counted && newest <= record.sequence, || format!("pins {found:?}, but {summary:?}"))?;
    ensure(found.is_empty() || record.phase == BucketPhase::Open, || format!("{record:?} has pins"))?;

    let mut amount = Amount::default();
    for queued in queued_after(rows, bucket, Sequence(0), usize::MAX).map_err(text)? {
        let (key, removed) = (queued.key.escape_ascii(), queued.kept.removed);
        amount = Amount { count: amount.count + 1, bytes: amount.bytes.wrapping_add(queued.kept.bytes()) };
        let entry = rows.get(&keys::kept_queue(bucket, removed)).map_err(text)?;
        let is_queued = entry.is_some_and(|row| row == keys::kept(bucket, &queued.key, queued.made));
        let is_present = rows.get(&keys::version(bucket, &queued.key, queued.made)).map_err(text)?.is_some();
        let is_in_order = queued.made < removed && removed <= summary.last_kept.min(record.sequence);
        ensure(is_queued && is_in_order && !is_present, || format!("{key} is kept as {:?}", queued.kept))?;
        let is_shown = Showing::default().any(rows, bucket, &queued).map_err(text)?;
        ensure(is_shown || removed > summary.examined, || format!("{key} would be kept for ever"))?;
    }
    let count = state.kept.iter().filter(|(id, _)| *id == bucket).count() as u64;
    ensure(amount == summary.kept && count == amount.count, || {
        format!("{amount:?} of {count}, but {summary:?}")
    })?;
    let is_empty = summary.pins == 0 && count == 0;
    ensure(!is_empty || summary == SnapshotSummary::default(), || format!("{summary:?} is left"))
}
