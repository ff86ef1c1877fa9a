//! The tables of a keyspace at one moment, and how much free space their next merge takes.

use fjall::{AbstractTree as _, AnyTree};
use lsm_tree::table::filter::standard_bloom::Builder as Bloom;
use lsm_tree::{InternalValue, SeqNo, Slice, Table};

use super::merging::FIRST_LEVEL_TABLES;

/// Each level holds this many times as much as the one above it.
const LEVEL_RATIO: u64 = 10;

/// Tables in key order whose ranges don't overlap.
type Run = Vec<Table>;

/// The runs of each level. For each key, newer rows are in earlier runs. A layout keeps the files of its tables.
pub(super) struct Layout(Vec<Vec<Run>>);

pub(super) fn first_key(table: &Table) -> &Slice {
    table.metadata.key_range.min()
}

pub(super) fn last_key(table: &Table) -> &Slice {
    table.metadata.key_range.max()
}

pub(super) fn size<'a>(tables: impl IntoIterator<Item = &'a Table>) -> u64 {
    tables.into_iter().map(|table| table.metadata.file_size).sum()
}

/// About what a row takes in a table, in bytes.
pub(super) fn row_bytes(row: &InternalValue) -> u64 {
    const HEADER_BYTES: usize = 8;
    (HEADER_BYTES + row.key.user_key.len() + row.value.len()) as u64
}

impl Layout {
    pub(super) fn of(tree: &AnyTree) -> Layout {
        let version = tree.current_version();
        Layout(version.iter_levels().map(|level| level.iter().map(|run| run.to_vec()).collect()).collect())
    }

