//! Merges level zero with itself, on a disk that has no room to merge it with the next level.
//!
//! Its tables usually span all keys, so no [rewrite](super::rewrite) can replace them, and their number limits flushes. A fold
//! needs room only for the rows that it keeps, and each deletion of one of them brings it closer to fitting.

use std::sync::Arc;

use fjall::AbstractTree as _;
use lsm_tree::compaction::PullDown;
use lsm_tree::merge::Merger;
use lsm_tree::{SeqNo, Table, TableId};

use super::abandon::{Attempt, RoomWatch};
use super::background::{Background, OPTIONAL_RUNS_MAX};
use super::layout::{Layout, row_bytes, size};
use super::reclaim::{DeadShare, report};
use crate::KvError;

/// The tables of level zero, and the sequence number below which their superseded rows are dropped.
type Input = (Vec<TableId>, SeqNo);

/// The state of one keyspace.
#[derive(Default)]
pub(super) struct Fold {
    /// The latest count, so that unchanged tables aren't read again. It has no size if one of them was unreadable.
    counted: Option<(Input, Option<u64>)>,
}

impl Fold {
    /// Folds if that fits, and if it frees space or lets flushes go on. Returns the freed bytes.
    pub(super) fn step(&mut self, store: &Background, space: &fjall::Keyspace) -> Result<u64, KvError> {
        let tree = &space.tree;
        let Some(attempt) = Attempt::begin(store, space) else { return Ok(0) };
        // The output goes on top of level zero, where it would hide the rows of a newer flush.
        let flushes = tree.get_flush_lock();
        let (layout, runs) = (Layout::of(tree), tree.l0_run_count());
        if runs < 2 {
            return Ok(0);
        }
        let collectable = store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
        let highest = layout.level_zero().map(Table::get_highest_seqno).max().unwrap_or_default();
        let input: Input = (layout.level_zero().map(Table::id).collect(), collectable.min(highest + 1));
        self.counted.take_if(|(counted, _)| *counted != input);
        let count = || kept_bytes(&layout, collectable).map_err(|error| report(store, space, error)).ok();
        let Some(kept) = self.counted.get_or_insert_with(|| (input, count())).1 else { return Ok(0) };
        let bytes = size(layout.level_zero());
        let freed = bytes.saturating_sub(kept);
        if runs < OPTIONAL_RUNS_MAX && !DeadShare::USUAL.is_worthwhile(freed, bytes) {
            return Ok(0);
        }
        let Some(claim) = store.room().claim(kept + kept / 8) else { return Ok(0) };
        store.write_out.grows(space);
        let folded =
            RoomWatch::new(store, &claim).during(|| tree.compact(Arc::new(PullDown(0, 0)), collectable));
        drop(flushes);
        if !attempt.end("merge tables", folded)? {
            return Ok(0);
        }
        tracing::info!(path = %store.path.display(), runs, freed, "the index is short of room, and merged only its newest tables");
        Ok(freed)
    }
}

/// The size of a fold's output. This follows `compaction/stream.rs` of lsm-tree 3.1.14.
fn kept_bytes(layout: &Layout, collectable: SeqNo) -> lsm_tree::Result<u64> {
    let scans = layout.level_zero().map(Table::scan).collect::<Result<_, _>>()?;
    let (mut bytes, mut previous) = (0, None);
    for row in Merger::new(scans) {
        let row = row?;
        if previous.as_ref() != Some(&row.key.user_key) || row.key.seqno >= collectable {
            bytes += row_bytes(&row);
        }
        previous = Some(row.key.user_key);
    }
    // Tables store the common prefixes of keys only once.
    Ok(bytes.min(size(layout.level_zero())))
}
