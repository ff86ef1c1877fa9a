//! The sending side: rows of a view as chunks and a footer.

use std::sync::Arc;

use bytes::Bytes;
use esker_kv::Pairs;

use crate::rows::RowsView;
use crate::snapshot::chunk::{ChunkWriter, Summary};
use crate::snapshot::{SnapshotError, Totals};

/// One message of a snapshot after its header.
#[derive(Debug)]
pub(crate) enum SnapshotPart {
    /// Rows.
    Chunk(Bytes),
    /// The end, and what the rows add up to.
    Footer(Totals),
}

/// Reads a view from its first row to its last. Iterating blocks; two parts may be far apart.
pub(crate) struct ChunkReader {
    rows: Pairs<'static>,
    summary: Summary,
    ended: bool,
}

impl ChunkReader {
    pub(crate) fn new(view: Arc<RowsView>) -> ChunkReader {
        ChunkReader { rows: view.into_rows(), summary: Summary::default(), ended: false }
    }

    fn next_part(&mut self) -> Result<SnapshotPart, SnapshotError> {
        let mut chunk = ChunkWriter::new();
        let mut is_empty = true;
        for pair in &mut self.rows {
            let (key, value) = pair?;
            chunk.push(&key, &value, &mut self.summary)?;
            is_empty = false;
            if chunk.is_full() {
                break;
            }
        }
        if is_empty {
            self.ended = true;
            return Ok(SnapshotPart::Footer(self.summary.totals()));
        }
        Ok(SnapshotPart::Chunk(chunk.finish()))
    }
}

impl Iterator for ChunkReader {
    type Item = Result<SnapshotPart, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let part = self.next_part();
        self.ended |= part.is_err();
        Some(part)
    }
}
