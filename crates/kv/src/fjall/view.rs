//! Views over fjall's snapshots.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use fjall::{AnyTree, Guard, Readable, Snapshot};

use super::error::fjall_error;
use super::scan::try_scan;
use super::sealing::HandedOver;
use super::{Spaces, find};
use crate::damage::DamageRecord;
use crate::pairs::UntilError;
use crate::{Direction, KeyRange, Keyspace, KvError, Pairs, View, Visit};

/// A snapshot, with the keyspaces that existed when it was taken.
pub(super) struct FjallView {
    snapshot: Snapshot,
    spaces: Arc<Spaces>,
    damage: Arc<DamageRecord>,
    handed_over: HandedOver,
}

impl FjallView {
    pub(super) fn new(
        snapshot: Snapshot,
        spaces: Arc<Spaces>,
        damage: Arc<DamageRecord>,
        handed_over: HandedOver,
    ) -> Self {
        Self { snapshot, spaces, damage, handed_over }
    }
}

impl fmt::Debug for FjallView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FjallView").field("sequence", &self.snapshot.seqno()).finish_non_exhaustive()
    }
}

impl View for FjallView {
    fn get(&self, keyspace: &Keyspace, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let space = find(&self.spaces, "get", keyspace)?;
        if key.is_empty() {
            return Ok(None);
        }
        Ok(self
            .snapshot
            .get(space, key)
            .map_err(|e| self.damage.check(fjall_error("get", e)))?
            .map(Bytes::from))
    }

    fn range(
        &self,
        keyspace: &Keyspace,
        range: KeyRange,
        direction: Direction,
    ) -> Result<Pairs<'_>, KvError> {
        let space = find(&self.spaces, "scan", keyspace)?;
        if range.is_empty() {
            return Ok(Box::new(std::iter::empty()));
        }
        let rows = self.snapshot.range(space, (range.start, range.end));
        let into_pair = |row| into_pair(row).map_err(|error| self.damage.check(error));
        Ok(match direction {
            Direction::Forward => Box::new(UntilError::new(rows.map(into_pair))),
            Direction::Backward => Box::new(UntilError::new(rows.rev().map(into_pair))),
        })
    }

    fn scan(
        &self,
        keyspace: &Keyspace,
        from: &[u8],
        to: &[u8],
        visit: &mut Visit<'_>,
    ) -> Result<(), KvError> {
        let (space, sequence) = (find(&self.spaces, "scan", keyspace)?, self.snapshot.seqno());
        let failed = |error: lsm_tree::Error| self.damage.check(fjall_error("scan", error.into()));
        if from >= to || try_scan(space, sequence, &self.handed_over, (from, to), visit).map_err(failed)? {
            return Ok(());
        }
        for row in tree_of(space)?.create_range(&(from..to), sequence, None) {
            let (key, value) = row.map_err(failed)?;
            if visit(&key, &value.into()).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// While a snapshot or one of its scans is open, fjall keeps every later memtable. The tree's own scan holds only the
    /// memtables and tables that there were at the snapshot.
    fn into_range(self: Arc<Self>, keyspace: &Keyspace, range: KeyRange) -> Result<Pairs<'static>, KvError> {
        let space = find(&self.spaces, "scan", keyspace)?.clone();
        if range.is_empty() {
            return Ok(Box::new(std::iter::empty()));
        }
        let tree = tree_of(&space)?;
        let rows = tree.create_range::<Bytes, _>(&(range.start, range.end), self.snapshot.seqno(), None);
        let damage = Arc::clone(&self.damage);
        Ok(Box::new(UntilError::new(rows.map(move |row| {
            // The files of a dropped keyspace go with its last handle.
            let _held = &space;
            let (key, value) = row.map_err(|e| damage.check(fjall_error("scan", e.into())))?;
            Ok((key.into(), value.into()))
        }))))
    }
}

fn tree_of(space: &fjall::Keyspace) -> Result<&lsm_tree::Tree, KvError> {
    match &space.tree {
        AnyTree::Standard(tree) => Ok(tree),
        AnyTree::Blob(_) => {
            Err(KvError::corruption("scan", "a keyspace keeps its values apart from its keys"))
        }
    }
}

fn into_pair(row: Guard) -> Result<(Bytes, Bytes), KvError> {
    let (key, value) = row.into_inner().map_err(|e| fjall_error("scan", e))?;
    Ok((key.into(), value.into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Batch, Durability, Engine as _, FjallEngine, Options};
    use fjall::AbstractTree as _;
    use std::sync::Weak;

    #[test]
    fn a_long_scan_holds_no_later_memtable() {
        let dir = tempfile::tempdir().unwrap();
        let engine = FjallEngine::open(dir.path(), &Options::default()).unwrap();
        let rows = engine.open_keyspace("rows").unwrap();
        let write_out = |value: &'static str| {
            let mut batch = Batch::new();
            batch.put(&rows, "key", value);
            engine.commit(batch, Durability::Buffered).unwrap();
            let memtable = Arc::downgrade(&engine.spaces()[&rows.id()].tree.active_memtable());
            engine.compact(&rows).unwrap();
            memtable
        };
        write_out("old");
        let view = engine.view().unwrap();
        // Sealing an empty memtable must not make it immortal.
        engine.compact(&rows).unwrap();
        let later = [(); 5].map(|()| write_out("new"));
        assert!(later.iter().all(|memtable| memtable.strong_count() > 0), "fjall's snapshots have changed");

        let scan = view.into_range(&rows, KeyRange::all()).unwrap();
        let are_freed = |memtables: &[Weak<_>]| {
            (0..100).any(|_| {
                write_out("new");
                memtables.iter().all(|memtable| memtable.strong_count() == 0)
            })
        };
        // The first one was there when the view was taken.
        assert!(are_freed(&later[1..]));
        assert_eq!(scan.collect::<Result<Vec<_>, _>>().unwrap(), [("key".into(), "old".into())]);
        assert!(are_freed(&later));
    }
}