    pub(super) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.0.iter().flatten().flatten()
    }

    /// The tables where flushes arrive.
    pub(super) fn level_zero(&self) -> impl Iterator<Item = &Table> {
        self.0.iter().take(1).flatten().flatten()
    }

    /// The tables whose ranges lie within that of `outer`, including `outer` itself.
    pub(super) fn within<'a>(&'a self, outer: &'a Table) -> impl Iterator<Item = &'a Table> {
        let near =
            self.0.iter().flatten().flat_map(|run| overlapping(run, first_key(outer), last_key(outer)));
        near.filter(|table| outer.metadata.key_range.contains_range(&table.metadata.key_range))
    }

    /// The number and size of each level that has tables, down to that of `table`.
    pub(super) fn levels_down_to(&self, table: &Table) -> Vec<(u8, u64)> {
        let has_table = |runs: &Vec<Run>| runs.iter().flatten().any(|other| other.id() == table.id());
        let levels = (0..).zip(&self.0).take(self.0.iter().position(has_table).map_or(0, |at| at + 1));
        levels
            .filter(|(_, runs)| !runs.is_empty())
            .map(|(at, runs)| (at, size(runs.iter().flatten())))
            .collect()
    }

    /// The tables whose ranges include the key.
    pub(super) fn covering<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = &'a Table> {
        self.0.iter().flatten().flat_map(move |run| overlapping(run, key, key))
    }

    /// The sequence number of the key's newest row or tombstone outside the tables `except`.
    pub(super) fn newest(&self, key: &[u8], except: &[Table]) -> lsm_tree::Result<Option<SeqNo>> {
        for table in self.covering(key).filter(|table| except.iter().all(|other| other.id() != table.id())) {
            if let Some(row) = table.get(key, SeqNo::MAX, Bloom::get_hash(key))? {
                return Ok(Some(row.key.seqno));
            }
        }
        Ok(None)
    }

    /// The levels below level zero that have tables, each with the level after it, if there is one.
    fn deeper_levels(&self) -> impl Iterator<Item = (u32, &[Run], Option<&[Run]>)> {
        let numbered = (1..self.0.len()).skip_while(|at| self.0[*at].is_empty()).zip(0..);
        let levels =
            numbered.map(|(at, depth)| (depth, &self.0[at][..], self.0.get(at + 1).map(Vec::as_slice)));
        levels.filter(|(_, runs, _)| !runs.is_empty())
    }

    /// Whether all levels are so far below the limits of [`only_moves`](super::merging::only_moves) that fjall's own thread
    /// won't merge, even after it has moved some tables.
    pub(super) fn is_safe_from_fjall(&self) -> bool {
        const LEVEL_ZERO_TABLES_MAX: usize = 250;
        const FIRST_LEVEL_BYTES_MAX: u64 = 8 << 30;
        self.level_zero().count() < LEVEL_ZERO_TABLES_MAX
            && size(self.level_zero()) < FIRST_LEVEL_BYTES_MAX / 2
            && self.deeper_levels().all(|(depth, runs, next)| {
                next.is_none() || size(runs.iter().flatten()) < FIRST_LEVEL_BYTES_MAX * LEVEL_RATIO.pow(depth)
            })
    }

    /// An upper bound on the input of the next merge, in bytes. lsm-tree doesn't expose its choice, so this follows
    /// `compaction/leveled/mod.rs` of 3.1.14.
    pub(super) fn next_merge_bytes(&self, table_bytes: u64) -> u64 {
        let is_over = |runs: &[Run], depth: u32| {
            size(runs.iter().flatten()) > table_bytes * u64::from(FIRST_LEVEL_TABLES) * LEVEL_RATIO.pow(depth)
        };
        // When all levels are full, the empty one above them becomes the first, and each of them may hold more.
        let adds_level = self.0.get(1).is_some_and(Vec::is_empty)
            && self.deeper_levels().all(|(depth, runs, _)| is_over(runs, depth));
        let first_level = self.deeper_levels().next().filter(|_| !adds_level).map(|(_, runs, _)| runs);
        let full =
            self.deeper_levels().filter(|(depth, runs, _)| is_over(runs, depth + u32::from(adds_level)));
        let deeper = full.filter_map(|(_, runs, next)| cheapest_merge(runs.first()?, next?.first()?));
        deeper.fold(self.level_zero_merge_bytes(first_level.unwrap_or_default()), u64::max)
    }

    fn level_zero_merge_bytes(&self, target: &[Run]) -> u64 {
        let range = self.level_zero().map(first_key).min().zip(self.level_zero().map(last_key).max());
        match range {
            Some((first, last)) if self.level_zero().count() >= usize::from(FIRST_LEVEL_TABLES) => {
                let overlap = size(target.iter().flat_map(|run| overlapping(run, first, last)));
                let is_move = overlap == 0 && self.0[0].len() == 1;
                if is_move { 0 } else { size(self.level_zero()) + overlap }
            }
            _ => 0,
        }
    }
}

fn overlap_positions(run: &[Table], first: &[u8], last: &[u8]) -> std::ops::Range<usize> {
    let start = run.partition_point(|table| &last_key(table)[..] < first);
    start..run.partition_point(|table| &first_key(table)[..] <= last)
}

fn overlapping<'a>(run: &'a [Table], first: &[u8], last: &[u8]) -> &'a [Table] {
    &run[overlap_positions(run, first, last)]
}

/// The smallest merge of tables of `upper` into neighbouring tables of `lower` that enclose them, in bytes.
fn cheapest_merge(upper: &[Table], lower: &[Table]) -> Option<u64> {
    let cost = |table: &Table| {
        let (first, last) = (&first_key(table)[..], &last_key(table)[..]);
        if overlapping(lower, first, last).is_empty() {
            return Some(0);
        }
        let start = lower.partition_point(|other| &first_key(other)[..] <= first).checked_sub(1)?;
        let end = lower.partition_point(|other| &last_key(other)[..] < last);
        let window = lower.get(start..=end)?;
        Some(size(window) + size(overlapping(upper, first_key(window.first()?), last_key(window.last()?))))
    };
    upper.iter().filter_map(cost).min()
}
