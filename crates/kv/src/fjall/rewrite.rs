//! Replaces a table with one that has only its live rows.
//!
//! lsm-tree has no way to merge chosen tables: its strategies can't be implemented outside the crate. But it can add a table to
//! level zero, and drop the tables within a range of keys. A rewrite is these two steps.
//!
//! # Why no row is lost and none comes back
//! - All tables within the range are read, since all of them are dropped. Nothing else changes the set of tables meanwhile: the
//!   caller is the only one that merges, and flushes wait.
//! - A row is copied, with its sequence number, unless a table has something newer. So the copy may lie above all other tables.
//! - A tombstone is copied if a table that stays still has the key.
//! - Memtables supersede nothing. If their journal is damaged later, recovery falls back on the rows in tables.
//! - A crash between the steps leaves some rows twice, which readers and merges treat as one.

use std::sync::Arc;

use fjall::{AbstractTree as _, AnyTree};
use lsm_tree::merge::Merger;
use lsm_tree::table::Writer;
use lsm_tree::{InternalValue, Slice, Table};

use super::abandon::RoomWatch;
use super::layout::{Layout, first_key, last_key, row_bytes};
use crate::files;

/// The tables within the range of one table.
pub(super) struct Rewrite {
    first: Slice,
    last: Slice,
    pub(super) tables: Vec<Table>,
}

impl Rewrite {
    pub(super) fn of(layout: &Layout, table: &Table) -> Rewrite {
        let mut tables: Vec<Table> = layout.within(table).cloned().collect();
        tables.sort_by_key(Table::id);
        Rewrite { first: first_key(table).clone(), last: last_key(table).clone(), tables }
    }

    /// Whether a drop of the range would remove exactly these tables.
    pub(super) fn is_current(&self, layout: &Layout) -> bool {
        let is_outer = |table: &&Table| *first_key(table) == self.first && *last_key(table) == self.last;
        self.tables.iter().find(is_outer).is_some_and(|outer| {
            Rewrite::of(layout, outer).tables.iter().map(Table::id).eq(self.tables.iter().map(Table::id))
        })
    }

    /// The sizes of the rows that must be kept, and of all rows. The files' sizes are no measure for either: indexes and
    /// filters add to them, and common prefixes are stored once.
    pub(super) fn count_bytes(&self, layout: &Layout) -> lsm_tree::Result<(u64, u64)> {
        let mut live = 0;
        let all = self.for_each_live(layout, |row| {
            live += row_bytes(&row);
            Ok(())
        })?;
        Ok((live, all))
    }

    /// Writes the live rows to a table that is not part of the tree yet. A failure leaves no file.
    pub(super) fn copy(
        &self,
        tree: &AnyTree,
        layout: &Layout,
        mut watch: RoomWatch,
    ) -> lsm_tree::Result<Table> {
        let config = tree.tree_config();
        let id = tree.get_next_table_id();
        let path = config.path.join("tables").join(id.to_string());
        let mut writer = Writer::new(path.clone(), id, 0)?;
        let written = self.for_each_live(layout, |row| {
            watch.admit(&row.key.user_key, &row.value)?;
            writer.write(row)
        });
        let copied = written.and_then(|_| {
            writer.write(self.anchor(layout)?)?;
            let (_, checksum) = writer.finish()?.ok_or(lsm_tree::Error::Unrecoverable)?;
            let (cache, descriptors) = (Arc::clone(&config.cache), config.descriptor_table.clone());
            Table::recover(path.clone(), checksum, 0, tree.id(), cache, descriptors, false, false)
        });
        if copied.is_err() {
            files::remove(&path)?;
        }
        copied
    }

    /// The first step.
    pub(super) fn add(tree: &AnyTree, copy: Table) -> lsm_tree::Result<()> {
        tree.register_tables(&[copy], None, None, &[], 0)
    }

    /// The second step. The files are deleted once no view needs them.
    pub(super) fn drop_originals(&self, tree: &AnyTree) -> lsm_tree::Result<()> {
        tree.drop_range(self.first.clone()..=self.last.clone())
    }

    /// A tombstone just beyond the range, for a key that no table has. It keeps the copy from being dropped with the originals.
    fn anchor(&self, layout: &Layout) -> lsm_tree::Result<InternalValue> {
        let mut key = [&self.last[..], &[0]].concat();
        while layout.newest(&key, &[])?.is_some() {
            key.push(0);
        }
        // Lower than anything in a memtable.
        let seqno = self.tables.iter().map(Table::get_highest_seqno).max().unwrap_or_default();
        Ok(InternalValue::new_tombstone(key, seqno))
    }

