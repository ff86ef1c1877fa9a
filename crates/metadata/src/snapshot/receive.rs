//! The receiving side: writes rows into keyspaces that nothing refers to until they are installed.

use std::sync::Arc;

use bytes::Bytes;
use esker_env::spawn_blocking;
use esker_kv::{Batch, Durability};

use crate::rows::{GroupRows, RowsView, Spaces, TermBounds};
use crate::snapshot::chunk::{Summary, read_rows};
use crate::snapshot::{ChunkReader, SnapshotError, SnapshotPart, Totals};
use crate::types::SnapshotMeta;

/// Keyspaces that are dropped again unless they are installed.
#[derive(Debug)]
struct Fresh {
    rows: Arc<GroupRows>,
    generation: u64,
    /// Taken when they are installed.
    spaces: Option<Spaces>,
}

impl Drop for Fresh {
    fn drop(&mut self) {
        let Some(spaces) = self.spaces.take() else { return };
        let rows = Arc::clone(&self.rows);
        let remove = move || {
            if let Err(error) = spaces.drop(&**rows.engine()) {
                // The next start removes it.
                tracing::warn!(%error, keyspace = spaces.main.name(), "could not drop an abandoned snapshot");
            }
        };
        match tokio::runtime::Handle::try_current() {
            Ok(_) => drop(spawn_blocking(remove)),
            Err(_) => remove(),
        }
    }
}

/// Writes the rows of one snapshot. Every method blocks.
#[derive(Debug)]
pub(crate) struct SnapshotReceiver {
    target: Fresh,
    spaces: Spaces,
    summary: Summary,
    last_key: Bytes,
}

impl SnapshotReceiver {
    pub(crate) fn new(rows: &Arc<GroupRows>) -> Result<SnapshotReceiver, SnapshotError> {
        let (generation, spaces) = rows.fresh_spaces()?;
        let target = Fresh { rows: Arc::clone(rows), generation, spaces: Some(spaces.clone()) };
        Ok(SnapshotReceiver { target, spaces, summary: Summary::default(), last_key: Bytes::new() })
    }

    /// Verifies a chunk and writes its rows.
    pub(crate) fn chunk(&mut self, chunk: &Bytes) -> Result<(), SnapshotError> {
        // Each row goes to the journal and to a table.
        if self.target.rows.engine().spare_bytes() / 2 < chunk.len() as u64 {
            return Err(SnapshotError::NoRoom);
        }
        let mut batch = Batch::new();
        for (key, value) in read_rows(chunk, &mut self.summary)? {
            // Row keys are never empty, so the first one is greater than the initial bound, too.
            if key <= self.last_key {
                return Err(SnapshotError::Damaged("its rows are out of order"));
            }
            self.last_key = key.clone();
            batch.put(self.spaces.of(&key), key, value);
        }
        self.target.rows.engine().commit(batch, Durability::Buffered)?;
        self.target.rows.renew()?;
        Ok(())
    }

    /// All chunks are in. Their rows become durable when they are installed.
    pub(crate) fn finish(self, totals: Totals) -> Result<ReceivedRows, SnapshotError> {
        if self.summary.totals() != totals {
            return Err(SnapshotError::Incomplete);
        }
        Ok(ReceivedRows { target: self.target, bounds: TermBounds::default() })
    }
}

/// The complete rows of a snapshot. They vanish if they are dropped rather than installed.
#[derive(Debug)]
pub(crate) struct ReceivedRows {
    target: Fresh,
    /// Those of the sender, if it has told them.
    pub(crate) bounds: TermBounds,
}

impl ReceivedRows {
    /// Replaces the group's rows, durably and in one step.
    pub(crate) fn install(mut self, meta: SnapshotMeta) -> Result<(), SnapshotError> {
        if let Some(spaces) = self.target.spaces.take() {
            self.target.rows.switch(self.target.generation, spaces, meta, self.bounds)?;
        }
        Ok(())
    }
}

/// Copies a view's rows as if they had come over the network.
pub(crate) fn copy(view: Arc<RowsView>, rows: &Arc<GroupRows>) -> Result<ReceivedRows, SnapshotError> {
    let mut receiver = SnapshotReceiver::new(rows)?;
    for part in ChunkReader::new(view) {
        match part? {
            SnapshotPart::Chunk(chunk) => receiver.chunk(&chunk)?,
            SnapshotPart::Footer(totals) => return receiver.finish(totals),
        }
    }
    Err(SnapshotError::Incomplete)
}
