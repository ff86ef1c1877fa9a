//! A forward scan that is cheap to begin, since most scans want one row: a key's newest version.
//!
//! lsm-tree's own scan can run in both directions. So it seeks both ends of the range in every table, boxes each source, and reads
//! past a row before it yields it.

use std::cmp::Reverse;

use fjall::AbstractTree as _;
use lsm_tree::{InternalValue, SeqNo, Slice};

use super::layout::{first_key, last_key};
use super::sealing::HandedOver;
use crate::Visit;

/// The rows of a run of tables.
struct Cursor<I> {
    head: Option<InternalValue>,
    rest: I,
}

/// Visits the rows from `from` to before `to` that a snapshot at `sequence` sees, and returns true. If it returns false, it has
/// visited none, and the tree's own scan is needed.
///
/// lsm-tree exposes only its current tables and its active memtable. They show what the snapshot saw as long as no later row has
/// reached a table, where it could displace an older one.
pub(super) fn try_scan(
    space: &fjall::Keyspace,
    sequence: SeqNo,
    handed_over: &HandedOver,
    (from, to): (&[u8], &[u8]),
    visit: &mut Visit<'_>,
) -> lsm_tree::Result<bool> {
    // In this order: all memtables before this one are flushed when the tables are taken, and no later row is among those.
    // If this one is flushed meanwhile, its rows are met twice, and the second time skipped.
    let memtable = space.tree.active_memtable();
    let is_flushing = space.tree.sealed_memtable_count() > 0;
    let version = space.tree.current_version();
    if from.is_empty() || is_flushing || handed_over.get(space.id()) >= Some(sequence) {
        return Ok(false);
    }
    let start = Slice::new(from);
    let is_in_range = |row: &InternalValue| &row.key.user_key[..] < to;
    let mut runs = Vec::new();
    for run in version.iter_levels().flat_map(|level| level.iter()) {
        let tables = run[run.partition_point(|table| &last_key(table)[..] < from)..].iter();
        let tables = tables.take_while(|table| &first_key(table)[..] < to);
        let mut rest = tables.flat_map(|table| table.range(start.clone()..));
        let head = rest.next().transpose()?.filter(is_in_range);
        if head.is_some() {
            // A cursor is large, and one is usually enough.
            runs.reserve_exact(1);
            runs.push(Cursor { head, rest });
        }
    }
    let mut recent = memtable
        .items
        .range(InternalValue::new_tombstone(start.clone(), SeqNo::MAX).key..)
        .take_while(|entry| &entry.key().user_key[..] < to)
        .filter(|entry| entry.key().seqno < sequence)
        .map(|entry| InternalValue { key: entry.key().clone(), value: entry.value().clone() })
        .peekable();
    let mut previous = None;
    loop {
        let run = runs
            .iter_mut()
            .max_by(|a, b| rank(a.head.as_ref()).cmp(&rank(b.head.as_ref())))
            .filter(|run| rank(run.head.as_ref()) > rank(recent.peek()));
        let (row, run) = match run {
            Some(run) => (run.head.take(), Some(run)),
            None => (recent.next(), None),
        };
        let Some(InternalValue { key, value }) = row else { return Ok(true) };
        let is_newest = previous.as_ref() != Some(&key.user_key);
        if is_newest && !key.is_tombstone() && visit(&key.user_key, &value.into()).is_break() {
            return Ok(true);
        }
        previous = Some(key.user_key);
        if let Some(run) = run {
            run.head = run.rest.next().transpose()?.filter(is_in_range);
        }
    }
}

/// The row that comes next ranks highest: the newest one of the lowest key.
fn rank(row: Option<&InternalValue>) -> Option<(Reverse<&[u8]>, SeqNo)> {
    row.map(|row| (Reverse(&row.key.user_key[..]), row.key.seqno))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::ops::ControlFlow;

    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::{Batch, Durability, Engine as _, FjallEngine, Options};

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]
        #[test]
        fn scans_show_their_view_whatever_is_flushed_and_merged_later(
            steps in prop::collection::vec((prop::collection::vec((0..24_u8, any::<bool>()), 1..12), 0..6, 0..12_u8, 8..25_u8), 4..16)
        ) {
            let dir = tempfile::tempdir().unwrap();
            let engine = FjallEngine::open(dir.path(), &Options::default()).unwrap();
            let rows = engine.open_keyspace("rows").unwrap();
            let space = engine.space("test", &rows).unwrap();
            let (mut model, mut views) = (BTreeMap::new(), Vec::new());
            for ((changes, upkeep, from, to), step) in steps.into_iter().zip(0..) {
                let (mut batch, value) = (Batch::new(), Bytes::from(vec![step; 1500]));
                for (key, is_put) in changes {
                    if is_put {
                        batch.put(&rows, vec![key], value.clone());
                        model.insert(key, step);
                    } else {
                        batch.delete(&rows, vec![key]);
                        model.remove(&key);
                    }
                }
                engine.commit(batch, Durability::Buffered).unwrap();
                // Keeps the memtable sealed while it is scanned.
                let held_flush = (upkeep == 0).then(|| space.tree.get_flush_lock());
                if upkeep < 3 {
                    engine.seal(&space, &mut engine.order()).unwrap();
                }
                if held_flush.is_none() {
                    engine.wait_until("test", || space.tree.sealed_memtable_count() == 0).unwrap();
                }
                if upkeep == 1 {
                    // Makes a run of several tables.
                    let _rewrites = engine.merging.exclude_rewrites();
                    space.tree.major_compact(4096, 0).unwrap();
                }
                views.push((engine.view().unwrap(), model.clone()));
                for (view, model) in &views {
                    let mut seen = Vec::new();
                    let mut visit = |key: &[u8], value: &Bytes| {
                        seen.push((key[0], value[0]));
                        ControlFlow::Continue(())
                    };
                    view.scan(&rows, &[from], &[to], &mut visit).unwrap();
                    let expected = model.clone().into_iter().filter(|(key, _)| (from..to).contains(key));
                    prop_assert_eq!(seen, expected.collect::<Vec<_>>());
                }
                drop(held_flush);
                engine.wait_until("test", || space.tree.sealed_memtable_count() == 0).unwrap();
            }
        }
    }
}