    /// Returns the size of all rows, live or not.
    fn for_each_live(
        &self,
        layout: &Layout,
        mut visit: impl FnMut(InternalValue) -> lsm_tree::Result<()>,
    ) -> lsm_tree::Result<u64> {
        let mut bytes = 0;
        let scans = self.tables.iter().map(Table::scan).collect::<Result<_, _>>()?;
        let mut previous: Option<Slice> = None;
        // In key order, and the newest row of each key first.
        for row in Merger::new(scans) {
            let row = row?;
            bytes += row_bytes(&row);
            let key = &row.key.user_key;
            if previous.replace(key.clone()).is_some_and(|previous| previous == *key) {
                continue;
            }
            let elsewhere = layout.newest(key, &self.tables)?;
            if elsewhere.map_or(!row.is_tombstone(), |other| other < row.key.seqno) {
                visit(row)?;
            }
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use fjall::compaction::Leveled;
    use lsm_tree::compaction::PullDown;
    use proptest::prelude::*;

    use super::*;
    use crate::Options;
    use crate::fjall::recover::{create_options, open_database};

    #[derive(Clone, Debug)]
    enum Step {
        Put(Vec<Vec<u8>>),
        Delete(Vec<Vec<u8>>),
        Flush,
        Merge,
        Fold,
        MergeDown(prop::sample::Index),
        Rewrite(prop::sample::Index),
        /// Only the first step, as if the process died.
        Interrupted(prop::sample::Index),
        Reopen,
    }

    fn step() -> impl Strategy<Value = Step> {
        // Neighbouring keys, among them those that anchors would take.
        let keys = || {
            (0..12_u8, prop::collection::vec((0..4_u8, 0..3_usize), 1..6)).prop_map(|(base, keys)| {
                keys.into_iter()
                    .map(|(offset, zeros)| [vec![base + offset], vec![0; zeros]].concat())
                    .collect()
            })
        };
        prop_oneof![
            4 => keys().prop_map(Step::Put),
            4 => keys().prop_map(Step::Delete),
            4 => Just(Step::Flush),
            1 => Just(Step::Merge),
            1 => Just(Step::Fold),
            1 => any::<prop::sample::Index>().prop_map(Step::MergeDown),
            4 => any::<prop::sample::Index>().prop_map(Step::Rewrite),
            1 => any::<prop::sample::Index>().prop_map(Step::Interrupted),
            1 => Just(Step::Reopen),
        ]
    }

    fn take(step: &Step, number: u8, space: &fjall::Keyspace, model: &mut BTreeMap<Vec<u8>, Vec<u8>>) {
        let tree = &space.tree;
        match step {
            Step::Put(keys) => keys.iter().for_each(|key| {
                space.insert(key, [number; 40]).unwrap();
                model.insert(key.clone(), vec![number; 40]);
            }),
            Step::Delete(keys) => keys.iter().for_each(|key| {
                space.remove(key).unwrap();
                model.remove(key);
            }),
            Step::Flush => space.rotate_memtable_and_wait().unwrap(),
            Step::Merge => {
                // Tiny tables, so that there are several levels.
                let leveled = Arc::new(Leveled::default().with_table_target_size(64).with_l0_threshold(1));
                (0..3).for_each(|_| {
                    tree.compact(leveled.clone(), tree.get_highest_seqno().unwrap_or(0)).unwrap();
                });
            }
            Step::Rewrite(index) | Step::Interrupted(index) => {
                let _flushes = tree.get_flush_lock();
                let layout = Layout::of(tree);
                let tables: Vec<&Table> = layout.tables().collect();
                if tables.is_empty() {
                    return;
                }
                let rewrite = Rewrite::of(&layout, tables[index.index(tables.len())]);
                if rewrite.count_bytes(&layout).unwrap().0 > 0 {
                    Rewrite::add(tree, rewrite.copy(tree, &layout, RoomWatch::default()).unwrap()).unwrap();
                }
                if matches!(step, Step::Rewrite(_)) {
                    rewrite.drop_originals(tree).unwrap();
                    assert!(!rewrite.is_current(&Layout::of(tree)));
                }
            }
            Step::MergeDown(index) if tree.table_count() > 0 => {
                let layout = Layout::of(tree);
                let table = layout.tables().nth(index.index(tree.table_count())).unwrap();
                for (from, to) in crate::fjall::shred::merges(&layout.levels_down_to(table)) {
                    tree.compact(Arc::new(PullDown(from, to)), tree.get_highest_seqno().unwrap_or(0))
                        .unwrap();
                }
            }
            Step::Fold if tree.l0_run_count() > 1 => {
                tree.compact(Arc::new(PullDown(0, 0)), tree.get_highest_seqno().unwrap_or(0)).unwrap();
            }
            Step::Fold | Step::MergeDown(_) | Step::Reopen => {}
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(if std::env::var_os("ESKER_LONG").is_some() { 1000 } else { 24 }))]

        #[test]
        fn rewrites_of_any_table_change_nothing_for_readers(steps in prop::collection::vec(step(), 30..70)) {
            let dir = tempfile::tempdir().unwrap();
            let mut model = BTreeMap::new();
            let mut number = 0;
            for life in steps.split_inclusive(|step| matches!(step, Step::Reopen)) {
                let db = open_database(dir.path(), &Options::default()).unwrap();
                let space = db.keyspace("rows", create_options).unwrap();
                for step in life {
                    number += 1;
                    take(step, number, &space, &mut model);
                    // Compaction looks only at the first run of each level below zero.
                    let version = space.tree.current_version();
                    prop_assert!(version.iter_levels().skip(1).all(|level| level.run_count() <= 1), "step {}", number);
                    let rows = space.iter().map(|row| row.into_inner().unwrap());
                    let scanned: BTreeMap<_, _> = rows.map(|(key, value)| (key.to_vec(), value.to_vec())).collect();
                    prop_assert_eq!(&scanned, &model, "step {}", number);
                    for key in (0..16).flat_map(|byte| (0..3).map(move |zeros| [vec![byte], vec![0; zeros]].concat())) {
                        let found = space.get(&key).unwrap().map(|value| value.to_vec());
                        prop_assert_eq!(found.as_ref(), model.get(&key), "step {}", number);
                    }
                }
            }
        }
    }
}
