//! Plans a step of erasing a key (snapshots 11).
//!
//! A key can have any number of kept versions, so searching them is left to a query, and the command only reads the rows that the
//! plan names. A plan can't go stale in a harmful way: which version was current at a sequence never changes.

use crate::codec::wire;
use crate::command::ReleaseKept;
use crate::keys;
use crate::records::{BucketRecord, KeptRecord, Record as _};
use crate::rows::{ReadRows, RowsError};
use crate::snapshots::pins_from;
use esker_types::{BucketId, Sequence};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// What one step of erasing a key needs to know. Versions are named by the sequences that made them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasePlan {
    /// Every pinned sequence, with the key's current version then, if that is a kept one.
    pub shown: Vec<(Sequence, Option<Sequence>)>,
    /// The kept versions to erase, newest first.
    pub versions: Vec<Sequence>,
    /// Whether older ones may follow.
    pub has_more: bool,
}
wire! { ErasePlan { shown, versions, has_more } }

impl ErasePlan {
    /// Reads the key's kept versions at most twice, however many pins there are.
    pub(crate) fn make(
        rows: &dyn ReadRows,
        (id, bucket): (BucketId, &BucketRecord),
        key: &[u8],
    ) -> Result<ErasePlan, RowsError> {
        // At most one row for each pin stays, so every step gets past these. For mirrors any number may stay.
        let (most, mut versions) =
            (usize::from(bucket.snapshots.pins) + ReleaseKept::VERSIONS_MAX, Vec::new());
        scan_kept(rows, (id, key), bucket.sequence, |made, kept| {
            if kept.has_object() || !bucket.mirror.keeps_removed {
                versions.push(made);
            }
            versions.len() < most
        })?;
        Ok(ErasePlan { shown: shown(rows, id, key)?, has_more: versions.len() == most, versions })
    }
}

fn shown(
    rows: &dyn ReadRows,
    id: BucketId,
    key: &[u8],
) -> Result<Vec<(Sequence, Option<Sequence>)>, RowsError> {
    let mut unresolved: BTreeSet<Sequence> =
        pins_from(rows, id, Sequence(0), usize::MAX)?.into_iter().collect();
    let Some(newest) = unresolved.last().copied() else { return Ok(Vec::new()) };
    let mut candidates = Vec::new();
    scan_kept(rows, (id, key), newest, |made, kept| {
        while let Some(at) = unresolved.range(made..).next().copied().filter(|at| *at < kept.removed) {
            unresolved.remove(&at);
            candidates.push((at, made));
        }
        !unresolved.is_empty()
    })?;
    let mut shown: Vec<_> = unresolved.into_iter().map(|at| (at, None)).collect();
    for (at, made) in candidates {
        // A newer version that is still present hides it.
        let mut current = Some(made);
        rows.scan(&keys::version(id, key, at), &keys::version(id, key, made), &mut |_, _| {
            current = None;
            ControlFlow::Break(())
        })?;
        shown.push((at, current));
    }
    Ok(shown)
}

/// Visits a key's kept versions from `newest` down, while `visit` returns true.
fn scan_kept(
    rows: &dyn ReadRows,
    (id, key): (BucketId, &[u8]),
    newest: Sequence,
    mut visit: impl FnMut(Sequence, &KeptRecord) -> bool,
) -> Result<(), RowsError> {
    let mut result = Ok(());
    rows.scan(
        &keys::kept(id, key, newest),
        &keys::prefix_end(&keys::key_kept(id, key)),
        &mut |row, value| {
            match keys::split_version(row).zip(KeptRecord::decode(value.clone()).ok()) {
                Some(((_, made), kept)) if visit(made, &kept) => return ControlFlow::Continue(()),
                Some(_) => {}
                None => result = Err(RowsError::corrupt(row, "malformed kept version")),
            }
            ControlFlow::Break(())
        },
    )?;
    result
}
