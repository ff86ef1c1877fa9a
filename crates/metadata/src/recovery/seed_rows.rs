//! A seed's rows as a repair reads and changes them.

use std::cell::RefCell;
use std::io;

use bytes::Bytes;
use esker_index::repair::RepairRows;
use esker_index::rows::{Overlay, ReadRows, Rows, RowsError, Visit};

use crate::{Seed, StoredRows};

/// A seed's rows as of the last flush.
pub(super) struct SeedView<'a> {
    seed: &'a Seed,
    rows: RefCell<StoredRows>,
}

impl<'a> SeedView<'a> {
    pub(super) fn new(seed: &'a Seed) -> io::Result<SeedView<'a>> {
        Ok(SeedView { seed, rows: RefCell::new(seed.rows()?) })
    }
}

impl ReadRows for SeedView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.rows.borrow().get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.rows.borrow().scan(start, end, visit)
    }
}

/// The same with the changes since.
pub(super) struct SeedRows<'a> {
    view: &'a SeedView<'a>,
    changes: Overlay<'a, SeedView<'a>>,
}

impl<'a> SeedRows<'a> {
    pub(super) fn new(view: &'a SeedView<'a>) -> SeedRows<'a> {
        SeedRows { view, changes: Overlay::new(view) }
    }
}

impl ReadRows for SeedRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.changes.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.changes.scan(start, end, visit)
    }
}

impl Rows for SeedRows<'_> {
    fn put_shared(&mut self, key: Vec<u8>, value: Bytes) {
        self.changes.put_shared(key, value);
    }

    fn delete(&mut self, key: Vec<u8>) {
        self.changes.delete(key);
    }
}

impl RepairRows for SeedRows<'_> {
    fn flush(&mut self) -> Result<(), RowsError> {
        let failed = |error: io::Error| RowsError::Engine(error.to_string());
        let changes = std::mem::replace(&mut self.changes, Overlay::new(self.view)).into_changes();
        let seed = self.view.seed;
        seed.change(changes.into_iter().map(|(key, value)| (key.into(), value))).map_err(failed)?;
        self.view.rows.replace(seed.rows().map_err(failed)?);
        Ok(())
    }
}
