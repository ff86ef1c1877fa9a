//! A group's rows as of one applied log entry.

use std::iter::once;
use std::sync::Arc;

use bytes::Bytes;
use esker_index::rows::{ReadRows, RowsError, VersionRow, Visit};
use esker_kv::Pairs;

use crate::rows::cache::RowCache;
use crate::rows::{Pointer, StoredRows, TermBounds};

/// Rows that never change, and the log entry that they are the result of. Reading blocks on the engine.
#[derive(Clone, Debug)]
pub(crate) struct RowsView {
    pub(crate) rows: StoredRows,
    pub(crate) pointer: Pointer,
    pub(crate) bounds: Arc<TermBounds>,
    pub(super) cache: RowCache,
}

impl RowsView {
    /// All rows in the order of their keys, for a reader of any speed: its first step lets go of the view, for which the engine
    /// would keep all later writes in memory.
    pub(crate) fn into_rows(self: Arc<Self>) -> Pairs<'static> {
        Box::new(
            once(self).flat_map(|view| view.rows.all().unwrap_or_else(|error| Box::new(once(Err(error))))),
        )
    }
}

impl ReadRows for RowsView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.cache.get(&self.rows, key)
    }

    fn newest_version(&self, prefix: &[u8]) -> Result<Option<VersionRow>, RowsError> {
        self.cache.newest_version(&self.rows, prefix)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.rows.scan(start, end, visit)
    }
}
